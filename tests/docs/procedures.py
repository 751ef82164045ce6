#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The guide's procedures work as written, one after the other on the pool of its first volume."""
import os
import pathlib
import re
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import volumes
from reader import ROOT, Reader, blocks

DATA = pathlib.Path("/mnt/data")
HELLO = DATA / "hello.txt"
NAMES = {f"file{number}" for number in range(40)}
LIMIT_S = 600


def files_on(reader, server, disk="disk1"):
    """The NAMES whose data is on that brick. Each file contains its name."""
    return set(reader.hosts[server].run(["sh", "-c", f"cat /srv/{disk}/brick/file*"]).text.split())


def prepare_disk(reader, where, disk="disk1"):
    code = blocks("first-volume.md", "Prepare the disks")
    reader.run(code.replace("every server", where).replace("disk1", disk))


def quick_start(test, reader):
    reader.follow("quick-start.md", "Create a volume", "Use it", "Undo a mistake", "Clean up")


def first_volume(test, reader):
    """With the bricks that the other pages name. managed_volume.py follows the page as it is."""
    manual = blocks("first-volume.md", "Choosing the bricks yourself")
    code = blocks("first-volume.md").removesuffix(manual)
    reader.run(re.sub(r"(gluster pool add-disk .*\n)+.* auto\n", manual, code))
    for name in NAMES:
        (DATA / name).write_text(name + "\n")
    test.await_true(lambda: files_on(reader, "server3") == NAMES, "the files are replicated")


def replace_disk(test, reader):
    reader.follow("replacing.md", "Before you start", "Replace a disk", "Check")
    test.equal(files_on(reader, "server2"), NAMES, "files on the new disk")


def reinstall_server2(reader):
    server = reader.hosts["server2"]
    server.kill()
    server.run(["find", server.work, "-mindepth", "1", "-delete"])
    reader.run("umount /srv/disk1; : >/etc/fstab", "server2")
    prepare_disk(reader, "server2")
    server.start()


def replace_server_with_same_name(test, reader):
    reinstall_server2(reader)
    reader.follow("replacing.md", "With the same name")
    test.equal(files_on(reader, "server2"), NAMES, "files on the new server")


def lose_configuration(reader):
    reader.run(f"umount {DATA}", "the client")
    for server in reader.pool.servers[:3]:
        server.kill()
    for server in reader.pool.servers[:3]:
        server.run(["find", server.work, "-mindepth", "1", "-delete"])
        server.start()


def recover_volume(test, reader):
    lose_configuration(reader)
    reader.follow("restoring.md", "Every server has lost it")
    test.equal({(DATA / name).read_text().strip() for name in NAMES}, NAMES, "the recovered files")


def grow_and_shrink(test, reader):
    prepare_disk(reader, "every server", "disk2")
    reader.follow("growing.md", "Add bricks and rebalance", "Check")
    moved = files_on(reader, "server1", "disk2")
    test.check(moved, "files have moved to the new bricks")
    test.equal(files_on(reader, "server1"), NAMES - moved, "files on the old bricks")
    reader.follow("shrinking.md", "Remove bricks")
    test.equal(files_on(reader, "server1"), NAMES, "files on the remaining bricks")


def back_up_and_restore(test, reader):
    reader.follow("backup.md", "Back up")
    HELLO.unlink()
    reader.follow("backup.md", "Restore")
    test.equal(HELLO.read_text(), "hello\n", "the file from the backup")


def replace_server_with_other_name(test, reader):
    reader.hosts["server2"].kill()
    prepare_disk(reader, "server4")
    reader.follow("replacing.md", "With another name")
    test.equal(files_on(reader, "server4"), NAMES, "files on the new server")


def snapshots(test, reader):
    reader.follow("snapshots.md", "Take a snapshot")
    HELLO.unlink()
    reader.follow("snapshots.md", "Restore a file")
    for path in HELLO, DATA / "hello-monday.txt":
        test.equal(path.read_text(), "hello\n", f"{path} from the snapshot")
    reader.follow("snapshots.md", "Clone a volume", "Restore the volume", "Schedules")
    test.equal(set(os.listdir(DATA)), NAMES | {HELLO.name}, "files of the restored volume")


def damaged_files(test, reader):
    (reports := DATA / "reports").mkdir()
    for name in "abc":
        (reports / name).write_text(name)
    reader.pool[0].gluster("snapshot", "create", "good", "data", "no-timestamp")
    for name in "ab":
        (reports / name).write_text("damaged")
    (reports / "b").rename(reports / "b.locked")
    reader.follow("damaged-files.md")
    test.equal({path.name: path.read_text() for path in reports.iterdir()},
               {name: name for name in "abc"}, "the restored files")
    reader.run(f"rm -r {reports}", "the client")


