# SPDX-License-Identifier: LGPL-2.1-or-later
"""The Node service. Staging mounts the claim's directory, and publishing binds that mount. The
mount table is the only lasting state, so the driver can restart at any time."""
import os
from collections.abc import Mapping

import csi_pb2 as csi

from . import capability
from .host import Host, Mount, Source
from .records import ID
from .rpc import Code, Error, Pending, require


def is_of_volume(mount: Mount, key: str) -> bool:
    """The ID of a static volume does not tell what it mounts."""
    return mount.source is not None and (
        not ID.fullmatch(key) or mount.source.endswith("/csi/claims/" + key))


class Node:
    def __init__(self, name: str, volume: Source, host: Host) -> None:
        self.name, self.volume, self.host, self.pending = name, volume, host, Pending()
        self.remounting: set[tuple[str, str]] = set()

    def source(self, key: str, context: Mapping[str, str]) -> Source:
        if not ID.fullmatch(key) and "path" not in context:
            raise Error(Code.NOT_FOUND, f"there is no volume {key!r}; a static volume needs the "
                        "attribute path")
        return Source.parse(context.get("servers", ",".join(self.volume.servers)),
                            context.get("volume", self.volume.path),
                            "csi/claims/" + key if ID.fullmatch(key) else context["path"])

    def node_stage_volume(self, request: csi.NodeStageVolumeRequest) -> csi.NodeStageVolumeResponse:
        require(request, "volume_id", "staging_target_path", "volume_capability")
        capability.check([request.volume_capability], Code.FAILED_PRECONDITION)
        source = self.source(request.volume_id, request.volume_context)
        with self.pending.hold(request.volume_id):
            self.host.mount(source, self.host.canonical(request.staging_target_path),
                            request.volume_capability.mount.mount_flags)
        return csi.NodeStageVolumeResponse()

    def node_unstage_volume(self,
                            request: csi.NodeUnstageVolumeRequest) -> csi.NodeUnstageVolumeResponse:
        require(request, "volume_id", "staging_target_path")
        with self.pending.hold(request.volume_id):
            path = self.host.canonical(request.staging_target_path)
            self.unmount(request.volume_id, path)
            self.remounting -= {one for one in list(self.remounting) if one[1] == path}
        return csi.NodeUnstageVolumeResponse()

    def staged(self, request: csi.NodePublishVolumeRequest) -> Mount:
        """Mounts it again if its client has died, which the kubelet would not notice."""
        source = self.source(request.volume_id, request.volume_context)
        path = request.staging_target_path and self.host.canonical(request.staging_target_path)
        mount = self.host.mount_at(path)
        if (source.path, path) in self.remounting or (mount and mount.source == source.path):
            self.remounting.add((source.path, path))  # a failure may leave nothing mounted
            self.host.mount(source, path, request.volume_capability.mount.mount_flags)
            self.remounting.remove((source.path, path))
            if mount := self.host.mount_at(path):
                return mount
        raise Error(Code.FAILED_PRECONDITION, f"the volume is not staged at {path!r}")

    def is_published(self, staged: Mount) -> bool:
        # If the kubelet's directory is itself a bind mount, the staged mount has several paths.
        return any(mount.device == staged.device
                   and os.path.basename(mount.path) != os.path.basename(staged.path)
                   for mount in self.host.mounts())

    def node_publish_volume(self,
                            request: csi.NodePublishVolumeRequest) -> csi.NodePublishVolumeResponse:
        require(request, "volume_id", "target_path", "volume_capability")
        capability.check([request.volume_capability], Code.FAILED_PRECONDITION)
        mode = request.volume_capability.access_mode.mode
        with self.pending.hold(request.target_path), \
                self.pending.hold(request.volume_id, waits=True):
            staged, target = self.staged(request), self.host.canonical(request.target_path)
            read_only = request.readonly or mode in capability.READ_ONLY or "ro" in staged.flags
            if mount := self.host.mount_at(target):
                if mount.source != staged.source or ("ro" in mount.flags) != read_only:
                    raise Error(Code.ALREADY_EXISTS, f"{target} has another volume or access mode")
                if mount.device == staged.device:
                    return csi.NodePublishVolumeResponse()
                self.host.run("umount", "--lazy", "--no-canonicalize", target)  # of a dead client
            if mode in capability.ONE_TARGET and self.is_published(staged):
                raise Error(Code.FAILED_PRECONDITION, "the volume is published at another path")
            self.host.run("mkdir", "-p", target)
            flags = ["bind", *staged.flags, "ro" if read_only else "rw"]
            self.host.run("mount", "-o", ",".join(flags), staged.path, target)
        return csi.NodePublishVolumeResponse()

    def node_unpublish_volume(
            self, request: csi.NodeUnpublishVolumeRequest) -> csi.NodeUnpublishVolumeResponse:
        require(request, "volume_id", "target_path")
        with self.pending.hold(request.target_path), \
                self.pending.hold(request.volume_id, waits=True):
            target = self.host.canonical(request.target_path)
            self.unmount(request.volume_id, target)
            if not self.host.mount_at(target):
                self.host.run("sh", "-c", '[ ! -e "$1" ] || rmdir "$1"', "sh", target)
        return csi.NodeUnpublishVolumeResponse()

    def unmount(self, key: str, path: str) -> None:
        if (mount := self.host.mount_at(path)) and is_of_volume(mount, key):
            self.host.unmount(path)

    def node_get_volume_stats(
            self, request: csi.NodeGetVolumeStatsRequest) -> csi.NodeGetVolumeStatsResponse:
        require(request, "volume_id", "volume_path")
        path = request.volume_path
        mount = self.host.mount_at(self.host.canonical(path)) if os.path.isabs(path) else None
        if not mount or not is_of_volume(mount, request.volume_id):
            raise Error(Code.NOT_FOUND, f"the volume is not mounted on {path!r}")
        try:
            total, free, available, inodes, free_inodes = self.host.statfs(mount.path)
        except Error as error:
            return csi.NodeGetVolumeStatsResponse(
                volume_condition=csi.VolumeCondition(abnormal=True, message=str(error)))
        usage = csi.VolumeUsage
        usages = [usage(unit=usage.BYTES, total=total, used=total - free, available=available)]
        if not ID.fullmatch(request.volume_id):  # they are the bricks', and say nothing of a claim
            usages.append(usage(unit=usage.INODES, total=inodes, used=inodes - free_inodes,
                                available=free_inodes))
        return csi.NodeGetVolumeStatsResponse(
            usage=usages,
            volume_condition=csi.VolumeCondition(
                abnormal=not available,
                message="the volume responds" if available else "the volume is full"))

    def node_get_capabilities(self, _: object) -> csi.NodeGetCapabilitiesResponse:
        rpc = csi.NodeServiceCapability.RPC
        return csi.NodeGetCapabilitiesResponse(capabilities=[
            csi.NodeServiceCapability(rpc=rpc(type=kind)) for kind in (
                rpc.STAGE_UNSTAGE_VOLUME, rpc.GET_VOLUME_STATS, rpc.VOLUME_CONDITION,
                rpc.SINGLE_NODE_MULTI_WRITER)])

    def node_get_info(self, _: object) -> csi.NodeGetInfoResponse:
        return csi.NodeGetInfoResponse(node_id=self.name)
