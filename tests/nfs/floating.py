#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Floating addresses follow a working NFS server, and never have two holders."""
import json
import os
import re
import select
import socket
import time

import floating_pool as faults
from floating_pool import IPV4, IPV6
import cluster
import harness
import nfs
import nlm
import power
import selection
from oncrpc import hyper
from schema import schema_errors

SHARING_S = 2   # the holder has told the others of a new client


def refuses(test, server, command, message):
    result = server.try_gluster(*command.split())
    test.check(result.status != 0 and message in result.text, f"{command}: {result.text}")


def report(server):
    return json.loads(server.try_gluster("health", "--json").text)


def await_status(test, pool, status):
    test.await_true(lambda: report(pool[0])["status"] == status,
                    lambda: f"it is {status}: {report(pool[0])['findings']}", pause_s=0.5)


def bad_addresses_are_refused(test, pool):
    for message, addresses in {
            "is not an address": ["s1/24", "10.79.0.300/24", "10.79.0.7/33", "10.79.0.7/-1"],
            "prefix length": ["10.79.0.7", "10.79.0.7/32"],
            "broadcast": ["10.79.0.0/24", "10.79.0.255/24", "fe80::7/64"],
            "in use": ["10.79.0.2/24", "10.79.0.254/24", "fd79::2/64", "fd79::254/64"],
            "on no server's network": ["10.80.0.7/24", "10.79.0.7/16", "127.0.0.7/8", "fd80::7/64"],
            "already": [IPV4 + "/24", "FD79:0::100/64"]}.items():
        for address in addresses:
            refuses(test, pool[0], "pool add-address " + address, message)
    refuses(test, pool[0], "pool remove-address 10.79.0.7", "not a floating address")


def peers_and_bricks_never_use_one(test, pool):
    for address, peer in (IPV4, pool.client.address), (IPV6, "fd79::254"):
        holder = pool.holder(address)
        test.check(address not in holder.run(["ip", "route", "get", peer]).text, "not a source")
        for command in (f"peer probe {address}", f"pool rename {holder.name}={address}",
                        f"volume create w {address}:{holder.dir}/w force"):
            refuses(test, holder, command, "is a floating address")


def quota_tools_find_their_service_in_both_families(test, pool):
    for address, network in (IPV4, "udp"), (IPV6, "udp6"):
        pool.holder(address)
        for version in "12":
            test.await_true(lambda: not test.run(
                ["rpcinfo", "-T", network, address, "100011", version], ok=None).status,
                f"RQUOTA {version} answers over {network}")


def health_names_the_holders(test, pool):
    pool[0].gluster("volume", "reset", "all")
    nfs.eventually(test, lambda: sorted(
        (row["address"], row["server"]) for row in report(pool[1])["addresses"]) == [
            (IPV4 + "/24", pool.holder().name), (IPV6 + "/64", pool.holder(IPV6).name)], True, "it")
    test.equal(schema_errors("health", report(pool[1])), [], "the schema")
    test.check(IPV4 in pool[1].try_gluster("health").text, "the screen has the address")
    test.check(IPV4 not in pool[1].gluster("volume", "info"), "it is no option")


def a_frozen_holder_never_writes_late(test, pool):
    old, client = pool.holder(), nfs.Client(IPV4)
    file = client.create(nfs.mount(IPV4, "/v"), "late")
    pid = nfs.server_pid(old)
    with faults.frozen(pool, old):
        client.send(client.message(nfs.NFS, nfs.WRITE, file, hyper(0), 3, nfs.FILE_SYNC, b"old"))
        pool.holder(other_than=old)
        nfs.eventually(test, lambda: nfs.status(nfs.Client(IPV4).write, file, b"new"), 0, "a write")
        test.check(pid not in old.pids(), "the former NFS server has ended")
    pool.await_redundancy()
    test.equal(nfs.Client(IPV4).read(file)[0], b"new", "the data")


