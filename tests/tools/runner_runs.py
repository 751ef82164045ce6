#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A release resumes, keeps to its time and names GlusterFS's failures; the queue takes turns; a
soak goes on. The real runner runs on a small tree whose parts are shell commands."""
import json
import os
import re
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
KNOWN = f"""
import sys
sys.path.insert(0, {TESTS + "/lib"!r})
import harness
def story(test):
    test.ok("the rest")
    test.expected_failure(2, "zeros")
harness.main(story)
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
        for name in ("lib", "runner"):
            os.symlink(f"{TESTS}/{name}", f"{self.dir}/tests/{name}")
        harness.write_text(self.dir + "/build/build.ninja", "build all: phony\n")
        text = ""
        for name, part in parts.items():
            command, keys = (part, {}) if isinstance(part, str) else part
            script = f"{self.dir}/tests/{name}.sh"
            harness.write_text(script, f"echo {name} >>build/ran; {command}")
            keys = {"run": "sh " + script, "level": "release", "seconds": 0.01, "cpu": 0, **keys}
            text += f"[{name}]\n" + "".join(f"{key} = {json.dumps(value)}\n"
                                            for key, value in keys.items())
        harness.write_text(self.dir + "/tests/parts/all.toml", text)
        self.argv = ["env", "MORTAR_RESULTS=" + test.fresh_dir("results"), sys.executable,
                     self.dir + "/tests/run.py", "release"]

    def run(self, *args):
        """The status, the parts that were started, and the state in the summary."""
        harness.write_text(self.dir + "/build/ran", "")
        self.result = self.test.run([*self.argv, *args], ok=None, limit=300)
        state = re.search(r"^release with seed \d+: (\w+);", self.result.text, re.MULTILINE)
        return self.result.status, self.started(), state and state[1]

    def last_line(self):
        return self.result.text.splitlines()[-1]

    def change(self):
        with open(self.dir + "/tests/change", "a", encoding="ascii") as file:
            file.write("x")

    def started(self):
        with open(self.dir + "/build/ran", encoding="ascii") as lines:
            return sorted(lines.read().split())


def limited_runs_add_up_to_one_release(test):
    tree = Tree(test, a=PASS, b=(PASS, {"seconds": 3000}), c=(PASS, {"seconds": 3000}))
    test.equal(tree.run("--summary"), (1, [], None), "nothing has run")
    test.equal(tree.run("--minutes", "10"), (0, ["a"], "incomplete"), "what fits into the time")
    test.equal(tree.run("--summary"), (1, [], "incomplete"), "the summary")
    test.equal(tree.last_line(), "1 passed, 0 failed, 2 skipped", "its totals")
    test.equal(tree.run("--only", "c"), (0, ["c"], "incomplete"), "a named part")
    tree.change()
    test.equal(tree.run(), (0, ["b"], "green"), "the rest, also on other sources")
    test.equal(tree.run(), (0, [], "green"), "nothing is repeated")
    test.equal(tree.run("--restart"), (0, ["a", "b", "c"], "green"), "unless that is asked for")
    tree.change()
    test.equal(tree.run(), (0, ["a", "b", "c"], "green"), "other sources are another release")


