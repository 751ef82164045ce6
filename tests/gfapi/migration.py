#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A virtual machine moves from one process of QEMU to another while it works: it writes to its disk, which is
a file of a volume, remembers the sums of what it wrote and compares all the time. By libgfapi, and on two
mounts.

    tests/gfapi/migration.py [--ways]

Where QEMU interprets a machine, it can lose changes of memory on the way, whatever the disk. So the machine
moves with a local disk first, in one of WAYS after the other until nothing is lost; the volume is judged in that
one. --ways tries all of them, and no volume."""
import itertools
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import machine
import volumes

LIMIT_S, MOVES, DISK_SIZE = 120, 6, 64 << 20
# Either the machine works on while its memory is copied, and then again what it has changed; or it goes at once,
# and its memory follows as it is needed.
MEMORY_FIRST, MEMORY_LAST = WAYS = "its memory goes first", "its memory comes later"
# No multiple of 64 pages: QEMU 7.2 looks for changes in 64 at once where it can, and then does not notice the
# next change of a page by a machine that it interprets.
MEMORY = "%dK" % (256 * 1024 + 8)
SLOW, FAST = 256 << 10, 128 << 20           # bytes in a second
STANDSTILL_MS = 1000                        # so long it may take to copy the rest
SCRIPT = """
mkfs.ext4 -q /dev/vda && mount -t ext4 /dev/vda /mnt
mkdir /sums /memory
round=0
while ! read -t 0.1 line; do
    file=$((round % 8))
    dd if=/dev/urandom of=/memory/$file bs=64k count=16 2>/dev/null
    dd if=/memory/$file of=/mnt/$file bs=64k conv=fsync 2>/dev/null || say "a write fails"
    (cd /memory; md5sum $file >/sums/$file)
    echo 3 >/proc/sys/vm/drop_caches
    for place in /memory /mnt; do
        (cd $place; md5sum -c /sums/*) >/tmp/compared || { say "$place differs"; cat /tmp/compared; }
    done
    round=$((round + 1))
    echo "round $round"
done
umount /mnt
e2fsck -fn /dev/vda && say "its disk is clean"
"""


def rounds(guest):
    return guest.text().count("\nround ")


def goes_on(test, guest):
    """Two rounds more: one of them began here."""
    wanted = rounds(guest) + 2
    harness.wait_for(lambda: rounds(guest) >= wanted or guest.said() or
                     guest.process.poll() is not None, LIMIT_S)
    test.require(rounds(guest) >= wanted and not guest.said(), "it works: %s" % guest.said())


def answers(guest):
    try:
        return guest.ask("query-status")
    except harness.Failed:
        return None


def copy_at(source, speed):
    source.ask("migrate-set-parameters", **{"max-bandwidth": speed, "downtime-limit": STANDSTILL_MS})


def move(test, way, source, target):
    door = "unix:%s/door" % test.fresh_dir("door")
    test.require(harness.wait_for(lambda: answers(target), LIMIT_S)[0], "the next process waits for it")
    for one in source, target:
        one.ask("migrate-set-capabilities",
                capabilities=[{"capability": "postcopy-ram", "state": way == MEMORY_LAST}])
    target.ask("migrate-incoming", uri=door)
    copy_at(source, SLOW)
    if way == MEMORY_LAST:
        source.ask("stop")                  # some is copied before it goes: that must not change any more
        source.ask("migrate", uri=door)
        source.ask("migrate-start-postcopy")
    else:
        source.ask("migrate", uri=door)
        goes_on(test, source)
        test.require(source.ask("query-migrate")["status"] == "active", "its memory is still being copied")
        copy_at(source, FAST)
    harness.wait_for(lambda: source.ask("query-migrate")["status"] in ("completed", "failed"), LIMIT_S)
    status = source.ask("query-migrate")
    test.require(status["status"] == "completed", "it moves: %s" % status)
    source.ask("quit")
    test.require(source.await_end(LIMIT_S), "the process that it left ends")


def live(test, way, boots, disks, moves, look=lambda number: None):
    """The machine's life, on one path to its disk after the other."""
    drives = [boots + machine.drive(disk, "raw", "none") for disk in disks]
    guests = [machine.Guest(test, drives[0], memory=MEMORY)]
    try:
        for number in range(moves):
            goes_on(test, guests[-1])
            look(number)
            guests.append(machine.Guest(test, drives[(number + 1) % 2] + ["-incoming", "defer"],
                                        guests[0].console, MEMORY))
            move(test, way, *guests[-2:])
        goes_on(test, guests[-1])
        look(moves)
        guests[-1].type("enough")
        test.require(guests[-1].await_end(LIMIT_S), "the machine ends by itself")
        test.require(guests[0].said() == ["its disk is clean"], "what it found: %s" % guests[0].said())
    except harness.Failed:
        print(guests[0].text()[-3000:])
        raise
    finally:
        for guest in guests:
            guest.await_end(0)


def ways_that_work(test, boots):
    """Those in which a machine with a local disk loses nothing."""
    disk = test.fresh_dir("local") + "/disk"
    for way in WAYS:
        with open(disk, "wb") as out:
            out.truncate(DISK_SIZE)
        try:
            live(test, way, boots, [disk, disk], 2)
        except harness.Failed as loss:
            print("  %s: QEMU loses something: %s" % (way, loss), flush=True)
        else:
            print("  %s: nothing is lost" % way, flush=True)
            yield way


def mounted(test):
    """The disk's paths on two mounts, as two hosts have it."""
    paths = []
    for number in range(2):
        folder = test.fresh_dir("host%d" % number)
        test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
                  "--volfile-id=/test", folder])
        paths.append(folder + "/mounted")
    return paths


def story(test):
    if not machine.can_run(test):
        return
    boots, found = machine.Root(test, machine.DISKS, ["mkfs.ext4", "e2fsck"], SCRIPT).boots(), []
    with test.step("with a local disk", limit=8 * LIMIT_S):
        found = list(itertools.islice(ways_that_work(test, boots), len(WAYS) if test.args.ways else 1))
        test.require(found, "QEMU moves a machine that works")
    if test.args.ways or not found:
        return
    with test.step("a volume", limit=120):
        volumes.start(test, "ours", "test")
        disk, paths = volumes.url("test", "disk"), mounted(test)
        for path in (disk, paths[0]):
            test.run(["qemu-img", "create", "-q", "-f", "raw", path, str(DISK_SIZE)],
                     env=volumes.environment())

    def refused(number):
        """Whoever else wants to write, on either mount."""
        said = test.run(["qemu-io", "-f", "raw", "-c", "write 0 512", paths[number % 2]], ok=None)
        test.check(said.status != 0 and "lock" in said.text, "a second writer: " + said.text)

    moves = test.number(2, MOVES)
    with test.step("by libgfapi", limit=20 * LIMIT_S):
        live(test, found[0], boots, [disk, disk], moves)
    with test.step("on two mounts", limit=20 * LIMIT_S):
        live(test, found[0], boots, paths, moves, refused)
    for path in paths:
        test.run(["umount", os.path.dirname(path)])


def add_arguments(parser):
    parser.add_argument("--ways", action="store_true", help="try all ways to move a machine, with a local disk")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
