#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`snapshot restore` of a path brings it back while the volume is in use, and loses nothing."""
import collections
import concurrent.futures
import fcntl
import glob
import itertools
import json
import os
import random
import re
import shutil
import signal
import struct

import support

import cluster
import harness
import healing
import schema
import trees

USER, COLLEAGUE = 4001, 4002
VOLUMES = {"plain": ("distribute 3", {"features.trash": "on"}),
           "sharded": ("2 x replica 3", {"features.shard": "on",
                                         "features.shard-block-size": "4MB"}),
           "dispersed": ("disperse 3 redundancy 1", {})}


class Case:
    """A directory of its own in a mounted volume."""

    def __init__(self, site, volume, root, name):
        self.site, self.test, self.volume, self.root = site, site.test, volume, root
        self.path, self.dir, self.name = "/" + name, f"{root}/{name}", f"{volume}-{name}"
        os.mkdir(self.dir)

    def write(self, name, data=b"good", owner=0):
        os.makedirs(os.path.dirname(path := f"{self.dir}/{name}"), exist_ok=True)
        support.write_synced(path, data)
        os.chown(path, owner, owner)
        return path

    def take(self):
        self.site.take(self.name, self.volume)
        return describe(self.dir)

    def restore(self, *words, below="", name=None):
        reply = self.site.json("restore", name or self.name, self.path + below, *words)
        self.test.equal(schema.schema_errors("gluster", reply), [], "JSON")
        return reply

    def fails(self, text, words=""):
        self.site.refuses(f"snapshot restore {self.name} {self.path}{words}", text)

    def check(self, expected, what, root=None):
        self.test.equal(trees.differences(describe(root or self.dir), expected), [], what)


def describe(root):
    """Instead of inode numbers, it says which names share one."""
    tree, first = trees.snapshot(root, with_gfid=False), {}
    for path, parts in sorted(tree.items()):
        parts["ino"] = first.setdefault(parts["ino"], path)
        if parts["mode"].startswith("04"):
            del parts["mtime"]
    return tree


def a_tree_comes_back(case):
    test, generator = case.test, random.Random(case.test.seed)
    trees.fill_named(case.dir, "tree", generator, test.number(50, 300), with_acls=True)
    image = case.write("image", generator.randbytes(5 * support.MIB))
    healing.write(image, b"end", 40 * support.MIB)
    for name in "was-file", "was-directory/inner/file", "one", "other", "moved/large":
        case.write(name, name.encode())
    outside = f"{case.root}/outside"
    support.write_synced(outside, b"before")
    older, moved = case.take(), os.stat(case.dir + "/moved/large").st_ino
    trees.change(case.dir + "/tree", generator, test.number(30, 200))
    stamp = os.stat(image).st_mtime_ns
    healing.write(image, b"BAD", 4 * support.MIB + 1)
    os.utime(image, ns=(stamp, stamp))
    os.unlink(case.dir + "/was-file")
    case.write("was-file/inner/new")
    shutil.rmtree(case.dir + "/was-directory")
    os.symlink("..", case.dir + "/was-directory")
    for old, new in ("one", "swap"), ("other", "one"), ("swap", "other"), ("moved", "elsewhere"):
        os.rename(f"{case.dir}/{old}", f"{case.dir}/{new}")
    os.utime(case.dir + "/elsewhere/large", (1, 1))
    support.write_synced(outside, b"after")
    newer, names = describe(case.dir), os.listdir(case.root)
    undo = case.restore()["undoSnapshot"]
    case.check(older, "it equals the snapshot")
    test.equal(os.stat(case.dir + "/moved/large").st_ino, moved, "what has moved is not copied")
    test.check(os.stat(image).st_blocks * 512 < 10 * support.MIB, "holes stay holes")
    test.equal((healing.read(outside), os.listdir(case.root)), (b"after", names), "the outside")
    if case.volume == "plain":
        kept = case.site.here.gluster("volume", "trash", case.volume, "list", case.path)
        test.check("was-file" in kept, "the trash is in use")
        test.check(".gluster-restore-" not in kept, "and has no temporary names: " + kept)
    again = case.restore()
    test.equal((again["restored"], again["undoSnapshot"]), (0, None), "a second run")
    case.restore(name=undo)
    case.check(newer, "the restore is undone")
    case.restore("to", "/copy")
    case.check(older, "a copy under another name", case.root + "/copy")
    case.fails(" /copy: the name is taken", " to /copy")
    case.check(newer, "which leaves the original alone")
    row, = case.site.json("info", case.name)["details"]
    test.equal((row["active"], row["held"]), (False, False), "the snapshot is as it was")


