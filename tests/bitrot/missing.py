#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Blocks that the disk has turned into holes, or cut off, are never copied as zeros."""
import errno
import glob
import itertools
import os
import shutil

import rot
from rot import BLOCK, read

import clinic as clinics
import harness

SIZES = {"hole": 8 * BLOCK, "cut": 8 * BLOCK - 5, "emptied": 3 * BLOCK, "small": 50}


def damage(test, folder):
    test.run(["fallocate", "--punch-hole", f"--offset={2 * BLOCK}", f"--length={2 * BLOCK}",
              folder + "/hole"])
    for name, size in ("cut", 4 * BLOCK), ("emptied", 0), ("small", 0):
        os.truncate(f"{folder}/{name}", size)


def without_a_good_copy_they_fail(test, clinic):
    volume = rot.Volume(clinic, "single", "distribute 1").enable()
    files = volume.put(**SIZES)
    rot.write(volume.root + "/sparse", b"x", 5 * BLOCK)
    os.truncate(volume.root + "/sparse", 9 * BLOCK)
    volume.await_signed()
    damage(test, volume.bricks[0].dir)
    second = clinic.pool.mount("single")
    target = test.fresh_dir("copies")
    for name in os.listdir(second.dir):
        test.equal(test.run(["cp", f"{second.dir}/{name}", target], ok=None).status != 0,
                   name != "sparse", f"whether cp of {name} fails")
    second.umount()
    volume.gluster("add-brick", clinic.pool.new_bricks(1)[0].name, "force")
    volume.gluster("remove-brick", volume.bricks[0].name, "start")
    volume.await_true(lambda: "in progress" not in volume.gluster(
        "remove-brick", volume.bricks[0].name, "status"), "the migration ends")
    for name in SIZES:
        test.equal(harness.errno_of(read, f"{volume.root}/{name}"), errno.EIO, name + " afterwards")
    volume.gluster("remove-brick", volume.bricks[0].name, "stop")
    for name, data in files.items():
        with open(f"{volume.root}/{name}", "wb") as file:
            file.write(data[:9])
        test.equal((os.stat(file.name).st_size, read(file.name)), (9, data[:9]), name + " replaced")
    volume.await_repaired()
    volume.delete()


def an_append_hides_no_cut(test, clinic):
    volume = rot.Volume(clinic, "log", "distribute 1").enable()
    volume.put(log=4 * BLOCK)
    with open(volume.root + "/log", "ab", buffering=0) as file:
        os.truncate(volume.bricks[0].dir + "/log", 2 * BLOCK)
        file.write(b"one more line")
    volume.await_signed()
    volume.scrub()
    test.equal(volume.count("Error count"), 1, "the file is listed")
    test.equal(harness.errno_of(read, volume.root + "/log", 3 * BLOCK), errno.EIO, "a lost block")
    os.unlink(volume.root + "/log")
    volume.delete()


def a_short_write_hides_no_cut(test, clinic):
    cases = {"small": (100000, 0), "shortened": (100000, 4096), "emptied": (3 * BLOCK, 0),
             "cut": (2 * BLOCK + 100000, 2 * BLOCK)}
    for name, layout in ("one", "distribute 1"), ("several", "replica 3"):
        volume = rot.Volume(clinic, name, layout).enable()
        files = volume.put(**{file: size for file, (size, _) in cases.items()})
        brick = volume.bricks[0].dir
        for file, (_, size) in cases.items():
            start = size - size % BLOCK
            os.truncate(f"{brick}/{file}", size)
            rot.write(f"{volume.root}/{file}", b"n" * 4096, start)
            files[file] = files[file][:start] + b"n" * 4096 + files[file][start + 4096:]
        volume.await_signed()
        volume.scrub()
        if name == "one":
            for file in cases:
                test.equal(harness.errno_of(read, f"{volume.root}/{file}"), errno.EIO, file)
                os.unlink(f"{volume.root}/{file}")
        else:
            volume.await_repaired()
            test.equal([file for file, data in files.items() if read(f"{brick}/{file}") != data],
                       [], "wrong copies")
        volume.delete()


