#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs everything: `run.py check` with rounds cut to a budget of minutes, `run.py soak` in full.

    tests/run.py check --build build [--only PART ...] [--list]

Builds (plain, with sanitizers, for fuzzing), then style, unit tests, fuzz targets and the programs of
tests/ that drive real mounts and genuine peers. Stops at the first broken build; every program has a
limit and runs in namespaces of its own. The last line is `N passed, N failed`."""
import argparse
import contextlib
import glob
import os
import random
import re
import signal
import subprocess
import sys
import threading
import time

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
SUMMARY = re.compile(r"^(?:\S+: )?(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$", re.MULTILINE)
MESON_OK = re.compile(r"^Ok:\s+(\d+)", re.MULTILINE)
MESON_BAD = re.compile(r"^(?:Fail|Unexpected Pass|Timeout):\s+(\d+)", re.MULTILINE)
MESON_SKIP = re.compile(r"^Skipped:\s+(\d+)", re.MULTILINE)
# What is shown of a program that passes: its seed, how much it did, and what was measured for a promise.
TOLD = re.compile(r"^(?:seed |  \d.* of soak's|skip |FAIL|rounds)|promised are|are allowed|grown by")
SHOWN_MAX = 20000       # of a program's output; of what came before, what follows a FAIL
EARLY = re.compile(r"^FAIL.*(?:\n(?!FAIL).*){0,30}", re.MULTILINE)
REASONS_MAX = 12        # lines told again at the end: a log is often read from there
REASON = re.compile(r"FAIL|TIMEOUT|ERROR: |[a-z]\.c:\d+: |not done after|Sanitizer: ")
TOGETHER = {"check": 2, "soak": 4}     # parts that run at once: most of them wait most of the time
# Those that do not, but compute: two at a time, as long as there are others.
BUSY = re.compile(r"fuzz/|F simulator|unit|volfiles|gfapi/(guest|workload|migration|races)")
BUSY_MAX = 2
# Of a fuzz target: those of the data path have 4 and 25 minutes together.
DATA_TARGETS = ["dict", "dict_legacy", "fop_args", "fop_reply", "rpc_record", "volfile"]
FUZZ_SECONDS = {"check": (40, 10), "soak": (250, 10)}


class Tally:
    def __init__(self):
        self.passed = self.failed = self.skipped = 0
        self.broken = {}                    # name: the lines that say why

    def add(self, name, passed, failed, skipped=0, output=""):
        self.passed, self.failed = self.passed + passed, self.failed + failed
        self.skipped += skipped
        if failed:
            lines = [line.strip() for line in output.splitlines() if line.strip()]
            self.broken[name] = [line for line in lines if REASON.search(line)] or lines[-3:]

    def tell_broken(self):
        for name, reasons in self.broken.items():
            print("failed: " + name)
            for reason in reasons[:max(2, REASONS_MAX // len(self.broken))]:
                print("    " + reason[:300])


class Process(subprocess.Popen):
    """Knows what it and all that it waited for have computed, in seconds."""
    computed_s = 0

    def _try_wait(self, wait_flags):
        pid, status, usage = os.wait4(self.pid, wait_flags)
        self.computed_s = usage.ru_utime + usage.ru_stime
        return pid, status


class Part:
    """One program. share: how much it does of what a soak does, where it does not say so itself."""

    def __init__(self, name, argv, limit, env, summary, share):
        self.name, self.argv, self.limit, self.env = name, argv, limit, env or {}
        self.summary, self.share = summary, share
        self.is_busy = bool(BUSY.search(name))


class Runner:
    def __init__(self, args):
        self.args, self.tally = args, Tally()
        self.waiting, self.running = None, {}       # parts; None: each runs at once. Their processes
        self.mutex = threading.Lock()       # over what is printed and counted, who waits and who runs
        self.changed = threading.Condition(self.mutex)
        self.build = os.path.join(ROOT, args.build)
        self.env = {**os.environ, "MORTAR_BUILD": self.build, "MORTAR_ROUNDS": args.rounds}

    # -- building

    def must(self, argv, env=None):
        print("$ " + " ".join(argv), flush=True)
        if subprocess.run(argv, cwd=ROOT, env=env, check=False).returncode != 0:
            print("the build is broken: nothing else is run")
            print("0 passed, 1 failed")
            sys.exit(1)

    def wants(self, *names):
        return any(part in name for part in self.args.only or [""] for name in names)

    def make(self, build, *options, env=None, targets=()):
        if self.args.list:
            return
        if not os.path.exists(os.path.join(build, "build.ninja")):
            self.must(["meson", "setup", build, "--prefix=/usr", *options], env)
        self.must(["ninja", "-C", build, *targets], env)

    # -- running

    @contextlib.contextmanager
    def together(self, count):
        """The parts named inside run `count` at a time. Each has namespaces of its own."""
        self.waiting, self.is_complete = [], False
        workers = [threading.Thread(target=self.work) for _ in range(count)]
        for worker in workers:
            worker.start()
        try:
            yield
            self.complete()
            for worker in workers:
                worker.join()
        except BaseException:               # also a broken build
            self.stop()
            raise
        self.waiting = None

    def complete(self):
        with self.changed:
            self.is_complete = True
            self.changed.notify_all()

    def work(self):
        while True:
            with self.changed:
                self.changed.wait_for(lambda: self.waiting or self.is_complete)
                if not self.waiting:
                    return
                part = self.next_part()
                process = self.start(part)
            self.follow(part, process)

    def next_part(self):
        """The longest, so that none is left to run alone at the end."""
        is_enough = sum(part.is_busy for part in self.running.values()) >= BUSY_MAX
        others = [part for part in self.waiting if not part.is_busy] if is_enough else []
        part = max(others or self.waiting, key=lambda part: part.limit)
        self.waiting.remove(part)
        return part

    def part(self, name, argv, limit, env=None, summary=SUMMARY, in_turn=False, share=None):
        """One program: its own summary line counts; dying without one is one failure."""
        if not self.wants(name):
            return
        part = Part(name, argv, limit, env, summary, share)
        if self.args.list:
            print(name)
            return
        with self.changed:
            if self.waiting is not None and not in_turn:
                self.waiting.append(part)
                self.changed.notify()
                return
            process = self.start(part)
        self.follow(part, process)

    def start(self, part):
        print("=== %s" % part.name, flush=True)
        process = Process(part.argv, cwd=ROOT, env={**self.env, **part.env}, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          errors="backslashreplace", start_new_session=True)
        self.running[process] = part
        return process

    def follow(self, part, process):
        began = time.monotonic()
        try:
            output, _ = process.communicate(timeout=part.limit)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, 9)
            output, _ = process.communicate()
            output += "\n(not done after %d s: killed)\n" % part.limit
        with self.mutex:
            self.running.pop(process, None)
            self.judge(part, process, output, time.monotonic() - began)

    def stop(self):
        """Somebody pressed ^C: those that run clean up, and nobody begins."""
        with self.mutex:
            self.waiting, processes = [], list(self.running)
            self.running.clear()
        self.complete()
        for process in processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGTERM)
        for process in processes:
            process.wait()

    def judge(self, part, process, output, seconds):
        if part.summary is SUMMARY:
            found = SUMMARY.findall(output)
            counts = [int(number or 0) for number in found[-1]] if found else [0, 0, 0]
        else:
            counts = [sum(int(n) for n in rule.findall(output))
                      for rule in (MESON_OK, MESON_BAD, MESON_SKIP)]
        if process.returncode != 0 and counts[1] == 0 or counts[0] + counts[1] == 0:
            counts[1] += 1
        interesting = output if counts[1] or self.args.verbose else "\n".join(
            line for line in output.splitlines() if TOLD.search(line))
        if part.share and self.args.rounds == "check":
            interesting = ("  %s\n%s" % (part.share, interesting)).rstrip()
        early = EARLY.findall(interesting[:-SHOWN_MAX])
        if interesting:
            print("\n".join(early + [interesting[-SHOWN_MAX:]]), flush=True)
        print("--- %s: %d passed, %d failed, %d skipped in %.0f s, %.0f s of a processor"
              % (part.name, *counts, seconds, process.computed_s), flush=True)
        self.tally.add(part.name, *counts, output)

    def unit_tests(self, name, build, limit, env=None):
        patience = "5" if self.args.rounds == "soak" else "1"
        self.part(name, ["meson", "test", "-C", build, "--no-rebuild", "--print-errorlogs",
                         "-t", patience], limit, env, summary=None, share="100 of soak's 1000 kills "
                  "and 1500 of soak's 10000 changes of a glusterd's configuration")

    def fuzz(self, build):
        """Each source in tests/fuzz is a target. They run one by one, beside what runs already: they
        never wait, and their time is meant as time of a processor."""
        sources = glob.glob(os.path.join(ROOT, "tests", "fuzz", "*.c"))
        names = sorted(os.path.basename(source)[:-2] for source in sources)
        targets = ["fuzz-" + name for name in names]
        if self.wants(*("fuzz/" + target for target in targets)):
            self.make(build, *SANITIZERS, "-Dfuzz=true", env={**os.environ, "CC": "clang"},
                      targets=["tests/fuzz/" + target for target in targets])
        for name, target in zip(names, targets):
            seconds, most = (FUZZ_SECONDS[rounds][name not in DATA_TARGETS]
                             for rounds in (self.args.rounds, "soak"))
            self.part("fuzz/" + target, [sys.executable, "tests/fuzz/run.py",
                                         os.path.join(build, "tests", "fuzz", target), str(seconds)],
                      seconds + 120, in_turn=True, share="%d of soak's %d seconds" % (seconds, most))


SANITIZERS = ["-Dwerror=false", "-Db_sanitize=address,undefined", "-Db_lundef=false"]
RACY = ["-Dwerror=false", "-Db_sanitize=thread", "-Db_lundef=false"]
RACES = ["core/fiber", "core/sync", "core/env", "core/buf", "core/log", "rpc/rpc", "rpc/client",
         "graph/graph", "graph/inode", "graph/layers", "features/leases", "features/locks",
         "server/serve", "posix/races"]
RACE_ENDS_IT = {"TSAN_OPTIONS": "halt_on_error=1:abort_on_error=1:history_size=4"}
SANITIZED = {"ASAN_OPTIONS": "detect_leaks=1:abort_on_error=1:detect_stack_use_after_return=0",
             "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1"}


def posix_cases(py, soak):
    """On mounts of all kinds, by C's programs."""
    parts = [
        ("C posix, local", [py, "tests/interop/c_posix.py", "--local", "--large"], (120, 900), None),
        ("C posix, ours on ours", [py, "tests/interop/c_posix.py", "--brick", "ours", "--client",
                                   "ours", "--large"], (600, 3600), None),
        ("C posix, ours with ctime", [py, "tests/interop/c_posix.py", "--brick", "ours",
                                      "--client", "ours", "--client-stack", "ctime"],
         (600, 900), None),
        ("C posix, ours with --acl", [py, "tests/interop/c_posix.py", "--brick", "ours",
                                      "--client", "ours", "--flags=--acl"], (600, 900), None),
        ("C posix, FUSE over io_uring", [py, "tests/interop/c_posix.py", "--brick", "ours",
                                         "--client", "ours", "--fuse-uring", "--entries", "1000"],
         (600, 900), None),
        ("C posix, genuine mount", [py, "tests/interop/c_posix.py", "--brick", "ours", "--client",
                                    "genuine"], (600, 900), None),
        ("C posix, genuine brick", [py, "tests/interop/c_posix.py", "--brick", "genuine",
                                    "--client", "ours"], (600, 900), None),
        ("C diff, ours on ours", [py, "tests/interop/c_diff.py", "--brick", "ours", "--client",
                                  "ours"], (240, 1200), None),
        ("C diff, genuine mount", [py, "tests/interop/c_diff.py", "--brick", "ours", "--client",
                                   "genuine"], (240, 1200), None),
        ("C diff, genuine brick", [py, "tests/interop/c_diff.py", "--brick", "genuine", "--client",
                                   "ours"], (240, 1200), None),
    ]
    if soak:
        parts.append(("C posix, write-back",
                      [py, "tests/interop/c_posix.py", "--brick", "ours", "--client", "ours",
                       "--flags=--kernel-writeback-cache=yes --use-readdirp=no --enable-ino32 "
                       "--fopen-keep-cache --selinux --capability"], (900, 900), None))
    return parts


