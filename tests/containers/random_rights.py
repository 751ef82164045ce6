#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The same calls with random users, groups, ACLs and capabilities, on a mount and on a local
directory. Nobody gains a right that the local one refuses. Where the mount's kernel sees all
permissions, nobody loses one either."""
import collections
import contextlib
import os
import stat
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import callers
import cluster
import harness
import selection
from callers import ACCESS_ACL, BASE, DEFAULT_ACL

VOLUMES = {
    "one-brick": ("distribute 1", {}),
    "sharded-replicas": ("2 x replica 2", {"features.shard": "on"}),
    "disperse": ("disperse 3 redundancy 1", {}),
    "no-leases": ("distribute 2", {"performance.cache-lease": "off"}),
}
IDS = (0, 1, 2)  # as a caller on the host or in the container sees them
STORED_IDS = (*IDS, *(BASE + one for one in IDS))
DIRS = ("a", "b", "a/c")
FILES = ("f", "a/f", "a/g", "b/f", "b/g", "a/c/f")
FREE = ("n", "a/n", "b/n", "a/c/n")
XATTRS = ("user.x", "trusted.x", "security.x", "security.capability")
FILE_CAPABILITY = struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0)
SET_ID = stat.S_ISUID | stat.S_ISGID
CALLERS, CALLS = 6, 10  # of a tree, and of each caller

# Without the option acl, only the bricks enforce ACLs. They see no lookup that the kernel has
# cached, no link's source and no mapped ID, and they let any root pass.
Setting = collections.namedtuple("Setting", "args has_acls is_exact")
SETTINGS = {
    "acl": Setting(["--acl"], has_acls=True, is_exact=True),
    "modes": Setting([], has_acls=False, is_exact=True),
    "unseen ACLs": Setting(["--entry-timeout=0"], has_acls=True, is_exact=False),
}


def open_file(path, flags, mode=0):
    os.close(os.open(path, flags, mode))


def write(path, flags):
    fd = os.open(path, os.O_WRONLY | flags)
    try:
        os.write(fd, b"data")
    finally:
        os.close(fd)


def by_descriptor(function, path, *args):
    fd = os.open(path, os.O_RDONLY)
    try:
        function(fd, *args)
    finally:
        os.close(fd)


def random_mode(rng):
    special = rng.choice((0, 0, 0, stat.S_ISUID, stat.S_ISGID, stat.S_ISVTX))
    return special | rng.choice((0o777, 0o755, 0o700, 0o770, rng.getrandbits(9)))


def random_acl(rng, ids):
    def entries():
        return [(who, rng.getrandbits(3)) for who in rng.sample(ids, rng.randint(0, 2))]

    return callers.acl(*(rng.getrandbits(3) | rng.getrandbits(3) for _ in range(4)),
                       entries(), entries())


def random_call(rng, setting):
    file, folder, anything = rng.choice(FILES), rng.choice(DIRS), rng.choice(FILES + DIRS + FREE)
    old, new, name = rng.choice(FILES + DIRS), rng.choice(FREE), rng.choice(XATTRS)
    owner = rng.choice((-1, *IDS)), rng.choice(IDS)
    calls = [
        (os.stat, anything), (os.listdir, folder),
        (open_file, file, rng.choice((os.O_RDONLY, os.O_RDWR))),
        (open_file, rng.choice((file, new)), os.O_CREAT | os.O_WRONLY, random_mode(rng)),
        (write, file, rng.choice((0, os.O_APPEND, os.O_TRUNC))), (os.truncate, file, 1),
        (os.mkdir, new, random_mode(rng)), (os.symlink, "target", new),
        (os.mknod, rng.choice(DIRS) + "/node", rng.choice((stat.S_IFIFO, stat.S_IFCHR)) | 0o600,
         os.makedev(1, 3)),
        (os.unlink, anything), (os.rmdir, rng.choice(DIRS + FREE)),
        (os.rename, file, rng.choice(FILES + FREE)), (os.rename, old, new),
        (os.chmod, old, random_mode(rng)), (by_descriptor, os.chmod, old, random_mode(rng)),
        (os.chown, old, *owner), (by_descriptor, os.chown, old, *owner),
        (os.utime, old, rng.choice((None, (1000, 1000)))),
        (os.setxattr, old, name, FILE_CAPABILITY), (os.getxattr, old, "user.x"),
        (os.removexattr, old, name),
    ]
    if setting.is_exact:
        calls.append((os.link, file, new))
    if "--acl" in setting.args:
        calls += [(os.setxattr, old, ACCESS_ACL, random_acl(rng, IDS)),
                  (os.setxattr, folder, DEFAULT_ACL, random_acl(rng, IDS))]
    return rng.choice(calls)


def random_caller(rng, setting, container, is_mapped):
    inside = container if rng.random() < 0.6 else None
    uid = rng.choice(IDS)
    capabilities = rng.choice(((), callers.ALL, tuple(rng.sample(callers.ALL, rng.randint(1, 3)))))
    if uid == 0 and not inside and not setting.is_exact:
        capabilities = callers.ALL
    if is_mapped and callers.CHOWN in capabilities:
        capabilities += (callers.FOWNER,)  # the mount cannot tell whether a set-ID file is its own
    return callers.Caller(uid, rng.choice(IDS), tuple(rng.sample(IDS, rng.randint(0, 2))),
                          capabilities, inside)


def plant(rng, setting, roots, ids):
    for name in DIRS + FILES:
        owner, mode = (rng.choice(ids), rng.choice(ids)), random_mode(rng)
        kinds = (ACCESS_ACL, DEFAULT_ACL) if name in DIRS else (ACCESS_ACL,)
        acls = {kind: random_acl(rng, ids) for kind in kinds
                if setting.has_acls and rng.random() < 0.4}
        for path in (f"{root}/{name}" for root in roots):
            if name in DIRS:
                os.mkdir(path)
            else:
                harness.write_text(path, "text")
            os.setxattr(path, "user.x", b"1")
            os.chown(path, *owner)
            os.chmod(path, mode)
            for kind, value in acls.items():
                os.setxattr(path, kind, value)


def describe(root):
    found = {}
    for folder, dirs, files in os.walk(root):
        for path in (f"{folder}/{name}" for name in dirs + files):
            info, xattrs = os.lstat(path), {}
            for name in (*XATTRS, ACCESS_ACL, DEFAULT_ACL):
                with contextlib.suppress(OSError):
                    xattrs[name] = os.getxattr(path, name, follow_symlinks=False).hex()
            size = info.st_size if stat.S_ISREG(info.st_mode) else 0
            found[path[len(root):]] = [info.st_mode, info.st_uid, info.st_gid, size, xattrs]
    return found


def compare_calls(calls, setting, local, mounted):
    """Runs as the caller. Returns both outcomes of each call."""
    def outcome(directory, call):
        os.chdir(directory)
        return callers.outcome(*call)

    results = []
    for call in calls:
        got = outcome(mounted, call)
        results.append((got, outcome(local, call) if got == "ok" or setting.is_exact else got))
    return results


def truncates_by_path(call):
    return call[0] is os.truncate or (call[0] is write and call[2] == os.O_TRUNC)


def compare_trees(test, what, local, mounted, unmapped):
    """`unmapped`: the groups of callers whose truncations the mount judged by the stored group.
    Returns how many files wrongly kept their set-group-ID bit for that reason."""
    expected, got, kept = describe(local), describe(mounted), 0
    for name in sorted(expected.keys() | got.keys()):
        if name in expected and name in got and not stat.S_ISDIR(got[name][0]):
            expected[name][0] &= got[name][0] | ~SET_ID  # a mount may clear them sooner
            if got[name][2] in unmapped and not got[name][0] & stat.S_IXGRP:
                kept += bool(got[name][0] & ~expected[name][0] & stat.S_ISGID)
                expected[name][0] |= got[name][0] & stat.S_ISGID
        test.equal(got.get(name), expected.get(name), f"{what}: attributes of {name}")
    return kept


def try_tree(test, what, setting, container, paths, counts):
    """`paths` are the local tree, and the volume's through the mount under test and another.
    Returns what compare_trees does."""
    rng, (local, mounted, admin) = test.random, paths
    is_mapped = setting.is_exact and callers.kernel_maps_fuse() and rng.random() < 0.4
    for root in local, admin:
        os.mkdir(root)
        os.chmod(root, 0o1777)
    plant(rng, setting, (local, admin), (*IDS, *IDS, BASE) if is_mapped else STORED_IDS)
    views = [container.idmapped(path) if is_mapped else os.open(path, os.O_PATH)
             for path in (local, mounted)]
    unmapped = set()
    try:
        for _ in range(CALLERS):
            caller = random_caller(rng, setting, container, is_mapped)
            calls = [random_call(rng, setting) for _ in range(CALLS)]
            results = caller.run("/", lambda calls=calls: compare_calls(calls, setting, *views))
            for call, (got, expected) in zip(calls, results, strict=True):
                counts[got] += 1
                if is_mapped and not caller.container and got == "ok" and truncates_by_path(call):
                    unmapped |= {caller.gid, *caller.groups}
                test.require((got == "ok") == (expected == "ok") and got != "ESTALE",
                             f"{what}{', id-mapped' * is_mapped}: {caller}: {call}: "
                             f"{got} on the mount, {expected} locally")
    finally:
        for view in views:
            os.close(view)
    return compare_trees(test, what, local, mounted if "--acl" in setting.args else admin, unmapped)


def story(test):
    pool, container = cluster.Cluster(test, 1), callers.Container()
    trees, kept = test.number(2, 20), 0
    for volume, (layout, options) in VOLUMES.items():
        if not test.args.only.takes(volume):
            continue
        pool.create(volume, layout, options)
        pool[0].gluster("volume", "quota", volume, "enable")
        admin = pool.mount(volume, args=["--acl", "--attribute-timeout=0", "--entry-timeout=0"])
        for name, setting in SETTINGS.items():
            mount, counts = pool.mount(volume, args=setting.args), collections.Counter()
            with test.step(f"{volume}, {name}", limit=1200):
                local = test.fresh_dir("local")
                for number in range(trees):
                    paths = [f"{root}/{name}{number}" for root in (local, mount.dir, admin.dir)]
                    kept += try_tree(test, f"tree {number}", setting, container, paths, counts)
                test.check(min(counts["ok"], counts["EACCES"] + counts["EPERM"]) > 4 * trees,
                           f"many calls are permitted, and many refused: {dict(counts)}")
            mount.umount()
        admin.umount()
        pool[0].gluster("volume", "stop", volume)
    test.expected_failure(kept, "on an id-mapped mount, truncate(2) and O_TRUNC can keep a "
                                "set-group-ID bit: docs/reference/containers.md")


harness.main(story, __doc__, selection.add_argument)