def a_seek_skips_no_part_of_a_lost_block(test, clinic):
    volume = rot.Volume(clinic, "seek", "distribute 1").enable()
    volume.put(file=3 * BLOCK)
    test.run(["fallocate", "--punch-hole", f"--offset={BLOCK + 8192}", f"--length={BLOCK - 8192}",
              volume.bricks[0].dir + "/file"])
    with open(volume.root + "/file", "rb", buffering=0) as file:
        test.equal((file.seek(BLOCK + 8192, os.SEEK_DATA), file.seek(0, os.SEEK_HOLE)),
                   (BLOCK + 8192, 3 * BLOCK), "the next data and the first hole")
    os.unlink(volume.root + "/file")
    volume.delete()


def a_damaged_size_moves_no_append(test, clinic):
    size, line = 2 * BLOCK + 100000, b"one more line"
    damages = {"cut": 2 * BLOCK, "emptied": 0, "shortened": size - 9, "grown": size + 40,
               "overlong": 5 * BLOCK + 7}
    for name, layout, copies in ("three", "replica 3", 3), ("two", "replica 3 arbiter 1", 2):
        volume = rot.Volume(clinic, name, layout).enable()
        cases = list(itertools.product(("append", "seek"), damages, range(2)))
        cases = {"-".join(map(str, case)): case for case in cases}
        files = volume.put(**dict.fromkeys(cases, size))
        volume.gluster("heal", "disable")
        for file, (_, kind, brick) in cases.items():
            with open(f"{volume.bricks[brick].dir}/{file}", "ab") as copy:
                copy.write(b"x" * (damages[kind] - size))
                copy.truncate(damages[kind])
        second = clinic.pool.mount(name, args=rot.UNCACHED)
        for file, (way, _, _) in cases.items():
            with open(f"{second.dir}/{file}", "ab" if way == "append" else "r+b", 0) as log:
                log.seek(0, os.SEEK_END)
                log.write(line)
        test.equal([file for file, data in files.items()
                    if read(f"{second.dir}/{file}") != data + line], [], name + ": wrong files")
        second.umount()
        if test.failed:
            return
        volume.gluster("heal", "enable")
        volume.scrub()
        stored = {f"{brick.dir}/{file}": data + line for file, data in files.items()
                  for brick in volume.bricks[:copies]}
        harness.comes_true(lambda stored=stored: all(read(p) == stored[p] for p in stored))
        test.equal([path for path, data in stored.items() if read(path) != data], [], "unrepaired")
        volume.delete()


def a_listing_shows_no_damaged_size(test, clinic):
    size = 2 * BLOCK + 100000
    damages = {"cut": 2 * BLOCK, "emptied": 0, "shortened": size - 9, "grown": size + 40,
               "overlong": 5 * BLOCK + 7}
    volume = rot.Volume(clinic, "listed", "replica 2", {"performance.cache-lease": "off"}).enable()
    cases = {f"{kind}-{brick}": (kind, brick) for kind in damages for brick in range(2)}
    for folder in cases:
        os.mkdir(f"{volume.root}/{folder}")
    volume.put(**{folder + "/file": size for folder in cases})
    volume.gluster("heal", "disable")
    for folder, (kind, brick) in cases.items():
        os.truncate(f"{volume.bricks[brick].dir}/{folder}/file", damages[kind])
    for when in "before", "after":
        second = clinic.pool.mount("listed")
        test.equal({folder: [entry.stat().st_size for entry in os.scandir(f"{second.dir}/{folder}")]
                    for folder in cases}, {folder: [size] for folder in cases},
                   f"the sizes {when} the bricks have noticed")
        second.umount()
        volume.scrub()
    volume.delete()


