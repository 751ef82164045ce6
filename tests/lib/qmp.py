# SPDX-License-Identifier: LGPL-2.1-or-later
"""QEMU's control protocol, on a socket that is connected before QEMU starts.

With a listening socket, two threads of QEMU 7.2 can both accept an early connection. The main
thread then waits for a second one for ever."""
import json
import socket
import subprocess
import threading


class Process(subprocess.Popen):
    """Starts the QEMU that `argv` names."""

    def __init__(self, argv, limit_s, **more):
        ours, theirs = socket.socketpair()
        with ours, theirs:
            ours.settimeout(limit_s)
            super().__init__([*argv, "-chardev", f"socket,id=qmp,fd={theirs.fileno()}",
                              "-mon", "chardev=qmp,mode=control"],
                             pass_fds=[theirs.fileno()], **more)
            self.stream = ours.makefile("rwb")
        self.turn, self.is_negotiated = threading.Lock(), False

    def exchange(self, command, arguments):
        self.stream.write(json.dumps({"execute": command, "arguments": arguments}).encode() + b"\n")
        self.stream.flush()
        for message in map(json.loads, self.stream):
            if "return" in message or "error" in message:
                return message
        raise ConnectionResetError("QEMU has ended")

    def ask(self, command, arguments):
        """The reply, which has "return" or "error". OSError: there is none."""
        with self.turn:
            if not self.is_negotiated:
                self.exchange("qmp_capabilities", {})
                self.is_negotiated = True
            return self.exchange(command, arguments)
