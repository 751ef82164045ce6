#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The runner's decisions: budgets, rotation, what a resumed release repeats, and what is cached."""
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[1:1] = [str(TESTS), str(TESTS / "style")]
import passed
from runner import changes, parts, plan, record, results
from runner.results import FAILED, GLUSTERFS, PASSED

# Other distributions, GlusterFS against itself, benchmarks, and a million files.
SOAK_ONLY = {"tests/packaging/rpms.py", "tests/packaging/debian13.py", "tests/interop/c_genuine.py",
             "bench/console_cost.py", "bench/server_cpu.py", "bench/commands.py",
             "bench/links.py", "bench/limping_disk.py", "tests/heal/long_backlog.py"}


def part(name, cpu=1, **keys):
    return parts.Part(**{"name": name, "area": name.split("/")[0], "level": "release",
                         "run": "true", "seconds": cpu, "cpu": cpu, **keys})


def names(some):
    return sorted(one.name for one in some)


def programs(some):
    return {re.search(r"\S+", one.run.replace("tests/sim/search.py {cpu} ", ""))[0] for one in some}


class Case(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))


class Declarations(unittest.TestCase):
    def test_a_level_overrides_keys_from_there_on(self):
        table = {"run": "short", "level": "quick", "seconds": 1, "cpu": 1,
                 "release": {"run": "long", "cpu": 9}, "soak": {"run": "longest"}}
        forms = [parts.part_at(level, "a", "a", table) for level in ("check", "release", "soak")]
        self.assertEqual([(one.run, one.cpu) for one in forms],
                         [("short", 1), ("long", 9), ("longest", 9)])

    def test_mistakes_are_refused(self):
        table = {"run": "true", "level": "check", "seconds": 1, "cpu": 1}
        for mistake in ({"level": "weekly"}, {"seconds": 0}, {"typo": 1}, {"soak": {"typo": 1}}):
            with self.assertRaises((TypeError, ValueError), msg=mistake):
                parts.part_at("soak", "a", "a", {**table, **mistake})

    def test_every_program_exists(self):
        for level in parts.LEVELS:
            for one in parts.load(level):
                program = shlex.split(one.run)[0]
                self.assertTrue(not program.endswith(".py") or os.path.exists(program), one.name)

    def test_releases_reach_every_program(self):
        everything = parts.load("release")
        reached = {name for seed in range(20) for name in programs(plan.release(everything, seed))}
        self.assertEqual(programs(parts.load("soak")) - reached - SOAK_ONLY, set())

    def test_a_program_with_time_bounds_has_a_timed_part(self):
        soak = parts.load("soak")
        bounded = {name for name in programs(soak) if name.endswith(".py") and re.search(
            r"test\.(timed|in_time)\(", pathlib.Path(name).read_text(encoding="utf-8"))}
        self.assertEqual(bounded - programs(one for one in soak if one.timed), set())


class Budgets(unittest.TestCase):
    def test_a_check_may_fill_its_budget_and_no_more(self):
        full = [part("a", plan.CHECK_BUDGET - 1), part("b", 1)]
        plan.enforce_budgets(full, [])
        with self.assertRaisesRegex(parts.Refused, "a check declares"):
            plan.enforce_budgets([*full, part("c", 1)], [])

    def test_a_release_counts_its_builds(self):
        with self.assertRaisesRegex(parts.Refused, "a release declares"):
            plan.enforce_budgets([], [part("a", plan.RELEASE_BUDGET - plan.RELEASE_BUILDS + 1)])

    def test_a_part_that_runs_alone_costs_all_cores(self):
        self.assertEqual(plan.check_cost([part("a", 1, seconds=50, alone=True)]), 100)

    def test_no_seed_costs_more_than_is_declared(self):
        everything = parts.load("release")
        for seed in range(40):
            self.assertLessEqual(
                plan.RELEASE_BUILDS + sum(map(plan.cost, plan.release(everything, seed))),
                plan.release_cost(everything))

    def test_a_time_limit_takes_the_first_parts_that_fit(self):
        some = [part("long", 61), part("a", 60), part("b", 50), part("c", 20), part("d", 10)]
        self.assertEqual(names(plan.within(some, 60, cores=2)), ["a", "b", "d"])


