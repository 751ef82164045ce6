#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A comparison misses no difference, and neither holds nor stalls without a cause."""
import os
import pathlib
import struct
import threading

from pairs import two_sites
import backups
import clinic as clinics
import harness
from unseen_losses import MIB, ONE_BRICK, bare_pair, compare_all, disk_copy, is_held, small_disk

TIMES = "trusted.glusterfs.mdata"
CTIME_OFFSET = 9


def a_rollback_is_followed_though_no_time_shows_it(test, clinic):
    disk = small_disk(clinic)
    pair = bare_pair(clinic, "back", ONE_BRICK, None, [disk.brick("back")])
    near, far = pathlib.Path(pair.near, "file"), pathlib.Path(pair.far_bricks[0].dir, "file")
    near.write_text("old")
    os.setxattr(near, "user.key", b"old")
    pair.session.start().checkpoint()
    times = bytearray(os.getxattr(pair.bricks[0].dir + "/file", TIMES))
    struct.pack_into(">Q", times, CTIME_OFFSET, int(near.stat().st_ctime) - 3600)
    os.setxattr(pair.bricks[0].dir + "/file", TIMES, times)
    disk_copy(pair, disk, disk.image, disk.image + ".old")
    near = pathlib.Path(pair.near, "file")
    before = near.stat()
    near.write_text("new")
    os.setxattr(near, "user.key", b"new")
    os.utime(near, ns=(before.st_atime_ns, before.st_mtime_ns))
    backups.next_second()
    pair.check("before the rollback")
    disk_copy(pair, disk, disk.image + ".old", disk.image)
    pair.session.checkpoint()
    test.equal((far.read_text(), os.getxattr(far, "user.key")), ("old", b"old"), "after it")
    pair.end()


def a_power_cut_undoes_no_deletion_that_has_arrived(test, clinic):
    disk = small_disk(clinic)
    pair = bare_pair(clinic, "cut", ONE_BRICK, None, [disk.brick("cut")])
    harness.write_text(pair.near + "/file", "data")
    pair.session.start().checkpoint()
    test.run(["sync", "-f", disk.dir])
    os.unlink(pair.near + "/file")
    test.await_true(lambda: not os.path.exists(pair.far_bricks[0].dir + "/file"),
                    "the deletion arrives")
    disk.shut_down(commits_journal=False)
    pair.bricks[0].kill()
    disk.remount()
    test.check(not os.path.exists(pair.bricks[0].dir + "/file"), "the primary lacks it too")
    clinic.here.gluster("volume", "start", "cut", "force")
    pair.end()


def an_image_that_is_rewritten_during_a_comparison_holds_nothing(test, clinic):
    pair = bare_pair(clinic, "anew", ONE_BRICK, backups.SHARDED)
    done = threading.Event()

    def rewrite():
        with open(pair.near + "/image", "wb", buffering=0) as file:
            file.truncate(16 << 30)
            for block in range(100):
                os.pwrite(file.fileno(), pair.random.randbytes(4096), block * 4 * MIB)
                done.wait(0.04)

    done.set()
    rewrite()
    pair.session.start().checkpoint()
    done.clear()
    for _ in range(2):
        writer = threading.Thread(target=rewrite)
        writer.start()
        compare_all(pair)
        writer.join()
        pair.session.checkpoint()
    test.check(not is_held(pair), "nothing is held")
    pair.end()


def a_sparse_file_that_grows_by_terabytes_delays_nothing(test, clinic):
    """A request for each absent block would outlast the checkpoint's patience."""
    pair = bare_pair(clinic, "grown")
    for key, value in backups.SHARDED.items():
        pair.site.server.gluster("volume", "set", "grown2", key, value)
    pair.remount()
    pathlib.Path(pair.near, "image").write_bytes(pair.random.randbytes(MIB))
    pair.session.start().checkpoint()
    os.truncate(pair.near + "/image", 15 << 40)
    harness.write_text(pair.near + "/other", "data")
    pair.session.checkpoint()
    test.equal([os.stat(f"{pair.far}/{name}").st_size for name in ("image", "other")],
               [15 << 40, 4], "the sizes")
    pair.end()


def story(test):
    clinic = two_sites(test)
    clinic.run_cases([a_rollback_is_followed_though_no_time_shows_it,
                      a_power_cut_undoes_no_deletion_that_has_arrived,
                      an_image_that_is_rewritten_during_a_comparison_holds_nothing,
                      a_sparse_file_that_grows_by_terabytes_delays_nothing])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
