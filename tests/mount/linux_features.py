#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Features of Linux that programs expect of a local file system, on a mount."""
import ctypes
import errno
import os
import pathlib
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

LIBC = ctypes.CDLL(None, use_errno=True)


def shell(test, folder, script):
    return test.run(["bash", "-ec", script], cwd=folder).text


def unlinked_file_opens_through_its_descriptor(test, pool, mount):
    output = shell(test, mount.dir, """
        echo one >f; exec 3<f; rm f; cat /dev/fd/3
        echo two >/dev/fd/3; echo three >>/dev/fd/3; chmod 600 /dev/fd/3; cat /dev/fd/3""")
    test.equal(output, "one\ntwo\nthree\n", "read, overwrite and append")
    with open(mount.dir + "/f", "wb") as file:
        os.unlink(file.name)
        os.truncate(f"/proc/self/fd/{file.fileno()}", 7)
        test.equal(os.fstat(file.fileno()).st_size, 7, "truncate")


def outdated_name_does_not_open_an_unlinked_file(test, pool, mount):
    path = pathlib.Path(pool.mount("v", args=["--entry-timeout=600"]).dir, "name")
    for _ in range(test.number(5, 300)):
        path.write_text("old")
        with path.open() as old:
            shell(test, mount.dir, "echo other >new; mv new name")
            path.write_text("latest")
            test.equal((old.read(), path.read_text()), ("old", "latest"), "both files")


def handle_of(path):
    handle = ctypes.create_string_buffer(struct.pack("I", 128), 136)
    if LIBC.name_to_handle_at(-1, path.encode(), handle, ctypes.byref(ctypes.c_int()), 0) < 0:
        raise OSError(ctypes.get_errno(), path)
    return handle.raw


def through_handle(mount, handle, action):
    root = os.open(mount.dir, os.O_RDONLY)
    fd = LIBC.open_by_handle_at(root, handle, os.O_RDONLY)
    os.close(root)
    if fd < 0:
        return errno.errorcode[ctypes.get_errno()]
    try:
        return action(pathlib.Path(f"/proc/self/fd/{fd}"))
    finally:
        os.close(fd)


def file_handle_outlives_the_cached_inode(test, pool, mount):
    def forget_inodes():
        test.run(["mount", "-i", "-o", "remount", "unused", mount.dir])

    shell(test, mount.dir, "mkdir -p a/b/c; echo text >a/b/f; touch gone")
    file, folder, gone, meta = (handle_of(f"{mount.dir}/{name}")
                                for name in ("a/b/f", "a/b/c", "gone", ".meta/version"))
    shell(test, mount.dir, "mv a/b/f a/g; rm gone")
    for _ in range(test.number(3, 200)):
        forget_inodes()
        test.equal(through_handle(mount, file, pathlib.Path.read_text), "text\n", "a file")
        test.equal(through_handle(mount, folder, os.readlink), mount.dir + "/a/b/c", "a directory")
        for handle in gone, meta, file[:8] + test.random.randbytes(128):
            test.equal(through_handle(mount, handle, os.stat), "ESTALE", "an invalid handle")


def overlayfs_takes_the_mount_as_its_upper_layer(test, pool, mount):
    test.equal(shell(test, test.fresh_dir("overlay"), f"""
        mkdir -p lower/d merged {mount.dir}/upper {mount.dir}/work
        for name in moved removed edited d/f; do echo $name >lower/$name; done
        options=lowerdir=lower,upperdir={mount.dir}/upper,workdir={mount.dir}/work
        mount -t overlay -o $options overlay merged
        (cd merged; mv moved new; rm -r removed d; mkdir d; echo more >>edited)
        umount merged
        mount -t overlay -o $options overlay merged
        (cd merged; ls -A; ls -A d; cat new edited)
        umount merged""").split(), "d edited new moved edited more".split(), "the merged tree")
    test.equal(sorted(os.listdir(mount.dir + "/upper")), "d edited moved new removed".split(),
               "the upper layer")


def overlayfs_refuses_a_distributed_volume(test, pool, mount):
    pool.create("spread", "distribute 2")
    root = pool.mount("spread").dir
    test.equal(shell(test, test.fresh_dir("overlay"), f"""
        mkdir lower merged {root}/upper {root}/work
        options=lowerdir=lower,upperdir={root}/upper,workdir={root}/work
        mount -t overlay -o $options overlay merged 2>/dev/null && umount merged || echo refused
        find {root} -name '.whiteout.*'"""), "refused\n", "it cannot exchange names")


def ancestry_path_lists_the_names_of_a_file(test, pool, mount):
    def paths(name):
        value = os.getxattr(mount.dir + name, "glusterfs.ancestry.path")
        return sorted(value.rstrip(b"\0").decode().split(":"))

    shell(test, mount.dir, "mkdir d; touch d/old")
    test.equal(harness.errno_of(paths, "/d/old"), errno.ENODATA, "without build-pgfid")
    pool[0].gluster("volume", "set", "v", "storage.build-pgfid", "on")
    harness.wait_for(lambda: harness.errno_of(paths, "/d/old") == 0, 60)
    test.equal(paths("/d/old"), ["/d/old"], "a file that is older than the option")
    shell(test, mount.dir, "touch d/f")
    test.equal(paths("/d/f"), ["/d/f"], "a new file")
    shell(test, mount.dir, "ln d/f g; mv d/f d/h")
    test.equal(paths("/g"), ["/d/h", "/g"], "after a link and a rename")


def more_than_87_groups_count(test, pool, mount):
    groups = ",".join(map(str, range(5001, 5101)))
    for number, status in (87, 0), (88, 0), (101, 1):
        shell(test, mount.dir, f"install -m 040 -g {5000 + number} /dev/null group{number}")
        result = test.run(["setpriv", "--reuid=65534", "--regid=65534", "--groups=" + groups,
                           "cat", f"{mount.dir}/group{number}"], ok=None)
        test.equal(result.status, status, f"access through group number {number}")


def story(test):
    pool, _ = cluster.from_arguments(test)
    mount = pool.mount("v")
    for case in (unlinked_file_opens_through_its_descriptor,
                 outdated_name_does_not_open_an_unlinked_file,
                 file_handle_outlives_the_cached_inode,
                 overlayfs_takes_the_mount_as_its_upper_layer,
                 overlayfs_refuses_a_distributed_volume,
                 ancestry_path_lists_the_names_of_a_file,
                 more_than_87_groups_count):
        with test.step(case.__name__, limit=300):
            case(test, pool, mount)


harness.main(story, __doc__, lambda parser: cluster.add_arguments(parser, "distribute 1"))
