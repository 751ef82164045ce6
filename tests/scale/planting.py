# SPDX-License-Identifier: LGPL-2.1-or-later
"""Multiplies files directly on the bricks of a stopped volume, at a fraction of a mount's cost."""
import os
import pathlib
import sys
import uuid

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tools"))
import treedump


class Model:
    """What one brick has stored for a file that was made through a mount."""

    def __init__(self, path):
        self.data = pathlib.Path(path).read_bytes()
        self.xattrs = {name: os.getxattr(path, name) for name in os.listxattr(path)
                       if not name.startswith("trusted.gfid")}

    def copy_to(self, path, own_xattrs):
        fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
        try:
            for name, value in (own_xattrs | self.xattrs).items():
                os.setxattr(fd, name, value)
            os.write(fd, self.data)
        finally:
            os.close(fd)


def plant(roots, path, models):
    """roots and models: one for each brick of the set."""
    gfid, (folder, name) = uuid.uuid4(), os.path.split(path)
    link = f"{uuid.UUID(bytes=os.getxattr(roots[0] + folder, 'trusted.gfid'))}/{name}".encode()
    xattrs = {"trusted.gfid": gfid.bytes, f"trusted.gfid2path.{treedump.xxh64(link):016x}": link}
    handle = f"/.glusterfs/{gfid.hex[:2]}/{gfid.hex[2:4]}/{gfid}"
    for root, model in zip(roots, models):
        model.copy_to(root + path, xattrs)
        try:
            os.link(root + path, root + handle)
        except FileNotFoundError:
            os.makedirs(os.path.dirname(root + handle), 0o700, exist_ok=True)
            os.link(root + path, root + handle)
