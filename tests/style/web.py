#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Lints and type-checks the web console's files."""
import pathlib
import re
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
WEB = HERE.parent.parent / "src" / "mgmt" / "features" / "console" / "web"
OLDEST_NODE = 26
TAG = "SPDX-License-Identifier: LGPL-2.1-or-later"
# What turns a string into markup or code, and what needs the internet.
FORBIDDEN = re.compile(r"(inner|outer|Adjacent)HTML|document\.write|\beval\(|new Function|"
                       r"https?://(?!www\.w3\.org/2000/svg)")


def names(*patterns):
    return sorted(path.name for pattern in patterns for path in WEB.glob(pattern))


def run(*argv):
    done = subprocess.run(argv, cwd=WEB, text=True, check=False, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    return [done.stdout or f"{argv[0]} failed"] if done.returncode else []


def node_problems():
    version = subprocess.check_output(["node", "--version"], text=True).strip()
    is_old = int(version[1:].split(".")[0]) < OLDEST_NODE
    return [f"the linters need Node.js {OLDEST_NODE}, not {version}"] if is_old else []


def text_problems():
    embedded = (WEB.parent / "assets.c").read_text()
    for name in names("*.js", "*.html", "*.css", "*.svg"):
        text = (WEB / name).read_text()
        if TAG not in text[:100]:
            yield f"{name}: no licence tag"
        if f"web/{name}" not in embedded:
            yield f"{name}: not embedded by the console's assets.c"
        for found in FORBIDDEN.finditer(text):
            yield f"{name}: uses {found[0]}"


def main():
    results = [node_problems(),
               run("tsc", "--project", "."),
               run("clang-format", "--dry-run", "--Werror", *names("*.js", "*.ts")),
               run("tidy", "-quiet", "-errors", *names("*.html")),
               run("xmllint", "--noout", *names("*.svg")),
               run("env", "NODE_PATH=/usr/share/nodejs", "node", HERE / "css.js", *names("*.css")),
               list(text_problems())]
    for problems in filter(None, results):
        print("\n".join(problems))
    failed = sum(map(bool, results))
    print(f"{len(results) - failed} passed, {failed} failed")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