def only_what_differs_is_written(case):
    paths = [case.write(str(number)) for number in range(20)]
    older, numbers = case.take(), [os.stat(path).st_ino for path in paths]
    healing.write(paths[0], b"BAD", 0)
    healing.write(paths[1], b"BAD", 0)
    os.chmod(paths[2], 0o777)
    case.test.equal(case.restore(below="/0")["restored"], 1, "one file")
    text = case.site.snapshot("restore", case.name, case.path)
    case.test.check(f"changed  root       {case.path}/1\n" in text and "2 names restored" in text,
                    "it says what it changes: " + text)
    case.check(older, "the directory")
    case.test.equal([os.stat(path).st_ino for path in paths[2:]], numbers[2:], "the same inodes")
    case.write("new")
    case.fails("The snapshot has no such path", "/new")
    case.fails("without '..'", "/..")
    case.site.refuses(f"snapshot restore {case.name} relative", "<PATH> [to <NEW-PATH>]")


def one_owners_files(case):
    own, others = case.write("own", owner=USER), case.write("others", owner=COLLEAGUE)
    case.take()
    os.rename(own, own + ".locked")
    for path in own + ".locked", others:
        healing.write(path, b"BAD!", 0)
    case.write("later", owner=COLLEAGUE)
    case.restore("owner", f"+{USER}")
    case.test.equal({name: healing.read(f"{case.dir}/{name}") for name in os.listdir(case.dir)},
                    {"own": b"good", "others": b"BAD!", "later": b"good"}, "the files")


def only_their_own_acls_come_back(case):
    """For FIFOs as for files, although the directory now has a default."""
    def acls():
        return case.test.run(["getfacl", "-cnp", *paths]).text

    paths = [f"{case.dir}/{name}" for name in ("private", "shared")]
    for path in paths:
        os.mkfifo(path, 0o660)
    case.test.run(["setfacl", "-m", f"u:{USER}:rw", paths[1]])
    case.test.run(["setfacl", "-dm", f"u:{COLLEAGUE}:rw", case.dir])
    before = acls()
    case.site.take(case.name, case.volume)
    for path in paths:
        os.unlink(path)
    case.restore()
    case.test.equal(acls(), before, "the ACLs")


def auto_delete_spares_the_source(case):
    path = case.write("file")
    older = case.take()
    healing.write(path, b"BAD!", 0)
    case.site.snapshot("config", "snap-max-soft-limit", "1")
    case.site.snapshot("config", case.volume, "snap-max-hard-limit", "2")
    case.site.snapshot("config", "auto-delete", "enable")
    text = case.site.snapshot("restore", case.name, case.path)
    case.site.snapshot("config", "auto-delete", "disable")
    case.check(older, "the file")
    case.test.check(f"run 'gluster snapshot release {case.name}'" in text, text)
    healing.write(path, b"BAD!", 0)
    case.fails("Nothing was changed, because the present state cannot be kept")
    case.site.snapshot("release", case.name)
    case.site.snapshot("config", case.volume, "snap-max-hard-limit", "256")
    case.test.check("<opRet>0" in case.site.here.gluster("--xml", "snapshot", "restore", case.name,
                                                         case.path), "XML")


