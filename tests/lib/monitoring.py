# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the tests of events and of the console share."""
import json


LIMIT_S = 120


def certificate(test, name):
    """Returns the paths of a self-signed certificate for a name such as DNS:s1, and of its key."""
    home = test.fresh_dir("tls")
    test.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
              "-nodes", "-subj", "/CN=test", "-addext", "subjectAltName=" + name, "-keyout", "key",
              "-out", "cert", "-days", "365"], cwd=home)
    return home + "/cert", home + "/key"


def ask(server, *words):
    return json.loads(server.gluster("--json", *words))


def events(server, *words):
    return ask(server, "events", *(words or ("since", "1d")))["events"]


def await_event(test, server, **fields):
    return test.await_true(
        lambda: [event for event in events(server) if fields.items() <= event.items()],
        f"{server.name} records {fields}")[-1]


def refused(test, server, line, expected):
    result = server.try_gluster(*line.split())
    test.check(result.status != 0 and expected in result.text,
               f"{line[:80]} is refused with '{expected}': {result.text}")