def integration(runner, soak):
    """The programs that drive real mounts: name, arguments, limit in seconds (check, soak)."""
    py = sys.executable
    plain = {"MORTAR_ENV": "plain"}
    parts = [
        ("tools", [py, "tests/tools/selftest.py"], (120, 900), None),
        ("tools/crew", [py, "tests/tools/crewtest.py"], (240, 240), None),
        ("demo", [py, "bench/demo.py"], (180, 180), None),
        ("mount", [py, "tests/mount/mount_helper.py"], (400, 600), None),
        ("packages", [py, "tests/packaging/deb.py"], (1500, 1800), None),
        ("cli/samples", [py, "tests/cli/samples.py"], (120, 120), None),
        ("cli/errors", [py, "tests/cli/errors.py"], (180, 180), None),
        ("cli/prompt", [py, "tests/cli/prompt.py"], (120, 120), None),
        ("mount/live", [py, "tests/mount/live.py"], (400, 600), None),
        ("mount/by gfid", [py, "tests/mount/by_gfid.py"], (240, 300), None),
        ("mount/pages", [py, "tests/mount/pages.py"], (240, 240), None),
        ("mount/traffic", [py, "tests/mount/traffic.py"], (240, 240), None),
        ("mount/failover", [py, "tests/mount/failover.py"], (240, 600), None),
        ("daemon/errors", [py, "tests/daemon/g_errors.py"], (300, 400), None),
        ("daemon/life", [py, "tests/daemon/life.py"], (180, 300), None),
        ("daemon/control", [py, "tests/daemon/control.py"], (300, 600), None),
        ("daemon/guards", [py, "tests/daemon/guards.py"], (120, 120), None),
        ("daemon/shared", [py, "tests/daemon/shared.py"], (300, 900), None),
        ("daemon/disk", [py, "tests/daemon/e_disk.py"], (240, 300), None),
        ("daemon/held up", [py, "tests/daemon/held_up.py"], (240, 240), None),
        ("daemon/hostile", [py, "tests/daemon/hostile.py"], (300, 1200), None),
        ("daemon/edit", [py, "tests/daemon/c_edit.py"], (600, 10800), None),
        ("daemon/managed", [py, "tests/daemon/managed.py"], (240, 300), None),
        ("daemon/tls", [py, "tests/daemon/tls.py"], (400, 1800), None),
        ("mgmt/bricks", [py, "tests/mgmt/bricks.py"], (300, 1800), None),
        ("mgmt/scale", [py, "tests/mgmt/scale.py"], (300, 7200), None),
        ("mgmt/hostile", [py, "tests/mgmt/hostile.py"], (300, 3600), None),
        ("mgmt/commands", [py, "tests/mgmt/commands.py"], (600, 3600), None),
        ("mgmt/session", [py, "tests/mgmt/session.py"], (240, 300), None),
        ("mgmt/options", [py, "tests/mgmt/options.py"], (600, 900), None),
        ("mgmt/refusals", [py, "tests/mgmt/refusals.py"], (300, 300), None),
        ("mgmt/kills", [py, "tests/mgmt/kills.py"], (300, 3600), None),
        ("mgmt/samples", [py, "tests/mgmt/samples.py"], (300, 2400), None),
        ("mgmt/takeover", [py, "tests/mgmt/takeover.py"], (900, 5400), None),
        ("mgmt/genuine client", [py, "tests/mgmt/genuine_client.py"], (300, 900), None),
        ("mgmt/store", [py, "tests/mgmt/store_genuine.py"], (240, 300), None),
        ("mgmt/volume files", [py, "tests/mgmt/volgen_mount.py"], (120, 300), None),
        ("mgmt/volume files, genuine", [py, "tests/mgmt/volgen_genuine.py"], (600, 900), None),
        ("daemon/reconnect", [py, "tests/daemon/reconnect.py"], (400, 3600), None),
        ("daemon/kill", [py, "tests/daemon/a_kill.py"], (600, 7200), None),
        ("daemon/killed", [py, "tests/daemon/killed.py"], (240, 1200), None),
        ("daemon/cut", [py, "tests/daemon/b_cut.py"], (400, 5400), None),
        ("daemon/all at once", [py, "tests/daemon/g_all.py"], (300, 3000), None),
        ("A volfiles", [py, "tests/interop/a_volfiles.py"], (400, 1500), None),
        ("B volfiles, plain", [py, "tests/interop/a_volfiles.py"], (400, 1500), plain),
        ("B volfiles, confined", [py, "tests/interop/b_confined.py"], (400, 1500), None),
        *posix_cases(py, soak),
        ("D swap", [py, "tests/interop/d_swap.py"], (240, 3600), None),
        ("D crash", [py, "tests/interop/d_crash.py"], (240, 1800), None),
        ("D swap, genuine first", [py, "tests/interop/d_swap.py", "--brick", "genuine"],
         (240, 3600), None),
        *((name + ", genuine brick", [py, path, "--brick", "genuine"], (240, 1800), None)
          for name, path in (("D crash", "tests/interop/d_crash.py"),
                             ("D windows", "tests/interop/d_windows.py")) if soak),
        ("D copies", [py, "tests/interop/d_copies.py"], (240, 240), None),
        ("D windows", [py, "tests/interop/d_windows.py"], (240, 900), None),
        ("E programs", [py, "tests/interop/e_programs.py"], (300, 1500), None),
        ("F direct I/O", [py, "tests/interop/f_direct.py"], (180, 600), None),
        ("gfapi/abi", [py, "tests/gfapi/abi.py"], (60, 60), None),
        ("gfapi/conform", [py, "tests/gfapi/conform.py"], (180, 300), None),
        ("gfapi/programs", [py, "tests/gfapi/programs.py"], (180, 600), None),
        ("gfapi/nbd", [py, "tests/gfapi/nbd.py"], (180, 180), None),
        ("gfapi/sectors", [py, "tests/gfapi/sectors.py"], (180, 180), None),
        ("gfapi/leases", [py, "tests/gfapi/leases.py"], (180, 180), None),
        ("gfapi/mandatory", [py, "tests/gfapi/mandatory.py"], (240, 240), None),
        ("gfapi/live", [py, "tests/gfapi/live.py"], (180, 900), None),
    ]
    if soak:
        parts.append(("C, genuine on both sides", [py, "tests/interop/c_genuine.py"], (900, 1800), None))
        parts.append(("mgmt/eleven", [py, "tests/mgmt/eleven.py"], (1800, 1800), None))
        parts.append(("packages, bare Debian", [py, "tests/packaging/bare.py"], (2400, 2400), None))
        parts += [("gfapi/" + program, [py, "tests/gfapi/%s.py" % program], (2400, 2400), None)
                  for program in ("guest", "workload", "migration")]
        parts += [("gfapi/%s, plain" % program, [py, "tests/gfapi/%s.py" % program], (900, 900), plain)
                  for program in ("conform", "programs")]
        for program, kind in (("conform", "--brick=genuine"), ("conform", "--library=genuine"),
                              ("leases", "--brick=genuine"), ("leases", "--library=genuine"),
                              ("programs", "--brick=genuine"), ("programs", "--library=genuine"),
                              ("gateways", "--library=ours"), ("gateways", "--library=genuine"),
                              ("gateways", "--brick=genuine")):
            parts.append(("gfapi/%s %s" % (program, kind),          # the genuine one ends after 10 s
                          [py, "tests/gfapi/%s.py" % program, kind], (1800, 1800), None))
    parts.sort(key=lambda part: -part[2][soak])     # the first begin at once
    for name, argv, limits, env in parts:
        if os.path.exists(os.path.join(ROOT, argv[1])):
            runner.part(name, argv, limits[1 if soak else 0], env)
        elif not (runner.args.only or runner.args.list):
            print("=== %s: no such program: %s" % (name, argv[1]))
            runner.tally.add(name, 0, 1)


