#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Clients that no brick deserves, many at once, over raw sockets.

    attackers.py --address A --port P --brick NAME --gfid HEX --connections N --seconds S --seed N

Half of the connections shake hands and are idle; each of the others does one of KINDS after another.
With --ends N a single one does what the brick ENDS at once, until each kind was ended so often.
One line of JSON on stdout says what was seen at the end: how often each kind ran, from which ports,
which of them the brick closed, and how many of the idle were still served."""
import argparse
import collections
import json
import os
import random
import select
import socket
import struct
import threading
import time

FOPS, HANDSHAKE, DUMP = (1298437, 400), (14398633, 2), (123451501, 1)
NO_DICT = struct.pack(">III", 0, 0xffffffff, 0)
LAST = 0x80000000
HOSTS = ["127.0.0.13", "127.0.0.14"]    # of attackers, and of the idle: neither is a mount's
LK, READ, WRITE, OPEN, STAT, LOOKUP, FLUSH, GETXATTR, READDIRP, NAMELINK = (
    26, 12, 13, 11, 1, 27, 15, 18, 40, 54)
ROOT = bytes(15) + b"\1"
ANONYMOUS = -2


def padded(data):
    return data + bytes(-len(data) % 4)


def opaque(data):
    return struct.pack(">I", len(data)) + padded(data)


def record(body, size=None):
    return struct.pack(">I", LAST | (len(body) if size is None else size)) + body


def call(program, procedure, body=b"", xid=1, owner=b"", size=None):
    """Credentials of GlusterFS's third kind: pid, uid, gid, flags, time, groups, lock owner."""
    cred = struct.pack(">iIIIIQI", 1, 0, 0, 0, 0, 0, 0) + opaque(owner or b"own1")
    head = struct.pack(">IIIIIII", xid, 0, 2, *program, procedure, 390040) + opaque(cred)
    return record(head + struct.pack(">II", 0, 0) + body, size)


def pairs_old(pairs):
    """A dict as the handshake carries it."""
    return struct.pack(">I", len(pairs)) + b"".join(
        struct.pack(">II", len(key), len(value)) + key + b"\0" + value for key, value in pairs)


def pairs_new(count):
    """xdata with so many pairs."""
    one = b"".join(opaque(b"k%d\0" % i) + struct.pack(">IQ", 2, i) for i in range(count))
    return struct.pack(">III", len(one), count, count) + one


