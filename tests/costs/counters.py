# SPDX-License-Identifier: LGPL-2.1-or-later
"""Counts what running processes do during some work.

Each counter's `count(pids, work)` returns {pid: {name of a count: value}}."""
import collections
import contextlib
import glob
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import tempfile

import harness


class Sleeps:
    """A hand-off is a sleep of any thread but the one that sleeps most often."""

    @staticmethod
    def by_thread(pid):
        sleeps = collections.Counter()
        for path in glob.glob(f"/proc/{pid}/task/*/status"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                status = pathlib.Path(path).read_text(encoding="utf-8")
                sleeps[path] = int(re.search(r"(?m)^voluntary_ctxt_switches:\s+(\d+)", status)[1])
        return sleeps

    def count(self, pids, work):
        before = {pid: self.by_thread(pid) for pid in pids}
        work()
        slept = {pid: (self.by_thread(pid) - before[pid]).values() for pid in pids}
        return {pid: {"sleeps": sum(each), "hand-offs": sum(each) - max(each, default=0)}
                for pid, each in slept.items()}


class Calls:
    def count(self, pids, work):
        with tempfile.TemporaryDirectory() as folder:
            with contextlib.ExitStack() as tracers:
                for pid in pids:
                    argv = ["strace", "-fc", "-U", "calls", "-o", f"{folder}/{pid}", "-p", str(pid)]
                    tracer = tracers.enter_context(subprocess.Popen(argv, stderr=subprocess.PIPE))
                    tracers.callback(tracer.communicate)
                    tracers.callback(tracer.send_signal, signal.SIGINT)
                    if b"attached" not in (said := tracer.stderr.readline()):
                        raise harness.Failed(said.decode())
                work()
            tables = {pid: pathlib.Path(folder, str(pid)).read_text("utf-8") for pid in pids}
        return {pid: {"system calls": sum(map(int, re.findall(r"(\d+) total", table)))}
                for pid, table in tables.items()}


class Callgrind:
    """Counts the instructions in user space of programs that are started with `prefix`."""

    def __init__(self, test):
        self.test, self.dir = test, test.fresh_dir("callgrind")
        self.pipes = f"--vgdb-prefix={self.dir}/vgdb"
        # A daemon's fork answers vgdb only if children are traced.
        self.valgrind = ["valgrind.bin", "-q", "--tool=callgrind", self.pipes,
                         "--trace-children=yes", "--trace-children-skip=*",
                         f"--log-file={self.dir}/log.%p", f"--callgrind-out-file={self.dir}/%p"]
        self.prefix = ["env", "MORTAR_ENV=plain", *self.valgrind]

    def wrap_daemons(self, pattern):
        """From now on, for each glusterfs and glusterfsd whose "HOST:ARGUMENTS" match this pattern
        of the shell. glusterd starts those that are beside it, and knows them by their names."""
        real, wrapped = harness.build_dir(), self.dir + "/build"
        preload = shlex.quote(self.test.tool("under-valgrind.so"))
        for folder in ("mgmt", "daemon"):
            os.makedirs(f"{wrapped}/src/{folder}")
            for name in ("glusterfs", "glusterfsd"):
                program = shlex.quote(f"{real}/src/daemon/{name}")
                script = pathlib.Path(wrapped, "src", folder, name)
                script.write_text(f"""#!/bin/bash
                    case $(uname -n):$* in {pattern})
                        export MORTAR_ENV=plain LD_PRELOAD={preload}
                        exec -a {name} {shlex.join(self.valgrind)} {program} "$@"
                    esac
                    exec {program} "$@"\n""", encoding="utf-8")
                script.chmod(0o755)
        shutil.copy(real + "/src/mgmt/glusterd", wrapped + "/src/mgmt")
        os.symlink(real + "/src/cli", wrapped + "/src/cli")
        os.environ["MORTAR_BUILD"] = wrapped

    def tell(self, pids, command):
        for pid in pids:
            self.test.run(["vgdb", self.pipes, f"--pid={pid}", "--max-invoke-ms=10", command])

    def last_dump(self, pid):
        return max(pathlib.Path(self.dir).glob(f"{pid}.*"), key=lambda path: int(path.suffix[1:]))

    def count(self, pids, work):
        self.tell(pids, "zero")
        work()
        self.tell(pids, "dump")
        dumps = {pid: self.last_dump(pid).read_bytes() for pid in pids}
        return {pid: {"instructions": int(re.search(rb"(?m)^totals: (\d+)", dump)[1])}
                for pid, dump in dumps.items()}
