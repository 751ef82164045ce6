# SPDX-License-Identifier: LGPL-2.1-or-later
"""One round of chaos: a new volume, its clients, and the checks at the end."""
import collections
import contextlib
import glob
import itertools
import os
import select
import shutil
import signal
import subprocess
import sys
import time
from xml.etree import ElementTree

import application
import cluster
import fragments
import harness
import healing
import history
import limping
import power
import services
import usage

SERVERS, CLIENT_HOSTS = 5, 3
LIMIT_S = 150
SHOWN_MAX = 3           # violations of each workload
# The quorum keeps a volume safe while it has two replicas.
OPTIONS = {"nfs.disable": "off", "nfs.register-with-portmap": "off", "nfs.nlm": "off",
           "cluster.quorum-type": "auto"}
SHARDED = {"features.shard": "on", "features.shard-block-size": "4MB"}
TRASH = {"features.trash": "on"}
BULK = dict.fromkeys(("network.bulk-connection", "cluster.relay-writes", "cluster.spread-reads"),
                     "always")
VOLUMES = {
    "replica": ("replica 3", {}),
    "arbiter": ("replica 3 arbiter 1", {}),
    "distributed": ("2 x replica 3", {}),
    "sharded": ("2 x replica 3", SHARDED),
    "bulk": ("2 x replica 3", BULK | SHARDED),
    "quota": ("2 x replica 3", {}),
    "services": ("2 x replica 3", {}),
    "rotting-services": ("replica 3", {}),
    "trash": ("2 x replica 3", TRASH | SHARDED),
    "dispersed": ("2 x disperse 3 redundancy 1", {}),
    "dispersed-wide": ("disperse 6 redundancy 2", {}),
    "dispersed-bulk": ("2 x disperse 3 redundancy 1", {"network.bulk-connection": "always"}),
    "dispersed-rotting-services": ("disperse 3 redundancy 1", {}),
    "dispersed-services": ("2 x disperse 3 redundancy 1", {}),
    "dispersed-sharded": ("2 x disperse 3 redundancy 1", SHARDED),
    "dispersed-trash": ("2 x disperse 3 redundancy 1", TRASH),
}
Layout = collections.namedtuple("Layout", "sets has_arbiter")


class Machines:
    """The servers with their disks, and the clients' hosts. They serve all rounds."""

    def __init__(self, test, can_limp=True, **network):
        self.test, self.pool = test, cluster.Cluster(test, SERVERS, **network)
        self.limpers = self.pool.servers[1::2] if can_limp else []
        limping.prepare(self.pool, self.limpers)
        self.disks = {server: power.Disk(server) for server in self.pool.servers}
        self.hosts = [cluster.Server(self.pool, SERVERS + 1 + index, "ours")
                      for index in range(CLIENT_HOSTS)]

    def crashes(self):
        """glusterd restarts a daemon that crashes, but the dead one is left to this process."""
        watched = {daemon.pid for daemon in self.test.daemons if daemon.process}
        for pid in set(map(int, filter(str.isdigit, os.listdir("/proc")))) - watched:
            with contextlib.suppress(OSError):
                name, facts = healing.read(f"/proc/{pid}/stat").decode().split("(")[1].split(") ")
                if name.startswith(("glusterfs", "gsyncd")) and facts.startswith("Z"):
                    status = os.waitstatus_to_exitcode(os.waitpid(pid, os.WNOHANG)[1])
                    if status < 0 and -status not in (signal.SIGKILL, signal.SIGTERM):
                        yield f"{name} (pid {pid}) was {harness.said(status)}"


