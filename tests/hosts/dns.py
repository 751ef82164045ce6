#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A pool whose names are in DNS goes on while that is down or slow, and admits the same clients."""
import os
import re
import socket
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import healing
import nfs
import power
import shaping

SILENT = cluster.NETWORK + "253"


def await_bricks(test, mount, count):
    test.await_true(lambda: not harness.errno_of(os.statvfs, mount.dir)
                    and harness.bricks_connected(mount.dir) == count, f"{count} connections")


def is_admitted(clinic, host):
    """It has its own /etc/hosts, so that only the brick depends on DNS."""
    target = clinic.test.fresh_dir("target")
    return host.run(["unshare", "-m", "sh", "-ec", f"""
        echo {clinic.here.address} s1 >{target}.hosts; mount --bind {target}.hosts /etc/hosts
        {cluster.program("ours", "glusterfs")} -s s1 --volfile-id v -l {target}.log {target}
        trap 'umount {target}' EXIT; ls {target}"""], ok=None, limit=120,
                    env={"MORTAR_TIMEOUT_MAX": "10"}).status == 0


def connections_return_without_dns(test, clinic):
    pool, host = clinic.pool, clinic.hosts[0]
    volume = clinic.create("v", "replica 3")
    mount = pool.mount("v", on=host)
    await_bricks(test, mount, 3)
    clinic.await_healthy()
    with pool.dns.stopped():
        finding = clinic.see("RESOLVER_FAILING", "degraded", "s2", "cannot look up")
        for one in host, pool[2]:
            power.set_link(one, False)
        volume.bricks[1].kill()
        test.await_true(lambda: healing.read(mount.log).count(b"disconnected from") >= 3,
                        "the mount loses its bricks")
        test.await_true(lambda: "Disconnected" in pool[0].gluster("pool", "list"), "s3 is gone")
        for one in host, pool[2]:
            power.set_link(one, True)
        await_bricks(test, mount, 3)
        healing.write(mount.dir + "/file", b"data")
        clinic.await_report(lambda r: set(clinics.codes_of(r)) == {"RESOLVER_FAILING"},
                            "all else recovers")
    clinic.cure(finding)
    clinic.await_healthy()
    clinic.delete("v", mount)


def await_only_refusals(clinic):
    clinic.await_report(lambda r: set(clinics.codes_of(r)) <= {"CLIENT_REFUSED"},
                        "health has no finding but the clients that were refused")


def access_lists_hold_without_dns(test, clinic):
    dns, (first, second) = clinic.pool.dns, clinic.hosts
    dns.records["alias"] = first.address
    clinic.create("v", "distribute 1")

    def expect(what, *admitted):
        test.equal(tuple(is_admitted(clinic, host) for host in clinic.hosts), admitted, what)

    for allow, reject in ("s9,alias", "s9"), ("*", second.name):
        clinic.here.gluster("volume", "set", "v", "auth.allow", allow, "auth.reject", reject)
        expect("with DNS", True, False)
        with dns.stopped():
            expect("without", True, False)
    await_only_refusals(clinic)
    clinic.here.gluster("volume", "set", "v", "auth.allow", "alias", "auth.reject", "s9")
    dns.records["alias"] = second.address
    test.await_true(lambda: is_admitted(clinic, second), "a changed record counts")
    expect("only the new address", False, True)
    del dns.records["alias"]
    test.await_true(lambda: not is_admitted(clinic, second), "a deleted record counts")
    clinic.delete("v")


def a_rule_waits_for_its_first_lookup(test, clinic, name="banned"):
    dns, host = clinic.pool.dns, clinic.hosts[0]
    dns.records[name] = host.address
    clinic.create("v", "distribute 1")
    mount = clinic.pool.mount("v", on=host)
    with dns.stopped():
        clinic.here.gluster("volume", "set", "v", "auth.reject", name)
        test.check(not is_admitted(clinic, host), "a new client is refused")
        test.check(is_admitted(clinic, clinic.here), "a server is admitted")
        test.equal(harness.errno_of(os.utime, mount.dir), 0, "a connected client stays")
    test.await_true(lambda: harness.errno_of(os.utime, mount.dir), "until the name is known")
    clinic.delete("v", mount)


