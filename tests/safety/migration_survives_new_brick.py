#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The first brick of a migration's target decides its outcome. It is replaced by an empty one while
both copies are sealed (docs/spec/mortar-migration.md). The file survives, in its latest version."""
import os
import struct
import uuid

import stage
import healing


def link_to(path, other):
    os.setxattr(path, "trusted.glusterfs.dht.linkto", f"v-replicate-{other}\0".encode())
    os.chmod(path, 0o1000)


def seal(path, other, record):
    os.setxattr(path, "trusted.mortar.migration", record.encode() + b"\0")
    link_to(path, other)


def copy_to(brick, name, gfid, data):
    handle = f"{brick.dir}/.glusterfs/{gfid.hex[:2]}/{gfid.hex[2:4]}/{gfid}"
    healing.write(brick.dir + name, data)
    os.setxattr(brick.dir + name, "trusted.gfid", gfid.bytes)
    os.makedirs(os.path.dirname(handle), exist_ok=True)
    os.link(brick.dir + name, handle)


def interrupt_migration(sets, name, is_committed):
    source = int(os.path.exists(sets[1][0].dir + name))
    record = f"{uuid.uuid4()} 0644 v-replicate-{source} v-replicate-{1 - source}"
    gfid = uuid.UUID(bytes=os.getxattr(sets[source][0].dir + name, "trusted.gfid"))
    for brick in sets[source]:
        seal(brick.dir + name, 1 - source, record)
    new, *others = sets[1 - source]
    copy_to(new, name, gfid, b"")       # as heal creates it, before its contents and xattrs
    link_to(new.dir + name, source)
    for brick in others:
        copy_to(brick, name, gfid, b"moved" if is_committed else b"precious")
        os.setxattr(brick.dir + name, f"trusted.afr.v-client-{3 * (1 - source)}",
                    struct.pack(">3I", 1, 1, 0))
        if not is_committed:
            seal(brick.dir + name, source, record)


def scenario(test, site):
    bricks, mount = site.pool.create("v", "2 x replica 3").bricks, site.pool.mount("v")
    site.await_reach(mount.dir, bricks)
    for name in ("/sealed", "/committed"):
        stage.write_synced(mount.dir + name, b"precious")
    mount.umount()
    site.await_true(lambda: not any(map(healing.unfinished, bricks)), "the files are clean")
    site.command("heal", "disable")
    site.command("stop")
    for name in ("/sealed", "/committed"):
        interrupt_migration([bricks[:3], bricks[3:]], name, name == "/committed")
    site.command("start")
    fresh = site.mount()
    site.await_reach(fresh, bricks)
    test.equal(stage.contents(fresh + "/sealed"), b"precious", "before the commit")
    test.equal(stage.contents(fresh + "/committed"), b"moved", "after the commit")


stage.main(scenario, __doc__, servers=1)
