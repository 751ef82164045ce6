# SPDX-License-Identifier: LGPL-2.1-or-later
"""Callers with any user, groups and capabilities, on the host or in a user namespace."""
import ctypes
import dataclasses
import errno
import json
import os
import struct
import subprocess
import traceback

LIBC = ctypes.CDLL(None, use_errno=True)
CHOWN, DAC_OVERRIDE, DAC_READ_SEARCH, FOWNER, FSETID = range(5)
SYS_ADMIN, MKNOD, SETFCAP = 21, 27, 31
ALL = (CHOWN, DAC_OVERRIDE, DAC_READ_SEARCH, FOWNER, FSETID, SYS_ADMIN, MKNOD, SETFCAP)
BASE = 100000  # the host's ID of the container's root
ACCESS_ACL, DEFAULT_ACL = "system.posix_acl_access", "system.posix_acl_default"

CLONE_NEWUSER, PR_SET_KEEPCAPS, CAPABILITY_VERSION_3 = 0x10000000, 8, 0x20080522
OPEN_TREE, MOUNT_SETATTR = 428, 442
OPEN_TREE_CLONE, AT_EMPTY_PATH, MOUNT_ATTR_IDMAP = 1, 0x1000, 0x100000


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def outcome(function, *args):
    """Returns "ok" or the errno's name."""
    try:
        function(*args)
    except OSError as error:
        return errno.errorcode[error.errno]
    return "ok"


def acl(owner, group, other, mask, users=(), groups=()):
    """The xattr's value. `users` and `groups` are pairs of an ID and its permissions."""
    entries = [(1, owner, -1), *((2, bits, who) for who, bits in sorted(users)), (4, group, -1),
               *((8, bits, who) for who, bits in sorted(groups)), (16, mask, -1), (32, other, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


def kernel_maps_fuse():
    return tuple(map(int, os.uname().release.split(".")[:2])) >= (6, 13)


class Container:
    """A user namespace whose IDs begin at BASE."""

    def __init__(self):
        with subprocess.Popen(["unshare", "--user", "sh", "-c", "echo; read line"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
            holder.stdout.readline()
            for name in "uid_map", "gid_map":
                with open(f"/proc/{holder.pid}/{name}", "w") as file:
                    file.write(f"0 {BASE} 65536")
            self.fd = os.open(f"/proc/{holder.pid}/ns/user", os.O_RDONLY)

    def idmapped(self, path):
        """A descriptor of a mount of `path` in which its IDs are the container's."""
        tree = checked(LIBC.syscall(OPEN_TREE, -100, path.encode(), OPEN_TREE_CLONE | os.O_CLOEXEC))
        attributes = struct.pack("4Q", MOUNT_ATTR_IDMAP, 0, 0, self.fd)
        try:
            checked(LIBC.syscall(MOUNT_SETATTR, tree, b"", AT_EMPTY_PATH, attributes,
                                 ctypes.c_size_t(len(attributes))))
        except OSError:
            os.close(tree)
            raise
        return tree


@dataclasses.dataclass(frozen=True)
class Caller:
    uid: int
    gid: int
    groups: tuple = ()
    capabilities: tuple = ()
    container: Container = None

    def become(self):
        if self.container:
            checked(LIBC.setns(self.container.fd, CLONE_NEWUSER))
        checked(LIBC.prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0))
        os.setgroups(self.groups)
        os.setresgid(*[self.gid] * 3)
        os.setresuid(*[self.uid] * 3)
        bits = sum(1 << number for number in set(self.capabilities))
        checked(LIBC.capset(struct.pack("Ii", CAPABILITY_VERSION_3, 0),
                            struct.pack("6I", bits, bits, 0, 0, 0, 0)))

    def run(self, directory, function):
        """Calls `function` in a child process, in a directory given by path or descriptor."""
        reader, writer = os.pipe()
        if (child := os.fork()) == 0:
            try:
                os.chdir(directory)
                os.umask(0)
                self.become()
                os.write(writer, json.dumps(function()).encode())
            except BaseException:
                traceback.print_exc()
            os._exit(0)
        os.close(writer)
        with open(reader) as pipe:
            text = pipe.read()
        os.waitpid(child, 0)
        return json.loads(text)

    def attempt(self, directory, function, *args):
        return self.run(directory, lambda: outcome(function, *args))

    def shell(self, directory, script):
        """Returns the script's output. Only a root keeps its capabilities for it."""
        return self.run(directory, lambda: subprocess.run(
            ["sh", "-ec", script], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env={**os.environ, "PWD": "/proc/self/cwd"},  # a detached mount has no path
            check=False).stdout)
