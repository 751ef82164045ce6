#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Large files go to a distant site through several ssh sessions, also after the loss of one."""
import os
import pathlib
import re

import pairs

import cluster
import harness
import sites

SESSIONS = 4
# An ssh whose input arrives 100 ms late, and at most 1 MiB in that time.
SLOW_SSH = """#!/usr/bin/python3
import os, subprocess, sys, time
ssh = subprocess.Popen(["ssh", *sys.argv[1:]], stdin=subprocess.PIPE)
os.close(1)
while data := os.read(0, 1 << 20):
    time.sleep(0.1)
    ssh.stdin.write(data)
    ssh.stdin.flush()
    if ssh.poll() is not None:
        break
ssh.stdin.close()
sys.exit(ssh.wait())
"""


def busy_sessions(server):
    text = server.run(["ss", "-Hti", "dport = 22"]).text
    return sum(int(sent) > 1 << 20 for sent in re.findall(r"bytes_acked:(\d+)", text))


def is_further(pid):
    try:
        return b"gsyncd join" in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return False


def further_sessions(server):
    return [pid for pid in server.pids("-oIdentitiesOnly=yes") if is_further(pid)]


def send_until_wide(test, session, near, far):
    for _ in range(20):
        data = os.urandom(24 << 20)
        near.write_bytes(data)
        session.checkpoint()
        test.check(far.read_bytes() == data, "the secondary has the file")
        if busy_sessions(session.server) == SESSIONS:
            break
    test.equal(busy_sessions(session.server), SESSIONS, "the sessions that have carried data")


def main(test):
    pool = cluster.Cluster(test, servers=1)
    site = sites.Site(pool)
    pool.create("v")
    site.create("copy")
    near = pathlib.Path(pool.mount("v").dir, "film")
    far = pathlib.Path(site.mount("copy", pairs.MOUNTING).dir, "film")
    program = pathlib.Path(site.dir, "slow-ssh")
    program.write_text(SLOW_SSH, "ascii")
    program.chmod(0o755)
    session = site.session("v", "copy")
    session.command("create", "push-pem")
    session.command("config", "ssh-command", str(program))
    session.command("start")
    with test.step("a large file takes several sessions", limit=300):
        send_until_wide(test, session, near, far)
    with test.step("the loss of one ends all, and they are opened again", limit=300):
        cluster.kill(further_sessions(session.server)[-1:])
        test.check(harness.wait_for(lambda: not further_sessions(session.server), 60)[0],
                   "the others end")
        send_until_wide(test, session, near, far)


if __name__ == "__main__":
    harness.main(main, __doc__)
