#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""glusterd refuses a server of release 0.8, says how to upgrade it, and accepts one of 0.9.

A script with the server's key stands in for its glusterd. The hello of 0.8 names no release.
"""
import contextlib
import errno
import json
import os
import pathlib
import re
import socket
import ssl
import struct
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import management
import non_members
import pools

ADVICE = "Upgrade with a stop"


def serve(sock, hello, record):
    with contextlib.suppress(OSError, management.Refused), sock:
        while True:
            mark, = struct.unpack(">I", management.receive(sock, 4))
            call = management.receive(sock, mark & 0x7fffffff)
            request = json.loads(call[call.index(b'{"command"'):].rstrip(b"\0"))
            name = request.get("request", request)["command"]
            unknown = {"ret": -1, "errno": errno.EOPNOTSUPP}
            reply = hello if name == "hello" else {"ret": 0, "reply": unknown}
            print(name, file=record, flush=True)
            body = call[:4] + struct.pack(">5I", 1, 0, 0, 0, 0)
            body += management.opaque(json.dumps(reply).encode())
            sock.sendall(struct.pack(">I", 0x80000000 | len(body)) + body)


def stand_in(key, hello, record_path):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(key)
    with socket.create_server(("", non_members.PEER_PORT)) as listener, \
            open(record_path, "w", encoding="utf-8") as record:
        while True:
            with contextlib.suppress(OSError):
                sock = context.wrap_socket(listener.accept()[0], server_side=True)
                threading.Thread(target=serve,
                                 args=(sock, json.loads(hello), record)).start()


def hello_of(server, caller):
    node, = re.findall("UUID=(.*)", pathlib.Path(caller.work, "glusterd.info").read_text())
    with non_members.connect(server, non_members.key_of(caller)) as sock:
        return management.ask(sock, "hello", node=node)


@contextlib.contextmanager
def running(pool, server, release):
    """Yields a function that returns the names of the requests so far."""
    hello, record = hello_of(server, pool[0]), pathlib.Path(server.dir, "requests")
    hello["release"] = release
    if release == "0.8":
        del hello["release"]
    server.kill()
    record.write_text("")
    argv = [*server.prefix, sys.executable, os.path.abspath(__file__), "stand-in",
            non_members.key_of(server), json.dumps(hello), record]
    with subprocess.Popen(argv) as script:
        try:
            yield lambda: set(record.read_text().split())
        finally:
            script.kill()
    server.start()


def await_state(test, pool, name, state):
    test.await_true(lambda: all(pools.states(server)[name] == state for server in pool.servers[:2]),
                    f"{name}: {state}")


def an_old_member_is_refused(test, pool):
    s1, s2, s3 = pool.servers
    pool.create("v", "replica 3")
    with running(pool, s3, "0.8") as requests:
        await_state(test, pool, "s3", pools.REJECTED)
        s1.gluster("volume", "set", "v", "user.key", "value")
        report = json.loads(s1.try_gluster("health", "--json").text)
        found = {finding["code"]: finding for finding in report["findings"]}
        test.check(ADVICE in json.dumps(found.get("SERVER_TOO_OLD")), f"health: {found}")
        test.check("SERVER_TOO_OLD" in s2.try_gluster("health", "--json").text, "on each server")
        test.check("SERVER_UNREACHABLE" not in found, "health knows that it runs")
        test.check(ADVICE in pathlib.Path(s1.glusterd.log).read_text(), "the log")
        test.check(ADVICE in hello_of(s1, s3).get("message", ""), "the reply to its requests")
        pools.refused(s1, "pool restart", "too old")
        pools.refused(s1, "pool survive without s3", "is running")
        s2.kill()
        test.await_true(lambda: ADVICE in s1.try_gluster("volume", "reset", "v").text,
                        "it does not count for a majority")
        s2.start()
        test.equal(requests(), {"hello"}, "what it was sent")
    pools.await_whole(pool.servers)


def a_member_of_the_previous_release_is_used(test, pool):
    with running(pool, pool[2], "0.9") as requests:
        test.await_true(lambda: "log" in requests(), "it gets the log")
        await_state(test, pool, "s3", pools.MEMBER)


def an_old_server_cannot_join(test, pool):
    with running(pool, pool.add_server(), "0.8"):
        test.await_true(lambda: "install this release there first" in pool[0].try_gluster(
            "peer", "probe", "s4").text, "the probe is refused")


def main(test):
    pools.run_steps(test, cluster.Cluster(test), [
        an_old_member_is_refused, a_member_of_the_previous_release_is_used,
        an_old_server_cannot_join])


if __name__ == "__main__":
    if sys.argv[1:2] == ["stand-in"]:
        stand_in(*sys.argv[2:])
    harness.main(main, __doc__)
