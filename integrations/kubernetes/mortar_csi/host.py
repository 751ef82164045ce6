# SPDX-License-Identifier: LGPL-2.1-or-later
"""Mounts on this host or, from a container, on the node. Whatever could wait for the servers runs
in a child process with a time limit."""
import concurrent.futures
import contextlib
import dataclasses
import os
import pathlib
import re
import signal
import socket
import subprocess
import tempfile
from collections.abc import Sequence

from .rpc import Code, Error

GLUSTERD_PORT = 24007
CONNECT_LIMIT_S = 3
COMMAND_LIMIT_S = 10
MOUNT_LIMIT_S = 20
# In a scope of its own, a client survives the driver's container, and at shutdown it ends after
# the pods and before the network.
SCOPE = ["systemd-run", "--scope", "--quiet", "--collect", "--property=Before=remote-fs.target",
         "--property=Before=kubepods.slice", "--property=After=network.target"]
SERVER = re.compile(r"[a-zA-Z0-9:][\w.:-]*", re.ASCII)
VOLUME = re.compile(r"\w[\w-]*", re.ASCII)


@dataclasses.dataclass(frozen=True)
class Source:
    """`path` begins with the name of the volume."""
    servers: Sequence[str]
    path: str

    @staticmethod
    def parse(servers: str, volume: str, directory: str = "") -> "Source":
        names = [name.strip() for name in servers.split(",")]
        if not all(map(SERVER.fullmatch, names)) or not VOLUME.fullmatch(volume):
            raise Error(Code.INVALID_ARGUMENT, f"invalid servers {servers!r} or volume {volume!r}")
        parts = [part for part in directory.split("/") if part not in ("", ".")]
        if ".." in parts or not directory.isprintable():
            raise Error(Code.INVALID_ARGUMENT, f"invalid path {directory!r}")
        return Source(names, "/".join([volume, *parts]))


@dataclasses.dataclass(frozen=True)
class Mount:
    """`source` is a Source's path, or None for another file system."""
    device: str
    path: str
    flags: Sequence[str]
    source: str | None


def run(argv: Sequence[str], limit_s: int | None) -> tuple[int, str]:
    """Returns the status and the output. timeout(1) kills itself too, so not even a command that
    is stuck in the kernel holds up the caller. A command without a limit ends with the driver."""
    guard = ["timeout", "-s", "KILL", str(limit_s)] if limit_s else ["setpriv", "--pdeathsig=KILL"]
    with tempfile.TemporaryFile() as output:
        status = subprocess.run(
            [*guard, *argv], stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False,
            env={**os.environ, "LC_ALL": "C", "MORTAR_TIMEOUT_MAX": str(MOUNT_LIMIT_S - 5)}
        ).returncode
        if limit_s and status == -signal.SIGKILL:
            return status, f"no answer within {limit_s} s"
        output.seek(0)
        return status, output.read(8192).decode(errors="replace").removesuffix("\n")


def failure(text: str) -> Error:
    """The error for a command that printed this."""
    if re.search("No space left|quota exceeded", text):
        return Error(Code.RESOURCE_EXHAUSTED, text)
    if re.search("no answer|not connected|connection abort|be reached|not running", text):
        return Error(Code.UNAVAILABLE, text)
    return Error(Code.INTERNAL, text)


def live_server_first(servers: Sequence[str]) -> list[str]:
    """The client would wait 10 s for each server that is switched off."""
    def connect(server: str) -> str:
        socket.create_connection((server, GLUSTERD_PORT), CONNECT_LIMIT_S).close()
        return server

    threads = concurrent.futures.ThreadPoolExecutor(len(servers))
    attempts = [threads.submit(connect, server) for server in servers]
    threads.shutdown(wait=False)
    for attempt in concurrent.futures.as_completed(attempts):
        if not attempt.exception():
            return sorted(servers, key=lambda server: server != attempt.result())
    raise Error(Code.UNAVAILABLE, "no server answers: " + ", ".join(servers))