def locks_are_respected(case):
    paths = [case.write(name) for name in ("guest", "flocked", "free")]
    older = case.take()
    for path in paths:
        healing.write(path, b"BAD!", 0)
    with open(paths[0], "r+b") as guest, open(paths[1], "rb") as flocked, \
            open(case.write("new"), "r+b") as new:
        fcntl.fcntl(guest, fcntl.F_OFD_SETLK, struct.pack("hhqqi", fcntl.F_RDLCK, 0, 101, 1, 0))
        fcntl.flock(flocked, fcntl.LOCK_SH)
        fcntl.lockf(new, fcntl.LOCK_EX)
        case.fails("Restored 1 name, and left out 3:")
        case.fails("guest: it is locked")
        for path in "/nosuch", case.path + "/nosuch", case.path + "/free/below":
            case.site.refuses(f"volume locks {case.volume} {path}", "There is no such path")
        case.site.here.gluster("volume", "locks", case.volume, case.path + "/free")
    case.test.equal(list(map(healing.read, paths)), [b"BAD!", b"BAD!", b"good"], "the files")
    case.restore()
    case.check(older, "without the locks")


def open_files_are_respected(case):
    paths = [case.write(name) for name in ("written", "read", "moved")]
    older = case.take()
    for path in paths[:2]:
        healing.write(path, b"BAD!", 0)
    os.rename(paths[2], paths[2] + ".away")
    with open(paths[0], "r+b", 0) as written, open(paths[1], "rb"), \
            open(paths[2] + ".away", "r+b"), open(case.write("new"), "r+b"):
        case.fails("Restored 3 names, and left out 2:")
        case.fails("written: it is open for writing")
        written.write(b"more")
    case.test.equal(list(map(healing.read, paths)), [b"more", b"good", b"good"], "the files")
    case.restore()
    case.check(older, "once they are closed")


def writes_grow_with_the_damage(case):
    """Counts what the bricks are asked, among few and among many files."""
    def requests(name):
        case.site.take(name, case.volume)
        for number in range(5):
            healing.write(f"{case.dir}/0/{number}", b"BAD!", 0)
        profile("info", "clear")
        case.test.equal(case.restore(name=name)["restored"], 5, "names")
        counts = collections.Counter()
        text = profile("info", "incremental")
        for calls, operation in re.findall(r"(\d+) +([A-Z]+)$", text, re.M):
            counts[operation] += int(calls)
        return counts

    def profile(*words):
        return case.site.here.gluster("volume", "profile", case.volume, *words)

    profile("start")
    for number in range(5):
        case.write(f"0/{number}")
    few = requests(case.name)
    for number in range(400):
        case.write(f"{number % 4}/more{number}")
    many = requests(case.name + "-many")
    profile("stop")
    case.test.check(few["WRITE"] >= 5 and all(
        many[operation] == few[operation] for operation in ("WRITE", "CREATE", "FTRUNCATE")),
        f"the same writes: {few}, {many}")


def moving_the_data_loses_nothing(case):
    """The snapshot is from before a heal, a replaced brick and a rebalance."""
    site, generator = case.site, random.Random(case.test.seed)
    bricks, width = site.bricks[case.volume], 1 if case.volume == "plain" else 3

    def volume(verb, *words):
        return site.here.gluster("volume", verb, case.volume, *words)

    def damage_and_restore(action, what):
        trees.change(case.dir + "/tree", generator, 15)
        action()
        if width > 1:
            site.await_true(lambda: volume("heal", "info").count("Number of entries: 0") ==
                            len(bricks) and not any(map(healing.unfinished, bricks)), "healed")
        case.restore()
        case.check(older, what)

    def replace():
        new = site.disks[0].brick(case.name + "-new")
        volume("replace-brick", bricks[0].name, new.name, "commit", "force")
        bricks[0] = new

    def rebalance():
        bricks.extend(site.disks[index].brick(f"{case.name}-more{index}") for index in range(width))
        volume("add-brick", *(one.name for one in bricks[-width:]), "force")
        volume("rebalance", "start", "force")
        site.await_true(lambda: "in progress" not in volume("rebalance", "status"), "rebalanced")

    trees.fill_named(case.dir, "tree", generator, 50, with_acls=True)
    older = case.take()
    if width > 1:
        volume("reset-brick", bricks[0].name, "start")
        damage_and_restore(lambda: volume("start", "force"), "after a heal")
        damage_and_restore(replace, "after a replacement")
    damage_and_restore(rebalance, "after a rebalance")