def simulator(runner, soak):
    """Seeds of the simulator: one brick and four clients; faults at every call. A check takes some of
    those that a soak takes, other ones each time."""
    folder = os.path.join(runner.build, "tests", "sim")
    seeds = [(1, 10000), (10001, 10000)] if soak else [(random.randrange(1, 19601), 400)]
    for first, count in seeds:
        runner.part("F simulator, seeds %d to %d" % (first, first + count - 1),
                    [os.path.join(folder, "sim-cluster"), str(first), str(count)],
                    5000 if soak else 300, share="400 of soak's 20000 seeds")
    runner.part("F simulator, names", [os.path.join(folder, "sim-names"), "1", "100"],
                1200 if soak else 300)
    runner.part("F simulator, sweep", [os.path.join(folder, "sim-sweep"), "1" if soak else "5"],
                1200 if soak else 300, share="a fifth of soak's calls")
    if soak:                        # a check has it among its unit tests
        runner.part("F simulator, sweep of names", [os.path.join(folder, "sim-names"), "sweep", "1"],
                    1200)


def hostile(runner, name, build, env):
    runner.part("daemon/hostile, " + name, [sys.executable, "tests/daemon/hostile.py", "--seconds",
                                            "60"], 900, {**env, "MORTAR_BUILD": build})