def a_cut_off_holder_never_writes_late(test, pool):
    """Without replicas, requests outlast a long outage."""
    old = pool.holder()
    pool.create("d", options=nfs.EXPORTED,
                bricks=pool.new_bricks(1, [one for one in pool.servers if one is not old]))
    nfs.eventually(test, lambda: nfs.status(nfs.mount, IPV4, "/d"), 0, "it is exported")
    client = nfs.Client(IPV4)
    file = client.create(nfs.mount(IPV4, "/d"), "late")
    client.write(file, b"one")
    with faults.cut_off(pool, old):
        client.send(client.message(nfs.NFS, nfs.WRITE, file, hyper(0), 3, nfs.UNSTABLE, b"old"))
        pool.holder(other_than=old)
        nfs.eventually(test, lambda: nfs.status(nfs.Client(IPV4).write, file, b"new"), 0, "a write")
    test.await_true(lambda: all(line.split()[2] == "0" for line in
                                old.run(["ss", "-Htn"]).text.splitlines()), "nothing is unsent")
    test.equal(nfs.Client(IPV4).read(file)[0], b"new", "the data")
    for verb in "stop", "delete":
        pool[0].gluster("volume", verb, "d")


def clients_follow_through_every_fault(test, pool):
    def glusterd_hangs(pool, server):
        return faults.frozen(pool, server, [server.glusterd.pid])

    def nfs_hangs(pool, server):
        return faults.frozen(pool, server, [nfs.server_pid(server)])

    for fault, address in ((faults.killed, IPV4), (faults.powered_off, IPV6), (nfs_hangs, IPV4),
                           (faults.cut_off, IPV6), (glusterd_hangs, IPV6)):
        old, idle = pool.holder(address), socket.create_connection((address, nfs.PORT))
        time.sleep(SHARING_S)
        with fault(pool, old):
            began = time.monotonic()
            pool.holder(address, other_than=old)
            print(f"  {fault.__name__}: moved in {time.monotonic() - began:.1f} s", flush=True)
            test.check(select.select([idle], [], [], 60)[0], "an idle connection is reset")
            test.run(["rpcinfo", "-T", "tcp6" if address == IPV6 else "tcp", address, "nfs", "3"])
        pool.await_redundancy()


def an_idle_client_keeps_a_contended_lock(test, pool):
    callbacks, file = nlm.Callbacks(), nlm.File(pool.mount("v"), "locked", server=IPV4)
    nlm.statd("127.0.0.1", 2, IPV4, "127.0.0.1", nfs.NLM, nlm.REBOOTED, (0,) * 4)
    nfs.eventually(test, lambda: file.lock(1), nlm.GRANTED, "the lock")
    rival = faults.Rival(f"/proc/self/fd/{file.fd}")
    for _ in range(2):
        time.sleep(SHARING_S)
        with faults.powered_off(pool, pool.holder()):
            callbacks.expect(nlm.REBOOTED)
            time.sleep(3)   # by now the bricks count the old server as unresponsive
            test.equal(file.lock(1, reclaim=True), nlm.GRANTED, "the reclaim")
            nfs.eventually(test, file.io, [0] * 3, "I/O under the lock")
        pool.await_redundancy()
    test.check(rival.is_alive(), "the rival still waits")
    test.equal(file.unlock(1), nlm.GRANTED, "unlock")
    rival.join()
    os.close(file.fd)


def a_minority_holds_nothing(test, pool):
    for server in pool[:2]:
        pool.cut(server, pool.servers)
    test.await_true(lambda: not pool.holders() + pool.holders(IPV6), "both addresses are gone")
    test.await_true(lambda: report(pool[0])["addresses"][0]["state"] == "down", "health sees it")
    test.check("ADDRESS_DOWN" in pool[0].try_gluster("health", "--json").text, "the finding")
    pool.reconnect()
    for address in IPV4, IPV6:
        pool.holder(address)


def a_stopping_glusterd_hands_over(test, pool):
    old = pool.holder()
    pid = nfs.server_pid(old)
    old.glusterd.stop()
    test.check(old not in pool.holders(), "it has removed the address")
    new = pool.holder()
    test.check("was moved to " + new.name in new.gluster("events"), "the event")
    test.check("floating address" in new.try_gluster("pool", "can-stop").text, "the rest must stay")
    old.start()
    nfs.eventually(test, lambda: nfs.server_pid(old), pid, "its NFS server has kept running")


def a_holder_that_reaches_no_bricks_hands_over(test, pool):
    old = pool.holder()
    ports = set(re.findall(r"<port>(\d{5})<", old.gluster("volume", "status", "v", "--xml")))
    for port in ports:
        old.run(["ip", "rule", "add", "ipproto", "tcp", "dport", port, "blackhole"])
    for address in IPV4, IPV6:
        pool.holder(address, other_than=old)
    await_status(test, pool, "degraded")
    test.check("NFS_CUT_OFF" in pool[0].try_gluster("health", "--json").text, "the finding")
    test.equal(schema_errors("health", report(old)), [], "the schema")
    for _ in ports:
        old.run(["ip", "rule", "del", "blackhole"])
    await_status(test, pool, "healthy")