def only_an_administrator(case):
    case.take()
    for verb in "diff", "hold", "release", "restore":
        result = case.site.here.try_gluster("--remote-host=s1", "snapshot", verb, case.name,
                                            *[case.path] * (verb == "restore"))
        case.test.check(result.status != 0, f"{verb} from afar: {result.text}")


def links_that_lead_outside(case):
    for name in "damaged", "deleted":
        os.link(case.write("inner/" + name), f"{case.dir}/{name}")
    os.link(case.write("inner/trashed"), case.dir + "/trashed")
    case.write("inner/moved")
    older = case.take()
    healing.write(case.dir + "/damaged", b"BAD!", 0)
    for name in "inner/deleted", "inner/trashed", "trashed":
        os.unlink(f"{case.dir}/{name}")
    os.rename(case.dir + "/inner/moved", case.dir + "/moved")
    case.fails("damaged: it has a hard link outside the path", "/inner")
    case.test.equal([os.stat(f"{case.dir}/inner/{name}").st_nlink
                     for name in ("damaged", "deleted", "trashed", "moved")], [2, 2, 1, 1], "links")
    case.test.equal(healing.read(case.dir + "/damaged"), b"BAD!", "the outside is untouched")
    case.restore()
    case.check(older, "with all names inside")


def retention_is_respected(case):
    case.site.here.gluster("volume", "set", case.volume, "features.immutable-files", "on")
    path = case.write("file")
    case.take()
    healing.write(path, b"BAD!", 0)
    os.setxattr(path, "trusted.file-flags", b"i")
    case.fails("file: Operation not permitted")
    case.site.here.gluster("volume", "set", case.volume, "features.worm", "on")
    case.fails("while features.worm is on")
    case.site.here.gluster("volume", "set", case.volume, "features.worm", "off")
    case.test.equal((os.listdir(case.dir), healing.read(path)), (["file"], b"BAD!"), "the file")


def damage_large_file(case, mib):
    path = case.write("large", os.urandom(mib * support.MIB), USER)
    older = case.take()
    support.write_synced(path, b"short")
    case.write("new")
    return older, describe(case.dir)


def shared_bytes(case, gfid):
    """In the extents of that file and of its shards, on all bricks."""
    paths = [path for brick in case.site.bricks[case.volume]
             for path in glob.glob(f"{brick.dir}/.glusterfs/*/*/{gfid}") +
             glob.glob(f"{brick.dir}/.shard/{gfid}.*")]
    rows = re.findall(r"^ *\d+:[^:]*:[^:]*: *(\d+):.*shared",
                      case.test.run(["filefrag", "-v", "-b1024", *paths]).text, re.M)
    return 1024 * sum(map(int, rows))


