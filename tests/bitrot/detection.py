#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Without replicas, a bad block gives EIO and is listed. Nothing else is ever called bad."""
import errno
import os
import re
import shutil

import rot
from rot import BLOCK, PAGE, flip, read, write

import clinic as clinics
import harness
import power

STATUS = r"""
Volume name : c

State of scrub: Active \(Idle\)

Scrub impact: normal

Scrub frequency: daily

Bitrot error log location: \S+

Scrubber error log location: \S+


={57}

Node: localhost

Number of Scrubbed files: 1

Number of Skipped files: 0

Last completed scrub time: \d{4}-\d\d-\d\d \d\d:\d\d:\d\d

Duration of last scrub \(D:M:H:M:S\): 0:0:0:\d+

Error count: 0

={57}

"""


def is_eio(*args):
    return harness.errno_of(read, *args) == errno.EIO


def commands_answer_like_glusterfs(test, clinic):
    volume = rot.Volume(clinic, "c", "distribute 1")
    write(volume.root + "/file", b"data")
    done, failed = "volume bitrot: ", "Bitrot command failed : "
    for words, text in [
            ("scrub status", failed + "Bitrot is not enabled on volume c"),
            ("enable", done + "success bitrot enabled for volume c"),
            ("enable", failed + "Bitrot is already enabled"),
            ("scrub-throttle normal",
             done + "scrub-throttle is set to normal successfully for volume c"),
            ("scrub-frequency daily",
             done + "scrub-frequency is set to daily successfully for volume c"),
            ("signing-time 1", done + "success"),
            ("signing-time 99999999999", failed + "The value must be from 1 to 2147483647"),
            ("signer-threads 2", done + "success"),
            ("scrub pause", done + "scrubber paused for volume c"),
            ("scrub pause", failed + "Scrub is already paused for volume c"),
            ("scrub ondemand", failed + "Scrubber is paused for volume c. Resume it first"),
            ("scrub resume", done + "scrubber resumed for volume c")]:
        result = clinic.here.try_gluster("volume", "bitrot", "c", *words.split())
        test.equal((harness.ROUTINE_NOTE.sub("", result.text).strip(), result.status),
                   (text, int(text.startswith(failed))), words)
    volume.await_signed()
    volume.scrub()
    test.check(re.fullmatch(STATUS, volume.status()), volume.status())
    test.equal([name for name in os.listxattr(volume.root + "/file") if "bit-rot" in name], [],
               "clients do not see the checksums")
    volume.gluster("bitrot", "disable")
    write(volume.root + "/file", b"changed while it was off")
    volume.enable().await_signed()
    volume.scrub()
    test.equal(volume.count("Error count"), 0, "earlier checksums do not count")
    volume.delete()


def only_the_bad_block_fails(test, clinic):
    volume = rot.Volume(clinic, "d", "distribute 1").enable()
    files = volume.put(large=5 * BLOCK + 99, small=1000, cut=3 * BLOCK, cold=2 * BLOCK, gone=9)
    large, brick = volume.root + "/large", volume.bricks[0].dir
    for offset, size in (1, 10), (BLOCK - 1, 2), (3, 4 * BLOCK), (5 * BLOCK, 4096), (9 * BLOCK, 1):
        test.equal(read(large, offset, size), files["large"][offset:offset + size], "a good read")
    for name, offset in ("large", 2 * BLOCK + 7), ("small", 999), ("cold", BLOCK), ("gone", 0):
        flip(f"{brick}/{name}", offset)
    os.truncate(brick + "/cut", 2 * BLOCK + 5)
    test.check(is_eio(large, 2 * BLOCK + PAGE - 1, 1) and is_eio(volume.root + "/small"), "EIO")
    test.equal(read(large, 2 * BLOCK + PAGE), files["large"][2 * BLOCK + PAGE:], "its neighbours")
    test.equal(harness.errno_of(shutil.copyfile, large, large + ".copy"), errno.EIO, "a copy")
    with open(large, "rb") as source, open(large + ".copy", "wb") as target:
        test.equal(harness.errno_of(os.copy_file_range, source.fileno(), target.fileno(), BLOCK,
                                    2 * BLOCK), errno.EIO, "a copy on the brick")
    volume.scrub()
    volume.bricks[0].kill()
    finding = clinic.see("BITROT_DAMAGE", "critical", text="5 files")
    test.check("no other copy" in finding["advice"], finding["advice"])
    test.equal(sorted(re.findall(r"==> BRICK: (\S+)\n path: /(\w+)", clinic.run_fix(finding))),
               [(brick, name) for name in sorted(files)], "the list, also after a restart")

    write(large, b"a part", 2 * BLOCK)
    volume.await_signed()
    test.check(is_eio(large, 2 * BLOCK, 1), "a partial write leaves it bad")
    write(large, bytes(PAGE), 2 * BLOCK)
    test.equal(read(large, 2 * BLOCK, PAGE), bytes(PAGE), "a whole write replaces it")
    with open(volume.root + "/small", "wb") as file:
        file.write(b"restored")
    os.truncate(volume.root + "/cut", BLOCK)
    os.unlink(volume.root + "/gone")
    flip(brick + "/cold", BLOCK)
    test.equal(read(volume.root + "/cold"), files["cold"], "the disk has recovered")
    clinic.await_gone(finding)

    volume.await_signed()
    flip(brick + "/large", 100)
    write(large, b"beside", 500)
    volume.await_signed()
    test.check(is_eio(large, 0, 1), "rot is not signed with a later write")
    volume.delete()


