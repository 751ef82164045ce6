#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs the linters on every source that unlinted.txt does not list.

    tests/style/lint.py BUILD [FILE...]
"""
import os
import re
import subprocess
import sys

import style

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
YAML_RULES = "{extends: default, rules: {line-length: {max: 100}, document-start: disable}}"
# The CSI driver's types include those that protoc generates.
CSI = "integrations/kubernetes"
CSI_TYPES = f"""{CSI}/assemble "$1"; export MYPYPATH="$1"; shift
mypy --config-file={CSI}/mypy.ini --cache-dir="$MYPYPATH/mypy" "$@"
"""


def language(tree, path):
    if path.endswith((".c", ".h", ".py", ".sh", ".pm", ".pl", ".yaml")):
        return path.rsplit(".", 1)[1]
    interpreter = re.match(r"#!.*\b(python3|sh|bash)\b", tree.text(path))
    return interpreter and ("py" if interpreter[1] == "python3" else "sh")


def linters(tree, paths, build):
    """Yields each command with the files that it checks."""
    def files(*languages):
        return [path for path in paths if language(tree, path) in languages]

    headers = "|".join(re.escape(path) + "$" for path in files("h")) or "^$"
    yield ["clang-format", "--dry-run", "--Werror"], files("c", "h")
    yield ["clang-tidy", "--quiet", "-p", build, "--extra-arg=-w",
           "--header-filter=" + headers], files("c")
    # E402: test programs extend sys.path before they import the harness.
    yield ["flake8", "--max-line-length=100", "--extend-ignore=E402"], files("py")
    yield ["shellcheck"], files("sh")
    yield ["perlcritic", "--profile=integrations/proxmox/perlcriticrc"], files("pm", "pl")
    yield ["yamllint", "--strict", "--config-data", YAML_RULES], files("yaml")
    driver = [path for path in files("py") if path.startswith(CSI + "/")]
    yield ["sh", "-ec", CSI_TYPES, "sh", os.path.join(build, "csi")], driver
    # The harness has no annotations, so calls into it are not checked.
    yield (["env", "MYPYPATH=tests/lib", "mypy", "--strict", "--allow-untyped-calls",
            "--no-warn-return-any", "--follow-imports=silent", "--scripts-are-modules",
            "--cache-dir=" + os.path.join(build, "mypy")],
           [path for path in files("py") if not path.startswith(("tests/", CSI))])


def main():
    if len(sys.argv) < 2 or not os.path.exists(sys.argv[1] + "/compile_commands.json"):
        return __doc__
    tree = style.Tree(ROOT, [], [])
    exempt = set(tree.lines("tests/style/unlinted.txt"))
    paths = [path for path in sys.argv[2:] or tree.paths if path not in exempt]
    statuses = []
    for argv, files in linters(tree, paths, os.path.abspath(sys.argv[1])):
        if files:
            done = subprocess.run(argv + files, cwd=ROOT, text=True, check=False,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            statuses.append(done.returncode)
            if done.returncode:
                print(re.sub(r"(?m)^\d+ warnings? generated\.\n", "", done.stdout))
    failed = sum(map(bool, statuses))
    print(f"{len(statuses) - failed} passed, {failed} failed")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