def the_disks_clone(case):
    """All but a partial last block. One copy of the first file has bad bytes."""
    def gfid(name):
        return os.getxattr(f"{case.dir}/{name}", "glusterfs.gfid.string").decode().rstrip("\0")

    size, names = 3 * support.MIB + 5, [f"file{number}" for number in range(6)]
    for name in names:
        case.write(name, os.urandom(size))
    case.write("image", os.urandom(64 * support.MIB))
    older, first = case.take(), gfid(names[0])
    if case.volume != "plain":
        copy = sorted(path for slot in case.site.copies()
                      for path in glob.glob(f"{slot}/brick/.glusterfs/*/*/{first}"))[-1]
        healing.write(copy, b"ROT", 4096)
    for name in *names, "image":
        support.write_synced(f"{case.dir}/{name}", b"BAD!")
    case.restore()
    case.check(older, "the files")
    stored = {"plain": 1, "sharded": 3, "dispersed": 1.5}[case.volume]
    for name in names[1:]:
        shared = shared_bytes(case, gfid(name))
        case.test.check(shared >= stored * (size - 5), f"{name} is a clone: {shared} bytes")
    case.test.check(shared_bytes(case, gfid("image")) >= stored * 64 * support.MIB,
                    "and so is a file of several shards")
    for brick in case.site.bricks[case.volume]:
        for path in glob.glob(f"{brick.dir}{case.path}/{names[0]}"):
            case.test.check(healing.read(path)[4096:4099] != b"ROT", "no damage is cloned")


def only_the_result_must_fit_a_quota(case):
    def quota(*words):
        case.site.here.gluster("volume", "quota", case.volume, *words)

    older, newer = damage_large_file(case, 40)
    quota("enable")
    quota("limit-usage", case.path, "5MB")
    case.site.await_true(lambda: "N/A" not in case.site.here.gluster(
        "volume", "quota", case.volume, "list"), "the usage is counted")
    case.fails("large: Disk quota exceeded")
    case.check(newer, "nothing is lost")
    quota("limit-usage", case.path, "45MB")
    case.restore()
    case.check(older, "with a higher limit")
    healing.write(case.dir + "/large", b"BAD", 0)
    case.restore()
    case.check(older, "it needs no room beside the file that it replaces")
    os.rename(case.dir + "/large", case.dir + "/large.locked")
    healing.write(case.dir + "/large.locked", b"BAD", 0)
    case.restore()
    case.check(older, "nor beside one that it removes")
    quota("disable")


def fill(disk):
    """Leaves less than the reserve."""
    free = os.statvfs(disk.dir)
    surplus = free.f_bavail * free.f_frsize - 8 * support.MIB
    with open(disk.dir + "/filler", "ab") as file:
        if surplus > support.MIB:
            os.posix_fallocate(file.fileno(), file.tell(), surplus)


def it_works_on_a_full_disk(case):
    """There is no room for the undo snapshot, and the refusal says how to do without."""
    def is_refused():
        for disk in case.site.disks:    # the files of earlier cases are still being freed
            fill(disk)
        return case.test.run(["sh", "-c", 'for n in $(seq 30); do touch "$0$n" && exit; done',
                              f"{case.root}/{next(probes)}-"], ok=(0, 1)).status == 1

    case.write("small")
    probes, (older, newer) = itertools.count(), damage_large_file(case, 60)
    for disk in case.site.disks:
        assert os.path.ismount(disk.dir) and "/dev/loop" in case.test.run(
            ["findmnt", "-no", "SOURCE", disk.dir]).text
    case.site.await_true(is_refused, "the bricks are full")
    case.fails(f"`gluster snapshot restore {case.name} {case.path} no-undo`")
    case.check(newer, "nothing has changed")
    os.unlink(case.dir + "/small")
    case.test.equal(case.restore("no-undo")["undoSnapshot"], None, "no snapshot is taken")
    case.check(older, "it is restored")
    for disk in case.site.disks:
        os.unlink(disk.dir + "/filler")


def interrupt(case, action):
    """Calls `action` while the large file is being copied. Returns the command's result."""
    with concurrent.futures.ThreadPoolExecutor() as threads:
        command = threads.submit(case.site.here.try_gluster, "snapshot", "restore", case.name,
                                 case.path)
        case.test.await_true(lambda: any(".gluster-restore-" in name
                                         for name in os.listdir(case.dir)), "a copy", pause_s=0.002)
        action()
        return command.result()


