#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`make` chooses clang 22 where Debian's compiler is too old, and the packaging takes what that
compiler builds."""
import os
import pathlib
import re
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness

ROOT = pathlib.Path(__file__).resolve().parents[2]
UNSET = ["env", "-u", "CC", "-u", "MAKEFLAGS", "-u", "MAKELEVEL"]


def chosen(test, predefined, *arguments):
    """The CC that make passes on, where `cc` has these values of __GNUC__ and __clang_major__."""
    folder = pathlib.Path(test.fresh_dir("bin"))
    (folder / "cc").write_text(f"#!/bin/sh\ncat >/dev/null; echo {predefined}\n")
    (folder / "cc").chmod(0o755)
    return test.run([*UNSET, f"PATH={folder}:{os.environ['PATH']}", "make", "-s", "-C", str(ROOT),
                     "--eval=show: ; @echo $$CC", "show", *arguments]).text.strip()


def make_chooses_a_compiler(test):
    for predefined, expected in (("12 __clang_major__", "clang-22"), ("4 14", "clang-22"),
                                 ("", "clang-22"), ("16 __clang_major__", ""), ("4 22", "")):
        test.equal(chosen(test, predefined), expected, f"with a cc that says '{predefined}'")
    test.equal(chosen(test, "12 __clang_major__", "CC=gcc-16"), "gcc-16", "the user's choice")


def the_packaging_takes_a_program_of_clang(test):
    top = pathlib.Path(test.fresh_dir("package"))
    shutil.copytree(ROOT / "packaging/debian", top / "debian")
    (top / "debian/mortar-client/usr/sbin").mkdir(parents=True)
    (top / "main.c").write_text("int main(int n, char **words) { return words[n - 1][0]; }\n")
    test.run("clang-22 -g -O2 main.c -o debian/mortar-client/usr/sbin/glusterfsd".split(), cwd=top)
    env = {"DEB_BUILD_OPTIONS": "noautodbgsym"}
    planned = test.run(["debian/rules", "binary"], cwd=top, env={**env, "DH_NO_ACT": "1"}).text
    steps = re.findall(r"(?m)^ +(dh_(?:dwz|strip)(?: .*)?)$", planned)
    test.check(steps, "the steps for debugging information are found")
    test.run(["sh", "-ec", "\n".join(steps)], cwd=top, env=env)


def story(test):
    for case in make_chooses_a_compiler, the_packaging_takes_a_program_of_clang:
        with test.step(case.__name__, limit=300):
            case(test)


harness.main(story, __doc__)
