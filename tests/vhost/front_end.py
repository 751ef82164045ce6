# SPDX-License-Identifier: LGPL-2.1-or-later
"""A vhost-user front end and virtio-blk driver that does what QEMU and a guest would.

    guest = Guest(socket_path).start()
    guest.write(0, data); guest.flush()
    request = guest.submit(IN, 0, room=4096); request.wait(); request.data()
"""
import mmap
import os
import select
import socket
import struct
import threading

(GET_FEATURES, SET_FEATURES, SET_OWNER, _, SET_MEM_TABLE, SET_LOG_BASE, _, SET_VRING_NUM,
 SET_VRING_ADDR, SET_VRING_BASE, GET_VRING_BASE, SET_VRING_KICK, SET_VRING_CALL, SET_VRING_ERR,
 GET_PROTOCOL_FEATURES, SET_PROTOCOL_FEATURES, _, SET_VRING_ENABLE) = range(1, 19)
SET_BACKEND_REQ_FD, GET_CONFIG, GET_INFLIGHT_FD, SET_INFLIGHT_FD, ADD_MEM_REG = 21, 24, 31, 32, 37
VERSION, NEEDS_REPLY = 1, 8
F_RO, F_FLUSH, F_LOG_ALL, F_EVENT_IDX = (1 << bit for bit in (5, 9, 26, 29))
IN, OUT, FLUSH, GET_ID, DISCARD, WRITE_ZEROES = 0, 1, 4, 8, 11, 13
OK, IOERR, UNSUPP = range(3)
NEXT, WRITE, INDIRECT = 1, 2, 4
PAGE, MIB = 4096, 1 << 20
MEMORY, HEAP, USER_BASE = 16 * MIB, MIB, 1 << 40
RING_SIZE, LIMIT_S = 128, 120


def shared(size):
    fd = os.memfd_create("shared")
    os.ftruncate(fd, size)
    return fd, mmap.mmap(fd, size)


def await_event(fd):
    if not select.select([fd], [], [], LIMIT_S)[0]:
        raise TimeoutError("the back end does not signal")
    os.eventfd_read(fd)


def descriptor(address, size, flags=0, following=0):
    return struct.pack("<QIHH", address, size, flags, following)


class Request:
    def __init__(self, queue, address, room, status):
        self.queue, self.address, self.room, self.status = queue, address, room, status
        self.written = None

    def is_done(self):
        self.queue.collect()
        return self.written is not None

    def wait(self):
        """Returns the status. It relies on the interrupt."""
        while not self.is_done():
            await_event(self.queue.call)
        return self.queue.memory[self.status]

    def data(self):
        return self.queue.memory[self.address:self.address + self.room]


