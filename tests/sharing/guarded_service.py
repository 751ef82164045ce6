# SPDX-License-Identifier: LGPL-2.1-or-later
"""guarded_service.py sqlite|lmdb|lockfile DIRECTORY NAME COMMITS: a service whose lock guards
several files. It prints each commit's key when that is durable, and ends when its input does.
With 0 commits, it checks the store and prints all keys."""
import fcntl
import os
import random
import sqlite3
import sys


def value_of(key):
    return random.Random(key).randbytes(random.Random(key).choice((100, 30_000, 2_000_000)))


class Sqlite:
    def __init__(self, directory):
        while True:
            self.db = sqlite3.connect(directory + "/db", 120, isolation_level=None)
            try:
                self.db.executescript("pragma journal_mode = wal; pragma synchronous = full;"
                                      "create table if not exists t(key, value)")
                return
            except sqlite3.OperationalError:
                self.db.close()

    def commit(self, key):
        self.db.execute("insert into t values(?, ?)", (key, value_of(key)))

    def items(self):
        assert self.db.execute("pragma integrity_check").fetchall() == [("ok",)]
        return self.db.execute("select * from t")


class Lmdb:
    def __init__(self, directory):
        import lmdb
        self.db = lmdb.open(directory, map_size=1 << 30)

    def commit(self, key):
        with self.db.begin(write=True) as txn:
            txn.put(key.encode(), value_of(key))

    def items(self):
        with self.db.begin() as txn:
            return [(key.decode(), value) for key, value in txn.cursor()]


class LockFile:
    """Appends to a log, and then replaces the index of that."""

    def __init__(self, directory):
        os.chdir(directory)
        self.lock = os.open("lock", os.O_RDWR | os.O_CREAT)
        fcntl.flock(self.lock, fcntl.LOCK_EX)
        self.log = os.open("log", os.O_RDWR | os.O_CREAT)
        with open("index", "a+") as index:
            index.seek(0)
            self.keys = index.read().split()
        self.end = sum(len(value_of(key)) for key in self.keys)

    def commit(self, key):
        value = value_of(key)
        for start in range(0, len(value), 4096):
            self.end += os.pwrite(self.log, value[start:start + 4096], self.end)
        os.fsync(self.log)
        self.keys.append(key)
        with open("draft", "w") as draft:
            print(*self.keys, file=draft, flush=True)
            os.fsync(draft)
        os.rename("draft", "index")

    def items(self):
        return [(key, os.read(self.log, len(value_of(key)))) for key in self.keys]


def main(kind, directory, name, commits):
    store = {"sqlite": Sqlite, "lmdb": Lmdb, "lockfile": LockFile}[kind](directory)
    for number in range(int(commits)):
        store.commit(f"{name}-{number}")
        print(f"{name}-{number}", flush=True)
    if not int(commits):
        print(*(key for key, value in store.items() if value == value_of(key)))
    sys.stdin.read()


main(*sys.argv[1:])
