#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Doxygen's input filter: rewrites each header and document so that Doxygen reads it the way a person would.

In a header, declarations with no empty line between them share the comment above the first. Boilerplate members (moving,
assigning, comparing) are hidden. In a document, headings get the anchors that links use, and links to folders
become their path. Line numbers are preserved.
"""

import pathlib
import re
import sys

from navigation import ROOT, name_of

FIRST_PAGE = "README_md_top"

SCOPE = re.compile(r"^\s*(template\s*<.*>\s*)?(inline\s+)?(class|struct|union|enum|namespace)\b")
SPECIAL = re.compile(r"operator(=|==|<=>)\(|^\s*~?(\w+)\((const \2&|\2&&)|^\s*~\w+\(\)( noexcept)?( = default)?;|^\s*(friend|using T::)\b.*;")
COMMENT = re.compile(r"^\s*///(?!<) ?(.*)")


def shared(comment):
    """Formats a comment so that it can precede a declaration on the same line."""
    return "/** " + " ".join(comment).replace("*/", "* /") + " */ "


def read(lines):
    scopes = [True]  # for each open block: True if it holds declarations, False if it holds code
    comment, statement = [], ""
    has_own_comment = False
    for line in lines:
        text = re.sub(r'"(\\.|[^"\\])*"', '""', line.split("//")[0]).strip()
        if found := COMMENT.match(line):
            comment = (comment if has_own_comment else []) + [found[1]]
            has_own_comment = True
            yield line
            continue
        if not text:
            if not line.strip():
                comment, has_own_comment = [], False
            yield line
            continue
        begins = not statement and scopes[-1]
        if begins and not has_own_comment and not text.startswith(("#", "}", "public", "private", "protected")):
            if SPECIAL.search(line) and line.rstrip().endswith((";", "{}")):
                line = f"/*! \\cond */ {line.rstrip()} /*! \\endcond */\n"
            elif comment and "///<" not in line:
                line = shared(comment) + line
        has_own_comment = False
        yield line
        if text.startswith("#"):
            continue
        statement += " " + text
        for brace in re.findall(r"[{}]", text):
            if brace == "{":
                scopes.append(scopes[-1] and bool(SCOPE.match(statement)))
            elif len(scopes) > 1:
                scopes.pop()
        if text[-1] in ";{}" or text.endswith(("public:", "private:", "protected:")):
            statement = ""


# ---- documents -------------------------------------------------------------------------------------------


def slug(heading):
    """Returns the anchor that GitHub gives a heading."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def code_span(code: str) -> str:
    """Doxygen drops a percent sign or leading colons in backticks, and ends single backticks at an apostrophe."""
    if "%" in code or code.startswith("::"):
        return "<code>" + re.sub(r"%|--|^::|[\\@<>&#$]", r"\\\g<0>", code) + "</code>"
    return f"``{code}``" if "'" in code else f"`{code}`"


def read_document(path, text):
    def link(found):
        words, target = found[1], found[2]
        if re.match(r"https?:", target) or words.startswith("!"):
            return found[0]
        file, _, place = target.partition("#")
        other = (path.parent / file).resolve() if file else path
        if other.is_dir():
            name = other.relative_to(ROOT).as_posix()
            return words[1:-1] if name in words else f"{words[1:-1]} (`{name}`)"
        name = name_of(other, place or "top")
        return f"{words.replace('`', '')}(@ref {name if name != FIRST_PAGE else 'index'})"

    lines, is_code, names = [], False, []
    for line in text.splitlines(keepends=True):
        is_code = is_code != line.lstrip().startswith("```")
        if not is_code:
            # Outside code, escape anything that Doxygen would read as a command.
            parts = line.split("`")
            parts[::2] = [re.sub(r"[\\@](?=\w)", r"\\\g<0>", part) for part in parts[::2]]
            if len(parts) % 2 == 1:
                parts[1::2] = map(code_span, parts[1::2])
                line = "".join(parts)
            else:
                line = "`".join(parts)
            line = re.sub(r"(!?\[[^\]]*\])\(([^)\s]+)\)", link, line)
            if heading := re.match(r"(#+) (.*)\n", line):
                name = name_of(path, slug(heading[2]) if names else "top")
                names.append(name)
                if names.count(name) > 1:  # number duplicates, as GitHub does
                    name += f"-{names.count(name) - 1}"
                line = f"{heading[1]} {heading[2].replace('`', '')} {{#{name if name != FIRST_PAGE else 'mainpage'}}}\n"
        lines.append(line)
    return lines


def flattened(line):
    return "namespace " + "::".join(re.findall(r"(?<!inline )namespace ([\w:]+)", line[0])) + " {"


def main():
    path = pathlib.Path(sys.argv[1]).resolve()
    with open(path, encoding="utf-8") as source:
        if path.suffix == ".md":
            sys.stdout.writelines(read_document(path, source.read()))
            return
        # Doxygen cannot handle a specialization in another namespace.
        header = re.sub(r"template <>\nstruct std::.*;\n", "\n\n", source.read())
        # The reference omits inline namespaces: a line that opens several becomes `namespace a::b {`.
        header = re.sub(r"^namespace redlock .*", flattened, header, flags=re.MULTILINE)
        header = re.sub(r"^}+(?=  // namespace redlock)", "}", header, flags=re.MULTILINE)
    sys.stdout.writelines(read(header.splitlines(keepends=True)))


if __name__ == "__main__":
    main()