def no_cache_keeps_a_damaged_size(test, clinic):
    volume = rot.Volume(clinic, "cached", "replica 2").enable()
    files = volume.put(first=BLOCK + 50, second=BLOCK + 50)
    volume.gluster("heal", "disable")
    for brick, name in zip(volume.bricks, files):
        os.truncate(f"{brick.dir}/{name}", 3 * BLOCK)
    reader = clinic.pool.mount("cached", args=["--attribute-timeout=0"])
    sizes = set()

    def is_repaired():
        errors = volume.count("Error count")
        sizes.update(os.stat(f"{reader.dir}/{name}").st_size for name in files)
        return errors == 0

    is_repaired()
    volume.gluster("heal", "enable")
    volume.await_true(is_repaired, "all is repaired")
    volume.scrub()  # reset-brick asks for it
    for brick in volume.bricks:
        volume.gluster("reset-brick", brick.name, "start")
        sizes.update(os.stat(f"{reader.dir}/{name}").st_size for name in files)
        volume.gluster("start", "force")
    test.equal(sizes, {BLOCK + 50}, "the sizes that were seen")
    reader.umount()
    volume.delete()


def a_sparse_copy_skips_no_lost_data(test, clinic):
    volume = rot.Volume(clinic, "skipped", "replica 3").enable()
    holes = {"page": (2 * BLOCK + 8192, 4096), "block": (2 * BLOCK, BLOCK),
             "edges": (2 * BLOCK - 4096, 8192), "end": (4 * BLOCK - 4096, 4096)}
    files = volume.put(**{f"{name}{index}": 4 * BLOCK for name in holes for index in range(3)})
    for name in files:
        os.truncate(f"{volume.root}/{name}", 40 * BLOCK)
    volume.await_signed()
    volume.gluster("heal", "disable")
    for name in files:
        rot.punch(f"{volume.bricks[int(name[-1])].dir}/{name}", *holes[name[:-1]])
    copies = test.fresh_dir("sparse")
    test.run(["timeout", "60", "cp", *(f"{volume.root}/{name}" for name in files), copies])
    test.equal([name for name, data in files.items()
                if read(f"{copies}/{name}") != data.ljust(40 * BLOCK, b"\0")], [], "wrong copies")
    volume.delete()


def no_reply_shows_the_size_of_a_cut_file(test, clinic):
    volume = rot.Volume(clinic, "replies", "distribute 1").enable()
    changes = {"chmod": lambda path: os.chmod(path, 0o600), "touch": os.utime,
               "write": lambda path: rot.write(path, b"new"), "read": lambda path: read(path, 0, 9),
               "link": lambda path: os.link(path, path + "2")}
    volume.put(**dict.fromkeys(changes, 3 * BLOCK + 5000))
    mount = clinic.pool.mount("replies")
    for name, change in changes.items():
        os.truncate(f"{volume.bricks[0].dir}/{name}", 2 * BLOCK)
        change(f"{mount.dir}/{name}")
        test.equal(test.run(["cat", f"{mount.dir}/{name}"], ok=None).status, 1, "cat after " + name)
    mount.umount()
    volume.delete()

    volume = rot.Volume(clinic, "copies", "replica 3").enable()
    files = volume.put(**{f"{name}{index}": 3 * BLOCK + 5000 for name in changes
                          for index in range(3)})
    volume.gluster("heal", "disable")
    mount = clinic.pool.mount("copies")
    for name, data in files.items():
        path = f"{mount.dir}/{name}"
        os.stat(path)
        os.truncate(f"{volume.bricks[int(name[-1])].dir}/{name}", 2 * BLOCK)
        changes[name[:-1]](path)
        test.equal((os.stat(path).st_size, read(path)[3:] == data[3:]), (len(data), True), name)
    mount.umount()
    volume.delete()


