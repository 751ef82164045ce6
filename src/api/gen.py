#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Makes from api.def, which explains its rows: the symbol map, a public header from its template, the
bodies of what only fails, or docs/gfapi-functions.md.

    gen.py api.def map OUTPUT | header TEMPLATE OUTPUT | bodies OUTPUT | page OUTPUT"""
import os
import re
import sys

COLUMNS = 100
ERRORS = {"later": "ENOSYS", "refused": "ENOTSUP"}    # of bodies that only fail
CODE = re.compile(r"\*?\b(?:glfs|GLFS|GFAPI)_\w+\*?|\*\w+")    # what a page shows as such
PAGE = """<!-- SPDX-License-Identifier: LGPL-2.1-or-later -->
<!-- src/api/gen.py makes this page of src/api/api.def: change it there. -->
# libgfapi, function by function

A function that has the name of a system call does what that does: here stands what differs, and which errors to
expect. What all have in common is in [gfapi.md](gfapi.md#behaviour); types and constants are in the headers.
"""


class Function:
    def __init__(self, kind, node, prototype):
        self.kind, self.node, self.prototype = kind, node, prototype
        self.name = re.search(r"(glfs_\w+)\(", prototype).group(1)


class Group:
    """Functions that have one text."""

    def __init__(self):
        self.functions, self.text = [], []


class Part:
    """What stands below a heading: a text about all of it, and groups."""

    def __init__(self, title):
        self.title, self.text, self.groups = title, [], []

    def add(self, function):
        if not self.groups or self.groups[-1].text:
            self.groups.append(Group())
        self.groups[-1].functions.append(function)

    def say(self, text):
        (self.groups[-1] if self.groups else self).text.append(text)


class Table:
    """nodes in order; functions; and the parts of each header."""

    def __init__(self, path):
        self.nodes, self.functions, self.files = [], [], {}
        place = None
        with open(path, encoding="utf-8") as data:
            for number, line in enumerate(data.read().replace("\n+ ", " ").splitlines(), 1):
                word, _, rest = line.strip().partition(" ")
                if word == "nodes":
                    self.nodes += rest.split()
                elif word == "file":
                    place = self.files.setdefault(rest, [])
                elif word == "part":
                    place.append(Part(rest))
                elif word in ("fn", "old", "later", "refused"):
                    self.functions.append(Function(word, *rest.split(" ", 1)))
                    place[-1].add(self.functions[-1])
                elif word == "|":
                    place[-1].say(rest)
                elif word and not word.startswith("#"):
                    sys.exit("%s: cannot read row %d: %s" % (path, number, line.strip()))

    def map(self):
        """Earlier versions are named by the code that defines them (OLD_VERSION)."""
        out, parent = [], ""
        for node in self.nodes:
            names = sorted(one.name for one in self.functions
                           if one.node == node and one.kind != "old")
            out.append("%s {\n" % node)
            out += ["    global:\n"] + ["        %s;\n" % name for name in names] if names else []
            out.append("    local:\n        *;\n" if not parent else "")
            out.append("}%s;\n\n" % parent)
            parent = " " + node
        return "".join(out)

    def header(self, template):
        with open(template, encoding="utf-8") as data:
            text = data.read()
        name = os.path.basename(template)[:-len(".in")]
        parts = [heading(part) + "".join(map(declarations, part.groups)) for part in self.files[name]]
        return text.replace("@functions@\n", "".join(parts) + "\n")

    def page(self):
        return PAGE + "".join("\n## %s\n" % name + "".join(map(chapter, parts))
                              for name, parts in self.files.items() if name != "none")

    def bodies(self):
        made = [body(one) for one in self.functions if one.kind in ERRORS]
        return '#include <errno.h>\n\n#include "api/api.h"\n\n' + "\n".join(made)


def wrapped(words, glue, first, rest):
    """Lines that break only between these words."""
    lines, line = [], first + words[0]
    for word in words[1:]:
        if len(line + glue + word) < COLUMNS:
            line += glue + word
        else:
            lines.append((line + glue).rstrip())
            line = rest + word
    return "".join(one + "\n" for one in lines + [line])


def comment(text):
    *words, last = text.split()
    return wrapped(words + [last + " */"], " ", "/* ", " * ")


def heading(part):
    return "\n" + comment("--- " + ". ".join([part.title] + [" ".join(part.text)] * bool(part.text)))


def declaration(function):
    head, _, rest = (function.prototype + ";").partition("(")
    return wrapped(rest.split(", "), ", ", head + "(", " " * (len(head) + 1))


def declarations(group):
    if not group.text:
        sys.exit("%s: what does it do?" % group.functions[-1].name)
    return comment(" ".join(group.text)) + "".join(map(declaration, group.functions))


def prose(text):
    return "\n" + wrapped(CODE.sub(r"`\g<0>`", " ".join(text)).split(), " ", "", "") if text else ""


def chapter(part):
    groups = ["\n```c\n%s```\n%s" % ("".join(map(declaration, group.functions)), prose(group.text))
              for group in part.groups]
    return "\n### %s\n%s%s" % (part.title, prose(part.text), "".join(groups))


def body(function):
    names = re.findall(r"(\w+)(?:\[\d*\])?(?=[,)])", function.prototype.partition("(")[2])
    lines = ["(void)%s;" % name for name in names] + ["errno = %s;" % ERRORS[function.kind]]
    kind = function.prototype.partition(function.name + "(")[0]
    if kind != "void ":
        lines.append("return %s;" % ("NULL" if "*" in kind or kind == "acl_t " else "-1"))
    text = "".join("    %s\n" % line for line in lines)
    return "%s;\n%s\n{\n%s}\n" % (function.prototype, function.prototype, text)


def main():
    table, what, output = Table(sys.argv[1]), sys.argv[2], sys.argv[-1]
    text = table.header(sys.argv[3]) if what == "header" else getattr(table, what)()
    with open(output, "w", encoding="utf-8") as out:
        out.write(text)


if __name__ == "__main__":
    main()
