#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mounts that change the same names wait for an entry's expiry at most once."""
import contextlib
import errno
import os
import random
import time

import workers


def replace_in_place(top, number, _):
    (top / f"new{number}").write_bytes(b"x" * 3000)
    (top / f"new{number}").replace(top / "cache")


def replace_from_a_private_directory(top, number, _):
    (top / f"own{number}").mkdir(exist_ok=True)
    (top / f"own{number}/new").write_bytes(b"x")
    (top / f"own{number}/new").replace(top / "shared/cache")


def replace_from_new_directories(top, number, round_):
    directory = top / f"own{number}/{round_}"
    directory.mkdir(parents=True)
    (directory / "new").write_bytes(b"x")
    (directory / "new").replace(top / "shared/cache")


def mix_in_new_directories(top, number, _):
    """All processes move on to the next directory at the same time."""
    directory = top / f"shared/{int(time.monotonic() * 4)}"
    directory.mkdir(exist_ok=True)
    one, other = (directory / name for name in random.sample("abc", 2))
    with contextlib.suppress(FileNotFoundError, FileExistsError):
        random.choice([lambda: one.write_bytes(b"x"), one.unlink, one.stat,
                       lambda: one.replace(other), lambda: os.link(one, other),
                       lambda: os.listdir(directory)])()


def make_and_remove_directories(top, *_):
    directory, other = (top / name for name in random.sample("abc", 2))
    try:
        random.choice([directory.mkdir, directory.rmdir, lambda: directory.rename(other),
                       lambda: ((directory / "x").write_bytes(b""), (directory / "x").unlink())])()
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.EEXIST, errno.ENOTEMPTY):
            raise


def case_of(step):
    def case(test, volume):
        mounts = [volume.mount(), volume.mount()]
        (mounts[0].path / "shared").mkdir()
        errors = workers.together([(step, mount.path) for mount in mounts * 2], test.number(4, 30))
        test.equal(errors, [set()] * 4, "errors")
        stalls = [workers.dumped(mount, "name_stalls") for mount in mounts]
        test.check(all(counts in ([0], [1]) for counts in stalls),
                   f"each mount has waited at most once: {stalls}")
    case.__name__ = step.__name__
    return case


workers.main([case_of(step) for step in (replace_in_place, replace_from_a_private_directory,
                                         replace_from_new_directories, mix_in_new_directories,
                                         make_and_remove_directories)], __doc__)
