# SPDX-License-Identifier: Apache-2.0
"""Reads edits.list, and applies all its edits to the library's headers."""

import dataclasses
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "mutants"))

from mutants import Mutant, Wrong, parse_edits  # noqa: E402

CORE = ("include/redlock/detail/core/", "include/redlock/detail/protocol/")
ALL_FAMILIES = ("plain", "readers", "keeping", "native", "plain --deep", "readers", "keeping", "granting", "plain",
                "readers --deep", "fairness", "keeping --deep", "clusters", "moving", "network", "losses")


@dataclasses.dataclass
class Switch:
    name: str
    kind: str
    families: tuple
    edits: list


def parse_block(lines):
    name = lines[0]
    about = re.fullmatch(r"(policy|mistake|control): .+", lines[1]) if len(lines) > 2 else None
    if not about:
        raise Wrong(f"{name}: its second line must begin with policy:, mistake: or control:, and edits must follow")
    has_families = lines[2].startswith("in: ")
    families = tuple(lines[2].removeprefix("in: ").split(", ")) if has_families else ALL_FAMILIES
    edits = parse_edits(lines[2 + has_families:], name)
    if not any(f'fires("{name}"' in "".join(edit.new) for edit in edits):
        raise Wrong(f'{name}: no edit calls fires("{name}")')
    return Switch(name, about[1], families, edits)


def read_list():
    lines = (HERE / "edits.list").read_text(encoding="utf-8").split("\n")
    text = "\n".join(line for line in lines if not line.startswith("#")).strip("\n")
    return [parse_block(block.split("\n")) for block in re.split(r"\n{2,}", text)]


def files_of(name, edits):
    return Mutant(name, "", "", [], edits).files()


def edited_files(switches):
    """Returns the text of each header that the switches change, keyed by path."""
    for switch in switches:
        in_core = [path for path in files_of(switch.name, switch.edits) if path.startswith(CORE)]
        if in_core and switch.kind != "control":
            raise Wrong(f"{switch.name} edits {in_core[0]}, but only a control may edit the core")
    return files_of("all edits together", [edit for switch in switches for edit in switch.edits])
