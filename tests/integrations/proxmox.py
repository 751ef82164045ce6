#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The Proxmox VE plug-in mounts a real volume, through failures of servers and of its client.

Proxmox's library is not in Debian. pve/ has a stand-in for the parts that the plug-in calls."""
import errno
import concurrent.futures
import json
import os
import signal
import subprocess
import time

import support
import cluster
import harness

API_8, API_9 = 11, 12


class Storage:
    def __init__(self, test, api=API_9, **settings):
        self.test, self.api, self.path = test, api, settings.get("path")
        self.settings = {"server": "s1", "server2": "s2", "volume": "v", **settings}

    def run(self, method, ok):
        return self.test.run(
            ["perl", "-T", f"-I{support.ROOT}/integrations/proxmox", f"-I{support.HERE}/pve",
             support.HERE + "/pve/call.pl", str(self.api), method, "vms",
             *(f"{key}={value}" for key, value in self.settings.items())], ok=ok, limit=120)

    def call(self, method):
        return json.loads(self.run(method, (0,)).text.splitlines()[-1])

    def fails(self, method, message, limit_s=30):
        began = time.monotonic()
        result = self.run(method, None)
        self.test.check(result.status and message in result.text,
                        f"{method} fails with '{message}'\n{result.text}")
        self.test.timed(time.monotonic() - began < limit_s, f"within {limit_s} s")

    def is_active(self):
        return self.run("activate_storage", None).status == 0

    def activate(self):
        """On a busy machine the first attempt may exceed the plug-in's time limits."""
        at_once = self.is_active()
        self.test.timed(at_once, "the first activation succeeds")
        self.test.await_true(lambda: at_once or self.is_active(), "the storage is active")


def settings_of_the_glusterfs_type_work(test):
    for api, claimed in (10, 10), (API_8, API_8), (API_9, API_9), (15, 15), (20, 15):
        test.equal(Storage(test, api).call("api"), [claimed], f"the API claimed to version {api}")
    for api in API_8, API_9:
        config = Storage(test, api, content="images,iso", transport="tcp").call("config")
        test.equal((config["path"], config["shared"]), ("/mnt/pve/vms", 1), "the defaults")
        test.equal(config["preallocation"], "off", "the default preallocation")
    for key, value in [("volume", "-o"), ("volume", "v/../w"), ("volume", "a b"), ("volume", "v\n"),
                       ("server", "-s1"), ("server2", "s2,ro"), ("server", "'s1'"),
                       ("path", "/mnt/../etc"), ("path", "mnt"), ("path", "/")]:
        Storage(test, **{key: value}).fails("config", "invalid " + key)


