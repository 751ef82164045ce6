# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mortar, GlusterFS and MooseFS on the same test cluster, one at a time, with default options.

MooseFS has its master on the first server and keeps as many copies as the volume."""
import argparse
import contextlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any, Iterator
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402

KINDS = {"mortar": "ours", "glusterfs": "genuine", "moosefs": ""}
LIMIT_S = 900


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--system", action="append", choices=KINDS,
                        help="ratios are of the first to the others")
    parser.add_argument("--volume", action="append", help='volume type, such as "replica 3"')
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE")


def chosen(args: argparse.Namespace) -> list[str]:
    """MooseFS is left out if it is not installed."""
    return args.system or [name for name, kind in KINDS.items()
                           if kind or shutil.which("mfsmaster")]


def server_count(volume_type: str) -> int:
    return int(min(3, cluster.layout(volume_type)[1]))


def new_pool(test: Any, volume_types: list[str]) -> Any:
    """Servers on which nothing runs yet."""
    pool = cluster.Cluster(test, servers=0)
    count = max(map(server_count, volume_types))
    pool.servers += [cluster.Server(pool, number + 1, "ours") for number in range(count)]
    return pool


@contextlib.contextmanager
def hard_disks(pool: Any) -> Iterator[None]:
    """Daemons that start meanwhile store their files in memory, and each sync takes 8 ms."""
    slow = {"LD_PRELOAD": pool.test.tool("slow-syncs.so"), "MORTAR_ENV": "plain"}
    for server in pool.servers:
        pool.test.run(["mount", "-t", "tmpfs", "disk", server.dir])
        server.glusterd.env.update(slow)    # it has copied the environment already
    with mock.patch.dict(os.environ, slow):
        yield


def mount_gluster(pool: Any, kind: str, volume_type: str, hosts: list[Any],
                  stack: contextlib.ExitStack) -> list[str]:
    test, servers = pool.test, pool.servers[:server_count(volume_type)]
    for server in servers:
        test.run(["find", server.work, "-mindepth", "1", "-delete"])
        server.start(kind)
    for server in servers[1:]:
        pool.probe(server)
    pool.create("v", volume_type, dict(pair.split("=", 1) for pair in test.args.set),
                pool.new_bricks(cluster.layout(volume_type)[1], servers))
    mounts = [pool.mount("v", kind, on=host) for host in hosts]
    for mount in mounts:
        stack.callback(mount.umount)
    return [mount.dir for mount in mounts]


def start_moosefs_daemon(server: Any, program: str, **settings: str) -> None:
    home = Path(server.dir, program)
    home.mkdir()
    (home / "metadata.mfs").write_text("MFSM NEW")
    (home / "exports").write_text("* / rw,alldirs,admin,maproot=0:0\n")
    (home / "chunks").mkdir()
    (home / "disks").write_text(f"{home}/chunks\n")
    settings |= {"WORKING_USER": "root", "WORKING_GROUP": "root", "DATA_PATH": str(home),
                 "EXPORTS_FILENAME": f"{home}/exports", "HDD_CONF_FILENAME": f"{home}/disks"}
    (home / "config").write_text("".join(f"{key} = {value}\n" for key, value in settings.items()))
    subprocess.run([*server.prefix, program, "-c", f"{home}/config", "start"], check=True,
                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def mount_moosefs(pool: Any, volume_type: str, hosts: list[Any],
                  stack: contextlib.ExitStack) -> list[str]:
    test, copies = pool.test, re.search(r"replica (\d+)", volume_type)
    start_moosefs_daemon(pool[0], "mfsmaster")
    for server in pool.servers[:server_count(volume_type)]:
        start_moosefs_daemon(server, "mfschunkserver", MASTER_HOST=pool[0].name)
    directories = [f"{pool.dir}/moosefs{number}" for number in range(len(hosts))]
    for host, directory in zip(hosts, directories):
        os.makedirs(directory, exist_ok=True)
        subprocess.run([*host.prefix, "mfsmount", directory, "-H", pool[0].name], check=True,
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        stack.callback(test.run, ["umount", directory])
    goal, probe = copies[1] if copies else "1", Path(directories[0], "probe")
    hosts[0].run(["mfssetgoal", goal, directories[0]])

    def has_all_copies() -> bool:
        probe.unlink(missing_ok=True)
        probe.write_bytes(b"x")
        return f"copy {goal}:" in hosts[0].run(["mfsfileinfo", str(probe)]).text

    test.require(harness.wait_for(has_all_copies, 120)[0], "the chunk servers are ready")
    return directories


@contextlib.contextmanager
def mounted(pool: Any, system: str, volume_type: str, hosts: list[Any]) -> Iterator[list[str]]:
    """Yields a mount of a new volume for each host, and erases the servers afterwards."""
    with contextlib.ExitStack() as stack:
        yield (mount_gluster(pool, KINDS[system], volume_type, hosts, stack) if KINDS[system] else
               mount_moosefs(pool, volume_type, hosts, stack))
    for server in pool.servers:
        server.kill()
        pool.test.run(["find", server.dir, "-mindepth", "1", "-delete"], limit=LIMIT_S)
