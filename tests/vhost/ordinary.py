#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""gluster-vhost-user-blk without root and without faults: requests, restarts, migration, locks,
and bad input from the command line, the front end and the guest."""
import fcntl
import os
import pathlib
import random
import signal
import struct
import subprocess

import back_end
import bad_input
import front_end
from back_end import BLOCK
from front_end import DISCARD, IN, IOERR, MIB, OK, OUT, PAGE, WRITE_ZEROES

import cluster
import harness
import selection

RANDOM = random.Random(1)


def exercise(test, image, guest):
    model, failed = bytearray(image.read(0, image.size)), []
    for number in range(60):
        size, piece = RANDOM.choice([(512, 7), (PAGE, PAGE), (126 * PAGE, PAGE), (9216, 1000)]
                                    if number else [(3 * MIB, MIB)])
        at = RANDOM.choice([0, BLOCK - 512, 2 * BLOCK + PAGE, image.size - size])
        how = {"queue": number % len(guest.queues), "piece": piece}
        if number % 5 == 4:
            kind, flags = [(DISCARD, 0), (WRITE_ZEROES, 0), (WRITE_ZEROES, 1)][number % 3]
            data, status = bytes(size), guest.erase(kind, at, size, flags)
        else:
            data = RANDOM.randbytes(size)
            status = guest.write(at, data, **how)
        model[at:at + size] = data
        if status != OK or guest.read(at, size, **how) != data:
            failed.append((number, at, size, status))
    test.equal((failed, guest.flush()), ([], OK), "each change is read back")
    test.check(image.read(0, image.size) == model, "a mount has the same image")
    reads = [guest.submit(IN, 512 * n, room=512, queue=n % len(guest.queues)) for n in range(250)]
    guest.send_memory()
    test.check(all(read.wait() == OK for read in reads) and
               b"".join(read.data() for read in reads) == model[:512 * 250],
               "full rings are served, also while the memory is mapped again")


def requests_on_a_server(test, image):
    guest = image.serve("--serial", "twenty-bytes-exactly").guest(queues=4)
    request = guest.submit(front_end.GET_ID, room=22, piece=9)
    test.equal((request.wait(), request.data(), guest.size()),
               (OK, b"twenty-bytes-exactly??", image.size), "serial number and size")
    exercise(test, image, guest)
    guest.write(0, b"x" * BLOCK)
    before = image.copies()[0].stat().st_blocks
    guest.erase(DISCARD, 0, BLOCK)
    test.check(image.copies()[0].stat().st_blocks < before / 2, "a discard frees space")


def requests_on_a_client_without_io_uring(test, image):
    served = image.serve(host=image.pool.client, env={"MORTAR_ENV": "plain"})
    exercise(test, image, served.guest(without=front_end.F_EVENT_IDX))


def wake_ups(pid):
    """How often the main thread has run, and how often all others."""
    counts = {int(path.parent.name): sum(int(line.split()[1]) for line in
                                         path.read_text().splitlines() if "ctxt_" in line)
              for path in pathlib.Path(f"/proc/{pid}/task").glob("*/status")}
    return counts.pop(pid), sum(counts.values())


def local_reads_use_one_thread_which_then_sleeps(test, image):
    served = image.serve()
    guest = served.guest()
    guest.write(BLOCK, b"x" * 40 * PAGE)    # a file of 32 pages has no table of checksums to lend
    guest.flush()

    def others_stay_asleep():
        before = wake_ups(served.pid)[1]
        test.require(all(guest.read(BLOCK, PAGE) == b"x" * PAGE for _ in range(200)), "reads")
        return 0 <= wake_ups(served.pid)[1] - before < 50

    if "anon_inode:[io_uring]" in harness.opened(served.pid):
        test.await_true(others_stay_asleep, "the user gets a lease, and needs no other thread")
    call = pathlib.Path(f"/proc/{served.pid}/syscall")
    test.await_true(lambda: "".join(call.read_text().split()[4:5]).endswith("ffffffff"),
                    "the idle loop waits without a timeout")


def a_changing_buffer_leaves_equal_replicas(test, image):
    """One brick has received the data, and another's socket is still full."""
    guest, slow = image.serve(host=image.pool.client).guest(), image.volume.bricks[-1]
    pids, data = slow.server.pids(slow.dir), b"1" * BLOCK
    test.equal({guest.write(at, bytes(PAGE)) for at in (BLOCK - PAGE, 0)}, {OK}, "a burst begins")
    with back_end.frozen(pids):
        request = guest.submit(OUT, 0, data)
        test.await_true(lambda: image.copies()[0].read_bytes() == data, "the first brick has it")
        guest.put(request.address, b"2" * BLOCK)
    test.equal(request.wait(), OK, "the write")
    test.await_true(lambda: len({copy.read_bytes() for copy in image.copies()}) == 1,
                    "the replicas are equal", pause_s=1)


