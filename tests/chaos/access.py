# SPDX-License-Identifier: LGPL-2.1-or-later
"""The ways into a volume, behind one interface. Paths are relative to the volume's root, and
failures are OSErrors. `lacks` names what a protocol cannot do. A new frontend is a row in KINDS."""
import contextlib
import ctypes
import errno
import fcntl
import os
import threading

import glfs
import history
import management
import nfs
import oncrpc
import volumes

XATTR_MAX = 4096
NFS3ERR_DQUOT = 69


class Access:
    lacks = ()
    can_map = False

    @contextlib.contextmanager
    def opened(self, path, flags=os.O_RDWR):
        file = self.open(path, flags)
        try:
            yield file
        finally:
            self.close(file)


class Fuse(Access):
    can_map = True

    def __init__(self, mount_point):
        os.chdir(mount_point)

    pread, pwrite, append, fsync, close = map(
        staticmethod, (os.pread, os.pwrite, os.write, os.fsync, os.close))
    rename, link, unlink, mkdir, rmdir, list = map(
        staticmethod, (os.rename, os.link, os.unlink, os.mkdir, os.rmdir, os.listdir))
    truncate, getxattr, setxattr = map(staticmethod, (os.ftruncate, os.getxattr, os.setxattr))

    def open(self, path, flags):
        return os.open(path, flags, 0o644)

    def size(self, file):
        return os.fstat(file).st_size

    def lock(self, file, waits):
        fcntl.lockf(file, fcntl.LOCK_EX | (0 if waits else fcntl.LOCK_NB))

    def sync_directory(self, path):
        with self.opened(path, os.O_RDONLY) as directory:
            os.fsync(directory)


class Gfapi(Access):
    def __init__(self, volume, log, *servers):
        self.api = glfs.Api(volumes.library("ours"))
        self.fs = self.api.new(volume)
        self.api.set_logging(self.fs, log, 7)
        for server in servers:
            self.api.set_volfile_server(self.fs, "tcp", server, 0)
        self.api.init(self.fs)

    def open(self, path, flags):
        if flags & os.O_CREAT:
            return self.api.creat(self.fs, path, flags, 0o644)
        return self.api.open(self.fs, path, flags)

    def close(self, file):
        self.api.close(file)

    def pread(self, file, count, offset):
        return self.api.get(file, count, offset)

    def pwrite(self, file, data, offset):
        self.api.pwrite(file, data, len(data), offset, 0, None, None)

    def append(self, file, data):
        self.api.put(file, data)

    def fsync(self, file):
        self.api.fsync(file, None, None)

    def truncate(self, file, size):
        self.api.ftruncate(file, size, None, None)

    def size(self, file):
        status = glfs.Stat()
        self.api.fstat(file, ctypes.byref(status))
        return status.size

    def lock(self, file, waits):
        self.api.posix_lock(file, fcntl.F_SETLKW if waits else fcntl.F_SETLK,
                            ctypes.byref(glfs.Flock(type=fcntl.F_WRLCK)))

    def getxattr(self, path, name):
        value = ctypes.create_string_buffer(XATTR_MAX)
        size = self.api.getxattr(self.fs, path, name, value, XATTR_MAX)
        return value.raw[:size]

    def setxattr(self, path, name, value):
        self.api.setxattr(self.fs, path, name, value, len(value), 0)

    def rename(self, old, new):
        self.api.rename(self.fs, old, new)

    def link(self, old, new):
        self.api.link(self.fs, old, new)

    def unlink(self, path):
        self.api.unlink(self.fs, path)

    def mkdir(self, path):
        self.api.mkdir(self.fs, path, 0o755)

    def rmdir(self, path):
        self.api.rmdir(self.fs, path)

    @contextlib.contextmanager
    def opened_directory(self, path):
        directory = self.api.opendir(self.fs, path)
        try:
            yield directory
        finally:
            self.api.closedir(directory)

    def list(self, path):
        with self.opened_directory(path) as directory:
            return [name for name, _ in self.api.names(directory) if name not in (".", "..")]

    def sync_directory(self, path):
        with self.opened_directory(path) as directory:
            self.fsync(directory)


class NfsFile:
    def __init__(self, handle, opener):
        self.handle, self.opener, self.verifiers = handle, opener, set()


