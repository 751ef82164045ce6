#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The runner's decisions: budgets, the queue, crashes, resumed releases, and what is cached."""
import contextlib
import io
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[1:1] = [str(TESTS), str(TESTS / "style")]
import passed
from runner import budget, jobs, journal, parts, plan, published, record, results, schedule
from runner import standing_queue
from runner.results import FAILED, GLUSTERFS, PASSED

BOOTS = re.compile(r"(machine\.(Guest|Console)|roce\.Host|guest\.run_cases|bare\.System"
                   r"|booted_host\.booted|\bContainer\(test)\b")
# Options that a variable holds are taken on trust.
UNSIZED_TMPFS = re.compile(r'-t[", ]+tmpfs\b(?![", ]+-o[", ]+([\w,="]*size=|options\b)).*')


def part(name, cpu=1, **keys):
    return parts.Part(**{"name": name, "area": name.split("/")[0], "level": "release",
                         "run": "true", "seconds": cpu, "cpu": cpu, **keys})


def names(some):
    return sorted(one.name for one in some)


def programs(some):
    return set(map(plan.program, some))


class Case(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def journal(self, commit="one"):
        """Reads it as a new run does."""
        return journal.Journal(self.dir, commit)

    def add(self, history, name, verdict=PASSED, level="release", output="output"):
        history.add_result(part(name), results.Result(name, verdict, [], output, 1, 1, 1, False),
                           level, 7)


class Published(Case):
    def kept(self, earlier=()):
        return published.merged(dict(earlier), self.journal().events,
                                lambda commit: None if "+" in commit else "0.9")

    def test_a_part_without_a_record_is_not_run(self):
        self.add(self.journal(), "a")
        self.add(self.journal("one+changes"), "b")
        self.assertEqual(published.summary(["a", "b"], self.kept()), "1 passed on 0.9, 1 not run")
        self.assertEqual(published.results_text(["b"], self.kept()), "b\tnot run\n")

    def test_a_failure_stands_until_the_commit_changes(self):
        for commit, verdict, expected in (("one", FAILED, FAILED), ("one", PASSED, FAILED),
                                          ("two", PASSED, PASSED)):
            self.add(self.journal(commit), "a", verdict)
            self.assertEqual(self.kept()["a"][0], expected)

    def test_a_result_outlasts_its_journal_and_older_ones(self):
        self.add(self.journal(), "a")
        earlier = {name: [FAILED, "1.0", "later", "2999-01-01T00:00Z"] for name in "ab"}
        self.assertEqual(self.kept(earlier), earlier)

    def test_the_page_shows_the_kept_results(self):
        with contextlib.chdir(TESTS.parent):
            self.assertEqual(pathlib.Path(published.PAGE).read_text(),
                             published.page_text(published.listed_names(), published.read()),
                             "run tests/run.py publish")


class Declarations(unittest.TestCase):
    def test_a_level_overrides_keys_from_there_on(self):
        table = {"run": "short", "level": "quick", "seconds": 1, "cpu": 1,
                 "release": {"run": "long", "cpu": 9}, "soak": {"run": "longest"}}
        forms = [parts.part_at(level, "a", "a", table) for level in ("check", "release", "soak")]
        self.assertEqual([(one.run, one.cpu) for one in forms],
                         [("short", 1), ("long", 9), ("longest", 9)])

    def test_mistakes_are_refused(self):
        table = {"run": "true", "level": "check", "seconds": 1, "cpu": 1}
        for mistake in ({"level": "weekly"}, {"seconds": 0}, {"memory": 0}, {"typo": 1},
                        {"soak": {"typo": 1}}):
            with self.assertRaises((TypeError, ValueError), msg=mistake):
                parts.part_at("soak", "a", "a", {**table, **mistake})

    def test_every_program_exists(self):
        for level in parts.LEVELS:
            for one in parts.load(level):
                program = shlex.split(one.run)[0]
                self.assertTrue(not program.endswith(".py") or os.path.exists(program), one.name)

    def test_releases_and_the_queue_reach_every_part(self):
        every = parts.load("queue")
        reached = [one for seed in range(30) for one in plan.release(every, seed)]
        self.assertEqual(set(names(reached + plan.queue(every))), set(names(parts.load("soak"))))

    def test_a_program_that_boots_something_has_a_guest_part(self):
        soak = parts.load("soak")
        booting = {name for name in programs(soak) if name.endswith(".py")
                   and BOOTS.search(pathlib.Path(name).read_text(encoding="utf-8"))}
        self.assertIn("tests/packaging/systemd.py", booting)
        self.assertEqual(booting - programs(one for one in soak if one.guest), set())

    def test_every_tmpfs_has_a_size(self):
        """machine.py mounts its own inside a guest."""
        sources = {*TESTS.glob("*/**/*.py"), *TESTS.glob("*/**/*.c")} - {TESTS / "lib/machine.py"}
        self.assertEqual([f"{path}: {found[0]}" for path in sources for found in
                          UNSIZED_TMPFS.finditer(path.read_text(encoding="utf-8"))], [])

    def test_a_program_with_time_bounds_has_a_timed_part(self):
        soak = parts.load("soak")
        bounded = {name for name in programs(soak) if name.endswith(".py") and re.search(
            r"test\.(timed|in_time)\(", pathlib.Path(name).read_text(encoding="utf-8"))}
        self.assertEqual(bounded - programs(one for one in soak if one.timed), set())


class Budgets(unittest.TestCase):
    THIRD = budget.CHECK / 3

    def is_kept(self, *measured, **keys):
        """Each part declares a third of the budget. The keys are the last one's."""
        some = [part(str(at), self.THIRD, **(keys if at == len(measured) - 1 else {}))
                for at in range(len(measured))]
        done = [results.Result(one.name, PASSED, [], "", 1, cpu, one.cpu, False)
                for one, cpu in zip(some, measured)]
        done.append(results.Result("build", PASSED, [], "", 1, 9999, 2, True))
        return budget.of_check(some, done)[0]

    def test_a_check_may_use_its_budget_and_no_more(self):
        self.assertTrue(self.is_kept(self.THIRD, self.THIRD, self.THIRD))
        self.assertFalse(self.is_kept(self.THIRD, self.THIRD, self.THIRD + 1))

    def test_a_slow_machine_fails_no_check_and_excuses_no_further_part(self):
        self.assertTrue(self.is_kept(*[4 * self.THIRD] * 3))
        self.assertFalse(self.is_kept(*[4 * self.THIRD] * 4))

    def test_an_empty_cache_fails_no_check(self):
        self.assertTrue(self.is_kept(self.THIRD, self.THIRD, 9999, cached=True))

    def test_a_release_counts_its_builds(self):
        left = budget.RELEASE - budget.RELEASE_BUILDS
        budget.enforce_release([[part("a", left - 9), part("b", left + 9)]])
        with self.assertRaisesRegex(parts.Refused, "a release declares"):
            budget.enforce_release([[part("a", left)], [part("b")]])

    def test_a_part_that_runs_alone_costs_all_cores(self):
        self.assertEqual(budget.declared(part("a", 1, seconds=50, alone=True)), 100)

    def test_a_time_limit_takes_the_first_parts_that_fit(self):
        some = [part("long", 61), part("a", 60), part("b", 50), part("c", 20), part("d", 10)]
        self.assertEqual(names(plan.within(some, 60, cores=2)), ["a", "b", "d"])


class Selection(unittest.TestCase):
    def test_only_guests_are_in_the_queue(self):
        some = [part(level, level=level) for level in ("quick", "area", "release", "variant")]
        some.append(part("guest", level="area", guest=True))
        self.assertEqual([names(plan.release(some, 1)), names(plan.queue(some))],
                         [["area", "quick", "release", "variant"], ["guest"]])

    def test_the_seed_chooses_one_variant_of_each_program_or_group(self):
        some = [part("always", run="x")] + [
            part(name, level="variant", run=f"{name[0]} {name}") for name in ("x1", "x2", "y1")
        ] + [part(name, level="variant", run=name[0], group="g") for name in ("x3", "z1")]
        self.assertEqual([names(plan.release(some, seed)) for seed in (6, 7)],
                         [["always", "x1", "x3", "y1"], ["always", "x2", "y1", "z1"]])

    def test_time_bounds_are_asserted_in_a_release_and_alone_in_the_queue(self):
        some = [part("a", timed=True), part("b", timed=True, guest=True)]
        self.assertEqual([[(one.name, one.timed, one.alone) for one in forms]
                          for forms in (plan.release(some, 1), plan.queue(some))],
                         [[("a", True, False)], [("b", True, True)]])

    def test_timed_parts_share_half_of_the_machine_with_each_other(self):
        def may_join(*some):
            first, *others = [jobs.test_job("build", "release", 1, one, None) for one in some]
            return schedule.keeps_time_bounds(first, others, cores=2)

        timed, other = part("a", seconds=2, timed=True), part("b", seconds=100)
        self.assertEqual([may_join(timed, timed), may_join(timed, timed, timed),
                          may_join(timed, other), may_join(other, timed), may_join(other, other)],
                         [True, False, False, False, True])

    def test_marked_parts_start_first_and_lone_ones_last(self):
        some = [part("lone", 99, alone=True), part("short", 2), part("long", 9),
                part("marked", 1, first=True)]
        self.assertEqual([one.name for one in plan.in_order(some)],
                         ["marked", "long", "short", "lone"])


class Host(Case):
    def has_room(self, *tables):
        """For the first part beside the others, in 4,096 MiB."""
        common = {"run": "true", "level": "release", "seconds": 1, "cpu": 1}
        first, *others = [jobs.test_job("build", "queue", 1, parts.part_at(
            "queue", "a", "a", {**common, **table}), None) for table in tables]
        return schedule.host_has_room(first, others, 4096)

    def test_memory_is_not_overcommitted(self):
        self.assertTrue(self.has_room({"memory": 4096 - parts.MEMORY_MIB}, {}))
        self.assertFalse(self.has_room({"memory": 4097 - parts.MEMORY_MIB}, {}))
        self.assertFalse(self.has_room({"guest": True}, {"memory": 2048}))
        self.assertTrue(self.has_room({"memory": 9999}))

    def test_one_guest_runs_at_a_time(self):
        guest = {"guest": True, "memory": 1}
        self.assertEqual([self.has_room(guest, {}), self.has_room({}, guest),
                          self.has_room(guest, {}, guest)], [True, True, False])

    def test_the_lowest_limit_of_a_cgroup_counts(self):
        for line, files in (("0::/a/b", {"a/memory.max": 400 << 20, "a/b/memory.max": "max"}),
                            ("5:pids:/\n4:memory:/a", {"memory/a/memory.limit_in_bytes": 400 << 20,
                                                       "memory/memory.limit_in_bytes": 1 << 62})):
            texts = {"sys/fs/cgroup/" + name: text for name, text in files.items()}
            for name, text in {"proc/self/cgroup": line, **texts}.items():
                (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
                (self.dir / name).write_text(f"{text}\n")
            self.assertEqual(schedule.usable_memory_mib(self.dir), 300, line)


class Crashes(Case):
    def next_run(self):
        """Returns what it prints when it begins."""
        with contextlib.redirect_stdout(io.StringIO()) as output, self.journal("two").writing():
            return output.getvalue()

    def test_the_next_run_names_what_was_running(self):
        history = self.journal()
        for name in "build", "a", "b", "c":
            history.add("start", name=name)
        history.add("built", name="build")
        self.add(history, "b")
        self.assertRegex(self.next_run(), r"^one crashed after .* UTC; running then: a; c\n$")
        self.add(self.journal(), "a")
        self.assertEqual(self.next_run(), "")

    def test_an_interruption_has_suspects_but_is_no_crash(self):
        history = self.journal()
        with self.assertRaises(KeyboardInterrupt), history.writing():
            history.add("start", name="a")
            raise KeyboardInterrupt
        self.assertRegex(self.next_run(), r"^one was interrupted at .*; running then: a\n$")
        self.assertEqual(standing_queue.verdicts(self.journal(), [part("a")]), [None])

    def test_part_of_a_line_loses_nothing_else(self):
        self.add(self.journal(), "a")
        with open(self.dir / "journal", "ab") as file:
            file.write(b'{"event": "res\0\0\xff')
        before = (self.dir / "journal").read_bytes()
        self.add(self.journal(), "b")
        self.assertEqual([event["name"] for event in self.journal().events], ["a", "b"])
        self.assertTrue((self.dir / "journal").read_bytes().startswith(before))


class Queue(Case):
    PARTS = [part(name) for name in "abcd"]

    def order(self):
        return "".join(one.name for one in standing_queue.oldest_first(self.journal(), self.PARTS))

    def test_the_oldest_result_is_first_whichever_run_gave_it(self):
        self.add(self.journal(), "c", level="queue")
        self.add(self.journal(), "a", FAILED, level="soak")
        self.add(self.journal(), "b")
        self.assertEqual(self.order(), "dcab")
        self.add(self.journal(), "c", level="queue")
        self.assertEqual(self.order(), "dabc")

    def test_the_suspect_of_a_crash_goes_to_the_back(self):
        self.add(self.journal(), "b", level="queue")
        self.journal().add("start", name="a")
        with contextlib.redirect_stdout(io.StringIO()), self.journal().writing():
            self.assertEqual(self.order(), "cdba")

    def test_the_summary_gives_each_age(self):
        history = self.journal()
        self.add(history, "a", output="xfail zeros (seen 2 times)\n1 passed, 0 failed\n")
        history.events[-1]["time"] -= 3 * standing_queue.DAY_S
        self.assertEqual(list(standing_queue.summary(history, self.PARTS[:2])),
                         ["never ran: b", "3.0 days ago, one passed: a",
                          "3.0 days ago, one expected failure: a: zeros (seen 2 times)"])


class Resuming(Case):
    PARTS = [part(name) for name in ("heal/a", "heal/b", "nfs/a", "nfs/b")]

    def on(self, commit, **verdicts):
        """Opens the record as a new run does, and adds results."""
        kept = record.Record(self.journal(commit))
        if kept.seed is None:
            kept.begin(7)
        for name, verdict in verdicts.items():
            self.add(kept.journal, name.replace("_", "/"), verdict)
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

    def test_the_queue_and_the_soak_do_not_enter_the_verdict(self):
        history = self.on("one", heal_a=PASSED, nfs_a=PASSED).journal
        self.add(history, "heal/c", FAILED, level="queue")
        self.add(history, "heal/b", level="soak")
        self.assertEqual((self.pending("two"), self.on("one").state(self.PARTS)),
                         (["heal/b", "nfs/b"], "incomplete"))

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
    def setUp(self):
        super().setUp()
        self.enterContext(unittest.mock.patch.dict(os.environ, MORTAR_PASSED=f"{self.dir}/passed"))

    def is_cached(self, *settings, add=False):
        for function in (passed.content, passed.digest, passed.direct_includes):
            function.cache_clear()
        cache = passed.Passed("a", settings)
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

    def test_a_pass_counts_in_another_checkout(self):
        script = ("import passed; cache = passed.Passed('a'); key = cache.key([passed.__file__]);"
                  "print(key in cache); cache.add([key])")
        found = []
        for checkout in "first", "second":
            (folder := self.dir / checkout / "tests/style").mkdir(parents=True)
            shutil.copy(passed.__file__, folder)
            found += subprocess.check_output([sys.executable, "-c", script], cwd=folder).split()
        self.assertEqual(found, [b"False", b"True"])

    def test_the_headers_of_the_system_are_inputs(self):
        (self.dir / "system.c").write_text("#include <errno.h>\n")
        self.assertIn("/usr/include/errno.h", passed.with_includes(f"{self.dir}/system.c", []))

    def test_a_record_that_cannot_be_written_stays_empty(self):
        for name in "a.c", "passed":
            (self.dir / name).write_text("")
        self.assertEqual([self.is_cached(add=True), self.is_cached()], [False, False])


if __name__ == "__main__":
    os.chdir(TESTS.parent)
    outcome = unittest.main(exit=False).result
    failed = len(outcome.failures) + len(outcome.errors)
    print(f"{outcome.testsRun - failed} passed, {failed} failed")
    sys.exit(bool(failed))
