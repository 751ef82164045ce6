# SPDX-License-Identifier: LGPL-2.1-or-later
"""An NFS 3 client written from RFC 1813, and the daemons that NFS needs on a host of cluster.py.

    client = nfs.Client("s1")
    file = client.create(nfs.mount("s1", "/v"), "name")
    test.equal(nfs.status(client.lookup, file, "x"), nfs.NOTDIR, "a file has no entries")
"""
import collections
import os
import subprocess

import cluster
import harness
import oncrpc
from oncrpc import hyper

NFS, MOUNT, NLM, ACL = (100003, 3), (100005, 3), (100021, 4), (100227, 3)
PORT, MOUNT_PORT, NLM_PORT = 2049, 38465, 38468
(GETATTR, SETATTR, LOOKUP, ACCESS, READLINK, READ, WRITE, CREATE, MKDIR, SYMLINK, MKNOD, REMOVE,
 RMDIR, RENAME, LINK, READDIR, READDIRPLUS, FSSTAT, FSINFO, PATHCONF, COMMIT) = range(1, 22)
PERM, NOENT, IO, ACCES, EXIST, XDEV, NOTDIR, ISDIR, INVAL = 1, 2, 5, 13, 17, 18, 20, 21, 22
FBIG, ROFS, NAMETOOLONG, NOTEMPTY, STALE = 27, 30, 63, 66, 70
BADHANDLE, NOT_SYNC, NOTSUPP, TOOSMALL, BADTYPE, JUKEBOX = 10001, 10002, 10004, 10005, 10007, 10008
UNSTABLE, FILE_SYNC = 0, 2
UNCHECKED, GUARDED, EXCLUSIVE = range(3)
EXPORTED = {"nfs.disable": "off"}
LIMIT_S = 90

Attr = collections.namedtuple("Attr", "type mode nlink uid gid size used major minor fsid fileid "
                              "atime atime_ns mtime mtime_ns ctime ctime_ns")
Entry = collections.namedtuple("Entry", "fileid name cookie handle")


class Error(Exception):
    """args[0] is the status."""


def status(function, *args, **more):
    """0, the status of a failure, or the negated accept_stat of a rejected call."""
    try:
        function(*args, **more)
        return 0
    except Error as error:
        return error.args[0]
    except oncrpc.Rejected as error:
        return -error.args[0]


def checked(reply):
    if code := reply.word():
        raise Error(code)
    return reply


def mount(host, path, **more):
    return checked(oncrpc.Connection(host, MOUNT_PORT, **more).call(MOUNT, 1, path)).opaque()


def new_attr(mode=None, uid=None, gid=None, size=None, mtime=None):
    values = (mode, uid, gid, None if size is None else hyper(size))
    return (*(0 if value is None else (1, value) for value in values), 0,
            0 if mtime is None else (2, mtime, 0))


def read_attr(reply):
    return Attr(*reply.take("5I2Q2I2Q6I"))


def skip_attr(reply):
    if reply.word():
        read_attr(reply)
    return reply


def skip_change(reply):
    if reply.word():
        reply.take("6I")
    return skip_attr(reply)


class Client(oncrpc.Connection):
    def __init__(self, host, user=(0, 0), port=PORT, **more):
        super().__init__(host, port, user, **more)

    def run(self, procedure, *args, **more):
        return checked(self.call(NFS, procedure, *args, **more))

    def stat(self, file):
        return read_attr(self.run(GETATTR, file))

    def set(self, file, guard=0, **attr):
        self.run(SETATTR, file, new_attr(**attr), guard)

    def lookup(self, directory, name):
        return self.run(LOOKUP, directory, name).opaque()

    def make(self, procedure, *args):
        reply = self.run(procedure, *args)
        return reply.word() and reply.opaque()

    def create(self, directory, name, how=GUARDED, mode=0o644, **attr):
        return self.make(CREATE, directory, name, how, new_attr(mode, **attr))

    def mkdir(self, directory, name, mode=0o777):
        return self.make(MKDIR, directory, name, new_attr(mode))

    def read(self, file, offset=0, count=1 << 20):
        """Returns the data, and whether the file ends there."""
        reply = skip_attr(self.run(READ, file, hyper(offset), count))
        _, is_at_end = reply.take("2I")
        return reply.opaque(), bool(is_at_end)

    def write(self, file, data, offset=0, stability=UNSTABLE):
        """Returns the verifier."""
        reply = skip_change(self.run(WRITE, file, hyper(offset), len(data), stability, data))
        count, achieved, verifier = reply.take("2IQ")
        assert count == len(data) and achieved >= stability
        return verifier

    def commit(self, file):
        return skip_change(self.run(COMMIT, file, hyper(0), 0)).take("Q")[0]

    def page(self, directory, cookie=0, size=2048, is_plus=True):
        """Returns some entries, and whether they are the last."""
        reply = self.run(READDIR + is_plus, directory, hyper(cookie), hyper(0),
                         (size,) * (1 + is_plus))
        assert len(reply.data) - reply.at <= size
        skip_attr(reply).take("Q")
        entries = []
        while reply.word():
            entries.append(Entry(*reply.take("Q"), reply.opaque().decode(), *reply.take("Q"),
                                 is_plus and skip_attr(reply).word() and reply.opaque()))
        return entries, reply.word()

    def list(self, directory, cookie=0, **more):
        entries, is_at_end = self.page(directory, cookie, **more)
        return entries + ([] if is_at_end else self.list(directory, entries[-1].cookie, **more))


