#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""QEMU and nbdkit write an image only with its lock, and ordinary work does not notice that."""
import concurrent.futures
import functools
import os
import shutil
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import qmp
import selection
import volumes

LIMIT_S = 120
LOCKED = "another guest or program has locked"


class Site:
    def __init__(self, test):
        self.test, self.env = test, volumes.environment()
        self.pool = cluster.Cluster(test, servers=1)
        self.pool.create("test", "replica 3", {"features.shard": "on", "auth.allow": "*",
                                               "features.shard-block-size": "4MB"})
        self.mount = self.pool.mount("test").dir

    def run(self, *argv, ok=(0,)):
        return self.test.run(argv, limit=LIMIT_S, ok=ok, env=self.env).text

    def image(self, name, kind="raw"):
        url = f"gluster://{self.pool[0].address}/test/{name}"
        self.run("qemu-img", "create", "-q", "-f", kind, url, "16M")
        return url

    def io(self, url, *commands, kind="raw", flags=(), ok=(0,)):
        words = [word for command in commands for word in ("-c", command)]
        return self.run("qemu-io", "-f", kind, *flags, *words, url, ok=ok)

    def is_locked(self, name):
        """As QEMU on a mount sees it."""
        return "lock" in self.io(f"{self.mount}/{name}", "length", ok=None)


class Process:
    def __init__(self, site, argv, start=subprocess.Popen):
        self.test, self.home = site.test, site.test.fresh_dir("process")
        with open(self.home + "/output", "wb") as out:
            self.process = start(argv, env={**os.environ, **site.env}, stdout=out, stderr=out,
                                 stdin=subprocess.DEVNULL)

    def output(self):
        with open(self.home + "/output", encoding="utf-8") as output:
            return output.read()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end()

    def end(self):
        self.process.terminate()
        self.process.wait(LIMIT_S)


class Nbdkit(Process):
    def __init__(self, site, url):
        plugin = harness.build_dir() + "/src/nbd/nbdkit-gluster-plugin.so"
        socket = site.test.fresh_dir("nbd") + "/socket"
        super().__init__(site, ["nbdkit", "-f", "--log=stderr", "-U", socket, plugin, url])
        self.test.await_true(lambda: os.path.exists(socket), self.output)
        self.url = "nbd:unix:" + socket


class Qemu(Process):
    """Without a machine: its monitor makes the requests."""

    def __init__(self, site, url, kind="raw", more=()):
        super().__init__(site, [
            "qemu-system-x86_64", "-M", "none", "-nodefaults", "-display", "none", *more,
            "-drive", f"if=none,id=d,cache=none,discard=on,format={kind},file={url}"],
            functools.partial(qmp.Process, limit_s=LIMIT_S))
        self.ask("query-status")

    def ask(self, command, **arguments):
        reply = self.process.ask(command, arguments)
        self.test.require("return" in reply, f"{command}: {reply}\n{self.output()}")
        return reply["return"]

    def monitor(self, line):
        return self.ask("human-monitor-command", **{"command-line": line})

    def does(self, *commands):
        failures = self.output().count("failed")
        said = "".join(self.monitor(f'qemu-io d "{command}"') for command in (*commands, "flush"))
        return not said and self.output().count("failed") == failures

    def must(self, *commands):
        self.test.check(self.does(*commands), f"{commands}: {self.output()}")

    def finish_job(self):
        self.test.await_true(lambda: self.ask("query-block-jobs")[0]["ready"], "the job is ready")
        self.ask("block-job-complete", device="d")
        self.test.await_true(lambda: not self.ask("query-block-jobs"), "the job ends")

    def migrate_to(self, other):
        uri = f"unix:{other.home}/migration"
        other.ask("migrate-incoming", uri=uri)
        self.ask("migrate", uri=uri)
        self.test.await_true(lambda: other.ask("query-status")["running"], other.output)


def readers_pass_a_running_guest(test, site):
    url, copy = site.image("read", "qcow2"), site.image("copy")
    with Qemu(site, url, "qcow2") as guest:
        test.check(not site.is_locked("read"), "an open locks nothing")
        guest.must("write -P 1 5M 64k")
        test.check(site.is_locked("read"), "a write does")
        site.run("qemu-img", "info", url)
        site.run("qemu-img", "convert", "-O", "raw", url, copy)
        site.io(copy, "read -P 1 5M 64k")
        site.io(url, "read -P 1 5M 64k", kind="qcow2")
        guest.must("write -P 2 6M 64k")
    site.io(url, "write 0 4k", kind="qcow2")


