#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A file that is read gets an access time within the last day, and no other change."""
import os
import time

import support

OLD, DAY_S = 1000, 24 * 3600
USER = ["setpriv", "--reuid=1500", "--regid=1500", "--clear-groups"]


def plant(volume, times):
    top = volume.mount().path
    for name, atime in times.items():
        (top / name).write_text(name)
        os.utime(top / name, (atime, OLD))
    return top


def stored_atimes(volume, name):
    """The last of the three times in the xattr."""
    return {int.from_bytes(os.getxattr(f"{brick.dir}/{name}", "trusted.glusterfs.mdata",
                                       follow_symlinks=False)[41:49], "big")
            for brick in volume.bricks}


def await_update(test, volume, name):
    test.await_true(lambda: min(stored_atimes(volume, name)) > time.time() - 3600,
                    f"each brick stores the access to {name}")


def every_frontend_raises_old_times(test, volume):
    top = plant(volume, dict.fromkeys(("mount", "api", "nfs"), OLD))
    before = {path.name: path.stat() for path in top.iterdir()}
    test.run([*USER, "cat", volume.mount(on=volume.server).dir + "/mount"])
    support.ApiView(volume, "/").read("api")
    support.NfsView(volume, ".").state("nfs")
    for name in "mount", "api", "nfs":
        await_update(test, volume, name)
        test.equal(len(stored_atimes(volume, name)), 1, "different times on the bricks")
        now = (volume.mount().path / name).stat()
        test.equal((now.st_atime > OLD, now.st_mtime_ns, now.st_ctime_ns),
                   (True, before[name].st_mtime_ns, before[name].st_ctime_ns), name)


def symlinks_directories_and_changed_files_count(test, volume):
    top = plant(volume, {"mail": time.time() - 7200, "target": OLD})
    (top / "link").symlink_to("target")
    (top / "dir").mkdir()
    for name in "link", "dir":
        os.utime(top / name, (OLD, OLD), follow_symlinks=False)
    top = volume.mount().path
    (top / "link").read_text()
    (top / "mail").read_text()
    os.listdir(top / "dir")
    for name in "link", "dir", "mail":
        await_update(test, volume, name)
    test.equal([os.lstat(top / name).st_mtime for name in ("link", "dir")], [OLD] * 2, "mtimes")


def other_uses_leave_them(test, volume):
    recent = int(time.time()) + 60      # later than its ctime
    times = dict.fromkeys("noatime ro remount bind flag stat written frozen worm last".split(), OLD)
    top = plant(volume, times | {"recent": recent})
    for name, args in ("noatime", ["--fuse-mountopts=nodev,noatime"]), ("ro", ["--read-only"]):
        (volume.mount(args=args).path / name).read_text()
    reader = volume.mount()
    test.run(["unshare", "-m", "sh", "-ec", f"mount -i -o remount,bind,ro {reader.dir}; "
              f"cat {reader.dir}/bind"])
    test.run(["mount", "-i", "-o", "remount,bind,noatime", reader.dir])
    (reader.path / "remount").read_text()
    for name, option in ("frozen", "features.read-only"), ("worm", "features.worm-file-level"):
        volume.set(option, "on")
        reader = volume.mount()
        (reader.path / name).read_text()
        reader.umount()
        volume.set(option, "off")
    with open(os.open(top / "flag", os.O_RDONLY | os.O_NOATIME), "rb") as file:
        file.read()
    (top / "stat").stat()
    os.close(os.open(top / "written", os.O_WRONLY))
    for name in "recent", "last":
        (top / name).read_text()
    await_update(test, volume, "last")
    del times["last"]
    test.equal({path.name: path.stat().st_atime for path in volume.mount().path.iterdir()
                if path.name in (*times, "recent")}, times | {"recent": recent}, "the times")


if __name__ == "__main__":
    support.main([every_frontend_raises_old_times, symlinks_directories_and_changed_files_count,
                  other_uses_leave_them], __doc__, leases=True)
