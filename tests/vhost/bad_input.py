# SPDX-License-Identifier: LGPL-2.1-or-later
"""The cases of ordinary.py in which the user, the front end or the guest's driver is wrong."""
import os
import struct

import back_end
import front_end
from front_end import (DISCARD, HEAP, INDIRECT, IOERR, MEMORY, NEXT, OK, PAGE, RING_SIZE, UNSUPP,
                       WRITE, WRITE_ZEROES, descriptor)

import harness

# Each is at the start of the ring's table, which has the address 0.
CHAINS = {
    "a loop": [(HEAP, 16, NEXT, 1), (HEAP, 16, NEXT, 0)],
    "a loop of empty buffers": [(HEAP, 0, NEXT, 0)],
    "an index past the table": [(HEAP, 16, NEXT, RING_SIZE)],
    "a buffer past the memory": [(MEMORY - 8, 9, WRITE)],
    "an address that wraps": [(2**64 - 8, 16)],
    "readable after writable": [(HEAP, 1, WRITE | NEXT, 1), (HEAP, 16)],
    "an indirect table in itself": [(0, 16, INDIRECT)],
    "an empty indirect table": [(16, 0, INDIRECT)],
    "an indirect table past the memory": [(MEMORY - 8, 16, INDIRECT)],
    "a loop in a huge indirect table": [(16, 2**32 - 16, INDIRECT), (HEAP, 0, NEXT, 0)],
    "an index past an indirect table": [(16, 16, INDIRECT), (HEAP, 16, NEXT, 1)],
}


def is_disconnected(action, *arguments, **more):
    try:
        action(*arguments, **more)
    except ConnectionError:
        return True
    return False


def malformed_rings_halt_only_their_queue(test, image):
    guest = image.serve().guest()
    queue = guest.queues[0]
    cases = [(name, chain, 0, 1, RING_SIZE) for name, chain in CHAINS.items()]
    cases += [("a head past the table", [], RING_SIZE, 1, RING_SIZE),
              ("too many requests", [], 0, RING_SIZE + 1, RING_SIZE),
              *((f"a ring of {size}", [], 0, 1, size) for size in (0, 100, 32768))]
    for name, chain, head, count, size in cases:
        guest.reset()
        queue.size = size
        guest.put(0, b"".join(descriptor(*fields) for fields in chain))
        queue.offer(head, count)
        guest.start()
        front_end.await_event(queue.error)
        test.equal((guest.read(0, 512, queue=1), queue.used_index()), (bytes(512), 0), name)
    guest.reset()
    test.equal(guest.start().flush(), OK, "a reset repairs it")


def bad_requests_change_nothing(test, image):
    guest, last = image.serve().guest(), image.size - 512
    for at in (0, last):
        guest.write(at, b"1" * 512)
    for at in (last, image.size, 2**63, 2**64 - 512, 2**64, 2**73 - 512):
        test.equal([guest.read(at, 1024), guest.write(at, bytes(1024)),
                    guest.erase(DISCARD, at, 1024), guest.erase(WRITE_ZEROES, at, 1024)],
                   [None, IOERR, IOERR, IOERR], f"requests at {at}")
    test.equal({guest.write(0, bytes(511)), guest.submit(front_end.IN, 0, bytes(512)).wait(),
                guest.submit(front_end.OUT, 0, room=512).wait(), guest.submit(DISCARD).wait(),
                guest.erase(DISCARD, 0, 2**41 - 512)}, {IOERR}, "wrong lengths and directions")
    test.equal({guest.submit(99).wait(), guest.erase(DISCARD, 0, PAGE, 1),
                guest.erase(WRITE_ZEROES, 0, PAGE, 2),
                guest.submit(DISCARD, data=struct.pack("<QII", 0, 8, 0) * 2).wait()}, {UNSUPP},
               "unknown types and flags")
    test.equal((image.path.stat().st_size, image.read(0, 512) + image.read(last, 512)),
               (image.size, b"1" * 1024), "the image")


def bad_messages_end_only_the_connection(test, image):
    served, (fd, _) = image.serve(), front_end.shared(PAGE)
    for count, *message in (
            (0, 999), (0, front_end.SET_FEATURES), (0, front_end.SET_OWNER, "999x"),
            (9, front_end.SET_OWNER), (0, front_end.SET_VRING_ENABLE, "II", 256, 1),
            (0, front_end.SET_VRING_NUM, "II", 0, 1024),
            (0, front_end.GET_CONFIG, "III", 2**32 - 1, 2, 0),
            (1, front_end.SET_MEM_TABLE, "II", 1, 0), (1, front_end.SET_LOG_BASE, "QQ", PAGE, 1),
            (1, front_end.ADD_MEM_REG, "5Q", 0, MEMORY, 2 * PAGE, 0, 0),
            (1, front_end.ADD_MEM_REG, "5Q", 0, 2**64 - 1, PAGE, 0, 0)):
        test.check(is_disconnected(served.guest().ask, *message, fds=[fd] * count), str(message))
    test.equal([name for name in harness.opened(served.pid) if "memfd" in name], [], "leaks")
    test.equal(served.guest().flush(), OK, "the next front end is served")


def truncated_memory_ends_the_program_cleanly(test, image):
    served = image.serve()
    guest = served.guest()
    guest.write(0, b"1" * PAGE)
    guest.stop()
    guest.free = MEMORY - 2 * PAGE
    guest.submit(front_end.OUT, 0, b"2" * PAGE)
    guest.queues[0].start()
    os.ftruncate(guest.fd, MEMORY - 2 * PAGE)
    served.expected = {1}
    guest.ask(front_end.SET_VRING_ENABLE, "II", 0, 1)
    test.equal((served.process.wait(back_end.LIMIT_S), served.count_logged("memory is gone"),
                image.read(0, PAGE)), (1, 1, b"1" * PAGE), "status, message and image")
    served.judge_end()


def bad_command_lines_are_explained(test, image):
    volume = f"gluster://s1:24007/{image.volume.name}"
    url, taken = f"{volume}/{image.name}", test.fresh_dir("taken")
    os.chmod(taken, 0o777)
    harness.write_text(taken + "/file", "kept")
    for message, *words in (
            ("exactly one gluster://", volume), ("exactly one gluster://", "gluster://[::1/v/a"),
            ("the port must be", "gluster://[::1]:0/v/a"), ("No such file", url + "-missing"),
            ("cannot connect to volume", "gluster://s1/missing/a"),
            ("at most 20 bytes", url, "--serial", "x" * 21), ("from 0 to", url, "--lock-wait=-1"),
            ("File exists", url, "--socket", taken + "/file")):
        said = back_end.BackEnd(image.pool[0], *words).refusal()
        test.check(message in said, f"{words}\n{said}")
    os.truncate(image.path, 1000)
    test.check("multiple of 512" in image.back_end().refusal(), "an odd size")


CASES = [malformed_rings_halt_only_their_queue, bad_requests_change_nothing,
         bad_messages_end_only_the_connection, truncated_memory_ends_the_program_cleanly,
         bad_command_lines_are_explained]
