# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool with floating addresses, the faults of their holder, and a watch for double holders."""
import contextlib
import fcntl
import ipaddress
import os
import pathlib
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic
import cluster
import nfs
import nlm

IPV4, IPV6, NETWORK6 = nlm.FLOATING, "fd79::100", "fd79::"


def has_address(server, address):
    tables = pathlib.Path(f"/proc/{server.holder.pid}/net")
    if ":" in address:
        return ipaddress.ip_address(address).packed.hex() in (tables / "if_inet6").read_text()
    return f"-- {address}\n" in (tables / "fib_trie").read_text()


class Pool(cluster.Cluster):
    def __init__(self, test):
        super().__init__(test)
        for host in self.client, *self.servers:
            host.run(["ip", "address", "add", f"{NETWORK6}{host.address.split('.')[-1]}/64", "dev",
                      "eth0", "nodad"])
            self.start_rpc(host)
        self.create("v", "replica 3", {**nfs.EXPORTED, **clinic.ANY_DISK})
        self[0].gluster("volume", "allow", "v", NETWORK6 + "/64")
        self.overlaps, self.watch = set(), threading.Thread(target=self.watch_holders, daemon=True)
        self.watch.start()

    @staticmethod
    def start_rpc(host):
        nfs.start_rpcbind(host)
        nfs.start_statd(host)

    def holders(self, address=IPV4):
        return [server for server in self.servers if has_address(server, address)]

    def watch_holders(self):
        while True:
            for address in IPV4, IPV6:
                found = self.holders(address)
                if len(found) > 1 and has_address(found[0], address):   # it has not just moved
                    self.overlaps.add((address, *(server.name for server in found)))
            time.sleep(0.05)

    def check_exclusive(self):
        self.test.check(self.watch.is_alive() and not self.overlaps,
                        f"no address had two holders: {self.overlaps}")

    def holder(self, address=IPV4, other_than=None):
        found = []

        def look():
            found[:] = [one for one in self.holders(address) if one is not other_than]
            return found

        self.test.await_true(look, f"a server takes {address}")
        return found[0]

    def await_redundancy(self):
        self.test.await_true(lambda: all(server.try_gluster("pool", "can-stop").status == 0
                                         for server in self.servers), "all is healed", pause_s=0.5)


class Rival(threading.Thread):
    """Waits for a file's lock on a mount, and ends when it gets it."""

    def __init__(self, path):
        super().__init__(daemon=True)
        self.path = path
        self.start()

    def run(self):
        with open(self.path, "r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX)


@contextlib.contextmanager
def killed(pool, server):
    server.kill()
    yield
    pool.start_rpc(server)
    server.start()


@contextlib.contextmanager
def powered_off(pool, server):
    server.power_off()
    with killed(pool, server):
        yield


@contextlib.contextmanager
def frozen(pool, server, pids=None):
    pids = list(map(str, pids or server.pids()))
    pool.test.run(["kill", "-STOP", *pids])
    yield
    pool.test.run(["kill", "-CONT", *pids], ok=None)    # its NFS server has been killed


@contextlib.contextmanager
def cut_off(pool, server):
    """Clients still reach it."""
    pool.cut(server, pool.servers)
    yield
    pool.reconnect()
