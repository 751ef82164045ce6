#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What another client has changed, in the places where a mount's kernel does not ask for it."""
import mmap
import os
import pathlib
import socket
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cache"))
import support
from support import harness

SIZE = 300000       # not a whole number of pages


def sent(fd, offset):
    sender, receiver = socket.socketpair()
    with sender, receiver:
        return receiver.recv(4) if os.sendfile(sender.fileno(), fd, offset, 4) else b""


def follow_open_file(test, volume):
    mine, theirs = volume.mount().path / "f", volume.mount().path / "f"
    theirs.write_bytes(b"A" * SIZE)
    # Python's mmap would call fstat if it came later.
    with open(mine, "rb") as file, mmap.mmap(file.fileno(), 4, prot=mmap.PROT_READ) as mapping:
        def seen():
            return [mapping[:4], *(sent(file.fileno(), at) for at in (0, SIZE - 2, 2 * SIZE - 4))]

        def expect(what, expected):
            harness.wait_for(lambda: seen() == expected, 20)     # less than the periodic check
            test.equal(seen(), expected, what)

        test.equal(seen(), [b"AAAA", b"AAAA", b"AA", b""], "the first contents")
        with open(theirs, "r+b", buffering=0) as writer:
            for data in (b"B" * 4, b"C" * 4):
                os.pwrite(writer.fileno(), data * (SIZE // 2), 0)
                os.fsync(writer.fileno())
                expect("after a rewrite that extends it", [data] * 4)
            writer.truncate(SIZE)
            expect("after a truncation", [b"CCCC", b"CCCC", b"CC", b""])


def sendfile_and_mappings_follow_changes(test, volume):
    follow_open_file(test, volume)


def they_do_so_without_leases(test, volume):
    volume.set("performance.cache-lease", "off")
    follow_open_file(test, volume)


def sendfile_finds_the_end_after_a_truncation(test, volume):
    """The kernel reads ahead with several requests, and believes the first that ends early."""
    mine, theirs = volume.mount().path / "f", volume.mount().path / "f"
    theirs.touch()
    with open(mine, "rb") as file, open(theirs, "r+b", buffering=0) as writer, \
            open(os.devnull, "wb") as sink:
        def has_size(size):
            return os.sendfile(sink.fileno(), file.fileno(), 0, 2 ** 23) == size

        wrong = []
        for turn in range(test.number(check=5, soak=200)):
            os.pwrite(writer.fileno(), b"D" * 2 ** 22, 0)
            os.fsync(writer.fileno())
            harness.wait_for(lambda: has_size(2 ** 22), 20)
            size = test.random.randrange(1, 2 ** 22)
            writer.truncate(size)
            if not harness.wait_for(lambda size=size: has_size(size), 20)[0]:
                wrong.append((turn, size, os.sendfile(sink.fileno(), file.fileno(), 0, 2 ** 23)))
                break
        test.equal(wrong, [], "truncations after which sendfile went beyond the end")


def it_does_so_if_a_recall_overtakes_the_read(test, volume):
    """The kernel then ignores where the READ ends. This recall leaves the attributes unchanged."""
    for key, value in (("delay-gen.enable", "read"), ("delay-gen.delay-percentage", "100"),
                       ("delay-gen.delay-duration", "400000"), ("debug.delay-gen", "locks")):
        volume.set(key, value)
    mine, theirs = volume.mount().path / "f", volume.mount().path / "f"
    theirs.write_bytes(b"A" * SIZE)
    with open(mine, "rb") as file:
        os.truncate(theirs, SIZE - 2)
        time.sleep(3)       # the mount checks the file meanwhile
        recall = threading.Timer(0.1, harness.errno_of,
                                 (os.setxattr, theirs, "user.absent", b"x", os.XATTR_REPLACE))
        recall.start()
        sent(file.fileno(), SIZE - 4)
        recall.join()
        harness.wait_for(lambda: sent(file.fileno(), SIZE - 4) == b"AA", 20)
        test.equal(sent(file.fileno(), SIZE - 4), b"AA", "the last bytes")


def a_moved_directory_can_be_renamed(test, volume):
    mine, theirs = volume.mount(args=["--entry-timeout=0"]).path, volume.mount().path
    for name in "pqr":
        (theirs / name).mkdir()
    for name, target, is_held in (("a", "r", False), ("b", "p", False), ("c", "r", True)):
        (mine / "p" / name).mkdir()
        (mine / "p" / name / "f").write_bytes(b"data")
        held = os.open(mine / "p" / name, os.O_RDONLY) if is_held else None
        (theirs / "p" / name).rename(theirs / "q" / name)
        test.equal(harness.errno_of(os.rename, mine / "q" / name, mine / target / name), 0,
                   f"the rename of {name} into {target}")
        test.equal([(path / target / name / "f").read_bytes() for path in (mine, theirs)],
                   [b"data"] * 2, "its contents")
        if is_held:
            test.equal(os.readlink(f"/proc/self/fd/{held}"), str(mine / target / name),
                       "a descriptor follows it")
            os.close(held)
    (theirs / "r" / "a").rename(theirs / "q" / "a")
    (theirs / "q" / "a" / "f").unlink()
    test.equal(harness.errno_of(os.rename, mine / "p" / "b", mine / "q" / "a"), 0,
               "a rename over a moved directory")


def overlays_stack_twice_without_passthrough(test, volume):
    lower, home = volume.mount(args=["--kernel-passthrough=off"]).path, test.fresh_dir("overlays")
    (lower / "f").write_bytes(b"data")
    for level in "12":
        upper, work, merged = (f"{home}/{name}{level}" for name in ("upper", "work", "merged"))
        test.run(["mkdir", upper, work, merged])
        test.run(["mount", "-t", "overlay", "-o",
                  f"lowerdir={lower},upperdir={upper},workdir={work}", "overlay", merged])
        volume.cleanup.callback(test.run, ["umount", merged])
        lower = merged
    test.equal(test.run(["cat", lower + "/f"]).text, "data", "the file, through both")


def pages_are_dropped_after_a_power_cut(test, volume):
    """It can take back an overwrite and keep the new mtime. A new mount of a brick's directory
    counts as a reboot. The imitation edits stopped bricks, which checksums would call damage."""
    volume.server.try_gluster("volume", "bitrot", volume.name, "disable")
    mine, theirs = volume.mount().path, volume.mount().path
    for name in "open", "closed":
        (theirs / name).write_bytes(b"lost")
    harness.wait_for(lambda: time.time() > (theirs / "closed").stat().st_ctime + 0.1, 20)
    with open(mine / "open", "rb", buffering=0) as file:
        test.equal([file.read(), (mine / "closed").read_bytes()], [b"lost"] * 2, "before the cut")
        volume.server.gluster("volume", "stop", volume.name)
        for brick in volume.bricks:
            for path in pathlib.Path(brick.dir).glob("[oc]*"):
                with open(path, "r+b") as stored:
                    stored.write(b"kept"[:path.stat().st_size])
            brick.server.run(["mount", "--bind", brick.dir, brick.dir])
            volume.cleanup.callback(brick.server.run, ["umount", "-l", brick.dir])
        volume.server.gluster("volume", "start", volume.name)
        harness.wait_for(lambda: not harness.errno_of(os.fsync, file.fileno()), 60)
        test.equal([os.pread(file.fileno(), 4, 0), (mine / "closed").read_bytes()], [b"kept"] * 2,
                   "after a sync, and after an open")


support.main([
    sendfile_and_mappings_follow_changes,
    they_do_so_without_leases,
    sendfile_finds_the_end_after_a_truncation,
    it_does_so_if_a_recall_overtakes_the_read,
    a_moved_directory_can_be_renamed,
    pages_are_dropped_after_a_power_cut,
    overlays_stack_twice_without_passthrough,
], __doc__)
