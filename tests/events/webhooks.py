#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Webhooks, with receivers on the server's loopback address."""
import base64
import hmac
import http.server
import json
import os
import pathlib
import ssl
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster
import harness
import monitoring
import netns
from monitoring import refused
from schema import schema_errors

GUIDE = pathlib.Path(__file__).resolve().parents[2] / "docs/reference/events.md"
LIMIT_S = 300


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        receiver, status = self.server, self.server.status
        body = self.rfile.read(int(self.headers["Content-Length"]))
        receiver.requests.append((self.path, self.headers, body, status))
        receiver.may_reply.wait()
        self.send_response(status)
        self.send_header("Location", "/elsewhere")
        self.end_headers()

    def log_message(self, *_):
        pass


class Receiver(http.server.ThreadingHTTPServer):
    def __init__(self, server, files=None):
        with netns.inside(server):
            super().__init__(("127.0.0.1", 0), Handler)
        if files:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*files)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"http{'s' if files else ''}://127.0.0.1:{self.server_port}/hook"
        self.requests, self.status, self.may_reply = [], 204, threading.Event()
        self.may_reply.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        """A sender that is stopped closes its connection."""

    def accepted(self):
        return [json.loads(body) for _, _, body, status in self.requests if status == 204]


def is_signed(secret, headers, body):
    """By the example in the guide."""
    code = GUIDE.read_text().split("```python")[1].split("```")[0]
    names = {"base64": base64, "hmac": hmac, "time": time}
    exec(code, names)
    return names["is_authentic"](secret, headers, body)


def hooks(server):
    return monitoring.ask(server, "webhook", "list")["webhooks"]


def await_delivery(test, server, receiver):
    test.await_true(lambda: monitoring.events(server)[-1] in receiver.accepted() and
                    hooks(server)[0]["backlog"] == 0, "the latest event is delivered")


def signed(test, server, receiver):
    url = receiver.url + '?key=hidden&odd="\\{a,b}[1-2]'
    refused(test, server, f'webhook add {url} token a"b', "A token")
    added = monitoring.ask(server, "webhook", "add", url, "token", "t0ken.=")
    test.check("t0ken" not in str([hooks(server), monitoring.events(server)]), "a token is hidden")
    server.gluster("volume", "set", "v", "user.note", 'a "quote", \\n, @file and ü')
    await_delivery(test, server, receiver)
    test.equal(receiver.accepted(), [event for event in monitoring.events(server)
                                     if event["id"] >= receiver.accepted()[0]["id"]], "the bodies")
    test.equal(receiver.accepted()[0]["code"], "WEBHOOK_ADDED", "older events are not sent")
    server.gluster("webhook", "test", url)
    test.check("WEBHOOK_TEST" in [event["code"] for event in receiver.accepted()], "the test")
    for path, headers, body, _ in receiver.requests:
        test.check(is_signed(added["secret"], headers, body), "the signature is valid")
        test.check(not is_signed(added["secret"], headers, body + b" "), "and covers the body")
        test.check(url.endswith(path), "the URL is used as it was given")
    test.equal(schema_errors("webhook", added, monitoring.ask(server, "webhook", "list")), [],
               "violations of the schema")
    return url, added["secret"]


def retried(test, server, receiver, url):
    for status in 302, 500:
        receiver.status = status
        refused(test, server, "webhook test " + url, f"HTTP status {status}")
    receiver.requests.clear()
    for number in range(5):
        server.gluster("volume", "set", "v", "user.count", str(number))
    test.await_true(lambda: len(receiver.requests) >= 2, "a failed delivery is tried again")
    test.equal(len({headers["webhook-id"] for _, headers, _, _ in receiver.requests}), 1,
               "with the same id, and nothing overtakes it")
    test.check(hooks(server)[0]["backlog"] >= 5 and "500" in hooks(server)[0]["error"], "the list")
    server.glusterd.kill9()
    receiver.status = 204
    server.start()
    await_delivery(test, server, receiver)
    test.equal([event["text"].split('"')[1] for event in receiver.accepted()
                if event["subject"] == "user.count"], list("01234"), "all arrive after a crash")
    test.equal({headers["Authorization"] for _, headers, _, _ in receiver.requests},
               {"Bearer t0ken.="}, "the token, before and after the restart")
    test.equal(hooks(server)[0]["error"], None, "the error is gone")


