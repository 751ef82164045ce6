#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`pool rename` records new names and addresses, also when no server can reach another."""
import os
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
from healing import read, write


def rename(clinic, names):
    """`names` has one for each server."""
    clinic.here.gluster("pool", "rename", *(f"{old}={new}" for old, new in zip(clinic.names, names)
                                            if old != new))
    clinic.names = names


def check_pool(test, clinic):
    report = clinic.await_healthy()
    test.equal([brick["name"].split(":")[0] for brick in report["volumes"][0]["sets"][0]["bricks"]],
               clinic.names, "the bricks' hosts")
    test.equal([server["name"] for server in report["servers"]], sorted(clinic.names), "members")
    for state, error in ("on", "Read-only file system"), ("off", ""):
        clinic.pool[2].gluster("volume", "set", "v", "features.read-only", state)
        mount = clinic.pool.mount("v")
        test.equal(read(mount.dir + "/file"), b"precious", "the file")
        test.await_true(lambda: test.run(["touch", mount.dir + "/other"], ok=None).text.split(
            ": ")[-1].strip() == error, "the bricks follow a change of options")
        mount.umount()


def move(clinic, numbers):
    """Returns the new addresses. The names s1 to s3 follow, for the mounts."""
    hosts = f"127.0.0.1 localhost\n{clinic.pool.client.address} client\n"
    for server, number in zip(clinic.pool.servers, numbers):
        server.run(["ip", "address", "flush", "dev", "eth0"])
        server.address = f"{cluster.NETWORK}{number}"
        server.run(["ip", "address", "add", server.address + "/24", "dev", "eth0"])
        hosts += f"{server.address} {server.name}\n"
    harness.write_text(clinic.pool.dir + "/hosts", hosts)
    for host in clinic.pool.client, *clinic.pool.servers:
        host.run(["ip", "neighbour", "flush", "all"])
    return [server.address for server in clinic.pool.servers]


def names_change_under_a_mount(test, clinic):
    bricks = clinic.create("v", "replica 3").bricks
    clinic.names = [server.name for server in clinic.pool.servers]
    mounts = clinic.pool.mount("v"), clinic.pool.mount("v")
    write(mounts[0].dir + "/file", b"precious")
    clinic.here.gluster("snapshot", "create", "s", "v", "no-timestamp", "force")
    for words, text in (("s2", "OLD=NEW"), ("s9=s2", "not the name"), ("s2=s3", "is not s2"),
                        ("s1=s2", "not one of its addresses"), ("s1=localhost", "can reach"),
                        ("s2=client", "No glusterd"), ("s2=s2 s2=s2", "twice")):
        result = clinic.here.try_gluster("pool", "rename", *words.split())
        test.check(result.status == 1 and text in result.text, f"{words}: {result.text}")
    lock = clinics.HeldLock(test, mounts[0].dir, mounts[1].dir)
    pids = [brick.server.pids(brick.dir) for brick in bricks]
    rename(clinic, [server.address for server in clinic.pool.servers])
    clinics.restart_glusterd(clinic.pool[1])
    clinic.await_healthy()
    lock.check_and_release()
    for mount in mounts:
        mount.umount()
    check_pool(test, clinic)
    test.equal([brick.server.pids(brick.dir) for brick in bricks], pids, "the bricks' processes")


def all_addresses_change(test, clinic):
    rename(clinic, move(clinic, (11, 12, 13)))
    check_pool(test, clinic)


def servers_boot_with_each_others_addresses(test, clinic):
    for server in clinic.pool.servers:
        server.kill()
    addresses = move(clinic, (12, 13, 11))
    for server in clinic.pool.servers:
        server.start()
    rename(clinic, addresses)
    check_pool(test, clinic)


def a_server_is_renamed_later(test, clinic):
    clinic.pool[2].kill()
    addresses = move(clinic, (21, 22, 23))
    rename(clinic, addresses[:2] + clinic.names[2:])
    clinic.pool[2].start()
    rename(clinic, addresses)
    check_pool(test, clinic)


def a_restore_keeps_the_new_names(test, clinic):
    clinic.here.gluster("volume", "stop", "v")
    clinic.here.gluster("snapshot", "restore", "s")
    clinic.here.gluster("volume", "start", "v")
    check_pool(test, clinic)


if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases([
        names_change_under_a_mount, all_addresses_change, servers_boot_with_each_others_addresses,
        a_server_is_renamed_later, a_restore_keeps_the_new_names]), __doc__, clinics.add_arguments)