def online_resize(test, image):
    served = image.serve()
    guest = served.guest()
    test.equal(guest.write(image.size, b"x" * 512), IOERR, "a write past the end")
    for size in (2 * image.size, image.size + PAGE):
        os.truncate(image.path, size)
        served.signal(signal.SIGHUP)
        test.equal(guest.channel.recv(12), struct.pack("III", 2, 1, 0), "the front end is told")
        test.equal(guest.size(), 2 * image.size, "the disk grows, and never shrinks")
        test.equal(guest.write(image.size, b"x" * 512), OK, "a write to the new part")
    test.equal(guest.read(image.size, 2 * PAGE), None, "a read of what was cut off")


def restarts_with_requests_in_flight(test, image):
    served = image.serve()
    guest, bricks = served.guest(), image.volume.bricks
    for end in (served.kill9, served.stop):
        pages = [RANDOM.randbytes(PAGE) for _ in range(40)]
        guest.flush()
        with back_end.frozen([pid for brick in bricks for pid in brick.server.pids(brick.dir)
                              if end == served.kill9]):
            writes = [guest.submit(OUT, BLOCK + PAGE * n, page, queue=n % 2)
                      for n, page in enumerate(pages)]
            guest.submit(front_end.GET_ID, room=20).wait()      # overtakes them
            end()
        writes.append(guest.submit(OUT, 0, pages[0]))
        served.start()
        guest.reconnect()
        test.equal({write.wait() for write in writes} | {guest.flush()}, {OK}, "all complete once")
        test.check(image.read(BLOCK, 40 * PAGE) == b"".join(pages), "with their data")


def a_new_process_waits_for_the_old_ones_io(test, image):
    served = image.serve()
    test.check("Address already in use" in served.refusal(), "a second process on the socket")
    files = test.run(["grep", "-rs", "", f"/proc/{served.pid}/fdinfo"], ok=None).text
    test.equal("socket.lock" in files, "UserFiles" in files, "its io_uring holds the lock file")
    served.kill9()
    with open(served.socket + ".lock") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        served.spawn(served.argv)
        test.check(served.has_logged("waiting for the previous process") and
                   not harness.socket_answers(served.socket), "it waits")
    test.await_true(lambda: harness.socket_answers(served.socket), "and then listens")


def migration_there_and_back(test, image):
    hosts = [image.serve("--lock-wait=0"), image.serve("--lock-wait=0", host=image.pool.client)]
    guest, expected = hosts[0].guest(), [bytes(PAGE)] * 4
    for move in range(1, 4):
        test.check([guest.read(n * BLOCK, PAGE) for n in range(4)] == expected, "current data")
        expected[:move + 1] = [RANDOM.randbytes(PAGE) for _ in range(move + 1)]
        guest.write(move * BLOCK, expected[move])       # fills a hole that the other has read
        writes = [guest.submit(OUT, n * BLOCK, expected[n], queue=n % 2) for n in range(move)]
        with guest.migrate(hosts[move % 2].socket):
            test.equal({write.wait() for write in writes} | {guest.flush()}, {OK}, "it goes on")
        test.check("lock" in image.qemu_write(), "the destination has the lock")


