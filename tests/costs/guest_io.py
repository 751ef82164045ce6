#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What one request of a guest costs on the guide's volume for virtual machines, with all defaults.

The client runs on the first server, and the second server's brick is counted. Each count must stay
within its budget in guest_io.tsv. With --instructions both run under callgrind and without
io_uring. Otherwise their system calls, sleeps and hand-offs are counted."""
import contextlib
import csv
import mmap
import os
import pathlib
import random
import shutil
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.join(HERE, "..", name) for name in ("lib", "vhost")]
import back_end
import cluster
import counters
import front_end
import harness
import nfs
import selection

LIMIT_S = 600
BLOCK, MIB = 4096, 1 << 20
FILLED_BYTES, THIN_BYTES, LATER_BLOCK = 16 * MIB, 64 * MIB, 64 << 30
OPERATIONS = ("write", "read", "flush")
WARM_UP, REQUESTS, ROUNDS = 150, 200, 3


class Program:
    """tests/tools/guest_io.c"""

    def __init__(self, setup, argv, start=0, size=FILLED_BYTES):
        self.test, self.where = setup.test, f"{start} {size // BLOCK}"
        self.process = setup.cleanup.enter_context(
            subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
        self.test.require(self.process.stdout.readline(), "the program opens the image")

    def run(self, operation, count):
        self.process.stdin.write(f"{operation} {count} {self.where}\n".encode())
        self.test.require(self.process.stdout.readline(), f"each {operation} succeeds")


class Driver:
    """A client in Python. `write` takes an offset and data; each returns whether it has worked."""

    def __init__(self, read, write, flush):
        self.read, self.write, self.flush = read, write, flush

    def run(self, operation, count):
        for _ in range(count):
            offset = random.randrange(FILLED_BYTES // BLOCK) * BLOCK
            if operation == "read":
                has_worked = self.read(offset)
            else:
                has_worked = self.write(offset, random.randbytes(BLOCK))
            if not has_worked or (operation == "flush" and not self.flush()):
                raise harness.Failed(f"a {operation} has failed")


class Setup:
    """Each method that FRONTENDS names returns the client's pid and an application."""

    def __init__(self, test):
        self.test, self.cleanup = test, contextlib.ExitStack()
        self.tool, self.vhost = test.tool("guest-io"), back_end.program(test)
        self.callgrind = counters.Callgrind(test) if test.args.instructions else None
        self.wrapper = self.callgrind.prefix if self.callgrind else []
        if self.callgrind:
            self.callgrind.wrap_daemons("s2:*/b2*|s1:*nfs*|s1:*/mount-*")
        self.pool = cluster.Cluster(test)
        self.host = self.pool[0]
        back_end.install_groups(self.pool)
        disk = self.make_disk()
        self.volume = self.pool.create("v", "replica 3", {"group": "virt"}, [
            cluster.Brick(self.pool[index], f"{disk}/b{index + 1}") for index in range(3)])
        self.make_images()
        self.brick, = self.volume.bricks[1].pids()

    def make_disk(self):
        """A brick's counts depend on its file system."""
        image, disk = self.test.fresh_dir("image") + "/image", self.test.fresh_dir("disk")
        self.test.run(["truncate", "-s", "2G", image])
        self.test.run(["mkfs." + self.test.args.file_system, "-q", image])
        self.test.run(["mount", "-o", "loop", image, disk])
        return disk

    def make_images(self):
        mount, data = self.pool.mount("v"), mmap.mmap(-1, FILLED_BYTES)
        self.test.await_true(lambda: harness.bricks_connected(mount.dir) == 3, "all bricks are up")
        data.write(random.randbytes(FILLED_BYTES))
        for name, offset in (("full", 0), ("thin", LATER_BLOCK + THIN_BYTES)):
            fd = os.open(f"{mount.dir}/{name}", os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
            os.pwrite(fd, data, offset)
            os.fsync(fd)
            os.close(fd)
        mount.umount()

    def mount(self, name="full", *where):
        mount = self.pool.mount("v", on=self.host)
        self.cleanup.callback(mount.umount)
        self.test.await_true(lambda: harness.bricks_connected(mount.dir) == 3, "all bricks are up")
        return mount.pid, Program(self, [self.tool, f"{mount.dir}/{name}"], *where)

    def thin_mount(self):
        """Most writes fill a hole, in a block of the image other than its first."""
        return self.mount("thin", LATER_BLOCK, THIN_BYTES)

    def libgfapi(self):
        program = Program(self, [*self.host.prefix, *self.wrapper, self.tool, "full", "v", "s1"])
        return program.process.pid, program

    def vhost_user(self):
        daemon = back_end.BackEnd(self.host, "gluster://s1/v/full")
        daemon.argv = [*self.host.prefix[1:], *self.wrapper,
                       *daemon.argv[daemon.argv.index(self.vhost):]]
        self.cleanup.callback(daemon.stop)
        guest = self.cleanup.enter_context(daemon.start().guest())
        return daemon.pid, Driver(lambda offset: guest.read(offset, BLOCK),
                                  lambda *write: guest.write(*write) == front_end.OK,
                                  lambda: guest.flush() == front_end.OK)

    def nfs(self):
        """A write is unstable, and a flush commits it."""
        self.host.gluster("volume", "set", "v", "nfs.disable", "off")
        self.test.await_true(lambda: nfs.server_pid(self.host), "the NFS server")
        client = nfs.Client("s1")
        file = client.lookup(nfs.mount("s1", "/v"), "full")
        return nfs.server_pid(self.host), Driver(
            lambda offset: len(client.read(file, offset, BLOCK)[0]) == BLOCK,
            lambda offset, data: client.write(file, data, offset), lambda: client.commit(file))


FRONTENDS = {"mount": Setup.mount, "mount, thin": Setup.thin_mount, "libgfapi": Setup.libgfapi,
             "vhost-user": Setup.vhost_user, "nfs": Setup.nfs}


def measure(setup, application, operation, pids, name):
    """Yields (process, count's name, value). The lowest round has the least work of timers."""
    application.run(operation, WARM_UP)
    for counter in [setup.callgrind] if setup.callgrind else [counters.Sleeps(), counters.Calls()]:
        rounds = [counter.count(pids.values(), lambda: application.run(operation, REQUESTS))
                  for _ in range(ROUNDS)]
        for process, pid in pids.items():
            for count in rounds[0][pid]:
                yield process, count, min(each[pid][count] for each in rounds) / REQUESTS
            if setup.test.args.profiles:
                shutil.copy(counter.last_dump(pid),
                            f"{setup.test.args.profiles}/{name}.{operation}.{process}")


def story(test):
    with pathlib.Path(HERE, "guest_io.tsv").open(encoding="utf-8") as file:
        budgets = {(row["frontend"], row["operation"], row["process"]): row
                   for row in csv.DictReader(file, delimiter="\t")}
    setup = Setup(test)
    for name, start in FRONTENDS.items():
        operations = [one for one in OPERATIONS if test.args.only.takes(f"{name}/{one}")]
        if not operations:
            continue
        with test.step(name, LIMIT_S), setup.cleanup:
            client, application = start(setup)
            pids = {"client": client, "brick": setup.brick}
            for operation in operations:
                for process, count, value in measure(setup, application, operation, pids, name):
                    budget = float(budgets[name, operation, process][count])
                    print(f"  {name}, {operation}, {process}: {value:.2f} {count} of {budget:g}")
                    test.check(value <= budget, f"{operation}: the {process} has {value:.2f} "
                                                f"{count}, and a budget of {budget:g}")


def add_arguments(parser):
    selection.add_argument(parser)
    parser.add_argument("--instructions", action="store_true")
    parser.add_argument("--file-system", default="ext4", help="the budgets are for ext4")
    parser.add_argument("--profiles", metavar="DIR", help="keeps callgrind's last round there")


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments, leases=True)
