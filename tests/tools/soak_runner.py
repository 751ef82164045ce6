#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The soak resumes, keeps to its time and names GlusterFS's failures. The real runner runs on a
small tree whose parts are shell commands."""
import json
import os
import shutil
import signal
import subprocess
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, TESTS + "/lib")
import harness

PASS = "echo 1 passed, 0 failed"
CRASH = f"""
import os, signal, sys
sys.path.insert(0, {TESTS + "/lib"!r})
import harness
def story(test):
    brick = test.brick(test.args.brick)
    brick.signal(signal.SIGSEGV)
    if not harness.wait_for(lambda: brick.process.poll() is not None, 30)[0]:
        brick.signal(signal.SIGKILL)  # GlusterFS can hang in its crash handler
    brick.process.wait()
    test.check(False, "what follows from it")
harness.main(story)
"""
WRONG = f"""
import sys
sys.path.insert(0, {TESTS + "/lib"!r})
import harness
def story(test):
    test.equal([0] * 200 + [eval(test.args.result)], test.scratch, "a long result")
harness.main(story, "", lambda parser: parser.add_argument("result"))
"""
CASES = f"""
import sys
sys.path.insert(0, {TESTS + "/lib"!r})
import harness, selection
def story(test):
    test.ok("the set-up")
    for name in filter(test.args.only.takes, ["first", "second"]):
        test.ok(name)
