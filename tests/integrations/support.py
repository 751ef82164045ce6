# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the tests of the integrations share."""
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
sys.path.insert(0, ROOT + "/tests/lib")
import cluster

SBIN = os.path.realpath("/sbin")


def make_private(test, path):
    test.run(["mount", "-t", "overlay", "private", path, "-o", f"lowerdir={path},"
              f"upperdir={test.fresh_dir('upper')},workdir={test.fresh_dir('work')}"])


def install_client(test):
    """Puts the build's programs in a private view of /sbin. Call it before making a cluster."""
    make_private(test, "/etc")
    make_private(test, SBIN)
    test.run(["install", ROOT + "/scripts/mount.glusterfs", cluster.program("ours", "glusterfs"),
              cluster.program("ours", "gluster"), SBIN])


def mount_ids(path):
    """Of what is mounted there. It does not touch the mount."""
    with open("/proc/self/mountinfo", encoding="utf-8") as lines:
        return [line.split()[0] for line in lines if line.split()[4] == path.replace(" ", "\\040")]


def clients_of(path):
    """The pids of the mount's process."""
    def serves(pid):
        try:
            with open(f"/proc/{pid}/cmdline", "rb") as cmdline, open(f"/proc/{pid}/comm") as comm:
                return comm.read() == "glusterfs\n" and path.encode() in cmdline.read().split(b"\0")
        except OSError:
            return False

    return [int(pid) for pid in os.listdir("/proc") if pid.isdigit() and serves(pid)]
