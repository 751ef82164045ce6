#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A Linux guest under QEMU boots from gluster-vhost-user-blk, by its BIOS and GRUB. It verifies a
second such disk through restarts, a resize, a brick's death and heal, a snapshot and migrations."""
import contextlib
import os
import signal
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "gfapi"))
import back_end
import leased_guest
import migration

import cluster
import harness
import machine

DISK_BYTES = leased_guest.BLOCKS * back_end.BLOCK
SCRIPT = """
disk=/sys/block/vdb
blkdiscard -l 65536 /dev/vdb || say "no discard"
cd /tmp
""" + leased_guest.SCRIPT.replace("vda", "vdb").replace(
    "echo;", "echo disk $(cat $disk/size $disk/serial) $(ls $disk/mq);")


class Site(leased_guest.Site):
    def __init__(self, test, stack):
        self.test, self.stack, self.pool = test, stack, cluster.Cluster(test)
        self.gluster, self.host = self.pool[2].gluster, self.pool[0]
        back_end.install_groups(self.pool)
        self.volume = self.pool.create("v", "replica 3", back_end.VIRT)
        mount, local = self.pool.mount("v"), test.scratch + "/boot"
        boot, self.data = (back_end.Image(self.pool, self.volume, mount, name)
                           for name in ("boot", "disk"))
        machine.make_bootable(test, machine.Root(test, machine.DISKS, [], SCRIPT), local, 48 << 20)
        test.run(["cp", local, str(boot.path)], limit=back_end.LIMIT_S)
        self.data.path.write_bytes(bytes(DISK_BYTES))
        self.disks = {host: [image.serve("--serial", image.name, host=host)
                             for image in (boot, self.data)] for host in self.pool[:2]}
        self.guest = self.start()

    def start(self, *arguments):
        words = ["-object", f"memory-backend-memfd,id=ram,size={migration.MEMORY},share=on",
                 "-machine", "memory-backend=ram", "-nic", "none", *arguments]
        for number, served in enumerate(self.disks[self.host]):
            words += ["-chardev", f"socket,id=d{number},path={served.socket},reconnect=1",
                      "-device", f"vhost-user-blk-pci,chardev=d{number},bootindex={number}"]
        return self.stack.enter_context(machine.Guest(
            self.test, words, self.test.scratch + "/console", migration.MEMORY, self.host.prefix))

    def bytes_read(self):
        return (migration.rounds(self.guest) * leased_guest.BLOCKS * leased_guest.PAGES *
                leased_guest.PAGE)


def restarts(_test, site):
    for end in (back_end.BackEnd.kill9, back_end.BackEnd.stop):
        for served in site.disks[site.host]:
            end(served)
            served.start()
        site.goes_on()


def resize(test, site):
    os.truncate(site.data.path, 2 * DISK_BYTES)
    site.disks[site.host][1].signal(signal.SIGHUP)
    test.await_true(lambda: f"disk {2 * DISK_BYTES // 512} disk 0 1" in site.guest.text(),
                    "the guest has the new size, the serial number and two queues")


def pause(test, site):
    site.guest.ask("stop")
    test.check("lock" in site.data.qemu_write(), "the image stays locked")
    site.guest.ask("cont")


def main(test):
    if not machine.can_run(test):
        return
    with contextlib.ExitStack() as stack:
        with test.step("the guest boots", 2 * leased_guest.LIMIT_S):
            site = Site(test, stack)
            test.await_true(lambda: migration.rounds(site.guest) or site.guest.process.poll(),
                            site.guest.text, leased_guest.LIMIT_S)
            site.goes_on()
        for event in (restarts, pause, leased_guest.live_migration, leased_guest.snapshot, resize,
                      leased_guest.death_and_heal_of_the_local_brick, leased_guest.live_migration):
            if test.failed:
                return
            with test.step(event.__name__.replace("_", " "), leased_guest.LIMIT_S):
                event(test, site)
                site.goes_on()
        with test.step("the guest notices wrong data", leased_guest.LIMIT_S):
            with site.data.path.open("r+b") as image:
                image.write(b"wrong")
            test.await_true(lambda: "0 differs" in site.guest.said(), "it says so")


harness.main(main, __doc__, leases=True)
