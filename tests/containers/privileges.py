#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount honours capabilities, user namespaces and id mappings, unless the bricks' options or
another client's change say otherwise."""
import contextlib
import os
import pathlib
import signal
import stat
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import callers
import cluster
import harness
import selection
from callers import BASE, Caller

USER = Caller(4001, 4001)
BACKUP = Caller(4002, 4002, capabilities=(callers.DAC_READ_SEARCH,))
ROOT = Caller(0, 0, capabilities=callers.ALL)
MANAGE = """chown 999:999 new; cat db/table; chmod 750 db; mkdir db/sub; mv db/table db/sub
    stat -c %u:%g db/sub; rm -r db; touch tool; chgrp 42 tool; chmod 2755 tool; stat -c %a tool"""
MANAGED = "row\n0:0\n2755\n"


class Site:
    def __init__(self, test):
        self.test, self.pool, self.container = test, cluster.Cluster(test, 1), callers.Container()
        self.container_root = Caller(0, 0, (), callers.ALL, self.container)
        self.pool.create("v", "replica 2")
        self.mount = self.pool.mount("v")

    def shell(self, folder, script):
        return self.test.run(["sh", "-ec", script], cwd=folder).text

    def folder(self, name, script="", mount=None):
        path = f"{(mount or self.mount).dir}/{name}"
        os.mkdir(path)
        self.shell(path, script)
        return path

    def data_of_container(self, name, base, mount=None):
        return self.folder(name, f"""mkdir -m 700 db; mkdir new; echo row >db/table
            chmod 600 db/table
            chown -R {base}:{base} .; chown -R {base + 999}:{base + 999} db""", mount)

    def set(self, key, value):
        self.pool[0].gluster("volume", "set", "v", key, value)

    def can_be_mapped(self, mount):
        return callers.outcome(lambda: os.close(self.container.idmapped(mount.dir)))


def read(path):
    pathlib.Path(path).read_bytes()


def create(path):
    os.close(os.open(path, os.O_CREAT | os.O_RDWR, 0o600))


def container_root_manages_its_users_files(test, site):
    for args in [], ["--acl"], ["--idmap=off"]:
        data = site.data_of_container("root" + "".join(args), BASE, site.pool.mount("v", args=args))
        test.equal(site.container_root.shell(data, MANAGE), MANAGED, f"with {args}")
        site.shell(data, "install -m 600 /dev/null hosts")
        test.equal([site.container_root.attempt(data, *call) for call in (
            (read, "hosts"), (os.chown, "hosts", 0, 0))], ["EACCES", "EPERM"], "the host's file")


def backup_program_reads_but_does_not_write(test, site):
    data = site.data_of_container("backup", BASE)
    test.equal([BACKUP.attempt(data, *call) for call in (
        (os.listdir, "db"), (read, "db/table"), (create, "db/table"), (os.unlink, "db/table"))],
        ["ok", "ok", "EACCES", "EACCES"], "list, read, write and remove")


def idmapped_mount_stores_the_containers_ids(test, site):
    if not callers.kernel_maps_fuse():
        return test.skip("id-mapped mounts by default need Linux 6.13")
    data = site.data_of_container("mapped", 0)
    view = site.container.idmapped(data)
    test.equal(site.container_root.shell(view, MANAGE), MANAGED, "its root")
    user = Caller(999, 999, container=site.container)
    test.equal(user.shell(view, "umask 77; cd new; mkdir d; echo a >d/f; echo b >>d/f; cat d/f"),
               "a\nb\n", "its user")
    test.equal(user.attempt(view, os.unlink, "tool"), "EACCES", "its user in root's directory")
    test.equal(site.shell(data, "stat -c %u:%g tool new/d/f"), "0:42\n999:999\n", "stored owners")
    os.close(view)
    plain = site.pool.mount("v", args=["--idmap=off"])
    test.equal(site.can_be_mapped(plain), "EINVAL", "with idmap=off")


