#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A backup that follows glusterfind stays equal to the volume, or is told that it cannot: the
promise of features/changelog."""
import os
import random
import shutil
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import backup
import clinic as clinics
import harness
import power
import trees

SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
UNCACHED = ["--attribute-timeout=0", "--entry-timeout=0"]


def shuffle(root, choice, steps):
    """Few names, so that they are swapped, reused and nested in one another."""
    def path():
        return os.path.join(root, *choice.choices("abc", k=choice.randint(1, 3)))

    def write(target, _):
        with open(target, "ab") as file:
            file.write(choice.randbytes(9))

    actions = [os.rename] * 6 + [write] * 2 + [lambda one, _: os.mkdir(one)] * 3 + [
        os.link, lambda one, _: os.unlink(one), lambda one, _: shutil.rmtree(one)]
    while steps > 0:
        steps -= not harness.errno_of(choice.choice(actions), path(), path())


def empty_by_hand(server, volume, bricks, keeps_xattrs=False):
    server.gluster("volume", "stop", volume)
    for brick in bricks:
        server.run(["find", brick.dir, "-mindepth", "1" if keeps_xattrs else "0", "-delete"])
        os.makedirs(brick.dir, exist_ok=True)
    server.gluster("volume", "start", volume, *([] if keeps_xattrs else ["force"]))


def next_second():
    second = int(time.time()) + 1
    harness.wait_for(lambda: time.time() > second, 5)
    return second


class Subject:
    def __init__(self, clinic, name, volume_type, options=None, bricks=None):
        self.test, self.clinic, self.name = clinic.test, clinic, name
        self.random = random.Random(self.test.seed)
        self.bricks = clinic.create(name, volume_type, options, bricks).bricks
        self.mount = clinic.pool.mount(name, args=UNCACHED)
        self.root = self.mount.dir
        trees.fill_named(self.root, "tree", self.random, 25)
        self.copy = backup.Backup(clinic.here, "s", name, self.root)

    def gluster(self, verb, *words):
        return self.clinic.here.gluster("volume", verb, self.name, *words)

    def change(self):
        trees.change(self.root + "/tree", self.random, 6)
        shuffle(self.root, self.random, self.random.randint(2, 14))

    def check(self, what, *flags):
        lines = self.copy.update(*flags)
        self.test.equal(self.copy.differences(), [], f"{what}: {lines}"[:3000])
        return lines

    def check_refusal(self, text):
        result = self.copy.pre(ok=None)
        self.test.check(result.status == 1 and text in result.text, result.text)

    def await_bricks(self):
        self.test.await_true(lambda: not harness.errno_of(os.listdir, self.root)
                             and self.gluster("status").count(" N  ") == 0, "the bricks run")

    def await_task(self, *words):
        self.test.await_true(lambda: "in progress" not in self.gluster(*words)
                             and "completed" in self.gluster(*words), "it ends")


def follow_random_changes(clinic, name, volume_type, rounds=25):
    subject = Subject(clinic, name, volume_type)
    for _ in range(clinic.test.number(4, rounds)):
        subject.change()
        subject.check(volume_type)
    clinic.delete(subject.name, subject.mount)


def a_distributed_volume_is_followed(_test, clinic):
    follow_random_changes(clinic, "spread", "distribute 3")


def a_replicated_volume_is_followed(_test, clinic):
    follow_random_changes(clinic, "mirrored", "2 x replica 3 arbiter 1")


def a_dispersed_volume_is_followed(_test, clinic):
    follow_random_changes(clinic, "coded", "2 x disperse 3 redundancy 1", 10)


def a_sharded_file_is_one_file(test, clinic):
    subject = Subject(clinic, "sharded", "distribute 2", SHARDED)
    for offset, line in (9 << 20, b"NEW"), (5 << 20, b"MODIFY"), (5 << 20, b"MODIFY"):
        fd = os.open(subject.root + "/image", os.O_WRONLY | os.O_CREAT)
        os.pwrite(fd, subject.random.randbytes(9), offset)
        os.close(fd)
        test.equal(subject.check("a block"), [[line, b"image"]], "its line")
    clinic.delete(subject.name, subject.mount)


def one_replica_may_be_down(test, clinic):
    subject = Subject(clinic, "replicated", "replica 3")
    subject.change()
    clinics.unplug_disk(subject.bricks[1])
    subject.change()
    subject.check("without a brick")
    subject.change()
    clinics.plug_disk(subject.bricks[1])
    subject.gluster("start", "force")
    test.await_true(lambda: subject.gluster("heal", "info").count("entries: 0") == 3, "it heals")
    subject.check("after the heal")
    clinic.delete(subject.name, subject.mount)


def an_accepted_brick_takes_changes_back(test, clinic):
    subject = Subject(clinic, "accepted", "replica 3")
    old, *others = subject.bricks
    subject.check("at first")
    clinics.unplug_disk(old)
    subject.change()
    subject.check("without a brick")
    for brick in others:
        clinics.unplug_disk(brick)
    clinics.plug_disk(old)
    clinic.here.try_gluster("volume", "start", "accepted", "force")
    test.await_true(lambda: clinic.here.try_gluster(
        "volume", "heal", "accepted", "accept-brick", old.name).status == 0, "it is accepted")
    for brick in others:
        clinics.plug_disk(brick)
    subject.gluster("start", "force")
    test.await_true(lambda: subject.gluster("heal", "info").count("Not filled") == 2,
                    "the others wait")
    subject.check_refusal("does not reach back far enough")
    clinic.delete(subject.name, subject.mount)


def a_move_is_healed_after_it_was_listed(test, clinic):
    subject = Subject(clinic, "replayed", "disperse 3 redundancy 1")
    root = subject.root
    os.makedirs(root + "/old/inner")
    harness.write_text(root + "/old/inner/file", "")
    subject.check("at first")
    subject.gluster("heal", "disable")
    clinics.unplug_disk(subject.bricks[1])
    os.rename(root + "/old", root + "/new")
    clinics.plug_disk(subject.bricks[1])
    subject.gluster("start", "force")
    subject.await_bricks()
    subject.check("before the heal")
    subject.gluster("heal", "enable")
    test.await_true(lambda: subject.gluster("heal", "info").count("Number of entries: 0") == 3,
                    "heal ends")
    os.rename(root + "/new/inner", root + "/moved")
    os.mkdir(root + "/new/inner")
    subject.check("after the heal")
    clinic.delete(subject.name, subject.mount)


def bricks_come_and_go(test, clinic):
    subject = Subject(clinic, "growing", "distribute 2")
    subject.gluster("add-brick", clinic.pool.new_bricks(1)[0].name, "force")
    subject.gluster("rebalance", "start", "force")
    subject.await_task("rebalance", "status")
    moved = [line for line in subject.check("after a rebalance") if line[0] != b"NEW"]
    test.equal(moved, [], "migration neither changes nor deletes")
    subject.change()
    subject.bricks[0].kill()
    subject.await_bricks()
    subject.check("after a brick was killed")
    clinics.unplug_disk(subject.bricks[0])
    subject.check_refusal("cannot read the journal of brick " + subject.bricks[0].name)
    test.equal(subject.copy.pre("--full", ok=None).status, 1, "nor is a full list possible")
    clinics.plug_disk(subject.bricks[0])
    subject.gluster("start", "force")
    subject.await_bricks()
    subject.change()
    subject.gluster("remove-brick", subject.bricks[1].name, "start")
    subject.await_task("remove-brick", subject.bricks[1].name, "status")
    subject.gluster("remove-brick", subject.bricks[1].name, "commit")
    subject.check("after a brick has left")
    subject.check("a full list", "--full")
    clinic.delete(subject.name, subject.mount)


def a_directory_moves_after_a_brick_was_added(test, clinic):
    subject = Subject(clinic, "added", "distribute 1")
    subject.gluster("add-brick", clinic.pool.new_bricks(1)[0].name, "force")
    mount = clinic.pool.mount("added", args=UNCACHED)
    test.run(["ls", "-lR", mount.dir])
    os.rename(mount.dir + "/tree", mount.dir + "/moved")
    subject.check("its contents stay")
    clinic.delete(subject.name, subject.mount, mount)


def lost_records_are_reported(test, clinic):
    disk = power.Disk(clinic.pool[2], 300)
    subject = Subject(clinic, "lossy", "distribute 1", {"storage.reserve": "0"}, [disk.brick("b")])

    def overflow():
        subject.gluster("set", "changelog.max-size", "64KB")
        for number in range(400):
            os.symlink("x", f"{subject.root}/{number:0200}")
            os.unlink(f"{subject.root}/{number:0200}")
            if number % 100 == 99:
                backup.glusterfind(clinic.here, "query", "lossy", "/dev/null", "--since-time",
                                   "4000000000")

    def fill_disk():
        subject.gluster("set", "storage.health-check-interval", "0")
        names = [f"{subject.root}/{letter * 250}" for letter in "ab"]
        harness.write_text(names[0], "")
        for size in "1M", "1k":
            test.run(["dd", "if=/dev/zero", f"of={disk.dir}/{size}", f"bs={size}"], ok=None)

        def record():
            """Records more than the journal's last blocks can take. Then fills what it frees."""
            for _ in range(8):
                harness.errno_of(os.rename, *names)
                harness.errno_of(os.rename, *reversed(names))
            test.run(["dd", "if=/dev/zero", f"of={disk.dir}/1k", "bs=1k", "oflag=append",
                      "conv=notrunc"], ok=None)

        finding = clinic.see("JOURNAL_FAILING", None, provoke=record)
        os.unlink(disk.dir + "/1M")
        os.chmod(subject.root + "/tree", 0o755)
        clinic.await_gone(finding)

    def switch_off_and_on():
        subject.gluster("set", "changelog.changelog", "off")
        subject.check_refusal("changelog.changelog is off")
        test.await_true(lambda: not any(
            name.startswith("journal") for name in os.listdir(disk.dir + "/b/.glusterfs/mortar")),
                        "its files are removed")
        subject.gluster("set", "changelog.changelog", "on")

    def cut_power():
        test.run(["sync", "-f", disk.dir])
        power.cut([disk])
        power.restore([disk])
        subject.await_bricks()

    subject.change()
    subject.gluster("stop")
    power.renew_boot_id(clinic.pool[2])
    subject.gluster("start")
    subject.await_bricks()
    subject.check("after an orderly reboot")
    for loss in overflow, switch_off_and_on, cut_power, fill_disk:
        subject.change()
        loss()
        subject.check_refusal("does not reach back far enough. Use --full")
        subject.check(loss.__name__, "--full")
        subject.change()
        subject.check("afterwards")


def every_server_must_agree(test, clinic):
    clinic.create("plain", "distribute 1")
    clinic.pool[1].kill()
    result = backup.glusterfind(clinic.here, "create", "s", "plain", ok=None)
    test.check(result.status == 1 and "Server s2 does not respond" in result.text, result.text)


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        a_distributed_volume_is_followed, a_replicated_volume_is_followed,
        a_dispersed_volume_is_followed, a_sharded_file_is_one_file, one_replica_may_be_down,
        bricks_come_and_go, a_directory_moves_after_a_brick_was_added, lost_records_are_reported,
        an_accepted_brick_takes_changes_back, a_move_is_healed_after_it_was_listed,
        every_server_must_agree]),
                 __doc__, clinics.add_arguments)
