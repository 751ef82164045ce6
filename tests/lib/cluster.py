# SPDX-License-Identifier: LGPL-2.1-or-later
"""Several servers on one machine, for tests of pools and of volumes with several bricks.

    pool = cluster.Cluster(test, servers=3)         # s1, s2, s3: started and probed
    volume = pool.create("v", "replica 3")          # or "distribute 3", "2 x replica 3 arbiter 1"
    mount = pool.mount("v")                         # on the client host; on=pool[0]: on a server
    pool[1].power_off(); pool[1].start()
    pool.cut(pool[2]); pool.reconnect()
    pool[0].gluster("volume", "heal", "v", "info")

Each server has its own network, mount and UTS namespaces, so its daemons use their default paths
and ports, and GlusterFS can take Mortar's place (`start("genuine")`). The test process is the
client host. Mounts below `pool.dir` are visible on every host.

With dns=True, names come from `pool.dns` (name_server.py). With bridged=True, each server's eth0
is a bridge that also has a guest.

Unless closed=True, each probed server accepts the test's network, and each new volume admits
every user there. Unless `keeps_defaults` is set, two replicas have no quorum, a session may lack
recovery points, and `mount` admits GlusterFS's client.

With MORTAR_SECURE=1, `create` secures the pool and admits its hosts, with nogroup, to the volume.
"""
import contextlib
import json
import os
import re
import select
import signal
import subprocess

import harness
import name_server

NETWORK = "10.79.0."
SUBNET = NETWORK + "0/24"
UNUSED_MAC = "02:00:00:00:00:99"
OWN_DIR = "/run/own"    # on each server, a symlink to its `dir`
HOSTS_MAX = 64
LIMIT_S = 120
PROGRAM_DIRS = {"glusterd": "mgmt", "gluster": "cli", "glusterfs": "daemon", "glusterfind": "find",
                "gluster-join": "join"}


def program(kind, name):
    if kind == "genuine":
        return os.path.join(harness.GENUINE_DIR, name)
    return os.path.join(harness.build_dir(), "src", PROGRAM_DIRS[name], name)


def layout(volume_type):
    """Returns the words for `volume create` and the number of bricks."""
    sets, words = re.fullmatch(r"(?:(\d+) x )?(.*)", volume_type).groups()
    words = words.split()
    count = int(words[1]) + ("thin-arbiter" in words)
    return [] if words[0] == "distribute" else words, count * int(sets or 1)


def kill(pids):
    """Sends SIGKILL and waits until the processes are gone."""
    with contextlib.ExitStack() as stack:
        handles = []
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                handles.append(os.pidfd_open(pid))
                stack.callback(os.close, handles[-1])
                os.kill(pid, signal.SIGKILL)
        for handle in handles:
            if not select.select([handle], [], [], LIMIT_S)[0]:
                raise harness.Failed("a process survived SIGKILL")


def guards_of(pid):
    """The shell that would start a new process for this mount's."""
    found = []
    for other in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError), open(f"/proc/{other}/cmdline", "rb") as cmdline:
            if cmdline.read().endswith(b"\0fuse-guard\0%07d\0" % pid):
                found.append(other)
    return found


def kill_mounts(pids):
    """Leaves their mounts dead, as the end of a whole cgroup does."""
    kill([guard for pid in pids for guard in guards_of(pid)])
    kill(pids)


def invite(server, name, *access):
    """Returns the client's token, or None if it has joined."""
    return json.loads(server.gluster("client", "add", name, *access, "--json"))["token"]


def unmount_disk(test, path):
    """A running glusterd checks its bricks' disks, and so keeps one busy for a moment."""
    if not harness.wait_for(lambda: test.run(["umount", path], ok=None).status == 0, LIMIT_S)[0]:
        raise harness.Failed(f"cannot unmount {path}")


def bridge_script(bridge, cable):
    """Shell commands for a bridge as on Proxmox. Its port BRIDGE-up leads to the link `cable` of
    the client host. BRIDGE-guest is the network card of a guest, which keeps its carrier on."""
    return f"""ip link add {bridge} type bridge
               ip link add {bridge}-up type veth peer name {cable} netns 1
               ip link add {bridge}-tap type veth peer name {bridge}-guest
               ip link set {bridge}-up master {bridge} up
               ip link set {bridge}-tap master {bridge} up
               ip link set {bridge}-guest arp off up"""


