#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""With no option set, two replicas do not diverge, GlusterFS's client cannot damage files or write
under a lost lock, and geo-replication does not start without recovery points."""
import fcntl
import os
import pathlib
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import clinic as clinics
import cluster
import harness
import sites

QUORUM, GLUSTERFS = "cluster.quorum-type", "auth.glusterfs-clients"
BRIEF = {"network.ping-timeout": "3", "cluster.quorum-wait": "2"}


def stored(clinic, volume, key):
    lines = clinic.here.gluster("volume", "info", volume).splitlines()
    return next((line.split(": ")[1] for line in lines if line.startswith(key + ":")), None)


def writes(host, path, text):
    return host.run(["sh", "-c", f"echo {text} | dd of={path} conv=fsync,notrunc"], ok=None,
                    limit=cluster.LIMIT_S).status == 0


def await_healed(test, clinic, volume):
    def is_healed():
        text = clinic.here.try_gluster("volume", "heal", volume, "info").text
        return text.count("Number of entries: 0") == text.count("Brick ") > 0

    test.await_true(is_healed, "the heal ends", limit_s=cluster.LIMIT_S)


def one_of_two_replicas_takes_writes(test, clinic):
    pool = clinic.pool
    volume = clinic.create("two", "replica 2", BRIEF)
    mounts = [pool.mount("two", on=server) for server in pool[:2]]
    test.require(writes(pool[0], mounts[0].dir + "/f", "both"), "the first write")
    pool.cut(pool[1], [pool[0]])
    test.equal([writes(server, mount.dir + "/f", server.name + "..")
                for server, mount in zip(pool[:2], mounts)], [True, False], "who can write")
    pool.reconnect()
    test.await_true(lambda: {pathlib.Path(brick.dir, "f").read_text() for brick in volume.bricks}
                    == {"s1..\n"}, "both copies have that write", limit_s=cluster.LIMIT_S)
    clinic.delete("two", *mounts)


def a_lost_first_brick_can_be_replaced_or_removed(test, clinic):
    pool = clinic.pool
    for way in "replace", "remove":
        first, second = clinic.create(way, "replica 2", BRIEF).bricks
        mount = pool.mount(way)
        path = pathlib.Path(mount.dir, "f")
        test.require(writes(pool.client, path, "kept"), "the first write")
        await_healed(test, clinic, way)
        clinics.unplug_disk(first)
        clinic.here.gluster("volume", "heal", way, "accept-brick", second.name)
        if way == "replace":
            new, = pool.new_bricks(1)
            clinic.here.gluster("volume", "replace-brick", way, first.name, new.name, "commit",
                                "force")
            test.await_true(pathlib.Path(new.dir, "f").exists, "the new brick gets the file")
            await_healed(test, clinic, way)
        else:
            clinic.here.gluster("volume", "remove-brick", way, "replica", "1", first.name, "force")
        test.await_true(lambda: writes(pool.client, mount.dir + "/g", "new"), "writes work")
        test.equal(path.read_text(), "kept\n", "the file after the brick was " + way + "d")
        clinic.delete(way, mount)


def quorum_follows_the_number_of_replicas(test, clinic):
    here = clinic.here
    clinic.create("v", "distribute 1")
    second, third = clinic.pool.new_bricks(2, clinic.pool[1:])
    reply = here.gluster("volume", "add-brick", "v", "replica", "2", second.name, "force")
    test.check("add-brick v replica 3 arbiter 1" in reply, "the price, and the way out: " + reply)
    here.gluster("volume", "reset", "v")
    test.equal(stored(clinic, "v", QUORUM), "auto", "after a reset of all options")
    here.gluster("volume", "reset", "v", QUORUM)
    clinic.cure(clinic.see("DEFAULTS_UNSAFE", "degraded", "v", "both replicas"))
    here.gluster("volume", "set", "v", QUORUM, "none")
    test.check("DEFAULTS_UNSAFE" not in clinic.screen(), "a risk that was accepted is no finding")
    await_healed(test, clinic, "v")
    here.gluster("volume", "add-brick", "v", "replica", "3", third.name, "force")
    test.equal(stored(clinic, "v", QUORUM), None, "three replicas have their majority")
    await_healed(test, clinic, "v")
    here.gluster("volume", "remove-brick", "v", "replica", "2", third.name, "force")
    test.equal(stored(clinic, "v", QUORUM), "auto", "with two again")
    clinic.delete("v")


def is_glusterfs_admitted(test, clinic, volume):
    point = test.fresh_dir("genuine")
    test.run([cluster.program("genuine", "glusterfs"), "-s", "s1", "--volfile-id", volume, point],
             ok=None)
    # A refused client unmounts by itself, and the write may then reach the bare directory.
    is_admitted = writes(clinic.pool.client, point + "/f", "x") and harness.is_mount_point(point)
    test.run(["umount", "-l", point], ok=None)
    return is_admitted


def glusterfs_is_refused_where_it_loses_data(test, clinic):
    for name, layout, options in (("shards", "distribute 1", {"features.shard": "on"}),
                                  ("trash", "distribute 1", {"features.trash": "on"}),
                                  ("coded", "disperse 3 redundancy 1", {})):
        bricks = clinic.create(name, layout, options).bricks
        is_admitted = is_glusterfs_admitted(test, clinic, name)
        test.equal([brick.name for brick in bricks if pathlib.Path(brick.dir, "f").exists()], [],
                   f"{name}: the bricks that its write has reached")
        test.check(not is_admitted, f"{name}: it is refused")
        mount = clinic.pool.mount(name)
        test.check(writes(clinic.pool.client, mount.dir + "/ours", "x"), "Mortar's is not")
        finding = clinic.see("CLIENT_REFUSED", None, text=name)
        test.equal(finding["fix"], f"gluster volume set {name} {GLUSTERFS} on", "the way forward")
        clinic.run_fix(finding)
        test.check(is_glusterfs_admitted(test, clinic, name), "that admits it")
        clinic.delete(name, mount)


def a_connected_glusterfs_is_not_shut_out(test, clinic):
    clinic.create("plain", "distribute 1")
    mount = clinic.pool.mount("plain", "genuine")
    for key, value in ("features.shard", "on"), ("features.trash", "on"), ("group", "virt"):
        result = clinic.here.try_gluster("volume", "set", "plain", key, value)
        test.check(result.status != 0 and f"{GLUSTERFS} on" in result.text, result.text)
    mount.umount()
    test.await_true(lambda: clinic.here.try_gluster("volume", "set", "plain", "features.shard",
                                                    "on").status == 0, "it works without that")
    clinic.here.gluster("volume", "reset", "plain", GLUSTERFS)
    clinic.cure(clinic.see("DEFAULTS_UNSAFE", "degraded", "plain", "GlusterFS's client"))
    clinic.delete("plain")


def glusterfs_cannot_write_under_a_lost_lock(test, clinic):
    brick, = clinic.create("locked", "distribute 1").bricks
    theirs, ours = clinic.pool.mount("locked", "genuine"), clinic.pool.mount("locked")
    with open(theirs.dir + "/f", "wb", buffering=0) as former:
        fcntl.lockf(former, fcntl.LOCK_EX)
        brick.kill()
        test.await_true(lambda: writes(clinic.pool.client, theirs.dir + "/g", "x"), "it is back")
        with open(ours.dir + "/f", "r+b", buffering=0) as holder:
            fcntl.lockf(holder, fcntl.LOCK_EX)
            try:
                former.write(b"former")
                os.fsync(former.fileno())
            except OSError:
                pass
            test.equal(pathlib.Path(brick.dir, "f").read_bytes(), b"", "the file")
        try:
            former.close()
        except OSError:
            pass
    clinic.delete("locked", theirs, ours)


def a_session_needs_points_or_a_decision(test, clinic):
    disk = pathlib.Path(clinic.here.dir, "no-snapshots")
    disk.mkdir()
    test.run(["mount", "-t", "tmpfs", "-o", "size=256m", "disk", str(disk)])
    clinic.create("primary", "distribute 1", bricks=[cluster.Brick(clinic.here, f"{disk}/b")])
    site = sites.Site(clinic.pool, 30)
    site.create("copy")
    session = site.session("primary", "copy")
    test.require(session.attempt("create", "push-pem").status == 0, "the session is created")
    for flags in (), ("force",):
        result = session.attempt("start", *flags)
        test.check(result.status != 0 and "config point-interval 0" in result.text and
                   "Reason: " in result.text, "the refusal: " + result.text)
    session.command("config", "point-interval", "0")
    session.command("start")
    session.checkpoint()
    test.check("GEOREP_NO_POINTS" not in clinic.screen(), "a decision is no finding")
    session.command("stop")


CASES = [one_of_two_replicas_takes_writes, a_lost_first_brick_can_be_replaced_or_removed,
         quorum_follows_the_number_of_replicas, glusterfs_is_refused_where_it_loses_data,
         a_connected_glusterfs_is_not_shut_out, glusterfs_cannot_write_under_a_lost_lock,
         a_session_needs_points_or_a_decision]


def main(test):
    clinic = clinics.Clinic(test)
    clinic.pool.keeps_defaults = True
    clinic.run_cases(CASES)


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
