# SPDX-License-Identifier: LGPL-2.1-or-later
"""Checks for style.py that a translator's folders are floors: a file includes, declares and calls
only what is on its own floor or below it."""
import os
import re

CLIENT = "xlators/protocol/client/"
# From the bottom. "" is the translator's own folder. See docs/translators/protocol-client.md.
CLIENT_FLOORS = ("state", "connection", "files", "locks", "calls", "cache", "")

# The name of a function or of initialized data, at file scope.
DEFINITION = re.compile(r"(?m)^(?=\w)[^\n(=;{]*?(\w+)(?:\([^;{]*\)\n\{|(?:\[\w*\])? =)")
# The name in a call or a prototype, or of data that is declared extern.
USE = re.compile(r"(?<![\w.])(?<!->)(\w+)\s*\(|\bextern\b[^;(]*?(\w+)(?:\[\w*\])?;")


def floor_of(top, path):
    return os.path.dirname(path.split(top, 1)[1])


def violations(tree, top, floors):
    """`top` is the translator's folder, from src/."""
    height = {}
    for path in tree.c_files("src/" + top[:-1]):
        if floor_of(top, path) in floors:
            height[path] = floors.index(floor_of(top, path))
        else:
            yield path, 1, "is on no floor: name its folder in the floors of tests/style"
    defined = {path: list(DEFINITION.finditer(tree.code(path))) for path in height}
    home = {found[1]: path for path in height for found in defined[path]
            if path.endswith(".c") and not found[0].startswith("static ")}
    for path, mine in height.items():
        for number, line in enumerate(tree.lines(path), 1):
            found = re.match(rf'\s*#\s*include\s+["<]({top}[^">]*)', line)
            if found and floor_of(top, found[1]) not in floors[:mine + 1]:
                yield path, number, f'"{found[1]}" is on a higher floor'
        code, own = tree.code(path), {found[1] for found in defined[path]}
        for found in USE.finditer(code):
            name = found[1] or found[2]
            if name in home and name not in own and height[home[name]] > mine:
                yield (path, code.count("\n", 0, found.start()) + 1,
                       f"{name} is on a higher floor, in {home[name]}")


def of_client(tree):
    return violations(tree, CLIENT, CLIENT_FLOORS)
