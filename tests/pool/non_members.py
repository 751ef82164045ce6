#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A server that is not a member of the pool cannot read or change it through the peer port."""
import json
import os
import shutil
import socket
import ssl
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import management  # noqa: E402
import pools  # noqa: E402

PEER_PORT = 24008
EPERM = 1


def connect(server, key_file, port=0):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if key_file:
        context.load_cert_chain(key_file)
    return context.wrap_socket(
        socket.create_connection((server.address, PEER_PORT), pools.LIMIT_S, ("", port)))


def key_of(server):
    return server.work + "/mortar/peer.pem"


def next_epoch(exported):
    """A snapshot that a member could install: a later epoch, without volumes."""
    snapshot = json.loads(exported["snapshot"])
    config = snapshot["now"]["config"]
    config["volumes"] = []
    epoch = config["members"]["epoch"]
    epoch.update(number=epoch["number"] + 9, id="11111111-1111-4111-8111-111111111111")
    return {**exported, "snapshot": json.dumps(snapshot)}


def check_all_refused(test, sock, exported, who):
    for command, fields in (("export", {}), ("install", {"message": next_epoch(exported)}),
                            ("log", {"message": exported}), ("volume-delete", {"volume": "v"}),
                            ("step", {"request": {"command": "is-changing"}})):
        test.equal(management.ask(sock, command, **fields).get("errno"), EPERM, f"{who}: {command}")


def only_members_are_served(test, pool):
    s1, _, s3 = pool.servers
    pool.create("v")
    old_key = shutil.copy(key_of(s3), pool.dir)
    with connect(s1, old_key) as sock:
        exported = management.ask(sock, "export")
        test.check("snapshot" in exported, "a member is served")
        s1.gluster("peer", "detach", "s3")
        check_all_refused(test, sock, exported, "a former member's open connection")
    with connect(s1, key_of(s3), port=700) as sock:
        check_all_refused(test, sock, exported, "root of another server")
    try:
        with connect(s1, None) as sock:
            test.fail(f"served without a certificate: {management.ask(sock, 'hello')}")
    except (OSError, management.Refused):
        test.ok("a caller without a certificate is disconnected")
    with management.connect((s1.address, management.PORT)) as sock:
        for command in ("peer-probe", "peer-detach", "pool-survive"):
            test.equal(management.ask(sock, command, host="s2")["errno"], EPERM, command)
    pools.refused(s3, "peer probe s1", "already part of another cluster")
    test.equal(s1.gluster("volume", "list"), "v\n", "the volumes")
    pools.await_whole(pool.servers[:2])


def only_root_can_probe_an_unused_server(test, pool):
    with connect(pool[2], key_of(pool[0]), 702) as sock:
        test.equal(management.ask(sock, "hello")["joinable"], False, "before it accepts the host")
    pool[2].accept()
    for port, expected in ((0, False), (701, True)):
        with connect(pool[2], key_of(pool[0]), port) as sock:
            test.equal(management.ask(sock, "hello")["joinable"], expected, f"from port {port}")


def secure_access_limits_who_can_probe(test, pool):
    s1, _, s3 = pool.servers
    pem = pool.dir + "/site.pem"
    test.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=site",
              "-keyout", pem + ".key", "-out", pem])

    def secure(server):
        server.kill()
        harness.write_text(server.work + "/secure-access", f"option ssl-own-cert {pem}\n"
                           f"option ssl-private-key {pem}.key\noption ssl-ca-list {pem}\n")
        server.start()

    secure(s3)
    pools.refused(s1, "peer probe s3", "secure-access")
    secure(s1)
    pool.probe(s3)


def main(test):
    pools.run_steps(test, cluster.Cluster(test), [
        only_members_are_served, only_root_can_probe_an_unused_server,
        secure_access_limits_who_can_probe])


if __name__ == "__main__":
    harness.main(main, __doc__)
