# SPDX-License-Identifier: LGPL-2.1-or-later
"""Runs the `sh` blocks of the guide, line by line, on hosts with the guide's names and paths.

Comments in a block tell the reader, and so this module, what to do:

    # on server1                        or "on the client", "on every server", "on A and B"
    COMMAND  # says "TEXT"
    COMMAND  # until it says "TEXT"     or "until it no longer says"

Only /dev/sdX is replaced, by a loop device, and TOKEN, by the latest one that was printed.
Questions are answered with yes.
"""
import os
import pathlib
import re

import cluster

ROOT = pathlib.Path(__file__).resolve().parents[2]
EVERY_SERVER = "server1 and server2 and server3"
EXPECTATION = re.compile(r'# (until it )?(no longer )?says "(.*)"$')


def blocks(page, heading=None, language="sh"):
    """The code of a page, or of one section."""
    text = (ROOT / "docs/guide" / page).read_text()
    if heading:
        text = re.search(rf"(?ms)^##+ {heading}\n(.*?)(?=^##|\Z)", text)[1]
    code = "".join(re.findall(rf"(?ms)^```{language}\n(.*?)^```", text))
    assert code, f"{page} has no code under {heading}"
    return code


class Reader:
    said = ""       # by all commands so far

    def __init__(self, test):
        self.test, self.hosts, self.disks, self.token = test, {}, {}, ""
        # The hosts are in private network namespaces, so they can have the guide's addresses.
        cluster.NETWORK = "192.0.2."
        self.pool = cluster.Cluster(test, servers=0, closed=True)
        self.client = self.hosts["the client"] = self.pool.client
        self.overlay(self.client, "/usr/sbin")
        test.run(["install", f"{ROOT}/scripts/mount.glusterfs", cluster.program("ours", "gluster"),
                  cluster.program("ours", "glusterfs"), cluster.program("ours", "gluster-join"),
                  "/usr/sbin"])
        for number in range(1, 5):
            self.hosts[f"server{number}"] = self.pool.add_server()
        names = pathlib.Path("/etc/hosts").read_text()
        for host in self.hosts.values():
            self.overlay(host, "/etc")
            host.run(["sh", "-ec", """cat >/etc/hosts; : >/etc/fstab
                      mount -t tmpfs -o size=1g srv /srv; mount -t tmpfs -o size=64m mnt /mnt"""],
                     input=re.sub(r" s(\d)\n", r" server\1 s\1\n", names).encode())

    def overlay(self, host, path):
        """Keeps the host's changes of a directory to itself."""
        top = self.test.fresh_dir("overlay")
        host.run(["sh", "-ec", f"""mount -t tmpfs -o size=256m overlay {top}
            mkdir {top}/upper {top}/work
            mount -t overlay private {path} \
                -o lowerdir={path},upperdir={top}/upper,workdir={top}/work"""])

    def new_disk(self):
        """A loop device in memory, which goes away with this process."""
        image = os.memfd_create("disk")
        os.ftruncate(image, 1 << 30)
        device = self.test.run(["losetup", "-f", "--show", f"/proc/{os.getpid()}/fd/{image}"])
        os.open(device.text.strip(), os.O_RDONLY)
        self.test.run(["losetup", "-d", device.text.strip()])
        return device.text.strip()

    def run_line(self, host, line):
        if line.startswith("mkfs"):
            self.disks[host] = self.new_disk()
        if "/dev/sdX" in line:
            line = line.replace("/dev/sdX", self.disks[host])
        line = line.replace("TOKEN", self.token)
        expected = EXPECTATION.search(line)

        def is_as_described(ok):
            result = host.run(["bash", "-ec", line], ok=ok, input=b"y\n", limit=cluster.LIMIT_S)
            self.said += result.text
            if line.startswith("gluster client add"):
                self.token = result.text.split()[-1]
            # The status of `gluster health` is its verdict, and other findings may remain.
            may_remain = expected and expected[2] and result.text.startswith("DEGRADED:")
            return (result.status == 0 or may_remain) and (
                not expected or (expected[3] in result.text) != bool(expected[2]))

        if expected and expected[1]:
            self.test.await_true(lambda: is_as_described(None), line, pause_s=0.2)
        else:
            self.test.require(is_as_described((0,)), line)

    def run(self, code, where="server1"):
        for line in filter(None, code.splitlines()):
            if line.startswith("# on "):
                where = line.removeprefix("# on ")
                continue
            for name in where.replace("every server", EVERY_SERVER).split(" and "):
                self.run_line(self.hosts[name], line)

    def follow(self, page, *headings):
        for heading in headings or [None]:
            self.run(blocks(page, heading))
