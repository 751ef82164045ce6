# SPDX-License-Identifier: LGPL-2.1-or-later
"""One user of a spool directory or a cache: shared_directories.py spool|cache COUNT DIRECTORY."""
import contextlib
import errno
import os
import pathlib
import random
import sys


def claim_jobs():
    for name in os.listdir("queue"):
        active = pathlib.Path("active", f"{name}.{os.getpid()}")
        try:
            os.rename("queue/" + name, active)
        except FileNotFoundError:       # another worker has it
            continue
        with open(f"done/{os.getpid()}", "ab") as log:
            log.write(active.read_bytes())
        active.unlink()


def spool(number):
    job = pathlib.Path("tmp", f"{os.getpid()}-{number}")
    job.write_text(job.name + "\n")
    os.link(job, "queue/" + job.name)
    job.unlink()
    claim_jobs()


def cache(number):
    key = random.randrange(6)
    entry, content = pathlib.Path("cache", str(key % 3), str(key)), str(key) * 3000
    with contextlib.suppress(FileNotFoundError):
        assert entry.read_text() == content
    new = pathlib.Path("cache", f"new.{os.getpid()}")
    new.write_text(content)
    with contextlib.suppress(FileExistsError):
        entry.parent.mkdir()
    with contextlib.suppress(FileNotFoundError):    # its directory has been pruned
        new.replace(entry)
        if number % 4 == 0:
            entry.unlink()
            try:
                entry.parent.rmdir()
            except OSError as error:
                if error.errno != errno.ENOTEMPTY:
                    raise


os.chdir(sys.argv[3])
for step in range(int(sys.argv[2])):
    {"spool": spool, "cache": cache}[sys.argv[1]](step)
