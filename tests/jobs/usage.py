# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mounted volume, with `volume du` and what du and find make of the same directories."""
import json
import os
import re
import sys

TESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path.insert(1, TESTS + "/lib")
import cluster
import commands
import healing

YEAR_S = 365 * 24 * 3600


def raw(path):
    return re.sub(rb"\\x([0-9a-f]{2})", lambda found: bytes.fromhex(found[1].decode()),
                  path.encode())


def rows_of(report):
    return {raw(row["path"]): (row["bytes"], row["unchangedBytes"], row["files"])
            for row in [report, *report["directories"]]}


class Volume(healing.Replicas):
    def argv(self, *words):
        return [*self.pool[0].prefix, cluster.program("ours", "gluster"), "volume", "du", self.name,
                *words]

    def du(self, path="/", count=1000):
        return json.loads(self.test.run(
            ["sh", "-c", 'exec "$@" 2>/dev/null', "sh",
             *self.argv(path, "list-cnt", str(count), "--json")], ok=None, limit=120).output)

    def du_within(self, memory, count=1000):
        """The reply of glusterd, with the keys of the JSON output."""
        control = commands.Control(self.pool[0].run_dir + "/glusterd.socket")
        reply = control.ask("volume-du", volume=self.name, memory=memory, count=count)
        return json.loads(json.dumps(reply).replace("unchanged-bytes", "unchangedBytes"))

    def jobs(self):
        listing = json.loads(self.pool[-1].gluster("--json", "jobs", self.name))
        return [job for job in listing["jobs"] if job["kind"] == "du"]

    def row_on_mount(self, *tops):
        """Each of du and find takes the directories in one run."""
        total = self.test.run(["du", "-scB1", "--null", *tops]).output.split(b"\0")[-2]

        def files(*condition):
            found = self.test.run(["find", *tops, "!", "-type", "d", *condition, "-printf",
                                   "%i %b\n"]).text
            return dict(line.split() for line in found.splitlines())

        return (int(total.split()[0]), 512 * sum(map(int, files("-mtime", "+364").values())),
                len(files()))

    def rows_on_mount(self):
        """Listings hide the trash, so it is named."""
        trash = [path for path in [self.dir + "/.trashcan"] if os.path.exists(path)]
        found = self.test.run(["find", self.dir, *trash, "-type", "d", "-print0"]).output
        rows = {path[len(self.dir):]: self.row_on_mount(os.fsdecode(path))
                for path in found.split(b"\0")[1:-1]}
        return {**rows, b"/": self.row_on_mount(self.dir, *trash)}

    def check_exact(self, what, expected=None):
        report = self.du()
        self.test.require(report["success"], f"{what}: {report}")
        rows, expected = rows_of(report), expected or self.rows_on_mount()
        self.test.equal(sorted(rows.items() - expected.items()),
                        sorted(expected.items() - rows.items()), what)
        return report
