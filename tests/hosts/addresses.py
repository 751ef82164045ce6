#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""No client takes one brick for another when addresses are exchanged or reused. All servers use
the same brick path, and their names keep the former addresses."""
import contextlib
import errno
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import healing

REFUSAL = b"but has reached brick"


def bricks_on(servers, name):
    return [cluster.Brick(server, f"{cluster.OWN_DIR}/{name}") for server in servers]


def await_bricks(test, mount, count):
    test.await_true(lambda: not harness.errno_of(os.statvfs, mount.dir)
                    and harness.bricks_connected(mount.dir) == count, f"{count} connections")


def await_log(test, mount, text):
    test.await_true(lambda: text in healing.read(mount.log), f"the mount logs {text.decode()}")


def reset_connections(pool):
    for host in pool.hosts:
        host.run(["ss", "--kill", "--tcp", "state", "established"], ok=None)


@contextlib.contextmanager
def exchanged(pool, a, b):
    """As after a reboot, no connection is left."""
    pool.exchange_addresses(a, b)
    reset_connections(pool)
    try:
        yield
    finally:
        pool.exchange_addresses(a, b)
        reset_connections(pool)


def exchanged_fragments_are_not_used(test, clinic):
    pool, data = clinic.pool, os.urandom(20000)
    clinic.create("d", "disperse 3", None, bricks_on(pool[:3], "d"))
    mount, older = pool.mount("d"), pool.mount("d", "genuine")
    await_bricks(test, mount, 3)
    healing.write(mount.dir + "/file", data)
    with exchanged(pool, pool[1], pool[2]):
        await_log(test, mount, b"brick d-client-1 of s2, but has reached brick d-client-2 of s3")
        await_log(test, mount, b"brick d-client-2 of s3, but has reached brick d-client-1 of s2")
        await_log(test, older, REFUSAL)
        test.equal(harness.errno_of(healing.read, mount.dir + "/file"), errno.ENOTCONN, "a read")
    await_bricks(test, mount, 3)
    test.equal(healing.read(mount.dir + "/file"), data, "the file")
    clinic.delete("d", mount, older)


def a_reused_address_mixes_no_sets(test, clinic):
    """s3 is off, and s4 answers at its address too."""
    pool = clinic.pool
    first = bricks_on(pool[:2], "a") + bricks_on([pool[2]], "r")
    second = bricks_on(pool[:2], "b") + bricks_on([pool[3]], "r")
    clinic.create("r", "2 x replica 3", None, first + second)
    mount = pool.mount("r")
    await_bricks(test, mount, 6)
    pool[2].power_off()
    pool[3].run(["ip", "address", "add", pool[2].address + "/32", "dev", "eth0"])
    pool.move_addresses({})
    finding = clinic.see("ADDRESS_MISTAKEN", "degraded", second[2].name, "looks for server s3")
    await_log(test, mount, REFUSAL)
    for number in range(12):
        healing.write(f"{mount.dir}/f{number}", b"data")
    test.equal(set(os.listdir(second[2].dir)) & set(os.listdir(first[0].dir)), {".glusterfs"},
               "names that are on both sets")
    clinic.await_report(lambda r: r["volumes"][0]["sets"][0]["bricks"][2]["state"] != "up",
                        "the brick of s3 does not count as up")
    pool[3].run(["ip", "address", "delete", pool[2].address + "/32", "dev", "eth0"])
    pool[2].start()
    pool.move_addresses({})
    clinic.await_gone(finding)
    clinic.delete("r", mount)


def a_replaced_brick_does_not_pass_for_its_successor(test, clinic):
    """s3 is cut off while its brick is replaced, and then only the client reaches it."""
    pool = clinic.pool
    old, new = bricks_on(pool[2:4], "p")
    clinic.create("p", "replica 3", None, bricks_on(pool[:3], "p"))
    clinic.await_healthy()
    pool.cut(pool[2], [pool[0], pool[1], pool[3]])
    test.await_true(lambda: clinic.here.try_gluster(
        "volume", "replace-brick", "p", old.name, new.name, "commit", "force").status == 0,
        "the brick is replaced", 90, 1)
    mount = pool.mount("p")
    await_bricks(test, mount, 3)
    pool[2].run(["ip", "address", "add", pool[3].address + "/32", "dev", "eth0"])
    mac = pool[2].run(["ip", "-brief", "link", "show", "eth0"]).text.split()[2]
    pool.client.run(["ip", "neighbour", "replace", pool[3].address, "lladdr", mac, "dev", "eth0"])
    await_log(test, mount, b"brick p-client-2 of s4, but has reached brick p-client-2 of s3")
    pool[2].run(["ip", "address", "delete", pool[3].address + "/32", "dev", "eth0"])
    pool.client.run(["ip", "neighbour", "delete", pool[3].address, "dev", "eth0"])
    pool.reconnect()
    test.await_true(lambda: not old.pids(), "s3 stops its former brick")
    clinic.delete("p", mount)


def another_pool_with_the_same_volume_is_not_used(test, clinic):
    pool, stranger = clinic.pool, clinic.pool.add_server()
    pool.servers.remove(stranger)
    bricks = bricks_on(pool[:2], "o")
    clinic.create("o", "distribute 2", None, bricks)
    stranger.gluster("volume", "create", "o", *(brick.name for name in ("x", "o", "y")
                                                for brick in bricks_on([stranger], name)), "force")
    stranger.gluster("volume", "start", "o")
    running, others = pool.mount("o"), [pool[0], *pool[2:]]
    await_bricks(test, running, 2)
    for server in others:       # so that the stranger's is the only glusterd that answers
        pool.client.run(["ip", "route", "add", "unreachable", server.address])
    with exchanged(pool, pool[1], stranger):
        await_log(test, running, b"the new volume file is another volume's")
        for server in others:
            pool.client.run(["ip", "route", "delete", "unreachable", server.address])
        fresh = pool.mount("o")
        await_log(test, fresh, b"does not belong to the mounted volume")
        await_bricks(test, running, 1)
        await_bricks(test, fresh, 1)
    await_bricks(test, running, 2)
    test.await_true(lambda: "Disconnected" not in clinic.here.gluster("pool", "list"), "s2 is back")
    clinic.delete("o", running, fresh)


def a_mount_of_a_deleted_volume_is_no_mistaken_address(test, clinic):
    pool = clinic.pool
    bricks = bricks_on(pool[:2], "e")
    clinic.create("e", "distribute 2", None, bricks)
    forgotten = pool.mount("e")
    await_bricks(test, forgotten, 2)
    clinic.delete("e")
    for server in pool[:2]:
        server.run(["rm", "-rf", f"{cluster.OWN_DIR}/e"])
    clinic.create("e", "distribute 2", None, bricks[::-1])
    await_log(test, forgotten, b"does not belong to the mounted volume")
    test.check(REFUSAL not in healing.read(forgotten.log), "no brick takes it for mistaken")
    clinic.await_healthy()
    clinic.delete("e", forgotten)


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test, 4).run_cases([
        exchanged_fragments_are_not_used, a_reused_address_mixes_no_sets,
        a_replaced_brick_does_not_pass_for_its_successor,
        another_pool_with_the_same_volume_is_not_used,
        a_mount_of_a_deleted_volume_is_no_mistaken_address]), __doc__, clinics.add_arguments)
