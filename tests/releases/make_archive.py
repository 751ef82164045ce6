#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Makes the archive of what a release stores, with that release's programs.

    MORTAR_BUILD=ITS-BUILD tests/releases/make_archive.py 0.9

The first server crashes and misses changes, which are left pending. The others stop cleanly.
"""
import json
import os
import pprint
import shutil

import archives
import harness
import healing

KIB, MIB = 1 << 10, 1 << 20
USER = 1000
SINCE = {"pools": "0.2", "dispersed": "0.3", "snapshots": "0.3", "quota": "0.3", "bitrot": "0.3",
         "trash": "0.5", "users' limits": "0.8", "retired options": "0.9"}
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
RETIRED = {"network.idle-timeout": "600", "performance.directory-delegation": "on"}
FOREVER = str((1 << 31) - 1)


def has(test, feature):
    return archives.number_of(test.args.release) >= archives.number_of(SINCE[feature])


def write(path, size, offset=0, word="old"):
    """Each KiB is different, yet compresses well."""
    lines = (f"{word} {os.path.basename(path)} {at}\n".ljust(KIB, ".")
             for at in range(offset, offset + size, KIB))
    fd = os.open(path, os.O_WRONLY | os.O_CREAT, 0o644)
    os.pwrite(fd, "".join(lines).encode()[:size], offset)
    os.fsync(fd)
    os.close(fd)


def populate(root):
    for folder in "dir/below", "limited", "deleted/below", "removed":
        os.makedirs(f"{root}/{folder}")
    for name in ("dir/below/file", "dir/\u00e9 b", "deleted/below/file", "removed/file", "cut",
                 "replaced", "renamed", "chmod", "limited/file"):
        write(f"{root}/{name}", 5000)
    for name in "signed", "overwritten":
        write(f"{root}/{name}", 300 * KIB)
    write(root + "/empty", 0)
    for offset in 0, 4 * MIB - KIB, 9 * MIB:
        write(root + "/sparse", 2 * KIB, offset)
    os.link(root + "/dir/below/file", root + "/link")
    os.symlink("dir/below", root + "/symlink")
    os.mkfifo(root + "/fifo")
    os.setxattr(root + "/dir", "user.note", b"old")
    os.chown(root + "/limited/file", USER, USER)
    for number in range(4):     # on a distributed volume, some get a linkto file
        write(f"{root}/dir/{number}", 10)
        os.rename(f"{root}/dir/{number}", f"{root}/dir/moved-{number}")


def change(root):
    write(root + "/overwritten", 2 * KIB, 130 * KIB, "new")
    write(root + "/sparse", 2 * KIB, 4 * MIB - KIB, "new")
    write(root + "/sparse", KIB, 13 * MIB, "new")
    write(root + "/limited/new", 64 * KIB, word="new")
    os.truncate(root + "/cut", 100)
    os.unlink(root + "/replaced")
    write(root + "/replaced", 5000, word="new")
    os.mkdir(root + "/new")
    os.rename(root + "/renamed", root + "/new/name")
    shutil.rmtree(root + "/removed")
    os.chmod(root + "/chmod", 0o600)
    os.setxattr(root + "/dir", "user.note", b"new")


def describe(pool, volume):
    """Through a new mount, which has cached nothing."""
    mount = pool.mount(volume)
    tree = archives.describe(mount.dir)
    mount.umount()
    return tree


def use_features(test, pool, name):
    """Returns what to expect of them."""
    def volume(verb, *words):
        return pool[0].gluster("volume", verb, name, *words)

    expected = {}
    if has(test, "quota"):
        volume("quota", "enable")
        volume("quota", "limit-usage", "/limited", "1MB")
    if has(test, "users' limits"):
        volume("quota", "limit-usage", "user", str(USER), "2MB")
        expected["user"] = (USER, 2 * MIB)
    if has(test, "bitrot"):
        volume("bitrot", "enable")
        volume("bitrot", "scrub", "ondemand")
        test.await_true(lambda: is_signed(volume("bitrot", "scrub", "status")), "all is signed")
        expected["signed"] = "signed"
    if has(test, "snapshots"):
        expected["snapshot"] = describe(pool, name)
        pool[0].gluster("snapshot", "create", name + "-snapshot", name, "no-timestamp")
    if has(test, "trash"):
        volume("set", "features.trash-max-age", FOREVER)
        volume("set", "features.trash", "on")
        mount = pool.mount(name)
        expected["deleted"] = archives.describe(mount.dir + "/deleted")
        shutil.rmtree(mount.dir + "/deleted")
        mount.umount()
    return expected


def is_signed(status):
    return "Signing" not in status and "pending to complete" not in status


def volumes_of(test):
    if not has(test, "pools"):
        return {"plain": ("distribute 1", {})}
    volumes = {"plain": ("distribute 3", RETIRED if has(test, "retired options") else {}),
               "replica": ("replica 3", {}), "sharded": ("replica 3 arbiter 1", SHARDED)}
    return volumes | ({"dispersed": ("disperse 3", {})} if has(test, "dispersed") else {})


def leave_heals_pending(test, site, expected):
    pool = site.pool
    redundant = [name for name in expected if name != "plain"]
    for name in redundant:
        pool[0].gluster("volume", "heal", name, "disable")
    pool[0].kill()
    for name in redundant:
        mount = pool.mount(name)
        change(mount.dir)
        mount.umount()
        expected[name]["tree"] = describe(pool, name)
        expected[name]["heals"] = True
        test.require(healing.unfinished(site.bricks(name)[1]), f"{name} needs heal")
        if "signed" in expected[name]:
            listing = json.loads(pool[1].gluster("volume", "quota", name, "list", "--json"))
            expected[name]["limits"] = listing["limits"]


def fill(test, site):
    pool, expected = site.pool, {}
    for server in pool.servers:
        server.start()
    for server in pool.servers[1:]:
        pool.probe(server)
    for name, (layout, options) in volumes_of(test).items():
        pool.create(name, layout, options, site.bricks(name, len(pool.servers)))
        mount = pool.mount(name)
        populate(mount.dir)
        mount.umount()
        has_features = name in ("replica", "dispersed")
        expected[name] = use_features(test, pool, name) if has_features else {}
        expected[name]["tree"] = describe(pool, name)
    if has(test, "pools"):
        leave_heals_pending(test, site, expected)
    for name, facts in expected.items():
        facts["info"] = pool[-1].gluster("volume", "info", name)
    return expected


def pack(test, site, expected):
    for server in site.pool.servers:
        if server.glusterd.is_running():
            site.stop(server)
        test.run(["cp", "-a", server.work, f"{site.dir}/{server.name}"])
    test.run(["fstrim", site.disk])
    site.unmount_disk()
    test.run(["xfs_repair", "-L", "-f", site.dir + "/disk"])    # its spent log is half the size
    test.run(["fallocate", "--dig-holes", site.dir + "/disk"])
    harness.write_text(site.dir + "/expected", pprint.pformat(expected, width=200))
    test.run(["tar", "--sparse", "--numeric-owner", "--sort=name", "-I", "xz -6", "-cf",
              archives.path_of(test.args.release), "-C", site.dir, "."])


def main(test):
    with test.step("the release", limit=900):
        site = archives.Site(test)
        if not has(test, "pools"):
            del site.pool.servers[1:]
        test.run(["mkfs.xfs", "-q", "-d", f"file,name={site.dir}/disk,size={archives.IMAGE_MIB}m"])
        site.mount_disk()
        pack(test, site, fill(test, site))


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument("release"))
