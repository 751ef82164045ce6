#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The source takes its private keys, xattrs and IPC numbers from src/fop/keys.def, and the
docs list them, every workaround for older clients and every guard."""
import os
import re
import sys

import style

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
sys.path.insert(0, ROOT + "/src/fop")
import keys

REGISTRY, PAGE = "src/fop/keys.def", "docs/spec/mortar-keys.md"
PRIVATE = re.compile(r"(\w+\.)?mortar\.\w.*|trusted\..*mortar.*|0x4d6f[0-9a-f]{4}")
LITERAL = re.compile(r'"([\w.:-]+)"|\b(0x\w+)')


def literals(tree):
    for path in tree.c_files("src"):
        for number, line in enumerate(tree.lines(path), 1):
            for found in LITERAL.finditer(line):
                yield path, number, found[1] or found[2]


def private_names_come_from_the_registry(tree, sections):
    """The unlinted files may spell a registered name out."""
    constants = {row.value: row.name for row in keys.rows_of(sections, "key", "xattr", "ipc")}
    unlinted = set(tree.lines("tests/style/unlinted.txt"))
    for path, number, text in literals(tree):
        if text not in constants and PRIVATE.fullmatch(text):
            yield f"{path}:{number}: add {text} to {REGISTRY}"
        elif text in constants and path not in unlinted:
            yield f"{path}:{number}: use the constant for {text} from fop/keys.h"


def every_trusted_xattr_has_a_rule(tree, sections):
    for path, number, text in literals(tree):
        if re.match(r"trusted\.\w\w", text) and not keys.has_rule(sections, text):
            yield f"{path}:{number}: {REGISTRY} does not say where {text} is copied"


def every_row_is_used(tree, sections):
    source = "".join(map(tree.text, tree.c_files("src")))
    for row in keys.rows_of(sections, "key", "xattr", "ipc", "file"):
        if (f'"{os.path.basename(row.value)}"' if row.name == "-" else row.name) not in source:
            yield f"{REGISTRY}: nothing uses {row.value}"


def the_page_is_current(tree, sections):
    if tree.text(PAGE) != "\n".join(keys.page(sections)) + "\n":
        yield f"run: python3 src/fop/keys.py {REGISTRY} page > {PAGE}"


def mistakes_in_the_registry_are_refused(tree, _):
    for addition in ("[key]\nA mortar.lock Twice.", "[key]\nUNDO_KEY mortar.a Twice.",
                     "[ipc a]\nA 0x4d6f0001 Twice.", "[key]\nA mortar.a", "[keys] A new kind",
                     "[xattr]\nA trusted.a No rule.", "[rule]\ntrusted.a backup Unknown."):
        try:
            keys.parse(tree.text(REGISTRY) + addition)
        except ValueError:
            continue
        yield f"keys.py accepts {addition!r}"


def every_workaround_names_its_test(tree, _):
    page = "docs/spec/mortar-compat.md"
    for path in tree.c_files("src"):
        name = re.search(r"/compat/(\w+\.c)$", path)
        if name and not re.search(f"`{name[1]}`.*`tests/", tree.text(page)):
            yield f"{path}: add its fault and its test to {page}"
    for test in set(re.findall(r"`(tests/\S+)`", tree.text(page))) - set(tree.paths):
        yield f"{page}: there is no {test}"


def guards_have_one_name_everywhere(tree, _):
    declared = re.findall(r"(?m)^ +GUARD_(\w+),", tree.text("src/core/guards.h"))
    named = dict(re.findall(r'\[GUARD_(\w+)\] = "(\w+)"', tree.text("src/core/guards.c")))
    page = "docs/reference/guards.md"
    for guard in declared:
        if named.get(guard) != guard.lower():
            yield f"src/core/guards.c: GUARD_{guard} must be named {guard.lower()}"
    for name in set(re.findall(r"(?m)^\| `(\w+)`", tree.text(page))) ^ {*map(str.lower, declared)}:
        yield f"{name} is in only one of src/core/guards.h and {page}"


def main():
    tree = style.Tree(ROOT, [], [])
    sections = keys.parse(tree.text(REGISTRY))
    results = [list(check(tree, sections)) for check in (
        private_names_come_from_the_registry, every_trusted_xattr_has_a_rule, every_row_is_used,
        the_page_is_current, mistakes_in_the_registry_are_refused, every_workaround_names_its_test,
        guards_have_one_name_everywhere)]
    failed = sum(map(bool, results))
    print(*sum(results, []), f"{len(results) - failed} passed, {failed} failed", sep="\n")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