def idmapped_mount_acts_as_a_local_disk(test, site):
    if not callers.kernel_maps_fuse():
        return test.skip("id-mapped mounts by default need Linux 6.13")

    def change():
        os.write(os.open("written", os.O_WRONLY), b"x")
        os.ftruncate(os.open("cut", os.O_WRONLY), 1)
        return [os.stat(name).st_mode & stat.S_ISGID for name in ("written", "cut")]

    def act():
        gone = os.open("gone", os.O_CREAT | os.O_RDWR, 0o600)
        os.unlink("gone")
        change()
        os.close(os.open("new", os.O_CREAT, 0o2755))
        return [callers.outcome(read, f"/proc/self/fd/{gone}"),
                *(os.stat(name).st_mode & stat.S_ISGID for name in ("written", "cut", "new"))]

    for group, bit in (7, stat.S_ISGID), (8, 0):
        view = site.container.idmapped(site.folder(
            f"group{group}", "touch written cut; chown 5:7 . *; chmod 2666 *; chmod 2777 ."))
        test.equal(Caller(6, 6, (group,), container=site.container).run(view, act),
                   ["ok", bit, bit, bit], f"reopening, and set-group-ID for a member of {group}")
        os.close(view)
    view = site.container.idmapped(site.folder(
        "stored-group", "touch written cut; chown 5:7 *; chmod 2666 *"))
    test.equal(Caller(6, 6, (7,)).run(view, change), [0, 0],
               "set-group-ID for a member of the stored group, not of the mapped one")
    os.close(view)


def only_an_access_acl_clears_set_group_id(test, site):
    data = site.folder("setgid", f"chown {USER.uid}:42 .; chmod 2755 .",
                       site.pool.mount("v", args=["--acl"]))
    for kind, expected in (callers.DEFAULT_ACL, stat.S_ISGID), (callers.ACCESS_ACL, 0):
        test.equal((USER.attempt(data, os.setxattr, ".", kind, callers.acl(7, 5, 5, 5)),
                    os.stat(data).st_mode & stat.S_ISGID), ("ok", expected), kind)


def overlayfs_serves_other_users(test, site):
    layers, home = site.folder("overlay", "mkdir upper work"), test.fresh_dir("overlay")
    site.shell(home, f"""mkdir -p lower/d merged; echo old | tee lower/f lower/g >lower/d/h
        chown -R {USER.uid}:{USER.gid} lower {layers}/upper
        mount -t overlay -o lowerdir=lower,upperdir={layers}/upper,workdir={layers}/work \
            overlay merged""")
    test.equal(USER.shell(home + "/merged", """rm f; echo new >f; echo more >>g; rm -r d; mkdir d
        cat f g; ls d; stat -c %u f d"""), "new\nold\nmore\n4001\n4001\n", "names used again")
    site.shell(home, "umount merged")


def outdated_cache_grants_nothing(test, site):
    """With these timeouts, the kernel does not learn of the other mount's changes."""
    stale = site.pool.mount("v", args=["--acl", "--attribute-timeout=600", "--entry-timeout=600",
                                       "--negative-timeout=600"]).dir + "/stale"
    site.folder("stale", f"chmod 1777 .; touch mode acl replaced; chown {USER.uid} replaced")
    other = site.pool.mount("v", args=["--acl"]).dir + "/stale"
    test.equal(USER.shell(stale, "cat mode acl replaced; test -e new || echo cached"), "cached\n",
               "before the changes")
    site.shell(other, "chmod 600 mode; rm replaced; touch replaced; install -m 600 /dev/null new")
    os.setxattr(other + "/acl", callers.ACCESS_ACL, callers.acl(6, 4, 4, 4, [(USER.uid, 0)]))
    test.equal([USER.attempt(stale, *call) for call in (
        (read, "mode"), (read, "acl"), (create, "new"), (os.unlink, "replaced"))],
        ["EACCES", "EACCES", "EACCES", "EPERM"], "after them")


@contextlib.contextmanager
def touching(path):
    if (child := os.fork()) == 0:
        try:
            while True:
                os.utime(path)
        finally:
            os._exit(1)
    try:
        yield
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def recalls_do_not_hide_a_new_mode(test, site):
    """Linux discards attributes that a recall overtakes, and checks the former ones."""
    data = site.folder("recalled", "touch $(seq 0 29)")
    other = site.pool.mount("v").dir + "/recalled/"
    results = set()
    for number in range(30):
        caller = BACKUP if number % 3 == 0 else USER
        with touching(f"{other}{number}"):
            os.chmod(f"{other}{number}", 0o600)
            results.add((caller.uid, caller.attempt(data, read, str(number))))
    test.equal(results, {(USER.uid, "EACCES"), (BACKUP.uid, "ok")}, "reads")


def capabilities_apply_after_another_clients_change(test, site):
    data = site.folder("changed", "mkdir -p a/b/c to; echo row >a/b/f")
    other = site.pool.mount("v")
    site.shell(other.dir + "/changed", f"chown -R {BASE + 9}:{BASE + 9} .; chmod -R go= .")
    other.umount()
    test.equal(site.container_root.shell(data, "cat a/b/f; mv a/b/c to; ls to"), "row\nc\n",
               "a container's root")


