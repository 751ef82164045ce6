#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`.snaps` shows each directory as it was, through FUSE, NFS and libgfapi. Nothing in it can be
changed, and it lets no user past the modes that a snapshot has (features/snapshots)."""
import errno
import os
import re
import sys
import uuid

import support
import harness
import healing
import nfs
import trees
import volumes

sys.path.insert(1, support.SOURCE + "/tests/gfapi")
import glfs

OPTIONS = {"features.uss": "on", "nfs.disable": "off", "nfs.register-with-portmap": "off",
           "nfs.nlm": "off", "features.shard": "on", "features.shard-block-size": "4MB"}
IDENTITY = ("ino", "gfid")


def await_listing(site, path, names):
    site.await_true(lambda: os.listdir(path) == names, f"{path} lists {names}")


def as_nobody(test, root, *argv):
    return test.run(["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", *argv],
                    cwd=root, ok=None)


def prepare(test, site, root):
    trees.fill(root, test.random, 40)
    os.makedirs(root + "/private/moved")
    os.chmod(root + "/private", 0o700)
    for path in ("tree/note", "private/moved/secret", "mine"):
        support.write_synced(f"{root}/{path}", b"old")
    os.chmod(root + "/mine", 0o600)
    support.write_synced(root + "/large", test.random.randbytes(9 * support.MIB))
    before = trees.snapshot(root, without=IDENTITY)
    site.take("one", "v")
    support.write_synced(root + "/tree/note", b"new")
    os.rename(root + "/private/moved", root + "/public")
    os.unlink(root + "/public/secret")
    os.mkdir(root + "/later")
    site.take("two", "v")
    return before


def through_fuse(test, site, root, before):
    test.equal((os.listdir(root + "/.snaps"), ".snaps" in os.listdir(root)), ([], False),
               "it is hidden, and has only activated snapshots")
    for name in ("one", "two"):
        site.snapshot("activate", name)
    await_listing(site, root + "/.snaps", ["one", "two"])
    test.equal(trees.differences(trees.snapshot(root + "/.snaps/one", without=IDENTITY), before),
               [], "the tree")
    notes = [f"{root}/{path}" for path in (
        "tree/.snaps/one/note", "tree/.snaps/two/note", "tree/note")]
    test.equal(list(map(healing.read, notes)), [b"old", b"new", b"new"], "a subdirectory")
    test.equal(len({os.stat(path).st_ino for path in notes}), 3, "each has its own inode number")
    test.equal(os.listdir(root + "/later/.snaps"), ["two"], "a directory that is newer")
    test.run(["cp", root + "/.snaps/one/large", root + "/copy"])
    test.check(healing.read(root + "/copy") == healing.read(root + "/large"), "cp out of it")
    for change in (lambda path: open(path, "r+b"), os.unlink, lambda path: os.chmod(path, 0),
                   lambda path: os.mkdir(path + "2"), lambda path: os.rename(path, path + "2")):
        test.equal(harness.errno_of(change, notes[0]), errno.EROFS, "a change")
    test.equal(harness.errno_of(os.link, notes[0], root + "/link"), errno.EXDEV, "a hard link")
    test.equal(harness.errno_of(os.rmdir, root + "/.snaps"), errno.EROFS, "rmdir")
    test.equal(as_nobody(test, root, "cat", "tree/.snaps/one/note").text, "old", "a user reads")
    for path in (".snaps/one/mine", ".snaps/one/private/moved/secret", "public/.snaps/one/secret"):
        test.check(as_nobody(test, root, "cat", path).status != 0, f"a user cannot read {path}")
    test.equal(os.listdir(root + "/private/.snaps"), ["one", "two"], "rights that are the same")
    test.equal(os.listdir(root + "/private/../public/.snaps"), ["two"], "rights that differ")


def each_path_is_a_directory_of_its_own(test, root):
    inner = os.open(root + "/tree/.snaps/one", os.O_RDONLY)
    test.check(os.fstat(inner).st_ino != os.stat(root + "/.snaps/one/tree").st_ino, "two inodes")
    test.equal(sorted(os.listdir(root + "/.snaps/one/tree")), sorted(os.listdir(inner)),
               "with the same entries")
    test.equal(os.stat("../..", dir_fd=inner).st_ino, os.stat(root + "/tree").st_ino,
               "the other path does not move it")
    with os.scandir(inner) as entries:
        test.check(all(entry.inode() == entry.stat(follow_symlinks=False).st_ino
                       for entry in entries), "a listing has the inode numbers that stat has")
    os.close(inner)


def a_real_directory_comes_first(test, site, root):
    os.makedirs(root + "/real/.old")
    support.write_synced(root + "/real/.old/file", b"real")
    site.here.gluster("volume", "set", "v", "features.uss", "on")
    site.await_true(lambda: os.path.exists(root + "/.old"), "it is turned on")
    test.equal(os.listdir(root + "/real/.old"), ["file"], "its entries")
    test.run(["rm", "-r", root + "/real"])


def a_half_renamed_directory_has_one_name(test, site):
    """Each directory is renamed on the brick that its new name hashes to, as a rename begins."""
    volume = site.volume("half", "distribute 3")
    live = site.mount("half")
    homes = {}
    for number in range(8):
        os.makedirs(f"{live.dir}/old{number}/below")
        for name in "abcd":
            os.mknod(f"{live.dir}/old{number}/{name}")
        os.mknod(f"{live.dir}/new{number}")
        homes[number] = next(brick for brick in volume.bricks
                             if os.path.exists(f"{brick.dir}/new{number}"))
        os.unlink(f"{live.dir}/new{number}")
    live.umount()
    text = site.here.gluster("system::", "getspec", "half")
    for brick, block in zip(volume.bricks, re.findall(r"volume half-client.*?end-volume", text,
                                                      re.DOTALL)):
        alone = harness.Mount(test, "ours", volfile=block + "\n").mount()
        for number in (number for number, home in homes.items() if home is brick):
            os.rename(f"{alone.dir}/old{number}", f"{alone.dir}/new{number}")
        alone.umount()
    site.take("halves", "half")
    root = site.open("halves", "half").dir
    names = sorted(os.listdir(root))
    test.equal(sorted(name[-1] for name in names), list("01234567"), f"each once in {names}")
    test.equal([f"{age}{number}" for age in ("new", "old") for number in range(8)
                if os.path.exists(f"{root}/{age}{number}")], names, "lookups agree")
    test.equal({tuple(sorted(os.listdir(f"{root}/{name}"))) for name in names},
               {("a", "b", "below", "c", "d")}, "with all its entries")


def a_half_migrated_file_is_readable(test, site):
    """Both copies are sealed, as when the rebalance process dies between two steps."""
    bricks = site.volume("sealed", "distribute 2", disks=site.disks[:1]).bricks
    live = site.mount("sealed")
    support.write_synced(live.dir + "/file", b"data")
    live.umount()
    site.here.gluster("volume", "stop", "sealed")
    source = 0 if os.path.exists(bricks[0].dir + "/file") else 1
    names = [f"sealed-client-{index}" for index in (source, 1 - source)]
    paths = [bricks[index].dir + "/file" for index in (source, 1 - source)]
    gfid = uuid.UUID(bytes=os.getxattr(paths[0], "trusted.gfid"))
    handle = f"{bricks[1 - source].dir}/.glusterfs/{gfid.hex[:2]}/{gfid.hex[2:4]}/{gfid}"
    test.run(["cp", "-a", *paths])
    os.makedirs(os.path.dirname(handle), exist_ok=True)
    os.link(paths[1], handle)
    for path, other in zip(paths, reversed(names)):
        os.setxattr(path, "trusted.mortar.migration", f"{gfid} 0644 {' '.join(names)}\0".encode())
        os.setxattr(path, "trusted.glusterfs.dht.linkto", other.encode() + b"\0")
        os.chmod(path, 0o1000)
    site.here.gluster("volume", "start", "sealed")
    site.take("midway", "sealed")
    root = site.open("midway", "sealed").dir
    test.equal((os.listdir(root), healing.read(root + "/file")), (["file"], b"data"), "the file")


def through_nfs(test, site):
    def handle(*names):
        found = nfs.mount("s1", "/v")
        for name in names:
            found = client.lookup(found, name)
        return found

    client = nfs.Client("s1")
    site.await_true(lambda: not nfs.status(handle, "tree", ".snaps", "two"), "NFS has it")
    file = handle("tree", ".snaps", "one", "note")
    test.check(nfs.status(client.write, file, b"x"), "a write fails")
    test.check(nfs.status(handle, "tree", ".snaps", "one", ".."), "no way out of an export")
    nfs.kill_server(site.here)

    def read_again():
        try:
            return nfs.Client("s1").read(file)
        except (OSError, nfs.Error):
            return None

    site.await_true(read_again, "the handle outlives the server")
    test.check(b"old" in str(read_again()).encode(), "its contents")


def through_libgfapi(test):
    api = glfs.Api(volumes.library("ours"))
    fs = api.connect("v", "s1")
    file = api.open(fs, "tree/.snaps/one/note", os.O_RDONLY)
    test.equal(api.get(file, 10, 0), b"old", "a read")
    api.close(file)
    test.equal(harness.errno_of(api.open, fs, "tree/.snaps/one/note", os.O_RDWR), errno.EROFS,
               "an open for writing")
    api.fini(fs)


def changes_reach_a_mount(test, site, root):
    below = site.pool.mount("v", args=["--subdir-mount=/later"])
    test.equal((os.listdir(below.dir + "/.snaps/two"), os.path.exists(below.dir + "/.snaps/one")),
               ([], False), "a subdirectory mount sees no more than its directory")
    below.umount()
    old = site.pool.mount("v", kind="genuine")
    test.equal(healing.read(old.dir + "/tree/note"), b"new", "GlusterFS's client still mounts")
    old.umount()
    with open(root + "/.snaps/one/large", "rb", buffering=0) as file:
        site.snapshot("delete", "one")
        await_listing(site, root + "/.snaps", ["two"])
        test.equal(harness.errno_of(file.read, 1), errno.ESTALE, "a file of a deleted snapshot")
    site.refuses("volume set v features.snapshot-directory plain", "must be a dot")
    site.here.gluster("volume", "set", "v", "features.snapshot-directory", ".old")
    site.here.gluster("volume", "set", "v", "features.show-snapshot-directory", "on")
    site.await_true(lambda: os.path.isdir(root + "/.old"), "it is renamed")
    test.check(".old" not in os.listdir(root), "a mount does not list it")
    for share in "/", "/tree":
        samba = site.pool.mount("v", args=[
            "--xlator-option=*-snapview-client.snapdir-entry-path=" + share])
        test.equal([path for path in ("/", "/tree") if ".old" in os.listdir(samba.dir + path)],
                   [share], "where a client with Samba's option lists it")
        samba.umount()
    with open(root + "/.old/two/tree/note", "rb"):
        site.here.gluster("volume", "set", "v", "features.uss", "off")
        site.await_true(lambda: not os.path.exists(root + "/.old"), "it is turned off")


def main(test):
    site = support.Site(test, servers=2)
    site.volume("v", "2 x replica 2", OPTIONS)
    mount = site.mount("v")
    before = prepare(test, site, mount.dir)
    with test.step("FUSE", limit=300):
        through_fuse(test, site, mount.dir, before)
        each_path_is_a_directory_of_its_own(test, mount.dir)
    with test.step("NFS", limit=300):
        through_nfs(test, site)
    with test.step("libgfapi", limit=300):
        through_libgfapi(test)
    with test.step("changes reach a mount", limit=300):
        changes_reach_a_mount(test, site, mount.dir)
        a_real_directory_comes_first(test, site, mount.dir)
    with test.step("renames and migrations that were under way", limit=300):
        a_half_migrated_file_is_readable(test, site)
        a_half_renamed_directory_has_one_name(test, site)


if __name__ == "__main__":
    harness.main(main, __doc__)