def every_kind_of_change_locks(test, site):
    for number, change in enumerate(("write -z 1M 64k", "discard 1M 64k", None)):
        with Qemu(site, site.image(f"kind{number}")) as guest:
            if change:
                guest.must(change)
            else:
                guest.ask("block_resize", device="d", size=32 << 20)
            test.check(site.is_locked(f"kind{number}"), change or "a truncation")


def one_qemu_opens_an_image_twice(test, site):
    url = site.image("twice", "qcow2")
    with Qemu(site, url, "qcow2") as guest:
        guest.must("write -P 1 0 64k")
        guest.ask("drive-backup", device="d", sync="full", target=url + ".backup", format="qcow2")
        test.await_true(lambda: not guest.ask("query-block-jobs"), "the backup ends")
        site.io(url + ".backup", "read -P 1 0 64k", "write 1M 4k", kind="qcow2")
        guest.ask("blockdev-snapshot-sync", **{"device": "d", "snapshot-file": url + ".top"})
        guest.must("write -P 2 5M 64k")
        guest.ask("block-commit", device="d")
        guest.finish_job()
        guest.must("write -P 3 6M 64k")
        guest.ask("drive-mirror", device="d", sync="full", target=url + ".mirror")
        guest.finish_job()
        guest.must("read -P 2 5M 64k", "write -P 4 7M 64k")
    site.io(url, "read -P 2 5M 64k", "read -P 3 6M 64k", kind="qcow2")
    with Qemu(site, site.image("reopened")) as guest:
        guest.must("write 0 4k", "reopen -o cache.direct=off")
        test.check(site.is_locked("reopened"), "the lock outlasts a reopen")
        guest.must("write 0 4k")


def connections_to_one_nbdkit_share_the_lock(test, site):
    with Nbdkit(site, site.image("served")) as server, Qemu(site, server.url) as guest:
        guest.must("read -P 0 1M 4k")
        site.io(server.url, "write -P 1 1M 4k")
        test.check(site.is_locked("served"), "the remaining connection keeps the lock")
        guest.must("write -P 2 2M 4k")
        site.io(server.url, "write -P 3 3M 4k", "read -P 2 2M 4k")


def other_programs_take_no_lock(test, site):
    url = site.image("other")
    with Qemu(site, url) as guest:
        guest.must("write 0 4k")
        site.run("fio", "--name=other", "--filename=other", "--ioengine=gfapi", "--volume=test",
                 "--brick=" + site.pool[0].address, "--rw=write", "--size=16M", "--io_size=8k")


def a_guest_outlasts_its_bricks(test, site):
    for name, layout in ("alone", "distribute 1"), ("three", "replica 3"):
        waits = {"cluster.quorum-wait": "60"} if name == "three" else {}
        bricks = site.pool.create(name, layout, {"auth.allow": "*", **waits}).bricks
        url = f"gluster://{site.pool[0].address}/{name}/image"
        site.run("qemu-img", "create", "-q", url, "16M")
        with Qemu(site, url) as guest, concurrent.futures.ThreadPoolExecutor(1) as thread:
            guest.must("write -P 1 0 4k")
            cluster.kill([pid for brick in bricks for pid in brick.server.pids(brick.dir)])
            time.sleep(1.5)     # the next write reads the mark first
            write = thread.submit(guest.must, "write -P 2 4k 4k", "read -P 1 0 4k")
            time.sleep(1)
            site.pool[0].gluster("volume", "start", name, "force")
            write.result()
            said = site.io(site.pool.mount(name).dir + "/image", "length", ok=(1,))
            test.check("lock" in said, "it still has its lock: " + said)


def outdated_metadata_is_refused(test, site):
    """The rival has ended, so the lock is free."""
    url = site.image("outdated", "qcow2")
    site.io(url, "write 0 8M", kind="qcow2")
    with Qemu(site, url, "qcow2") as guest:
        guest.must("read 0 4k")
        site.io(url, "write -P 1 9M 64k", kind="qcow2")
        test.check(not guest.does("write -P 2 10M 64k"), "the write fails")
        test.check("has changed this image" in guest.output(), guest.output())
    site.io(url, "read -P 1 9M 64k", kind="qcow2")
    site.run("qemu-img", "check", url)
    with Qemu(site, url, "qcow2") as guest:
        guest.must("read 0 4k")
        site.run("qemu-img", "resize", url, "+2G")      # changes only the header and new clusters
        test.check(not guest.does("write -P 2 10M 64k"), "a write after a resize fails")
    site.run("qemu-img", "check", url)
    with Qemu(site, url, "qcow2") as guest:
        site.io(url, "write -P 3 1G 64k", kind="qcow2")     # the guest has read only the L1 table
        test.check(not guest.does("write -P 2 1025M 64k"), "a write beside a new table fails")
    site.io(url, "read -P 3 1G 64k", kind="qcow2")