def it_goes_on_after_a_crash(case):
    older, _ = damage_large_file(case, 100)
    result = interrupt(case, lambda: cluster.kill(case.site.here.pids("--snapshot")))
    case.test.check(result.status != 0 and "Stopped after" in result.text, result.text)
    case.test.equal(healing.read(case.dir + "/large"), b"short", "no half of a file")
    case.site.await_true(lambda: case.path not in case.site.here.gluster(
        "volume", "locks", case.volume), "the bricks give up the killed program")
    case.restore()
    case.check(older, "the second run completes it")


def it_goes_on_after_a_crash_of_glusterd(case):
    def crash():
        program = here.pids("--snapshot")
        here.glusterd.kill9()
        cluster.kill(program)

    here, (older, _) = case.site.here, damage_large_file(case, 100)
    case.test.check(interrupt(case, crash).status != 0, "the command fails")
    here.start()
    case.site.await_pool()
    case.site.await_true(
        lambda: not any(row["active"] for row in case.site.json("info")["details"]),
        "both snapshots are deactivated")
    case.site.await_true(lambda: case.path not in here.gluster("volume", "locks", case.volume),
                         "the bricks give up the killed program")
    case.restore()
    case.check(older, "the second run completes it")


def it_shows_its_progress(case):
    def look():
        pid, = case.site.here.pids("--snapshot")
        os.kill(pid, signal.SIGSTOP)
        try:
            case.site.await_true(lambda: any(
                job["kind"] == "snapshot-restore" and job["percent"] is not None
                for job in json.loads(
                    case.site.here.gluster("--json", "jobs"))["jobs"]), "it is a job")
        finally:
            os.kill(pid, signal.SIGCONT)

    damage_large_file(case, 100)
    case.test.equal(interrupt(case, look).status, 0, "it ends")


def a_second_one_is_refused(case):
    def repeat():
        pid, = case.site.here.pids("--snapshot")
        os.kill(pid, signal.SIGSTOP)
        try:
            for server in case.site.pool.servers:
                second = server.try_gluster("snapshot", "restore", case.name, case.path)
                case.test.check(second.status != 0 and "Another restore" in second.text,
                                second.text)
        finally:
            os.kill(pid, signal.SIGCONT)

    older, _ = damage_large_file(case, 100)
    result = interrupt(case, repeat)
    case.test.check(result.status == 0 and "goes on if you interrupt" in result.text, result.text)
    case.check(older, "the first completes")


def a_change_during_the_restore_stays(case):
    damage_large_file(case, 100)
    result = interrupt(case, lambda: [case.write(name, b"later") for name in ("new", "large")])
    case.test.equal(result.text.count("it has changed during the restore"), 2, result.text)
    case.test.equal({name: healing.read(f"{case.dir}/{name}") for name in os.listdir(case.dir)},
                    {"new": b"later", "large": b"later"}, "the files")


CASES = [the_disks_clone,
         a_tree_comes_back, only_what_differs_is_written, one_owners_files, locks_are_respected,
         links_that_lead_outside, retention_is_respected, only_the_result_must_fit_a_quota,
         it_works_on_a_full_disk,
         it_goes_on_after_a_crash, a_change_during_the_restore_stays, auto_delete_spares_the_source,
         open_files_are_respected, writes_grow_with_the_damage, it_shows_its_progress,
         only_their_own_acls_come_back,
         only_an_administrator, moving_the_data_loses_nothing, a_second_one_is_refused,
         it_goes_on_after_a_crash_of_glusterd]


def main(test):
    site = support.Site(test, 3, 2048)
    for volume, (volume_type, options) in VOLUMES.items():
        cases = [case for case in CASES if re.search(test.args.cases, f"{volume}:{case.__name__}")]
        if not cases:
            continue
        site.bricks = {volume: list(site.volume(volume, volume_type, options).bricks)}
        root = site.mount(volume).dir
        for case in cases:
            with test.step(f"{volume}: {case.__name__.replace('_', ' ')}", limit=300):
                case(Case(site, volume, root, case.__name__))
            site.snapshot("delete", "all")


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument("--cases", default=""))
