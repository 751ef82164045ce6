#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A lease that keeps being recalled is withheld. Nothing becomes stale, and caching resumes."""
import mmap
import os
import time

import support
from support import harness

CHANGES = 100


def rewrite(fd, first=0):
    for number in range(first, first + CHANGES):
        os.pwrite(fd, b"%4d" % number, 0)
        time.sleep(0.02)


def shared_file(volume):
    writer, reader = volume.mount(), volume.mount()
    fd = os.open(writer.path / "f", os.O_CREAT | os.O_WRONLY | os.O_DSYNC)
    volume.cleanup.callback(os.close, fd)
    os.write(fd, b"none")
    return fd, reader, volume.cleanup.enter_context(open(reader.path / "f", "rb", buffering=0))


def an_idle_opener_gets_few_recalls(test, volume):
    fd, reader, file = shared_file(volume)
    rewrite(fd)
    recalls = support.counter(reader, "cache-recalls") / len(volume.bricks)
    test.check(0 < recalls < CHANGES / 4, f"{recalls} recalls for {CHANGES} changes")
    test.equal(file.read(), b"  99", "the contents")


def reads_and_mappings_follow_without_the_lease(test, volume):
    fd, _, file = shared_file(volume)
    with mmap.mmap(file.fileno(), 4, prot=mmap.PROT_READ) as mapping:
        rewrite(fd)
        began = time.monotonic()
        for data in (b"%4d" % number for number in range(30)):
            os.pwrite(fd, data, 0)
            test.require(harness.wait_for(lambda data=data: mapping[:] == data, 20)[0], "mapping")
        test.timed(time.monotonic() - began < 10, "it does not wait for the periodic check")
    for number in range(CHANGES):
        os.pwrite(fd, b"%4d" % number, 4 * number)
        test.equal(os.pread(file.fileno(), 9, 4 * number), b"%4d" % number, "the end of the file")


def sendfile_sees_growth_after_a_write_of_its_own_mount(test, volume):
    fd, reader, file = shared_file(volume)
    with open(os.devnull, "wb") as sink, open(reader.path / "f", "r+b", buffering=0) as own:
        for end in 10000, 20000, 30000:
            rewrite(fd)
            own.write(b"mine")
            os.pwrite(fd, b"x", end)
            began = time.monotonic()
            test.await_true(lambda end=end: os.sendfile(sink.fileno(), file.fileno(), end, 1),
                            "the new byte is sent")
            test.timed(time.monotonic() - began < 2.3, "at the next periodic check")


def a_busy_reader_gets_the_lease(test, volume):
    fd, reader, file = shared_file(volume)
    rewrite(fd)
    before = support.counter(reader, "cache-misses")
    for _ in range(1000):
        os.fstat(file.fileno())
    misses = (support.counter(reader, "cache-misses") - before) / len(volume.bricks)
    test.check(misses < 50, f"{misses} requests for 1000 calls")


def names_stay_current_in_a_busy_directory(test, volume):
    mounts = [volume.mount().path for _ in range(3)]
    for name in "busy", "quiet":
        (mounts[0] / name).mkdir()
    for turn in range(CHANGES):
        mine, theirs = test.random.sample(mounts, 2)
        draft = mine / test.random.choice(["busy"] * 9 + ["quiet"]) / "draft"
        draft.write_text(str(turn))
        draft.rename(mine / "busy/f")
        test.equal((theirs / "busy/f").read_text(), str(turn), "the new file")
        (theirs / "busy/f").unlink()
        test.equal(((mine / "busy/f").exists(), os.listdir(mine / "busy")), (False, []), "removed")


if __name__ == "__main__":
    support.main([an_idle_opener_gets_few_recalls, reads_and_mappings_follow_without_the_lease,
                  sendfile_sees_growth_after_a_write_of_its_own_mount,
                  a_busy_reader_gets_the_lease, names_stay_current_in_a_busy_directory], __doc__)
