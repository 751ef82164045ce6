#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""GlusterFS's client reads no stale data from a brick that Mortar's clients work without."""
import contextlib
import mmap
import os
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import clinic as clinics
import harness
import healing

FILES, PAGE = 6, 4096
ASK_AGAIN_S = 5


def private_state(mount):
    """Empty while the client has no quorum, because it cannot look up the root then."""
    path = mount.dir + "/.meta/graphs/active/v-replicate-0/private"
    with contextlib.suppress(OSError):
        return healing.read(path).replace(b" ", b"")
    return b""


def is_omitted(mount):
    return b"sidelined-bricks=1" in private_state(mount)


def begin(clinic):
    bricks = clinic.create("v", "replica 3").bricks
    clinic.await_healthy()
    mount = clinic.pool.mount("v")
    for number in range(FILES):
        healing.write(f"{mount.dir}/{number}", bytes(1 << 20))
    return bricks, mount


def mount_older(clinic):
    """It reads the last brick for as long as it takes that one for current."""
    return clinic.pool.mount("v", "genuine",
                             args=["--xlator-option", "*-replicate-*.read-subvolume-index=2"])


@contextlib.contextmanager
def reader(test, mount, older):
    """Yields a function that overwrites the files, and checks what open descriptors then read."""
    fds = [os.open(f"{older.dir}/{number}", os.O_RDONLY | os.O_DIRECT) for number in range(FILES)]
    page = mmap.mmap(-1, PAGE)

    def overwrite_and_check(byte):
        for number, fd in enumerate(fds):
            with open(f"{mount.dir}/{number}", "r+b", 0) as file:
                os.pwrite(file.fileno(), bytes([byte]) * PAGE, 1 << 19)
                os.fsync(file.fileno())
            test.equal((os.preadv(fd, [page], 1 << 19), page[0]), (PAGE, byte), "a direct read")

    try:
        yield overwrite_and_check
    finally:
        for fd in fds:
            os.close(fd)


def byte_on(brick):
    return healing.read(brick.dir + "/0")[1 << 19]


def sideline(clinic, value):
    clinic.here.gluster("volume", "set", "v", "cluster.sideline", value)


def a_connected_client_keeps_the_brick_in_use(test, clinic):
    bricks, mount = begin(clinic)
    older = mount_older(clinic)
    with reader(test, mount, older) as overwrite_and_check:
        overwrite_and_check(1)
        sideline(clinic, bricks[2].name)
        clinic.see("BRICK_SIDELINED", "degraded", bricks[2].name, "stays in use")
        test.await_true(lambda: b"has clients of GlusterFS" in healing.read(mount.log), "a refusal")
        overwrite_and_check(2)
    test.equal((is_omitted(mount), byte_on(bricks[2])), (False, 2), "the brick's part")
    test.equal({brick["state"] for brick in clinic.report()["volumes"][0]["sets"][0]["bricks"]},
               {"up"}, "the states")
    older.umount()
    test.await_true(lambda: is_omitted(mount), "it is sidelined once that client has gone")
    clinic.cure(clinic.see("BRICK_SIDELINED", "degraded", text="one copy fewer"))
    clinic.delete("v", mount)


def a_later_client_gets_the_brick_when_it_is_needed(test, clinic):
    bricks, mount = begin(clinic)
    sideline(clinic, bricks[2].name)
    test.await_true(lambda: is_omitted(mount), "it is sidelined")
    older = mount_older(clinic)
    with reader(test, mount, older) as overwrite_and_check:
        overwrite_and_check(1)
        time.sleep(ASK_AGAIN_S)
        overwrite_and_check(2)
        test.equal((is_omitted(mount), byte_on(bricks[2])), (True, 0), "the brick's part")
        test.check(b"child_up[2]=0" in private_state(older), "that client is refused there")
    clinics.unplug_disk(bricks[0])
    test.await_true(lambda: b"child_up[2]=1" in private_state(older), "it is admitted")
    with reader(test, mount, older) as overwrite_and_check:
        overwrite_and_check(3)
    clinics.plug_disk(bricks[0])
    clinic.delete("v", mount, older)


def a_client_hears_of_a_brick_that_another_cannot_reach(test, clinic):
    bricks, mount = begin(clinic)
    mount.umount()
    mount = clinic.pool.mount("v", on=clinic.here)
    older = mount_older(clinic)
    with reader(test, mount, older) as overwrite_and_check:
        overwrite_and_check(1)
        time.sleep(2)       # until the bursts have ended
        clinic.here.gluster("volume", "heal", "v", "disable")
        overwrite_and_check(2)
        clinic.pool.cut(clinic.here, [bricks[2].server])
        overwrite_and_check(3)
        test.equal(byte_on(bricks[2]), 2, "the brick's part")
        clinic.pool.reconnect()
    clinic.await_report(lambda report: all(server["state"] == "up" for server in report["servers"]),
                        "the pool is connected")
    clinic.delete("v", mount, older)


CASES = [a_connected_client_keeps_the_brick_in_use, a_later_client_gets_the_brick_when_it_is_needed,
         a_client_hears_of_a_brick_that_another_cannot_reach]

if __name__ == "__main__":
    harness.main(lambda test: clinics.Clinic(test).run_cases(CASES), __doc__, clinics.add_arguments)
