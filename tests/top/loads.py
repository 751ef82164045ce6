# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the tests of `gluster top` share: processes that keep a volume busy, and its reports."""
import contextlib
import fcntl
import itertools
import os
import pwd
import signal
import sys
import threading
import time
import traceback

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[1:1] = [os.path.join(HERE, "..", name) for name in ("lib", "gfapi", "chaos", "safety")]
import monitoring

LIMIT_S = 200
HOST = os.uname().nodename
DAEMON, BIN = pwd.getpwnam("daemon").pw_uid, pwd.getpwnam("bin").pw_uid


def home(mount, name):
    path = os.path.join(os.fsencode(mount.dir), os.fsencode(name))
    os.makedirs(path)
    os.chmod(path, 0o777)
    return path


@contextlib.contextmanager
def running(function, directory, uid=0):
    """Runs it in a process of that user, in that directory, and yields the pid."""
    pid = os.fork()
    if pid == 0:
        try:
            os.chdir(directory)
            os.setuid(uid)
            function()
        except BaseException:
            traceback.print_exc()
        os._exit(1)
    try:
        yield pid
    finally:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)


def writing(pause_s, size=4096):
    def write():
        file = os.open(str(os.getpid()), os.O_WRONLY | os.O_CREAT)
        while True:
            os.pwrite(file, bytes(size), 0)
            time.sleep(pause_s)
    return write


def making_directories():
    for number in itertools.count():
        os.mkdir(str(number))
        time.sleep(0.002)


def making_temporary_files():
    for number in itertools.count():
        with open(str(number), "wb") as file:
            file.write(b"x")
        os.unlink(str(number))
        time.sleep(0.002)


def threading_out():
    def make(name):
        for number in itertools.count():
            os.mkdir(f"{name}-{number}")
            time.sleep(0.06)
    for name in range(30):
        threading.Thread(target=make, args=(name,)).start()
    signal.pause()


def forking():
    for number in itertools.count():
        os.spawnlp(os.P_WAIT, "mkdir", "mkdir", "-p", f"{number}/inner")


def locking():
    file = os.open("locked", os.O_RDWR)
    fcntl.lockf(file, fcntl.LOCK_EX)
    signal.pause()


def lock_file(directory):
    os.close(os.open(directory + b"/locked", os.O_CREAT))
    os.chmod(directory + b"/locked", 0o666)


def await_row(test, server, what, view="processes", words=(), first=False, **fields):
    """Returns the row with those fields, and its report."""
    report = {}

    def found():
        report.update(monitoring.ask(server, "top", *words))
        return [row for row in report[view][:1 if first else None]
                if fields.items() <= row.items()]
    rows = test.await_true(found, lambda: f"{what}: {report[view][:4]} {report['incomplete']}",
                           pause_s=0.5)
    return rows[0], report
