#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs the linters on every source that unlinted.txt does not list. What has passed is
remembered by content (passed.py).

    tests/style/lint.py BUILD [FILE...]
"""
import concurrent.futures
import json
import os
import re
import subprocess
import sys

import passed
import style

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
TIDY, GCC_ONLY = "clang-tidy-22", "-fzero-init-padding-bits=all"
YAML_RULES = "{extends: default, rules: {line-length: {max: 100}, document-start: disable}}"
IMPORTED = ("tests/lib", "tests/vhost")     # by programs outside tests/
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


def passes(argv):
    done = subprocess.run(argv, text=True, check=False, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    if done.returncode:
        print(re.sub(r"(?m)^\d+ warnings? generated\.\n", "", done.stdout))
    return done.returncode == 0


def lint_changed(argv, configs, paths):
    """For a linter that judges each file by itself. `configs` are the files that it also reads."""
    cache = passed.Passed(argv[0], [argv], [argv[0]])
    keys = {path: cache.key([path, *configs]) for path in paths}
    changed = [path for path in paths if keys[path] not in cache]
    if changed and not passes(argv + changed):
        return False
    cache.add(keys[path] for path in changed)
    return True


def compile_commands(build):
    commands = {}
    with open(build + "/compile_commands.json", encoding="utf-8") as file:
        for row in json.load(file):
            path = os.path.relpath(os.path.join(row["directory"], row["file"]))
            commands.setdefault(path, []).append(row["command"])
    return commands


def tidy_changed(build, sources, headers, configs):
    """A source is checked again when its flags, or a header that it includes, have changed."""
    commands, cache = compile_commands(build), passed.Passed("clang-tidy", programs=[TIDY])

    def is_clean(source):
        own = commands.get(source, [])
        folders = {os.path.relpath(os.path.join(build, word[2:])) for command in own
                   for word in command.split() if word.startswith("-I")}
        inputs = passed.with_includes(source, sorted(folders | {"src"}))
        shown = "|".join(re.escape(path) + "$" for path in inputs if path in headers) or "^$"
        argv = [TIDY, "--quiet", "--extra-arg=-w", "--removed-arg=" + GCC_ONLY,
                "--header-filter=" + shown, source]
        if (key := cache.key(inputs + configs, argv, own)) not in cache:
            if not passes([*argv, "-p", build]):
                return False
            cache.add([key])
        return True

    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as threads:
        return all(list(threads.map(is_clean, sources)))


def lint(tree, paths, build):
    """Yields whether each linter is satisfied."""
    def files(*languages):
        return [path for path in paths if language(tree, path) in languages]

    def configs(*names):
        return [path for path in tree.paths if os.path.basename(path) in names]

    for argv, config_names, languages in (
            (["clang-format", "--dry-run", "--Werror"], [".clang-format"], ["c", "h"]),
            # E402: test programs extend sys.path before they import the harness.
            (["flake8", "--max-line-length=100", "--extend-ignore=E402"], [], ["py"]),
            (["shellcheck"], [], ["sh"]),
            (["perlcritic", "--profile=integrations/proxmox/perlcriticrc"], ["perlcriticrc"],
             ["pm", "pl"]),
            (["yamllint", "--strict", "--config-data", YAML_RULES], [], ["yaml"])):
        if files(*languages):
            yield lint_changed(argv, configs(*config_names), files(*languages))
    if files("c"):
        yield tidy_changed(build, files("c"), set(files("h")), configs(".clang-tidy"))
    for argv, typed, read in type_checks(tree, files("py"), build):
        if typed:
            yield types_changed(argv, typed, read)


def types_changed(argv, typed, read):
    """mypy judges the files together, with all that they may import."""
    cache = passed.Passed("mypy", [typed], ["mypy", "protoc"])
    if (key := cache.key([__file__, *read])) not in cache:
        if not passes(argv + typed):
            return False
        cache.add([key])
    return True


def type_checks(tree, programs, build):
    """Yields each command with the files that it checks, and those that it may read."""
    yield (["sh", "-ec", CSI_TYPES, "sh", os.path.join(build, "csi")],
           [path for path in programs if path.startswith(CSI + "/")],
           [path for path in tree.paths if path.startswith(CSI + "/")])
    # The harness has no annotations, so calls into it are not checked.
    yield (["env", "MYPYPATH=" + ":".join(IMPORTED), "mypy", "--strict", "--allow-untyped-calls",
            "--no-warn-return-any", "--follow-imports=silent", "--scripts-are-modules",
            "--cache-dir=" + os.path.join(build, "mypy")],
           [path for path in programs if not path.startswith(("tests/", CSI))],
           [path for path in tree.paths if language(tree, path) == "py"
            and (path.startswith(IMPORTED) or not path.startswith("tests/"))])


def main():
    if len(sys.argv) < 2 or not os.path.exists(sys.argv[1] + "/compile_commands.json"):
        return __doc__
    tree = style.Tree(ROOT, [], [])
    exempt = set(tree.lines("tests/style/unlinted.txt"))
    paths = [path for path in sys.argv[2:] or tree.paths if path not in exempt]
    build = os.path.abspath(sys.argv[1])
    os.chdir(ROOT)
    results = list(lint(tree, paths, build))
    failed = results.count(False)
    print(f"{len(results) - failed} passed, {failed} failed")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
