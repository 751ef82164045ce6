# SPDX-License-Identifier: LGPL-2.1-or-later
"""Deep queues of reads and writes through each frontend. Every load checks what it reads back."""
import concurrent.futures
import os
import random
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.join(HERE, "..", folder) for folder in ("lib", "vhost", "gfapi")]
import back_end
import front_end

import cluster
import harness
import nfs
import shaping
import volumes

KIB, MIB, LIMIT_S = 1 << 10, 1 << 20, 900
LARGE, SMALL, MIXED = (MIB,), (4 * KIB,), (4 * KIB, 4 * KIB, 64 * KIB, 256 * KIB, MIB)
NFS = {"nfs.disable": "off", "nfs.register-with-portmap": "off", "nfs.nlm": "off"}
BULK = {"network.bulk-connection": "always", "cluster.relay-writes": "always",
        "cluster.spread-reads": "always"}
NFS_CLIENTS, GUEST_DEPTH = 4, 12


class Site:
    def __init__(self, test):
        self.test, self.pool = test, cluster.Cluster(test)
        self.client = shaping.new_client(self.pool)

    def fio(self, sizes, total, *options, env=None):
        said = self.client.run([
            "fio", "--name=load", "--thread", "--rw=randwrite", "--iodepth=16", f"--size={total}",
            "--bssplit=" + ":".join(f"{size}/" for size in sizes), "--fallocate=none",
            "--verify=crc32c", "--verify_backlog=32", "--verify_state_save=0", "--end_fsync=1",
            f"--randseed={random.getrandbits(30)}", *options],
            cwd=self.pool.dir, env=env, limit=LIMIT_S).text
        self.test.require("err= 0" in said, "fio succeeds: " + said[-2000:])

    def through_mount(self, mount, sizes, total, is_direct=True):
        self.fio(sizes, total, "--ioengine=libaio", f"--direct={is_direct:d}",
                 f"--filename={mount.dir}/mount-{is_direct:d}")

    def through_libgfapi(self, volume, sizes, total, **env):
        self.fio(sizes, total, "--ioengine=gfapi_async", "--direct=1", "--brick=s1",
                 "--volume=" + volume.name, "--filename=library",
                 env=volumes.environment() | env)

    def serve_image(self, volume, mount):
        return back_end.Image(self.pool, volume, mount, "image").serve(host=self.client)

    def await_nfs(self, volume):
        nfs.eventually(self.test, lambda: nfs.status(nfs.mount, self.pool[0].address,
                                                     "/" + volume.name), 0, "NFS serves")

    def through_nfs(self, volume, sizes, count):
        host = self.pool[0].address

        def load(_):
            client = nfs.Client(host)
            file = client.create(nfs.mount(host, "/" + volume.name), os.urandom(8).hex())
            blocks = [os.urandom(random.choice(sizes)) for _ in range(count)]
            for index, data in enumerate(blocks):
                client.write(file, data, index * MIB)
            client.commit(file)
            for index, data in enumerate(blocks):
                if client.read(file, index * MIB, len(data))[0] != data:
                    raise harness.Failed(f"NFS returns wrong data for block {index}")

        with concurrent.futures.ThreadPoolExecutor(NFS_CLIENTS) as threads:
            list(threads.map(load, range(NFS_CLIENTS)))


def through_guest(guest, sizes):
    blocks = [os.urandom(random.choice(sizes)) for _ in range(GUEST_DEPTH)]
    writes = [guest.submit(front_end.OUT, index * MIB, data) for index, data in enumerate(blocks)]
    if any(write.wait() != front_end.OK for write in writes) or guest.flush() != front_end.OK:
        raise harness.Failed("a write of the guest has failed")
    reads = [guest.submit(front_end.IN, index * MIB, room=len(data))
             for index, data in enumerate(blocks)]
    if [(read.wait(), read.data()) for read in reads] != [(front_end.OK, one) for one in blocks]:
        raise harness.Failed("the guest reads wrong data")