class Listing:
    def __init__(self, client, directory, pages, size=8192, is_plus=True):
        self.client, self.directory, self.form = client, directory, (size, is_plus)
        self.names, self.cookie, self.is_at_end = [], 0, False
        for _ in range(pages):
            self.next_page()

    def next_page(self):
        entries, self.is_at_end = self.client.page(self.directory, self.cookie, *self.form)
        self.names += [one.name for one in entries if one.name[0] != "."]
        self.cookie = entries[-1].cookie if entries else self.cookie

    def finish(self):
        """The sorted names, or the status of the failure."""
        while not self.is_at_end:
            if code := status(self.next_page):
                return code
        return sorted(self.names)


def eventually(test, function, expected, message):
    """Options reach the server a moment after `volume set` has returned."""
    seen = []
    harness.wait_for(lambda: seen.append(function()) or seen[-1] == expected, LIMIT_S)
    return test.equal(seen[-1], expected, message)


def await_program(host, name):
    host.test.await_true(lambda: name in host.run(["rpcinfo", "-p", "127.0.0.1"], ok=None).text,
                         f"{name} is registered on {host.name}")


def start_rpcbind(host):
    """The host's /run is private, and the daemon ends with the test."""
    host.run(["install", "-d", "-o", "_rpc", "/run/rpcbind"])
    process = subprocess.Popen([*host.prefix, "rpcbind", "-f"])
    await_program(host, "portmapper")
    return process


def start_statd(host):
    state = host.test.fresh_dir("statd")
    for name in ("sm", "sm.bak"):
        os.mkdir(f"{state}/{name}")
    # It writes its state number to /proc/sys/fs/nfs, which no namespace covers.
    host.statd = subprocess.Popen([
        *host.prefix, "unshare", "-m", "--propagation", "slave", "sh", "-ec",
        'mount -t tmpfs -o size=1m private /proc/sys/fs; exec rpc.statd -F -L -P "$0"', state])
    await_program(host, "status")


def server_pid(server):
    """0 unless `volume status` shows the server online."""
    for line in server.gluster("volume", "status").splitlines():
        if line.startswith("NFS Server on localhost") and line.split()[-2] == "Y":
            return int(line.split()[-1])
    return 0


def kill_server(server):
    """Returns when glusterd has started the next one."""
    old = server_pid(server)
    server.test.require(old, "the NFS server is online")
    cluster.kill([old])
    server.test.await_true(lambda: server_pid(server) not in (0, old),
                           "glusterd restarts the NFS server")


def server_log(server):
    with open(server.logs + "/nfs.log", encoding="utf-8") as log:
        return log.read()


def peak_mib(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM")) / 1024


def check_clean_stop(test, server, starts=1):
    """The supervisor would hide a crash."""
    server.gluster("volume", "set", "v", "nfs.disable", "on")
    eventually(test, lambda: server.pids("gluster/nfs"), [], "the server ends with its last export")
    log = server_log(server)
    lines = [line for line in log.splitlines() if not line.startswith("The message ")]
    test.check("ended with status 0" in lines[-1], "it stops cleanly\n" + log[-1000:])
    test.equal(log.count("exporting volume v\n") - log.count("cannot listen"), starts,
               "it never crashed")


def export(test):
    """Returns the pool and the volume "v" that the command line describes."""
    pool, volume = cluster.from_arguments(test)
    pool[0].gluster("volume", "set", "v", "nfs.disable", "off")
    return pool, volume


def main(scenario, description):
    harness.main(scenario, description,
                 lambda parser: cluster.add_arguments(parser, "distribute 1"))