class Client:
    """An application on a host, with its mount if it needs one."""

    def __init__(self, round_, kind, host):
        self.round, self.kind, self.host = round_, kind, host
        self.name = self.mount = self.process = None

    def launch(self):
        round_, number = self.round, next(self.round.numbers)
        self.name = f"{self.kind}{number}@{self.host.name}"
        servers = [server.name for server in round_.pool.servers]
        if self.kind.startswith("fuse"):
            self.mount = cluster.Mount(round_.pool, round_.volume, "ours", self.host, ())
            self.mount.argv.insert(0, "--wd=.")     # for a core file
            round_.mounts[self.name] = self.mount
            self.mount.mount()
            arguments = [self.mount.dir]
        elif self.kind == "gfapi":
            arguments = [round_.volume, f"{round_.dir}/{self.name}.log", *servers]
        else:
            arguments = [round_.volume, *servers]
        self.process = subprocess.Popen(
            [*self.host.prefix, sys.executable, application.__file__, round_.dir, self.name,
             *map(str, (number, round_.seed, round_.pause_s)), self.kind, *arguments],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        return self

    def send(self, request):
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.write(request.encode() + b"\n")

    def receive(self):
        if not select.select([self.process.stdout], [], [], LIMIT_S)[0]:
            raise harness.Failed(f"{self.name} hangs")
        answer = self.process.stdout.readline().decode().strip()
        if answer != "ok":
            raise harness.Failed(f"{self.name}: {answer or harness.said(self.process.wait())}")

    def kill(self):
        """Nothing is flushed or unlocked."""
        if self.process:
            self.process.send_signal(signal.SIGSTOP)
        if self.mount:
            if self.mount.process:
                self.mount.expected = {-signal.SIGKILL}
                self.mount.signal(signal.SIGKILL)
                self.mount.await_end()
            self.round.test.run(["umount", "--lazy", "--no-canonicalize", self.mount.dir], ok=None)
        if self.process:
            self.process.kill()
            self.process.communicate()
        self.process = self.mount = None


def tell(clients, request):
    for client in clients:
        client.send(request)
    for client in clients:
        client.receive()


class Round:
    def __init__(self, machines, kind, seed, pause_s):
        self.machines, self.test, self.pool = machines, machines.test, machines.pool
        self.kind, self.seed, self.pause_s = kind, seed, pause_s
        self.dir = self.test.fresh_dir("round")
        self.volume = os.path.basename(self.dir)
        self.numbers, self.brick_counts = itertools.count(1), collections.Counter()
        self.clients, self.mounts, self.events = [], {}, collections.Counter()
        self.snapshots, self.numbers_of_snapshots = {}, itertools.count(1)
        self.backup = None

    def note(self, text):
        with open(self.dir + "/events", "a", encoding="utf-8") as events:
            print(history.clock(time.monotonic()), text, file=events)

    def new_brick(self, server):
        """All servers use the same paths, as the guide's do."""
        self.brick_counts[server] += 1
        return cluster.Brick(server,
                             f"{cluster.OWN_DIR}/disk/{self.volume}/b{self.brick_counts[server]}")

    def command(self, verb, *words, on=None):
        """Returns the output, or None if the command fails."""
        result = (on or self.pool[0]).try_gluster("volume", verb, self.volume, *words)
        return result.text if result.status == 0 else None

    def layout(self, on=None):
        """As that server knows it; None if it does not answer."""
        if not (text := self.command("info", "--xml", on=on)):
            return None
        info = ElementTree.fromstring(text)
        servers = {server.name: server for server in self.pool.servers}
        names = [brick.findtext("name").split(":") for brick in info.iter("brick")]
        bricks = [cluster.Brick(servers[host], path) for host, path in names]
        count = max(int(info.findtext(f".//{kind}Count")) for kind in ("replica", "disperse"))
        return Layout([bricks[at:at + count] for at in range(0, len(bricks), count)],
                      info.findtext(".//arbiterCount") != "0")

    def is_healed(self):
        layout = self.layout()
        if len(layout.sets[0]) == 1:
            return True
        text = self.command("heal", "info") or ""
        return text.count("Number of entries: 0\n") == sum(map(len, layout.sets))

    def create_volume(self):
        volume_type, options = VOLUMES[self.kind]
        for disk in self.machines.disks.values():
            os.mkdir(f"{disk.dir}/{self.volume}")
            self.test.run(["sync", "-f", disk.dir])
        servers = itertools.islice(itertools.cycle(self.pool.servers),
                                   cluster.layout(volume_type)[1])
        self.pool.create(self.volume, volume_type, {**OPTIONS, **options},
                         [self.new_brick(server) for server in servers])

    def begin(self, kinds):
        self.create_volume()
        usage.announce(self)
        for kind, host in zip(kinds, itertools.cycle(self.machines.hosts)):
            self.clients.append(Client(self, kind, host).launch())
        tell(self.clients[:1], "prepare")
        usage.begin(self)
        services.begin(self)
        tell(self.clients, "start")

    def replace_killed_clients(self):
        """Mounting fails while the volume has no quorum; the next call tries again."""
        for client in self.clients:
            if not client.process:
                try:
                    tell([client.launch()], "start")
                    self.note(f"{client.name} starts")
                except harness.Failed as failure:
                    self.note(f"{client.name} does not start: {failure}")
                    client.kill()

    def await_true(self, is_true, complaint):
        self.test.await_true(is_true, complaint, LIMIT_S, pause_s=0.5)

    def start_bricks(self):
        """Returns whether all run. The command passes over servers that are not connected yet."""
        status = self.command("start", "force") and self.command("status", "--xml")
        online = [node for node in (ElementTree.fromstring(status).iter("node") if status else ())
                  if node.findtext("path", "").startswith("/") and node.findtext("status") == "1"]
        return len(online) == sum(map(len, self.layout().sets))

    def settle(self):
        """Waits until applications, migration and heal have finished."""
        def is_migrating():
            if "in progress" not in (self.command("status", "tasks") or "in progress"):
                return False
            tell(self.clients, "contend")
            return True

        self.await_true(self.start_bricks, lambda: "bricks do not start")
        self.clients = [client for client in self.clients if client.process]
        tell(self.clients, "stop")
        self.await_true(lambda: not is_migrating(),
                        lambda: f"migration does not end: {self.command('status', 'tasks')}")
        self.command("heal")
        self.await_true(self.is_healed,
                        lambda: f"heal does not end: {self.command('heal', 'progress')}")

    def survey(self):
        """Every client reads everything, and so does a new mount."""
        self.clients.append(Client(self, "fuse", self.machines.hosts[0]).launch())
        tell(self.clients, "survey")

    def operations(self):
        """As the checkers get them."""
        return history.load(self.dir)

    def violations(self):
        """By workload."""
        ops = self.operations()
        return {workload.name: list(workload.check([op for op in ops
                                                    if op.workload == workload.name]))
                for workload in application.WORKLOADS}

    def differences(self):
        """What an application would see changing if a server failed."""
        layout, found = self.layout(), []
        for bricks in layout.sets:
            first = contents(bricks[0])
            for brick in bricks[1:]:
                is_arbiter = layout.has_arbiter and brick is bricks[-1]
                other = contents(brick)
                found += [f"{path} differs between {bricks[0].name} and {brick.name}"
                          for path in sorted(first.keys() | other.keys())
                          if path not in first or path not in other
                          or not is_arbiter and first[path] != other[path]]
            if is_dispersed(self.kind) and not found:
                found += [f"the fragments of {path} do not agree on {bricks[0].name}'s set"
                          for path, (_, data) in sorted(first.items())
                          if data and not self.fragments_agree(bricks, path)]
        return found

    def fragments_agree(self, bricks, path):
        redundancy = int(VOLUMES[self.kind][0].split()[-1])
        return fragments.agree([healing.read(brick.dir + path) for brick in bricks],
                               len(bricks) - redundancy)

    def check_history(self):
        for name, found in self.violations().items():
            self.test.check(not found, "\n      ".join(
                [f"{name}: {len(found)} wrong answers", *found[:SHOWN_MAX]]))
        ops = history.load(self.dir)
        print(f"  {len(ops)} operations, {sum(op.synced for op in ops)} synced, "
              f"{sum(bool(op.error) for op in ops)} failed; "
              + ", ".join(f"{count} {what}" for what, count in sorted(self.events.items())))
        self.test.check(any(op.synced for op in ops), "some changes were synced")

    def check_replicas(self):
        self.await_true(self.is_healed, lambda: "heal does not end after the survey")
        found = self.differences()
        self.test.check(not found, "\n      ".join(["the replicas are equal after heal",
                                                    *found[:SHOWN_MAX]]))

    def dump_states(self):
        """What mounts and bricks wait for, and who holds which lock."""
        self.command("statedump")
        for mount in self.mounts.values():
            mount.signal(signal.SIGUSR1)
        time.sleep(1)
        for host in self.pool.servers + self.machines.hosts:
            for path in glob.glob(host.run_dir + "/gluster/*.dump.*"):
                shutil.move(path, f"{self.dir}/{host.name}-{os.path.basename(path)[-60:]}")

    def end(self, keeps_evidence):
        if keeps_evidence:
            self.dump_states()
        for client in self.clients:
            client.kill()
        self.command("stop", "force")
        for name, mount in self.mounts.items():
            shutil.move(mount.log, f"{self.dir}/{name}.log")
        for server, disk in self.machines.disks.items():
            bricks = f"{disk.dir}/{self.volume}"
            if keeps_evidence:
                self.test.run(["cp", "-a", bricks, f"{self.dir}/{server.name}"])
            self.test.run(["rm", "-rf", bricks])
        self.command("delete")
        if not keeps_evidence:
            shutil.rmtree(self.dir)


def is_dispersed(kind):
    return "disperse" in VOLUMES[kind][0]


def data_of(path):
    """Fragments differ, but have one version and size."""
    return (healing.xattrs_of(path, ("trusted.ec.version", "trusted.ec.size"))
            or hash(healing.read(path)))


def contents(brick):
    """By path. Distribute's link files are hints, which may differ."""
    found = {}
    for path in healing.paths_in(brick.dir):
        with contextlib.suppress(FileNotFoundError):
            name = path[len(brick.dir):]
            if not name.startswith("/.shard/.remove_me") and os.lstat(path).st_mode != 0o101000:
                found[name] = (healing.xattrs_of(path, ("user.", "trusted.glusterfs.shard.block")),
                               os.path.isfile(path) and data_of(path))
    return found