class Host:
    """`prefix` is the start of a command line that runs on this host."""

    def __init__(self, test, name, address):
        self.test, self.name, self.address, self.prefix = test, name, address, []

    def run(self, argv, **more):
        return self.test.run(self.prefix + argv, **more)


class Server(Host):
    """`work`, `logs` and `run_dir` are its /var/lib/glusterd, /var/log/glusterfs and /run."""

    def __init__(self, pool, number, kind):
        super().__init__(pool.test, f"s{number}", f"{NETWORK}{number}")
        self.pool, self.kind, self.dir = pool, kind, f"{pool.dir}/{self.name}"
        pool.hosts.append(self)
        self.glusterd = harness.Daemon(self.test, self.name, "ours", "glusterfsd", None)
        self.glusterd.program = "nsenter"
        self.work, self.logs, self.run_dir = (
            f"{self.glusterd.home}/{name}" for name in ("state", "logs", "run"))
        for path in (self.dir, self.work, self.logs, self.run_dir + "/gluster"):
            os.makedirs(path)
        os.symlink(self.dir, f"{self.run_dir}/{os.path.basename(OWN_DIR)}")
        interface = (bridge_script("eth0", "to-" + self.name) if pool.is_bridged else
                     f"ip link add eth0 type veth peer name to-{self.name} netns 1")
        self.holder = subprocess.Popen(
            ["unshare", "-n", "-m", "-u", "--propagation", "unchanged", "sh", "-ec", f"""
             hostname {self.name}
             mount --bind {self.work} /var/lib/glusterd
             mount --bind {self.logs} /var/log/glusterfs
             mount --bind {self.run_dir} /run
             echo {harness.CHANCE_PORTS} >/proc/sys/net/ipv4/ip_local_port_range
             ip link set lo up
             {interface}
             ip address add {self.address}/24 dev eth0
             ip link set eth0 up
             echo ready
             exec sleep infinity"""], stdout=subprocess.PIPE)
        if not self.holder.stdout.readline():
            raise harness.Failed(f"cannot create the namespaces of {self.name}")
        self.prefix = ["nsenter", "-t", str(self.holder.pid), "-n", "-m", "-u"]
        self.test.run(["ip", "link", "set", "to-" + self.name, "master", "eth0", "up"])
        if pool.is_bridged:
            self.test.await_true(
                lambda: self.run(["bridge", "link"]).text.count("forwarding") == 2, "its bridge")

    def start(self, kind=None, args=()):
        """Plugs the server in and starts its glusterd."""
        self.kind = self.glusterd.kind = kind or self.kind
        self.test.run(["ip", "link", "set", "to-" + self.name, "master", "eth0"])
        self.glusterd.spawn([*self.prefix[1:], program(self.kind, "glusterd"), "-N", "-l",
                             self.glusterd.log, *args])
        self.glusterd.await_true(
            "reply", lambda: self.try_gluster("pool", "list").status == 0, LIMIT_S)
        return self

    def try_gluster(self, *words, ok=None):
        """Returns a harness.Result, whether or not the command succeeds."""
        command = [word for word in words if not word.startswith("--")]
        admits = self.kind == "ours" and not self.pool.is_closed
        if admits and command[:2] == ["peer", "probe"]:
            self.pool.accept_on(command[2:])
        result = self.run_gluster(*words, ok=ok)
        if admits and command[:2] == ["volume", "create"] and result.status == 0 and command[2:]:
            self.run_gluster("volume", "allow", command[2], SUBNET, "any-user")
        if admits and result.status == 0:
            self.accept_risks(command, result.text)
        return result

    def accept_risks(self, command, reply):
        """As a user would who needs a lone second replica, or a session without recovery points."""
        if self.pool.keeps_defaults:
            return
        if "Note: with two replicas" in reply:
            self.run_gluster("volume", "set", command[2], "cluster.quorum-type", "none")
        if "Note: the session has no recovery points" in reply:
            self.run_gluster(*command[:4], "config", "point-interval", "0")

    def run_gluster(self, *words, ok=None):
        return self.run([program(self.kind, "gluster"), "--mode=script", *words], ok=ok,
                        limit=LIMIT_S)

    def accept(self):
        """Earlier releases need no such step, and refuse it. A frozen server is passed over."""
        if self.kind == "ours" and self.glusterd.is_running():
            self.run_gluster("--timeout=10", "peer", "accept", SUBNET)

    def gluster(self, *words):
        """Returns the output of a command that must succeed, without its routine notes."""
        return harness.ROUTINE_NOTE.sub("", self.try_gluster(*words, ok=(0,)).text)

    def pids(self, argument=None):
        """The server's processes, or those that have this argument (a brick's path, say)."""
        network, found = os.readlink(f"/proc/{self.holder.pid}/ns/net"), []
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", "rb") as cmdline:
                if pid != self.holder.pid and os.readlink(f"/proc/{pid}/ns/net") == network and (
                        argument is None or argument.encode() in cmdline.read().split(b"\0")):
                    found.append(pid)
        return found

    def kill(self):
        """Kills all of the server's processes. Peers see their connections close."""
        if self.glusterd.is_running():
            self.glusterd.kill9()
        while pids := self.pids():
            for daemon in self.test.daemons:
                if daemon.process and daemon.pid in pids:
                    daemon.expected = {-signal.SIGKILL}
            kill(pids)

    def power_off(self):
        """Like kill, but peers hear nothing. The page cache survives."""
        self.test.run(["ip", "link", "set", "to-" + self.name, "nomaster"])
        self.kill()


