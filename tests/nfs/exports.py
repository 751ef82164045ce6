#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What an administrator does: rpcbind, showmount, libnfs's tools and the nfs.* options, all without
a restart of the NFS server."""
import contextlib
import filecmp
import glob
import os
import pathlib
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import nfs
import oncrpc
from nfs import eventually, status


class Site:
    def __init__(self, test):
        self.test = test
        self.pool, self.volume = nfs.export(test)
        self.server, self.client = self.pool[0], nfs.Client("s1")
        self.root = nfs.mount("s1", "/v")
        self.client.set(self.root, mode=0o777)

    def programs(self):
        rows = map(str.split, self.test.run(["rpcinfo", "-p", "s1"]).text.splitlines()[1:])
        return {f"{row[4]} {row[1]} {row[2]} {row[3]}" for row in rows if row[4] != "portmapper"}

    def showmount(self, flag):
        return self.test.run(["showmount", "--no-headers", flag, "s1"]).text.split()

    @contextlib.contextmanager
    def option(self, key, value, probe, expected):
        """Checks that the option changes what `probe` returns, and that a reset undoes it."""
        before = probe()
        self.test.check(before != expected, f"{key} is not yet in force")
        self.test.equal(self.server.gluster("volume", "set", "v", key, value),
                        "volume set: success\n", f"{key} {value} is accepted")
        eventually(self.test, probe, expected, f"{key} {value} acts")
        yield
        self.server.gluster("volume", "reset", "v", key)
        eventually(self.test, probe, before, f"{key} is reset")

    def check_option(self, *args):
        with self.option(*args):
            pass


PROGRAMS = {"nfs 3 tcp 2049", "nfs_acl 3 tcp 2049", "mountd 3 tcp 38465", "nlockmgr 4 tcp 38468",
            "nlockmgr 4 udp 38468",
            *(f"rquotad {version} {protocol} 38468" for version in "12"
              for protocol in ("tcp", "udp"))}


def rpcbind_may_start_late(test, site):
    test.check(re.search(r"NFS Server on localhost +2049 +0 +Y +\d+",
                         site.server.gluster("volume", "status", "v", "nfs")), "volume status")
    test.check("rpcbind is not running" in nfs.server_log(site.server), "the log says so")
    rpcbind = nfs.start_rpcbind(site.server)
    eventually(test, site.programs, PROGRAMS, "the server registers by itself")
    rpcbind.kill()
    rpcbind.wait()
    nfs.start_rpcbind(site.server)
    eventually(test, site.programs, PROGRAMS, "also after rpcbind has restarted")
    for flag, name, version in (("-t", "nfs", 3), ("-t", "mountd", 3), ("-u", "nlockmgr", 4)):
        test.check(f"version {version} ready" in test.run(["rpcinfo", flag, "s1", name]).text, name)


def standard_tools_work(test, site):
    test.equal(site.showmount("-e"), ["/v", "localhost,s1," + cluster.SUBNET], "showmount -e")
    test.equal(site.showmount("-a"), [site.pool.client.address + ":/v"], "showmount -a")
    for request in ((3, "/v/"), (4,)):
        nfs.mount("s1", "v")
        oncrpc.Connection("s1", nfs.MOUNT_PORT).call(nfs.MOUNT, *request)
        test.equal(site.showmount("-a"), [], "after unmounting")
    source, copy = site.server.glusterd.log + ".source", test.scratch + "/copy"
    harness.write_text(source, "".join(map(str, range(600000))))
    test.run(["nfs-cp", source, "nfs://s1/v/copy"])
    test.run(["nfs-cp", "nfs://s1/v/copy", copy])
    test.check(filecmp.cmp(source, copy, shallow=False), "nfs-cp there and back")
    harness.write_text(site.volume.bricks[0].dir + "/by-hand", "text")
    test.check("4 by-hand" in test.run(["nfs-ls", "nfs://s1/v"]).text, "nfs-ls")
    test.equal(test.run(["nfs-cat", "nfs://s1/v/by-hand"]).text, "text", "a file from the brick")


def statedump_describes_the_server(test, site):
    pattern = f"{site.server.run_dir}/gluster/*.{nfs.server_pid(site.server)}.dump.*"
    for parts in [], ["priv"]:
        site.server.gluster("volume", "statedump", "v", "nfs", *parts)
        dump, = map(pathlib.Path, glob.glob(pattern))
        test.check("grace-period=no" in dump.read_text(), f"the dump of {parts}")
        dump.unlink()
    site.pool.create("plain")
    test.check("NFS server is disabled" in site.server.try_gluster(
        "volume", "statedump", "plain", "nfs", ok=(1,)).text, "a volume that is not exported")


def volumes_come_and_go(test, site):
    name = "v-client-0"     # also the name of one of v's translators
    site.pool.create(name, options=nfs.EXPORTED)
    other = nfs.mount("s1", name)
    file = site.client.create(other, "f")
    test.equal(status(site.client.run, nfs.LINK, file, site.root, "f"), nfs.XDEV, "two volumes")
    test.check(site.client.stat(other).fsid != site.client.stat(site.root).fsid, "two fsids")
    for command, expected in (("stop", nfs.JUKEBOX), ("start", 0), ("stop", nfs.JUKEBOX),
                              ("delete", nfs.STALE)):
        site.server.gluster("volume", command, name)
        eventually(test, lambda: status(site.client.read, file), expected, "volume " + command)
    test.equal(status(nfs.mount, "s1", name), nfs.NOENT, "a deleted volume cannot be mounted")


def access_rules_apply_to_every_request(test, site):
    def access(**more):
        return (status(nfs.mount, "s1", "/v", **more),
                status(nfs.Client("s1", **more).stat, site.root))

    refused = (nfs.ACCES, nfs.ACCES)
    site.check_option("nfs.ports-insecure", "1", lambda: access(is_privileged=False), (0, 0))
    test.check("nfs.ports-insecure is off" in nfs.server_log(site.server), "the log names the fix")
    for hosts in ("client", "10.79.0.*", "10.79.0.9,10.79.0.128/25"):
        site.check_option("nfs.rpc-auth-reject", hosts, access, refused)
        with site.option("nfs.rpc-auth-allow", "10.79.0.0/25", access, refused):
            site.server.gluster("volume", "set", "v", "nfs.rpc-auth-allow", hosts)
            eventually(test, access, (0, 0), hosts + " is allowed")
    site.check_option("nfs.export-volumes", "off", access, refused)
    site.check_option("nfs.rpc-auth-unix", "off", access, (0, nfs.ACCES))
    site.check_option("nfs.rpc-auth-null", "off", lambda: access(user=None), (0, nfs.ACCES))
    file = site.client.create(site.root, "written")
    for key, value in (("nfs.volume-access", "read-only"), ("features.read-only", "on")):
        site.check_option(key, value, lambda: {status(site.client.write, file, b"x")
                                               for _ in range(6)}, {nfs.ROFS})


def subdirectories_confine_their_clients(test, site):
    client, root = site.client, site.root
    public, private = client.mkdir(root, "public"), client.mkdir(root, "private")
    client.mkdir(public, "below")
    client.mkdir(root, "public2")
    client.make(nfs.SYMLINK, public, "link", nfs.new_attr(), "../private")
    site.check_option("nfs.export-dirs", "off", lambda: status(nfs.mount, "s1", "/v/public"),
                      nfs.ACCES)
    with site.option("nfs.export-dir", "/public(s9|client),/private(s9)",
                     lambda: site.showmount("-e")[2:],
                     ["/v/public", "s9,client", "/v/private", "s9"]):
        top, below = nfs.mount("s1", "/v/public"), nfs.mount("s1", "/v//public/./below/")
        with site.option("nfs.export-volumes", "off", lambda: status(client.stat, root), nfs.ACCES):
            for path in ("/v", "/v/private", "/v/public2", "/v/public/../private"):
                test.equal(status(nfs.mount, "s1", path), nfs.ACCES, "mounting " + path)
            test.equal(status(nfs.mount, "s1", "/v/public/link"), nfs.NOTDIR, "mounting a symlink")
            test.equal([client.lookup(one, "..") for one in (below, top)], [top] * 2, ".. stops")
            test.equal([one.handle for one in client.list(top) if one.name == ".."], [0], "listing")
            test.equal(status(client.run, nfs.RENAME, top, "link", private, "x"), nfs.XDEV,
                       "RENAME out of the export")
        client.run(nfs.RENAME, public, "below", private, "below")
        test.equal(status(client.lookup, below, ".."), nfs.ACCES, "a directory that was moved out")
    test.equal(status(client.stat, top), nfs.ACCES, "handles end with their export")


def users_are_mapped(test, site):
    client = site.client
    secret = client.create(site.root, "secret", mode=0o640)
    with site.option("server.root-squash", "on", lambda: status(client.read, secret), nfs.ACCES):
        test.equal(status(nfs.Client("s1", (7, 7, 0)).read, secret), nfs.ACCES, "root's group")
        file = client.create(site.root, "squashed", mode=0o444)
        client.write(file, b"data")
        client.commit(file)
        test.equal(client.stat(file)[3:6], (65534, 65534, 4), "root's new file is nobody's")
    groups = test.scratch + "/group"
    harness.write_text(groups, "".join(f"g{gid}:x:{gid}:daemon\n" for gid in range(5000, 5040)))
    site.server.run(["mount", "--bind", groups, "/etc/group"])
    eventually(test, lambda: status(client.set, secret, gid=5039), 0, "root is root again")
    member = nfs.Client("s1", (1, 1, *range(5000, 5016)))
    site.check_option("nfs.server-aux-gids", "on", lambda: status(member.read, secret), 0)


def protocol_options_act(test, site):
    def size(index):
        return lambda: nfs.skip_attr(client.run(nfs.FSINFO, root)).take("7I")[index]

    def repeat_mkdir():
        xid = next(oncrpc.xids)
        return [status(client.run, nfs.MKDIR, root, f"d{xid}", nfs.new_attr(), xid=xid)
                for _ in range(2)][1]

    client, root = site.client, site.root
    file = client.create(root, "numbered")
    for key, index in (("read", 0), ("write", 3), ("readdir", 6)):
        site.check_option(f"nfs.{key}-size", "32KB", size(index), 32768)
    site.check_option("nfs.enable-ino32", "on", lambda: client.stat(file).fileid >> 32, 0)
    site.check_option("nfs.rdirplus", "off", lambda: status(client.page, root), nfs.NOTSUPP)
    site.check_option("nfs.drc", "off", repeat_mkdir, nfs.EXIST)
    site.check_option("nfs.drc-size", "0", repeat_mkdir, nfs.EXIST)
    for key, program in (("nfs.acl", nfs.ACL), ("nfs.nlm", nfs.NLM)):
        site.check_option(key, "off", lambda: status(client.call, program, 0), -oncrpc.PROG_UNAVAIL)
    eventually(test, site.programs, PROGRAMS, "all programs are registered again")
    site.check_option("nfs.register-with-portmap", "off", site.programs, set())
    with site.option("nfs.mount-udp", "on", site.programs, PROGRAMS | {"mountd 3 udp 38465"}):
        test.equal(nfs.mount("s1", "/v", is_udp=True), root, "MNT over UDP")
    with site.option("nfs.port", "2050", lambda: "nfs 3 tcp 2050" in site.programs(), True):
        test.equal(nfs.Client("s1", port=2050).stat(file), client.stat(file), "both ports serve")
    site.server.gluster("volume", "set", "v", "nfs.mount-rmtab", test.scratch + "/rmtab")
    eventually(test, lambda: os.path.exists(test.scratch + "/rmtab"), True, "nfs.mount-rmtab")


def unsupported_values_are_refused(test, site):
    before = site.server.gluster("volume", "info", "v")
    for key, value in (("trusted-sync", "on"), ("trusted-write", "on"),
                       ("transport-type", "rdma"), ("drc", "maybe"),
                       ("rpc-auth-reject", "@group"), ("rpc-auth-reject", "*.example.org"),
                       ("export-dir", "/a(b"), ("export-dir", "/a,b"), ("export-dir", "/a/.."),
                       ("log-level", "loud"), ("drc-size", "-1")):
        result = site.server.try_gluster("volume", "set", "v", "nfs." + key, value)
        test.check(result.status == 1, f"nfs.{key} {value}: {result.text}")
    test.equal(site.server.gluster("volume", "info", "v"), before, "nothing has changed")


def scenario(test):
    site = Site(test)
    for check in (rpcbind_may_start_late, standard_tools_work, statedump_describes_the_server,
                  volumes_come_and_go, access_rules_apply_to_every_request,
                  subdirectories_confine_their_clients, users_are_mapped,
                  protocol_options_act, unsupported_values_are_refused):
        with test.step(check.__name__, limit=300):
            check(test, site)
    nfs.check_clean_stop(test, site.server)
    test.equal(site.programs(), set(), "the server unregisters")


nfs.main(scenario, __doc__)
