# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the tests of the trash share."""
import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import healing
import trees

ON = {"features.trash": "on"}


def small_disk(test, pool, name, mib):
    """A brick on a file system of its own, so that the host's free space does not matter."""
    path = f"{pool.dir}/{name}"
    os.mkdir(path)
    test.run(["truncate", "-s", f"{mib}M", path + ".image"])
    test.run(["mkfs.ext4", "-q", "-m0", "-b4096", path + ".image"])
    test.run(["mount", "-o", "loop", path + ".image", path])
    return cluster.Brick(pool[0], path + "/brick")


class Volume(healing.Replicas):
    def __init__(self, pool, name, volume_type="distribute 1", options=None, **more):
        super().__init__(pool, name, volume_type, ON | (options or {}), **more)

    def paths(self, *words):
        entries = json.loads(self.command("trash", "list", *words, "--json"))["entries"]
        return [entry["path"] for entry in entries]

    def shell(self, script, uid=0, top=None, ok=(0,)):
        return self.test.run(["setpriv", f"--reuid={uid}", f"--regid={uid}", "--clear-groups",
                              "sh", "-ec", script], cwd=top or self.dir, ok=ok, limit=300).text

    def snapshot(self):
        return trees.snapshot(self.dir, with_gfid=False, without=("ino",))

    def await_rebalance(self):
        self.command("rebalance", "start", "force")
        self.test.await_true(lambda: "in progress" not in self.command("rebalance", "status"),
                             "the rebalance ends", pause_s=0.5)
        self.test.check("failed" not in self.command("rebalance", "status"), "it succeeds")

    def hand_over(self, kind):
        """The pool has one server."""
        self.mounts.pop().umount()
        self.command("stop")
        self.pool[0].kill()
        self.pool[0].start(kind)
        self.command("start")
        self.dir = self.mount(kind)
