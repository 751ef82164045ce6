# SPDX-License-Identifier: LGPL-2.1-or-later
"""Disks whose syncs are slow, for the servers of cluster.py.

    limping.prepare(pool, pool.servers)
    limping.delay(pool[2], 200)
"""
import contextlib
import os

import harness


def prepare(pool, servers):
    """Restarts them, and their processes then do without io_uring."""
    for server in servers:
        server.glusterd.stop()
        server.prefix += ["env", "MORTAR_ENV=plain",
                          "LD_PRELOAD=" + pool.test.tool("limping-disk.so")]
        server.start()
    pool.test.await_true(lambda: all("Disconnected" not in server.gluster("pool", "list")
                                     for server in pool.servers), "the pool is connected")


def delay(server, ms, is_queued=False):
    """is_queued: one sync at a time, so that load makes them slower."""
    path = server.run_dir + "/sync-delay"
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)
    if ms:
        harness.write_text(path, f"{ms}{' queued' * is_queued}")
