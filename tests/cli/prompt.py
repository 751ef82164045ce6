#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""gluster as a shell at a terminal: what is typed is completed, remembered, asked back, and no
command ends it but `quit`. And its words in bash, which are completed too."""
import os
import pty
import select
import subprocess
import time

import program

LIMIT_S = 60                    # for an answer; a slow machine is no failure


class Terminal:
    def __init__(self, args):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.environ["TERM"] = "xterm"
            os.execv(program.PROGRAM, ["gluster"] + args)

    def type(self, text, answer):
        """Types text, and reads until answer comes. What was read, or None."""
        os.write(self.fd, text.encode())
        read, due = "", time.monotonic() + LIMIT_S
        while answer not in read:
            if not select.select([self.fd], [], [], max(0, due - time.monotonic()))[0]:
                return None
            try:
                read += os.read(self.fd, 4096).decode(errors="replace")
            except OSError:                     # it has ended
                return None
        return read


def completed(*words):
    """What bash offers for the last of these words behind `gluster`."""
    script = os.path.join(program.ROOT, "packaging", "gluster.bash-completion")
    done = subprocess.run(["bash", "--norc", "-c", 'source "$0"; COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))\n'
                           '_gluster; echo "${COMPREPLY[@]}"', script, program.PROGRAM, *words],
                          capture_output=True, text=True, timeout=LIMIT_S, check=False)
    return done.stdout.strip(), done.stderr


def story(test):
    test.equal(completed("volume", "st"), ("start statedump status stop", ""), "the beginning of a word")
    test.equal(completed("po"), ("pool", ""), "the first word")
    test.equal(completed("peer", ""), ("accept detach help probe status", ""),
               "a word that has not begun")
    test.equal(completed("volume", "start", ""), ("", ""), "the name of a volume")
    test.glusterd.reply = {"ret": 0, "volumes": ["first", "second"]}
    shell = Terminal(["--glusterd-sock=" + test.glusterd.path, "--log-file=/dev/null"])
    for text, answer, what in [
            ("", "gluster> ", "the prompt"),
            ("vol\tlis\t\n", "first\r\nsecond\r\ngluster> ", "words are completed"),
            ("volume set-nothing\n", "dump directory\r\n\r\ngluster> ", "a wrong line ends nothing"),
            ("volume delete first\n", "(y/n) ", "a question"),
            ("n\n", "gluster> ", "a no"),
            ("volume delete first\n", "(y/n) ", "the same question"),
            ("y\n", "volume delete: first: success\r\ngluster> ", "a yes"),
            ("\x1b[A\x1b[A\x1b[A\x1b[A\n", "first\r\nsecond\r\ngluster> ", "history")]:
        test.equal(shell.type(text, answer) is not None, True, what)
    os.write(shell.fd, b"quit\n")
    test.equal(os.waitpid(shell.pid, 0)[1], 0, "quit")


program.main(story)
