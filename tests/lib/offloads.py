# SPDX-License-Identifier: LGPL-2.1-or-later
"""The work that threads other than its lanes have done for a daemon."""
import os
import re
from types import SimpleNamespace

import harness


def kinds(pid):
    """The counters of the statedump's section that are not 0."""
    process = SimpleNamespace(pid=pid, name=f"process {pid}", signal=lambda n: os.kill(pid, n))
    dump = harness.Daemon.statedump(process)
    section = re.search(r"^\[offload\]\n((?:.+=\d+\n)+)", dump, re.M)
    return {name for name, count in re.findall(r"(.+)=(\d+)", section[1]) if int(count)}