def a_holder_without_rpcbind_hands_over(test, pool):
    old = pool.holder()
    cluster.kill(old.pids("rpcbind"))
    for address in IPV4, IPV6:
        pool.holder(address, other_than=old)
    test.run(["rpcinfo", "-T", "tcp", IPV4, "nfs", "3"])
    await_status(test, pool, "degraded")
    test.check("NFS_UNREGISTERED" in pool[0].try_gluster("health", "--json").text, "the finding")
    for value, status in ("off", "healthy"), ("on", "degraded"):
        old.gluster("volume", "set", "v", "nfs.register-with-portmap", value)
        await_status(test, pool, status)
    nfs.start_rpcbind(old)
    await_status(test, pool, "healthy")


def a_restarted_interface_keeps_its_route(test, pool):
    old = pool.holder()
    device = old.run(["ip", "-o", "address", "show", "to", old.address]).text.split()[1]
    old.run(["sh", "-ec", f"echo 1 >/proc/sys/net/ipv4/conf/{device}/promote_secondaries; "
             f"for verb in del add; do ip address $verb {old.address}/24 dev {device}; done"])
    test.await_true(lambda: "src " + old.address in old.run(["ip", "route"]).text, "its route")
    await_status(test, pool, "healthy")


def health_names_a_server_that_also_has_the_address(test, pool):
    pool[0].gluster("pool", "add-address", "10.79.0.102/24")
    other = pool[pool.servers.index(pool.holder("10.79.0.102")) - 1]
    other.run(["ip", "address", "add", "10.79.0.102/32", "dev", "lo"])
    test.await_true(lambda: "ADDRESS_CONFLICT" in pool[0].try_gluster("health", "--json").text,
                    "the finding")
    test.check("ADDRESS_CONFLICT" in other.try_gluster("health", "--json").text, "there too")
    other.run(["ip", "address", "del", "10.79.0.102/32", "dev", "lo"])
    await_status(test, pool, "healthy")
    pool[0].gluster("pool", "remove-address", "10.79.0.102")


def a_drained_server_hands_over(_test, pool):
    old = pool.holder()
    old.gluster("pool", "add-disk", f"{old.name}:{power.Disk(old).dir}")
    old.gluster("pool", "drain", old.name)
    pool.holder(other_than=old)


def a_removed_address_is_gone(test, pool):
    for address in IPV4, IPV6:
        pool[2].gluster("pool", "remove-address", address)
        test.await_true(lambda: not pool.holders(address), "no server has it")
    test.check("addresses" not in report(pool[0]), "nor has the report")


def an_address_waits_for_an_export(test, pool):
    pool[0].gluster("volume", "stop", "v")
    test.check("until NFS runs" in pool[0].gluster("pool", "add-address", "10.79.0.101/24"), "note")
    test.equal(report(pool[0])["addresses"][-1]["state"], "stopped", "its state")
    for server in pool.servers:
        server.kill()
    for server in pool.servers:
        server.start()
    test.await_true(lambda: pool[0].try_gluster("volume", "start", "v").status == 0, "it starts")
    pool.holder("10.79.0.101")


def story(test):
    pool = faults.Pool(test)
    for address in IPV4 + "/24", IPV6 + "/64":
        pool[1].gluster("pool", "add-address", address)
    for case in (bad_addresses_are_refused, peers_and_bricks_never_use_one,
                 quota_tools_find_their_service_in_both_families,
                 health_names_the_holders, a_frozen_holder_never_writes_late,
                 a_cut_off_holder_never_writes_late, clients_follow_through_every_fault,
                 an_idle_client_keeps_a_contended_lock, a_minority_holds_nothing,
                 a_holder_that_reaches_no_bricks_hands_over, a_holder_without_rpcbind_hands_over,
                 a_restarted_interface_keeps_its_route,
                 health_names_a_server_that_also_has_the_address,
                 a_stopping_glusterd_hands_over, a_drained_server_hands_over,
                 a_removed_address_is_gone, an_address_waits_for_an_export):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__, limit=4 * cluster.LIMIT_S):
                pool.await_redundancy()
                case(test, pool)
                pool.check_exclusive()


harness.main(story, __doc__, selection.add_argument)
