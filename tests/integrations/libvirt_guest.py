#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Debian's libvirt starts although its vhost-user disks have no volume, and runs a guest on one of
them. The volume has TLS; the unit's drop-in and the guest's XML are the guide's."""
import pathlib
import re
import shutil

import booted_host
import support
import cluster
import machine
import systemd

PACKAGES = ["libvirt-daemon-system", "libvirt-clients", "qemu-system-x86", "dbus", "openssl"]
DISKS = ["web", *(f"idle{number}" for number in range(5))]
UNITS = ["gluster-vhost-user-blk@" + name for name in DISKS]
GUEST = """i=0
while i=$((i + 1)); echo $i | dd of=/dev/vda conv=sync,fsync 2>/dev/null; do sleep 0.5; done"""
DOMAIN = """<domain type='qemu'><name>web</name><memory unit='MiB'>256</memory>
<os><type arch='x86_64'>hvm</type><kernel>/var/tmp/kernel</kernel><initrd>/var/tmp/initrd</initrd>
<cmdline>quiet no_timer_check</cmdline></os><features><acpi/></features>%s</domain>"""
QEMU_CONF = """max_core = 0
cgroup_controllers = []
namespaces = []
security_driver = "none"
remember_owner = 0
"""


def from_guide(language):
    guide = pathlib.Path(support.ROOT, "docs/reference/vm-storage.md").read_text()
    return re.search(f"## vhost-user disks.*?```{language}\n(.*?)```", guide, re.S)[1]


def configure(test, host):
    root = machine.Root(test, machine.DISKS, [], GUEST)
    shutil.copy(root.kernel, host.system.path("var/tmp/kernel"))
    shutil.copy(root.pack(), host.system.path("var/tmp/initrd"))
    for suffix in "key", "pem", "ca":
        shutil.copy("/etc/ssl/glusterfs." + suffix, host.system.path("etc/ssl"))
    booted_host.write(host, "/var/tmp/web.xml", DOMAIN % from_guide("xml"))
    booted_host.write(host, "/etc/libvirt/qemu.conf", QEMU_CONF)
    booted_host.write(host, "/etc/systemd/system/gluster-vhost-user-blk@.service.d/key.conf",
                      from_guide("ini"))
    for name in DISKS:
        booted_host.write(host, f"/etc/glusterfs/vhost-user-blk/{name}.conf",
                          f"IMAGE=gluster://s1/v/{name}\n")
    host.run("sh", "-ec", f"""systemctl daemon-reload; mount -t glusterfs s1:/v /mnt
             (cd /mnt; truncate -s 8M {' '.join(DISKS)}; chown libvirt-qemu *); umount /mnt""")


def libvirt_starts_while_the_server_is_down(test, host, brick):
    brick.server.power_off()
    host.run("systemctl", "start", "libvirtd", *UNITS)
    host.run("virsh", "define", "/var/tmp/web.xml")
    brick.server.start()
    test.await_true(lambda: host.run("systemctl", "show", "--value", "-p", "StatusText",
                                     *UNITS).split() == ["Serving"] * len(UNITS), "the disks come")


def a_guest_outlives_its_disks_process(test, host, brick):
    def count():
        with open(brick.dir + "/web", "rb") as image:
            return int(image.read(16).strip(b"\0") or 0)

    for command in (["virsh", "start", "web"], ["systemctl", "restart", UNITS[0]],
                    ["systemctl", "kill", "-s", "KILL", UNITS[0]],
                    ["virsh", "suspend web; resume web"]):
        host.run(*command)
        goal = count() + 3
        test.await_true(lambda: count() >= goal, f"the guest writes after {command}", 400)
    host.run("virsh", "destroy", "web")


def story(test):
    if not (systemd.can_run(test) and machine.can_run(test)):
        return
    support.make_private(test, "/etc/ssl")
    test.run(["sh", "-ec", "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=all -keyout "
              "glusterfs.key -out glusterfs.pem; cp glusterfs.pem glusterfs.ca"], cwd="/etc/ssl")
    volume = cluster.Cluster(test, servers=1).create("v", options={
        "auth.ssl-allow": "all", "client.ssl": "on", "server.ssl": "on"})
    with booted_host.booted(test, PACKAGES) as host:
        configure(test, host)
        for case in libvirt_starts_while_the_server_is_down, a_guest_outlives_its_disks_process:
            with test.step(case.__name__, limit=1800):
                case(test, host, volume.bricks[0])


booted_host.main(story, __doc__)
