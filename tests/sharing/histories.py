#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Random operations, each through one of three mounts, give what they give in a local directory.
The mounts take turns without a pause, so each finds its kernel's caches as it has left them."""
import errno
import os
import pathlib
import stat

import workers

NAMES = "abc"
STEPS_MAX = 10


def write(path, _, data):
    path.write_bytes(data)


def append(path, _, data):
    with open(path, "ab") as file:
        file.write(data)


def examine(path, *_):
    found = path.lstat()
    return found.st_mode, stat.S_ISDIR(found.st_mode) or (found.st_size, found.st_nlink)


STEPS = {
    "mkdir": lambda path, *_: path.mkdir(), "rmdir": lambda path, *_: path.rmdir(),
    "write": write, "append": append, "unlink": lambda path, *_: path.unlink(),
    "rename": lambda path, other, _: os.rename(path, other),
    "link": lambda path, other, _: os.link(path, other),
    "chmod": lambda path, _, data: path.chmod(0o700 | len(data) % 8),
    "stat": examine, "read": lambda path, *_: path.read_bytes(),
    "list": lambda path, *_: sorted(os.listdir(path)),
}


def outcome(top, step, names, data):
    try:
        return STEPS[step](*(top / name for name in names), data)
    except OSError as error:
        return errno.errorcode[error.errno]


def any_path(chance, top):
    """One that exists, or a name in a directory."""
    known = sorted(path.relative_to(top) for path in top.rglob("*"))
    if known and chance.random() < 0.5:
        return chance.choice(known)
    parents = [path for path in known if (top / path).is_dir() and len(path.parts) < 3]
    return chance.choice([pathlib.Path(), *parents]) / chance.choice(NAMES)


def history_matches(test, tops, local):
    """One mount fills a new tree. Its kernel keeps names only in directories that no other mount
    has changed, so a long history would test little."""
    chance, history = test.random, []
    for top in tops[0], local:
        for directory in "a", "a/a", "b", "b/b":
            (top / directory).mkdir(parents=True)
            (top / directory / "c").write_text(directory)
    for _ in range(STEPS_MAX):
        step = chance.choice([*STEPS, *["rename"] * len(STEPS)])
        index = chance.choice([0, *range(len(tops))])
        names = any_path(chance, local), any_path(chance, local)
        data = chance.randbytes(chance.randrange(20))
        history.append(f"mount {index}: {step} {names[0]} {names[1]}")
        for call in (step, names), ("stat", names), ("stat", names[::-1]):
            got, expected = (outcome(top, *call, data) for top in (tops[index], local))
            if got != expected:
                return test.check(False, f"{call}: got {got}, expected {expected}, after {history}")
    return True


def three_mounts_act_as_one_directory(test, volume):
    mounts = [volume.mount().path for _ in range(3)]
    local = pathlib.Path(test.fresh_dir("local"))
    test.check(all(history_matches(test, [top / name for top in mounts], local / name)
                   for name in map(str, range(test.number(100, 3000)))), "all histories match")


workers.main([three_mounts_act_as_one_directory], __doc__)