def a_wrong_size_is_noticed_outside_signed_blocks(test, clinic):
    """Each case has the true size, the end of the data, and the size that the disk makes."""
    cases = {"aligned": (2 * BLOCK, 2 * BLOCK, 2 * BLOCK + 8), "one": (BLOCK, BLOCK, 4 * BLOCK),
             "small": (50, 50, 3 * BLOCK), "overlong": (BLOCK + 9, BLOCK + 9, 5 * BLOCK + 7),
             "zeros": (BLOCK + 9, BLOCK + 9, BLOCK + 99), "sparse": (5 * BLOCK + 1, 9, 2 * BLOCK)}
    cases |= {name + " overwritten": case for name, case in cases.items()}
    for name, layout, copies in ("alone", "distribute 1", 1), ("pair", "replica 3 arbiter 1", 2):
        volume = rot.Volume(clinic, name, layout).enable()
        files = volume.put(**{file: data for file, (_, data, _) in cases.items()})
        for file, (size, _, _) in cases.items():
            os.truncate(f"{volume.root}/{file}", size)
            files[file] = files[file].ljust(size, b"\0")
        volume.await_signed()
        for file, (size, _, damaged) in cases.items():
            with open(f"{volume.bricks[0].dir}/{file}", "ab") as copy:
                copy.write(b"" if file.startswith("zeros") else b"x" * (damaged - size))
                copy.truncate(damaged)
            if file.endswith("overwritten") and copies > 1:
                start = (size - 1) // BLOCK * BLOCK
                rot.write(f"{volume.root}/{file}", b"n" * BLOCK, start)
                files[file] = files[file][:start] + b"n" * BLOCK
        second = clinic.pool.mount(name, args=rot.UNCACHED)
        for file, data in files.items():
            if copies == 1:
                test.check(read(f"{second.dir}/{file}") == data, file)
                os.unlink(f"{second.dir}/{file}")
            else:
                test.equal(os.stat(f"{second.dir}/{file}").st_size, len(data), "size of " + file)
        second.umount()
        if copies > 1:
            volume.scrub()
            volume.await_repaired()
            volume.await_true(lambda: volume.gluster("heal", "info").count("entries: 0") == 3,
                              "nothing is left to heal")
            test.equal([(file, brick.dir) for file, data in files.items()
                        for brick in volume.bricks[:copies] if read(f"{brick.dir}/{file}") != data],
                       [], "wrong copies")
        volume.delete()


def a_size_that_is_wrong_by_gigabytes_is_not_shown(test, clinic):
    huge, far = 20 << 30, 15 << 30
    volume = rot.Volume(clinic, "far", "distribute 1").enable()
    files = volume.put(grown=BLOCK + 9, shrunk=BLOCK + 9)
    os.truncate(volume.root + "/shrunk", huge)
    volume.await_signed()
    os.truncate(volume.bricks[0].dir + "/grown", huge)
    os.truncate(volume.bricks[0].dir + "/shrunk", 3 * BLOCK)
    for moment in "at first", "after a scrub and a restart":
        test.equal([read(f"{volume.root}/{name}", far, 9) for name in files], [b"", bytes(9)],
                   moment)
        test.check(read(volume.root + "/grown") == files["grown"], "its data")
        volume.scrub()
        test.equal(volume.count("Error count"), 2, "damaged files")
        volume.mount.umount()
        volume.gluster("stop")
        volume.gluster("start")
        volume.mount = clinic.pool.mount("far", args=rot.UNCACHED)
        volume.root = volume.mount.dir
    for name in files:
        rot.append(f"{volume.root}/{name}")
    test.equal([os.stat(f"{volume.bricks[0].dir}/{name}").st_size for name in files],
               [BLOCK + 13, huge + 4], "the sizes after an append")
    volume.await_repaired()
    volume.delete()

    volume = rot.Volume(clinic, "farther", "replica 3").enable()
    files = volume.put(aligned=2 * BLOCK, odd=BLOCK + 9)
    for name in files:
        os.truncate(f"{volume.bricks[0].dir}/{name}", 1 << 40)
    volume.scrub()
    volume.await_repaired()
    test.equal({name: read(f"{volume.bricks[0].dir}/{name}") for name in files}, files, "repaired")
    volume.delete()


def an_append_follows_the_recorded_end(test, clinic):
    volume = rot.Volume(clinic, "every", "replica 3").enable()
    size = len(volume.put(log=2 * BLOCK + 25 * rot.PAGE)["log"])
    for brick in volume.bricks:
        os.truncate(brick.dir + "/log", 2 * BLOCK)
    second = clinic.pool.mount("every", args=rot.UNCACHED)
    rot.append(second.dir + "/log")
    test.equal((read(second.dir + "/log", size), rot.contents_or_errno(second.dir + "/log")),
               (b"line", errno.EIO), "the new end, and the whole file")
    second.umount()
    os.unlink(volume.root + "/log")
    volume.delete()