class Nfs(Access):
    """Like a soft mount without caches. A thread whose server does not answer tries the next."""
    lacks = ("append", "lock", "xattr")     # NLM cannot tell a client that it has lost its lock
    TIMEOUT_S = 12
    ERRNOS = {nfs.NOENT: errno.ENOENT, nfs.EXIST: errno.EEXIST, nfs.NOTEMPTY: errno.ENOTEMPTY,
              nfs.STALE: errno.ESTALE, nfs.JUKEBOX: errno.EAGAIN, NFS3ERR_DQUOT: errno.EDQUOT}

    def __init__(self, volume, *servers):
        oncrpc.LIMIT_S = self.TIMEOUT_S
        self.volume, self.servers, self.root = volume, servers, None
        self.thread = threading.local()

    @contextlib.contextmanager
    def connection(self):
        state = vars(self.thread)
        try:
            if "client" not in state:
                state["turn"] = state.get("turn", threading.get_native_id()) + 1
                server = self.servers[state["turn"] % len(self.servers)]
                self.root = self.root or self.mount(server)
                state["client"] = nfs.Client(server)
            yield state["client"]
        except nfs.Error as error:
            raise OSError(self.ERRNOS.get(error.args[0], errno.EIO), "NFS error") from error
        except (OSError, management.Refused, oncrpc.Rejected) as error:
            if "client" in state:
                state.pop("client").sock.close()
            raise history.Unanswered(errno.ETIMEDOUT, "no reply") from error

    def mount(self, server):
        try:
            return nfs.mount(server, "/" + self.volume)
        except nfs.Error as error:
            raise OSError(errno.EIO, "not exported yet") from error

    def resolve(self, client, path):
        handle = self.root
        for name in filter(None, path.split("/")):
            handle = client.lookup(handle, name)
        return handle

    def entry(self, client, path):
        parent, name = os.path.split(path)
        return self.resolve(client, parent), name

    def open(self, path, flags):
        with self.connection() as client:
            if flags & os.O_CREAT:
                return NfsFile(client.create(*self.entry(client, path)), vars(self.thread))
            return NfsFile(self.resolve(client, path), vars(self.thread))

    def close(self, file):
        pass

    def pread(self, file, count, offset):
        with self.connection() as client:
            return client.read(file.handle, offset, count)[0]

    def follow(self, opener):
        """Uses that thread's server, because a commit covers no writes to another."""
        state = vars(self.thread)
        if state is opener or ("client" in state and state["turn"] == opener["turn"]):
            return
        if "client" in state:
            state.pop("client").sock.close()
        state["turn"] = opener["turn"] - 1

    def pwrite(self, file, data, offset):
        self.follow(file.opener)
        with self.connection() as client:
            file.verifiers.add(client.write(file.handle, data, offset))

    def fsync(self, file):
        with self.connection() as client:
            verifier = client.commit(file.handle)
        if file.verifiers - {verifier}:
            raise OSError(errno.EIO, "the server asks for the writes again")

    def truncate(self, file, size):
        with self.connection() as client:
            client.set(file.handle, size=size)

    def size(self, file):
        with self.connection() as client:
            return client.stat(file.handle).size

    def rename(self, old, new):
        with self.connection() as client:
            client.run(nfs.RENAME, self.entry(client, old), self.entry(client, new))

    def link(self, old, new):
        with self.connection() as client:
            client.run(nfs.LINK, self.resolve(client, old), self.entry(client, new))

    def unlink(self, path):
        with self.connection() as client:
            client.run(nfs.REMOVE, self.entry(client, path))

    def mkdir(self, path):
        with self.connection() as client:
            client.mkdir(*self.entry(client, path))

    def rmdir(self, path):
        with self.connection() as client:
            client.run(nfs.RMDIR, self.entry(client, path))

    def list(self, path):
        with self.connection() as client:
            entries = client.list(self.resolve(client, path), size=32768, is_plus=False)
        return [entry.name for entry in entries if entry.name not in (".", "..")]

    def sync_directory(self, path):
        """RFC 1813 makes changes of names stable before the reply."""


class FuseWithoutLocks(Fuse):
    """A planted fault."""

    def lock(self, file, waits):
        pass


KINDS = {"fuse": Fuse, "gfapi": Gfapi, "nfs": Nfs, "fuse-without-locks": FuseWithoutLocks}
