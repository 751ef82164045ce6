#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""An extended attribute that asks for something is answered or refused, never just stored."""
import os
import pathlib
import sys
import uuid

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE + "/../lib", HERE + "/../gfapi"]
import cluster
import glfs
import harness
import volumes

MANDATORY = "trusted.glusterfs.enforce-mandatory-lock"
# No value of these is valid, or "1" is not.
REFUSED = f"""{MANDATORY} trusted.io-stats-dump distribute.fix.layout trusted.distribute.fix.layout
    trusted.distribute.migrate-data trusted.add-brick trusted.replace-brick inode-invalidate
    trusted.glusterfs.quota.limit-set trusted.glusterfs.quota.limit-objects force-replace
    trusted.bit-rot.bad-file trusted.bit-rot.signature trusted.bit-rot.version
    trusted.glusterfs.lockinfo trusted.glusterfs.pathinfo trusted.glusterfs.node-uuid
    trusted.glusterfs.list-node-uuids trusted.glusterfs.mdata trusted.glusterfs.volume-id
    trusted.gfid trusted.gfid2path.x glusterfs.gfid glusterfs.gfid.newfile glusterfs.pathinfo
    glusterfs.heal-sbrain replica.split-brain-choice replica.split-brain-heal-finalize""".split()
UNANSWERED = """glusterfs.clrlk.tposix.kall glusterfs.heal-info trusted.glusterfs.get-signature
    trusted.glusterfs.quota.size""".split()


def queries_are_answered(test, pool, volume, root):
    copy = next(path for brick in volume.bricks if os.path.exists(path := brick.dir + "/d/f"))
    gfid = os.getxattr(copy, "trusted.gfid")
    server = pool[0].gluster("system::", "uuid", "get").split()[1]
    for path, name, part in (
            ("d/f", "glusterfs.gfid", gfid),
            ("d/f", "glusterfs.gfid.string", str(uuid.UUID(bytes=gfid)).encode()),
            ("d/f", "glusterfs.gfid2path", b"/d/f"), ("d/f", "glusterfs.gfidtopath", b"/d/f"),
            ("d", "glusterfs.ancestry.path", b"/d"), ("d", "glusterfs.open-fd-count", b"0"),
            ("d", "glusterfs.get_real_filename:F", b"f"),
            ("d/f", "glusterfs.pathinfo", copy.encode()),
            ("d/f", "trusted.glusterfs.pathinfo", copy.encode()),
            ("d/f", "trusted.glusterfs.node-uuid", server.encode())):
        test.check(part in os.getxattr(f"{root}/{path}", name), name)
    for name in UNANSWERED:
        test.check(harness.errno_of(os.getxattr, root + "/d/f", name), name + " fails")


def requests_are_refused(test, pool, volume, root):
    api = glfs.Api(volumes.library("ours"))
    fs = api.new(volume.name)
    api.set_volfile_server(fs, "tcp", "s1", 0)
    api.init(fs)
    for path in "/d", "/d/f":
        test.equal([name for name in REFUSED
                    if not harness.errno_of(os.setxattr, root + path, name, b"1")], [], "mount")
        test.equal([name for name in REFUSED
                    if not harness.errno_of(api.setxattr, fs, path, name, b"1", 1, 0)], [], "gfapi")
        os.setxattr(root + path, "trusted.other", b"1")
        api.setxattr(fs, path, "trusted.other", b"2", 1, 0)
    api.fini(fs)
    test.check(harness.errno_of(os.setxattr, pool.mount(volume.name, "genuine").dir + "/d/f",
                                MANDATORY, b"1"), "a GlusterFS mount gets no mandatory locks")


def story(test):
    pool = cluster.Cluster(test, servers=1)
    for name, volume_type in ("one", "distribute 1"), ("four", "2 x replica 2"):
        volume = pool.create(name, volume_type)
        root = pool.mount(name).dir
        os.mkdir(root + "/d")
        pathlib.Path(root, "d/f").write_text("data")
        for case in queries_are_answered, requests_are_refused:
            with test.step(f"{volume_type}: {case.__name__}", limit=300):
                case(test, pool, volume, root)


harness.main(story, __doc__)
