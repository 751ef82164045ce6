# SPDX-License-Identifier: LGPL-2.1-or-later
"""Rounds with the trash: the disks are nearly full, and clients keep writing and deleting."""
import contextlib
import os
import pathlib

import workloads

MIB = 1 << 20
TAKEN_PERCENT = 93
FILE_MIB = 2


class Discards(workloads.Workload):
    """Makes the trash expire under the other workloads. It is idle in other rounds."""
    name = "discards"

    def step(self):
        if not os.path.exists(f"{self.recorder.folder}/{self.name}"):
            return
        path = f"{self.name}/{next(self.values)}"
        with self.operation("write", path=path) as op:
            with self.access.opened(path, os.O_RDWR | os.O_CREAT | os.O_EXCL) as file:
                for offset in range(0, FILE_MIB * MIB, MIB // 4):
                    self.access.pwrite(file, b"d" * (MIB // 4), offset)
            op.done = True
        with self.operation("remove", path=path) as op, contextlib.suppress(FileNotFoundError):
            self.access.unlink(path)
            op.done = True

    def survey(self):
        """`check_trash` does that, on full disks."""

    @classmethod
    def check(cls, ops):
        if ops and not any(op.kind == "write" and op.done for op in ops):
            yield "no file was written"


def ballasts(round_):
    return [pathlib.Path(disk.dir, round_.volume, "ballast")
            for disk in round_.machines.disks.values() if "trash" in round_.kind]


def fill_disks(round_):
    for ballast in ballasts(round_):
        assert ballast.parents[1].is_mount()
        pathlib.Path(round_.dir, Discards.name).touch()
        space = os.statvfs(ballast.parent)
        blocks = space.f_bavail - space.f_blocks * (100 - TAKEN_PERCENT) // 100
        with ballast.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, blocks * space.f_frsize)
            os.fsync(file.fileno())


def free_disks(round_):
    """Former bricks and snapshots may have taken the space that heal needs."""
    for ballast in ballasts(round_):
        ballast.unlink()


def check_trash(round_):
    """Twice the free space is written without an error, and the last deletion comes back."""
    if not ballasts(round_):
        return
    fill_disks(round_)
    top, data = round_.clients[-1].mount.dir, os.urandom(FILE_MIB * MIB)
    space = os.statvfs(top)
    for number in range(2 * space.f_bavail * space.f_frsize // len(data)):
        path = pathlib.Path(top, f"last{number}")
        path.write_bytes(data)
        path.unlink()
    round_.test.check(round_.command("trash", "restore", "/" + path.name)
                      and path.read_bytes() == data, "the newest deletion is restored")
