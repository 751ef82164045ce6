#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""qemu-img bench on the first server, by each way to reach an image, relative to a local file."""
import argparse
import contextlib
import os
import statistics
import subprocess
from typing import Any, Iterator

import systems
from gluster_bench import qemu

import harness  # isort: skip (systems extends the path)
import volumes  # isort: skip

VOLUMES = ["distribute 1", "replica 3"]
IMAGE_MIB = 192     # a multiple of the step, so that no request crosses the end


def library_path(kind: str) -> list[str]:
    return ["env", *(f"{key}={value}" for key, value in volumes.environment(kind).items())]


def write_image(test: Any, path: str) -> str:
    test.run(["dd", "if=/dev/urandom", f"of={path}", "bs=1M", f"count={IMAGE_MIB}", "conv=fsync"])
    return path


@contextlib.contextmanager
def exported(server: Any, url: str) -> Iterator[str]:
    socket, pid_file = f"{server.dir}/nbd", f"{server.dir}/nbd.pid"
    plugin = harness.build_dir() + "/src/nbd/nbdkit-gluster-plugin.so"
    with subprocess.Popen([*server.prefix, *library_path("ours"), "nbdkit", "-f", "-U", socket,
                           "-P", pid_file, plugin, url]) as nbdkit:
        try:
            server.test.require(harness.wait_for(lambda: os.path.exists(pid_file), 30)[0],
                                "nbdkit listens")
            yield f"nbd+unix:///?socket={socket}"
        finally:
            nbdkit.terminate()


def measure(test: Any, server: Any, kind: str, images: dict[str, str]) -> dict[str, list[float]]:
    """For each way, the median ratio of each row to "local", and for that one the rate."""
    def run(argv: list[str]) -> str:
        no_pauses = "LD_PRELOAD=" + test.tool("fio-preload.so")     # GlusterFS's glfs_fini sleeps
        return str(server.run([*library_path(kind or "ours"), no_pauses, *argv]).text)

    table: dict[str, list[float]] = {way: [] for way in images}
    for row in qemu.ROWS:
        rounds = [{way: qemu.measure(run, row, image, test.args.seconds)
                   for way, image in images.items()} for _ in range(test.args.rounds)]
        for way, column in table.items():
            column.append(statistics.median(
                one[way] / (1 if way == "local" else one["local"]) for one in rounds))
    return table


def show(test: Any, pool: Any, system: str, volume_type: str, local: str) -> None:
    server, kind = pool[0], systems.KINDS[system]
    with (systems.mounted(pool, system, volume_type, [server]) as (directory,),
          contextlib.ExitStack() as stack):
        images = {"local": local, "mount": write_image(test, directory + "/image")}
        if kind:
            images["libgfapi"] = f"gluster://{server.name}/v/image"
        if kind == "ours":
            images["nbdkit"] = stack.enter_context(exported(server, images["libgfapi"]))
        for way, column in measure(test, server, kind, images).items():
            print(f"{system + ', ' + way:22}" + "".join(
                f"{value:26.{0 if way == 'local' else 2}f}" for value in column), flush=True)


def story(test: Any) -> None:
    volume_types = test.args.volume or VOLUMES
    pool = systems.new_pool(test, volume_types)
    local = write_image(test, pool.dir + "/image")
    for volume_type in volume_types:
        with test.step(volume_type, systems.LIMIT_S):
            print(f"\n{volume_type:22}" + "".join(f"{row.name:>26}" for row in qemu.ROWS))
            for system in systems.chosen(test.args):
                show(test, pool, system, volume_type, local)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    systems.add_arguments(parser)
    parser.add_argument("--seconds", type=float, default=1, help="length of each run")
    parser.add_argument("--rounds", type=int, default=3, help="the median is reported")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments, leases=True)
