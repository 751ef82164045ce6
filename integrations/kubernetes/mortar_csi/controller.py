# SPDX-License-Identifier: LGPL-2.1-or-later
"""The Controller service. A claim is a directory with a quota. A snapshot is one of the whole
volume, and restoring it copies the claim's directory out of it."""
import contextlib
import dataclasses
import itertools
import os
import pathlib
import threading
import time
from collections.abc import Iterator, Mapping

import csi_pb2 as csi

from . import capability
from .host import Host, Source
from .pool import Pool
from .records import ID, Record, Table, id_of, sync
from .rpc import Code, Error, Pending, log, require

DEFAULT_CAPACITY = 1 << 30
# The files belong to pods, which may replace a directory by a link while it is being copied.
MOUNT_FLAGS = ["nosymfollow", "nodev", "nosuid", "noexec"]


def check_parameters(parameters: Mapping[str, str]) -> None:
    for key in parameters:
        if not key.startswith("csi.storage.k8s.io/"):
            raise Error(Code.INVALID_ARGUMENT, f"unknown parameter {key!r}")


def choose_capacity(wanted: csi.CapacityRange, at_least: int = 0) -> int:
    if wanted.required_bytes < 0 or wanted.limit_bytes < 0:
        raise Error(Code.INVALID_ARGUMENT, "a capacity cannot be negative")
    size = max(wanted.required_bytes, at_least)
    if 0 < wanted.limit_bytes < size:
        raise Error(Code.OUT_OF_RANGE, f"{size} bytes are needed, which is more than limit_bytes")
    return size or wanted.limit_bytes or DEFAULT_CAPACITY


def page(records: Iterator[tuple[str, Record]], size: int) -> tuple[list[tuple[str, Record]], str]:
    """Returns the entries and the next token."""
    if size < 0:
        raise Error(Code.INVALID_ARGUMENT, "max_entries cannot be negative")
    entries = list(itertools.islice(records, size or None))
    return entries, entries[-1][0] if next(records, None) else ""


def volume_of(key: str, record: Record) -> csi.Volume:
    volume = csi.Volume(volume_id=key, capacity_bytes=record.capacity)
    if record.source_snapshot:
        volume.content_source.snapshot.snapshot_id = record.source_snapshot
    if record.source_volume:
        volume.content_source.volume.volume_id = record.source_volume
    return volume


def snapshot_of(key: str, record: Record) -> csi.Snapshot:
    seconds, nanos = divmod(record.created_ns, 10**9)
    return csi.Snapshot(snapshot_id=key, source_volume_id=record.source_volume,
                        size_bytes=record.capacity, ready_to_use=True,
                        creation_time=csi.Timestamp(seconds=seconds, nanos=nanos))


