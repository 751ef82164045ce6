# SPDX-License-Identifier: LGPL-2.1-or-later
"""The ways in which a volume can be used."""
import re
from collections.abc import Iterable
from typing import Any

import csi_pb2 as csi

from .rpc import Error

Mode = csi.VolumeCapability.AccessMode
READ_ONLY = Mode.SINGLE_NODE_READER_ONLY, Mode.MULTI_NODE_READER_ONLY
ONE_TARGET = Mode.SINGLE_NODE_WRITER, Mode.SINGLE_NODE_READER_ONLY, Mode.SINGLE_NODE_SINGLE_WRITER
# None of these changes what is mounted, or names a file on the node.
MOUNT_FLAG = re.compile(
    r'ro|rw|acl|selinux|no(acl|atime|diratime|dev|exec|suid)|context="[\w:.,-]+"|'
    r"((attribute|entry|negative)-timeout|direct-io-mode|kernel-passthrough|log-level|lru-limit"
    r"|idmap|transport)=[\w.]+", re.ASCII)


def problem(capabilities: Iterable[csi.VolumeCapability]) -> str:
    """Why one of them is not supported, or the empty string."""
    for capability in capabilities:
        if not capability.HasField("mount"):
            return "only file system volumes are supported"
        if capability.access_mode.mode not in range(1, Mode.SINGLE_NODE_MULTI_WRITER + 1):
            return "the access mode is missing or unknown"
        if capability.mount.fs_type not in ("", "glusterfs", "mortar"):
            return "the file system type must be empty, glusterfs or mortar"
        for number, flag in enumerate(capability.mount.mount_flags, 1):
            if not MOUNT_FLAG.fullmatch(flag):
                return f"mount option number {number} is not allowed"  # it may be a secret
    return ""


def check(capabilities: Iterable[csi.VolumeCapability], code: Any) -> None:
    if reason := problem(capabilities):
        raise Error(code, reason)
