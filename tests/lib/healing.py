# SPDX-License-Identifier: LGPL-2.1-or-later
"""Replicated volumes in tests: brick outages, waiting for self-heal, comparing the bricks."""
import contextlib
import hashlib
import os
import re
import shutil
import stat

import cluster
import harness

LIMIT_S = 120
MIB = 1 << 20
COMPARED_XATTRS = ("user.", "system.posix_acl", "security.capability", "trusted.glusterfs.dht")


def write(path, data, offset=None):
    """Replaces the contents, or overwrites a part of them."""
    with open(path, "wb" if offset is None else "r+b") as file:
        file.seek(offset or 0)
        file.write(data)


def read(path):
    with open(path, "rb") as file:
        return file.read()


def paths_in(root):
    yield root
    for parent, directories, files in os.walk(root):
        directories[:] = [name for name in directories if not name.startswith(".glusterfs")]
        yield from (f"{parent}/{name}" for name in directories + files)


def xattrs_of(path, prefixes):
    return {key: os.getxattr(path, key, follow_symlinks=False)
            for key in os.listxattr(path, follow_symlinks=False) if key.startswith(prefixes)}


def describe(path, with_data):
    status = os.lstat(path)
    facts = [status.st_mode, status.st_uid, status.st_gid, status.st_rdev,
             os.getxattr(path, "trusted.gfid", follow_symlinks=False).hex(),
             sorted(xattrs_of(path, COMPARED_XATTRS).items())]
    if stat.S_ISLNK(status.st_mode):
        facts.append(os.readlink(path))
    if stat.S_ISREG(status.st_mode):
        facts += [status.st_nlink, with_data and hashlib.sha1(read(path)).hexdigest()]
    return repr(facts)


def snapshot(brick, with_data=True):
    return {(path[len(brick.dir):], describe(path, with_data)) for path in paths_in(brick.dir)}


def standing_of(brick):
    """From the brick's disk (docs/spec/mortar-replication.md)."""
    with contextlib.suppress(FileNotFoundError):
        return ("filled", "filling", "suspect")[read(brick.dir + "/.glusterfs/mortar/standing")[23]]
    return "filled"


def unfinished(brick):
    """What is in the brick's indexes, parked or being purged, its root if that is marked, and its
    standing if it has no vote."""
    folders = [".glusterfs/indices/xattrop", ".glusterfs/indices/dirty", ".glusterfs/landfill"]
    folders += [name for name in os.listdir(brick.dir) if name.startswith(".glusterfs-anonymous")]
    found = [f"{folder}/{name}" for folder in folders if os.path.isdir(f"{brick.dir}/{folder}")
             for name in os.listdir(f"{brick.dir}/{folder}") if len(name) == 36]
    marks = xattrs_of(brick.dir, "trusted.afr.")
    marks.pop("trusted.afr.healed-without", None)   # a record of the past, which stays
    return (found + [key for key, value in marks.items() if any(value)]
            + [state for state in [standing_of(brick)] if state != "filled"])


