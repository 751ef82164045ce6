#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Leases between programs that use libgfapi: who gets one, who waits for whom, who is told.

    tests/gfapi/leases.py [--library ours|genuine] [--brick ours|genuine]

What is asked of all is what GlusterFS answers too; the rest is asked of ours only."""
import ctypes
import errno
import os
import signal
import sys
import threading
import time
from ctypes import byref, c_void_p

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import genuine
import glfs
import harness
import volumes

GET, SET, UNLOCK = 1, 2, 3
NONE, READ, WRITE = 0, 1, 2
RECALL_LEASE = 2
WAIT_S = 30
SOON_S = 0.5                    # what does not wait is done by then, and what waits is not
TIMEOUT_S = 3                   # lease-lock-recall-timeout, where nobody gives anything back
A, B, C = (bytes([letter]) * 16 for letter in b"abc")


class Client:
    """One glfs_t, with what it was told."""
    everyone = []               # the library calls them as long as it is there
    closing_s = 0               # GlusterFS's library tells a brick of a close when it has time

    def __init__(self, api):
        self.api, self.recalls, self.by_file = api, [], []
        self.everyone.append(self)
        self.upcall = glfs.UPCALL(self.hear)
        self.recall = glfs.RECALL(self.hear_by_file)
        self.fs = api.connect("test", harness.ADDRESS)
        api.upcall_register(self.fs, RECALL_LEASE, ctypes.cast(self.upcall, c_void_p), None)

    def hear(self, upcall, _):
        event = self.api.upcall_get_event(upcall)
        gfid = ctypes.create_string_buffer(16)
        self.api.h_extract_handle(self.api.upcall_lease_get_object(event), gfid, 16)
        self.recalls.append((gfid.raw, self.api.upcall_lease_get_lease_type(event)))
        self.api.free(upcall)

    def hear_by_file(self, lease, file):
        """What it gets is what gives the lease back."""
        self.by_file.append(bytes(lease.id))
        self.api.lease(file, byref(lease), None, None)

    def make(self, path):
        fd = self.api.creat(self.fs, path, os.O_RDWR, 0o644)
        self.api.put(fd, b"hello")
        self.api.close(fd)
        time.sleep(self.closing_s)
        return self.object(path)

    def object(self, path):
        return self.api.h_lookupat(self.fs, None, path, byref(glfs.Stat()), 0)

    def lease(self, file, command, kind, name, is_fd=False):
        """The type that is answered, or the name of an errno."""
        lease = glfs.Lease(cmd=command, type=kind)
        lease.id[:] = name
        try:
            if is_fd:
                self.api.lease(file, byref(lease), ctypes.cast(self.recall, c_void_p), file)
            else:
                self.api.h_lease(self.fs, file, byref(lease))
        except OSError as error:
            return errno.errorcode[error.errno]
        return lease.type

    def under(self, name, function, *arguments):
        """What it returns, or the name of an errno."""
        self.api.setfsleaseid(name)
        try:
            return getattr(self.api, function)(*arguments)
        except OSError as error:
            return errno.errorcode[error.errno]
        finally:
            self.api.setfsleaseid(None)


class Deed(threading.Thread):
    """What somebody does who may have to wait."""

    def __init__(self, function, *arguments):
        super().__init__(daemon=True)
        self.function, self.arguments, self.result = function, arguments, None
        self.began, self.seconds = time.monotonic(), None
        self.start()

    def run(self):
        self.result = self.function(*self.arguments)
        self.seconds = time.monotonic() - self.began

    def waits(self):
        self.join(SOON_S)
        return self.is_alive()

    def ends(self, result=0):
        self.join(WAIT_S)
        return not self.is_alive() and self.result == result


def told(test, client, count, message):
    test.check(harness.wait_for(lambda: len(client.recalls) >= count, WAIT_S)[0], message)


def rules(test, one, two):
    """Of ours and of GlusterFS's."""
    file = one.make("/rules")
    other = two.object("/rules")
    test.equal(one.lease(file, SET, READ, A), READ, "a lease to read")
    test.equal(two.lease(other, SET, READ, B), READ, "another reader's")
    test.equal(two.lease(other, GET, NONE, C), READ, "what there is")
    test.equal(one.lease(file, SET, WRITE, A), "EPERM", "none to write beside a reader's")
    told(test, two, 1, "whose lease is in the way is told")
    test.equal(two.recalls[0][1], NONE, "nothing may stay")
    test.equal(two.lease(other, UNLOCK, READ, B), READ, "it is given back")
    test.equal(two.lease(other, UNLOCK, READ, B), READ, "twice does no harm")
    test.equal(one.lease(file, SET, READ, bytes(16)), "EINVAL", "an id is needed")
    test.equal(one.lease(file, SET, 3, A), "EPERM", "there are two kinds")