class Enemy:
    def __init__(self, args, number):
        self.args, self.number = args, number
        self.random = random.Random(args.seed * 1000003 + number)
        self.until = time.monotonic() + args.seconds
        self.socket = None
        self.gfid = bytes.fromhex(args.gfid)

    # -- what they are made of

    def connect(self):
        self.socket = socket.create_connection((self.args.address, self.args.port), timeout=30,
                                               source_address=(HOSTS[self.number % 2], 0))
        self.port = self.socket.getsockname()[1]
        self.socket.settimeout(2)

    def shake_hands(self, brick=None):
        name = "enemy-%d-%d" % (os.getpid(), self.number)
        pairs = [(b"remote-subvolume", (brick or self.args.brick).encode() + b"\0"),
                 (b"process-uuid", name.encode() + b"\0"), (b"fops-version", b"1298437\0")]
        self.socket.sendall(call(HANDSHAKE, 1, opaque(pairs_old(pairs))))
        return self.answer()[24:28] == bytes(4)

    def answer(self):
        head = self.exactly(4)
        return self.exactly(struct.unpack(">I", head)[0] & ~LAST)

    def exactly(self, count):
        data = b""
        while len(data) < count:
            more = self.socket.recv(count - len(data))
            if not more:
                raise ConnectionResetError
            data += more
        return data

    def flood(self, data, seconds, reads=False):
        """Sends it again and again; whoever does not take it in time is left alone."""
        due = min(self.until, time.monotonic() + seconds)
        self.socket.setblocking(False)
        at = 0
        while time.monotonic() < due:
            readable, writable, _ = select.select([self.socket] if reads else [], [self.socket], [],
                                                  0.2)
            if readable and not self.socket.recv(1 << 16):
                raise ConnectionResetError
            if writable:
                at = (at + self.socket.send(data[at:at + (1 << 16)])) % len(data)
            elif not reads:
                self.linger(0.2)

    def linger(self, seconds):
        """Reads nothing, and notices when the brick has had enough."""
        due = min(self.until, time.monotonic() + seconds)
        poll = select.poll()
        poll.register(self.socket, select.POLLRDHUP)
        while time.monotonic() < due:
            if poll.poll(200):
                raise ConnectionResetError

    def on_file(self, fd, *rest):
        return self.gfid + struct.pack(">q", fd) + b"".join(rest)

    def lock(self, fd, cmd, kind, start, length):
        return self.on_file(fd, struct.pack(">IIIIQQI", cmd, kind, kind, 0, start, length, 1),
                            opaque(b"own1"), NO_DICT)

    # -- kinds

    def truncated(self):
        self.socket.sendall(call(DUMP, 1, bytes(8), size=1000)[:self.random.randrange(1, 90)])
        self.linger(1)

    def noise(self):
        self.socket.sendall(self.random.randbytes(self.random.randrange(1, 100000)))
        self.linger(0.5)

    def gigabyte(self):
        self.socket.sendall(struct.pack(">I", self.random.choice([LAST, 0]) | 1 << 30) + bytes(99))
        self.linger(1)

    def fragments(self):
        self.shake_hands()
        for _ in range(100):
            self.socket.sendall(struct.pack(">I", 16384) + bytes(16384))
        self.linger(1)

    def slow_write(self):
        """Begins a MiB, and goes on byte by byte."""
        self.shake_hands()
        body = self.on_file(ANONYMOUS, struct.pack(">QII", 0, 1 << 20, 0), NO_DICT)
        begun = call(FOPS, WRITE, body)
        size = len(begun) - 4 + (1 << 20)
        self.socket.sendall(struct.pack(">I", LAST | size) + begun[4:])
        for _ in range(20):
            self.socket.sendall(b"x")
            self.linger(0.2)

    def dump_flood(self):
        self.flood(call(DUMP, 1, bytes(8)) * 1000, 3)

    def known_dump_flood(self):
        self.shake_hands()
        self.flood(call(DUMP, 1, bytes(8)) * 1000, 3)

    def deaf_reader(self):
        """Asks for many MiB and reads none."""
        self.shake_hands()
        body = self.on_file(ANONYMOUS, struct.pack(">QII", 0, 1 << 20, 0), NO_DICT)
        self.flood(call(FOPS, READ, body) * 100, 4)

    def forged(self):
        """Files that do not exist, names that are none, numbers of files that were never open."""
        self.shake_hands()
        data = bytearray()
        for _ in range(200):
            gfid, fd = self.random.randbytes(16), self.random.choice([-1, -3, 7, 1 << 20, 1 << 62])
            data += call(FOPS, STAT, gfid + NO_DICT)
            data += call(FOPS, OPEN, gfid + struct.pack(">I", 2) + NO_DICT)
            data += call(FOPS, READ, gfid + struct.pack(">qQII", fd, 0, 4096, 0) + NO_DICT)
            data += call(FOPS, FLUSH, gfid + struct.pack(">q", fd) + NO_DICT)
            data += call(FOPS, LOOKUP, bytes(16) + ROOT + opaque(b"../../etc\0") + NO_DICT)
        self.flood(data, 2, reads=True)

    def unknown(self):
        self.shake_hands()
        data = call(FOPS, NAMELINK, ROOT + opaque(b"x\0") + NO_DICT)
        for procedure in (49, 53, 55, 57, 1000, 0xffffffff):
            data += call(FOPS, procedure, self.random.randbytes(40))
        data += call((FOPS[0], 330), 1) + call((4711, 1), 1) + call(HANDSHAKE, 9)
        self.flood(data * 50, 1, reads=True)

    def locks(self):
        """50,000 that wait, then an end without an unlock."""
        self.shake_hands()
        first = call(FOPS, LK, self.lock(ANONYMOUS, 1, 1, 0, 0), owner=b"first")
        wait = call(FOPS, LK, self.lock(ANONYMOUS, 2, 1, 0, 0), owner=b"later")
        self.socket.sendall(first)
        self.answer()
        self.socket.settimeout(20)
        self.socket.sendall(wait * 50000)

    def handshake_junk(self):
        for _ in range(20):
            self.socket.sendall(call(HANDSHAKE, 1, opaque(self.random.randbytes(300))))
            self.answer()
        self.shake_hands("no such brick")
        self.socket.sendall(LARGE["handshake"])
        self.answer()

    def large_dicts(self):
        self.shake_hands()
        for count in (4000, 100000):
            self.socket.sendall(LARGE[count])
            self.answer()

    def listings(self):
        self.shake_hands()
        body = ROOT + struct.pack(">qQI", ANONYMOUS, 0, 1 << 30) + NO_DICT
        self.flood(call(FOPS, READDIRP, body) * 100, 2)

    def open_files(self):
        self.shake_hands()
        self.flood(call(FOPS, OPEN, self.gfid + struct.pack(">I", 2) + NO_DICT) * 100, 0.5,
                   reads=True)


