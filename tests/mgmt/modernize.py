#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`volume modernize` gives an older volume the settings of a new one."""
import os
import pathlib
import re
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness

GUIDE = pathlib.Path(__file__).resolve().parents[2] / "docs/guide/vm-storage.md"


def convert_by_the_guide(test, image):
    command, = re.findall(r"`(cp [^`]*IMAGE)`", GUIDE.read_text(encoding="utf-8"))
    os.chown(image, 107, 108)
    os.chmod(image, 0o600)
    test.run(["sh", "-ec", 'cd "$(dirname "$0")"; ' + command.replace("IMAGE", '"$0"'), image])
    found = os.stat(image)
    test.equal((found.st_uid, found.st_gid, found.st_mode & 0o777), (107, 108, 0o600), "its rights")
    test.equal(pathlib.Path(image).read_bytes(), b"data", "its contents")


def an_older_volume_gets_what_a_new_one_has(test, clinic):
    def volume(*words):
        return clinic.here.gluster("volume", *words)

    def options(name):
        return sorted(volume("info", name).split("Options Reconfigured:")[1].splitlines())

    def block_size(name, other=None, creates=False):
        path = f"{(other or mount).dir}/{name}"
        if creates:
            harness.errno_of(os.unlink, path)
            harness.write_text(path, "data")
        return int(os.getxattr(path, "glusterfs.shard.block-size"))

    clinic.create("old", "replica 3", {"features.shard": "on"})
    clinic.create("new", "replica 3", {"group": "virt"})
    test.check("lacks none" in volume("modernize", "new"), "a new volume lacks nothing")
    volume("reset", "old", "storage.max-hardlinks")
    volume("set", "old", "group", "virt")
    volume("set", "old", "cluster.choose-local", "off", "client.event-threads", "4")
    mount = clinic.pool.mount("old")
    harness.write_text(mount.dir + "/image", "data")
    before = options("old")
    listed = [line.split()[0] for line in volume("modernize", "old").splitlines()[1:-1]]
    test.equal(listed[:3], ["storage.max-hardlinks", "cluster.choose-local",
                            "client.event-threads"], "what it lacks")
    test.equal(options("old"), before, "the list changes nothing")
    clinic.cure(clinic.see("DEFAULTS_MISSING", "healthy", "old", "max-hardlinks"))
    test.equal(options("old"), options("new"), "the options afterwards")
    test.equal(block_size("image"), 64 << 20, "an image keeps its blocks")
    wanted = block_size("image", clinic.pool.mount("new"), creates=True)
    test.await_true(lambda: block_size("later", creates=True) == wanted, "new files have others")
    convert_by_the_guide(test, mount.dir + "/image")
    test.equal(block_size("image"), wanted, "the converted image's blocks")
    test.equal(block_size("."), 0, "what is not sharded has none")
    volume("set", "old", "storage.max-hardlinks", "100")
    test.check("lacks none" in volume("modernize", "old"), "a chosen value stays")


def main(test):
    clinics.Clinic(test).run_cases([an_older_volume_gets_what_a_new_one_has])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
