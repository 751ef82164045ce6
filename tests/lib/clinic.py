# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool that is observed through `gluster health`, and runs a list of cases.

    finding = clinic.see("BRICK_DOWN", "degraded")      # waits for it; checks the exit status
    clinic.cure(finding)                                # runs its command; waits until it is gone

The servers have no systemd and no package manager. A case passes `instead` with the equivalent of
such a command, and the command itself is only compared.
"""
import collections
import contextlib
import fcntl
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import cluster
import harness
import selection
from schema import schema_errors

LIMIT_S, POLL_S = 45, 0.2
STATUSES = ("healthy", "degraded", "critical", "unknown")
# The scratch disk may be nearly full.
ANY_DISK = {"cluster.min-free-disk": "1MB", "cluster.min-free-inodes": "0"}
PROGRAMS = ("mgmt/glusterd", "mgmt/glusterfsd", "cli/gluster")


class Installation:
    """A private copy of the programs, which every process started afterwards uses."""

    def __init__(self, test, build):
        self.own, self.dir = harness.build_dir(), test.fresh_dir("installed")
        for folder in ("mgmt", "cli", "daemon"):
            os.makedirs(f"{self.dir}/src/{folder}")
        for name in ("mgmt/glusterfs", "daemon/glusterfs", "daemon/glusterfsd"):
            os.symlink("../mgmt/glusterfsd", f"{self.dir}/src/{name}")
        self.upgrade(build)
        os.environ["MORTAR_BUILD"] = self.dir

    def upgrade(self, build=None):
        """As dpkg does it: running processes keep the old files."""
        for name in PROGRAMS:
            shutil.copy(f"{build or self.own}/src/{name}", self.dir + "/new")
            os.rename(self.dir + "/new", f"{self.dir}/src/{name}")


class HeldLock:
    """A lock that is taken through one mount, and must still exclude another one later."""

    def __init__(self, test, root, other_root):
        self.test, self.other = test, other_root + "/locked"
        self.fd = os.open(root + "/locked", os.O_RDWR | os.O_CREAT)
        fcntl.lockf(self.fd, fcntl.LOCK_EX)

    def check_and_release(self):
        result = self.test.run([sys.executable, "-c", "import fcntl, sys; fcntl.lockf("
                                "open(sys.argv[1], 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB)",
                                self.other], ok=None)
        self.test.check("BlockingIOError" in result.text, "the lock is still held: " + result.text)
        os.write(self.fd, b"its holder can write")
        os.fsync(self.fd)
        os.close(self.fd)


def restart_glusterd(server):
    server.glusterd.stop()
    server.start()


def unplug_disk(brick):
    """The brick is down, and glusterd tries in vain to start it."""
    os.rename(brick.dir, brick.dir + ".away")
    brick.kill()


def plug_disk(brick):
    os.rename(brick.dir + ".away", brick.dir)


@contextlib.contextmanager
def system_calls(server, names):
    """Yields the path of a file, which then lists those calls of the server's glusterd."""
    log = pathlib.Path(server.test.fresh_dir("strace"), "calls")
    with subprocess.Popen(["strace", "-f", "-e", "trace=" + names, "-o", log, "-p",
                           str(server.glusterd.pid)], stderr=subprocess.PIPE) as tracer:
        tracer.stderr.readline()
        try:
            yield log
        finally:
            tracer.terminate()


@contextlib.contextmanager
def control_requests(server):
    """Yields a Counter, which then has the requests of glusterd to each brick, by its pid. Each
    request has a connection of its own."""
    counts = collections.Counter()
    with system_calls(server, "connect") as log:
        yield counts
    for pid in server.pids("--brick-name"):
        words = pathlib.Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
        counts[pid] = log.read_bytes().count(words[words.index(b"-S") + 1])


def status_of(report):
    """It is "open" if all that degrades the pool is the volumes of an earlier release."""
    codes = {one["code"] for one in report["findings"] if one["severity"] != "notice"}
    is_open = report["status"] == "degraded" and codes <= {"VOLUME_OPEN", "DEFAULTS_UNSAFE"}
    return "open" if is_open else report["status"]