def migration_logs_each_changed_page(test, image):
    guest = image.serve().guest()
    guest.start_logging()
    guest.write(0, bytes(PAGE))
    guest.stop()
    test.check("lock" in image.qemu_write(), "the image is reserved for the destination")
    guest.free = front_end.MEMORY // 2 - 2 * PAGE - 512
    requests = [guest.submit(IN, 0, room=5 * PAGE), guest.submit(OUT, BLOCK, b"x" * 3 * PAGE),
                guest.submit(front_end.GET_ID, room=20, queue=1)]
    before, guest.log[:] = guest.memory[:], bytes(len(guest.log))
    guest.start()       # as after a migration that has failed
    test.equal({request.wait() for request in requests}, {OK}, "the source goes on")
    guest.stop()
    pages = set(range(0, front_end.MEMORY, PAGE)) - {queue.available for queue in guest.queues}
    test.equal({at for at in pages if guest.log[at // PAGE // 8] >> at // PAGE % 8 & 1},
               {at for at in pages if guest.memory[at:at + PAGE] != before[at:at + PAGE]},
               "the logged pages")


def a_second_guest_is_refused(test, image):
    served, rival = image.serve(), image.serve("--lock-wait=0", host=image.pool.client)
    with served.guest() as guest:
        guest.write(0, b"1" * 512)
        test.check(bad_input.is_disconnected(served.guest), "on the same socket")
        for pause in (guest.stop, guest.reset):
            pause()
            test.check('Failed to get "write" lock' in image.qemu_write(), "on a mount")
            guest.start()
        second = rival.guest()
        test.equal(second.write(0, b"2" * 512), IOERR, "through another process")
        test.check(rival.has_logged("is in use"), "which says why")
    second.reset()
    test.equal(second.start().write(0, b"2" * 512), IOERR, "also after the first has ended")
    second.close()
    test.equal(rival.guest().read(0, 512), b"1" * 512, "a new guest gets the image")


def qemu_on_a_mount_keeps_its_image(test, image):
    patient = image.serve("--lock-wait=600")
    with subprocess.Popen(["qemu-io", "-f", "raw", image.path], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as qemu:
        qemu.stdout.read(1)     # its prompt
        with image.serve("--lock-wait=0", "--read-only").guest() as reader:
            test.equal(reader.read(0, 512), None, "a reader is refused")
        write = patient.guest().submit(OUT, 0, b"x" * 512)
        test.check(patient.has_logged("waiting for the lock") and not write.is_done(), "one waits")
    test.equal(write.wait(), OK, "until QEMU has ended")


def a_guest_does_not_resume_after_another(test, image):
    served = image.serve()
    guest = served.guest()
    guest.write(0, b"1" * 512)
    served.stop()
    with image.serve().guest() as other:
        other.write(0, b"2" * 512)
    served.start()
    test.equal((guest.reconnect().write(0, b"1" * 512), image.read(0, 512)), (IOERR, b"2" * 512),
               "its write")


def read_only_images_are_shared(test, image):
    image.qemu_write()
    image.path.chmod(0o400)
    test.check("Permission denied" in image.back_end().refusal(), "it needs --read-only")
    for guest in [image.serve("--read-only").guest() for _ in range(2)]:
        test.check(guest.features & front_end.F_RO, "the guest is told")
        test.equal({guest.write(0, bytes(512)), guest.erase(DISCARD, 0, PAGE),
                    guest.erase(WRITE_ZEROES, 0, PAGE)}, {IOERR}, "changes")
        test.equal((guest.flush(), guest.read(0, 512)), (OK, b"Q" * 512), "flush and read")
        test.check("lock" in image.qemu_write(), "a writer is kept out")


def qcow2_is_refused_unless_a_guest_wrote_it(test, image):
    served, header = image.serve(), b"QFI\xfb".ljust(512)
    served.guest().write(0, header)
    served.stop()
    test.equal(served.start().guest().read(0, 512), header, "a guest's header is data")
    served.stop()
    test.run(["qemu-img", "create", "-f", "qcow2", str(image.path), "1M"])
    advice = served.refusal().partition("on a mount: ")[2].partition(" (")[0]
    test.run(advice.split(), cwd=image.path.parent)
    test.equal(os.path.getsize(f"{image.path}.raw"), MIB, "the advised command converts it")
    os.truncate(image.path, MIB)
    test.equal(image.serve("--raw").guest().read(0, 512)[:4], header[:4], "--raw")


def a_read_only_volume_can_be_served(test, image):
    image.qemu_write()
    image.pool[0].gluster("volume", "set", image.volume.name, "features.read-only", "on")
    test.equal(image.serve("--read-only").guest().read(0, 512), b"Q" * 512, "a read")


def replicas_can_be_added_under_a_guest(test, image):
    guest, added = image.serve().guest(), image.pool.new_bricks(2)
    test.equal({guest.write(0, b"1" * PAGE) for _ in range(9)}, {OK}, "writes, which get a lease")
    image.pool[0].gluster("volume", "add-brick", image.volume.name, "replica", "3",
                          *(brick.name for brick in added), "force")
    image.volume.bricks += added
    test.equal({guest.write(0, b"2" * PAGE), guest.flush()}, {OK}, "a later write")
    test.await_true(lambda: all(copy.exists() and copy.read_bytes()[:PAGE] == b"2" * PAGE
                                for copy in image.copies()), "all replicas get it", pause_s=0.5)
    test.check("lock" in image.qemu_write(), "the guest keeps its lock")


def main(test):
    pool = cluster.Cluster(test, servers=1)
    back_end.install_groups(pool)
    back_end.run_cases(pool, pool.create("single"), [
        requests_on_a_server, a_new_process_waits_for_the_old_ones_io, read_only_images_are_shared,
        migration_logs_each_changed_page, qcow2_is_refused_unless_a_guest_wrote_it,
        *bad_input.CASES, replicas_can_be_added_under_a_guest])
    common = [requests_on_a_client_without_io_uring, online_resize, migration_there_and_back,
              a_second_guest_is_refused, qemu_on_a_mount_keeps_its_image,
              a_guest_does_not_resume_after_another, restarts_with_requests_in_flight]
    back_end.run_cases(pool, pool.create("virt", "replica 3", back_end.VIRT), [
        local_reads_use_one_thread_which_then_sleeps, a_changing_buffer_leaves_equal_replicas,
        requests_on_a_server, *common, a_read_only_volume_can_be_served])
    for name, layout in (("dispersed", "disperse 3 redundancy 1"),
                         ("arbiter", "replica 3 arbiter 1")) if test.args.all_layouts else ():
        back_end.run_cases(pool, pool.create(name, layout), common)


def add_arguments(parser):
    selection.add_argument(parser)
    parser.add_argument("--all-layouts", action="store_true", help="also disperse and arbiter")


harness.main(main, __doc__, add_arguments, leases=True)
