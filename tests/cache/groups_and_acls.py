#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The cache serves everybody whom the brick would serve, and nobody else. libgfapi has no kernel in
front of it, so its results are the cache's own. The judge is the kernel, on a brick's directory."""
import contextlib
import ctypes
import errno
import os
import pathlib
import random
import struct

import support
from support import glfs, harness

OWNER, MEMBER, NAMED, STRANGER, NOBODY = 1001, 1002, 1003, 1004, 65534
PROJECT, GUESTS = 2000, 2001
MANY = list(range(3000, 3100))      # more than a request holds
# The user, its group and its supplementary groups.
CALLERS = [(OWNER, OWNER), (MEMBER, MEMBER, PROJECT), (MEMBER, MEMBER), (MEMBER, 0, PROJECT),
           (NAMED, NAMED, GUESTS), (STRANGER, STRANGER, PROJECT, GUESTS), (STRANGER, PROJECT),
           (STRANGER, STRANGER, *MANY, PROJECT), (0, 0, PROJECT)]
SERVER_GROUPS = {OWNER: [], MEMBER: [PROJECT], NAMED: [PROJECT, GUESTS], STRANGER: []}
FILES = 40


def as_sent(uid, gid, *groups):
    return uid, gid, *groups[:80]


def with_managed_groups(uid, gid, *_):
    return (uid, gid, uid, *SERVER_GROUPS[uid]) if uid else (uid, gid)


def with_root_squashed(uid, gid, *groups):
    return as_sent(uid, gid, *groups) if uid and gid else (uid or NOBODY, gid or NOBODY)


def all_squashed(*_):
    return NOBODY, NOBODY


IDENTITIES = {None: as_sent, "server.manage-gids": with_managed_groups,
              "server.root-squash": with_root_squashed, "server.all-squash": all_squashed}


def give_users_to_the_server(volume):
    """Returns its /etc/group."""
    home = pathlib.Path(volume.test.fresh_dir("users"))
    (home / "passwd").write_text("root:x:0:0::/:/bin/sh\n" + "".join(
        f"u{uid}:x:{uid}:{uid}::/:/bin/false\n" for uid in SERVER_GROUPS))
    (home / "group").write_text("".join(
        f"g{gid}:x:{gid}:" + ",".join(f"u{uid}" for uid, own in SERVER_GROUPS.items() if gid in own)
        + "\n" for gid in (PROJECT, GUESTS)))
    for name in "passwd", "group":
        volume.server.run(["mount", "--bind", str(home / name), "/etc/" + name])
    return home / "group"


def plant(volume):
    top = volume.mount(on=volume.server, args=["--acl", "--no-root-squash"]).path / "project"
    top.mkdir()
    for number in range(FILES):
        (top / str(number)).write_text("text")
        os.setxattr(top / str(number), "user.note", b"note")
    for path in top, *top.iterdir():
        os.chown(path, OWNER, PROJECT)
        path.chmod(0o770 if path == top else 0o660)
    return top


@contextlib.contextmanager
def api_as(api, uid, gid, *groups):
    api.setfsgroups(len(groups), (ctypes.c_uint32 * len(groups))(*groups))
    api.setfsgid(gid)
    api.setfsuid(uid)
    yield
    api.setfsuid(0)
    api.setfsgid(0)
    api.setfsgroups(0, None)


def results_of_api(view, caller):
    api, fs = view.api, view.fs
    with api_as(api, *caller):
        return [harness.errno_of(attempt) for attempt in (
            lambda: api.closedir(api.opendir(fs, "project")), lambda: api.stat_of(fs, "project/0"),
            lambda: api.stat(fs, "project/none", ctypes.byref(glfs.Stat())),
            lambda: view.read("0"), lambda: view.xattr("0", "user.note"))]


def results_of_kernel(brick, identity):
    top, (uid, gid, *groups) = brick.dir + "/project", identity
    os.setgroups(groups)
    os.setegid(gid)
    os.seteuid(uid)
    results = [harness.errno_of(attempt) for attempt in (
        lambda: os.listdir(top), lambda: os.stat(top + "/0"), lambda: os.stat(top + "/none"),
        pathlib.Path(top, "0").read_bytes, lambda: os.getxattr(top + "/0", "user.note"))]
    os.seteuid(0)
    os.setegid(0)
    os.setgroups([])
    return results


def change_rights(path, chance):
    def rights():
        return chance.choice([0, 1, 4, 5, 5, 7])

    entries = [(1, rights(), 0), (2, rights(), NAMED), (2, rights(), NOBODY), (4, rights(), 0),
               (8, rights(), GUESTS), (16, rights(), 0), (32, rights(), 0)]
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)
    chance.choice([
        lambda: path.chmod(rights() << 6 | rights() << 3 | rights()),
        lambda: os.chown(path, chance.choice([OWNER, NOBODY]), chance.choice([PROJECT, GUESTS])),
        lambda: os.setxattr(path, "system.posix_acl_access", acl),
        lambda: harness.errno_of(os.removexattr, path, "system.posix_acl_access")])()


def results_are_those_of_the_brick(test, volume):
    """Each change follows reads that have filled the cache."""
    give_users_to_the_server(volume)
    top, view, chance = plant(volume), support.ApiView(volume, "project"), random.Random(1)
    for option, identity_of in IDENTITIES.items():
        if option:
            volume.set(option, "on")
        seen, wrong = set(), []
        for _ in range(test.number(16, 300)):
            for caller in CALLERS * 2:
                got = results_of_api(view, caller)
                expected = results_of_kernel(volume.bricks[0], identity_of(*caller))
                seen.update(got)
                wrong += [(caller[:4], got, expected)] if got != expected else []
            change_rights(chance.choice([top, top / "0"]), chance)
        test.equal(wrong, [], f"results with {option}")
        test.equal(seen, {0, errno.ENOENT, errno.EACCES}, "kinds of results")
        if option:
            volume.set(option, "off")


def members_need_no_more_requests_than_the_owner(test, volume):
    give_users_to_the_server(volume)
    top = plant(volume)
    test.run(["setfacl", "-Rm", f"u:{STRANGER}:rX,u:{NOBODY}:rX", str(top)])
    mount = volume.mount(args=["--acl"])

    def requests(uid, *groups):
        def cost():
            before = support.counter(mount, "msgs_sent")
            test.run(["setpriv", f"--reuid={uid}", f"--regid={uid}",
                      "--groups=" + ",".join(map(str, [uid, *groups])), "cat",
                      *(f"{mount.dir}/project/{number}" for number in range(FILES))])
            return support.counter(mount, "msgs_sent") - before

        # A new option empties the cache several times, as it reaches each brick and the mount.
        return min(cost() for _ in range(8))

    owner = requests(OWNER)
    for option in IDENTITIES:
        if option:
            volume.set(option, "on")
        costs = [requests(MEMBER, PROJECT), requests(STRANGER)]
        test.check(max(costs) < owner + 2 * FILES,     # an open goes to each brick
                   f"{option}: {costs} against the owner's {owner}")
        if option:
            volume.set(option, "off")


def a_former_member_is_refused_as_soon_as_the_brick_knows(test, volume):
    groups = give_users_to_the_server(volume)
    plant(volume)
    volume.set("server.gid-timeout", "1")
    volume.set("server.manage-gids", "on")
    view, member = support.ApiView(volume, "project"), (MEMBER, MEMBER, PROJECT)
    handle = view.api.h_lookupat(view.fs, None, "project", ctypes.byref(glfs.Stat()), 0)

    def does_brick_refuse():
        results_of_api(view, member)
        with api_as(view.api, *member):
            return harness.errno_of(view.api.h_access, view.fs, handle, os.X_OK) == errno.EACCES

    test.equal([does_brick_refuse() for _ in range(3)], [False] * 3, "at first")
    groups.write_text("")
    test.await_true(does_brick_refuse, "the brick looks the groups up again")
    test.equal(results_of_api(view, member), [errno.EACCES] * 5, "afterwards")
    view.api.h_close(handle)


if __name__ == "__main__":
    support.main([results_are_those_of_the_brick, members_need_no_more_requests_than_the_owner,
                  a_former_member_is_refused_as_soon_as_the_brick_knows], __doc__)