def a_new_replica_gets_the_right_data(test, clinic):
    volume = rot.Volume(clinic, "triple", "replica 3").enable()
    files = volume.put(**SIZES)
    for damaged, renewed in (0, 2), (1, 0):
        damage(test, volume.bricks[damaged].dir)
        brick = volume.bricks[renewed]
        volume.gluster("reset-brick", brick.name, "start")
        shutil.rmtree(brick.dir)
        os.mkdir(brick.dir)
        volume.gluster("reset-brick", brick.name, brick.name, "commit", "force")
        volume.await_true(lambda: volume.gluster("heal", "info").count("entries: 0") == 3,
                          "it heals")
        volume.await_signed()
        volume.scrub()
        volume.await_true(lambda: all(read(f"{brick.dir}/{name}") == data for name, data
                                      in files.items() for brick in volume.bricks),
                          "every replica has the data")
        volume.await_signed()
    volume.delete()


def a_heal_spreads_no_damaged_size(test, clinic):
    volume = rot.Volume(clinic, "spread", "replica 3").enable()
    added = {"short": b"x" * 512, "long": b"x" * 300000, "zeros": bytes(1024)}
    cases = {f"{kind}-{brick}": (kind, brick) for kind in added for brick in (0, 2)}
    files = volume.put(**dict.fromkeys(cases, 2 * BLOCK + 5000))
    for name, (kind, brick) in cases.items():
        with open(f"{volume.bricks[brick].dir}/{name}", "ab") as copy:
            copy.write(added[kind])
    new, = clinic.pool.new_bricks(1)
    volume.gluster("replace-brick", volume.bricks[1].name, new.name, "commit", "force")
    volume.bricks[1] = new
    volume.await_true(lambda: volume.gluster("heal", "info").count("entries: 0") == 3, "it heals")
    test.equal([(name, brick.dir) for name, data in files.items() for brick in volume.bricks
                if read(f"{brick.dir}/{name}") != data], [], "wrong copies")
    volume.delete()


def a_stale_replica_confirms_no_size(test, clinic):
    volume = rot.Volume(clinic, "stale", "replica 2").enable()
    files = volume.put(grown=2 * BLOCK + 5000, small=3000, large=BLOCK + 100)
    os.truncate(volume.root + "/large", 4 * BLOCK)
    current, stale = volume.bricks
    volume.gluster("heal", "disable")
    volume.scrub()  # reset-brick asks for it
    volume.gluster("reset-brick", stale.name, "start")
    rot.write(volume.root + "/grown", files["grown"][:9], 0)
    for name, blocks in ("small", 5), ("large", 70000):
        os.truncate(f"{volume.root}/{name}", blocks * BLOCK)
    volume.await_true(lambda: "Signing:" not in volume.status(), "the running brick has signed")
    with open(current.dir + "/grown", "ab") as copy:
        copy.write(b"x" * 512)
    for name in "small", "large":
        os.truncate(f"{current.dir}/{name}", 0)
    volume.gluster("start", "force")
    volume.gluster("heal", "enable")
    volume.scrub()
    volume.await_repaired()
    second = clinic.pool.mount("stale", args=rot.UNCACHED)
    large = second.dir + "/large"
    test.equal((os.stat(large).st_size, read(large) == files["large"].ljust(1 << 24, b"\0"),
                read(large, 69999 * BLOCK) == bytes(BLOCK)), (70000 * BLOCK, True, True), "large")
    volume.await_true(
        lambda: rot.contents_or_errno(second.dir + "/small") ==
        files["small"].ljust(5 * BLOCK, b"\0"), "signed holes come back, with the current size")
    test.check(read(second.dir + "/grown") == files["grown"], "what the disk has added is gone")
    test.check(read(stale.dir + "/grown") == files["grown"], "the stale copy keeps its size")
    for name in files:
        os.unlink(f"{second.dir}/{name}")
    second.umount()
    volume.delete()


