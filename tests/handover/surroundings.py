#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A hand-over and a recovery depend neither on the caller's environment nor on one server."""
import errno
import os
import pathlib
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import moving

LIMIT_S = 120


def the_guard_ignores_the_environment(test, pool):
    env = {"TMOUT": "1", "SHELLOPTS": "errexit:nounset", "BASH_FUNC_read%%": "() { return 1; }",
           "MORTAR_TIMEOUT_MAX": "30", "ODD": "a 'b'\n$c"}
    shell = os.path.realpath("/bin/sh")
    for program in "/bin/bash", shell:
        test.run(["mount", "--bind", program, shell])
        mount = moving.Mount(pool, env=env)
        first = mount.processes()
        time.sleep(2)
        test.equal(mount.processes(), first, f"the processes with {program}, after TMOUT")
        mount.crash()
        pid, = mount.processes()
        variables = pathlib.Path(f"/proc/{pid}/environ").read_text().split("\0")
        test.check("ODD=" + env["ODD"] in variables, "the new process has the old one's variables")
        test.check(not any("MORTAR_KEPT" in one for one in variables), "and none of the guard's")
        (mount.dir / "file").write_text("text")
        mount.umount()
        test.run(["umount", "-l", shell])


def a_hand_over_logs_no_error(test, pool):
    mount = moving.Mount(pool)
    for _ in range(3):
        mount.hand_over()
    test.equal([line for line in mount.log().splitlines() if "] E [" in line], [], "errors")
    mount.umount()


def the_error_of_a_held_write_is_handed_over(test, pool):
    pool.create("small", options={"performance.write-behind": "on"})
    mount = moving.Mount(pool, volume="small")
    writer = moving.Program(test, f"fd = os.open('{mount.dir}/log', os.O_WRONLY | os.O_CREAT)",
                            "os.write(fd, b'line')", "os.fsync(fd)")

    def has_failed():
        """A write is held only if it closely follows one that has succeeded."""
        pool[0].gluster("volume", "set", "small", "features.read-only", "off")
        writer.errno_of("import threading; stop = threading.Event()")
        writer.errno_of("exec('def run():\\n while not stop.wait(0.001): os.write(fd, b\"line\")')")
        writer.errno_of("threading.excepthook = id; (t := threading.Thread(target=run)).start()")
        pool[0].gluster("volume", "set", "small", "features.read-only", "on")
        writer.errno_of("t.join(5); stop.set(); t.join()")
        return "a delayed write" in mount.log()

    test.await_true(has_failed, "a held write fails", LIMIT_S)
    pool[0].gluster("volume", "set", "small", "features.read-only", "off")
    for _ in range(2):
        mount.hand_over()
    test.equal([writer.errno_of("os.fsync(fd)") for _ in range(2)], [errno.EROFS, 0], "its syncs")
    writer.end()
    mount.umount()


def a_refusal_names_the_file_and_its_process(test, pool):
    volume = pool.create("spread", "distribute 2", {"network.ping-timeout": "2"})
    mount = moving.Mount(pool, volume="spread")
    writer = moving.Program(test, f"fd = os.open('{mount.dir}/log', os.O_WRONLY | os.O_CREAT)",
                            "os.write(fd, b'line'); os.close(os.dup(fd))")
    brick, = (one for one in volume.bricks if os.path.exists(one.dir + "/log"))
    os.rename(brick.dir, brick.dir + ".away")
    brick.kill()
    mount.check_refusal(f"{mount.dir}/log, opened by process {writer.process.pid}")
    os.rename(brick.dir + ".away", brick.dir)
    pool[0].gluster("volume", "start", "spread", "force")
    writer.end()
    mount.umount()


def a_recovery_commits_little_memory(test, pool):
    """This limit counts what strict overcommit does: private, writable mappings."""
    mount = moving.Mount(pool)
    mount.install(f'#!/bin/sh\nulimit -d 400000; exec {mount.program} "$@"\n')
    mount.crash()
    test.check("recovered" in mount.log(), "the log")
    mount.umount()


def the_named_server_and_the_name_server_are_off(test, pool):
    mount = moving.Mount(pool)
    (mount.dir / "file").write_text("text")
    pool[0].power_off()
    test.await_true(lambda: not harness.errno_of((mount.dir / "new").touch), "it goes on", LIMIT_S)
    with pool.dns.stopped():
        for step in mount.crash, mount.hand_over, mount.crash:
            step()
            test.equal((mount.dir / "file").read_text(), "text", "after a " + step.__name__)
        mount.umount()
    pool[0].start()


def a_servers_own_mount_moves_after_the_pool_is_secured(test, pool):
    mount = moving.Mount(pool, pool[0])
    test.await_true(lambda: pool[0].try_gluster("pool", "secure").status == 0, "securing", LIMIT_S)
    for _ in range(2):
        mount.hand_over()
        (mount.dir / "file").write_text("secured")
    mount.umount()


def story(test):
    harness.disown_orphans()
    pool = cluster.Cluster(test, 3, dns=True)
    pool.create("v", "replica 3")
    for case in (the_guard_ignores_the_environment, a_hand_over_logs_no_error,
                 the_error_of_a_held_write_is_handed_over,
                 a_refusal_names_the_file_and_its_process, a_recovery_commits_little_memory,
                 the_named_server_and_the_name_server_are_off,
                 a_servers_own_mount_moves_after_the_pool_is_secured):
        with test.step(case.__name__, limit=300):
            case(test, pool)


harness.main(story, __doc__)
