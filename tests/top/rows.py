#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`gluster top` names a runaway, the callers of each frontend and a lock's holder, to root only."""
import contextlib
import glob
import os
import re
import signal
import threading
import time

import loads
from loads import BIN, DAEMON, HOST, LIMIT_S, await_row, home, running

import access
import cluster
import harness
import monitoring
from schema import schema_errors

OPTIONS = {"nfs.disable": "off", "nfs.register-with-portmap": "off", "nfs.nlm": "off"}


def counts(test, brick):
    """From a statedump: the questions, and the requests that were counted."""
    pattern = brick.server.run_dir + "/gluster/*.dump.*[0-9]"
    for path in glob.glob(pattern):
        os.unlink(path)
    os.kill(brick.pids()[0], signal.SIGUSR1)
    with open(test.await_true(lambda: glob.glob(pattern), "a statedump")[0], "rb") as dump:
        return [int(value) for value in
                re.findall(rb"top-(?:questions|requests-counted)=(\d+)", dump.read())]


def unwatched(test, mount, volume):
    for number in range(50):
        os.mkdir(f"{mount.dir}/unwatched{number}")
    test.equal(counts(test, volume.bricks[0]), [0, 0], "questions and counted requests")


def runaways(test, pool, mount):
    with contextlib.ExitStack() as stack:
        pids = {stack.enter_context(running(loads.writing(0.2), home(mount, f"busy/{number}"), BIN))
                for number in range(20)}
        test.await_true(lambda: pids <= {row["pid"] for row in
                                         monitoring.ask(pool[0], "top")["processes"]},
                        "each busy process has a row", pause_s=0.5)
        for name, function in (("loop", loads.making_directories), ("forks", loads.forking),
                               ("temporary", loads.making_temporary_files),
                               ("threads", loads.threading_out)):
            with running(function, home(mount, "projects/" + name), DAEMON) as pid:
                began = time.monotonic()
                _, report = await_row(
                    test, pool[1], name, first=True, client=HOST, address=pool.client.address,
                    user="daemon", volume="v", directory="/projects/" + name,
                    pid=None if name == "forks" else pid)
                took = time.monotonic() - began
                print(f"  {name}: the first row after {took:.1f} s")
                test.timed(took < 3, f"within 3 s: {took}")
            test.equal(report["directories"][0]["directory"], "/projects/" + name,
                       "the first directory")
            test.equal({row["user"] for row in report["users"] if not row["job"]} - {"root"},
                       {"daemon", "bin"}, "the users")
        test.equal(schema_errors("top", report), [], "violations of the schema")


@contextlib.contextmanager
def repeating(function):
    stop = threading.Event()

    def repeat():
        while not stop.wait(0.05):
            function()
    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def frontends(test, pool, mount):
    gfapi, nfs = access.Gfapi("v", test.fresh_dir("gfapi") + "/log", "s1"), access.Nfs("v", "s1")
    for name, way, fields in (("gfapi", gfapi, {"client": HOST, "pid": os.getpid()}),
                              ("nfs", nfs, {"client": "s1", "process": "NFS"})):
        home(mount, name)
        harness.comes_true(lambda: harness.errno_of(way.list, name) == 0)
        file = way.open(name + "/file", os.O_RDWR | os.O_CREAT | os.O_EXCL)
        with repeating(lambda: way.pwrite(file, bytes(4096), 0)):
            row, _ = await_row(test, pool[0], name, directory="/" + name, user="root", **fields)
        test.check(name == "nfs" or "python" in row["process"], f"the program's name: {row}")
        way.close(file)
    gfapi.api.fini(gfapi.fs)
    for name, other, host in (("glusterfs", pool.mount("v", "genuine"), HOST),
                              ("local", pool.mount("v", on=pool[1]), "s2")):
        with running(loads.writing(0.05), home(other, name), DAEMON) as pid:
            _, report = await_row(test, pool[0], name, words=["v", "sort", "written"], first=True,
                                  client=host, user="daemon", pid=pid, directory="/" + name)
        test.equal(len([row for row in report["clients"] if row["client"] == host]), 1,
                   "rows of one host")
        other.umount()


