#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A client host behind a slow link, which counts the round trips that the host waits for.

    far = distance.FarHost(pool, 5)
    mount = pool.mount("v", on=far.host)
    before = far.trips()

The count is the longest chain of a request, its reply, and a request sent after that reply. So
requests that are under way together count once."""
import collections
import fcntl
import os
import select
import struct
import subprocess
import sys
import time

import shaping

TUNSETIFF, TAP_WITHOUT_HEADER = 0x400454ca, 0x1002
IP, TCP, MTU = 14, 34, 65000
GLUSTERD_PORTS = {24007, 24008}     # a member of the pool talks to it all the time


class FarHost:
    def __init__(self, pool, delay_ms):
        self.host = shaping.new_client(pool)
        self.file = pool.test.fresh_dir("distance") + "/chain"
        self.relay = subprocess.Popen([sys.executable, __file__, self.file],
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.set_delay(delay_ms)
        pool.test.run(["sh", "-ec", f"""
            ip link delete to-{self.host.name}; ip link set near netns {self.host.holder.pid}
            ip link set far name to-{self.host.name} mtu {MTU} master eth0 up"""])
        self.host.run(["sh", "-ec", f"""ip link set near name eth0 mtu {MTU} up
                       ip address add {self.host.address}/24 dev eth0"""])
        for server in pool.servers:
            shaping.set_mtu(server, MTU, MTU)

    def set_delay(self, delay_ms):
        self.relay.stdin.write(b"%f\n" % (delay_ms / 1000))
        assert self.relay.stdout.readline()

    def trips(self):
        with open(self.file, "rb") as file:
            return int(file.read() or 0)


def tap(name):
    fd = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH22x", name, TAP_WITHOUT_HEADER))
    return fd


def has_data(frame):
    return (frame[12:15] == b"\x08\x00\x45" and frame[IP + 9] == 6
            and len(frame) > TCP + (frame[TCP + 12] >> 4) * 4
            and GLUSTERD_PORTS.isdisjoint(struct.unpack_from("!2H", frame, TCP)))


def send(fd, frame):
    try:
        os.write(fd, frame)
    except OSError:     # the link is not up yet
        pass


def relay(path):
    """Only frames from the host are delayed. Each line of input is a new delay in seconds."""
    out, near, far = os.open(path, os.O_CREAT | os.O_WRONLY), tap(b"near"), tap(b"far")
    chain, delay_s, asked, queue = 0, 0.0, {}, collections.deque()
    while True:
        wait_s = max(queue[0][0] - time.monotonic(), 0) if queue else None
        for fd in select.select([0, near, far], [], [], wait_s)[0]:
            frame = os.read(fd, 65536)
            if not frame:
                return
            if fd == 0:
                delay_s = float(frame)
                os.write(1, b"\n")
            elif fd == near:
                queue.append((time.monotonic() + delay_s, chain + 1, frame))
            else:
                connection = frame[IP + 12:IP + 16] + frame[TCP + 2:TCP + 4] + frame[TCP:TCP + 2]
                if has_data(frame) and asked.get(connection, 0) > chain:
                    chain = asked[connection]
                    os.pwrite(out, b"%d" % chain, 0)
                send(near, frame)
        while queue and queue[0][0] <= time.monotonic():
            _, length, frame = queue.popleft()
            send(far, frame)
            if has_data(frame):
                asked[frame[IP + 16:TCP + 4]] = length


if __name__ == "__main__":
    relay(sys.argv[1])
