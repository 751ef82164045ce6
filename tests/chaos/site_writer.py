# SPDX-License-Identifier: LGPL-2.1-or-later
"""An application that works on every volume of administrator.py while its steps run. It takes turns
on the volume's own mount and on that of a client of another kind."""
import contextlib
import errno
import fcntl
import mmap
import os
import pathlib
import threading
import traceback

FOLDER = "live"
NOBODY = 65534
TURN_PAUSE_S, NAMES_EVERY = 0.25, 7
NO_SPACE = (errno.ENOSPC, errno.EDQUOT)
# GlusterFS's client may report these errors, each only if its log of the step has the cause: it
# cannot repeat a change after the bricks have changed, can then fail to reopen a file, and calls a
# full dispersed brick EIO.
GLUSTERFS_CAUSES = {errno.ENOTCONN: b"switched to graph", errno.EBADF: b"failing fop with EBADF",
                    errno.EIO: b"errno=28"}
CLIENTS = ("squashed", "subdirectory", "glusterfs")


class Work:
    """`possible` has the values that the counter may have. It is empty after a restore."""

    def __init__(self, pool, volume, client):
        self.client, self.lock = client, threading.Lock()
        self.turns, self.possible, self.is_paused = 0, set(), False
        self.doubtful, self.log_offset = [], 0
        self.own, self.page = volume.path(FOLDER), mmap.mmap(-1, mmap.PAGESIZE)
        self.mount = pool.mount(volume.name, "genuine" if client == "glusterfs" else "ours",
                                args=["--subdir-mount=/" + FOLDER] * (client == "subdirectory"))
        self.other = pathlib.Path(self.mount.dir, "" if client == "subdirectory" else FOLDER)

    @staticmethod
    def prepare(volume):
        volume.path(FOLDER).mkdir()
        volume.path(FOLDER + "/counter").write_text("0" * mmap.PAGESIZE)
        for name in FOLDER, FOLDER + "/counter":
            os.chown(volume.path(name), NOBODY, NOBODY)

    def pause(self):
        with self.lock:
            self.is_paused = True
        self.mount.umount()

    def resume(self):
        self.mount.mount()
        self.possible, self.is_paused = set(), False

    def count(self, folder):
        """Direct, because GlusterFS's client serves old data from its caches despite the lock."""
        fd = os.open(folder / "counter", os.O_RDWR | os.O_DIRECT)
        try:
            fcntl.lockf(fd, fcntl.LOCK_EX)
            os.preadv(fd, [self.page], 0)
            value = int(self.page[:8])
            assert not self.possible or value in self.possible, f"{value} in {self.possible}"
            self.possible = {value, value + 1}
            self.page[:8] = b"%08d" % (value + 1)
            os.pwrite(fd, self.page, 0)
            os.fsync(fd)
            self.possible = {value + 1}
        finally:
            os.close(fd)

    def use_names(self):
        """Through the other client. What a lack of space has left behind stays."""
        name = os.urandom(4).hex()
        new, renamed = self.other / name, self.other / (name + ".done")
        new.mkdir()
        (new / "file").write_text(name)
        new.rename(renamed)
        assert (self.own / renamed.name / "file").read_text() == name, "the other mount's file"
        (renamed / "file").unlink()
        renamed.rmdir()

    def turn(self):
        self.turns += 1
        folder = self.other if self.turns % 2 else self.own
        try:
            self.count(folder)
            if self.turns % NAMES_EVERY == 1:
                folder = self.other
                self.use_names()
        except OSError as error:
            if self.client == "glusterfs" and folder is self.other and \
                    error.errno in GLUSTERFS_CAUSES:
                self.doubtful.append((error.errno, traceback.format_exc()))
            elif error.errno not in NO_SPACE:
                raise

    def unexplained(self):
        """The errors of GlusterFS's client since the last call that its log does not explain."""
        log = pathlib.Path(self.mount.log).read_bytes()
        news, self.log_offset = log[self.log_offset:], len(log)
        doubtful, self.doubtful = self.doubtful, []
        return [text for number, text in doubtful if GLUSTERFS_CAUSES[number] not in news]


@contextlib.contextmanager
def running(site):
    """Every volume gets at least two turns. Only a lack of space may make one of ours fail."""
    must_stop, failures = threading.Event(), []

    def turns():
        for volume in list(site.volumes.values()):
            if not (work := volume.work):
                continue
            with work.lock:
                try:
                    if not work.is_paused:
                        work.turn()
                except (OSError, AssertionError, ValueError):
                    failures.append(f"{volume.name}, {work.client}: {traceback.format_exc()}")

    def run():
        while not must_stop.wait(TURN_PAUSE_S) and not failures:
            turns()
        turns()
        turns()

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    try:
        yield
    finally:
        must_stop.set()
    thread.join()
    for volume in site.volumes.values():
        failures += volume.work.unexplained() if volume.work else []
    site.test.check(not failures, "the running application has no error\n" + "".join(failures))
