# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount in the background, started from a path where a test can install another program."""
import os
import pathlib
import re
import subprocess
import sys

import cluster
import harness


INTERPRETER = """
import fcntl, mmap, os, subprocess, sys
for line in sys.stdin:
    try:
        exec(line)
        print(0, flush=True)
    except OSError as error:
        print(error.errno, flush=True)
"""


class Program:
    """Another process, so that what it loses in a crash does not stop the test's own changes."""

    def __init__(self, test, *lines, prefix=()):
        self.process = subprocess.Popen([*prefix, sys.executable, "-c", INTERPRETER], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        for line in lines:
            test.require(self.errno_of(line) == 0, line)

    def errno_of(self, line):
        print(line, file=self.process.stdin, flush=True)
        return int(self.process.stdout.readline())

    def end(self):
        self.process.communicate()


class Mount:
    def __init__(self, pool, host=None, args=(), volume="v", env=None):
        self.test, self.host, self.pauses_ms = pool.test, host or pool.client, []
        self.pool = pool
        self.home = pathlib.Path(self.test.fresh_dir("moving"))
        self.dir = pathlib.Path(pool.dir, self.home.name)
        self.program = harness.program_path("ours", "glusterfs")
        self.installed = self.home / "glusterfs"
        self.dir.mkdir()
        self.install()
        self.host.run([str(self.installed), "-s", "s1", "--volfile-id=" + volume,
                       f"-l{self.home}/log", *args, str(self.dir)], env=env)

    def install(self, script=None):
        self.installed.unlink(missing_ok=True)
        if script:
            self.installed.write_text(script)
            self.installed.chmod(0o755)
        else:
            os.symlink(self.program, self.installed)

    def hand_over(self):
        """Returns the new process."""
        def attempt():
            text = self.test.run([self.program, "--hand-over", str(self.dir)], ok=None,
                                 limit=120).text
            return "it is starting" not in text and text      # a recovery serves before it ends

        text = self.test.await_true(attempt, "the process has started", 120)
        self.test.require(": handed over" in text, text)
        pid, pause_ms = map(int, re.search(r"process (\d+) after a pause of (\d+)", text).groups())
        self.pauses_ms.append(pause_ms)
        return pid

    def processes(self):
        text = self.test.run(["pgrep", "-f", f"^{self.installed} "], ok=None).text
        return list(map(int, text.split()))

    def crash(self):
        """Returns when a new process serves."""
        cluster.kill(self.processes())
        os.statvfs(self.dir)

    def log(self):
        return (self.home / "log").read_text()

    def check_refusal(self, reason, prefix=(), path=None):
        text = self.test.run([*prefix, self.program, "--hand-over", str(path or self.dir)],
                             ok=(1,), limit=120).text
        self.test.check(reason in text, f"refused with {reason!r}: {text}")

    def umount(self):
        pauses = sorted(self.pauses_ms)
        if pauses:
            print(f"{len(pauses)} pauses: median {pauses[len(pauses) // 2]}, max {pauses[-1]} ms")
        self.test.run(["umount", str(self.dir)])