def shadow_copies(test, reader):
    reader.follow("samba.md", "Shadow copies")
    name = reader.pool[0].gluster("snapshot", "create", "manual", "data").split("manual_")[1]
    version = "@" + name.split()[0]
    HELLO.write_text("changed\n")
    home = test.fresh_dir("samba")
    places = ["private dir", "lock directory", "state directory", "cache directory",
              "pid directory", "ncalrpc dir"]
    harness.write_text(home + "/smb.conf", "\n".join([
        "[global]", *(f"{place} = {home}" for place in places), f"log file = {home}/log",
        "map to guest = Bad User", "guest account = root", "load printers = no",
        "[data]", "path = /", "guest ok = yes", "kernel share modes = no",
        "glusterfs:volume = data", "glusterfs:volfile_server = server1",
        blocks("samba.md", "Shadow copies", "ini"),
        # What the page says of a share through libgfapi. integrations/samba_share.py has the other.
        "vfs objects = shadow_copy2 glusterfs", "shadow:snapdir = /.snaps",
        "shadow:mountpoint = /", "shadow:basedir = /"]))
    smbd = subprocess.Popen(["smbd", "-F", "--no-process-group", "-s", home + "/smb.conf"],
                            env={**os.environ, **volumes.environment()}, stdin=subprocess.DEVNULL,
                            start_new_session=True)

    def smbclient(command):
        return test.run(["smbclient", "//127.0.0.1/data", "-N", "-c", command]).text

    test.await_true(lambda: harness.port_answers(445), "smbd listens")
    test.await_true(lambda: version in smbclient("allinfo hello.txt"),
                    version + " is a previous version")
    smbclient(f"get {version}/hello.txt {home}/old")
    test.equal(pathlib.Path(home, "old").read_text(), "hello\n", "the previous version")
    smbd.terminate()
    smbd.wait()


def admit_a_client(test, reader):
    test.run(["umount", str(DATA)])
    reader.run("gluster pool secure off\ngluster client remove client1")
    refusal = test.run(["mount", str(DATA)], ok=None).text
    test.check(f"gluster volume allow data {reader.client.address}" in refusal, refusal)
    reader.follow("mounting.md", "Admit a client")
    test.run(["mount", str(DATA)])


def as_nobody(*words):
    return ["env", *(f"{key}={value}" for key, value in volumes.environment().items()),
            "setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", *words]


def vhost_user_disk_needs_no_step(test, reader):
    unit = (ROOT / "packaging/gluster-vhost-user-blk@.service").read_text()
    capability = re.search("AmbientCapabilities=CAP_(.*)", unit)[1].lower()
    image = DATA / "web.img"
    image.write_bytes(bytes(1 << 20))
    shutil.chown(image, "nobody")
    os.mkdir("/mnt/sockets")
    shutil.chown("/mnt/sockets", "nobody")
    log = pathlib.Path(test.fresh_dir("vhost"), "log")
    with log.open("wb") as output:
        disk = subprocess.Popen(
            as_nobody(f"--inh-caps=+{capability}", f"--ambient-caps=+{capability}",
                      harness.build_dir() + "/src/vhost/gluster-vhost-user-blk", "--socket",
                      "/mnt/sockets/web", "gluster://server1/data/web.img"), stderr=output)
    test.await_true(lambda: b"serving web.img" in log.read_bytes(), "the disk is served")
    disk.terminate()
    disk.wait()
    image.unlink()


def programs_that_are_not_root(test, reader):
    page = (ROOT / "docs/guide/security.md").read_text()
    reader.run("groupadd -rf gluster")      # as the package does
    for host, server, pattern in (("server1", "localhost", "usermod [^`]*"),
                                  ("the client", "server1", "gluster volume allow [^`]* any-user")):
        program = as_nobody("qemu-img", "info", "-f", "raw", f"gluster://{server}/data/hello.txt")
        refusal = reader.hosts[host].run(program, ok=None).text
        test.check("may not mount data" in refusal, refusal)
        reader.run(re.search(pattern, page)[0].replace("libvirt-qemu", "nobody")
                   .replace("images HOST", f"data {reader.client.address}"))
        reader.hosts[host].run(program)


def close_an_open_volume(test, reader):
    reader.run("gluster volume reset data auth.allow")
    reader.follow("security.md", "Close an older volume")
    reader.run('gluster volume allow data  # no longer says "all"')
    test.equal(set(os.listdir(DATA)), NAMES | {HELLO.name}, "files on the mount that stays")


def clients(test, reader):
    reader.follow("secure-pool.md", "Secure the pool", "Add a client")
    test.await_true(lambda: "shut out" not in reader.pool[0].try_gluster("health").text, "keys")
    reader.follow("secure-pool.md", "Enforce keys")
    HELLO.write_text("secured\n")
    test.run(["umount", str(DATA)])
    reader.follow("secure-pool.md", "Remove a client")
    test.check("has been removed" in test.run(["mount", str(DATA)], ok=None).text, "the refusal")


def main(test):
    if any(path.startswith(("/mnt/", "/srv/"))
           for path in (str(ROOT), harness.build_dir(), test.fresh_dir("any"))):
        test.skip("the guide's /mnt and /srv would hide this test's own files")
        return
    reader = Reader(test)
    for procedure in (quick_start, first_volume, replace_disk, replace_server_with_same_name,
                      recover_volume, grow_and_shrink, back_up_and_restore,
                      replace_server_with_other_name, snapshots, damaged_files, shadow_copies,
                      admit_a_client, vhost_user_disk_needs_no_step, programs_that_are_not_root,
                      close_an_open_volume, clients):
        with test.step(procedure.__name__, LIMIT_S):
            procedure(test, reader)


if __name__ == "__main__":
    harness.main(main, __doc__, leases=True)
