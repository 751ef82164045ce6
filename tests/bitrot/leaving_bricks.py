#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""No command drops a running brick that the repair of a bad block needs."""
import os

import rot
from rot import BLOCK, flip, read, write

import clinic as clinics
import harness

SIZE = 4 * BLOCK + 5000


def check_replacement_waits_for_heal(volume, brick):
    new, = volume.clinic.pool.new_bricks(1)
    result = volume.clinic.here.try_gluster("volume", "replace-brick", volume.name, brick.name,
                                            new.name, "commit", "force")
    volume.test.check(result.status != 0 and "lack changes" in result.text, result.text)
    volume.gluster("heal", "enable")


def the_only_good_copy_is_not_dropped(test, clinic):
    volume = rot.Volume(clinic, "kept", "replica 2").enable()
    files = volume.put(file=SIZE)
    damaged, good = volume.bricks
    new, = clinic.pool.new_bricks(1)
    volume.gluster("heal", "disable")
    flip(damaged.dir + "/file", 0)
    volume.scrub()
    for words in (["replace-brick", "kept", good.name, new.name, "commit", "force"],
                  ["reset-brick", "kept", good.name, "start"],
                  ["remove-brick", "kept", "replica", "1", good.name, "force"]):
        result = clinic.here.try_gluster("volume", *words)
        test.check(result.status != 0 and "bad blocks" in result.text, result.text)
    volume.gluster("heal", "enable")
    volume.gluster("replace-brick", damaged.name, new.name, "commit", "force")
    volume.await_true(lambda: os.path.exists(new.dir + "/file")
                      and read(new.dir + "/file") == files["file"], "the damaged brick can go")
    volume.delete()


def the_last_copy_must_be_scrubbed_first(test, clinic):
    for name, layout in ("pair", "replica 2"), ("coded", "disperse 3 redundancy 1"):
        volume = rot.Volume(clinic, name, layout).enable()
        files = volume.put(file=SIZE)
        damaged, good = volume.bricks[:2]
        new, = clinic.pool.new_bricks(1)
        flip(damaged.dir + "/file", 0)
        commands = [["replace-brick", name, good.name, new.name, "commit", "force"],
                    ["reset-brick", name, good.name, "start"],
                    ["remove-brick", name, "replica", "1", good.name, "force"]]
        for words in commands if name == "pair" else commands[:2]:
            result = clinic.here.try_gluster("volume", *words)
            test.check(result.status != 0 and "scrub ondemand" in result.text, result.text)
        volume.scrub()
        volume.await_repaired()
        clinic.here.gluster("volume", *commands[0])
        volume.end_with(files)


def a_stale_brick_does_not_stand_in_for_the_good_copy(_test, clinic):
    for name, layout in ("triple", "replica 3"), ("wide", "disperse 5 redundancy 2"):
        volume = rot.Volume(clinic, name, layout).enable()
        good, damaged, stale = volume.bricks[:3]
        volume.put(file=SIZE)
        volume.gluster("heal", "disable")
        clinics.unplug_disk(stale)
        files = {"file": volume.random.randbytes(SIZE)}
        write(volume.root + "/file", files["file"])
        volume.bring_back(stale)
        volume.await_signed()
        flip(damaged.dir + "/file", 0)
        volume.scrub()
        check_replacement_waits_for_heal(volume, good)
        volume.end_with(files)


def a_brick_without_the_directory_does_not_stand_in(_test, clinic):
    for name, layout in ("lacking", "replica 3"), ("sparse", "disperse 5 redundancy 2"):
        volume = rot.Volume(clinic, name, layout).enable()
        good, damaged, lacking = volume.bricks[:3]
        os.mkdir(volume.root + "/dir")
        files = volume.put(**{"dir/file": SIZE})
        volume.gluster("heal", "disable")
        volume.mount.umount()  # or it heals what it uses
        volume.bricks[2], = clinic.pool.new_bricks(1)
        volume.gluster("replace-brick", lacking.name, volume.bricks[2].name, "commit", "force")
        flip(damaged.dir + "/dir/file", 0)
        new, = clinic.pool.new_bricks(1)
        result = clinic.here.try_gluster("volume", "replace-brick", name, good.name, new.name,
                                         "commit", "force")
        volume.test.check(result.status != 0, "the second replacement is refused")
        volume.gluster("heal", "enable")
        volume.mount.mount()
        volume.end_with(files)


def a_stale_brick_with_the_only_good_copy_stays(_test, clinic):
    for name, layout, unit in ("late", "replica 3", BLOCK), ("later", "disperse 5 redundancy 2",
                                                             3 * BLOCK):
        volume = rot.Volume(clinic, name, layout).enable()
        damaged, good, other = volume.bricks[:3]
        data = bytearray(volume.put(file=4 * unit)["file"])
        volume.gluster("heal", "disable")
        for absent, offset in (other, 0), (good, 2 * unit):
            clinics.unplug_disk(absent)
            data[offset:offset + unit] = volume.random.randbytes(unit)
            write(volume.root + "/file", data[offset:offset + unit], offset)
            volume.bring_back(absent)
        volume.await_signed()
        flip(damaged.dir + "/file", 0)
        volume.scrub()
        check_replacement_waits_for_heal(volume, good)
        volume.end_with({"file": bytes(data)})


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        the_only_good_copy_is_not_dropped, the_last_copy_must_be_scrubbed_first,
        a_stale_brick_does_not_stand_in_for_the_good_copy,
        a_brick_without_the_directory_does_not_stand_in,
        a_stale_brick_with_the_only_good_copy_stays]), __doc__, clinics.add_arguments)