def health_knows_of_a_client_that_waits_for_its_name(test, clinic):
    dns, host = clinic.pool.dns, clinic.hosts[0]
    dns.records["newcomer"] = host.address
    clinic.create("v", "distribute 1")
    with dns.stopped():
        clinic.here.gluster("volume", "set", "v", "auth.allow", "newcomer")
        test.check(not is_admitted(clinic, host), "it is kept out")
        clinic.see("RESOLVER_FAILING", "degraded", "s1", "cannot look up")
        clinic.run_fix(clinic.see("CLIENT_REFUSED", "degraded", "v", "no name server answers"))
        test.check(is_admitted(clinic, host), "its address admits it")
    clinic.delete("v")


def nfs_rules_hold_without_dns(test, clinic):
    clinic.create("v", "distribute 1", {**nfs.EXPORTED, "nfs.addr-namelookup": "on",
                                        "nfs.register-with-portmap": "off", "nfs.nlm": "off"})

    def expect(allow, reject, status):
        clinic.here.gluster("volume", "set", "v", "nfs.rpc-auth-allow", allow,
                            "nfs.rpc-auth-reject", reject)
        nfs.eventually(test, lambda: nfs.status(nfs.mount, clinic.here.address, "/v"), status,
                       f"allow {allow}, reject {reject}")

    expect("cli*", "s9", 0)
    with clinic.pool.dns.stopped():
        for allow in "client", "cli*":
            expect("*", "client", nfs.ACCES)
            expect(allow, "s9", 0)
    clinic.delete("v")


def a_later_source_hides_no_failure(test, clinic):
    """As with Enterprise Linux's "files dns myhostname", glibc reports an unknown name at once."""
    dns = clinic.pool.dns
    dns.use_sources("files dns files")
    dns.is_prompt = True
    access_lists_hold_without_dns(test, clinic)
    a_rule_waits_for_its_first_lookup(test, clinic, "unwelcome")
    nfs_rules_hold_without_dns(test, clinic)
    clinic.create("v", "distribute 1", {"auth.allow": clinic.hosts[0].name})
    said = clinic.here.gluster("volume", "set", "v", "auth.reject", "nil," + clinic.hosts[1].name)
    test.equal(re.findall(r"matches no client: (\S+)", said), ["nil"], "names without an address")
    with dns.stopped():
        clinic.see("RESOLVER_FAILING", "degraded", "s1", "cannot look up")
    await_only_refusals(clinic)
    clinic.delete("v")
    dns.is_prompt = False
    dns.use_sources("files dns")


def an_unknown_short_name_is_no_outage(test, clinic):
    dns, (first, second) = clinic.pool.dns, clinic.hosts
    dns.fails_short_names = dns.is_prompt = True
    for search, record in ("lab.test site.test", "leaver.site.test"), (".", "leaver"):
        dns.configure(search=search)
        dns.records[record] = first.address
        clinic.create("v", "distribute 1", {"auth.allow": "leaver," + second.address,
                                            "auth.reject": "retired"})
        test.check(is_admitted(clinic, first), "a retired name keeps nobody out")
        with dns.stopped():
            test.check(is_admitted(clinic, first), "a real outage changes nothing")
        del dns.records[record]
        test.await_true(lambda: not is_admitted(clinic, first), "a deleted record counts")
        await_only_refusals(clinic)
        clinic.delete("v")
    dns.fails_short_names = dns.is_prompt = False


def a_dead_first_server_keeps_nobody_out(test, clinic):
    first, second = clinic.hosts
    test.run(["ip", "address", "add", SILENT + "/24", "dev", "eth0"])
    clinic.create("v", "distribute 1", {
        "auth.allow": f"s10,s11,s12,s13,s14,{first.name},{second.address}"})
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind((SILENT, 53))
        clinic.pool.dns.configure(SILENT, 5)
        for host in first, second, clinic.here:
            test.check(is_admitted(clinic, host), host.name + " is admitted")
        clinic.see("RESOLVER_FAILING", "degraded", "s1", "more than 3 s")
    clinic.pool.dns.configure()
    await_only_refusals(clinic)
    clinic.delete("v")


def main(test):
    clinic = clinics.Clinic(test, dns=True)
    clinic.hosts = [shaping.new_client(clinic.pool, index) for index in range(2)]
    clinic.run_cases([connections_return_without_dns, access_lists_hold_without_dns,
                      a_rule_waits_for_its_first_lookup,
                      health_knows_of_a_client_that_waits_for_its_name, nfs_rules_hold_without_dns,
                      a_later_source_hides_no_failure, an_unknown_short_name_is_no_outage,
                      a_dead_first_server_keeps_nobody_out])


if __name__ == "__main__":
    harness.main(main, __doc__, clinics.add_arguments)
