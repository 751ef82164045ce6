#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Who can read the console, what `gluster console` refuses, and what survives a restart."""
import http.client
import os
import pathlib
import socket
import ssl
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster
import harness
import monitoring
import netns
from schema import schema_errors

PORT, TLS_PORT = 24080, 24443
API = ["/api/pool", "/api/events", "/api/charts", "/api/jobs", "/api/volume?volume=v",
       "/api/files?volume=v"]


def bearer(token):
    return {"Authorization": "Bearer " + token}


def is_closed(server, address, port):
    with netns.inside(server), socket.socket() as probe:
        return probe.connect_ex((address, port)) != 0


def statuses(server, headers):
    return [netns.fetch(server, PORT, path, headers)[0] for path in API]


def on_loopback(test, server):
    off = monitoring.ask(server, "console", "status")
    test.check(not off["running"] and is_closed(server, "127.0.0.1", PORT), "it is off by default")
    started = monitoring.ask(server, "console", "start")
    test.equal(schema_errors("console", off, started), [], "violations of the schema")
    test.equal(started["url"], f"http://127.0.0.1:{PORT}/", "the default address")
    test.check(is_closed(server, server.address, PORT), "it listens on loopback only")
    test.equal(statuses(server, bearer(started["token"])), [200] * 6, "with the token")
    for headers in {}, bearer("0" * 40), {"Host": "localhost:8000"}, {"Host": "site.example"}:
        test.equal(statuses(server, headers), [403] * 6, f"nothing with {headers}")
    with_token = bearer(started["token"])
    for method in "POST", "PUT", "DELETE":
        test.equal(netns.fetch(server, PORT, "/api/pool", method=method)[0], 405, method)
    for path in "/../glusterd.info", "/api/volume", "/api/charts?volume=%ff", "/types.d.ts":
        test.equal(netns.fetch(server, PORT, path, with_token)[0], 404, path)
    password = pathlib.Path(server.work, "vols/v/info").read_text().split("password=")[1][:36]
    shown = str([netns.fetch(server, PORT, path, with_token) for path in API])
    test.check(password not in shown and started["token"] not in shown, "no secret is shown")
    test.equal(os.stat(server.work + "/mortar/console.json").st_mode & 0o777, 0o600, "its file")
    return started


def bad_settings(test, server, started):
    cert, key = monitoring.certificate(test, "DNS:s1")
    other_key = monitoring.certificate(test, "DNS:s1")[1]
    for words, expected in (
            ("listen 0.0.0.0:24443", "needs TLS"), ("listen s1:24443", "needs TLS"),
            ("listen [::]:24443", "needs TLS"), ("listen 70000", "not PORT or ADDRESS:PORT"),
            ("listen 24007", "Address already in use"), ("port 1", "not expected"),
            ("listen", "needs a value"), (f"cert {cert}", "needs both"),
            (f"cert {cert} key {key}.missing", "No such file"),
            (f"cert {key} key {cert}", "PEM certificate"),
            (f"cert {cert} key {other_key}", "PEM certificate")):
        monitoring.refused(test, server, "console start " + words, expected)
        test.equal(monitoring.ask(server, "console", "status"), started, "nothing has changed")
        test.equal(netns.fetch(server, PORT, "/")[0], 200, "it still serves")
    monitoring.refused(test, server, "--remote-host=s1 console status", "not allowed")


def over_tls(test, server, token):
    def status(path, headers):
        connection = http.client.HTTPSConnection("s1", TLS_PORT, timeout=60, context=context)
        connection.request("GET", path, headers=headers)
        return connection.getresponse().status

    cert, key = monitoring.certificate(test, "DNS:s1")
    context = ssl.create_default_context(cafile=cert)
    started = monitoring.ask(server, "console", "start", "listen", f"0.0.0.0:{TLS_PORT}", "cert",
                             cert, "key", key)
    test.equal((started["url"], started["token"]), (f"https://s1:{TLS_PORT}/", token), "its link")
    test.check(is_closed(server, "127.0.0.1", PORT), "the old port is closed")
    server.glusterd.kill9()
    server.start()
    test.equal(monitoring.ask(server, "console", "status"), started, "it survives a crash")
    test.equal(status("/", {}), 200, "the page that asks for the token")
    test.equal([status(path, bearer(token)) for path in API], [200] * 6, "with the token")
    for headers in {}, {"Host": "localhost"}, bearer(token[:-1]), bearer(token + "0"):
        test.equal([status(path, headers) for path in API], [403] * 6, f"with {headers}")
    return key


def stopping(test, server, token, key):
    os.unlink(key)
    server.glusterd.stop()
    server.start()
    test.check("could not start: Cannot read " + key in server.gluster("console", "status"),
               "glusterd runs without a console that has lost its key, and says why")
    test.check(token in server.gluster("console", "start"), "it has kept its token")
    server.gluster("volume", "stop", "v")
    server.gluster("volume", "start", "v")      # its new brick must not inherit the port
    server.gluster("console", "stop")
    server.glusterd.stop()
    server.start()
    test.check(is_closed(server, "127.0.0.1", PORT), "it stays off")
    server.gluster("console", "start")
    test.equal(statuses(server, bearer(token))[-1], 403, "the old token is void")


def story(test):
    pool = cluster.Cluster(test, servers=1)
    pool.create("v")
    with test.step("on loopback", 120):
        started = on_loopback(test, pool[0])
    with test.step("bad settings", 120):
        bad_settings(test, pool[0], started)
    with test.step("over TLS", 120):
        key = over_tls(test, pool[0], started["token"])
    with test.step("stopping", 120):
        stopping(test, pool[0], started["token"], key)


harness.main(story, __doc__)
