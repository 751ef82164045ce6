#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What each kind of caller gets from each port, socket and file of a server, in a default pool and
in a secured one. A port that no row covers fails the test."""
import collections
import pathlib
import re
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import cluster
import harness
import monitoring
import netns
import nfs
import support
from support import EXPORTED, SECRET, USER

Caller = collections.namedtuple("Caller", "host is_user")
CONSOLE_PORT = 24080
# The columns: a stranger's root, its user; the admitted host's root, its user; a server's user, its
# root. Volume v admits that host, and volume other does not.
TABLE = """
    row                                  default   secured
    24007: mount v                       --x--x    --x--x
    24007: mount other                   -----x    -----x
    24007: mount a snapshot of v         --x--x    --x--x
    24007: volume info v                 --x--x    -----x
    24007: volume status v clients       --x--x    -----x
    24007: volume info other             -----x    -----x
    24007: volume info                   -----x    -----x
    24007: volume list                   -----x    -----x
    24007: pool list                     -----x    -----x
    24007: events                        -----x    -----x
    24007: health                        -----x    -----x
    24007: volume allow v all            ------    ------
    24008: probe the server              ------    ------
    brick: v, by a volfile of one's own  --x--x    ------
    brick: other, likewise               -----x    ------
    brick: the snapshot, likewise        --x--x    ------
    38465: mount v                       --x--x    -----x
    38465: list the exports              --xxxx    ----xx
    2049: read with a known handle       --x--x    -----x
    38468: lock with a known handle      --x--x    -----x
    24080: read without the token        ------    ------
"""
VOLFILE = """volume client
    type protocol/client
    option remote-host s1
    option remote-port {port}
    option remote-subvolume {path}
end-volume
"""
FIND_SOCKETS = """
import socket, sys
for path in sys.argv[1:]:
    if socket.socket(socket.AF_UNIX).connect_ex(path) == 0:
        print(path)
"""


class Probes:
    def __init__(self, test, site):
        self.test, self.site = test, site
        self.bricks = {"v": site.create("v", options=EXPORTED).bricks[0].path,
                       "other": site.create("other").bricks[0].path}
        site.gluster("volume allow v " + site.near.address)
        site.gluster("snapshot create snap v no-timestamp force")
        site.gluster("snapshot activate snap")
        self.token = monitoring.ask(site.here, "console", "start")["token"]
        with netns.inside(site.here):
            self.handle = nfs.Client("s1").lookup(nfs.mount("s1", "/v"), "secret")

    def listeners(self):
        """{port: the command line of its process}"""
        rows = re.findall(r":(\d+) .*pid=(\d+)", self.site.here.run(["ss", "-Hlntup"]).text)
        return {int(port): pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0")
                for port, pid in rows}

    def brick_ports(self):
        return {words[words.index("--brick-name") + 1]: port
                for port, words in self.listeners().items() if "--brick-name" in words}

    def brick(self, caller, what):
        ports = self.brick_ports()
        path = self.bricks.get(what.split(",")[0]) or (set(ports) - set(self.bricks.values())).pop()
        volfile = self.site.public + "/own.vol"
        harness.write_text(volfile, VOLFILE.format(port=ports[path], path=path))
        return self.site.may_read(caller.host, "own", caller.is_user, volfile)

    def glusterd(self, caller, what):
        if what.startswith("mount "):
            name = "/snaps/snap/v" if "snapshot" in what else what.split()[1]
            return self.site.may_read(caller.host, name, caller.is_user)
        reply = self.site.ask(caller.host, what, caller.is_user)
        return reply.status == 0 or " servers up" in reply.text

    def peer(self, caller, _):
        """A user has no more rights there than its host's root, so root tries for both."""
        if caller.host is self.site.here:
            return False
        if not caller.host.glusterd.process:
            caller.host.start()
        return caller.host.try_gluster("peer", "probe", "s1").status == 0

    def nfs(self, caller, port, what):
        more = {"is_privileged": not caller.is_user}
        with netns.inside(caller.host):
            if what == "mount v":
                return not nfs.status(nfs.mount, "s1", "/v", **more)
            if port == nfs.PORT:
                return not nfs.status(nfs.Client("s1", **more).read, self.handle)
            connection = nfs.oncrpc.Connection("s1", port, **more)
            if port == nfs.MOUNT_PORT:
                return bool(connection.call(nfs.MOUNT, 5).word())
            reply = connection.call(nfs.NLM, 1, b"", 1, "caller", self.handle, b"owner", 1,
                                    nfs.hyper(0), nfs.hyper(1))
            return (reply.opaque(), reply.word())[1] == 0

    def console(self, caller, _):
        return caller.host is self.site.here and netns.fetch(
            caller.host, CONSOLE_PORT, "/api/pool")[0] == 200

    def passes(self, caller, row):
        port, what = row.split(": ")
        others = {"24007": self.glusterd, "24008": self.peer, "brick": self.brick,
                  str(CONSOLE_PORT): self.console}
        return others[port](caller, what) if port in others else self.nfs(caller, int(port), what)


