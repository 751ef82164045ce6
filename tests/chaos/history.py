# SPDX-License-Identifier: LGPL-2.1-or-later
"""What applications asked for and what they were told. The checkers see nothing else.

    with recorder.operation("blocks", "write", key="f0", value=7) as op:
        access.pwrite(...)
        op.done = True          # the change was acknowledged
        access.fsync(...)
        op.synced = True        # and so was its durability

An OSError ends the block and becomes `op.error`.
"""
import contextlib
import errno
import glob
import itertools
import json
import math
import os
import time
import types

# These errors mean that nothing was changed. After any other the outcome is open.
REFUSALS = {"ENOENT", "EEXIST", "ENOTEMPTY", "ESTALE"}


class Unanswered(OSError):
    """The client gave up on a request that a server may still carry out."""


class Operation(types.SimpleNamespace):
    done = synced = False
    error = value = None
    end = math.inf

    @property
    def is_refused(self):
        return not self.done and self.error in REFUSALS

    def __str__(self):
        hidden = ("id", "workload", "client", "kind", "start", "end")
        facts = " ".join(f"{key}={value}" for key, value in vars(self).items() if key not in hidden)
        return f"[{clock(self.start)}..{clock(self.end)} {self.client} {self.kind} {facts:.300}]"


def clock(monotonic):
    """The time of day, as in the daemons' logs."""
    if monotonic == math.inf:
        return "never"
    wall = monotonic + time.time() - time.monotonic()
    return time.strftime("%H:%M:%S", time.gmtime(wall)) + f"{wall % 1:.3f}"[1:]


class Recorder:
    """An operation is written when it starts and again when it ends: its client may be killed."""

    def __init__(self, folder, client):
        self.folder, self.client, self.ids = folder, client, itertools.count()
        self.fd = os.open(f"{folder}/{client}.history", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        self.errors = []

    def write(self, op):
        os.write(self.fd, json.dumps(vars(op)).encode() + b"\n")

    @contextlib.contextmanager
    def operation(self, workload, kind, **facts):
        op = Operation(id=next(self.ids), client=self.client, workload=workload, kind=kind,
                       start=time.monotonic(), **facts)
        self.write(op)
        try:
            yield op
            op.end = time.monotonic()
        except OSError as error:
            op.error = errno.errorcode.get(error.errno, str(error))
            op.end = math.inf if isinstance(error, Unanswered) else time.monotonic()
            self.errors.append(op)
        self.write(op)


def load(folder):
    """The operations of all clients, in the order of their starts."""
    found = {}
    for path in glob.glob(folder + "/*.history"):
        with open(path, encoding="ascii") as lines:
            for line in lines:
                if line.endswith("\n"):
                    op = Operation(**json.loads(line))
                    found[op.client, op.id] = op
    return sorted(found.values(), key=lambda op: op.start)
