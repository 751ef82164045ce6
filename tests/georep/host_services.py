#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Geo-replication beside logrotate, and beside an sshd that penalizes refused logins."""
import os
import pathlib
import re
import shutil
import signal
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import sites

RULES = pathlib.Path(__file__).resolve().parents[2] / "packaging/glusterfs-common.logrotate"


def rotated_logs_are_released(test, site, session):
    def kept():
        return [path for pid in pids for path in harness.opened(pid) if path.endswith(".log.1")]

    names = re.search(r"-HUP -x '(.*)'", RULES.read_text())[1].split("|")
    pids = session.server.pids() + site.server.pids()
    for server in session.server, site.server:
        for log in list(pathlib.Path(server.logs).rglob("*.log")):
            log.rename(f"{log}.1")
    test.check({"v-gsyncd.log.1", "gsyncd-agent.log.1"} <= set(map(os.path.basename, kept())),
               "the worker and the agent have logs")
    for pid in pids:
        if pathlib.Path(f"/proc/{pid}/comm").read_text().strip() in names:
            os.kill(pid, signal.SIGHUP)
    test.await_true(lambda: not kept(), lambda: f"no old log is open: {kept()}")
    session.checkpoint()


def refused_logins_become_rarer(test, site, session):
    log = pathlib.Path(site.dir, site.server.name + ".log")
    session.command("stop")
    shutil.copy(site.dir + "/admin.pub", site.home(site.server) + "/.ssh/authorized_keys")
    began = time.monotonic()
    session.command("start")
    test.await_true(lambda: log.read_text().count("by authenticating user") >= 3, "3 refusals")
    test.check(time.monotonic() - began > 3 * 5, "sshd's penalties of 5 s cannot add up")
    session.command("create", "push-pem", "force")
    session.checkpoint()


def main(test):
    pool = cluster.Cluster(test, servers=1)
    site = sites.Site(pool)
    pool.create("v")
    site.create("copy")
    session = site.session("v", "copy").start()
    session.checkpoint()
    for case in rotated_logs_are_released, refused_logins_become_rarer:
        with test.step(case.__name__.replace("_", " "), limit=300):
            case(test, site, session)


if __name__ == "__main__":
    harness.main(main, __doc__)
