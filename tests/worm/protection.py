#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""No client changes an immutable, append-only or retained file, also after heal and rebalance."""
import ctypes
import errno
import os

import attempts
import cluster
import glfs
import harness
import healing
import nfs
import selection
import volumes

LAYOUTS = {
    "arbiter": ("replica 3 arbiter 1", attempts.RETAINING),
    "dispersed": ("disperse 3 redundancy 1", attempts.RETAINING),
    "sharded": ("replica 3", {"features.shard": "on", "features.shard-block-size": "4MB"}),
}


def protect(test, v):
    """Returns the protected files with their errors."""
    files = {f"immutable{i}": errno.EPERM for i in range(3)}
    v.shell("mkdir -p frozen/sub growing; touch frozen/f frozen/sub/f")
    v.shell("chattr +i frozen; chattr +a growing")
    for name in *files, "log":
        attempts.make(f"{v.dir}/{name}")
    healing.write(v.dir + "/immutable0", b"far", 5 << 20)
    v.shell("chattr +i immutable?")
    if v.name == "arbiter":
        v.shell("chattr +a log; echo 1 >>log; echo 2 >>log")
        test.equal(healing.read(v.dir + "/log"), b"precious1\n2\n", "appends work")
        files["log"] = errno.EPERM
    else:
        test.check("not supported" in v.shell("chattr +a log", ok=(1,)), "+a is refused")
    for i in range(0 if v.name == "sharded" else 3):
        attempts.make(f"{v.dir}/retained{i}")
        os.chmod(f"{v.dir}/retained{i}", 0o444)
        files[f"retained{i}"] = errno.EROFS
    return files


def check_all(test, v, files, top):
    for name, expected in files.items():
        attempts.check_refused(test, f"{top}/{name}", expected)
    v.shell("touch growing/new frozen/sub/f frozen/sub/new; rm frozen/sub/new", top=top)
    for script in ("touch frozen/new", "mkdir frozen/new", "rm frozen/f", "mv frozen thawed",
                   "rm growing/new", "mv growing/new out"):
        test.check("not permitted" in v.shell(script, top=top, ok=(1,)), script)


def check_open_descriptor(test, v):
    attempts.make(v.dir + "/open")
    fd = os.open(v.dir + "/open", os.O_RDWR | os.O_SYNC)
    if v.name == "sharded":
        test.check("busy" in v.shell("chattr +i open", ok=(1,)), "an open image gets no flag")
    else:
        v.shell("chattr +a open" if v.name == "arbiter" else "chattr +i open")
        for change, *args in (os.pwrite, b"x", 0), (os.ftruncate, 0), (os.posix_fallocate, 0, 99):
            test.equal(harness.errno_of(change, fd, *args), errno.EPERM, change.__name__)
    harness.errno_of(os.close, fd)
    test.equal(healing.read(v.dir + "/open"), b"precious", "an earlier descriptor changes nothing")


def check_other_clients(test, v, files):
    name, expected = list(files.items())[-1]
    for kind, args in ("genuine", []), ("ours", ["--client-pid=-6"]):
        mount = v.pool.mount(v.name, kind, args=args)
        for change in "truncate", "chown", "unlink", "rename":
            got = harness.errno_of(attempts.CHANGES[change], f"{mount.dir}/{name}")
            # GlusterFS's client now and then reports success for a rename that was refused.
            test.check(got == expected or (kind, change, got) == ("genuine", "rename", 0),
                       f"{change} by {kind} {args}: {got}")
        test.check(name in os.listdir(v.dir), "the file keeps its name")
        for size in 1, 5 << 20:
            test.check(harness.errno_of(os.truncate, mount.dir + "/immutable0", size), "a cut")
        test.equal(healing.read(v.dir + "/immutable0")[5 << 20:], b"far", "leaves the last block")
        mount.umount()
    client, root = nfs.Client("s1"), nfs.mount("s1", "/" + v.name)
    test.equal(nfs.status(client.write, client.lookup(root, name), b"x"), expected, "NFS writes")
    test.equal(nfs.status(client.run, nfs.REMOVE, root, name), expected, "NFS removes")
    test.check("not permitted" in v.shell("chattr -i immutable0", 1000, ok=(1,)), "a user")


def check_writes_by_handle(test, v):
    """Without an open, and to blocks on both replica sets."""
    v.shell("truncate -s 64M template; chattr +i template")
    api = glfs.Api(volumes.library("ours"))
    fs = api.connect(v.name, "s1")
    handle = api.h_lookupat(fs, None, "template", ctypes.byref(glfs.Stat()), 0)
    for block in range(1, 16):
        test.equal(harness.errno_of(api.h_anonymous_write, fs, handle, b"x", 1, block << 22),
                   errno.EPERM, f"a write to block {block}")
    api.h_close(handle)
    api.fini(fs)
    test.check(healing.read(v.dir + "/template") == bytes(64 << 20), "the image is unchanged")


def check_layout(test, v):
    attempts.make(v.dir + "/early")
    v.command("heal", "disable")
    with v.outage(0):
        files = {"early": errno.EPERM} | protect(test, v)
        v.shell("chattr +i early")
    with test.step("a brick has missed the flag", limit=300):
        for change in "truncate", "chown", "rename", "unlink":
            test.check(harness.errno_of(attempts.CHANGES[change], v.dir + "/early"), change)
    v.command("heal", "enable")
    attempts.await_healed(v)
    test.equal(v.shell("stat -c %u early*; cat early"), "0\nprecious", "the file is unchanged")
    for name in files:
        states = [healing.xattrs_of(f"{brick.dir}/{name}", ("trusted.file", "trusted.reten"))
                  for brick in v.bricks]
        test.check(states[0] and states[0] == states[1], f"{name} is healed with its state")
    check_all(test, v, files, v.dir)
    check_open_descriptor(test, v)
    check_other_clients(test, v, files)
    attempts.await_healed(v)

    added = v.pool.new_bricks(3)
    v.command("add-brick", *(brick.name for brick in added), "force")
    v.bricks += added
    v.await_clients()
    check_all(test, v, {}, v.dir)
    v.await_rebalance()
    moved = [path for path in (f"{added[0].dir}/{name}" for name in files) if os.path.exists(path)]
    test.check(any(map(os.path.getsize, moved)), "protected files have migrated")
    v.mounts.append(v.pool.mount(v.name, on=v.pool[0]))
    check_all(test, v, files, v.mounts[-1].dir)
    if v.name == "sharded":
        check_writes_by_handle(test, v)
    v.mounts.append(v.pool.mount(v.name, "genuine"))
    older = v.mounts[-1].dir
    for name in files:
        before = healing.read(f"{v.dir}/{name}")
        results = {harness.errno_of(attempts.replace, f"{older}/{name}", spare) for spare in "xyz"}
        test.check(results - {0, errno.ENOENT} and healing.read(f"{v.dir}/{name}") == before,
                   f"GlusterFS cannot replace {name}: {results}")
    test.equal(v.shell("lsattr -d frozen immutable0").replace("-", ""), "i frozen\ni immutable0\n",
               "lsattr")
    v.shell("chattr -i frozen immutable0; echo x >immutable0; rm -r frozen immutable0")
    v.stop()


def story(test):
    pool = cluster.Cluster(test, servers=1)
    for name, (volume_type, options) in LAYOUTS.items():
        if test.args.only.takes(name):
            with test.step(name, limit=900):
                check_layout(test, attempts.volume(pool, name, volume_type, options | nfs.EXPORTED))


harness.main(story, __doc__, selection.add_argument)
