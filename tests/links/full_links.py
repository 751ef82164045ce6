#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""On links of 200 Mbit/s, each frontend finds out by itself that they are full. Large payloads then
take bulk connections and are relayed, also with TLS, and beside peers that know nothing of that."""
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(1, os.path.join(HERE, "..", "lib"))
import cluster
import harness
import healing
import nfs
import oncrpc
import selection
import shaping
import volumes

MBIT, MIB, FILE_MIB = 200, 1 << 20, 24


class Site:
    def __init__(self, test):
        self.test, self.pool = test, cluster.Cluster(test)
        self.client = shaping.new_client(self.pool)
        self.data, self.source = os.urandom(FILE_MIB * MIB), self.pool.dir + "/data"
        healing.write(self.source, self.data)
        shaping.limit([self.client, *self.pool.servers], MBIT)

    def copy(self, volume, name, kind="ours"):
        """Writes the data through a new mount, and reads it back."""
        mount = self.pool.mount(volume.name, kind, on=self.client)
        self.test.run(["dd", "if=" + self.source, f"of={mount.dir}/{name}", "bs=1M", "conv=fsync"])
        self.test.run(["sh", "-c", f"dd if={mount.dir}/{name} bs=4M iflag=direct | "
                                   f"cmp - {self.source}"])
        mount.umount()

    def check_copies(self, volume, name):
        self.test.equal([brick.name for brick in volume.bricks
                         if healing.read(f"{brick.dir}/{name}") != self.data], [], "wrong copies")

    def check_used(self, volume, *ways):
        counts = shaping.bulk_counts(self.pool, volume.name)
        self.test.equal([way for way in ways if counts[way + "-bytes"] < 4 * MIB], [],
                        f"unused of {counts}")
        self.test.equal(counts["missing-payloads"], 0, "missing payloads")


def mount_sends_a_file_once(site, name="mount", options=None):
    volume = site.pool.create(name, "replica 3", options)
    sent = shaping.sent_bytes(site.client)
    site.copy(volume, "file")
    ratio = (shaping.sent_bytes(site.client) - sent) / len(site.data)
    site.test.timed(ratio < 1.5, f"the client has sent {ratio:.2f} times the file")
    site.check_copies(volume, "file")
    site.check_used(volume, "relayed", "pulled")


def tls_covers_bulk_connections(site):
    mount_sends_a_file_once(site, "tls", shaping.tls_options(site.test) | {
        "client.bind-insecure": "off", "server.allow-insecure": "off"})


def dispersed_volumes_use_bulk_connections(site):
    volume = site.pool.create("dispersed", "disperse 3 redundancy 1")
    site.copy(volume, "file")
    site.check_used(volume, "pushed", "pulled")


def libgfapi_uses_bulk_connections(site):
    volume = site.pool.create("library", "replica 3")
    url, environment = "gluster://s1/library/image", volumes.environment()
    site.client.run(["qemu-img", "convert", "-W", "-t", "none", "-f", "raw", "-O", "raw",
                     site.source, url], env=environment)
    site.client.run(["qemu-img", "compare", "-f", "raw", "-F", "raw", site.source, url],
                    env=environment)
    site.check_copies(volume, "image")
    site.check_used(volume, "relayed", "pulled")


def nfs_replies_pass_large_reads(site):
    volume = site.pool.create("export", "replica 3", {
        "nfs.disable": "off", "nfs.register-with-portmap": "off", "nfs.nlm": "off"})
    host = site.pool[0].address
    nfs.eventually(site.test, lambda: nfs.status(nfs.mount, host, "/export"), 0, "NFS serves")
    client = nfs.Client(host)
    file = client.create(nfs.mount(host, "/export"), "file")
    for offset in range(0, len(site.data), MIB):
        client.write(file, site.data[offset:offset + MIB], offset)
    client.commit(file)
    site.check_copies(volume, "file")
    site.check_used(volume, "relayed")

    for index in range(8):
        client.read(file, index * MIB)
    shaping.limit(site.pool.servers[:1], MBIT // 4)
    for index in range(8):
        client.send(client.message(nfs.NFS, nfs.READ, file, oncrpc.hyper(index * MIB), MIB))
    client.receive()
    client.send(client.message(nfs.NFS, nfs.GETATTR, file))
    is_large = [len(client.receive().data) > MIB for _ in range(8)]
    site.test.check(is_large[-1], f"a small reply passes large ones: {is_large}")
    shaping.limit(site.pool.servers, MBIT)


def switching_off_keeps_one_connection(site):
    volume = site.pool.create("plain", "replica 3", {"network.bulk-connection": "off"})
    site.copy(volume, "file")
    site.test.equal(set(shaping.bulk_counts(site.pool, "plain").values()), {0}, "the counters")


def glusterfs_clients_still_work(site):
    volume = site.pool.create("foreign", "replica 3", {"cluster.relay-writes": "always"})
    site.copy(volume, "file", "genuine")
    site.check_copies(volume, "file")


CASES = [mount_sends_a_file_once, tls_covers_bulk_connections,
         dispersed_volumes_use_bulk_connections, libgfapi_uses_bulk_connections,
         nfs_replies_pass_large_reads, switching_off_keeps_one_connection,
         glusterfs_clients_still_work]


def main(test):
    site = Site(test)
    for case in CASES:
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), limit=3000):
                case(site)


if __name__ == "__main__":
    harness.main(main, __doc__, selection.add_argument, leases=True)
