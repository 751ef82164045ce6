# SPDX-License-Identifier: LGPL-2.1-or-later
"""CephFS with three copies on the test cluster's servers, through ceph-fuse."""
import contextlib
import os
import subprocess
import uuid
from pathlib import Path
from typing import Any, Iterator

import images

DISK_BYTES = 8 << 30
MONITOR = """
monmaptool --create --addv a [v2:{address}:3300,v1:{address}:6789] --fsid {fsid} {home}/map
ceph-mon --mkfs -i a --monmap {home}/map
ceph-mon -i a
"""
DISK = "mkdir {home}/osd{n}; ceph osd create; ceph-osd -i {n} --mkfs; ceph-osd -i {n}"
FILE_SYSTEM = """
ceph osd pool create data 32
ceph osd pool create names 8
ceph fs new files names data
ceph-mds -i a
until ceph mds stat | grep -q up:active; do sleep 1; done
"""


@contextlib.contextmanager
def mounted(pool: Any, hosts: list[Any]) -> Iterator[list[str]]:
    """The first server also has the monitor and the metadata server."""
    test, home = pool.test, Path(pool[0].dir, "ceph")
    values = {"fsid": uuid.uuid4(), "address": pool[0].address, "home": home, "bytes": DISK_BYTES}

    def run(host: Any, script: str, **more: int) -> None:
        with (home / "out").open("wb") as out:
            done = subprocess.run([*host.prefix, "sh", "-efc", script.format(**values, **more)],
                                  env=os.environ | {"CEPH_CONF": f"{home}/ceph.conf"},
                                  stdout=out, stderr=out, check=False)
        test.require(done.returncode == 0, f"Ceph starts: {(home / 'out').read_bytes()[-500:]!r}")

    home.mkdir()
    config = images.CEPH_CONFIG.replace("public_addr = {address}", "public_network = {address}/24")
    (home / "ceph.conf").write_text(config.format(**values), encoding="ascii")
    run(pool[0], MONITOR)
    for number, server in enumerate(pool.servers[:3]):
        run(server, DISK, n=number)
    run(pool[0], FILE_SYSTEM)
    directories = [f"{pool.dir}/ceph{number}" for number in range(len(hosts))]
    with contextlib.ExitStack() as stack:
        for host, directory in zip(hosts, directories):
            run(host, f"mkdir -p {directory}; ceph-fuse {directory}")
            stack.callback(test.run, ["umount", directory])
        yield directories
    for server in pool.servers:
        server.kill()
    test.run(["rm", "-r", str(home)])