class Rotation(unittest.TestCase):
    def test_consecutive_seeds_reach_every_variant_once(self):
        variants = [part(f"v{n}", plan.ROTATIONS["posix"] // 2, rotation="posix") for n in range(6)]
        chosen = [names(plan.release([part("always"), *variants], seed)) for seed in (41, 42, 43)]
        self.assertEqual([len(one) for one in chosen], [3, 3, 3])
        self.assertEqual(sorted(sum(chosen, [])), ["always"] * 3 + names(variants))

    def test_the_order_of_declarations_does_not_matter(self):
        everything = parts.load("release")
        self.assertEqual(names(plan.release(everything, 5)),
                         names(plan.release(everything[::-1], 5)))

    def test_an_unknown_rotation_or_an_oversized_variant_is_refused(self):
        for wrong in (part("a", rotation="typo"), part("a", 10000, rotation="posix")):
            with self.assertRaises(parts.Refused):
                plan.release([wrong], 1)

    def test_time_bounds_are_asserted_alone_and_in_turn(self):
        some = [part("a", plan.TIMED_S, timed=True),
                part("b", plan.TIMED_S, timed=True, alone=True)]
        self.assertEqual([[(one.name, one.timed, one.alone) for one in plan.release(some, seed)]
                          for seed in (0, 1)],
                         [[("a", True, True)], [("a", False, False), ("b", True, True)]])

    def test_marked_parts_start_first_and_lone_ones_last(self):
        some = [part("lone", 99, alone=True), part("short", 2), part("long", 9),
                part("marked", 1, first=True)]
        self.assertEqual([one.name for one in plan.in_order(some)],
                         ["marked", "long", "short", "lone"])


class ChangedAreas(Case):
    def areas(self, path):
        return changes.areas_of(path, {one.area for one in parts.load("release")})

    def test_their_parts_run_with_every_seed(self):
        everything = parts.load("release")
        wanted = {one.name for one in everything if one.area in ("georep", "jobs", "links")}
        for seed in range(8):
            chosen = names(plan.release(everything, seed, {"georep", "jobs", "links"}))
            self.assertEqual((wanted - set(chosen), len(chosen)), (set(), len(set(chosen))))

    def test_a_path_has_the_areas_that_it_names(self):
        self.assertEqual(self.areas("src/mgmt/features/georep/points/promote.c"),
                         {"mgmt", "georep"})
        self.assertEqual(self.areas("src/job/job.c"), {"jobs"})
        self.assertEqual(self.areas("tests/parts/quota.toml"), {"quota"})

    def test_every_source_has_an_area(self):
        known = {one.area for one in parts.load("release")}
        self.assertEqual({area for value in changes.ALIASES.values() for area in value.split()}
                         - known, set())
        self.assertEqual([path for path in pathlib.Path("src").glob("*/**/*.c")
                          if not changes.areas_of(path, known)], [])

    def test_without_history_all_have_changed(self):
        self.assertEqual(changes.changed_areas(self.dir, [part("a/x"), part("b/y")]), {"a", "b"})


class Resuming(Case):
    PARTS = [part(name) for name in ("heal/a", "heal/b", "nfs/a", "nfs/b")]

    def on(self, commit, **verdicts):
        """Opens the record as a new run does, and adds results."""
        kept = record.Record(str(self.dir), commit)
        if kept.seed is None:
            kept.begin(7)
        for name, verdict in verdicts.items():
            name = name.replace("_", "/")
            kept.add(part(name), results.Result(name, verdict, [], "output", 1, 1, 1, False))
        return kept

    def pending(self, commit):
        return names(self.on(commit).pending(self.PARTS))

    def test_results_outlive_the_run_and_the_commit(self):
        self.on("one", heal_a=PASSED, nfs_a=PASSED)
        self.assertEqual([self.pending("one"), self.pending("two")], [["heal/b", "nfs/b"]] * 2)

    def test_a_fix_repeats_the_failed_part_and_its_area(self):
        self.on("one", heal_a=FAILED, heal_b=PASSED, nfs_a=PASSED, nfs_b=PASSED)
        self.assertEqual([self.pending("one"), self.pending("two")], [[], ["heal/a", "heal/b"]])
        self.on("two", heal_a=PASSED)
        self.assertEqual(self.pending("three"), ["heal/b"])
        self.assertEqual(self.on("three", heal_b=PASSED).state(self.PARTS), "green")

    def test_a_second_failure_repeats_the_area_again(self):
        self.on("one", heal_a=FAILED, nfs_a=PASSED, nfs_b=PASSED)
        self.assertEqual(self.on("two", heal_a=PASSED, heal_b=FAILED).state(self.PARTS), "red")
        self.assertEqual(self.pending("three"), ["heal/a", "heal/b"])

    def test_a_retry_clears_no_failure(self):
        self.on("one", heal_a=FAILED, heal_b=PASSED, nfs_a=PASSED, nfs_b=PASSED)
        self.assertEqual(self.on("one", heal_a=PASSED).state(self.PARTS), "red")

    def test_a_failure_of_glusterfs_repeats_nothing(self):
        self.on("one", heal_a=GLUSTERFS, heal_b=PASSED, nfs_a=PASSED, nfs_b=PASSED)
        self.assertEqual(self.on("two").state(self.PARTS), "green")
        self.assertEqual(results.last_line(self.on("two").verdicts(self.PARTS)),
                         "3 passed, 0 failed, 1 skipped")

    def test_only_a_green_release_ends_with_the_next_commit(self):
        self.on("one", heal_a=FAILED, heal_b=PASSED, nfs_a=PASSED, nfs_b=PASSED)
        self.assertFalse(self.on("two").is_finished_earlier(self.PARTS))
        self.assertFalse(self.on("two", heal_a=PASSED, heal_b=PASSED)
                         .is_finished_earlier(self.PARTS))
        self.assertTrue(self.on("three").is_finished_earlier(self.PARTS))

    def test_the_next_release_has_the_next_seed(self):
        self.on("one", heal_a=PASSED).begin()
        self.assertEqual((self.on("one").seed, self.pending("one")), (8, names(self.PARTS)))

    def test_the_summary_names_the_commit_of_each_result(self):
        self.on("one", heal_a=FAILED, nfs_a=PASSED)
        *lines, earlier, totals = self.on("two", heal_a=PASSED).summary(self.PARTS)
        self.assertEqual(lines, ["two passed: heal/a", "one passed: nfs/a"])
        self.assertEqual(earlier.split(": ")[:2], ["one failed earlier", "heal/a"])
        self.assertEqual(pathlib.Path(earlier.split(": ")[2]).read_text(encoding="utf-8"), "output")
        self.assertEqual(totals, "release with seed 7: incomplete; 1 results from one, "
                                 "1 results from two, 2 parts still to run")


class Search(unittest.TestCase):
    def search(self, script, seed="1"):
        return subprocess.run([sys.executable, TESTS / "sim/search.py", "0.1", "sh", "-c", script,
                               "sh", "{first}", "{count}"], capture_output=True, text=True,
                              env={**os.environ, "MORTAR_SEED": seed}, check=False)

    def test_it_ends_with_its_time(self):
        done = self.search('for i in $(seq "$2"); do /bin/true; done; echo "$2 passed, 0 failed"')
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stdout, r"seeds \d+ to \d+\n\d+ passed, 0 failed\n$")

    def test_the_same_seed_meets_the_same_failure(self):
        runs = [self.search("exit 1", seed) for seed in "112"]
        self.assertEqual([done.returncode for done in runs], [1, 1, 1])
        self.assertTrue(runs[0].stdout == runs[1].stdout != runs[2].stdout)

    def test_a_simulator_that_runs_nothing_fails(self):
        self.assertEqual(self.search("echo 0 passed, 0 failed").returncode, 1)


class Cache(Case):
    def is_cached(self, *settings, add=False):
        for function in (passed.content, passed.digest, passed.direct_includes):
            function.cache_clear()
        cache = passed.Passed(str(self.dir / "passed"), settings)
        key = cache.key(passed.with_includes(str(self.dir / "a.c"), [str(self.dir / "include")]))
        if add:
            cache.add([key])
        return key in cache

    def test_a_pass_ends_with_any_change_of_its_inputs(self):
        (self.dir / "include").mkdir()
        texts = {"a.c": '#include "a.h"\n', "a.h": '#include "b.h"\n', "include/b.h": ""}
        for name, text in texts.items():
            (self.dir / name).write_text(text)
        self.assertFalse(self.is_cached(add=True))
        self.assertFalse(self.is_cached("--another-option"))
        for name, text in texts.items():
            (self.dir / name).write_text(text + "int changed;\n")
            self.assertFalse(self.is_cached(), name)
            (self.dir / name).write_text(text)
            self.assertTrue(self.is_cached(), name)


if __name__ == "__main__":
    os.chdir(TESTS.parent)
    outcome = unittest.main(exit=False).result
    failed = len(outcome.failures) + len(outcome.errors)
    print(f"{outcome.testsRun - failed} passed, {failed} failed")
    sys.exit(bool(failed))
