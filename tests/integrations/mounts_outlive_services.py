#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Under systemd, with the packages: mounts of the CSI driver, Proxmox VE and Samba survive
the end of every process in the caller's cgroup, as when a container or a service restarts."""
import os
import shutil
import sys

from csi_site import Client, capability
import cluster
import harness
import support

sys.path.insert(0, support.ROOT + "/tests/packaging")
import bare
import systemd

# Unlike --wait, this needs no D-Bus daemon, which a minimal Debian lacks.
AS_SERVICE = ("systemd-run", "--service-type=oneshot")


def write_and_read(test, node, path):
    test.equal(node.run("sh", "-ec", f"echo data >{path}/f; sync {path}/f; cat {path}/f; "
                        f"findmnt -no FSTYPE {path} | tail -n 1"),
               "data\nfuse.glusterfs\n", "the mount works")


def csi_driver(test, node):
    def start():
        # As in its pod: the node's processes and network, but mounts of its own.
        node.run("systemd-run", "--unit=driver", "--collect", "unshare", "--mount", "mortar-csi",
                 "--endpoint=unix:///disk/csi.sock", "--servers=s1,s2", "--volume=v", "--node=n",
                 "--host-pid=1")

    client = Client(test, node.disk + "/csi.sock")
    volume = {"volume_id": "static", "staging_target_path": "/var/lib/kubelet/globalmount"}
    use = {"volume_capability": capability(), "volume_context": {"path": "/"}, **volume}
    start()
    client.call("NodeStageVolume", **use)
    client.call("NodePublishVolume", target_path="/var/lib/kubelet/pod", **use)
    node.run("systemctl", "stop", "driver")
    write_and_read(test, node, "/var/lib/kubelet/pod")
    start()
    client.call("NodeUnpublishVolume", volume_id="static", target_path="/var/lib/kubelet/pod")
    client.call("NodeUnstageVolume", **volume)
    test.equal(node.run("findmnt", "-t", "fuse.glusterfs", ok=None), "", "mounts that are left")


def proxmox_plugin(test, node):
    shutil.copytree(support.HERE + "/pve", node.disk + "/pve")
    node.run(*AS_SERVICE, "perl", "-T", "-I/disk/pve", "/disk/pve/call.pl", "12",
             "activate_storage", "vms", "server=s1", "volume=v")
    write_and_read(test, node, "/mnt/pve/vms")


def samba_share(test, node):
    node.run("gluster", "volume", "create", "own", "s3:/srv/own", "force")
    node.run("gluster", "volume", "start", "own")
    node.run(*AS_SERVICE, "/usr/libexec/glusterd-hooks/samba-mount", "start", "own")
    write_and_read(test, node, "/run/gluster-samba/own")


def story(test):
    if not systemd.can_run(test):
        return
    with systemd.own_cgroups() as enter:
        cluster.Cluster(test, servers=2).create("v", "distribute 2")
        node = systemd.Container(test, systemd.install(test), enter)
        node.boot()
        device = os.stat("/dev/fuse").st_rdev
        node.run("sh", "-c", f"[ -e /dev/fuse ] || mknod /dev/fuse c {os.major(device)} "
                 f"{os.minor(device)}")
        for case in csi_driver, proxmox_plugin, samba_share:
            with test.step(case.__name__.replace("_", " "), limit=400):
                case(test, node)
        node.power_off()


if __name__ == "__main__":
    bare.keep_network()
    harness.main(story, __doc__)
