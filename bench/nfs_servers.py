#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mortar's NFS server beside NFS-Ganesha on a bare directory and on a GlusterFS volume. The client
is fio with libnfs. Reads come from the server's page cache."""
import argparse
import dataclasses
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster
import harness
import nfs
from gluster_bench import cli, report, runner, suites
from gluster_bench.target import Target, VolumePath

DEFAULTS = suites.Settings(size_mib=128, seconds=0.5, rounds=3)
SHAPES = (("4k", 1), ("4k", 16), ("1m", 4))
UNSTABLE = suites.Suite("unstable", "Reads and unstable writes", [
    suites.load(pattern, block, depth=depth) for block, depth in SHAPES
    for pattern in ("randread", "randwrite")])
STABLE = suites.Suite("stable", "Stable writes", [
    suites.load("randwrite", block, depth=depth) for block, depth in SHAPES])
GANESHA = """
NFS_CORE_PARAM { Protocols = 3; Enable_NLM = false; Enable_RQUOTA = false; }
NFSv4 { Graceless = true; RecoveryRoot = "%s"; }
EXPORT_DEFAULTS { Access_Type = RW; Squash = No_root_squash; Protocols = 3; SecType = sys; }
EXPORT { Export_Id = 1; Path = "%s"; FSAL { Name = VFS; } }
EXPORT { Export_Id = 2; Path = "/g"; FSAL { Name = GLUSTER; Hostname = s2; Volume = g; } }
"""


def target(name: str, backing_dir: str, host: str, export: str) -> Target:
    return Target(name, backing_dir, os.path.join(harness.build_dir(), "bench"),
                  VolumePath(host, export.lstrip("/"), ""), preload=("nfs-preload.so",))


def start_ganesha(test: harness.Test, server: cluster.Server) -> list[Target]:
    home, bare, brick = test.fresh_dir("ganesha"), test.fresh_dir("bare"), server.dir + "/g"
    server.gluster("volume", "create", "g", "s2:" + brick, "force")
    server.gluster("volume", "start", "g")
    nfs.start_rpcbind(server)
    harness.write_text(home + "/conf", GANESHA % (home, bare))
    subprocess.Popen([*server.prefix, "ganesha.nfsd", "-F", "-L", home + "/log", "-f",
                      home + "/conf", "-p", home + "/pid"])
    nfs.await_program(server, "mountd")
    return [target("ganesha-vfs", bare, "s2", bare), target("ganesha-glusterfs", brick, "s2", "g")]


def scenario(test: harness.Test) -> None:
    settings = cli.settings_of(test.args, DEFAULTS)
    pool = cluster.Cluster(test, servers=1)
    nfs.start_rpcbind(pool[0])
    ours = target("mortar", pool.create("v", options=nfs.EXPORTED).bricks[0].dir, "s1", "v")
    targets = [*start_ganesha(test, pool.add_server("genuine")), ours]
    for suite in UNSTABLE, STABLE:
        chosen = dataclasses.replace(settings, direct=suite is STABLE)
        for table in runner.run([suite], targets, chosen):
            print(report.summary(table), flush=True)
            test.equal(table.errors, {}, "every run succeeds")
    for name, pid in (("mortar", nfs.server_pid(pool[0])),
                      ("ganesha", pool[1].pids("ganesha.nfsd")[0])):
        print(f"peak memory {nfs.peak_mib(pid):5.1f} MiB  {name}")
    pool[1].kill()


def add_arguments(parser: argparse.ArgumentParser) -> None:
    cli.add_settings(parser)


harness.main(scenario, __doc__, add_arguments, leases=True)
