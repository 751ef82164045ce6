# SPDX-License-Identifier: LGPL-2.1-or-later
"""The access methods that are measured, and how programs run on them."""
import contextlib
import dataclasses
import json
import os
import re
import signal
import subprocess
import tempfile
from typing import Any, Iterator

FioOptions = dict[str, object]


class BenchError(Exception):
    """A failure that is reported to the user without a traceback."""


@dataclasses.dataclass(frozen=True)
class VolumePath:
    host: str
    volume: str
    path: str


@dataclasses.dataclass
class Target:
    """A scratch directory. With `remote`, fio reaches it through libgfapi instead of a mount."""
    name: str
    directory: str
    helpers: str                        # the directory of the preload libraries
    remote: VolumePath | None = None
    env: dict[str, str] = dataclasses.field(default_factory=dict)
    preload: tuple[str, ...] = ()
    other: str = ""                     # the same directory through a second mount

    def through_gfapi(self, name: str, **env: str) -> "Target":
        return Target(name, self.directory, self.helpers, locate(self.directory), env)

    def through_libnfs(self, name: str) -> "Target":
        return dataclasses.replace(self.through_gfapi(name), preload=("nfs-preload.so",))

    def run(self, argv: list[str], **env: str) -> str:
        """Returns the standard output of a program that runs in the scratch directory."""
        with subprocess.Popen(argv, cwd=self.directory, env={**os.environ, **self.env, **env},
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True, errors="replace",
                              start_new_session=True) as process:
            try:
                output, errors = process.communicate()
            except KeyboardInterrupt:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                process.wait()
                raise
        if process.returncode != 0:
            raise BenchError(f"{argv[0]} failed: {(errors or output).strip()[-300:]}")
        return output

    def fio_engine(self, file: str, is_async: bool) -> FioOptions:
        if not self.remote:
            return {"ioengine": "libaio" if is_async else "psync", "filename": file}
        return {"ioengine": "gfapi_async" if is_async else "gfapi", "volume": self.remote.volume,
                "brick": self.remote.host,
                "filename": os.path.join(self.remote.path, file).replace(":", r"\:")}

    def fio(self, *jobs: FioOptions) -> list[dict[str, Any]]:
        """Runs the jobs and returns fio's report of each."""
        argv = ["fio", "--output-format=json", "--thread", "--norandommap", "--invalidate=0",
                "--fallocate=none", "--iomem=mmaphuge", "--disk_util=0"]
        for job in jobs:
            options = {**job, **self.fio_engine(str(job["filename"]), "iodepth" in job)}
            argv += ["--name=job", *(f"--{key}={value}" for key, value in options.items())]
        libraries = (os.path.join(self.helpers, name) for name in (*self.preload, "fio-preload.so"))
        output = self.run(argv, LD_PRELOAD=":".join(libraries))
        # Warnings may precede the report.
        return json.JSONDecoder().raw_decode(output[output.index("{"):])[0]["jobs"]


@contextlib.contextmanager
def scratch(name: str, parent: str, helpers: str) -> Iterator[Target]:
    """Creates a directory in `parent`, and removes it afterwards."""
    with tempfile.TemporaryDirectory(prefix="gluster-bench-", dir=parent) as directory:
        yield Target(name, os.path.realpath(directory), helpers)


def locate(directory: str) -> VolumePath:
    """Finds the server, volume and path of a directory on a FUSE mount."""
    listing = subprocess.run(["findmnt", "-Jv", "-o", "SOURCE,TARGET,FSTYPE,FSROOT", "-T",
                              directory], capture_output=True, check=True)
    mount = json.loads(os.fsdecode(listing.stdout))["filesystems"][-1]
    source = re.fullmatch(r"([^/]+):/?([^/:]+)(.*)", mount["source"])
    if mount["fstype"] != "fuse.glusterfs" or not source:
        raise BenchError(f"{mount['target']} is not a volume mounted from a server")
    path = f"{source[3]}/{mount['fsroot']}/{os.path.relpath(directory, mount['target'])}"
    return VolumePath(source[1].split(",")[0].strip("[]"), source[2],
                      os.path.normpath(path).lstrip("/"))