def unescape(field: str) -> str:
    return re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), field)


def client_is_running(path: str) -> bool:
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if ((process / "comm").read_bytes() == b"glusterfs\n"
                    and os.fsencode(path) in (process / "cmdline").read_bytes().split(b"\0")):
                return True
    return False


class Host:
    """With `pid`, commands run in the namespaces of that process."""

    def __init__(self, pid: int | None = None) -> None:
        self.prefix = ["nsenter", "--all", f"--target={pid}", "--"] if pid else []
        self.proc = pathlib.Path("/proc", str(pid or "self"))
        self.has_systemd = (self.proc / "root/run/systemd/system").is_dir()

    def run(self, *argv: str, limit_s: int | None = COMMAND_LIMIT_S) -> str:
        status, text = run([*self.prefix, *argv], limit_s)
        if status:
            raise failure(text)
        return text

    def canonical(self, path: str) -> str:
        """The path as the mount table has it. A mount there is not touched."""
        parent, name = os.path.split(path.rstrip("/"))
        if not os.path.isabs(path) or name in ("", ".", "..") or not path.isprintable():
            raise Error(Code.INVALID_ARGUMENT, f"invalid path {path!r}")
        return os.path.join(self.run("realpath", "--canonicalize-missing", parent), name)

    def mounts(self) -> list[Mount]:
        found = []
        for line in os.fsdecode((self.proc / "mountinfo").read_bytes()).split("\n")[:-1]:
            fields = line.split(" ")
            kind, source = fields[-3], unescape(fields[-2]).partition(":/")[2]
            found.append(Mount(fields[2], unescape(fields[4]), fields[5].split(","),
                               source if kind == "fuse.glusterfs" else None))
        return found

    def mount_at(self, path: str) -> Mount | None:
        return next((mount for mount in reversed(self.mounts()) if mount.path == path), None)

    def statfs(self, path: str) -> list[int]:
        """Total, free and available bytes; total and free inodes."""
        size, *counts = map(int, self.run("stat", "-f", "-c", "%S %b %f %a %c %d", path).split())
        return [size * blocks for blocks in counts[:3]] + counts[3:]

    def scope(self) -> list[str]:
        """An OOM kill must not end the scope, in which the mount recovers. Before systemd 253 it
        does not, and the property is refused."""
        if not self.has_systemd:
            return []
        status, text = run([*self.prefix, "systemctl", "show", "--property=Version"],
                           COMMAND_LIMIT_S)
        version = None if status else re.search(r"\d+", text)
        is_recent = version is not None and int(version[0]) >= 253
        return [*SCOPE, "--property=OOMPolicy=continue"] if is_recent else SCOPE

    def mount(self, source: Source, path: str, flags: Sequence[str]) -> None:
        """Does nothing if it is mounted, and replaces a mount whose client has died."""
        if mount := self.mount_at(path):
            if mount.source != source.path:
                raise Error(Code.ALREADY_EXISTS, f"something else is mounted on {path}")
            try:
                self.statfs(path)
                return
            except Error as error:
                if client_is_running(path):  # it reconnects by itself
                    raise Error(error.code, f"{source.path} is not available: {error}") from error
        servers = ",".join(f"[{name}]" if ":" in name else name
                           for name in live_server_first(source.servers))
        if mount:  # only now: without a server, the dead mount shows that the volume is staged
            self.run("umount", "--lazy", "--no-canonicalize", path)
        self.run("mkdir", "-p", path)
        status, text = run([*self.prefix, *self.scope(), "mount", "-t",
                            "glusterfs", "-o", ",".join(["_netdev", *flags]),
                            f"{servers}:/{source.path}", path], MOUNT_LIMIT_S)
        if status and "No such file or directory" in text:
            raise Error(Code.NOT_FOUND, f"{source.path} does not exist: {text}")
        if status:
            raise failure(f"cannot mount {source.path}: {text}")

    def unmount(self, path: str) -> None:
        self.run("umount", "--no-canonicalize", path)
