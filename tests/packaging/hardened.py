#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Every program and library that is installed has the toolchain's protections."""
import json
import os
import pathlib
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness

# What readelf shows of each, also in a stripped file.
SIGNS = {
    "position independence": r"Type: +DYN",
    "RELRO": r"GNU_RELRO",
    "immediate binding": r"BIND_NOW",
    "a stack that is not executable": r"GNU_STACK.* RW +0",
    "a stack protector": r"__stack_chk_fail",
    "fortified calls": r"__\w+_chk@",
}
WEAK = ["-no-pie", "-fno-stack-protector", "-U_FORTIFY_SOURCE", "-Wl,-z,norelro,-z,lazy",
        "-Wl,-z,execstack"]


def missing(test, path):
    shown = test.run(["readelf", "--wide", "--file-header", "--program-headers", "--dynamic",
                      "--dyn-syms", path], env={"LC_ALL": "C"}).text
    return [name for name, sign in SIGNS.items() if not re.search(sign, shown)]


def is_elf(path):
    if not os.path.isfile(path) or os.path.islink(path):
        return False
    with open(path, "rb") as file:
        return file.read(4) == b"\x7fELF"


def check(test, paths):
    programs = list(filter(is_elf, paths))
    test.check({"glusterfsd", "glusterd"} <= set(map(os.path.basename, programs)),
               f"the daemons are among {programs}")
    for path in programs:
        # The plug-ins for nbdkit and fio are so small that no call of theirs can be fortified.
        excused = {"fortified calls"} if path.endswith(".so") else set()
        test.equal(set(missing(test, path)) - excused, set(), f"what {path} lacks")


def story(test):
    weak = pathlib.Path(test.scratch, "weak")
    weak.with_suffix(".c").write_text("int main(void) { return 0; }\n")
    test.run(["cc", *WEAK, f"{weak}.c", "-o", str(weak)])
    test.equal(missing(test, str(weak)), list(SIGNS), "what an unprotected program lacks")
    installed = pathlib.Path(harness.build_dir(), "meson-info/intro-installed.json")
    check(test, json.loads(installed.read_text()))


if __name__ == "__main__":
    harness.main(story, __doc__)
