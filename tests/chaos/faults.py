# SPDX-License-Identifier: LGPL-2.1-or-later
"""Faults that overlap. Each is a generator in FAULTS: it breaks something, yields what it has
done, and repairs it when it is resumed. One that cannot happen now returns without yielding."""
import contextlib
import random
import signal
import threading
import time

import cluster
import limping
import power
import shaping

# Around the timeouts for a silent brick (5 s) and a silent client (8 s).
DURATIONS_S = [0.5, 2, 4, 7, 10, 14]


class NoHost(Exception):
    """All that the fault could affect have one already."""


class Faults:
    def __init__(self, round_):
        self.round, self.pool, self.disks = round_, round_.pool, round_.machines.disks
        self.random = random.Random(f"{round_.seed} faults")
        self.active = []                    # (when it ends, generator, description)
        self.affected = set()               # a host has one fault at a time
        self.has_sidelined = False
        self.lock = threading.Lock()        # held while a fault begins or ends

    def pick(self, hosts):
        if not (free := [host for host in hosts if host not in self.affected]):
            raise NoHost
        return self.random.choice(free)

    def pick_server(self):
        """Mostly one that has a brick."""
        layout = self.round.layout(self.pick(self.pool.servers))
        used = [brick.server for bricks in (layout.sets if layout else []) for brick in bricks]
        return self.pick(used * 3 + self.pool.servers)

    @contextlib.contextmanager
    def affecting(self, *hosts):
        self.affected.update(hosts)
        yield
        self.affected.difference_update(hosts)

    def begin(self):
        weights = FAULTS | DNS_FAULTS if self.pool.dns else FAULTS
        kind = self.random.choices(list(weights), weights.values())[0]
        fault, duration_s = kind(self), self.random.choice(DURATIONS_S)
        with self.lock, contextlib.suppress(NoHost):
            if description := next(fault, None):
                self.active.append((time.monotonic() + duration_s, fault, description))
                self.round.events["faults"] += 1
                self.round.note("begin: " + description)

    def end_those_due(self, now):
        for entry in [entry for entry in self.active if entry[0] <= now]:
            with self.lock:
                next(entry[1], None)
                self.active.remove(entry)
                self.round.note("end: " + entry[2])

    def run(self, seconds, at_once_max):
        due = time.monotonic() + seconds
        try:
            while time.monotonic() < due:
                time.sleep(self.random.uniform(0.2, 1.5))
                self.end_those_due(time.monotonic())
                if not self.active:
                    self.round.replace_killed_clients()
                if len(self.active) < at_once_max and self.random.random() < 0.35:
                    self.begin()
        finally:
            self.end_those_due(float("inf"))
        if self.has_sidelined:
            self.round.test.await_true(lambda: self.sideline("auto"), "no brick is sidelined", 120)

    def sideline(self, value, server=None):
        return self.round.command("set", "cluster.sideline", value, on=server)


def kill_daemons(faults):
    """glusterd restarts bricks, heal, rebalance and the NFS server."""
    server = faults.pick_server()
    pids = [pid for pid in server.pids() if pid != server.glusterd.pid]
    cluster.kill([pid for pid in pids if faults.random.random() < 0.6])
    yield f"some daemons of {server.name} are killed"


def kill_server(faults):
    with faults.affecting(server := faults.pick_server()):
        server.kill()
        yield f"{server.name} is killed"
        server.start()


def freeze_server(faults):
    with faults.affecting(server := faults.pick_server()):
        power.send_signal(server, signal.SIGSTOP)
        yield f"{server.name} is frozen"
        power.send_signal(server, signal.SIGCONT)


def cut_power(faults, servers):
    disks = [faults.disks[server] for server in servers]
    committing = [disk for disk in disks if faults.random.random() < 0.4]
    with faults.affecting(*servers):
        power.cut(disks, committing)
        yield "power cut of " + ", ".join(
            disk.server.name + " (journal committed)" * (disk in committing) for disk in disks)
        power.restore(disks)


def cut_power_of_one(faults):
    yield from cut_power(faults, [faults.pick_server()])


def cut_power_of_all(faults):
    if not faults.active:
        yield from cut_power(faults, faults.pool.servers)


