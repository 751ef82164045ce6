# SPDX-License-Identifier: LGPL-2.1-or-later
"""The rules of the FUSE bridge's structure (docs/translators/mount-fuse.md), for style.py."""
import re

from translator_floors import floor_of, violations

BRIDGE = "xlators/mount/fuse/"
# From the bottom. "" is the bridge's own folder.
FLOORS = (*"host state kernel callers crash pages names permissions sync ops handover".split(),
          "recovery", "")
HANDED_OVER = ("fuse", "inode_state", "handle")


def floors(tree):
    return violations(tree, BRIDGE, FLOORS)


def fields_of(body):
    """Yields the name of each field that is not transient, and the struct that it has, if any."""
    for declaration in body.split(";")[:-1]:
        if declaration.split()[0] != "transient":
            inner = re.match(r"\s*struct (\w+)", declaration)
            for part in re.sub(r"\[.*?\]|\w+\(,.*?\)", "", declaration).split(","):
                yield re.findall(r"\w+", part)[-1], inner and inner[1]


def transfers(tree):
    """A field must be named in a function *_transfer or *_save that names its struct."""
    structs, functions = {}, []
    for path in tree.c_files("src/" + BRIDGE[:-1]):
        code = tree.code(path)
        functions += re.findall(r"(?ms)^\w[^\n(]*_(?:transfer|save)\([^;{]*\{.*?^\}", code)
        if floor_of(BRIDGE, path) in ("state", "pages") and path.endswith(".h"):
            for found in re.finditer(r"(?ms)^struct (\w+) \{(.*?)^\};", code):
                structs[found[1]] = path, code.count("\n", 0, found.start()) + 1, found[2]
    reached = [name for name in HANDED_OVER if name in structs]
    for name in reached:
        path, number, body = structs[name]
        text = "".join(one for one in functions if re.search(rf"struct {name}\b", one))
        for field, inner in fields_of(body):
            if not re.search(rf"(->|\.){field}\b", text):
                yield path, number, f"{name}.{field} is neither handed over nor transient"
            if inner in structs and inner not in reached:
                reached.append(inner)
