#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The exports and netgroups files, and access lists with wildcards in names."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import nfs
from nfs import eventually, status


class Site:
    def __init__(self, test):
        harness.write_text(test.scratch + "/nsswitch", "passwd: files\nhosts: files\n")
        test.run(["mount", "--bind", test.scratch + "/nsswitch", "/etc/nsswitch.conf"])
        self.test, self.server = test, nfs.export(test)[0][0]
        self.client, self.root = nfs.Client("s1"), nfs.mount("s1", "/v")
        self.client.set(self.root, mode=0o777)
        self.client.mkdir(self.client.mkdir(self.root, "a b"), "inner")

    def set(self, *pairs):
        self.server.gluster("volume", "set", "v", *pairs)

    def write(self, name, text):
        """Returns when the server has read it."""
        def readings():
            log = nfs.server_log(self.server)
            return log.count("/exports has ") + log.count("the access files in ")

        before = readings()
        harness.write_text(self.server.work + "/nfs/draft", text)
        os.rename(self.server.work + "/nfs/draft", f"{self.server.work}/nfs/{name}")
        self.test.await_true(lambda: readings() > before, f"{name} is read")

    def restart(self):
        before = nfs.server_log(self.server).count("/exports has ")
        nfs.kill_server(self.server)
        self.test.await_true(lambda: nfs.server_log(self.server).count("/exports has ") > before,
                             "the server reads its files again")
        self.client = nfs.Client("s1")

    def change(self):
        return status(self.client.set, self.root, mode=0o777)


def wildcards_match_names(test, site):
    site.set("nfs.addr-namelookup", "on", "nfs.rpc-auth-allow", "other*")
    eventually(test, site.change, nfs.ACCES, "another pattern keeps the client out")
    site.set("nfs.rpc-auth-allow", "CLI*")
    eventually(test, site.change, 0, "its own admits it")
    site.set("nfs.rpc-auth-allow", "*", "nfs.rpc-auth-reject", "*ent", "nfs.addr-namelookup", "off")
    eventually(test, site.change, nfs.ACCES, "a pattern rejects, also after the option is off")
    site.server.gluster("volume", "reset", "v", "nfs.rpc-auth-reject")
    eventually(test, site.change, 0, "until it is reset")


def entries_apply_to_every_request(test, site):
    site.set("nfs.exports-auth-enable", "on", "nfs.auth-refresh-interval-sec", "1")
    site.set("nfs.exports-root-squash", "off")      # a change as root shows who may write
    eventually(test, site.change, nfs.ACCES, "without a file nobody is admitted")
    site.write("netgroups", "outer (s2,,) \\\n inner\ninner outer ( client ,,)\nloop loop (-,,)\n")
    for text, expected in (("/v client", nfs.ROFS), ("/v/ @outer(rw) *(ro) # all", 0),
                           ("/v @loop(rw) s2(rw)\n/vv *(rw)\n/v/a *(rw)", nfs.ACCES),
                           ("/v *(rw)\n# /old s2(rw) \\\n/v client(ro)", nfs.ROFS),
                           ("/v *(ro) # but \\\n/v client(rw)", 0),
                           ("/v cl*(rw) 10.79.0.0/24(ro)", nfs.ROFS), ("/v -rw,sec=sys cl*", 0)):
        site.write("exports", text)
        eventually(test, site.change, expected, repr(text))


def mistakes_change_nothing(test, site):
    for text, message in (("\n/v *(sec=krb5)", "line 2: unsupported option 'sec=krb5'"),
                          ("/v 10.0.0.0/255.0.255.0", "line 1: no prefix length in"),
                          ("/v 10.0.0.4,10.0.0.5(ro) *(ro)", "can match '10.0.0.4,10.0.0.5'"),
                          ("/v 10.0.0.4-9(ro) *(ro)", "line 1: no client can match '10.0.0.4-9'"),
                          ("/v s2 (ro)", "line 1: no client before '(ro)'")):
        site.write("exports", text)
        test.check(message in nfs.server_log(site.server), message)
        test.equal(site.change(), 0, "the previous rules stay")
        test.check("EXPORTS_REJECTED" in site.server.try_gluster("health", "--json").text,
                   "health says so")
    for text, expected in (("/v 0.0.0.0/255.255.255.0(rw)", nfs.ACCES),
                           ("# old\r/v *(ro)\r", nfs.ROFS), ("\ufeff/v s2(rw)", nfs.ACCES),
                           ("/v *(ro,fsid=7)", nfs.ROFS),
                           ("/v s2(ro) \\\r\n 0.0.0.0/0.0.0.0(rw)\r\n", 0)):
        site.write("exports", text)
        eventually(test, site.change, expected, repr(text))
    test.check("EXPORTS_REJECTED" not in site.server.try_gluster("health").text, "it is accepted")