def former_owner_cannot_change_the_mode(test, site):
    data = site.folder("former", f"touch f; chown {BASE + 1} f")
    slow = site.pool.mount("v", args=["--attribute-timeout=600", "--entry-timeout=600"])
    fd = os.open(slow.dir + "/former/f", os.O_RDONLY)
    site.shell(data, f"chown {BASE}:{BASE} f")
    result = Caller(BASE + 1, 0).attempt("/", os.fchmod, fd, 0o4777)
    os.close(fd)
    test.check(result != "ok" and not os.stat(data + "/f").st_mode & stat.S_ISUID, "fchmod fails")
    site.shell(data, f"chown {BASE + 2} f")
    test.equal(site.container_root.attempt(slow.dir, os.chmod, "former/f", 0o600), "ok",
               "a container's root can still")


def bricks_see_each_change_of_user(test, site):
    """Only the bricks know this ACL, and the kernel does not name the caller."""
    site.folder("switch", "touch f")
    os.setxattr(site.pool.mount("v", args=["--acl"]).dir + "/switch/f", callers.ACCESS_ACL,
                callers.acl(6, 4, 4, 4, [(USER.uid, 0)]))
    results, fd = [], os.open(site.mount.dir, os.O_PATH)
    for uid in 0, USER.uid, USER.uid + 1, USER.uid, 0:
        callers.LIBC.setfsuid(uid)
        results.append(callers.outcome(lambda: os.close(os.open("switch/f", 0, dir_fd=fd))))
    os.close(fd)
    test.equal(results, ["ok", "EACCES", "ok", "EACCES", "ok"], "opens by one thread")


def caller_outside_the_pid_namespace_keeps_its_rights(test, site):
    inner = cluster.Host(test, "inner", None)
    inner.prefix = ["unshare", "--pid", "--fork", "--kill-child"]
    mount = site.pool.mount("v", on=inner)
    data = site.data_of_container("outside", BASE, mount)
    test.equal(site.container_root.shell(data, MANAGE), MANAGED, "a container's root")
    test.equal(USER.attempt(data, os.unlink, "tool"), "EACCES", "another user")
    mount.umount()


def bricks_options_bind(test, site):
    """Each option is set while one mount exists, and before another."""
    member = Caller(4003, 4003, groups=(4004,))
    site.folder("bind", f"""install -m 040 -g 4004 /dev/null group
        install -m 600 -o {USER.uid} /dev/null own""")
    for option, expected in (("server.root-squash", "ok ok EACCES EACCES"),
                             ("server.all-squash", "EACCES EACCES EACCES EACCES"),
                             ("server.manage-gids", "ok EACCES EACCES ok")):
        site.set(option, "on")
        test.await_true(lambda: BACKUP.attempt(site.mount.dir, read, "bind/own") != "ok", option)
        later = site.pool.mount("v")
        for mount in site.mount, later:
            test.equal(" ".join(who.attempt(mount.dir + "/bind", read, name) for who, name in (
                (USER, "own"), (member, "group"), (BACKUP, "own"), (ROOT, "own"))), expected,
                f"{option}: the owner, a group's member, a backup program and root")
        test.equal(site.can_be_mapped(later), "EINVAL", f"{option}: no id-mapped mount")
        site.set(option, "off")
        test.await_true(lambda later=later: BACKUP.attempt(later.dir, read, "bind/own") == "ok",
                        f"capabilities count again without {option}")
        later.umount()


def glusterfs_bricks_decide_alone(test, site):
    mount = test.mount("ours", test.brick("genuine", stack="brick"))
    data = site.data_of_container("glusterfs", BASE, mount)
    test.equal(BACKUP.attempt(data, read, "db/table"), "EACCES", "a backup program")
    test.equal(Caller(BASE + 999, BASE + 999).attempt(data, read, "db/table"), "ok", "the owner")
    test.equal(site.can_be_mapped(mount), "EINVAL", "no id-mapped mount")


def story(test):
    site = Site(test)
    for case in (container_root_manages_its_users_files,
                 backup_program_reads_but_does_not_write,
                 idmapped_mount_stores_the_containers_ids,
                 idmapped_mount_acts_as_a_local_disk,
                 only_an_access_acl_clears_set_group_id,
                 overlayfs_serves_other_users,
                 outdated_cache_grants_nothing,
                 recalls_do_not_hide_a_new_mode,
                 capabilities_apply_after_another_clients_change,
                 former_owner_cannot_change_the_mode,
                 bricks_see_each_change_of_user,
                 caller_outside_the_pid_namespace_keeps_its_rights,
                 bricks_options_bind,
                 glusterfs_bricks_decide_alone):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__, limit=300):
                case(test, site)


harness.main(story, __doc__, selection.add_argument)
