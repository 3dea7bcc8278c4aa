# SPDX-License-Identifier: Apache-2.0
"""Reads mutants.list and applies its edits."""

import dataclasses
import functools
import pathlib
import re

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
LIST = HERE / "mutants.list"

LIBRARY = "include"
MODEL = "include/redlock/detail/testing"


class Wrong(Exception):
    """An error whose message is shown to the user."""


@dataclasses.dataclass
class Edit:
    folder: str
    old: list = dataclasses.field(default_factory=list)
    new: list = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Mutant:
    name: str
    rule: str
    what: str
    catchers: list
    edits: list

    def files(self):
        """Returns the mutated text of each file that the mutant changes, keyed by path."""
        texts = {}
        for edit in self.edits:
            path, begin, end = place_of(edit, texts, self.name)
            text = texts.get(path) or headers_in(edit.folder)[path]
            texts[path] = text[:begin] + "\n".join(edit.new) + text[end:]
        return texts


# ---- the list -----------------------------------------------------------------------------------------


def read_list(path=LIST):
    lines = [line for line in path.read_text(encoding="utf-8").split("\n") if not line.startswith("#")]
    blocks = re.split(r"\n{2,}", "\n".join(lines).strip("\n"))
    mutants = [parse_block(block.split("\n")) for block in blocks]
    names = [mutant.name for mutant in mutants]
    for name in names:
        if names.count(name) > 1:
            raise Wrong(f"there are two mutants called {name}")
    return mutants


def parse_block(lines):
    head = re.fullmatch(r"\w+", lines[0])
    about = re.fullmatch(r"(.+?): (.+)", lines[1]) if len(lines) > 1 else None
    caught = re.fullmatch(r"caught by: (.+)", lines[2]) if len(lines) > 2 else None
    if not head or not about or not caught:
        raise Wrong("a mutant must begin with its name, its rule and its catchers, but this one does not:\n"
                    + "\n".join(lines[:3]))
    return Mutant(head[0], about[1], about[2], caught[1].split(", "), parse_edits(lines[3:], head[0]))


def parse_edits(lines, name):
    """Parses the edits. Lines marked "+" replace the lines marked "-" before them; the next "-" starts a new edit."""
    edits = []
    folder = LIBRARY
    for before, line in zip(["", *lines], lines):
        if line == "model:":
            folder = MODEL
        elif line.startswith("-"):
            if not before.startswith("-"):
                edits.append(Edit(folder))
            edits[-1].old.append(line[1:])
        elif line.startswith("+") and before[:1] in ("-", "+"):
            edits[-1].new.append(line[1:])
        else:
            raise Wrong(f"{name}: expected '-', '+' or 'model:', got {line!r}")
    if not edits or not all("".join(edit.old).strip() for edit in edits):
        raise Wrong(f"{name} does not say what it replaces")
    return edits


# ---- places -------------------------------------------------------------------------------------------


@functools.cache
def headers_in(folder):
    """Returns the headers of the library or of the model. The model's folder is inside the library's."""
    paths = [path.relative_to(ROOT).as_posix() for path in sorted((ROOT / folder).rglob("*.hpp"))]
    return {path: (ROOT / path).read_text(encoding="utf-8") for path in paths
            if path.startswith(MODEL + "/") == (folder == MODEL)}


@functools.cache
def squeezed(text):
    """Removes all whitespace, so that a snippet matches regardless of line breaks and indentation."""
    return "".join(text.split())


def place_of(edit, changed, name):
    """Finds the only occurrence of the edit's old text, and returns its path, start and end."""
    old = squeezed("\n".join(edit.old))
    texts = {path: changed.get(path, text) for path, text in headers_in(edit.folder).items()}
    paths = [path for path, text in texts.items() if old in squeezed(text)]
    count = sum(squeezed(texts[path]).count(old) for path in paths)
    if not old or count != 1:
        where = f" ({', '.join(paths)})" if paths else ""
        old = "\n".join(edit.old)
        raise Wrong(f"{name}: its text occurs {count} times in {edit.folder}/{where}, expected once:\n{old}")
    text = texts[paths[0]]
    first = squeezed(text).index(old)
    solid = [at for at, character in enumerate(text) if not character.isspace()]
    return paths[0], solid[first], solid[first + len(old) - 1] + 1