def a_netgroup_that_is_not_understood_frees_nobody(test, site):
    site.write("netgroups", "\ufeffguests (s2,,) (client,,)\r\nunused gone\r\n")
    site.write("exports", "/v @guests(ro) *(rw)")
    eventually(test, site.change, nfs.ROFS, "the guest only reads")
    test.check("EXPORTS_REJECTED" not in site.server.try_gluster("health").text, "it is accepted")
    for text, message in (("guests s2 client", "netgroups, line 1: expected (host,,) or a defined"),
                          ("guests (s2,,)\n  (client,,)", "line 2: no netgroup's name"),
                          ("guests (s2,,),(client,,)", "defined netgroup, not ',(client,,)'"),
                          ("guests (s2,, (client,,)", "not 's2,, (client,,'"),
                          ("guests (s2 client,,)", "not 's2 client,,'"),
                          ("Guests (client,,)", "does not define 'guests'")):
        site.write("netgroups", text)
        test.check(message in nfs.server_log(site.server), message)
        test.equal(site.change(), nfs.ROFS, "the previous rules stay")
    site.restart()
    eventually(test, site.change, nfs.ACCES, "after a start, a possible guest is refused")
    test.check("EXPORTS_REJECTED" in site.server.try_gluster("health", "--json").text, "health")
    site.write("exports", "/v @guests(rw) *(ro)")
    site.restart()
    eventually(test, site.change, nfs.ROFS, "a netgroup that only grants keeps nobody out")


def a_start_skips_an_impossible_client(test, site):
    """Earlier releases served such a file, so an upgrade must not shut everybody out."""
    site.write("exports", "/v 10.0.0.4-9(rw) *(ro)")
    site.restart()
    test.check("exports, line 1: no client can match" in nfs.server_log(site.server).rsplit(
        "has no effect: ", 1)[1], "the log names it")
    eventually(test, site.change, nfs.ROFS, "the other items apply")
    test.check("EXPORTS_REJECTED" in site.server.try_gluster("health", "--json").text, "health")


def directories_confine_and_squash(test, site):
    site.write("exports", '"/v/a b" client(rw,root_squash,anonuid=7,anongid=8)')
    eventually(test, lambda: status(nfs.mount, "s1", "/v"), nfs.ACCES, "the volume is closed")
    top, client = nfs.mount("s1", "/v/a b"), site.client
    test.equal(client.lookup(top, ".."), top, "the export has no parent")
    attr = client.stat(client.create(nfs.mount("s1", "/v/a b/inner"), "file"))
    test.equal((attr.uid, attr.gid), (7, 8), "root is squashed")
    site.set("nfs.rpc-auth-reject", "client")
    eventually(test, lambda: status(client.stat, top), nfs.ACCES, "the options still apply")


def scenario(test):
    site = Site(test)
    checks = (wildcards_match_names, entries_apply_to_every_request, mistakes_change_nothing,
              a_start_skips_an_impossible_client, directories_confine_and_squash)
    if test.args.netgroups:
        checks = entries_apply_to_every_request, a_netgroup_that_is_not_understood_frees_nobody
    for check in checks:
        with test.step(check.__name__, limit=300):
            check(test, site)
    nfs.check_clean_stop(test, site.server, starts=2 + test.args.netgroups)


def add_arguments(parser):
    cluster.add_arguments(parser, "distribute 1")
    parser.add_argument("--netgroups", action="store_true", help="mistakes in the netgroups file")


harness.main(scenario, __doc__, add_arguments)