def codes_of(report):
    return [finding["code"] for finding in report.get("findings", [])]


def is_prompt(report):
    """On a busy machine, a reply can be late."""
    return report["success"] and all(server["state"] != "slow" for server in report["servers"])


class Clinic:
    def __init__(self, test, servers=3, **network):
        self.test, self.pool, self.reports = test, cluster.Cluster(test, servers, **network), []
        self.here, self.bin = self.pool[0], test.fresh_dir("bin")
        harness.write_text(self.bin + "/gluster", '#!/bin/sh\nexec %s --mode=script "$@"\n'
                           % cluster.program("ours", "gluster"))
        os.chmod(self.bin + "/gluster", 0o755)

    def create(self, name, volume_type, options=None, bricks=None):
        return self.pool.create(name, volume_type, {**ANY_DISK, **(options or {})}, bricks)

    def delete(self, name, *mounts):
        for mount in mounts:
            mount.umount()
        self.here.gluster("volume", "stop", name)
        self.here.gluster("volume", "delete", name)

    def report(self, *words):
        result = self.here.try_gluster("health", *words, "--json")
        report = json.loads(result.text)
        if result.status != STATUSES.index(report.get("status", "unknown")):
            raise harness.Failed(f"exit status {result.status} for {result.text}")
        return report

    def screen(self, *words):
        text = self.here.try_gluster("health", *words).text
        if self.test.args.verbose:
            print(text)
        return text

    def await_report(self, is_wanted, what, limit_s=LIMIT_S):
        due = time.monotonic() + limit_s
        while not (is_prompt(report := self.report()) and is_wanted(report)):
            if time.monotonic() > due:
                raise harness.Failed(f"not seen: {what}\n{self.screen()}")
            time.sleep(POLL_S)
        self.test.ok(what)
        self.reports.append(report)
        return report

    def await_healthy(self):
        return self.await_report(lambda r: r["status"] == "healthy" and not r["findings"],
                                 "a healthy pool without findings")

    def see(self, code, status, subject=None, text="", provoke=lambda: None, limit_s=LIMIT_S):
        """status None: any; see also status_of. `provoke` runs until the finding is there."""
        def matches(report):
            return [one for one in report["findings"] if one["code"] == code
                    and subject in (None, one["subject"]) and text in one["text"]]

        report = self.await_report(
            lambda r: status in (None, r["status"], status_of(r)) and matches(r) or provoke(),
            f"{code} in a pool that is {status or 'in any state'}", limit_s)
        if self.test.args.verbose:
            self.screen()
        return matches(report)[0]

    def run_fix(self, finding, *values):
        """`values` take the places of the <PLACEHOLDERS>."""
        values = list(values)
        command = re.sub(r"<[A-Z-]+>", lambda _: values.pop(0), finding["fix"])
        hosts = [*self.pool.servers, self.pool.client]
        host, = [one for one in hosts if finding["fixOn"] in (one.name, one.address)] or [self.here]
        return host.run(["sh", "-ec", command], limit=LIMIT_S,
                        env={"PATH": f"{self.bin}:{os.environ['PATH']}"}).text

    def await_gone(self, finding):
        key = finding["code"], finding["subject"]
        self.await_report(lambda r: not r["incomplete"] and key not in [
            (one["code"], one["subject"]) for one in r["findings"]], f"{key[0]} clears")

    def cure(self, finding, *values, instead=None):
        """`instead`: (the expected command, the server, the equivalent action)."""
        if instead:
            self.test.equal((finding["fix"], finding["fixOn"]), instead[:2], "the advised command")
            instead[2]()
        else:
            self.run_fix(finding, *values)
        self.await_gone(finding)

    def run_cases(self, cases):
        limit = (20 if self.test.rounds == "soak" else 10) * LIMIT_S
        for case in cases:
            if self.test.args.only.takes(case.__name__) and not self.test.failed:
                with self.test.step(case.__name__.replace("_", " "), limit=limit):
                    case(self.test, self)
        with self.test.step("the reports follow the schema", limit=LIMIT_S):
            self.test.equal(schema_errors("health", *self.reports), [], "violations")


def add_arguments(parser):
    selection.add_argument(parser)
