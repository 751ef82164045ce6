# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the tests of the pool share."""
import contextlib
import glob
import os
import re
import shutil

import harness

LIMIT_S = 90
MEMBER = "Peer in Cluster (Connected)"
REJECTED = "Peer Rejected (Connected)"


def refused(server, command, reason):
    result = server.try_gluster(*command.split())
    server.test.check(result.status != 0 and reason in result.text,
                      f"{server.name}: {command}: {result.text.strip()}")


def states(server):
    """Maps each peer's name to its state."""
    return dict(re.findall(r"Hostname: (.*)\n.*\nState: (.*)", server.gluster("peer", "status")))


def options(server, volume="v"):
    return dict(re.findall(r"^(user\.\S+): (.*)", server.gluster("volume", "info", volume), re.M))


def online(server, volume="v"):
    """The number of bricks that `volume status` shows as online."""
    text = server.try_gluster("volume", "status", volume, "--xml").text
    return len(re.findall(r"<path>/[^<]*</path>\s*<peerid>[^<]*</peerid>\s*<status>1<", text))


def files(server):
    found = []
    for path in sorted(glob.glob(server.work + "/vols/*/info")):
        with contextlib.suppress(FileNotFoundError), open(path, encoding="utf-8") as file:
            found.append(sorted(file))
    return found


def agree(servers):
    views = [(server.gluster("volume", "info"), files(server)) for server in servers]
    return all(view == views[0] for view in views)


def await_whole(servers):
    def is_whole():
        return all(list(states(server).values()) == [MEMBER] * (len(servers) - 1)
                   for server in servers) and agree(servers)

    servers[0].test.await_true(is_whole, "all servers are connected and agree")


def reinstall(server):
    server.kill()
    for entry in os.scandir(server.work):
        (shutil.rmtree if entry.is_dir() else os.unlink)(entry.path)
    server.start()


def run_steps(test, pool, steps):
    for step in steps:
        with test.step(step.__name__.replace("_", " "), limit=900):
            step(test, pool)


def write_script(path, text):
    harness.write_text(path, "#!/bin/sh\n" + text + "\n")
    os.chmod(path, 0o755)
