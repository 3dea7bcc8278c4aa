#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that docs/reference/api.md lists exactly the names that the public headers declare for users.

A row lists names in its first cell, in backticks. Under a heading that names a class, they are members of that class.
Elsewhere they are relative to the namespace redlock. The page calls BasicLock by its alias Lock, and so on.
The members of detail::ResultBase count as those of Result.

Only names are compared, so overloads share a row. These need none: fields, member aliases, enumerators, destructors,
assignments, overrides, defaulted and deleted functions, and what a class inherits without `using`.
"""

import pathlib
import re
import sys

import check

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = "docs/reference/api.md"

# Only the library, the compiler or Asio uses these.
INTERNAL = {"detail", "promise_type", "await_resume", "rebind_executor"}
# The same goes for these names with their members, and for this header.
NOT_CALLED = re.compile(r"Async::Async$|Endpoints::Item|Failure::(set_|add_)|Lock::operator const bool&"
                        r"|LeaseClock::time_point::(reading|time_point)|Task::(take|operator co_await)|Token::Token"
                        r"|hiredis::FreeReply|cxx11::(Error|Holder|Result|Setting)::"
                        r"|Options::defaults|Result::Base|make_error_code|testing::Node::Node")
EVENTS = re.compile(r"Observer::on_|\w*Event\b")  # events.md has these, which manual.py checks
# The next release removes these, so the manual must not show them.
SECOND_SPELLINGS = {"production_options", "Endpoints::all_of", "Endpoint::seeds"}
NOT_INCLUDED = {"fence_errors.hpp"}

COMMENT_OR_LITERAL = re.compile(r"""//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(\\.|[^"\\])*"|(?<!\w)'(\\.|[^'\\])+'""",
                                re.DOTALL)
CALL = re.compile(r"((?:\w+::)*(?:operator\b(?:\(\)|[^(]+)|~?\w+))\(")
TYPE = re.compile(r"(enum class|enum|class|struct|union) (\w+)")
NO_ROW = re.compile(r"^(static_assert|template|extern template|namespace|using namespace)\b|~\w+\(|operator=\("
                    r"|\boverride\b|= (default|delete)$|^\w+\(\) ?->")


def variants(text):
    """Yields the code with the first branch of each #if, and then with the second. Braces match in each."""
    text = COMMENT_OR_LITERAL.sub(" ", text).replace("\\\n", " ")
    for wanted in (0, 1):
        branches, lines = [], []
        for line in text.splitlines():
            if line.startswith("#if"):
                branches.append(0)
            elif line.startswith("#el"):
                branches[-1] += 1
            elif line.startswith("#endif"):
                branches.pop()
            elif not line.startswith("#") and all(branch == wanted for branch in branches):
                lines.append(line)
        yield " ".join(lines)


def statements(code):
    """Yields each statement of a scope: its text with empty parentheses, and its block in braces or None."""
    head, inner, depth = "", "", 0
    for piece in re.split(r"([(){};])", code):
        depth -= piece in (")", "}")
        if depth > 0:
            inner += piece
        elif piece in (";", "}"):
            yield " ".join(head.split()), inner if piece == "}" else None
            head = ""
        else:
            head, inner = head + piece.strip("{"), ""
        depth += piece in ("(", "{")


def simplified(head):
    """Removes attributes, constraints, and the parameters and arguments of templates."""
    head = re.sub(r"\[\[.*?\]\]|\b(__attribute__|alignas|decltype|explicit|requires) ?\(\)", "", head)
    count = 1
    while count:
        head, count = re.subn(r"(\btemplate |(?<=\w)(?<!operator))<[^<>]*>", "", head)
    return " ".join(re.sub(r"\bBasic(?=[A-Z])", "", head).split())


def name_in(head, is_member):
    """Returns the function, constant, alias or concept that a statement declares, if it needs a row."""
    if NO_ROW.search(head) or not re.match(r"\w|::", head):  # the latter continues a constructor's initializers
        return None
    declarator = head.partition(" =")[0]
    if found := CALL.search(declarator) or re.fullmatch(r"using [\w:]+::(\w+)", head):
        return found[1]
    return None if is_member else declarator.split()[-1]


def declarations(code, scope=(), is_member=False, is_public=True):
    """Yields each public name in the code, as a tuple that starts with its namespaces and classes."""
    for head, block in statements(code):
        *labels, head = re.split(r"\b(public|protected|private):", head)
        is_public = labels[-1] == "public" if labels else is_public
        if not is_public:
            continue
        head = simplified(head)
        if found := re.fullmatch(r"(inline )?namespace ([\w:]+)", head):
            yield from declarations(block, scope if found[1] else (*scope, *found[2].split("::")))
        elif head == "extern":  # the functions of C get rows like those of the namespace
            functions = (CALL.search(each) for each, _ in statements(block) if not each.startswith("typedef"))
            yield from (("redlock", function[1]) for function in functions if function)
        elif found := TYPE.match(head):
            if block is not None:
                yield *scope, found[2]
                yield from declarations(block, (*scope, found[2]), True, found[1] in ("struct", "union"))
        elif name := name_in(head, is_member):
            yield *scope, name


def public_names(headers):
    """Maps each name, such as Lock::unlock, to the headers that declare it."""
    names = {}
    for header, text in headers.items():
        for code in variants(text):
            for outermost, *path in declarations(code):
                if path[:2] == ["detail", "ResultBase"]:
                    path = path[1:]
                path = ["Result" if name == "ResultBase" else name for name in path]
                if outermost == "redlock" and INTERNAL.isdisjoint(path) and not NOT_CALLED.match("::".join(path)):
                    names.setdefault("::".join(path), set()).add(header)
    return {name: headers for name, headers in names.items() if name not in SECOND_SPELLINGS and not EVENTS.match(name)}


def names_in_rows(text):
    first_cells = " ".join(re.findall(r"^\|([^|]*)", text, re.MULTILINE))
    return [found[1] if (found := CALL.match(code)) else code for code in check.QUOTED.findall(first_cells)]


def linked_headers(text):
    return set(re.findall(rf"\]\(\.\./\.\./{check.HEADERS}([^)]+)\)", text))


def problems_of(headers, page):
    names, listed = public_names(headers), set()
    problems = [f"{header} has no link" for header in sorted(headers.keys() - NOT_INCLUDED - linked_headers(page))]
    for title, text in check.sections(page).items():
        if title not in names:
            listed.update(names_in_rows(text))
            continue
        listed.update([title], (f"{title}::{name}" for name in names_in_rows(text)))
        if names[title].isdisjoint(linked_headers(text)):
            problems.append(f"the section {title} has no link to {' or '.join(sorted(names[title]))}")
    problems += [f"{name} of {min(names[name])} has no row" for name in sorted(names.keys() - listed)]
    return problems + [f"no public header declares {name} for users" for name in sorted(listed - names.keys())]


def read_headers(root=ROOT):
    folder = root / check.HEADERS
    return {path.relative_to(folder).as_posix(): path.read_text(encoding="utf-8")
            for path in folder.rglob("*.h*") if folder / "detail" not in path.parents}


def main():
    problems = problems_of(read_headers(), (ROOT / PAGE).read_text(encoding="utf-8"))
    for problem in problems:
        print(f"{PAGE}: {problem}")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