def changes_wait(test, one, two):
    for name in ("truncate", "unlink"):
        path = "/" + name
        file = one.make(path)
        before = len(one.recalls)
        test.equal(one.lease(file, SET, READ, A), READ, "a lease to read")
        test.equal(two.under(B, "stat", two.fs, path, byref(glfs.Stat())), 0, "looking is free")
        deed = Deed(two.under, B, name, two.fs, path, *([1] if name == "truncate" else []))
        told(test, one, before + 1, "the holder is told")
        test.check(deed.waits(), name + " waits")
        test.equal(one.lease(file, SET, READ, A), "EPERM", "nothing new meanwhile")
        one.lease(file, UNLOCK, READ, A)
        test.check(deed.ends(), name + " goes on: %s" % deed.result)


def holder_goes_on(test, one, two):
    file = one.make("/own")
    test.equal(one.lease(file, SET, WRITE, A), WRITE, "a lease to write")
    deeds = [Deed(one.under, A, "truncate", one.fs, "/own", 1),
             Deed(one.under, None, "truncate", one.fs, "/own", 2),
             Deed(two.under, A, "truncate", two.fs, "/own", 3)]
    test.check(all(deed.ends() for deed in deeds), "a holder is known by id, or by its client")
    one.lease(file, UNLOCK, WRITE, A)


def late_is_revoked(test, _, two):
    one = Client(two.api)
    file = one.make("/late")
    test.equal(one.lease(file, SET, READ, A), READ, "a lease to read")
    deed = Deed(two.under, B, "truncate", two.fs, "/late", 1)
    test.check(deed.ends(), "who waits is served")
    test.check(deed.seconds > TIMEOUT_S / 2, "after the holder's time: %.1f s" % deed.seconds)
    test.equal(one.lease(file, GET, NONE, A), NONE, "the lease is gone")


# ---------------------------------------------------------------- of ours

def files_tell(test, one, two):
    """By the function that glfs_lease was given."""
    one.make("/file")
    fd = one.under(A, "open", one.fs, "/file", os.O_RDWR)
    test.equal(one.lease(fd, SET, READ, A, True), "EPERM", "who writes reads nothing that stays")
    test.equal(one.lease(fd, SET, WRITE, A, True), WRITE, "under the id that it was opened with")
    test.equal(two.under(B, "open", two.fs, "/file", os.O_RDONLY | os.O_NONBLOCK), "EAGAIN",
               "who must not wait")
    test.check(harness.wait_for(lambda: one.by_file, WAIT_S)[0], "the function is called")
    test.equal(one.by_file, [A], "once, with the id")
    deed = Deed(two.under, B, "truncate", two.fs, "/file", 1)
    test.check(deed.ends(), "and gives the lease back")
    test.timed(deed.seconds < TIMEOUT_S, "before the recall times out")
    read_only = one.under(None, "open", one.fs, "/file", os.O_RDONLY)
    test.equal(one.lease(read_only, SET, WRITE, A, True), "EINVAL", "not what it is open for")
    one.api.close(read_only)
    one.api.close(fd)


def longest_look(client):
    """Of those in the next second or two."""
    longest, due = 0, time.monotonic() + 3 * SOON_S
    while time.monotonic() < due:
        began = time.monotonic()
        client.api.stat_of(client.fs, "/")
        longest = max(longest, time.monotonic() - began)
    return longest


def mounts_wait(test, one, glusterd):
    """A mount knows nothing of leases, and need not."""
    mount = harness.Mount(test, "ours", volfile="-")
    mount.spawn(["-N", "-s", harness.ADDRESS, "--volfile-id=test", "--log-file=" + mount.log,
                 mount.dir])
    mount.await_true("mount", lambda: harness.is_mount_point(mount.dir))
    file = one.make("/mounted")
    test.equal(one.lease(file, SET, WRITE, A), WRITE, "a lease to write")
    deed = Deed(harness.errno_of, lambda: open(mount.dir + "/mounted", "rb").read())
    test.check(deed.waits(), "a mount's read waits")
    glusterd.ask("volume-set", volume="test", pairs=[["features.cache-invalidation", "on"]])
    test.timed(longest_look(one) < SOON_S, "an edit of the brick's graph does not wait for it")
    test.check(deed.waits(), "it waits on")
    one.lease(file, UNLOCK, WRITE, A)
    test.check(deed.ends(), "and goes on")
    mount.umount()


