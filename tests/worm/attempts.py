# SPDX-License-Identifier: LGPL-2.1-or-later
"""Every way to change a file, for the tests of flags and retention."""
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [HERE + "/../lib", HERE + "/../trash", HERE + "/../gfapi"]
import bins
import harness
import healing

ON = {"features.trash": "off", "features.immutable-files": "on"}
RETAINING = {"features.worm-file-level": "on", "features.default-retention-period": "3600",
             "features.auto-commit-period": "3600"}


def volume(pool, name, volume_type, options, **more):
    return bins.Volume(pool, name, volume_type, ON | options, **more)


def replace(path, spare):
    """Sources of several names lie on several subvolumes."""
    healing.write(path + spare, b"other")
    try:
        os.rename(path + spare, path)
    finally:
        os.unlink(path + spare)


CHANGES = {
    "open": lambda path: os.close(os.open(path, os.O_WRONLY)),
    "create": lambda path: os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)),
    "truncate": lambda path: os.truncate(path, 1),
    "chmod": lambda path: os.chmod(path, 0o777),
    "chown": lambda path: os.chown(path, 5, 5),
    "utime": lambda path: os.utime(path, (1, 1)),
    "setxattr": lambda path: os.setxattr(path, "user.new", b"1"),
    "removexattr": lambda path: os.removexattr(path, "user.old"),
    "link": lambda path: os.link(path, path + ".link"),
    "rename": lambda path: os.rename(path, path + ".moved"),
    **{"replace " + name: lambda path, name=name: replace(path, name) for name in "xyz"},
    "unlink": os.unlink,
}


def make(path):
    healing.write(path, b"precious")
    os.setxattr(path, "user.old", b"1")


def check_refused(test, path, expected):
    before = healing.read(path)
    results = {name: harness.errno_of(change, path) for name, change in CHANGES.items()}
    test.equal({name: got for name, got in results.items() if got != expected}, {},
               f"changes of {os.path.basename(path)} that are not refused")
    test.check(healing.read(path) == before, "its data is unchanged")


def await_healed(v):
    v.test.await_true(lambda: v.command("heal", "info").count("entries: 0\n") == len(v.bricks),
                      "nothing needs healing", limit_s=60, pause_s=1)
