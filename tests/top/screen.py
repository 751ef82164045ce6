#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The screen of `gluster top` in tmux: keys, sizes, names that hold escapes, and frozen servers."""
import contextlib
import os
import re
import signal
import time
import unicodedata

import loads
from loads import BIN, DAEMON, LIMIT_S, home, running

import cluster
import harness

NAME = b"\x1b]2;owned\x07\x1b[2J\n\xff\xc2\x9b\xe2\x80\xae%s%n"
SHOWN = r"/\x1b]2;owned\x07\x1b[2J\x0a\xff\xc2\x9b\xe2\x80\xae%s%n"
WIDE = "日本語" * 12 + "終"


class Terminal:
    """A shell on a server, in a tmux server of the test's own."""

    def __init__(self, test, server):
        self.test, self.socket = test, test.fresh_dir("tmux") + "/socket"
        self.tmux("new-session", "-d", "-x", "150", "-y", "24", *server.prefix, "env", "PS1=$ ",
                  "LC_ALL=C.UTF-8", "PATH=%s:/bin" % os.path.dirname(cluster.program("ours",
                                                                                     "gluster")),
                  "bash", "--norc")

    def tmux(self, *words):
        return self.test.run(["tmux", "-u", "-f", "/dev/null", "-S", self.socket, *words]).text

    def text(self):
        return self.tmux("capture-pane", "-p")

    def type(self, *keys):
        self.tmux("send-keys", *keys)

    def shows(self, pattern):
        return self.test.await_true(lambda: re.search(pattern, self.text()),
                                    lambda: f"{pattern} on the screen:\n{self.text()}", pause_s=0.2)


def width_of(text):
    return sum(2 if unicodedata.east_asian_width(one) in "WF" else 1 for one in text)


def keys(terminal, pid):
    terminal.type("gluster top v", "Enter")
    terminal.shows(rf"^Volume v by process, sorted by load\n(.*\n){{3}}.* daemon +{pid} ")
    terminal.type("u", "w")
    terminal.shows(r"by user, sorted by written\n(.*\n){2}.*DIRECTORY\n.* bin ")
    terminal.type("c", "t")
    terminal.shows("by client, sorted by waiting")
    terminal.type("d", "o")
    terminal.shows(r"by directory, sorted by operations\n(.*\n){2}.*DIRECTORY\n.* daemon ")
    terminal.type("C-z")
    terminal.shows("Stopped")
    terminal.type("fg", "Enter")
    terminal.shows("by directory")


def names(test, terminal, server):
    terminal.shows(re.escape(SHOWN) + "\n")
    terminal.shows("/" + WIDE + "\n")
    test.check("owned" not in terminal.tmux("display-message", "-p", "#{pane_title}"),
               "the title is untouched")
    for locale, wide in ("C.UTF-8", WIDE), ("C", r"\xe6\x97\xa5"):
        text = server.run([cluster.program("ours", "gluster"), "top"], env={"LC_ALL": locale}).text
        test.check(SHOWN in text and wide in text and text.replace("\n", "").isprintable(),
                   f"the table in {locale}: {text!r}")


def sizes(test, terminal):
    for columns, lines in (1, 1), (20, 3), (79, 10), (80, 24):
        terminal.tmux("resize-window", "-x", str(columns), "-y", str(lines))
        if columns > 70:
            line = terminal.shows(r"(?m)^(.*\.\..*終)\n(.*\n)*By .*\n\Z")[1]
            test.check(columns - 1 <= width_of(line) <= columns, f"it fills {columns}: {line}")


def frozen(test, terminal, pool):
    os.kill(pool[1].glusterd.pid, signal.SIGSTOP)
    terminal.shows("Server s2 is not counted")
    terminal.type("p")
    terminal.shows(r"by process(.*\n)+.* daemon ")
    os.kill(pool[1].glusterd.pid, signal.SIGCONT)
    os.kill(pool[0].glusterd.pid, signal.SIGSTOP)
    try:
        terminal.shows(r"No new figures for \d+ s")
        terminal.type("u")
        terminal.shows("by user")
        began = time.monotonic()
        terminal.type("q")
        terminal.shows(r"\$\s*\Z")
        test.timed(time.monotonic() - began < 2, "q ends it at once")
    finally:
        os.kill(pool[0].glusterd.pid, signal.SIGCONT)
    terminal.type("echo status $?", "Enter")
    terminal.shows("status 0")


def ends(test, terminal, server):
    terminal.type("clear; gluster top none; echo status $?", "Enter")
    terminal.shows(r"Volume none does not exist\n(.*\n)?status 1")
    terminal.type("clear; TERM=unknown gluster top; gluster", "Enter")
    terminal.shows(r"WRITE/s(.*\n)+gluster>")
    for _ in range(2):
        terminal.type("top", "Enter")
        terminal.shows("quit\n")
        terminal.type("C-c")
        terminal.shows(r"gluster>\s*\Z")
    terminal.type("volume list", "Enter", "top", "Enter")
    terminal.shows("quit\n")
    terminal.tmux("kill-server")
    test.await_true(lambda: not server.pids("gluster"), "it ends with its terminal")


def story(test):
    pool = cluster.Cluster(test, 2)
    pool.create("v", "replica 2", {"performance.write-behind": "off"})
    mount, terminal = pool.mount("v"), Terminal(test, pool[0])
    with contextlib.ExitStack() as stack:
        pid = stack.enter_context(running(loads.writing(0.01, 1), home(mount, NAME), DAEMON))
        stack.enter_context(running(loads.writing(0.2), home(mount, WIDE), BIN))
        with test.step("keys", LIMIT_S):
            keys(terminal, pid)
        with test.step("names stay text", LIMIT_S):
            names(test, terminal, pool[0])
        with test.step("sizes", LIMIT_S):
            sizes(test, terminal)
        with test.step("frozen servers", LIMIT_S):
            frozen(test, terminal, pool)
        with test.step("failures, the shell, and a terminal that closes", LIMIT_S):
            ends(test, terminal, pool[0])


harness.main(story, __doc__)
