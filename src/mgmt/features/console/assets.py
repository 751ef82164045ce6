#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Embeds the console's files in glusterd, unchanged: assets.py FILE... OUTPUT"""
import pathlib
import sys

TYPES = {".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
         ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}


def row(path: pathlib.Path) -> str:
    data = path.read_bytes()
    body = "".join(f"\\{byte:o}" for byte in data)
    url = "/" if path.name == "index.html" else "/" + path.name
    return f'    {{ "{url}", "{TYPES[path.suffix]}", "{body}", {len(data)} }},\n'


def main() -> None:
    rows = "".join(row(pathlib.Path(name)) for name in sys.argv[1:-1])
    pathlib.Path(sys.argv[-1]).write_text(
        "#pragma once\n#include <stddef.h>\n"
        "static const struct { const char *path, *type, *body; size_t bytes; } assets[] = {\n"
        + rows + "};\n", encoding="ascii")


if __name__ == "__main__":
    main()
