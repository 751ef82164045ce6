# SPDX-License-Identifier: LGPL-2.1-or-later
"""Links of limited speed between the hosts of a cluster.Cluster.

    client = shaping.new_client(pool)
    shaping.limit([client, *pool.servers], 400)
"""
import glob
import os
import re

import cluster
import monitoring

FIRST_CLIENT = 40


def new_client(pool, index=0):
    """A host with a link of its own. `pool.client` is the switch itself."""
    return cluster.Server(pool, FIRST_CLIENT + index, "ours")


def use_cubic(hosts):
    """Connections from now on use Linux's default congestion control, whatever this machine's."""
    for host in hosts:
        host.run(["ip", "route", "replace", cluster.NETWORK + "0/24", "dev", "eth0", "congctl",
                  "cubic"])


def limit(hosts, mbit):
    """Both directions, each with a queue of 5 ms. None: no limit."""
    rule = f"tbf rate {mbit}mbit burst 128k latency 5ms".split() if mbit else ["noqueue"]
    for host in hosts:
        host.run(["tc", "qdisc", "replace", "dev", "eth0", "root", *rule])
        host.test.run(["tc", "qdisc", "replace", "dev", "to-" + host.name, "root", *rule])


def lose(host, percent):
    """Drops packets at random where they arrive, in both directions."""
    # Classic BPF: load a random number; pass if it is above the threshold, or else drop.
    program = f"4,32 0 0 4294963256,37 0 1 {int(2 ** 32 * percent / 100)},6 0 0 0,6 0 0 2"
    for where, device in (host, "eth0"), (host.test, "to-" + host.name):
        where.run(["tc", "qdisc", "delete", "dev", device, "clsact"], ok=None)
        if percent:
            where.run(["tc", "qdisc", "add", "dev", device, "clsact"])
            where.run(["tc", "filter", "add", "dev", device, "ingress", "protocol", "ip", "bpf",
                       "bytecode", program, "da"])


def set_mtu(host, own, port):
    """Offloading is off, because a virtual link would not check the size of such packets."""
    host.run(["ip", "link", "set", "eth0", "mtu", str(own), "gso_max_segs", "1"])
    host.test.run(["ip", "link", "set", "to-" + host.name, "mtu", str(port)])


def sent_bytes(host):
    with open(f"/proc/{host.holder.pid}/net/dev", encoding="ascii") as devices:
        return int(re.search(r"eth0:(.*)", devices.read())[1].split()[8])


def tls_options(test):
    certificate, key = monitoring.certificate(test, "DNS:test")
    return {"ssl.own-cert": certificate, "ssl.ca-list": certificate, "ssl.private-key": key,
            "client.ssl": "on", "server.ssl": "on"}


def bulk_counts(pool, volume):
    """The sums of the bricks' `bulk-` counters."""
    pool[0].gluster("volume", "statedump", volume, "priv")
    counts = {}
    for server in pool.servers:
        for path in glob.glob(server.run_dir + "/gluster/*.dump.*"):
            with open(path, encoding="utf-8", errors="replace") as dump:
                for key, value in re.findall(r"^bulk-([a-z-]+)=(\d+)$", dump.read(), re.M):
                    counts[key] = counts.get(key, 0) + int(value)
            os.unlink(path)
    return counts
