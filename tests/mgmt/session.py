#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A session that a user wrote down in 2014, word for word but for the address: the service, a volume, its
options, a mount. Then each failure that he met: what is said, and that his cure helps. The programs are
where a package puts them, in this test's own mount namespace."""
import os
import re
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import nfs

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
PROGRAMS = {"src/mgmt": ["glusterd"], "src/cli": ["gluster"], "src/daemon": ["glusterfsd"],
            "scripts": ["mount.glusterfs"]}
BRICK = "/home/test"
NAME = harness.ADDRESS + ":" + BRICK
LABEL = "trusted.glusterfs.volume-id"
CLOSED = "\nWho may mount: root on the servers. To add a host, run: gluster volume allow test HOST"
OPEN = "\nWho may mount: any host. To limit that, run: gluster volume close test"


def install(test):
    """Over the directories of whatever is installed here."""
    sbin, scripts = test.fresh_dir("sbin"), test.fresh_dir("init.d")
    for folder, names in PROGRAMS.items():
        for name in names:
            shutil.copy(os.path.join(harness.build_dir(), folder, name), sbin)
    os.symlink("glusterfsd", sbin + "/glusterfs")
    shutil.copy(os.path.join(ROOT, "packaging", "glusterd.init"), scripts + "/glusterd")
    os.chmod(scripts + "/glusterd", 0o755)
    for above, below in ((sbin, os.path.realpath("/sbin")), (scripts, "/etc/init.d")):
        test.run(["mount", "-t", "overlay", "programs", "-o", "lowerdir=%s:%s" % (above, below), below])
    test.run(["mount", "-t", "tmpfs", "-o", "size=1g", "home", "/home"])
    os.environ["MORTAR_SBINDIR"] = "/usr/sbin"


class Session:
    def __init__(self, test):
        self.test = test
        self.target = test.fresh_dir("mount")

    def types(self, line, status=0, answer=None):
        return self.test.run(["sh", "-c", line], limit=200, ok=(status,),
                             input=answer and answer.encode()).text

    def sees(self, line, said, status=0):
        self.test.equal(self.types(line, status).strip(), said, line)


def the_session(session):
    """Its options are as in his `volume info`."""
    test = session.test
    session.types("service glusterd start")
    os.mkdir(BRICK)
    session.sees("gluster volume create test " + NAME,
                 "volume create: test: success: please start the volume to access data" + CLOSED)
    for option in ("nfs.rpc-auth-allow '*'", "auth.allow all"):
        session.sees("gluster volume set test " + option, "volume set: success")
    said = session.types("gluster volume set test nfs.disable off", answer="y\n")
    test.check(said.endswith("(y/n) volume set: success\n"), "nfs.disable off asks first: " + said)
    session.sees("gluster volume set test nfs.ports-insecure 1", "volume set: success")
    session.sees("gluster volume start test", "volume start: test: success" + OPEN)
    info = re.sub(r"Volume ID: [0-9a-f-]{36}", "Volume ID: ID", session.types("gluster volume info"))
    test.equal(info.strip().split("\n"), [
        "Volume Name: test", "Type: Distribute", "Volume ID: ID", "Status: Started",
        "Snapshot Count: 0", "Number of Bricks: 1", "Transport-type: tcp", "Bricks:",
        "Brick1: " + NAME, "Options Reconfigured:", "nfs.ports-insecure: 1",
        "nfs.rpc-auth-allow: *", "storage.fips-mode-rchecksum: on", "transport.address-family: inet",
        "nfs.disable: off", "storage.max-hardlinks: 0", "auth.allow: all", "auth.any-user: none",
        "server.allow-insecure: off", "client.bind-insecure: off"], "volume info")
    said = session.types("service glusterd status")
    for process in ("glusterd -p /run/glusterd.pid", "glusterfsd -s %s --volfile-id test.%s.home-test"
                    % (harness.ADDRESS, harness.ADDRESS)):
        test.check(process in said, "service glusterd status shows %s: %s" % (process, said))