def nodes_share_images(test, one, other):
    """The commands that Proxmox's directory storage runs for qcow2 images."""
    def image(node, name):
        return f"{node.path}/images/{name}.qcow2"

    def qemu_io(path, command, ok=(0,)):
        return test.run(["qemu-io", "-t", "none", "-c", command, path], ok=ok).text

    test.run(["qemu-img", "create", "-f", "qcow2", image(one, "base"), "64M"])
    qemu_io(image(one, "base"), "write -P 1 0 64k")
    test.run(["qemu-img", "snapshot", "-c", "before", image(one, "base")])
    qemu_io(image(one, "base"), "write -P 2 0 64k")
    test.run(["qemu-img", "snapshot", "-a", "before", image(other, "base")])
    test.run(["qemu-img", "create", "-f", "qcow2", "-F", "qcow2", "-b", "base.qcow2",
              image(other, "clone")])
    test.check("fail" not in qemu_io(image(one, "clone"), "read -P 1 0 64k"),
               "a linked clone has the data of the snapshot")
    with subprocess.Popen(["qemu-io", image(one, "clone")], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as guest:
        guest.stdout.read(1)  # its prompt
        test.check("lock" in qemu_io(image(other, "clone"), "write 0 4k", ok=(1,)),
                   "another node cannot write to an image that is in use")


def unmounted_directory_takes_no_files(test, storage):
    test.equal(storage.call("status"), [], "the status of a storage that is not mounted")
    test.equal(harness.errno_of(os.mkdir, storage.path + "/dump"), errno.EPERM, "a write")
    test.equal(os.listdir(storage.path), [], "the directory")


def parallel_activations_mount_once(test, storage):
    storage.call("deactivate_storage")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        list(threads.map(lambda _: storage.is_active(), range(3)))
    storage.activate()
    test.equal(len(support.mount_ids(storage.path)), 1, "mounts after three activations at once")


def client_is_replaced_only_when_dead(test, storage):
    before, clients = support.mount_ids(storage.path), support.clients_of(storage.path)
    for pid in clients:
        os.kill(pid, signal.SIGSTOP)
    storage.fails("activate_storage", "no answer within 8 s", limit_s=10)
    test.equal(support.mount_ids(storage.path), before, "the mount of a stopped client")
    cluster.kill_mounts(clients)
    test.await_true(storage.is_active, "it mounts again")
    test.equal(len(support.mount_ids(storage.path)), 1, "mounts")
    test.check("base.qcow2" in os.listdir(storage.path + "/images"), "the images are there")


def story(test):
    support.install_client(test)
    with test.step("settings", limit=300):
        settings_of_the_glusterfs_type_work(test)
    pool = cluster.Cluster(test, servers=3)
    pool.create("v", "replica 3")
    nodes = test.fresh_dir("nodes")
    # Immutable directories would outlast the test on a real file system.
    test.run(["mount", "-t", "tmpfs", "-o", "size=64m", "nodes", nodes])
    one, other = Storage(test, API_8, path=nodes + "/one"), Storage(test, path=nodes + "/other")
    with test.step("two nodes", limit=300):
        for storage in one, other, other:
            storage.activate()
        test.equal(len(support.mount_ids(other.path)), 1, "mounts after two activations")
        total, available, used, active = one.call("status")
        actual = os.statvfs(one.path)
        test.equal((total, active), (actual.f_blocks * actual.f_frsize, 1), "status")
        test.check(available > 0 and used > 0 and available + used <= total, "its sizes")
        parallel_activations_mount_once(test, other)
        nodes_share_images(test, one, other)
        Storage(test, path=one.path, volume="w").fails("activate_storage", "instead of volume w")
        Storage(test, path=nodes + "/w", volume="w").fails(
            "activate_storage", "no access" if os.environ.get("MORTAR_SECURE") else "No such file")
        other.call("deactivate_storage")
        unmounted_directory_takes_no_files(test, other)
    with test.step("the client hangs, then dies", limit=300):
        client_is_replaced_only_when_dead(test, one)
    with test.step("the first server is down", limit=300):
        pool[0].power_off()
        for storage in other, one:
            storage.activate()
        harness.write_text(other.path + "/dump/backup", "data")
        test.equal(os.listdir(one.path + "/dump"), ["backup"], "the nodes share files")
        other.call("deactivate_storage")
    with test.step("all servers are down", limit=300):
        before = support.mount_ids(one.path)
        pool[1].kill()
        test.await_true(lambda: not one.is_active(), "one brick of three is not enough")
        one.fails("activate_storage", "storage 'vms' is not online", limit_s=20)
        pool[2].kill()
        other.fails("activate_storage", "not online: no server answers: s1, s2", limit_s=7)
        unmounted_directory_takes_no_files(test, other)
        one.fails("activate_storage", "storage 'vms' is not online", limit_s=10)
        test.equal(one.call("status"), [], "the status")
        for server in pool.servers:
            server.start()
        test.await_true(one.is_active, "the storage comes back")
        test.equal(support.mount_ids(one.path), before, "on the same mount")
        one.call("deactivate_storage")


if __name__ == "__main__":
    harness.main(story, __doc__)
