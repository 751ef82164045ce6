#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What a brick refuses on bulk connections: other clients' tickets and payloads, routes that leave
its replica set, and more than its memory. The clients here speak the protocol themselves."""
import errno
import os
import re
import struct
import sys
import uuid

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import oncrpc
import shaping

BULK, HANDSHAKE = (1297044066, 1), (14398633, 2)
JOIN, PUSH, PULL, SETVOLUME = 1, 2, 3, 1
SLICE, MIB = 128 << 10, 1 << 20
NO_TICKET = (0, 0, 0, 0)
OTHER_ADDRESS = cluster.NETWORK + "253"


def result_of(reply):
    error, result, _ = reply.take("3I")
    return -error or result


class Client:
    def __init__(self, brick):
        status = brick.server.gluster("volume", "status", "v", brick.name, "--xml")
        self.brick, self.port = brick, int(re.search(r"<port>(\d+)", status)[1])
        self.main, self.bulk = self.connect(), self.connect()
        pairs = {"remote-subvolume": brick.dir, "process-uuid": str(uuid.uuid4()),
                 "fops-version": "1298437", "mortar.bulk-ticket": "1"}
        reply = self.main.call(HANDSHAKE, SETVOLUME, oncrpc.pack(len(pairs)) + b"".join(
            oncrpc.pack(len(key), len(value) + 1) + f"{key}\0{value}\0".encode()
            for key, value in pairs.items()))
        text = re.search(rb"mortar.bulk-ticket\0([-0-9a-f]+)", reply.data)[1].decode()
        self.ticket = struct.unpack(">4I", uuid.UUID(text).bytes)
        assert self.join(self.bulk, self.ticket) == 0

    def connect(self, source=""):
        return oncrpc.Connection(self.brick.server.address, self.port, user=None, source=source)

    def join(self, connection, ticket, user="", password=""):
        return result_of(connection.call(BULK, JOIN, ticket, self.brick.dir, user, password))

    def push(self, number, size=16, route=(), ticket=None, on=None, step=SLICE):
        """Sends the first slice."""
        on = on or self.bulk
        on.send(on.message(BULK, PUSH, ticket or self.ticket, 0, number, 0, 0, size, 0,
                           oncrpc.pack(*route)) + bytes(min(size, step)))
        return result_of(on.receive())

    def pull(self, number, size=16, ticket=None, on=None):
        return result_of((on or self.bulk).call(BULK, PULL, ticket or self.ticket, 0, number, 0, 0,
                                                size))


def is_closed(connection):
    try:
        return connection.sock.recv(1) == b""
    except ConnectionResetError:
        return True


def check_tickets(test, brick):
    owner, other = Client(brick), Client(brick)
    test.equal(owner.push(1), 1, "a push")
    test.equal(other.pull(1), -errno.ENOMSG, "another client's number")
    test.equal(other.pull(1, ticket=owner.ticket), -errno.EACCES, "a pull with its ticket")
    test.equal(other.push(2, ticket=owner.ticket), -errno.EACCES, "a push with its ticket")
    test.equal(owner.push(2, on=owner.connect()), -errno.EACCES, "a push without a join")
    test.equal(owner.join(owner.connect(), (1, 2, 3, 4)), -errno.EACCES, "an unknown ticket")
    test.run(["ip", "address", "add", OTHER_ADDRESS + "/24", "dev", "eth0"])
    test.equal(owner.join(owner.connect(OTHER_ADDRESS), owner.ticket), -errno.EACCES,
               "the ticket on another host")

    with open(brick.server.work + "/vols/v/info", encoding="ascii") as info:
        login = dict(line.split("=", 1) for line in info.read().splitlines())
    peer = owner.connect()
    test.equal(owner.join(peer, NO_TICKET, login["username"], "wrong"), -errno.EACCES,
               "a brick's join with a wrong password")
    test.equal(owner.join(peer, NO_TICKET, login["username"], login["password"]), 0,
               "its join")
    test.equal(owner.pull(1, on=peer), -errno.EACCES, "a brick's pull")
    peer.send(peer.message(HANDSHAKE, SETVOLUME, b""))
    test.check(is_closed(peer), "a request of another program ends a bulk connection")

    test.equal(owner.push(1), -errno.EEXIST, "a slice that would replace another")
    test.equal(owner.pull(1), 0, "the owner's pull")
    test.equal((owner.push(3, MIB), owner.pull(3, MIB)), (1, -errno.ENOMSG), "a partial payload")
    test.equal((owner.push(4, MIB, step=MIB), owner.push(4, MIB), owner.pull(4, MIB) >= 0),
               (1, -errno.EEXIST, True), "a whole payload, and a slice of it")
    test.equal(owner.push(5, 2 * MIB, step=2 * MIB), -errno.EBADMSG, "too large a whole payload")
    owner.main.sock.close()
    test.check(is_closed(owner.bulk), "the bulk connection ends with the main one")


def check_routes(test, bricks):
    client, partner, foreign = Client(bricks[0]), Client(bricks[1]), Client(bricks[3])
    numbers = iter(range(100, 10 ** 6))
    test.await_true(lambda: client.push(next(numbers), route=[(1, partner.ticket)]) == 2,
                    "a payload is relayed within the set")
    test.equal([client.push(index, route=[(index, foreign.ticket)]) for index in range(9)],
               [1] * 8 + [-errno.EBADMSG], "routes to the other set")
    test.equal(client.push(9, route=[(1, partner.ticket)] * 2), -errno.EBADMSG, "a circle")
    sockets = bricks[0].server.run(["ss", "-Htnp", "state", "established"]).text.splitlines()
    pid = bricks[0].server.pids(bricks[0].dir)[0]
    test.equal([line.split()[3] for line in sockets
                if f"pid={pid}," in line and not line.split()[2].endswith(f":{client.port}")
                and not line.split()[3].endswith(":24007")],
               [f"{bricks[1].server.address}:{partner.port}"], "the brick's own connections")


def check_memory(test, pool, brick):
    def fill(client):
        return [client.push(number, 2 * MIB) for number in range(20)].count(1) * 2

    clients = [Client(brick) for _ in range(3)]
    test.equal(list(map(fill, clients)), [32, 32, 0], "MiB that three clients get")
    test.await_true(lambda: shaping.bulk_counts(pool, "v")["memory"] == 0, "payloads expire",
                    pause_s=1)
    test.equal(fill(clients[2]), 32, "MiB that the third gets then")


def main(test):
    pool = cluster.Cluster(test, servers=2)
    bricks = pool.create("v", "2 x replica 2", {"cluster.self-heal-daemon": "off"}).bricks
    with test.step("tickets", limit=120):
        check_tickets(test, bricks[0])
    with test.step("routes", limit=120):
        check_routes(test, bricks)
    with test.step("memory", limit=120):
        check_memory(test, pool, bricks[2])


if __name__ == "__main__":
    harness.main(main, __doc__)
