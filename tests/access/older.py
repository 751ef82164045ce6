#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A migration cuts nobody off, and `volume close` then shuts all others out."""
import contextlib
import pathlib
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import clinic as clinics
import cluster
import harness
import netns
import nfs
import support
from support import EXPORTED, SECRET


def replace_programs(site):
    for server in site.pool.servers:
        server.kill()
        server.start("ours")
    site.pool.kind = "ours"
    site.cure(site.test.await_true(
        lambda: (one := site.see("DEFAULTS_UNSAFE", "degraded", "v"))["fix"] and one,
        "health has a command once it has seen both servers"))
    site.await_report(lambda report: {one["code"] for one in report["findings"]
                                      if one["severity"] != "notice"} == {"VOLUME_OPEN"},
                      "the pool is well, but its volumes are open")


def check_writable(test, mount, when):
    test.await_true(lambda: not harness.errno_of(harness.write_text, mount.dir + "/f", when), when)


def close_keeps_the_users(test, site, mount):
    guest, by_nfs = (cluster.Server(site.pool, number, "ours") for number in (23, 24))
    check_writable(test, mount, "an older mount goes on")
    site.here.gluster("volume", "set", "v", *(word for pair in EXPORTED.items() for word in pair))
    with netns.inside(by_nfs):
        nfs.mount("s1", "/v")
    finding = site.see("VOLUME_OPEN", "degraded", "v", "Any host")
    for host in site.here, guest:       # a second network, on which it reaches only glusterd
        address = host.address.replace(".0.", ".1.")
        host.run(["ip", "address", "add", address + "/24", "dev", "eth0"])
    places = [(guest, "10.79.1.1"), (site.here, "localhost")]
    site.refuses("volume allow v " + site.near.address, "gluster volume close v")
    with contextlib.ExitStack() as running:
        for host, server in places:
            program = running.enter_context(subprocess.Popen(
                [*host.prefix, *site.reader("v", True, server)], cwd="/", text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            test.equal(program.stdout.readline(), SECRET + "\n", "a program that is not root")
        asked = site.here.run([cluster.program("ours", "gluster"), "volume", "close", "v"],
                              input=b"n\n", ok=None).text
        for word in site.near.address, guest.address, "user 65534", by_nfs.address:
            test.check(word in asked, f"the question names {word}: {asked}")
        test.check(site.may_read(site.far, "v"), "the answer no changes nothing")
        clinics.unplug_disk(site.bricks[1])
        site.refuses("volume close v", "clients are not known")
        clinics.plug_disk(site.bricks[1])
        test.await_true(lambda: site.here.try_gluster(*finding["fix"].split()[1:]).status == 0,
                        "it closes once all bricks are up")
    site.await_gone(finding)
    for brick in site.bricks:
        brick.kill()
    check_writable(test, mount, "the mount connects again")
    for host, server in places:
        test.await_true(lambda host=host, server=server: site.may_read(host, "v", True, server),
                        f"the program on {host.name} starts again")
    test.check(SECRET in site.read_over_nfs(by_nfs, "v"), "and the NFS client")
    test.equal([site.may_read(site.far, "v"), SECRET in site.read_over_nfs(site.far, "v"),
                site.may_read(site.pool[1], "v", as_user=True)], [False] * 3, "all others")


def an_owner_can_leave_it_open(test, site):
    finding = site.see("VOLUME_OPEN", "degraded", "public")
    site.gluster("volume allow public all")
    site.await_gone(finding)
    test.check(site.may_read(site.far, "public", as_user=True), "anybody still reads it")
    site.await_report(lambda report: report["status"] == "healthy", "the pool is healthy")


def story(test):
    with test.step("the older pool", limit=600):
        site = support.Site(test, 2, "genuine")
        site.bricks = site.create("v", "replica 2").bricks
        site.create("public")
        mount = site.pool.mount("v", "genuine", on=site.near)
        replace_programs(site)
    with test.step("volume close keeps the users", limit=600):
        close_keeps_the_users(test, site, mount)
    with test.step("an owner can leave a volume open", limit=600):
        an_owner_can_leave_it_open(test, site)


if __name__ == "__main__":
    harness.main(story, __doc__)