class Queue:
    def __init__(self, guest, index):
        self.guest, self.memory, self.index = guest, guest.memory, index
        self.words = memoryview(self.memory).cast("H")      # for stores that cannot tear
        self.table, self.available, self.used = (PAGE * (3 * index + part) for part in range(3))
        self.kick, self.call, self.error = (os.eventfd(0, os.EFD_NONBLOCK) for _ in range(3))
        self.clear()

    def clear(self):
        self.guest.put(self.table, bytes(3 * PAGE))
        self.size, self.base, self.collected, self.pending = RING_SIZE, 0, 0, {}

    def used_index(self):
        return self.words[self.used // 2 + 1]

    def store(self, address, value):
        self.words[address // 2] = value & 0xffff
        threading.Lock().acquire()      # a memory barrier

    def offer(self, head, count=1):
        index = self.words[self.available // 2 + 1]
        self.words[self.available // 2 + 2 + index % RING_SIZE] = head
        self.store(self.available + 2, index + count)
        if (self.words[self.used // 2 + 2 + 4 * RING_SIZE] == index
                if self.guest.features & F_EVENT_IDX else not self.words[self.used // 2]):
            os.eventfd_write(self.kick, 1)

    def collect(self):
        """A request that completes twice raises KeyError."""
        while self.collected != self.used_index():
            head, written = struct.unpack_from("<II", self.memory,
                                               self.used + 4 + 8 * (self.collected % RING_SIZE))
            self.pending.pop(head).written = written
            self.collected = (self.collected + 1) & 0xffff
            self.store(self.available + 4 + 2 * RING_SIZE, self.collected)

    def send_addresses(self):
        self.guest.ask(SET_VRING_ADDR, "IIQQQQ", self.index, bool(self.guest.features & F_LOG_ALL),
                       *(USER_BASE + at for at in (self.table, self.used, self.available)),
                       self.used)

    def start(self):
        self.guest.ask(SET_VRING_NUM, "II", self.index, self.size)
        self.guest.ask(SET_VRING_BASE, "II", self.index, self.base)
        self.send_addresses()
        for kind, fd in ((SET_VRING_ERR, self.error), (SET_VRING_KICK, self.kick),
                         (SET_VRING_CALL, self.call)):
            self.guest.ask(kind, "Q", self.index, fds=[fd])


class Guest:
    def __init__(self, path, queues=2, without=0):
        self.fd, self.memory = shared(MEMORY)
        self.queues = [Queue(self, index) for index in range(queues)]
        self.without, self.inflight, self.free, self.log = without, None, HEAP, None
        self.connect(path)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    # -- the front end

    def ask(self, kind, layout="", *values, fds=()):
        """Returns the reply's body, and keeps its descriptors in `passed`."""
        body = struct.pack("=" + layout, *values)
        socket.send_fds(self.socket,
                        [struct.pack("III", kind, VERSION | NEEDS_REPLY, len(body)) + body], fds)
        reply, self.passed, _, _ = socket.recv_fds(self.socket, PAGE, 1)
        if not reply:
            raise ConnectionResetError("the back end has closed the connection")
        assert struct.unpack_from("III", reply) == (kind, 5, len(reply) - 12), reply
        return reply[12:]

    def connect(self, path):
        self.path, self.socket = path, socket.socket(socket.AF_UNIX)
        self.socket.settimeout(LIMIT_S)
        self.socket.connect(path)
        self.features = struct.unpack("Q", self.ask(GET_FEATURES))[0] & ~F_LOG_ALL & ~self.without
        self.ask(SET_PROTOCOL_FEATURES, "8s", self.ask(GET_PROTOCOL_FEATURES))
        self.channel, theirs = socket.socketpair()
        self.channel.settimeout(LIMIT_S)
        with theirs:
            self.ask(SET_BACKEND_REQ_FD, fds=[theirs.fileno()])
        self.ask(SET_OWNER)

    def close(self):
        """Returns when the back end has let go of the image."""
        with self.socket:
            self.socket.shutdown(socket.SHUT_WR)
            self.socket.recv(1)

    def send_memory(self):
        """As two regions, which buffers may span."""
        half = MEMORY // 2
        self.ask(SET_MEM_TABLE, "II8Q", 2, 0, 0, half, USER_BASE, 0,
                 half, half, USER_BASE + half, half, fds=[self.fd] * 2)

    def start(self):
        self.ask(SET_FEATURES, "Q", self.features)
        if not self.inflight:
            area = self.ask(GET_INFLIGHT_FD, "QQHH4x", 0, 0, len(self.queues), RING_SIZE)
            self.inflight = area, self.passed
        self.ask(SET_INFLIGHT_FD, "24s", self.inflight[0], fds=self.inflight[1])
        self.send_memory()
        for queue in self.queues:
            queue.start()
        for queue in self.queues:
            self.ask(SET_VRING_ENABLE, "II", queue.index, 1)
        return self

    def stop(self):
        for queue in self.queues:
            self.ask(SET_VRING_ENABLE, "II", queue.index, 0)
        for queue in self.queues:
            queue.base = struct.unpack("II", self.ask(GET_VRING_BASE, "II", queue.index, 0))[1]

    def reset(self):
        """Leaves the device stopped."""
        self.stop()
        self.inflight = None
        for queue in self.queues:
            queue.clear()

    def reconnect(self):
        """After the back end's restart. A front end knows only how many requests are complete."""
        self.connect(self.path)
        for queue in self.queues:
            queue.base = queue.used_index()
        return self.start()

    def start_logging(self):
        fd, self.log = shared(MEMORY // PAGE // 8)
        self.ask(SET_LOG_BASE, "QQ", len(self.log), 0, fds=[fd])
        os.close(fd)
        self.features |= F_LOG_ALL
        self.ask(SET_FEATURES, "Q", self.features)
        for queue in self.queues:
            queue.send_addresses()

    def migrate(self, path):
        """Returns the connection to the source, which is still open."""
        source = self.socket
        self.start_logging()
        self.stop()
        self.inflight = None
        self.connect(path)
        self.start()
        return source

    def size(self):
        return 512 * struct.unpack_from("<Q", self.ask(GET_CONFIG, "III60x", 0, 60, 0), 12)[0]

    # -- the driver

    def put(self, address, data):
        self.memory[address:address + len(data)] = data

    def place(self, data):
        """On pages of its own, which are reused when the memory runs out."""
        address = self.free if self.free + len(data) < MEMORY else HEAP
        self.free = address + len(data) + -len(data) % PAGE
        self.put(address, data)
        return address

    def submit(self, kind, offset=0, data=b"", room=0, queue=0, piece=MEMORY):
        """Each part of the request is divided into buffers of at most `piece` bytes."""
        ring = self.queues[queue]
        request = Request(ring, self.place(data or b"?" * room), room, self.place(b"?"))
        parts = [(self.place(struct.pack("<IIQ", kind, 0, offset // 512)), 16, 0),
                 (request.address, len(data) or room, WRITE if room else 0),
                 (request.status, 1, WRITE)]
        buffers = [(address + at, min(piece, size - at), flags) for address, size, flags in parts
                   for at in range(0, size, piece)]
        table = b"".join(descriptor(address, size, flags | NEXT * (number < len(buffers)), number)
                         for number, (address, size, flags) in enumerate(buffers, 1))
        head = next(head for head in range(RING_SIZE) if head not in ring.pending)
        self.put(ring.table + 16 * head, descriptor(self.place(table), len(table), INDIRECT))
        ring.pending[head] = request
        ring.offer(head)
        return request

    def read(self, offset, size, **how):
        """None: it failed."""
        request = self.submit(IN, offset, room=size, **how)
        return request.data() if (request.wait(), request.written) == (OK, size + 1) else None

    def write(self, offset, data, **how):
        return self.submit(OUT, offset, data, **how).wait()

    def flush(self):
        return self.submit(FLUSH).wait()

    def erase(self, kind, offset, size, flags=0):
        return self.submit(kind, data=struct.pack("<QII", offset // 512, size // 512, flags)).wait()