class Brick:
    """A path below OWN_DIR can be the same on all servers. `dir` is valid on every host."""

    def __init__(self, server, path):
        self.server, self.path, self.name = server, path, f"{server.name}:{path}"
        self.dir = server.dir + path[len(OWN_DIR):] if path.startswith(OWN_DIR + "/") else path

    def pids(self):
        return self.server.pids(self.path)

    def kill(self):
        """A running glusterd of Mortar starts the brick again."""
        kill(self.pids())


class Volume:
    def __init__(self, name, bricks):
        self.name, self.bricks = name, bricks


class Mount(harness.Mount):
    def __init__(self, pool, volume, kind, host, args):
        harness.Daemon.__init__(self, pool.test, "mount", kind, "glusterfs", None)
        self.dir = f"{pool.dir}/{os.path.basename(self.home)}"
        os.mkdir(self.dir)
        self.program, *self.argv = [
            *host.prefix, self.program, "-N", "--volfile-id=" + volume, "--log-file=" + self.log,
            *("--volfile-server=" + server.name for server in pool.servers), *args, self.dir]

    def mount(self):
        self.spawn(self.argv)
        self.await_true("mount at " + self.dir, lambda: harness.is_mount_point(self.dir), LIMIT_S)
        self.test.run(["stat", "-f", self.dir], limit=LIMIT_S)
        return self