def bytes_in_a_hole_or_an_empty_file_are_damage(test, clinic):
    sizes = {"created": 0, "truncated": 0, "shrunk": 0, "sparse": 1 << 30}
    for name, layout in ("bare", "distribute 1"), ("mirror", "replica 2"):
        volume = rot.Volume(clinic, name, layout).enable()
        volume.put(created=0, truncated=50, shrunk=3 * BLOCK, sparse=0, filled=0)
        for file in "truncated", "shrunk", "sparse":
            os.truncate(f"{volume.root}/{file}", sizes[file])
        rot.append(volume.root + "/filled")
        volume.await_signed()
        for file in sizes:
            rot.write(f"{volume.bricks[0].dir}/{file}", b"garbage")
        volume.remount()
        expected = {file: errno.EIO if name == "bare" and size else bytes(min(size, 9))
                    for file, size in sizes.items()} | {"filled": b"line"}
        paths = {file: f"{volume.root}/{file}" for file in expected}
        test.equal({file: harness.errno_of(read, path, 0, 9) or read(path, 0, 9)
                    for file, path in paths.items()}, expected, name)
        volume.scrub()
        if name == "bare":
            for file in sizes:
                harness.write_text(paths[file], "")
        volume.await_repaired()
        test.equal([file for file in sizes if any(read(f"{volume.bricks[0].dir}/{file}", 0, 9))],
                   [], "wrong copies")
        volume.delete()


def a_table_is_as_small_as_its_file_allows(test, clinic):
    volume = rot.Volume(clinic, "huge", "distribute 1").enable()
    path, brick, far = volume.root + "/file", volume.bricks[0].dir, 15 << 40
    for offset in 0, far // 2, far:
        rot.write(path, b"data", offset)
    volume.await_signed()
    table, = glob.glob(brick + "/.glusterfs/mortar/bitrot.*/??/*")
    test.check(os.stat(table).st_blocks * 512 < 1 << 20, "long holes take no room")
    rot.flip(brick + "/file", far // 2)
    volume.scrub()
    test.equal(volume.count("Error count"), 1, "the scrub finds the rot")
    os.truncate(path, BLOCK)
    volume.await_true(lambda: os.stat(table).st_size <= 128, "the table shrinks")
    test.equal(read(path, 0, 5), b"data\0", "the rest of the file")
    os.truncate(path, 1 << 30)
    volume.await_signed()
    os.unlink(path)
    volume.await_true(lambda: not os.path.exists(table), "it goes with its file")
    volume.delete()


def a_repair_restores_trailing_zeros(test, clinic):
    volume = rot.Volume(clinic, "tail", "replica 3").enable()
    sizes = {"aligned": 2 * BLOCK, "odd": BLOCK + 5000}
    files = volume.put(**dict.fromkeys(sizes, BLOCK + 100))
    for name, size in sizes.items():
        os.truncate(f"{volume.root}/{name}", size)
    volume.await_signed()
    for name in sizes:
        os.truncate(f"{volume.bricks[0].dir}/{name}", 50)
    volume.scrub()
    volume.await_repaired()
    test.equal([name for name, size in sizes.items()
                if read(f"{volume.bricks[0].dir}/{name}") != files[name].ljust(size, b"\0")], [],
               "wrong copies")
    volume.delete()


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        without_a_good_copy_they_fail, an_append_hides_no_cut, a_short_write_hides_no_cut,
        a_seek_skips_no_part_of_a_lost_block, a_damaged_size_moves_no_append,
        a_listing_shows_no_damaged_size, no_cache_keeps_a_damaged_size,
        a_sparse_copy_skips_no_lost_data, no_reply_shows_the_size_of_a_cut_file,
        a_wrong_size_is_noticed_outside_signed_blocks,
        a_size_that_is_wrong_by_gigabytes_is_not_shown, an_append_follows_the_recorded_end,
        a_new_replica_gets_the_right_data, a_heal_spreads_no_damaged_size,
        a_stale_replica_confirms_no_size, bytes_in_a_hole_or_an_empty_file_are_damage,
        a_table_is_as_small_as_its_file_allows, a_repair_restores_trailing_zeros,
    ]), __doc__, clinics.add_arguments)