def locks(test, pool, mount):
    directory = home(mount, "shared")
    loads.lock_file(directory)
    with running(loads.locking, directory, DAEMON) as one, \
            running(loads.locking, directory, BIN) as other:
        lock, report = await_row(test, pool[2], "a wait", view="locks", path="/shared/locked")
        test.equal({(lock[party]["user"], lock[party]["pid"]) for party in ("waiter", "holder")},
                   {("daemon", one), ("bin", other)}, "the waiter and the holder")
        test.equal(schema_errors("top", report), [], "violations of the schema")
        text = pool[0].gluster("top", "v", "by", "user")
        test.check(re.search(rf"\w+@{HOST} {lock['waiter']['pid']} +\w+@{HOST} "
                             rf"{lock['holder']['pid']} +/shared/locked", text), text)


def refusals(test, pool):
    pool[0].gluster("volume", "create", "by", pool.new_bricks(1)[0].name, "force")
    for line, expected in (("top none", "does not exist"), ("top by", "by is not started"),
                           ("top by colour", "Usage"), ("top v sort", "Usage"),
                           ("top v by user sort size", "Usage"), ("--xml top", "Usage"),
                           ("--remote-host=s2 top", "run it as root on a server"),
                           ("--remote-host=s2 --json top", "not allowed")):
        monitoring.refused(test, pool[0], line, expected)
    remote = [cluster.program("ours", "gluster"), "--remote-host=s1", "top"]
    test.check("not allowed" in pool.client.run(remote, ok=(1,)).text, "a client is refused")
    result = pool[0].run(["sh", "-c", f"exec 3<$0; setpriv --reuid={DAEMON} /proc/self/fd/3 top",
                          remote[0]], ok=(1,))
    test.check("top: failed" in result.text and "LOAD" not in result.text,
               "a user on a server is refused: " + result.text)
    test.check("Brick: " in pool[0].gluster("volume", "top", "v", "write"), "volume top")
    pool[0].gluster("volume", "set", "v", "nfs.disable", "on")
    pool.admit_all("v", [pool.client])
    result = pool.client.run(remote, ok=(1,))
    test.check("as root on one of its servers" in result.text,
               "so is one with a key: " + result.text)


def frozen(test, pool, mount, volume):
    with running(loads.writing(0.05), home(mount, "frozen"), DAEMON) as pid:
        await_row(test, pool[0], "the writer", pid=pid)
        for stopped, note in ((pool[2].glusterd.pid, "Server s3 is not counted: it did not reply."),
                              (volume.bricks[1].pids()[0],
                               f"Brick {volume.bricks[1].name} is not counted: it did not reply.")):
            os.kill(stopped, signal.SIGSTOP)
            try:
                began = time.monotonic()
                report = monitoring.ask(pool[0], "top")
                test.timed(time.monotonic() - began < 5, "a reply within 5 s")
                test.check(note in report["incomplete"], f"{note} {report['incomplete']}")
            finally:
                os.kill(stopped, signal.SIGCONT)


def story(test):
    pool = cluster.Cluster(test)
    volume = pool.create("v", "replica 3", OPTIONS)
    mount = pool.mount("v")
    with test.step("nothing is counted while nobody watches", LIMIT_S):
        unwatched(test, mount, volume)
    with test.step("a runaway among 20 busy processes", LIMIT_S):
        runaways(test, pool, mount)
        test.check(all(counts(test, volume.bricks[0])), "the statedump shows the counting")
    with test.step("libgfapi, NFS, GlusterFS and a mount on a server", LIMIT_S):
        frontends(test, pool, mount)
    with test.step("locks", LIMIT_S):
        locks(test, pool, mount)
    with test.step("a frozen server or brick", LIMIT_S):
        frozen(test, pool, mount, volume)
    with test.step("bad words, and who may ask", LIMIT_S):
        mount.umount()
        refusals(test, pool)


harness.main(story, __doc__)
