# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the lease tests share: a fresh one-brick volume for each case, and clients on its host."""
import contextlib
import json
import os
import re
import signal
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))
import cluster      # noqa: E402
import harness      # noqa: E402
import selection
import volumes      # noqa: E402

LIMIT_S = 60
FILE_BYTES = 1 << 20
USES_FOR_A_LEASE = 8


class Holder:
    """holder.py on the server. A call that fails returns the negative errno."""

    def __init__(self, volume, uid, subdir):
        self.volume = volume
        self.process = subprocess.Popen(
            [*volume.server.prefix, sys.executable, HERE + "/holder.py", volumes.library("ours"),
             volume.name + subdir, volume.server.address, str(uid)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.pid = self.process.pid

    def send(self, *call):
        print(json.dumps(call), file=self.process.stdin, flush=True)

    def receive(self):
        return json.loads(self.process.stdout.readline())

    def call(self, *call):
        self.send(*call)
        return self.receive()

    def use(self):
        """Uses the open file often enough for a lease. Returns its leased descriptors."""
        for _ in range(USES_FOR_A_LEASE):
            self.call("read", 4096)
        return self.descriptors()

    def descriptors(self):
        return self.call("descriptors", os.stat(self.volume.backing).st_ino)

    def lease(self, flags=os.O_RDWR):
        self.volume.test.equal(self.call("open", "f", flags), None, "the open")
        self.volume.expect(self.use, "the client gets a lease")
        return self

    def end(self):
        if self.process.poll() is None:
            self.process.stdin.close()
            self.volume.test.equal(self.process.wait(LIMIT_S), 0, "the client's exit status")


class Volume:
    """Has the file "f" of FILE_BYTES dots; `backing` is that file on `brick`. `remote` is
    a mount over TCP."""

    def __init__(self, pool, name, volume_type, bricks=None):
        self.pool, self.test, self.server, self.name = pool, pool.test, pool[0], name
        self.cleanup = contextlib.ExitStack()
        self.bricks = pool.create(name, volume_type, bricks=bricks).bricks
        self.remote = self.mount(on=pool.client)
        harness.write_text(self.remote.dir + "/f", "." * FILE_BYTES)
        self.brick = next(one for one in self.bricks if os.path.exists(one.dir + "/f"))
        self.backing = self.brick.dir + "/f"

    def mount(self, kind="ours", on=None, args=("--attribute-timeout=0",)):
        mount = self.pool.mount(self.name, kind, on or self.server, args)
        self.cleanup.callback(mount.umount)
        return mount

    def open(self, mount, flags):
        return self.cleanup.enter_context(open(os.open(mount.dir + "/f", flags), "r+b", 0))

    def holder(self, uid=0, subdir=""):
        holder = Holder(self, uid, subdir)
        self.cleanup.callback(holder.end)
        return holder

    def command(self, verb, *words, ok=(0,)):
        return self.server.try_gluster("volume", verb, self.name, *words, ok=ok).text

    def brick_pid(self):
        return self.server.pids(self.brick.dir)[0]

    def restart_brick(self):
        self.brick.kill()
        self.command("start", "force")

    def leases(self):
        """The leases in the bricks' statedumps, each as a dict."""
        self.command("statedump")
        found = []
        for entry in os.scandir(self.server.run_dir + "/gluster"):
            if ".dump." in entry.name:
                found += re.findall(r"^direct-lease\[\d+\]=(.*)", read(entry.path), re.M)
                os.unlink(entry.path)
        return [dict(pair.split("=") for pair in line.split(", ")) for line in found]

    def expect(self, is_true, message):
        self.test.await_true(is_true, message, LIMIT_S)


def read(path, count=-1):
    with open(path, encoding="utf-8") as file:
        return file.read(count)


@contextlib.contextmanager
def stopped(pid):
    def has_stopped():
        return all("\nState:\tT" in read(task.path + "/status")
                   for task in os.scandir(f"/proc/{pid}/task")
                   if not read(task.path + "/comm").startswith("iou-"))

    os.kill(pid, signal.SIGSTOP)
    try:
        harness.wait_for(has_stopped, LIMIT_S)
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def needs_passthrough(case):
    case.needs_passthrough = True
    return case


def on_volume(volume_type):
    def decorate(case):
        case.volume_type = volume_type
        return case
    return decorate


def kernel_has_passthrough():
    return " fuse_passthrough_open" in read("/proc/kallsyms")


def main(cases, description):
    def story(test):
        pool = cluster.Cluster(test, servers=1)
        has_passthrough = kernel_has_passthrough()
        wanted = [one for one in cases if test.args.only.takes(one.__name__)]
        for number, case in enumerate(wanted):
            if hasattr(case, "needs_passthrough") and not has_passthrough:
                test.skip(case.__name__ + ": this kernel has no FUSE passthrough")
                continue
            with test.step(case.__name__, limit=5 * LIMIT_S):
                volume = Volume(pool, f"v{number}", getattr(case, "volume_type", "distribute 1"))
                with volume.cleanup:
                    case(test, volume)
                volume.command("stop", "force")

    harness.main(story, description, selection.add_argument, leases=True)