harness.main(story, "", selection.add_argument)
"""


class Tree:
    def __init__(self, test, **parts):
        """A part is a shell command, or a command and further keys."""
        self.test, self.dir = test, test.fresh_dir("tree")
        for folder in ("build", "tests/parts"):
            os.makedirs(f"{self.dir}/{folder}")
        shutil.copy(TESTS + "/run.py", self.dir + "/tests")
        os.symlink(TESTS + "/lib", self.dir + "/tests/lib")
        harness.write_text(self.dir + "/build/build.ninja", "build all: phony\n")
        text = ""
        for name, part in parts.items():
            command, keys = (part, {}) if isinstance(part, str) else part
            script = f"{self.dir}/tests/{name}.sh"
            harness.write_text(script, f"echo {name} >>build/ran; {command}")
            keys = {"run": "sh " + script, "level": "soak", "seconds": 0.01, "cpu": 0, **keys}
            text += f"[{name}]\n" + "".join(f"{key} = {json.dumps(value)}\n"
                                            for key, value in keys.items())
        harness.write_text(self.dir + "/tests/parts/all.toml", text)
        self.argv = [sys.executable, self.dir + "/tests/run.py", "soak"]

    def run(self, *args):
        """The status, the parts that were started, and the state in the summary."""
        harness.write_text(self.dir + "/build/ran", "")
        self.result = self.test.run([*self.argv, *args], ok=None, limit=300)
        state = self.result.text.splitlines()[-2].split(": ")[1].split(";")[0]
        return self.result.status, self.started(), state

    def started(self):
        with open(self.dir + "/build/ran", encoding="ascii") as lines:
            return sorted(lines.read().split())


def sittings_add_up_to_one_summary(test):
    long = (PASS, {"seconds": 3000, "alone": True})
    tree = Tree(test, a=PASS, b=long, c=long)
    test.equal(tree.run("--summary"), (1, [], "incomplete"), "nothing has run")
    test.equal([tree.run() for _ in range(3)],
               [(0, ["a"], "incomplete"), (0, ["b"], "incomplete"), (0, ["c"], "green")],
               "long parts get sittings of their own, and nothing is repeated")
    test.equal(tree.run("--summary"), (0, [], "green"), "the summary")
    test.equal(tree.result.text.splitlines()[-1], "3 passed, 0 failed, 0 skipped", "its totals")
    harness.write_text(tree.dir + "/tests/new", "")
    test.equal(tree.run("--all"), (0, ["a", "b", "c"], "green"), "other sources start over")


def a_killed_sitting_is_resumed(test):
    tree = Tree(test, a=PASS, b=(f"test -e build/go || sleep 600; {PASS}", {"alone": True}))
    harness.write_text(tree.dir + "/build/ran", "")
    with subprocess.Popen(tree.argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as run:
        harness.wait_for(lambda: "b" in tree.started(), 120)
        run.send_signal(signal.SIGTERM)
    harness.write_text(tree.dir + "/build/go", "")
    test.equal(tree.run(), (0, ["b"], "green"), "only the unfinished part runs")


def a_part_that_outlasts_two_sittings_fails(test):
    tree = Tree(test, a="sleep 600")
    test.equal(tree.run("--minutes", "0.02")[::2], (0, "incomplete"), "it is stopped in time")
    test.equal(tree.run("--minutes", "0.02", "--all")[::2], (1, "red"), "and then fails")


def failures_stay_in_the_summary(test):
    tree = Tree(test, a=f"test -e build/go && {PASS}", b=("exit 1", {"glusterfs": True}))
    test.equal(tree.run(), (1, ["a", "b"], "red"), "Mortar's failure")
    test.equal(tree.run(), (1, [], "red"), "it is not tried again by itself")
    harness.write_text(tree.dir + "/build/go", "")
    test.equal(tree.run("--only", "a"), (0, ["a"], "green"), "GlusterFS's failure does not count")
    for line in ("passed after a failure: a", "failed in GlusterFS: b"):
        test.check(line in tree.result.text, "the summary has: " + line)


def a_crash_counts_against_whoever_crashed(test):
    home = test.fresh_dir("crash")
    harness.write_text(home + "/crash.py", CRASH)
    for kind, expected in (("genuine", (0, "green")), ("ours", (1, "red"))):
        tree = Tree(test, a=f"MORTAR_BUILD={harness.build_dir()} MORTAR_TEST_DIR={home} "
                            f"{sys.executable} {home}/crash.py --brick {kind}")
        test.equal(tree.run()[::2], expected, kind)
        test.equal("failed in GlusterFS: a" in tree.result.text, kind == "genuine", "its report")


def a_wrong_result_is_glusterfs_s_only_if_it_gives_the_same_alone(test):
    home = test.fresh_dir("wrong")
    harness.write_text(home + "/wrong.py", WRONG)
    for result, state in (("test.seed", "green"), ("test.args.brick", "red"), ("1 / 0", "red"),
                          ("harness.program_path('ours', 'glusterfsd')", "red")):
        tree = Tree(test, a=(f"MORTAR_BUILD={harness.build_dir()} MORTAR_TEST_DIR={home} "
                             f'{sys.executable} {home}/wrong.py "{result}" "$@"',
                             {"control": "--brick genuine"}))
        test.equal(tree.run()[2], state, result)
        test.equal("failed in GlusterFS: a" in tree.result.text, state == "green", "its report")


def an_area_has_the_short_parts_of_a_check(test):
    tree = Tree(test, a=(PASS, {"level": "check"}), b=PASS,
                c=(PASS, {"level": "check", "seconds": 200}))
    test.run([*tree.argv[:-1], "quick", "--area", "all"])
    test.equal(tree.started(), ["a"], "the parts")
    tree = Tree(test, **{name: (PASS, {"level": "check", "seconds": seconds, "cpu": 2 * seconds})
                         for name, seconds in (("a", 50), ("b", 60), ("c", 70))})
    said = test.run([*tree.argv[:-1], "quick", "--area", "all"]).text
    test.equal(sorted(tree.started()), ["a", "b"], "the parts that fit together")
    test.check("lack of time: c" in said, said)


def a_selection_that_matches_nothing_fails(test):
    tree = Tree(test, a=(PASS, {"level": "quick"}))
    harness.write_text(tree.dir + "/cases.py", CASES)
    runner, cases = tree.argv[:-1], [sys.executable, tree.dir + "/cases.py", "--only"]
    env = {"MORTAR_TEST_DIR": tree.dir}
    test.check("2 passed" in test.run([*cases, "first"], env=env).text, "one case is selected")
    for argv in ([*runner, "check", "--only", "a", "--only", "typo"],
                 [*runner, "soak", "--only", "typo"], [*runner, "quick", "--area", "typo"],
                 [*cases, "typo"], [*cases, "first|typo"],
                 [test.tool("posix-cases"), "--list", "--only", "*", "--only", "typo"]):
        result = test.run(argv, ok=None, env=env)
        test.check(result.status > 0 and "typo" in result.text, f"{argv}: {result.text}")


def scenario(test):
    for check in (sittings_add_up_to_one_summary, a_killed_sitting_is_resumed,
                  a_part_that_outlasts_two_sittings_fails, failures_stay_in_the_summary,
                  a_crash_counts_against_whoever_crashed,
                  a_wrong_result_is_glusterfs_s_only_if_it_gives_the_same_alone,
                  an_area_has_the_short_parts_of_a_check, a_selection_that_matches_nothing_fails):
        with test.step(check.__name__, limit=600):
            check(test)


harness.main(scenario, __doc__)
