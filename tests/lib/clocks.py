# SPDX-License-Identifier: LGPL-2.1-or-later
"""Wrong clocks for single processes, through libfaketime. The machine's clock is never set."""
import contextlib
import glob


def prefix(offset, monotonic=False):
    """The words before a command whose wall clock is off by `offset`, such as "+30d" or "-300".
    With `monotonic`, a speed such as "+0 x0.7" applies to its timers too."""
    library, = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
    return ["env", "LD_PRELOAD=" + library, "FAKETIME=" + offset, "NO_FAKE_STAT=1",
            *([] if monotonic else ["DONT_FAKE_MONOTONIC=1"])]


@contextlib.contextmanager
def wrong(host, offset, monotonic=False):
    """What the host starts within the block keeps that clock, and so do its children."""
    before = host.prefix
    host.prefix = [*before, *prefix(offset, monotonic)]
    try:
        yield
    finally:
        host.prefix = before