def unplug(faults, host):
    with faults.affecting(host):
        power.set_link(host, False)
        yield f"{host.name} is unplugged"
        power.set_link(host, True)


def unplug_server(faults):
    yield from unplug(faults, faults.pick_server())


def unplug_client(faults):
    yield from unplug(faults, faults.pick(faults.round.machines.hosts))


def cut_one_link(faults):
    """Between a server and one other host, in one direction or both."""
    server = faults.pick_server()
    other = faults.pick([host for host in faults.pool.servers + faults.round.machines.hosts * 3
                         if host is not server])
    links = faults.random.sample([(server, other), (other, server)], faults.random.choice([1, 2]))
    with faults.affecting(server, other):
        for source, target in links:
            faults.pool.drop(source, target)
        yield " and ".join(f"{source.name} cannot send to {to.name}" for source, to in links)
        for source, target in links:
            faults.pool.cuts.remove((source, target))
            source.run(["ip", "neighbour", "delete", target.address, "dev", "eth0"])


def exchange_addresses(faults):
    """Their names keep the former ones, and their bricks have the same paths."""
    first = faults.pick_server()
    second = faults.pick([server for server in faults.pool.servers if server is not first])
    with faults.affecting(first, second):
        faults.pool.exchange_addresses(first, second)
        yield f"{first.name} and {second.name} exchange their addresses"
        faults.pool.exchange_addresses(first, second)


def reuse_address(faults):
    gone = faults.pick_server()
    heir = faults.pick([server for server in faults.pool.servers if server is not gone])
    with faults.affecting(gone, heir):
        gone.power_off()
        faults.pool.exchange_addresses(gone, heir)
        yield f"{gone.name} is off, and {heir.name} has its address"
        faults.pool.exchange_addresses(gone, heir)
        gone.start()


def limp(faults, server, description):
    """The fault is too short for glusterd to act, so an administrator sidelines the bricks."""
    layout = faults.round.layout(server)
    names = ",".join(brick.name for bricks in (layout.sets if layout else []) for brick in bricks
                     if brick.server is server)
    tries = names and faults.random.random() < 0.7
    faults.has_sidelined |= bool(tries)
    is_sidelined = bool(tries and faults.sideline(names, server))
    faults.round.events["sidelines"] += is_sidelined
    yield description + ", and its bricks are sidelined" * is_sidelined
    if is_sidelined:
        faults.sideline("auto", server)


def slow_disk(faults):
    with faults.affecting(server := faults.pick(faults.round.machines.limpers)):
        limping.delay(server, ms := faults.random.choice([20, 200, 1000]))
        yield from limp(faults, server, f"syncs take {ms} ms on {server.name}")
        limping.delay(server, 0)


def slow_link(faults):
    with faults.affecting(server := faults.pick_server()):
        shaping.limit([server], mbit := faults.random.choice([2, 20]))
        yield from limp(faults, server, f"{server.name} has {mbit} Mbit/s")
        shaping.limit([server], None)


def lose_packets(faults):
    with faults.affecting(host := faults.pick(faults.pool.servers + faults.round.machines.hosts)):
        shaping.lose(host, percent := faults.random.choice([1, 5, 20]))
        yield f"{host.name} loses {percent}% of its packets"
        shaping.lose(host, 0)


def kill_client(faults):
    """Its successor starts when no fault is active."""
    client = faults.random.choice(faults.round.clients)
    if client.process:
        client.kill()
        yield f"{client.name} is killed"


def stop_dns(faults):
    """Alone it would go unnoticed, so a host has to reconnect meanwhile."""
    host = faults.pick(faults.pool.servers + faults.round.machines.hosts * 3)
    with faults.affecting(dns := faults.pick([faults.pool.dns])), dns.stopped():
        host.run(["ss", "--kill", "--tcp", "state", "established"], ok=None)
        yield f"DNS is down, and the connections of {host.name} are reset"


DNS_FAULTS = {stop_dns: 8}
FAULTS = {kill_daemons: 3, kill_server: 3, freeze_server: 1, cut_power_of_one: 5,
          cut_power_of_all: 2, unplug_server: 3, unplug_client: 3, cut_one_link: 3, kill_client: 2,
          slow_disk: 3, slow_link: 3, lose_packets: 2, exchange_addresses: 2, reuse_address: 1}