def hanging(test, server, receiver, url):
    receiver.requests.clear()
    receiver.may_reply.clear()
    server.gluster("volume", "set", "v", "user.count", "hangs")
    test.await_true(lambda: receiver.requests, "the receiver has the request")
    other = Receiver(server)
    server.gluster("webhook", "add", other.url)
    test.await_true(other.accepted, "a receiver that hangs holds up no other")
    for one in url, other.url:
        server.gluster("webhook", "remove", one)
    test.equal((hooks(server), server.pids("--config")), ([], []), "removal ends the delivery")
    receiver.may_reply.set()


def over_tls(test, server):
    files = monitoring.certificate(test, "IP:127.0.0.1")
    receiver = Receiver(server, files)
    server.gluster("webhook", "add", receiver.url)
    refused(test, server, "webhook test " + receiver.url, "certificate")
    test.equal(receiver.requests, [], "an untrusted receiver gets nothing")
    server.gluster("webhook", "remove", receiver.url)
    server.gluster("webhook", "add", receiver.url, "ca", files[0], "severity", "notice")
    server.gluster("volume", "create", "two", "replica", "2", f"s1:{server.dir}/a",
                   f"s1:{server.dir}/b", "force")
    server.gluster("volume", "start", "two")
    test.await_true(receiver.accepted, "a finding arrives over TLS")
    test.check(all(event["severity"] != "info" for event in receiver.accepted()), "and no less")
    return receiver


def refusals(test, server, url):
    for words, expected in (("add file:///x", "must begin"), ("add http://", "must begin"),
                            (f"add {url}ü", "must begin"), (f"add {url}{'x' * 2000}", "2000"),
                            ("add http://127.0.0.1:99999/", "valid port"),
                            ("add http://user:pa/ss@127.0.0.1/", "valid port"),
                            (f"add {url}", "already"), (f"remove {url}2", "no webhook"),
                            (f"add {url}2 severity loud", "severity must be"),
                            (f"add {url}2 ca /missing", "readable file"), ("add", "Usage")):
        refused(test, server, "webhook " + words, expected)
    refused(test, server, "--remote-host=s1 webhook list", "not allowed")
    test.equal([hook["url"] for hook in hooks(server)], [url], "nothing has changed")
    for number in range(7):
        server.gluster("webhook", "add", f"{url}{number}", "severity", "critical")
    refused(test, server, f"webhook add {url}8", "at most 8")
    server.glusterd.stop()
    stored = pathlib.Path(server.work, "mortar/events/webhooks.json")
    test.equal(stored.stat().st_mode & 0o777, 0o600, "only root can read the secrets")
    stored.write_text("[{")
    server.start()
    refused(test, server, f"webhook add {url}", "Repair or remove")
    test.equal(stored.read_text(), "[{", "a damaged file is not overwritten")


def story(test):
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    pool = cluster.Cluster(test, servers=1)
    server = pool[0]
    pool.create("v")
    receiver = Receiver(server)
    with test.step("signed deliveries", LIMIT_S):
        url, secret = signed(test, server, receiver)
    with test.step("retries", LIMIT_S):
        retried(test, server, receiver, url)
    with test.step("a receiver that hangs", LIMIT_S):
        hanging(test, server, receiver, url)
    with test.step("TLS and severity", LIMIT_S):
        secure = over_tls(test, server)
    with test.step("refusals", LIMIT_S):
        refusals(test, server, secure.url)
    logs = [pathlib.Path(server.glusterd.log), *pathlib.Path(server.logs).glob("*.log")]
    shown = "".join(path.read_text() for path in logs) + str(monitoring.events(server))
    test.check(secret not in shown and "key=hidden" not in shown, "logs and events hold no secret")


harness.main(story, __doc__)
