#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""--dump-fuse: all that kernel and mount tell each other stands in a file, of our mount as of a genuine
one; and a file that cannot grow does not end the mount."""
import mmap
import os
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness

MARK = b"GLUSTER\xf5"
FORGET, READ, WRITE, INIT, INTERRUPT, BATCH_FORGET = 2, 15, 16, 26, 36, 42
DATA = bytes(range(256)) * 400                          # more than a page, and more than one piece


def records(data):
    """(direction, seconds, message) of each; every part begins with its own length."""
    found, at = [], 0
    while at < len(data):
        direction, count = struct.unpack_from("<cI", data, at)
        at += 5
        parts = []
        for _ in range(count):
            size, = struct.unpack_from("<I", data, at)
            parts.append(data[at + 4:at + size])
            at += size
        seconds, nanoseconds = struct.unpack("<QI", parts[0])
        if count != 3 or parts[1] != MARK or nanoseconds >= 10 ** 9 or at > len(data):
            raise harness.Failed("no record before byte %d" % at)
        found.append((direction, seconds, parts[2]))
    return found


def told(test, kind, path):
    """What the file must have after DATA was written and read."""
    requests, answers = {}, {}
    with open(path, "rb") as file:
        data = file.read()
    if kind == "genuine":       # it may exit in the middle of a record: drop what follows the read
        data = data[:data.rindex(DATA) + len(DATA)]
    for direction, _, message in records(data):
        word, unique = struct.unpack_from("<iQ", message)
        if direction == b"R":
            requests[unique] = (word, message[12:])
        elif unique:                                    # 0: a notification
            answers[unique] = (word, message[12:])
    test.equal(requests[min(requests)][0], INIT, kind + ": it begins with INIT")
    silent = {word for unique, (word, _) in requests.items() if unique not in answers}
    if kind == "ours":          # GlusterFS may record any reply in the part that was dropped
        test.check(silent <= {FORGET, BATCH_FORGET, INTERRUPT}, "%s: all others are answered: %s"
                   % (kind, silent))
    test.equal(set(answers) - set(requests), set(), kind + ": no answer without a request")
    requests = {unique: one for unique, one in requests.items()
                if kind != "ours" or one[1][7] >> 6 != 3}   # without the node IDs of the sync bell
    written = b"".join(body[-struct.unpack_from("<I", body, 40)[0]:]
                       for word, body in requests.values() if word == WRITE)
    read = b"".join(answers[unique][1] for unique, (word, _) in requests.items() if word == READ)
    test.check(written == DATA, kind + ": the data of writes")
    test.check(read == DATA, kind + ": the data of reads")


def a_copy(test, brick, kind):
    path = test.fresh_dir("dump") + "/fuse"
    harness.write_text(path, "of yesterday")
    mount = test.mount(kind, brick, extra_args=["--dump-fuse=" + path], name=kind)
    with open(mount.dir + "/" + kind, "wb") as file:
        file.write(DATA)
    fd = os.open(mount.dir + "/" + kind, os.O_RDONLY | os.O_DIRECT)     # past the page cache
    area = mmap.mmap(-1, 1 << 20)
    test.equal(os.readv(fd, [area]), len(DATA), kind + ": read")
    os.close(fd)
    mount.umount()
    test.equal(os.stat(path).st_mode & 0o777, 0o600, kind + ": who may read it")
    told(test, kind, path)


def no_room(test, brick):
    small = test.fresh_dir("small")
    test.run(["mount", "-t", "tmpfs", "-o", "size=64k", "small", small])
    mount = test.mount("ours", brick, extra_args=["--dump-fuse=" + small + "/fuse"])
    for _ in range(2):
        with open(mount.dir + "/large", "wb") as file:
            file.write(DATA)
    test.check(mount.has_logged("/fuse; the mount continues"), "the log says it")
    with open(mount.log, encoding="utf-8") as log:
        test.equal(log.read().count("/fuse; the mount continues"), 1, "the log says it once")
    mount.umount()
    test.run(["umount", small])


def story(test):
    brick = test.brick("ours")
    for kind in ("genuine", "ours"):
        with test.step(kind, limit=120):
            a_copy(test, brick, kind)
    with test.step("a full disk", limit=120):
        no_room(test, brick)


harness.main(story, __doc__)
