#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A disk in use: while QEMU and fio write through our libgfapi, the volume's options change and its brick
dies. No request fails, and what was written is there."""
import json
import os
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import volumes
from genuine import read

WAIT_S = 60
AWAY_S = 24         # longer than calls wait by default


class Disk:
    """qemu-io on a disk that stays open."""

    def __init__(self, test):
        self.home = test.fresh_dir("disk")
        self.log = self.home + "/log"
        env = {**os.environ, **volumes.environment()}
        url = volumes.url("test", "disk")
        subprocess.run(["qemu-img", "create", "-q", "-f", "raw", url, "8M"], env=env, check=True)
        image = "json:" + json.dumps({"driver": "raw", "file": {
            "driver": "gluster", "volume": "test", "path": "disk", "logfile": self.log, "debug": 7,
            "server": [{"type": "inet", "host": harness.ADDRESS, "port": "24007"}]}})
        self.process = subprocess.Popen(["qemu-io", image], env=env, text=True, bufsize=1,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT)

    def ask(self, command):
        self.process.stdin.write(command + "\n")

    def end(self):
        return self.process.communicate("quit\n", timeout=WAIT_S)[0]

    def forget_log(self):
        os.truncate(self.log, 0)

    def logged(self, text):
        def has():
            return os.path.exists(self.log) and text in read(self.log)
        return harness.wait_for(has, WAIT_S)[0]


def load(test):
    """fio, verifying what it wrote."""
    env = {**os.environ, **volumes.environment()}
    return subprocess.Popen(
        ["fio", "--name=load", "--ioengine=gfapi_async", "--volume=test", "--filename=load",
         "--brick=" + harness.ADDRESS, "--rw=randwrite", "--bs=4k", "--size=%dM" % test.number(1, 64),
         "--rate=1m", "--iodepth=16", "--verify=crc32c"],
        cwd=test.fresh_dir("load"), env=env, text=True, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT)


def brick_dies(glusterd, folder):
    pid = glusterd.brick_pid("test", folder)
    os.kill(pid, signal.SIGKILL)
    return harness.wait_for(lambda: glusterd.brick_pid("test", folder) not in (0, pid) and
                            glusterd.port_of(folder), WAIT_S)[0]


def story(test):
    with test.step("a disk on a volume", limit=120):
        folder, glusterd = volumes.start(test, "ours", "test")
        disk, fio = Disk(test), load(test)
        disk.ask("write -P 1 0 1M")
        test.check(disk.logged("connected to"), "the disk is open")
        test.check(harness.wait_for(lambda: os.path.exists(folder + "/load"), WAIT_S)[0], "fio runs")
    for number in range(test.number(1, 10)):
        with test.step("options change, the brick dies", limit=240):
            disk.forget_log()
            value = ("off", "on")[number % 2]
            glusterd.ask("volume-set", volume="test", pairs=[["performance.quick-read", value]])
            test.check(disk.logged("the graph was edited"), "the disk follows its volume file")
            disk.ask("write -P 2 1M 1M")
            test.check(brick_dies(glusterd, folder), "the brick is back")
            disk.ask("write -P 3 2M 1M")
            disk.ask("read -P 1 0 1M")
    with test.step("what fio wrote", limit=240):
        said = fio.communicate(timeout=2 * WAIT_S)[0]
        test.check(fio.returncode == 0 and "err= 0" in said, "fio had no failure\n" + said[-1500:])
    with test.step("with a longer ping-timeout, a flush outlasts a server's restart", limit=240):
        glusterd.ask("volume-stop", volume="test")
        disk.ask("write -P 4 3M 1M")
        disk.ask("flush")
        glusterd.ask("volume-set", volume="test", pairs=[["network.ping-timeout", "300"]])     # late will do
        time.sleep(AWAY_S)
        glusterd.ask("volume-start", volume="test")
    with test.step("what QEMU wrote", limit=240):
        for pattern in (1, 2, 3, 4):
            disk.ask("read -P %d %dM 1M" % (pattern, pattern - 1))
        said = disk.end()
        test.check("failed" not in said and "rror" not in said, "QEMU had no failure\n" + said)


harness.main(story, __doc__)
