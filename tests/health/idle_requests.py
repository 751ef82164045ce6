#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""An idle brick gets no more requests in a large pool than in one of three servers, with quota,
bitrot detection, the trash, geo-replication and an activated snapshot."""
import os
import re
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import cluster
import harness
import sites

ROUND_S = 30
WINDOW_S, WINDOWS_MAX = 2 * ROUND_S + 2, 3
SECONDARY = cluster.HOSTS_MAX - 1   # the number of its server


def start_volume(clinic, site, name):
    """It has one brick on each server."""
    here, count = clinic.here, len(clinic.pool.servers)
    volume = clinic.create(name, f"{count // 3} x replica 3", {"features.trash": "on"})
    here.gluster("volume", "quota", name, "enable")
    here.gluster("volume", "quota", name, "limit-usage", "/", "1GB")
    here.gluster("volume", "bitrot", name, "enable")
    here.gluster("snapshot", "create", name + "-snap", name, "no-timestamp", "force")
    here.gluster("snapshot", "activate", name + "-snap")
    site.create(name + "-copy")
    session = site.session(name, name + "-copy").start()
    session.checkpoint()
    return volume, session


def file_operations(clinic, name):
    """Of the busiest brick since the last call, by their names."""
    text = clinic.here.gluster("volume", "profile", name, "info", "incremental")
    bricks = [{operation: int(calls) for calls, operation in
               re.findall(r"s +(\d+) +([A-Z_]+)$", part, re.M)} for part in text.split("Brick: ")]
    return max(bricks, key=lambda calls: sum(calls.values()))


def count_requests(clinic, volume):
    brick = volume.bricks[1]
    pid, = brick.server.pids(brick.dir)
    snapshot, = set(brick.server.pids("--brick-name")) - {pid}
    file_operations(clinic, volume.name)
    with clinics.control_requests(brick.server) as requests:
        time.sleep(WINDOW_S)
    operations = file_operations(clinic, volume.name)
    figures = {"glusterd's requests to a brick": requests[pid],
               "glusterd's requests to a snapshot's brick": requests[snapshot],
               "file operations on the busiest brick": sum(operations.values())}
    print(f"# {len(clinic.pool.servers)} servers: {figures} {operations}", flush=True)
    clinic.test.check(all(figures.values()), "each kind was counted")
    return figures


def measure(clinic, site, limits=None):
    """Late replies on a busy machine bring further reports, so it may count again."""
    name = f"v{len(clinic.pool.servers)}"
    volume, session = start_volume(clinic, site, name)
    clinic.here.gluster("volume", "profile", name, "start")
    for _ in range(WINDOWS_MAX):
        clinic.await_report(lambda report: report["status"] == "healthy", "it is healthy")
        time.sleep(ROUND_S / 2)     # for the reports that follow a change
        figures = count_requests(clinic, volume)
        if not limits or all(figures[kind] <= limit for kind, limit in limits.items()):
            break
    session.command("stop")
    clinic.here.gluster("snapshot", "deactivate", name + "-snap")
    clinic.here.gluster("volume", "stop", name)
    return figures


def main(test):
    os.environ.pop("MORTAR_MONITOR_INTERVAL", None)
    clinic = clinics.Clinic(test)
    site = sites.Site(clinic.pool, SECONDARY)
    clinic.here.gluster("pool", "secure")
    clinic.here.gluster("pool", "secure", "relax")  # health then asks who has mounted snapshots
    with test.step("3 servers", 600):
        small = measure(clinic, site)
    if test.failed:
        return
    # Pings and retries come at random times.
    limits = {kind: 1.25 * figure + 4 for kind, figure in small.items()}
    with test.step(f"{test.args.servers} servers", 1800):
        while len(clinic.pool.servers) < test.args.servers:
            site.furnish(server := clinic.pool.add_server())
            clinic.pool.probe(server)
        large = measure(clinic, site, limits)
        for kind, limit in limits.items():
            test.check(large[kind] <= limit, f"{kind}: {small[kind]} and {large[kind]}")


if __name__ == "__main__":
    harness.main(main, __doc__, lambda parser: parser.add_argument(
        "--servers", type=int, default=12, help="of the large pool; a multiple of 3"))