def killed_holder(test, two):
    """Its connection ends with it, and its leases soon after."""
    two.make("/killed")
    inlet, outlet = os.pipe()
    pid = os.fork()
    if pid == 0:
        child = Client(two.api)
        os.write(outlet, b"%d" % child.lease(child.object("/killed"), SET, WRITE, C))
        signal.pause()
    test.equal(os.read(inlet, 9), b"2", "another process has a lease")
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)
    deed = Deed(two.under, B, "truncate", two.fs, "/killed", 1)
    test.check(deed.ends(), "a dead holder keeps nobody waiting for long")
    test.timed(deed.seconds < 10, "%.1f s" % deed.seconds)


def brick_dies(test, one, glusterd, folder):
    """Who cannot be asked for his leases any more is told at once."""
    file = one.make("/restart")
    test.equal(one.lease(file, SET, WRITE, A), WRITE, "a lease to write")
    before, pid = len(one.recalls), glusterd.brick_pid("test", folder)
    os.kill(pid, signal.SIGKILL)
    told(test, one, before + 1, "the holder is told that the brick is gone")
    test.equal(one.lease(file, GET, NONE, A), NONE, "the next one knows nothing of it")


def switched_off(test, one, glusterd, folder):
    file = one.make("/off")
    test.equal(one.lease(file, SET, READ, A), READ, "a lease to read")
    before = len(one.recalls)
    os.kill(glusterd.brick_pid("test", folder), signal.SIGUSR1)
    found, text = harness.wait_for(lambda: dumped(glusterd), WAIT_S)
    test.check(found and "[leases]\ncount=1\n" in text, "a statedump counts it")
    glusterd.ask("volume-set", volume="test", pairs=[["features.leases", "off"]])
    told(test, one, before + 1, "the holder is told")
    test.equal(one.lease(file, SET, READ, A), "ENOSYS", "there are none any more")


def dumped(glusterd):
    for folder in ("/run/gluster", glusterd.run_dir):
        for name in os.listdir(folder) if os.path.isdir(folder) else []:
            if ".dump." in name and not name.endswith(".part"):
                return genuine.read(os.path.join(folder, name))
    return None


def story(test):
    is_ours = test.args.library == test.args.brick == "ours"
    api = glfs.Api(volumes.library(test.args.library))
    Client.closing_s = 0 if test.args.library == "ours" else SOON_S
    with test.step("a volume", limit=180):
        folder, glusterd = volumes.start(test, test.args.brick, "test")
        options = [["features.leases", "on"], ["features.lease-lock-recall-timeout", str(TIMEOUT_S)]]
        if glusterd:
            before = Client(api)
            test.equal(before.lease(before.make("/none"), SET, READ, A), "ENOSYS", "off by default")
            glusterd.ask("volume-set", volume="test", pairs=options)
        for pair in [] if glusterd else options:
            genuine.gluster(test, "volume", "set", "test", *pair)
        if not glusterd:                                # it reads them when it starts
            genuine.gluster(test, "volume", "stop", "test")
            genuine.gluster(test, "volume", "start", "test")
        one, two = Client(api), Client(api)
    for part in (rules, changes_wait, holder_goes_on, late_is_revoked):
        with test.step(part.__name__, limit=120):
            part(test, one, two)
    if not is_ours:
        return
    with test.step("files_tell", limit=60):
        files_tell(test, one, two)
    with test.step("mounts_wait", limit=60):
        mounts_wait(test, one, glusterd)
    with test.step("killed_holder", limit=60):
        killed_holder(test, two)
    with test.step("brick_dies", limit=60):
        brick_dies(test, one, glusterd, folder)
    with test.step("switched_off", limit=60):
        switched_off(test, one, glusterd, folder)
        for client in (one, two):
            api.fini(client.fs)


def add_arguments(parser):
    parser.add_argument("--library", choices=harness.KINDS, default="ours")


harness.main(story, __doc__, add_arguments)