def races(runner, build):
    """What runs on several lanes, and a brick with four of them."""
    if runner.wants("unit, TSan", "daemon/hostile, TSan", "daemon/a_kill, TSan", "gfapi/races, TSan"):
        runner.make(build, *RACY)
    runner.part("unit, TSan", ["meson", "test", "-C", build, "--no-rebuild", "--print-errorlogs",
                               "-t", "5", *RACES], 1800, RACE_ENDS_IT, summary=None)
    hostile(runner, "TSan", build, RACE_ENDS_IT)
    runner.part("daemon/a_kill, TSan", [sys.executable, "tests/daemon/a_kill.py", "--only", "load",
                                        "--kills", "10"], 900,
                {**RACE_ENDS_IT, "MORTAR_BUILD": build})
    runner.part("gfapi/races, TSan", [sys.executable, "tests/gfapi/races.py"], 1500,
                {"MORTAR_BUILD": build})


def everything(runner, soak):
    sanitized = runner.build + "-asan"
    if soak:                        # what they measure wants the machine for itself
        runner.part("server CPU", [sys.executable, "bench/server_cpu.py"], 90)
        runner.part("command latency", [sys.executable, "bench/commands.py"], 600)
    with runner.together(TOGETHER[runner.args.rounds]):
        runner.part("style", [sys.executable, "tests/style/style.py", "--include",
                              os.path.join(runner.build, "src")], 120)
        runner.part("style of the style test", [sys.executable, "tests/style/selftest.py"], 120)
        integration(runner, soak)
        runner.unit_tests("unit", runner.build, 3600 if soak else 600)
        simulator(runner, soak)
        if runner.wants("unit, ASan and UBSan", "A volfiles, ASan and UBSan",
                        "daemon/hostile, ASan and UBSan", "daemon/killed, ASan and UBSan"):
            runner.make(sanitized, *SANITIZERS)
        runner.unit_tests("unit, ASan and UBSan", sanitized, 3600 if soak else 900,
                          {**SANITIZED, "MORTAR_ROUNDS": "check"})
        runner.part("A volfiles, ASan and UBSan", [sys.executable, "tests/interop/a_volfiles.py"],
                    900, {**SANITIZED, "MORTAR_BUILD": sanitized, "MORTAR_ROUNDS": "check"})
        if soak:
            hostile(runner, "ASan and UBSan", sanitized, SANITIZED)
            runner.part("daemon/killed, ASan and UBSan", [sys.executable, "tests/daemon/killed.py",
                                                          "--rounds", "10"],
                        900, {**SANITIZED, "MORTAR_BUILD": sanitized})
            races(runner, runner.build + "-tsan")
        runner.fuzz(runner.build + "-fuzz")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("rounds", choices=["check", "soak"])
    parser.add_argument("--build", default="build")
    parser.add_argument("--only", action="append", help="parts whose name contains this (or that)")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--verbose", action="store_true")
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    runner = Runner(args)
    soak = args.rounds == "soak"
    began = time.monotonic()

    runner.make(runner.build)
    try:
        everything(runner, soak)
    except KeyboardInterrupt:
        runner.stop()
        raise
    if args.list:
        return

    tally = runner.tally
    tally.tell_broken()
    print("%s took %.1f minutes" % (args.rounds, (time.monotonic() - began) / 60))
    print("%d passed, %d failed, %d skipped" % (tally.passed, tally.failed, tally.skipped))
    sys.exit(1 if tally.failed or tally.passed == 0 else 0)


try:
    main()
except KeyboardInterrupt:
    sys.exit("interrupted")
