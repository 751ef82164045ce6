#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""SQLite in WAL mode, LMDB and numpy run on two mounts at once while a brick restarts. A program
may be refused, but every commit stays."""
import os
import subprocess
import time

import support

COMMITS = 40
PYTHON = "/usr/bin/python3"     # which has the distribution's lmdb and numpy
LMDB = os.path.join(support.HERE, "..", "applications", "lmdb_accounts.py")
SQLITE = """
import contextlib, sqlite3, sys, time
left = int(sys.argv[2])
while left:
    with contextlib.suppress(sqlite3.OperationalError), \\
            contextlib.closing(sqlite3.connect(sys.argv[1], 0.1, isolation_level=None)) as db:
        for _ in range(min(left, 5)):
            db.execute("insert into t values(randomblob(500))")
            left -= 1
            time.sleep(0.02)
    time.sleep(0.05)
"""
NUMPY = """
import numpy, sys, time
rows = numpy.memmap(sys.argv[1], float, "r+").reshape(-1, 100)
for _ in range(int(sys.argv[3])):
    rows[int(sys.argv[2])::4] += 1
    rows.flush()
    time.sleep(0.02)
"""


def run_together(test, volume, commands):
    programs = [subprocess.Popen([PYTHON, *argv], stdout=subprocess.DEVNULL)
                for argv in commands]
    time.sleep(0.3)
    test.random.choice(volume.bricks).kill()
    time.sleep(0.5)
    volume.server.gluster("volume", "start", volume.name, "force")
    test.equal([one.wait() for one in programs], [0] * len(programs), "the exit codes")


def sqlite_keeps_its_commits(test, volume):
    paths = [str(volume.mount().path / "db") for _ in range(2)]
    test.run(["sqlite3", paths[0], "pragma journal_mode = wal; create table t(x)"])
    run_together(test, volume, [["-c", SQLITE, path, str(COMMITS)] for path in paths * 2])
    said = test.run(["sqlite3", paths[1], "pragma integrity_check; select count(*) from t"]).text
    test.equal(said.split(), ["ok", str(4 * COMMITS)], "the check and the rows")


def lmdb_keeps_its_commits(test, volume):
    paths = [str(volume.mount().path / "db") for _ in range(2)]
    test.run([PYTHON, LMDB, paths[0], "write", "0", "0"])
    run_together(test, volume, [[LMDB, path, "write", str(COMMITS), str(seed)]
                                for seed, path in enumerate(paths * 2)])
    said = test.run([PYTHON, LMDB, paths[1], "write", "0", "0"]).text
    test.equal(int(said), 4 * COMMITS, "the transfers")


def numpy_keeps_its_rows(test, volume):
    """Each page has rows of all four programs."""
    paths = [volume.mount().path / "array" for _ in range(2)]
    paths[0].write_bytes(bytes(200 * 100 * 8))
    run_together(test, volume, [["-c", NUMPY, path, str(first), str(COMMITS)]
                                for first, path in enumerate(paths * 2)])
    values = memoryview((volume.mount().path / "array").read_bytes()).cast("d")
    test.equal(set(values), {COMMITS}, "the numbers")


if __name__ == "__main__":
    support.main([sqlite_keeps_its_commits, lmdb_keeps_its_commits, numpy_keeps_its_rows], __doc__)