class Controller:
    def __init__(self, volume: Source, pool: Pool, run_dir: str) -> None:
        self.volume, self.pool, self.run_dir = volume, pool, run_dir
        self.host, self.pending, self.mounting = Host(), Pending(), threading.Lock()

    @contextlib.contextmanager
    def opened(self, path: str) -> Iterator[pathlib.Path]:
        """A name for the mount there that can never lead to the directory below it."""
        descriptor = os.open(path, os.O_PATH)
        try:
            device, mount = os.fstat(descriptor).st_dev, self.host.mount_at(path)
            if not mount or mount.device != f"{os.major(device)}:{os.minor(device)}":
                raise Error(Code.UNAVAILABLE, f"{path} was unmounted")
            yield pathlib.Path(f"/proc/{os.getpid()}/fd/{descriptor}")
        finally:
            os.close(descriptor)

    @contextlib.contextmanager
    def tables(self) -> Iterator[tuple[Table, Table]]:
        """The claims and the snapshots."""
        path = self.run_dir + "/volume"
        with self.mounting:
            try:
                self.host.mount(self.volume, path, MOUNT_FLAGS)
            except Error as error:  # NOT_FOUND would speak of a claim
                raise Error(Code.UNAVAILABLE, str(error)) from error
        with self.opened(path) as root:
            for name in "csi", "csi/claims", "csi/snapshots":
                if not (root / name).is_dir():
                    (root / name).mkdir(0o700, exist_ok=True)
            yield Table(root / "csi/claims", "volume"), Table(root / "csi/snapshots", "snapshot")

    @contextlib.contextmanager
    def snapshot_mounted(self, key: str) -> Iterator[pathlib.Path]:
        """An active snapshot has brick processes, so it is active only while it is read."""
        path, volume = f"{self.run_dir}/{key}", self.volume.path
        self.pool.request("activate", key)
        try:
            self.host.mount(Source(self.volume.servers, f"snaps/csi_{volume}_{key}/{volume}"),
                            path, MOUNT_FLAGS)
            with self.opened(path) as root:
                yield root
        finally:
            try:
                if self.host.mount_at(path):
                    self.host.unmount(path)
                    os.rmdir(path)
                self.pool.request("deactivate", key)
            except Error as error:
                log.warning("snapshot %s stays active: %s", key, error)

    def copy(self, source: pathlib.Path, target: pathlib.Path) -> None:
        self.host.run("cp", "--archive", "--preserve=xattr", "--no-target-directory", str(source),
                      str(target), limit_s=None)
        # FUSE does not pass syncfs(2) on.
        self.host.run("find", str(target), "-type", "f,d", "-exec", "sync", "{}", "+", limit_s=None)

    def remove_claim(self, claims: Table, key: str) -> None:
        self.pool.request("unlimit", key)
        self.host.run("rm", "-rf", "--one-file-system", str(claims.path(key)), limit_s=None)

    def new_claim(self, claims: Table, request: csi.CreateVolumeRequest,
                  origin: Record | None) -> Record:
        key, content = id_of(request.name), request.volume_content_source
        record = Record(request.name,
                        choose_capacity(request.capacity_range, origin.capacity if origin else 0),
                        content.volume.volume_id, content.snapshot.snapshot_id)

        def make() -> None:
            if origin and record.source_snapshot:
                with self.snapshot_mounted(record.source_snapshot) as root:
                    self.copy(root / "csi/claims" / origin.source_volume, claims.path(key))
            elif origin:
                self.copy(claims.path(record.source_volume), claims.path(key))
            else:
                claims.path(key).mkdir()
                claims.path(key).chmod(0o777)
                sync(claims.path(key))
            self.pool.request("limit", key, str(record.capacity))

        claims.create(key, record, make, lambda: self.remove_claim(claims, key))
        log.info("created volume %s of %d bytes", key, record.capacity)
        return record

    def create_volume(self, request: csi.CreateVolumeRequest) -> csi.CreateVolumeResponse:
        require(request, "name", "volume_capabilities")
        capability.check(request.volume_capabilities, Code.INVALID_ARGUMENT)
        check_parameters(request.parameters)
        key, wanted = id_of(request.name), request.capacity_range
        content = request.volume_content_source
        sources = content.volume.volume_id, content.snapshot.snapshot_id
        if request.HasField("volume_content_source") and not any(sources):
            raise Error(Code.INVALID_ARGUMENT, "volume_content_source names no source")
        choose_capacity(wanted)
        with self.pending.hold("volume " + key), self.tables() as (claims, snapshots), \
                claims.locked(key):
            if record := claims.get(key):
                if (record.capacity < wanted.required_bytes
                        or 0 < wanted.limit_bytes < record.capacity
                        or (record.source_volume, record.source_snapshot) != sources):
                    raise Error(Code.ALREADY_EXISTS,
                                f"volume {key} exists with another capacity or source")
            elif source := content.volume.volume_id:
                with claims.locked(source, shared=True):
                    record = self.new_claim(claims, request, claims.require(source))
            elif source := content.snapshot.snapshot_id:
                with self.pending.hold("snapshot " + source, waits=True), snapshots.locked(source):
                    record = self.new_claim(claims, request, snapshots.require(source))
            else:
                record = self.new_claim(claims, request, None)
        return csi.CreateVolumeResponse(volume=volume_of(key, record))

    def delete_volume(self, request: csi.DeleteVolumeRequest) -> csi.DeleteVolumeResponse:
        require(request, "volume_id")
        if ID.fullmatch(key := request.volume_id):
            with self.pending.hold("volume " + key), self.tables() as (claims, _), \
                    claims.locked(key):
                claims.delete(key, lambda: self.remove_claim(claims, key))
            log.info("deleted volume %s", key)
        return csi.DeleteVolumeResponse()

    def controller_expand_volume(
            self, request: csi.ControllerExpandVolumeRequest) -> csi.ControllerExpandVolumeResponse:
        require(request, "volume_id", "capacity_range")
        if request.HasField("volume_capability"):
            capability.check([request.volume_capability], Code.INVALID_ARGUMENT)
        key = request.volume_id
        choose_capacity(request.capacity_range)
        with self.pending.hold("volume " + key), self.tables() as (claims, _), claims.locked(key):
            record = claims.require(key)
            capacity = max(record.capacity, request.capacity_range.required_bytes)
            self.pool.request("limit", key, str(capacity))
            claims.update(key, dataclasses.replace(record, capacity=capacity))
        return csi.ControllerExpandVolumeResponse(capacity_bytes=capacity,
                                                  node_expansion_required=False)

    def validate_volume_capabilities(self, request: csi.ValidateVolumeCapabilitiesRequest
                                     ) -> csi.ValidateVolumeCapabilitiesResponse:
        require(request, "volume_id", "volume_capabilities")
        if "path" not in request.volume_context:  # which a static volume has
            with self.tables() as (claims, _):
                claims.require(request.volume_id)
        response = csi.ValidateVolumeCapabilitiesResponse(
            message=capability.problem(request.volume_capabilities))
        if not response.message:
            response.confirmed.volume_capabilities.extend(request.volume_capabilities)
        return response

    def list_volumes(self, request: csi.ListVolumesRequest) -> csi.ListVolumesResponse:
        with self.tables() as (claims, _):
            entries, token = page(claims.after(request.starting_token), request.max_entries)
        return csi.ListVolumesResponse(next_token=token, entries=[
            csi.ListVolumesResponse.Entry(volume=volume_of(*entry)) for entry in entries])

    def get_capacity(self, request: csi.GetCapacityRequest) -> csi.GetCapacityResponse:
        if capability.problem(request.volume_capabilities):
            return csi.GetCapacityResponse(available_capacity=0)
        with self.tables() as (claims, _):
            space = os.statvfs(claims.directory)
        return csi.GetCapacityResponse(available_capacity=space.f_bavail * space.f_frsize)

    def create_snapshot(self, request: csi.CreateSnapshotRequest) -> csi.CreateSnapshotResponse:
        require(request, "name", "source_volume_id")
        check_parameters(request.parameters)
        key, source = id_of(request.name), request.source_volume_id
        with self.pending.hold("snapshot " + key), self.tables() as (claims, snapshots), \
                snapshots.locked(key):
            if not (record := snapshots.get(key)):
                with claims.locked(source, shared=True):
                    record = Record(request.name, claims.require(source).capacity, source,
                                    created_ns=time.time_ns())
                    snapshots.create(key, record, lambda: self.pool.request("snapshot", key),
                                     lambda: self.pool.request("delete", key))
                log.info("created snapshot %s of volume %s", key, source)
        if record.source_volume != source:
            raise Error(Code.ALREADY_EXISTS, f"snapshot {key} exists, of another volume")
        return csi.CreateSnapshotResponse(snapshot=snapshot_of(key, record))

    def delete_snapshot(self, request: csi.DeleteSnapshotRequest) -> csi.DeleteSnapshotResponse:
        require(request, "snapshot_id")
        if ID.fullmatch(key := request.snapshot_id):
            with self.pending.hold("snapshot " + key), self.tables() as (_, snapshots), \
                    snapshots.locked(key):
                snapshots.delete(key, lambda: self.pool.request("delete", key))
            log.info("deleted snapshot %s", key)
        return csi.DeleteSnapshotResponse()

    def list_snapshots(self, request: csi.ListSnapshotsRequest) -> csi.ListSnapshotsResponse:
        with self.tables() as (_, snapshots):
            entries, token = page(
                ((key, record) for key, record in snapshots.after(request.starting_token)
                 if request.snapshot_id in ("", key)
                 and request.source_volume_id in ("", record.source_volume)), request.max_entries)
        return csi.ListSnapshotsResponse(next_token=token, entries=[
            csi.ListSnapshotsResponse.Entry(snapshot=snapshot_of(*entry)) for entry in entries])

    def controller_get_capabilities(self, _: object) -> csi.ControllerGetCapabilitiesResponse:
        rpc = csi.ControllerServiceCapability.RPC
        return csi.ControllerGetCapabilitiesResponse(capabilities=[
            csi.ControllerServiceCapability(rpc=rpc(type=kind)) for kind in (
                rpc.CREATE_DELETE_VOLUME, rpc.LIST_VOLUMES, rpc.GET_CAPACITY,
                rpc.CREATE_DELETE_SNAPSHOT, rpc.LIST_SNAPSHOTS, rpc.CLONE_VOLUME,
                rpc.EXPAND_VOLUME, rpc.SINGLE_NODE_MULTI_WRITER)])