class Cluster:
    """A test has at most one."""

    def __init__(self, test, servers=3, kind="ours", probe=True, dns=False, bridged=False,
                 closed=False):
        self.test, self.kind, self.dir = test, kind, test.fresh_dir("cluster")
        self.is_closed = self.keeps_defaults = closed
        self.client = Host(test, "client", NETWORK + "254")
        self.servers, self.hosts, self.cuts, self.brick_count = [], [self.client], set(), 0
        self.set_up_client()
        records = {f"s{number}": f"{NETWORK}{number}" for number in range(1, HOSTS_MAX)}
        records[self.client.name] = self.client.address
        self.dns = name_server.NameServer(self, records) if dns else None
        self.is_bridged = bridged
        for _ in range(servers):
            self.add_server()
        for server in self.servers[1:] if probe else []:
            self.probe(server)

    def __getitem__(self, index):
        return self.servers[index]

    def set_up_client(self):
        names = "".join(f"{NETWORK}{number} s{number}\n" for number in range(1, HOSTS_MAX))
        harness.write_text(self.dir + "/hosts", f"127.0.0.1 localhost\n{names}"
                           f"{self.client.address} client {os.uname().nodename}\n")
        for path in harness.PRIVATE_DIRS:
            os.makedirs(path, exist_ok=True)
        self.test.run(["sh", "-ec", f"""
            mount --bind {self.dir}/hosts /etc/hosts
            mount --bind --make-shared {self.dir} {self.dir}
            ip link add eth0 address 02:00:00:00:00:01 type bridge
            ip address add {self.client.address}/24 dev eth0
            ip link set eth0 up"""])

    def add_server(self, kind=None, args=()):
        """Starts a server that is not yet a member of the pool."""
        self.servers.append(Server(self, len(self.servers) + 1, kind or self.kind))
        return self.servers[-1].start(args=args)

    def accept_on(self, names):
        """On the servers of these names or addresses; if there is none, on all."""
        servers = [host for host in self.hosts if isinstance(host, Server)]
        for server in [one for one in servers if {one.name, one.address} & set(names)] or servers:
            server.accept()

    def probe(self, server):
        def is_member():
            states = re.findall(r"State: (.*)", self[0].gluster("peer", "status"))
            return set(states) == {"Peer in Cluster (Connected)"}

        self[0].gluster("peer", "probe", server.name)
        self.test.await_true(is_member, f"{server.name} joins the pool")

    def restart_as(self, kind):
        """Makes a new, empty pool of the same servers, for a comparison of two systems."""
        self.kind = kind
        for server in self.servers:
            server.kill()
            self.test.run(["find", server.work, "-mindepth", "1", "-delete"])
            server.start(kind)
        for server in self.servers[1:]:
            self.probe(server)

    def new_bricks(self, count, servers=None):
        """Unused brick paths, on each server in turn."""
        servers, bricks = servers or self.servers, []
        for index in range(count):
            self.brick_count += 1
            server = servers[index % len(servers)]
            bricks.append(Brick(server, f"{server.dir}/b{self.brick_count}"))
        return bricks

    def create(self, name, volume_type="distribute 1", options=None, bricks=None):
        """Creates a volume, sets its options and starts it."""
        words, count = layout(volume_type)
        bricks = bricks or self.new_bricks(count)
        self[0].gluster("volume", "create", name, *words, *(one.name for one in bricks), "force")
        for key, value in (options or {}).items():
            self[0].gluster("volume", "set", name, key, value)
        if os.environ.get("MORTAR_SECURE"):
            self.admit_all(name)
        self[0].gluster("volume", "start", name)
        return Volume(name, bricks)

    def admit_all(self, volume, hosts=None):
        self[0].gluster("pool", "secure")
        self[0].gluster("pool", "secure", "enforce")
        for host in hosts or (self.client, *self.servers):
            if token := invite(self[0], host.name, volume):
                host.run([program("ours", "gluster-join"), "--group=nogroup", self[0].name, token])

    def admit_glusterfs(self, volume):
        """GlusterFS's own servers need no such step, and earlier releases refuse it."""
        running = [one for one in self.servers if one.kind == "ours" and one.glusterd.is_running()]
        if running and not self.keeps_defaults:
            running[0].run_gluster("volume", "set", volume, "auth.glusterfs-clients", "on")

    def mount(self, volume, kind="ours", on=None, args=()):
        if kind == "genuine":
            self.admit_glusterfs(volume)
        return Mount(self, volume, kind, on or self.client, args).mount()

    def move_addresses(self, addresses):
        """Gives servers other addresses. Their names go on resolving to the former ones."""
        for server, address in addresses.items():
            server.run(["ip", "address", "delete", server.address + "/24", "dev", "eth0"])
            server.address = address
        for server in addresses:
            server.run(["ip", "address", "add", server.address + "/24", "dev", "eth0"])
        for host in self.hosts:
            host.run(["ip", "neighbour", "flush", "dev", "eth0"], ok=None)

    def exchange_addresses(self, a, b):
        self.move_addresses({a: b.address, b: a.address})

    def drop(self, source, target):
        """Silently drops what `source` sends to `target`."""
        source.run(["ip", "neighbour", "replace", target.address, "lladdr", UNUSED_MAC, "dev",
                    "eth0", "nud", "permanent"])
        self.cuts.add((source, target))

    def cut(self, host, others=None):
        """Silently separates a host from some others, by default from all."""
        for other in others or [self.client, *self.servers]:
            if other is not host:
                self.drop(host, other)
                self.drop(other, host)

    def reconnect(self):
        """Undoes every cut and drop."""
        while self.cuts:
            source, target = self.cuts.pop()
            source.run(["ip", "neighbour", "delete", target.address, "dev", "eth0"])


def add_arguments(parser, volume=None, servers=1):
    parser.add_argument("--volume", default=volume, help='volume type, such as "2 x replica 3"')
    parser.add_argument("--servers", type=int, default=servers, help="servers in the pool")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE",
                        help="a volume option")


def from_arguments(test, name="v"):
    """Returns the pool and the volume that the command line describes."""
    pool = Cluster(test, test.args.servers, test.args.brick)
    options = dict(pair.split("=", 1) for pair in test.args.set)
    return pool, pool.create(name, test.args.volume, options)