def a_lost_write_is_noticed_at_once(test, clinic):
    volume = rot.Volume(clinic, "i", "distribute 1").enable()
    volume.gluster("bitrot", "signing-time", "600")
    for name, size in ("image", 40 * BLOCK), ("small", 3 * PAGE):
        old = volume.random.randbytes(size)
        write(f"{volume.root}/{name}", old)
        write(f"{volume.root}/{name}", b"n" * PAGE, PAGE)
        write(f"{volume.bricks[0].dir}/{name}", old[PAGE:2 * PAGE], PAGE)
        test.check(is_eio(f"{volume.root}/{name}", PAGE, 1), name)
    volume.delete()


def writes_and_crashes_cause_no_report(test, clinic):
    disk = power.Disk(clinic.pool[2], 300)
    volume = rot.Volume(clinic, "w", "distribute 1", bricks=[disk.brick("b")]).enable()
    choice = volume.random
    names = list(volume.put(a=900, b=BLOCK, c=3 * BLOCK + 5, d=40 * BLOCK))

    def append(fd, data, _):
        with open(f"/proc/self/fd/{fd}", "ab") as file:
            file.write(data)

    def copy(fd, data, offset):
        with open(volume.root + "/d", "rb") as source:
            harness.errno_of(os.copy_file_range, source.fileno(), fd, len(data), 0, offset)

    def empty(fd, data, offset):
        offset, size = choice.choice([(offset, len(data)), (offset % BLOCK, 35 * BLOCK)])
        test.run(["fallocate", choice.choice(["-p", "-z"]), "-o", str(offset), "-l", str(size),
                  f"/proc/{os.getpid()}/fd/{fd}"], ok=None)

    actions = [os.pwrite, os.pwrite, append, copy, lambda fd, _, offset: os.ftruncate(fd, offset),
               lambda fd, data, offset: os.posix_fallocate(fd, offset, len(data)),
               empty]
    for number in range(test.number(3, 40)):
        test.run(["sync", "-f", disk.dir])
        for _ in range(12):
            with open(f"{volume.root}/{choice.choice(names)}", "r+b", buffering=0) as file:
                size = os.fstat(file.fileno()).st_size
                choice.choice(actions)(file.fileno(), choice.randbytes(choice.choice([9, BLOCK])),
                                       choice.randrange(size + 5000))
        if number % 3 == 1:
            volume.await_signed()
        if number % 3 == 2:
            volume.bricks[0].kill()
        else:
            power.cut([disk], [disk] * choice.randrange(2))
            power.restore([disk])
        volume.await_true(lambda: not harness.errno_of(os.listdir, volume.root), "it is back")
        volume.await_signed()
        volume.scrub()
        test.equal(volume.count("Error count"), 0, "damaged files")
    flip(disk.dir + "/b/d", 0)
    volume.scrub()
    test.equal(volume.count("Error count"), 1, "and they are signed again")
    volume.delete()


def a_scrub_goes_on_after_a_restart(test, clinic):
    volume = rot.Volume(clinic, "s", "distribute 1").enable()
    volume.put(**{f"f{number}": 99 for number in range(50)})
    with open(volume.root + "/long", "wb") as file:
        file.write(b"x")
        file.truncate(1 << 37)
    volume.await_signed()
    for words in ["scrub-throttle", "lazy"], ["scrub", "ondemand"], ["scrub", "pause"]:
        volume.gluster("bitrot", *words)
    volume.gluster("stop")
    volume.gluster("start")
    test.check(re.search("Paused.*(Progress|Scrubbed files: 51)", volume.status(), re.S), "paused")
    volume.gluster("bitrot", "scrub-throttle", "aggressive")
    volume.gluster("bitrot", "scrub", "resume")
    volume.await_true(lambda: "(Idle)" in volume.status(), "it ends")
    test.equal(volume.count("Scrubbed files"), 51, "each file once")


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        commands_answer_like_glusterfs, only_the_bad_block_fails, a_lost_write_is_noticed_at_once,
        writes_and_crashes_cause_no_report, a_scrub_goes_on_after_a_restart,
    ]), __doc__, clinics.add_arguments)
