# SPDX-License-Identifier: LGPL-2.1-or-later
"""What the tests of quota by user and group share. `find` is the judge."""
import collections
import contextlib
import json
import os

import quotas

import harness

ANN, BOB, CAT, STAFF, GUESTS = 61001, 61002, 61003, 62001, 62002
TYPES = ("user", "group")


@contextlib.contextmanager
def acting_as(uid, gid=None, groups=()):
    before = os.getgroups()
    os.setgroups(groups)
    os.setegid(uid if gid is None else gid)
    os.seteuid(uid)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)
        os.setgroups(before)


def own_usage(path, name="user"):
    text = os.getxattr(path, "glusterfs.quota." + name).decode()
    return {key: int(value) for key, value in (word.split("=") for word in text.split())}


class Volume(quotas.Volume):
    """Everybody may write in its root."""

    def __init__(self, *args, **more):
        super().__init__(*args, **more)
        os.chmod(self.root, 0o777)
        os.umask(0)

    def json(self, *words):
        """Without the remarks on standard error."""
        text = self.quota(*words, "--json")
        return json.JSONDecoder().raw_decode(text, text.index("{"))[0]

    def found(self, kind):
        """{ID: (bytes, objects)} outside the trash. A file with several names counts once."""
        form = "%i %y %b " + ("%U" if kind == "user" else "%G") + "\n"
        totals = collections.defaultdict(lambda: (0, 0))
        for line in set(self.test.run(["find", self.root, "-printf", form]).text.splitlines()):
            _, letter, blocks, owner = line.split()
            size, count = totals[int(owner)]
            totals[int(owner)] = size + 512 * int(blocks) * (letter != "d"), count + 1
        return dict(totals)

    def listed(self, kind):
        """The same from quota; None while it is provisional."""
        rows = [row for row in self.json("list", kind)["owners"] if row["id"] is not None]
        if any(row["provisional"] for row in rows):
            return None
        return {row["id"]: (row["used"], row["files"] + row["directories"]) for row in rows
                if row["files"] or row["directories"]}

    def used(self, kind, owner):
        return self.json("list", kind, owner)["owners"][0]["used"]

    def check_owners(self, when):
        """Sharded files report their blocks a moment late, and the mount caches attributes."""
        for kind in TYPES:
            if not harness.comes_true(lambda kind=kind: self.listed(kind) == self.found(kind),
                                      pause_s=0.2):
                raise harness.Failed(f"by {kind} {when}: {self.listed(kind)}, {self.found(kind)}")
            self.test.ok(f"usage by {kind} is find's {when}")

    def check_no_owner_drift(self):
        self.test.await_true(lambda: self.listed("user"), "the recount ends")
        self.test.equal(self.json("verify")["ownersCorrected"], 0, "corrections by a recount")

    def end(self):
        os.chdir("/")
        self.mount.umount()
        self.gluster("stop")
