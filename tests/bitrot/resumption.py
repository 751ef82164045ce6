#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The first signing and a scrub show the time left, and go on where a kill has stopped them."""
import glob
import os
import signal
import struct
import time

import rot

import clinic as clinics
import harness

FILES = 1000


def gfid_of(path):
    return os.getxattr(path, "trusted.gfid")


def is_signed(path):
    return rot.ANCHOR in os.listxattr(path)


def saved(brick):
    """The scrubbed files, and the first two bytes of the gfid at which the signing goes on."""
    data = rot.read(glob.glob(brick.dir + "/.glusterfs/mortar/*/progress")[0])
    return struct.unpack_from(">Q", data, 24)[0], data[102:104]


def freeze_when(brick, is_due):
    """The brick runs in short slices, so that it cannot finish unseen."""
    pid, = brick.server.pids(brick.dir)
    os.kill(pid, signal.SIGSTOP)
    while not is_due():
        os.kill(pid, signal.SIGCONT)
        time.sleep(0.005)
        os.kill(pid, signal.SIGSTOP)


def signing_resumes(test, volume, paths):
    brick = volume.bricks[0]
    volume.gluster("bitrot", "enable")
    test.await_true(lambda: is_signed(paths[FILES // 20]), "the signing begins")
    status = volume.status()
    test.timed("Estimated time left" in status and "unsigned files: " in status, status)
    freeze_when(brick, lambda: is_signed(paths[2 * FILES // 3]))
    position = saved(brick)[1]
    repeated = sum(is_signed(path) and gfid_of(path) >= position for path in paths)
    test.check(repeated < FILES / 10, f"{repeated} signed files lie beyond the saved position")
    os.removexattr(paths[0], rot.ANCHOR)     # as if it had been in the signer's queue
    brick.kill()
    test.await_true(lambda: is_signed(paths[0]), "it comes back to the first file")
    test.check(all(map(is_signed, paths)), "only after the rest")
    volume.await_signed()


def a_scrub_resumes(test, volume, paths):
    """Rot shows how far it has come, and which files it reads again."""
    brick, kill_at = volume.bricks[0], 2 * FILES // 3
    rot.flip(paths[kill_at], 0)
    volume.gluster("bitrot", "scrub", "ondemand")
    freeze_when(brick, lambda: glob.glob(brick.dir + "/.glusterfs/mortar/*/bad/*"))
    print(f"  killed after {kill_at} files or more, saved after {saved(brick)[0]}")
    rot.flip(paths[kill_at - FILES // 10], 0)
    brick.kill()
    test.await_true(lambda: volume.count("Number of Scrubbed files") == FILES, "the scrub ends")
    test.equal(volume.count("Error count"), 1, "it has not gone back by a tenth")


def a_scrub_that_has_just_been_requested_resumes(test, volume, paths):
    pid, = volume.bricks[0].server.pids(volume.bricks[0].dir)
    rot.flip(paths[-1], 0)
    test.await_true(lambda: "(Idle)" in volume.status(), "the former scrub has ended")
    volume.gluster("bitrot", "scrub", "ondemand")
    os.kill(pid, signal.SIGKILL)
    test.await_true(lambda: volume.count("Error count") == 3, "it finds all damaged files")


def main(test):
    volume = rot.Volume(clinics.Clinic(test, 1), "v", "distribute 1")
    for number in range(FILES):
        harness.write_text(f"{volume.root}/{number}", "data")
    paths = sorted(glob.glob(volume.bricks[0].dir + "/*"), key=gfid_of)
    for case in (signing_resumes, a_scrub_resumes, a_scrub_that_has_just_been_requested_resumes):
        with test.step(case.__name__.replace("_", " "), limit=300):
            case(test, volume, paths)


if __name__ == "__main__":
    harness.main(main, __doc__)
