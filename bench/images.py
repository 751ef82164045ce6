# SPDX-License-Identifier: LGPL-2.1-or-later
"""A VM image on XFS: as a local file, on a volume of Mortar or GlusterFS, and on Ceph RBD."""
import contextlib
import dataclasses
import os
import shutil
import subprocess
import tempfile
import uuid
from pathlib import Path
from typing import Any, Iterator

import systems
from gluster_bench.target import BenchError, FioOptions, Target, VolumePath

import cluster  # isort: skip (systems extends the path)
import harness  # isort: skip
import volumes  # isort: skip

ROOT = Path(__file__).resolve().parent.parent
MIB = 1 << 20
CEPH_SPARE_MIB = 3072   # of each disk, for BlueStore's metadata and overwrites
XFS_SPARE_MIB = 2048
CEPH_CONFIG = """[global]
fsid = {fsid}
mon_host = {address}
public_addr = {address}
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
run_dir = {home}
crash_dir = {home}
log_file = {home}/$name.log
mon_cluster_log_file = {home}/cluster.log
mon_data = {home}/mon
osd_data = {home}/osd$id
osd_crush_chooseleaf_type = 0
osd_pool_default_pg_autoscale_mode = off
osd_op_num_shards = 2
bluestore_block_size = {bytes}
bluestore_block_create = true
bluestore_debug_enforce_settings = ssd
rbd_cache = false
debug_ms = 0/0
debug_osd = 0/0
debug_bluestore = 0/0
debug_rocksdb = 0/0
"""
CEPH_START = """
monmaptool --create --addv a [v2:{address}:3300,v1:{address}:6789] --fsid {fsid} {home}/map
ceph-mon --mkfs -i a --monmap {home}/map
ceph-mon -i a
for n in 0 1 2; do mkdir {home}/osd$n; ceph osd create; ceph-osd -i $n --mkfs; ceph-osd -i $n; done
ceph osd pool create rbd 32
rbd pool init rbd
rbd create --size {mib}M image
"""


@dataclasses.dataclass
class Image(Target):
    """One way to reach the file `image`, from the host that `prefix` enters."""
    prefix: tuple[str, ...] = ()
    mib: int = 0

    def run(self, argv: list[str], **env: str) -> str:
        return super().run([*self.prefix, "env", "-C", self.directory, *argv], **env)

    def options_of(self, job: dict[str, Any]) -> FioOptions:
        """fio's engines for libgfapi take the size for the end of the file."""
        size = job.get("size", self.mib * MIB) + (job.get("offset", 0) if self.remote else 0)
        return {"filename": "image", "direct": 1, **job, "size": size}

    def fio(self, *jobs: FioOptions) -> list[dict[str, Any]]:
        reports = super().fio(*map(self.options_of, jobs))
        if not all(one["read"]["io_bytes"] + one["write"]["io_bytes"] for one in reports):
            raise BenchError(f"a job of fio has made no request: {jobs}")
        return reports

    def fill(self) -> "Image":
        self.fio({"rw": "write", "bs": "1m", "iodepth": 4, "end_fsync": 1})
        return self


class RbdImage(Image):
    def fio_engine(self, file: str, is_async: bool) -> FioOptions:
        return {"ioengine": "rbd", "pool": "rbd", "rbdname": file}


class Site:
    """Servers that share one XFS file system. Each system gets its own, so that all can run."""

    def __init__(self, test: Any, mib: int, images: int, has_ceph: bool = False) -> None:
        """images: how many copies are stored at once, apart from Ceph's."""
        self.test, self.mib, self.pool = test, mib, cluster.Cluster(test, servers=0)
        self.disk, self.storage = self.pool.dir + "/disk", "XFS"
        self.mounts: list[Any] = []
        self.server_count = 0
        disk_mib = images * mib + has_ceph * 3 * (mib + CEPH_SPARE_MIB) + XFS_SPARE_MIB
        os.mkdir(self.disk)
        if test.run(["stat", "-fc%T", self.disk]).text.strip() != "xfs":
            self.storage = "XFS on a loop device with direct I/O"
            test.run(["sh", "-ec", f"""
                fallocate -l {disk_mib}M {self.disk}.img
                mkfs.xfs -qK {self.disk}.img
                mount -o loop {self.disk}.img {self.disk}
                losetup --direct-io=on $(findmnt -no SOURCE {self.disk} | tail -n 1)
                rm {self.disk}.img"""], limit=systems.LIMIT_S)

    def image(self, name: str, directory: str, host: Any) -> Image:
        return Image(name, directory, harness.build_dir() + "/bench", prefix=tuple(host.prefix),
                     mib=self.mib)

    @contextlib.contextmanager
    def servers(self, count: int) -> Iterator[str]:
        """Makes new servers the pool, and yields a directory for their data. Ends their processes
        and erases it afterwards."""
        home, earlier_mounts = tempfile.mkdtemp(dir=self.disk), len(self.mounts)
        self.pool.servers = servers = [cluster.Server(self.pool, self.server_count + number, "ours")
                                       for number in range(1, count + 1)]
        self.server_count += count
        try:
            yield home
        finally:
            while len(self.mounts) > earlier_mounts:
                self.mounts.pop().umount()
            for server in servers:
                server.kill()
            shutil.rmtree(home)

    @contextlib.contextmanager
    def volume(self, system: str, copies: int, settings: list[str]) -> Iterator[Any]:
        """Replicas get the options of Mortar's `group virt`, and one brick the defaults."""
        group = (ROOT / "packaging/groups/virt").read_text().split() if copies > 1 else []
        with self.servers(copies) as home:
            self.pool.restart_as(systems.KINDS[system])
            yield self.pool.create(
                "v", f"replica {copies}" if group else "distribute 1",
                dict(line.split("=", 1) for line in group + settings),
                [cluster.Brick(one, f"{home}/{one.name}") for one in self.pool.servers])

    def through_fuse(self, name: str, host: Any, *args: str) -> Image:
        self.mounts.append(self.pool.mount("v", self.pool.kind, on=host, args=args))
        return self.image(name, self.mounts[-1].dir, host)

    def through_gfapi(self, name: str, fuse: Image) -> Image:
        return dataclasses.replace(fuse, name=name, env=volumes.environment(self.pool.kind),
                                   remote=VolumePath(self.pool[0].name, "v", ""))

    @contextlib.contextmanager
    def ceph(self, name: str) -> Iterator[Image]:
        """Three BlueStore disks in files on one server, and an image with three copies."""
        log = Path(self.pool.dir, "ceph.out")
        with self.servers(1) as home, log.open("wb") as out:
            server = self.pool[0]
            values = {"fsid": uuid.uuid4(), "address": server.address, "home": home,
                      "mib": self.mib, "bytes": (self.mib + CEPH_SPARE_MIB) * MIB}
            env = {"CEPH_CONF": home + "/ceph.conf"}
            Path(env["CEPH_CONF"]).write_text(CEPH_CONFIG.format(**values), encoding="ascii")
            done = subprocess.run([*server.prefix, "sh", "-efc", CEPH_START.format(**values)],
                                  env=os.environ | env, stdout=out, stderr=out, check=False)
            self.test.require(done.returncode == 0, f"Ceph starts: {log.read_bytes()[-500:]!r}")
            yield dataclasses.replace(RbdImage(**vars(self.image(name, home, server))), env=env)