def make_large(gfid):
    """Once: a hundred thousand pairs take their time."""
    LARGE["handshake"] = call(HANDSHAKE, 1, opaque(pairs_old([(b"k%d" % i, b"") for i in
                                                              range(100000)])))
    for count in (4000, 100000):
        body = gfid + opaque(b"user.x\0") + struct.pack(">I", 1) + pairs_new(count)
        LARGE[count] = call(FOPS, GETXATTR, body)


LARGE = {}
KINDS = ["truncated", "noise", "gigabyte", "fragments", "slow_write", "dump_flood",
         "known_dump_flood", "deaf_reader", "forged", "unknown", "locks", "handshake_junk",
         "large_dicts", "listings", "open_files"]
ENDS = ["noise", "gigabyte", "fragments", "dump_flood", "handshake_junk"]


class Report:
    def __init__(self):
        self.mutex = threading.Lock()
        self.kinds, self.made, self.closed = (collections.Counter() for _ in range(3))
        self.idle_served = 0


def attack(enemy, report):
    kinds = [enemy.args.only] if enemy.args.only else KINDS
    turn = enemy.number
    while time.monotonic() < enemy.until:
        was_ended(enemy, kinds[turn % len(kinds)], report)
        turn += 1


def was_ended(enemy, kind, report):
    """Does it once, on a connection of its own."""
    try:
        enemy.connect()
    except OSError:
        time.sleep(0.1)
        return False
    was_closed = False
    try:
        getattr(enemy, kind)()
    except (ConnectionError, BrokenPipeError):
        was_closed = True
    except OSError:
        pass                                    # it does not read on: that is its right
    enemy.socket.close()
    with report.mutex:
        report.kinds[kind] += 1
        report.made[enemy.port] += 1
        report.closed[enemy.port] += was_closed
    return was_closed


def be_ended(enemy, report):
    for kind in ENDS * enemy.args.ends:
        while time.monotonic() < enemy.until and not was_ended(enemy, kind, report):
            pass


def idle(enemy, report):
    try:
        enemy.connect()
        enemy.socket.settimeout(120)
        is_known = enemy.shake_hands()
        time.sleep(max(0, enemy.until - time.monotonic()))
        enemy.socket.sendall(call(DUMP, 2))
        with report.mutex:
            report.idle_served += is_known and len(enemy.answer()) == 36
    except OSError:
        pass


def run(args, target, numbers):
    report = Report()
    threads = [threading.Thread(target=target, args=(Enemy(args, number), report))
               for number in numbers]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return report


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, kind in (("address", str), ("port", int), ("brick", str), ("gfid", str),
                       ("connections", int), ("seconds", float), ("seed", int)):
        parser.add_argument("--" + name, type=kind, required=True)
    parser.add_argument("--only", choices=KINDS, help="one kind, to look at it alone")
    parser.add_argument("--ends", type=int, help="how often the brick is to end each kind of ENDS")
    args = parser.parse_args()
    make_large(bytes.fromhex(args.gfid))
    threading.stack_size(256 * 1024)
    inlet, outlet = os.pipe()
    if os.fork() == 0:                          # the idle are not to wait for the others' threads
        report = run(args, idle, range(1, args.connections, 2))
        os.write(outlet, b"%d" % report.idle_served)
        os._exit(0)
    report = run(args, be_ended, [0]) if args.ends else run(args, attack,
                                                           range(0, args.connections, 2))
    report.idle_served = int(os.read(inlet, 100))
    closed = {port: count for port, count in report.closed.items() if count}
    print(json.dumps({"kinds": report.kinds, "made": report.made, "closed": closed,
                      "idle": report.idle_served}))


if __name__ == "__main__":
    main()