def a_killed_release_is_resumed(test):
    tree = Tree(test, a=PASS, b=(f"test -e build/go || sleep 600; {PASS}", {"alone": True}))
    harness.write_text(tree.dir + "/build/ran", "")
    with subprocess.Popen(tree.argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as run:
        harness.wait_for(lambda: "b" in tree.started(), 120)
        test.equal(tree.run(), (1, [], None), "a second run is refused meanwhile")
        run.send_signal(signal.SIGTERM)
    harness.write_text(tree.dir + "/build/go", "")
    test.equal(tree.run(), (0, ["b"], "green"), "only the unfinished part runs")
    test.check("crashed" not in tree.result.text, "an interruption is no crash")


def results_outlive_the_tree_and_a_crash(test):
    def checkout():
        return Tree(test, a=PASS, b=(f"test -e build/go || kill -KILL $PPID; {PASS}",
                                     {"alone": True}))

    first, second = checkout(), checkout()
    second.argv[1] = first.argv[1]
    test.equal(first.run()[:2], (-signal.SIGKILL, ["a", "b"]), "the runner dies")
    shutil.rmtree(first.dir)
    second.run("--summary")
    test.check("cut off by a crash: b" in second.result.text, "the summary names the suspect")
    harness.write_text(second.dir + "/build/go", "")
    test.equal(second.run(), (0, ["b"], "green"), "another checkout goes on")
    test.check("running then: b\n" in second.result.text, "and names it too")


def the_queue_takes_what_a_release_leaves(test):
    queued = {"level": "queue", "guest": True, "seconds": 40,
              "cpu": 40 * len(os.sched_getaffinity(0))}
    tree = Tree(test, a=PASS, b=(PASS, queued), c=("false", queued),
                d=(PASS, {**queued, "level": "area"}))
    test.equal(tree.run(), (0, ["a"], "green"), "the release")
    test.check("3 parts of the queue have not run" in tree.result.text, "what is due")
    tree.argv[-1] = "queue"
    test.equal([tree.run("--minutes", "1")[:2] for _ in range(4)],
               [(0, ["b"]), (1, ["c"]), (0, ["d"]), (0, ["b"])], "runs with time for one part")
    test.equal((tree.run("--summary")[:2], tree.last_line()),
               ((1, []), "2 passed, 1 failed, 0 skipped"), "its summary")
    tree.argv[-1] = "release"
    test.equal(tree.run("--summary"), (0, [], "green"), "the verdict stands")
    test.check("1 last failed" in tree.result.text, "and mentions the queue's failure")
    test.check("0 parts of the queue have not run" in tree.result.text, "nothing is due")
    test.equal(tree.run("--only", "c"), (1, ["c"], "red"), "a named part joins the verdict")


def guests_and_large_parts_do_not_overlap(test):
    exclusive = f"mkdir build/busy && sleep 0.3 && rmdir build/busy && {PASS}"
    for level, keys in ("queue", {"guest": True, "memory": 1}), ("release", {"memory": 1 << 30}):
        both = (exclusive, {"level": level, **keys})
        tree = Tree(test, a=both, b=both)
        tree.argv[-1] = level
        test.equal(tree.run()[:2], (0, ["a", "b"]), str(keys))


def an_expected_failure_is_listed(test):
    home = test.fresh_dir("known")
    harness.write_text(home + "/known.py", KNOWN)
    tree = Tree(test, a=f"MORTAR_TEST_DIR={home} {sys.executable} {home}/known.py")
    test.equal(tree.run(), (0, ["a"], "green"), "the part passes")
    test.check("xfail zeros (seen 2 times)" in tree.result.text, "the run shows it")
    tree.run("--summary")
    test.check("expected failure: a: zeros (seen 2 times)" in tree.result.text, "and the summary")


def a_failure_stands_until_the_sources_change(test):
    tree = Tree(test, a=f"test -e build/go && {PASS}", b=PASS)
    test.equal(tree.run(), (1, ["a", "b"], "red"), "the failure")
    test.equal(tree.run(), (1, [], "red"), "it is not tried again by itself")
    harness.write_text(tree.dir + "/build/go", "")
    test.equal(tree.run("--only", "a"), (1, ["a"], "red"), "a pass by chance does not clear it")
    tree.change()
    test.equal(tree.run(), (0, ["a", "b"], "green"), "after a fix its area runs again")
    test.check("failed earlier: a" in tree.result.text, "the summary still names it")


def a_broken_build_fails_the_run(test):
    tree = Tree(test, a=(PASS, {"level": "check", "targets": ["missing"]}))
    test.equal(tree.run("--minutes", "10"), (1, [], "incomplete"), "a release")
    tree.argv[-1] = "check"
    test.equal((tree.run()[:2], tree.last_line()), ((1, []), "0 passed, 1 failed, 1 skipped"),
               "a check")


def a_check_counts_parts_and_keeps_its_budget(test):
    check = {"level": "check"}
    tree = Tree(test, a=("echo 500 passed, 0 failed, 7 skipped", check), c=("true", check),
                b=("echo 5 passed, 3 failed", check), d=PASS)
    tree.argv[-1] = "check"
    test.equal((tree.run()[:2], tree.last_line()),
               ((1, ["a", "b", "c"]), "1 passed, 2 failed, 0 skipped"), "the count")
    test.check(re.search(r"the check took \d+ of 1800 CPU", tree.result.text), "its measured cost")
    tree = Tree(test, a=(PASS, check), b=(PASS, {"cpu": 99999}))
    tree.argv[-1] = "check"
    test.equal(tree.run()[:2], (1, []), "with a release over its budget, nothing runs")
    test.check("a release declares" in tree.result.text, tree.result.text)


def a_failed_gate_stops_a_check(test):
    for gate, expected in (PASS, (0, ["a", "b"])), ("false", (1, ["a"])):
        tree = Tree(test, a=(gate, {"level": "check", "gate": True}), b=(PASS, {"level": "check"}))
        tree.argv[-1] = "check"
        test.equal(tree.run()[:2], expected, gate)


def only_timed_parts_of_a_release_assert_time_bounds(test):
    tells = "echo $MORTAR_TIMED >>build/told; " + PASS
    tree = Tree(test, a=(tells, {"level": "check", "timed": True}), b=(tells, {"level": "check"}))
    for level in "release", "check":
        tree.argv[-1] = level
        tree.run()
    with open(tree.dir + "/build/told", encoding="ascii") as lines:
        test.equal(lines.read().split(), list("0100"), "in the release, and then the check")


def variants_take_turns(test):
    variant = (PASS, {"level": "variant"})
    tree = Tree(test, a=PASS, b=variant, c=variant)
    test.equal(tree.run("--seed", "2"), (0, ["a", "b"], "green"), "a release")
    test.equal(tree.run("--restart"), (0, ["a", "c"], "green"), "the next one")
    test.equal(tree.run("--only", "b"), (0, ["b"], "green"), "the other variant, by its name")


def a_soak_goes_on_with_new_seeds(test):
    tree = Tree(test, a=(f"test $MORTAR_SEED != 8 && {PASS}", {"level": "variant"}))
    harness.write_text(tree.dir + "/build/ran", "")
    with subprocess.Popen([*tree.argv[:-1], "soak", "--seed", "7"], stdout=subprocess.PIPE,
                          text=True) as run:
        harness.wait_for(lambda: len(tree.started()) > 3, 120)
        run.send_signal(signal.SIGTERM)
        *_, finding, totals = run.stdout.read().splitlines()
    test.check("failed with seed 8: a: " in finding, finding)
    test.check(re.fullmatch(r"([2-9]|\d\d+) passed, 1 failed, 0 skipped", totals), totals)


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


def an_area_has_the_parts_that_the_check_leaves_to_it(test):
    tree = Tree(test, a=(PASS, {"level": "check"}), b=PASS,
                c=(PASS, {"level": "area", "seconds": 200}))
    test.run([*tree.argv[:-1], "quick", "--area", "all"])
    test.equal(tree.started(), ["a", "c"], "the parts")


def a_selection_that_matches_nothing_fails(test):
    tree = Tree(test, a=(PASS, {"level": "quick"}))
    harness.write_text(tree.dir + "/cases.py", CASES)
    runner, cases = tree.argv[:-1], [sys.executable, tree.dir + "/cases.py", "--only"]
    env = {"MORTAR_TEST_DIR": tree.dir}
    test.check("2 passed" in test.run([*cases, "first"], env=env).text, "one case is selected")
    for argv in ([*runner, "check", "--only", "a", "--only", "typo"],
                 [*runner, "release", "--only", "typo"], [*runner, "queue", "--only", "typo"],
                 [*runner, "soak", "--only", "typo"], [*runner, "quick", "--area", "typo"],
                 [*cases, "typo"], [*cases, "first|typo"],
                 [test.tool("posix-cases"), "--list", "--only", "*", "--only", "typo"]):
        result = test.run(argv, ok=None, env=env)
        test.check(result.status > 0 and "typo" in result.text, f"{argv}: {result.text}")


def scenario(test):
    for check in (limited_runs_add_up_to_one_release, a_killed_release_is_resumed,
                  a_failure_stands_until_the_sources_change, a_broken_build_fails_the_run,
                  a_check_counts_parts_and_keeps_its_budget, a_failed_gate_stops_a_check,
                  results_outlive_the_tree_and_a_crash, the_queue_takes_what_a_release_leaves,
                  guests_and_large_parts_do_not_overlap, an_expected_failure_is_listed,
                  only_timed_parts_of_a_release_assert_time_bounds, variants_take_turns,
                  a_soak_goes_on_with_new_seeds,
                  a_crash_counts_against_whoever_crashed,
                  a_wrong_result_is_glusterfs_s_only_if_it_gives_the_same_alone,
                  an_area_has_the_parts_that_the_check_leaves_to_it,
                  a_selection_that_matches_nothing_fails):
        with test.step(check.__name__, limit=600):
            check(test)


harness.main(scenario, __doc__)