def a_migration_needs_no_end_of_its_source(test, site):
    """With a stored bitmap, the destination writes before its monitor replies again."""
    url, incoming = site.image("moved", "qcow2"), ("-incoming", "defer")
    site.run("qemu-img", "bitmap", "--add", url, "backup")
    with Qemu(site, url, "qcow2") as source, Qemu(site, url, "qcow2", incoming) as target:
        source.must("write -P 1 5M 64k")
        source.migrate_to(target)
        target.must("write -P 2 6M 64k", "read -P 1 5M 64k")
        source.end()
        test.check(site.is_locked("moved"), "the destination has the lock")
        target.must("write -P 3 7M 64k")
    site.run("qemu-img", "check", url)
    url = site.image("resumed")
    with Qemu(site, url) as source, Qemu(site, url, more=incoming) as target:
        source.must("write -P 1 5M 64k")
        source.migrate_to(target)
        target.must("write -P 2 5M 64k")
        source.ask("cont")
        test.check(not source.does("write -P 3 5M 64k"), "a source that resumes is refused")
        test.check("taken this image over" in source.output(), source.output())
        target.must("read -P 2 5M 64k", "write 0 4k")


def a_migration_through_nbdkit(test, site):
    url = site.image("relayed", "qcow2")
    site.run("truncate", "-s", "8M", site.mount + "/relayed")
    with Nbdkit(site, url) as one, Nbdkit(site, url) as other, \
            Qemu(site, one.url, "qcow2") as source, \
            Qemu(site, other.url, "qcow2", ("-incoming", "defer")) as target:
        source.must("write -P 1 5M 64k")
        source.migrate_to(target)
        source.end()
        target.must("write -P 2 6M 64k", "read -P 1 5M 64k")


def the_second_writer_is_refused(test, site):
    """All rivals wait at once. The guest keeps writing, so a destination is refused too."""
    url = site.image("taken")
    with Qemu(site, url) as guest, Qemu(site, url) as second, Nbdkit(site, url) as server, \
            Qemu(site, url, more=("-incoming", "defer")) as restored, \
            concurrent.futures.ThreadPoolExecutor(8) as threads:
        guest.must("write -P 1 5M 64k")
        with Qemu(site, site.image("unrelated")) as unrelated:
            unrelated.migrate_to(restored)
        programs = [threads.submit(site.io, url, change, ok=(1,)) for change in
                    ("write -z 5M 64k", "discard 5M 64k", "truncate 1M")]
        programs.append(threads.submit(site.run, "qemu-img", "create", url, "1M", ok=(1,)))
        others = [threads.submit(site.io, server.url, "write 5M 4k", ok=(1,)),
                  *(threads.submit(one.does, "write 5M 4k") for one in (second, restored))]
        while not all(one.done() for one in programs + others):
            guest.must("write 9M 4k")
            time.sleep(0.3)
        others[0].result()
        for said in (*(one.result() for one in programs),
                     *(one.output() for one in (second, server, restored))):
            test.check(LOCKED in said and "Stop that one" in said, said)
        guest.must("read -P 1 5M 64k")
        guest.end()
        test.check(not second.does("write 0 4k"), "a refused guest stays refused")


def story(test):
    if not all(map(shutil.which, ("qemu-system-x86_64", "nbdkit", "fio"))):
        test.skip("no QEMU, nbdkit or fio")
        return
    site = Site(test)
    for case in (readers_pass_a_running_guest, every_kind_of_change_locks,
                 one_qemu_opens_an_image_twice, connections_to_one_nbdkit_share_the_lock,
                 other_programs_take_no_lock, outdated_metadata_is_refused,
                 a_migration_needs_no_end_of_its_source, a_migration_through_nbdkit,
                 a_guest_outlasts_its_bricks, the_second_writer_is_refused):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__, limit=600):
                case(test, site)


harness.main(story, __doc__, selection.add_argument)
