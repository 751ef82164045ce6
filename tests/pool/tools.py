#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Commands as Ansible, oVirt, hook scripts and published recipes use them."""
import os
import pathlib
import shutil
import sys
import xml.etree.ElementTree

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster
import harness
import pools

SCHEMA = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../docs/gluster.rng")
SECOND_ADDRESS = cluster.NETWORK + "102"
VIEWS = {"mem": "memStatus/mallinfo", "clients": "clientsStatus/clientCount", "fd": "fdStatus",
         "inode": "inodeStatus", "callpool": "callpoolStatus", "detail": "sizeTotal"}


def hooks_get_their_arguments(test, pool):
    s1, s2 = pool.servers
    common = "--version=1 --volume-op={} --gd-workdir=/var/lib/glusterd"
    expected = {"create": "", "start": "--first=yes " + common.format("start"),
                "set": "-o ping-timeout=30 --gd-workdir=/var/lib/glusterd",
                "add-brick": common.format("add-brick"), "remove-brick": ""}
    for hook in expected:
        for phase in "pre", "post":
            pools.write_script(f"{s2.work}/hooks/1/{hook}/{phase}/S1",
                               f'echo "$*" >{s2.dir}/{hook}.{phase}')
    pool.create("v", "replica 2", {"ping-timeout": "30"})
    added = [brick.name for brick in pool.new_bricks(2)]
    s1.gluster("volume", "add-brick", "v", *added, "force")
    s1.gluster("volume", "remove-brick", "v", *added, "start")
    for hook, words in expected.items():
        for phase in "pre", "post":
            path = pathlib.Path(f"{s2.dir}/{hook}.{phase}")
            test.await_true(lambda: path.exists() and path.read_text(), path.name + " runs")
            test.equal(path.read_text().split(), ["--volname=v", *words.split()], path.name)


def status_of_a_removal_takes_one_brick(test, pool):
    s1, s2 = pool.servers
    last = f"s2:{s2.dir}/b4"
    test.check("Node" in s1.gluster("volume", "remove-brick", "v", last, "status"), "the table")
    pools.refused(s1, f"volume remove-brick v {last} commit", "incorrect brick count")
    pools.refused(s1, f"volume remove-brick v {last}x status", "Incorrect brick")


def any_address_names_a_brick(test, pool):
    s1, s2 = pool.servers
    s2.run(["ip", "address", "add", SECOND_ADDRESS + "/24", "dev", "eth0"])
    for host in s2.address, SECOND_ADDRESS, "S2":
        for command in ("status v {}", "log v rotate {}", "top v open brick {}",
                        "heal v statistics heal-count replica {}",
                        "heal v split-brain source-brick {}"):
            s1.gluster("volume", *command.format(f"{host}:{s2.dir}/b2").split())
    for host in s1.address, cluster.NETWORK + "103":
        pools.refused(s1, f"volume status v {host}:{s2.dir}/b2", "No brick")
    s1.gluster("volume", "remove-brick", "v", f"{s1.address}:{s1.dir}/b3",
               f"{SECOND_ADDRESS}:{s2.dir}/b4", "force")
    s1.gluster("volume", "reset-brick", "v", f"{s2.address}:{s2.dir}/b2", "start")
    test.equal(pools.online(s1), 1, "bricks online")


def offline_brick_has_every_xml_element(test, pool):
    for view, element in VIEWS.items():
        reply = pool[0].try_gluster("volume", "status", "v", view, "--xml")
        nodes = xml.etree.ElementTree.fromstring(reply.text).findall(".//node")
        test.equal([(node.findtext("status"), node.find(element) is not None) for node in nodes],
                   [("1", True), ("0", True)], view)
        test.run(["xmllint", "--noout", "--relaxng", SCHEMA, "-"], input=reply.output)


def wipe_but(server, kept):
    server.kill()
    for entry in os.scandir(server.work):
        if entry.name not in kept:
            (shutil.rmtree if entry.is_dir() else os.unlink)(entry.path)
    server.start()


def recipes_name_the_command_that_works(test, pool):
    s1, s2 = pool.servers
    pool.probe(pool.add_server())
    # The recipes for a reinstalled server and for Peer Rejected.
    for kept in ("glusterd.info", "peers"), ("glusterd.info",):
        wipe_but(s2, kept)
        for command in "peer probe s1", "volume sync s1 all":
            pools.refused(s2, command, "run 'gluster peer probe' with this server's name on s1")
        pools.refused(s1, "volume sync s2 all", "gluster peer probe s2")
        s1.gluster("peer", "probe", "s2")
        pools.await_whole(pool.servers)
    pools.reinstall(s2)
    pools.refused(s2, "peer probe s1", "run 'gluster peer probe' there")


def main(test):
    pools.run_steps(test, cluster.Cluster(test, servers=2), [
        hooks_get_their_arguments, status_of_a_removal_takes_one_brick, any_address_names_a_brick,
        offline_brick_has_every_xml_element, recipes_name_the_command_that_works])


if __name__ == "__main__":
    harness.main(main, __doc__)
