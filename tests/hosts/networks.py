#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Bridges with guests, clients with firewalls or new addresses, and cipher policies."""
import os
import re
import select
import socket
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import management
import netns
import nfs
import shaping

SECOND = "10.80.0."
FLOATING, NFS_PORT, NFS_PROGRAM = SECOND + "100", 2049, (100003, 3)
POLICY = """openssl_conf = init
[init]
ssl_conf = ssl
[ssl]
system_default = policy
[policy]
Ciphersuites = TLS_AES_256_GCM_SHA384
"""


def add_second_network(test, pool):
    test.run(["sh", "-ec", f"ip link add eth1 address 02:00:00:00:00:02 up type bridge; "
              f"ip address add {SECOND}254/24 dev eth1"])
    for number, server in enumerate(pool.servers, 1):
        server.run(["sh", "-ec", cluster.bridge_script("vmbr0", "nfs-" + server.name) +
                    f"; ip address add {SECOND}{number}/24 dev vmbr0; ip link set vmbr0 up"])
        test.run(["ip", "link", "set", "nfs-" + server.name, "master", "eth1", "up"])


def an_address_leaves_an_unplugged_bridge_and_wakes_firewalled_clients(test, clinic):
    def holders():
        return [server for server in clinic.pool.servers
                if FLOATING + "/" in server.run(["ip", "-o", "address"]).text]

    def call():
        connection = management.connect((FLOATING, NFS_PORT))
        management.call(connection, NFS_PROGRAM, 0, b"")
        return connection

    add_second_network(test, clinic.pool)
    clinic.create("v", "replica 3", {**nfs.EXPORTED, "nfs.register-with-portmap": "off",
                                     "nfs.nlm": "off"})
    test.run(["nft", "table inet f { chain in { type filter hook input priority 0; "
              "ct state invalid drop; }; }"])
    test.await_true(lambda: not clinic.here.try_gluster("pool", "add-address", FLOATING + "/24")
                    .status, "the address is added")
    first, = test.await_true(holders, "it has a holder")
    waiting = [call() for _ in range(20)]
    test.equal(select.select(waiting, [], [], 5)[0], [], "connections that end before the fault")
    test.run(["ip", "link", "set", "nfs-" + first.name, "down"])
    test.await_true(lambda: holders() not in ([], [first]), "it moves")
    test.await_true(lambda: select.select(waiting, [], [], 0)[0] == waiting, "all are reset")
    call().close()
    clinic.here.gluster("pool", "remove-address", FLOATING)
    clinic.delete("v")


def a_guests_traffic_counts_for_the_link(test, clinic):
    server, frame = clinic.here, bytes.fromhex(cluster.UNUSED_MAC.replace(":", "") + "02" * 6)

    def sent():
        return int(server.run([test.tool("link-bytes"), clinic.pool[1].address]).text.split()[1])

    before = sent()
    with netns.inside(server), socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as guest:
        for _ in range(5000):
            guest.sendto(frame.ljust(1400, b"\xee"), ("eth0-guest", 0))
    test.check(sent() - before > 2500 * 1400, "the link's counter has the guest's frames")


def a_client_keeps_its_locks_with_a_new_address(test, clinic):
    host = shaping.new_client(clinic.pool)
    clinic.create("v", "replica 3")
    mount, other = clinic.pool.mount("v", on=host), clinic.pool.mount("v")
    lock = clinics.HeldLock(test, mount.dir, other.dir)
    host.run(["sh", "-ec",
              f"ip address flush eth0; ip address add {cluster.NETWORK}99/24 dev eth0"])
    test.await_true(lambda: host.run(["ss", "-Ht", "src", cluster.NETWORK + "99"]).text
                    and not harness.errno_of(os.utime, mount.dir)
                    and harness.bricks_connected(mount.dir) == 3, "it reconnects")
    lock.check_and_release()
    clinic.delete("v", mount, other)


def a_secured_pool_obeys_the_hosts_cipher_policy(test, clinic):
    strict, keys = clinic.pool[1], test.fresh_dir("keys") + "/client"
    harness.write_text(policy := test.scratch + "/policy.cnf", POLICY)
    strict.prefix += ["env", "OPENSSL_CONF=" + policy]
    clinics.restart_glusterd(strict)
    clinic.await_healthy()
    clinic.create("v", "distribute 1")
    clinic.here.gluster("pool", "secure")
    test.run([cluster.program("ours", "gluster-join"), "--directory", keys, "s1",
              cluster.invite(clinic.here, "client", "v")])
    for server, bits in (clinic.here, "128"), (strict, "256"):
        text = test.run(["openssl", "s_client", "-connect", server.name + ":24007", "-cert",
                         keys + "/glusterfs.pem", "-key", keys + "/glusterfs.key", "-ciphersuites",
                         "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384"], input=b"", ok=None).text
        test.equal(re.findall(r"Cipher is TLS_AES_(\d+)", text), [bits], "AES on " + server.name)


def main(test):
    clinics.Clinic(test, bridged=True).run_cases([
        an_address_leaves_an_unplugged_bridge_and_wakes_firewalled_clients,
        a_guests_traffic_counts_for_the_link, a_client_keeps_its_locks_with_a_new_address,
        a_secured_pool_obeys_the_hosts_cipher_policy])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