class Replicas:
    """A started and mounted volume."""

    def __init__(self, pool, name, volume_type, options=None, client="ours", bricks=None):
        self.test, self.pool, self.name = pool.test, pool, name
        self.bricks = pool.create(name, volume_type, options, bricks).bricks
        self.has_arbiter = " arbiter" in volume_type
        self.mounts = []
        self.dir = self.mount(client)

    def mount(self, kind):
        self.mounts.append(self.pool.mount(self.name, kind, args=[
            "--acl", "--attribute-timeout=0", "--entry-timeout=0"]))
        self.await_clients()
        return self.mounts[-1].dir

    def command(self, verb, *words):
        return self.pool[0].gluster("volume", verb, self.name, *words)

    def refuses(self, words, text):
        verb, *rest = words.split()
        result = self.pool[0].try_gluster("volume", verb, self.name, *rest)
        self.test.check(result.status != 0 and text in result.text,
                        f"'{words}' is refused with '{text}': {result.text.strip()}")

    def await_true(self, is_true, what):
        self.test.await_true(is_true, what)

    def await_clients(self):
        def reaches_all(mount):
            with contextlib.suppress(OSError):
                found = os.getxattr(mount.dir, "trusted.glusterfs.pathinfo").decode()
                return set(re.findall(r"POSIX\((.*?)\)", found)) == {b.dir for b in self.bricks}
            return False

        self.await_true(lambda: all(map(reaches_all, self.mounts)), "the mounts reach every brick")

    def await_daemon(self):
        self.await_true(
            lambda: self.command("heal", "info").count("Status: Connected") == len(self.bricks),
            "the heal daemon reaches every brick")

    @contextlib.contextmanager
    def outage(self, index):
        if self.pool.kind == "genuine":
            for pid in self.bricks[index].server.pids(self.bricks[index].dir):
                cluster.kill([pid])
                with contextlib.suppress(ChildProcessError):
                    os.waitpid(pid, 0)  # GlusterFS takes a zombie for a running brick
        else:
            self.command("reset-brick", self.bricks[index].name, "start")
        yield
        self.command("start", "force")
        self.await_clients()

    def await_healed(self):
        if not harness.wait_for(lambda: not any(map(unfinished, self.bricks)), LIMIT_S)[0]:
            raise harness.Failed(f"not healed: {[unfinished(b)[:5] for b in self.bricks]}\n" +
                                 self.pool[0].try_gluster("v", "heal", self.name, "progress").text)

    def check_healed(self, expected=None, bricks=None):
        """Every brick of the set must end up as `expected`, by default as the first one."""
        self.await_healed()
        bricks = bricks or self.bricks
        expected = expected or snapshot(bricks[0])
        for brick in bricks[:2] if self.has_arbiter else bricks:
            self.test.equal(sorted(snapshot(brick) ^ expected)[:6], [], f"contents of {brick.name}")
        if self.has_arbiter:
            self.test.equal(snapshot(bricks[2], False) ^ snapshot(bricks[0], False), set(),
                            "names and attributes on the arbiter")

    def stop(self):
        for mount in self.mounts:
            mount.umount()
        self.command("stop")


def populate(root, random):
    for folder in ("kept", "moved/inner", "deleted/a/b", "outer/inner", "left", "right", "to-file"):
        os.makedirs(f"{root}/{folder}")
        write(f"{root}/{folder}/file", random.randbytes(3000))
    for name in ("grown", "shrunk", "renamed", "replaced", "to-directory", "attributes"):
        write(f"{root}/{name}", random.randbytes(200_001))
    os.setxattr(f"{root}/attributes", "user.old", b"1")


def change(root, random):
    """Every kind of change, to a tree from `populate`."""
    with contextlib.chdir(root):
        write("grown", random.randbytes(5 * MIB), 150_000)
        os.truncate("shrunk", 777)
        os.rename("deleted/a/b/file", "rescued")
        shutil.rmtree("deleted")
        shutil.rmtree("to-file")
        os.unlink("to-directory")
        os.makedirs("to-directory/new/deep")
        for name in ("to-file", "temporary", "to-directory/new/deep/ü \n", b"kept/\xff"):
            write(name, random.randbytes(5000))
        for old, new in (("temporary", "replaced"), ("renamed", "kept/renamed"),
                         ("moved", "to-directory/new/moved"), ("outer/inner", "inner"),
                         ("outer", "inner/outer"), ("left", "swap"), ("right", "left"),
                         ("swap", "right")):
            os.rename(old, new)
        os.link("to-file", "kept/link")
        os.link("kept/file", "link")
        os.symlink("kept/file", "symlink")
        os.lchown("symlink", 5, 6)
        os.mkfifo("fifo")
        os.mknod("device", stat.S_IFCHR | 0o600, os.makedev(1, 3))
        os.chown("attributes", 12, 34)
        os.chmod("attributes", 0o4751)
        os.removexattr("attributes", "user.old")
        for name in ("attributes", "kept", "to-directory"):
            os.setxattr(name, "user.new", b"\0two")
