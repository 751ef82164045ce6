# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs each line of its input, a JSON list, in a new process, and answers with its wait status."""
import fcntl
import json
import mmap
import os
import resource
import sqlite3
import sys

from workloads import RECORD_SIZE, record

MIXED_IO = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../applications/mixed_io.py")


def store(path, key, value):
    fd, offset = os.open(path, os.O_RDWR), int(key.split(":")[1])
    fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB, RECORD_SIZE, offset)
    with mmap.mmap(fd, RECORD_SIZE, offset=offset) as mapping:
        mapping[:] = record(key, value)
        mapping.flush()


def execute(path, script):
    database = sqlite3.connect(path, timeout=3)
    database.executescript("pragma synchronous=full;" + script)
    database.close()


def create(path):
    execute(path, "pragma journal_mode=wal; create table t(k primary key, v)")


def insert(path, value):
    execute(path, f"insert into t values({value}, randomblob(3000))")


def mix(log, *arguments):
    os.dup2(os.open(log, os.O_WRONLY), 2)
    os.execv(sys.executable, [sys.executable, "-S", MIXED_IO, *map(str, arguments)])


resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
for line in sys.stdin:
    step, *arguments = json.loads(line)
    if not os.fork():
        try:
            {"store": store, "create": create, "insert": insert, "mix": mix}[step](*arguments)
        except (OSError, sqlite3.Error):
            os._exit(1)
        os._exit(0)
    try:
        os.write(1, b"%d\n" % os.wait()[1])
    except BrokenPipeError:     # the application was killed
        break