def the_mount(session):
    test = session.test
    session.types("mount -t glusterfs %s:/test %s" % (harness.ADDRESS, session.target))
    session.types("qemu-img create -f raw %s/test.img 5G || truncate -s 5G %s/test.img"
                  % (session.target, session.target))
    test.equal(os.stat(BRICK + "/test.img").st_size, 5 << 30, "the image is on the brick")
    with open(session.target + "/file", "w", encoding="ascii") as out:
        out.write("there")
    with open(BRICK + "/file", encoding="ascii") as data:
        test.equal(data.read(), "there", "and what is written")
    session.types("umount " + session.target)


def no_daemon(session):
    """Connection failed: start the service."""
    session.types("service glusterd stop")
    session.types("service glusterd status", 1 if os.path.exists("/run/glusterd.pid") else 3)
    session.sees("gluster volume info",
                 "Connection failed. Please check if gluster daemon is operational.", 1)
    session.types("service glusterd start")
    session.test.check("Status: Started" in session.types("gluster volume info"), "it is back")


def nfs_ports(session):
    """What made NFS work for him is set, stopped and started."""
    session.sees("gluster volume set test nfs.ports-insecure 1", "volume set: success")
    session.sees("gluster --mode=script volume stop test", "volume stop: test: success")
    session.sees("gluster volume start test", "volume start: test: success" + OPEN)
    session.test.equal(nfs.status(nfs.mount, harness.ADDRESS, "/test", is_privileged=False), 0,
                       "NFS mounts from a high port")
    session.test.check("glusterfs -s localhost --volfile-id gluster/nfs"
                       in session.types("service glusterd status"), "the NFS server is listed")


def another_disk(session):
    """The wrong disk is on the brick's directory: mount the right one."""
    test = session.test
    session.sees("gluster --mode=script volume stop test", "volume stop: test: success")
    right = os.getxattr(BRICK, LABEL)
    session.types("mount -t tmpfs -o size=64m wrong " + BRICK)
    os.setxattr(BRICK, LABEL, bytes(range(16)))
    said = session.types("gluster volume start test", 1)
    test.equal(said.strip(), "volume start: test: failed: Volume id mismatch for brick %s. Expected "
               "volume id %s, volume id %s found" % (NAME, text_of(right), text_of(bytes(range(16)))),
               "another disk")
    session.types("umount " + BRICK)
    session.sees("gluster volume start test", "volume start: test: success" + OPEN)


def text_of(label):
    digits = label.hex()
    return "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))


def used_brick(session):
    """Already part of a volume: its marks are taken away."""
    test = session.test
    session.sees("gluster --mode=script volume stop test", "volume stop: test: success")
    session.sees("gluster --mode=script volume delete test", "volume delete: test: success")
    said = session.types("gluster volume create test " + NAME, 1)
    test.check("%s or a prefix of it is already part of a volume" % BRICK in said, said)
    cures = re.findall(r"^\s*(setfattr -x .*)$", said, re.M)
    test.equal(cures, ["setfattr -x trusted.glusterfs.volume-id %s" % BRICK,
                       "setfattr -x trusted.gfid %s" % BRICK], "the cure is said")
    for cure in cures:
        session.types(cure)
    session.sees("gluster volume create test " + NAME,
                 "volume create: test: success: please start the volume to access data" + CLOSED)
    session.sees("gluster volume start test", "volume start: test: success" + CLOSED)
    session.types("mount -t glusterfs %s:/test %s" % (harness.ADDRESS, session.target))
    test.check(os.path.exists(session.target + "/file"), "his files are there")
    session.types("umount " + session.target)


def the_end(session):
    session.sees("gluster --mode=script volume stop test", "volume stop: test: success")
    session.types("service glusterd stop")


def story(test):
    session = Session(test)
    install(test)
    for act in (the_session, the_mount, no_daemon, nfs_ports, another_disk, used_brick, the_end):
        with test.step(act.__name__.replace("_", " "), limit=400):
            act(session)


harness.main(story, __doc__)