def check_ports(test, site, probes, column):
    callers = [Caller(host, is_user) for host in (site.far, site.near) for is_user in (False, True)]
    callers += [Caller(site.here, True), Caller(site.here, False)]
    rows = [re.split(r"  +", line.strip()) for line in TABLE.splitlines()[2:]]
    for row in rows:
        test.equal("".join("-x"[probes.passes(caller, row[0])] for caller in callers), row[column],
                   row[0])
    covered = {int(row[0].split(":")[0]) for row in rows if row[0][0].isdigit()}
    test.equal(set(probes.listeners()) - set(probes.brick_ports().values()), covered, "the ports")


def check_files(test, site, probes):
    """As an ordinary user of the server."""
    def find(*tests):
        listed = site.here.run([*USER, "sh", "-c", 'find "$@" 2>/dev/null', "find", *folders,
                                *tests], ok=None, cwd="/").text
        return listed.splitlines()

    folders = ["/var/lib/glusterd", "/var/log/glusterfs", "/run/gluster", site.here.dir]
    for line in "volume statedump v", "get-state":
        site.gluster(line)
    test.equal(find("-writable"), [], "what a user can change")
    readable = find("-type", "f", "-readable")
    test.check(readable, "the search works")
    test.equal([path for path in readable if not path.endswith((".pid", ".ca", ".pem")) or
                "PRIVATE" in site.here.run(["cat", path]).text], [], "other readable files")
    sockets = re.findall(r" (/\S+) ", site.here.run(["ss", "-Hlx"]).text)
    command = ["/usr/bin/python3", "-c", FIND_SOCKETS, *sockets]
    test.equal(site.here.run(command).text.split(), sockets, "root reaches each socket")
    test.equal(site.here.run([*USER, *command], cwd="/").text, "", "a user reaches none")
    login = pathlib.Path(site.here.work, "vols/v/info").read_text().split("password=")[1][:36]
    shown = str(probes.listeners())
    test.check(not any(secret in shown for secret in (login, probes.token, SECRET)), "arguments")


def secure(site):
    site.gluster("pool secure")
    token = cluster.invite(site.here, "near", "v")
    site.near.run([cluster.program("ours", "gluster-join"), "s1", token])
    site.refuses("pool secure enforce", site.near.address + " has mounted volume v over NFS")
    site.gluster("pool secure enforce force")


def story(test):
    with test.step("a default pool", limit=900):
        site = support.Site(test, 1)
        probes = Probes(test, site)
        check_ports(test, site, probes, 1)
        check_files(test, site, probes)
    if test.failed:
        return
    with test.step("a secured pool", limit=900):
        secure(site)
        check_ports(test, site, probes, 2)
        check_files(test, site, probes)


if __name__ == "__main__":
    harness.main(story, __doc__, leases=True)
