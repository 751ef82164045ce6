# SPDX-License-Identifier: LGPL-2.1-or-later
"""A server whose /var/lib/glusterd has no space."""
import contextlib


@contextlib.contextmanager
def full(server):
    """Gives the path of the file that fills it."""
    state = "/var/lib/glusterd"
    server.glusterd.stop()
    server.run(["mount", "--make-private", state])
    server.run(["mount", "-t", "tmpfs", "-o", "size=8m", "none", state])
    server.run(["cp", "-a", server.work + "/.", state])
    server.start()
    server.run(["dd", "if=/dev/zero", f"of={state}/filler", "bs=64k", "count=200"], ok=None)
    yield state + "/filler"
    server.run(["rm", "-f", state + "/filler"])
    server.glusterd.stop()
    server.run(["cp", "-a", state + "/.", server.work])
    server.run(["umount", "--lazy", state])
    server.start()
