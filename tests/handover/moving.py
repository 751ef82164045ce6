# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount in the background, started from a path where a test can install another program."""
import os
import pathlib
import re

import harness


class Mount:
    def __init__(self, pool, host=None, args=()):
        self.test, self.host, self.pauses_ms = pool.test, host or pool.client, []
        self.home = pathlib.Path(self.test.fresh_dir("moving"))
        self.dir = pathlib.Path(pool.dir, self.home.name)
        self.program = harness.program_path("ours", "glusterfs")
        self.installed = self.home / "glusterfs"
        self.dir.mkdir()
        self.install()
        self.host.run([str(self.installed), "-s", "s1", "--volfile-id=v", f"-l{self.home}/log",
                       *args, str(self.dir)])

    def install(self, script=None):
        self.installed.unlink(missing_ok=True)
        if script:
            self.installed.write_text(script)
            self.installed.chmod(0o755)
        else:
            os.symlink(self.program, self.installed)

    def hand_over(self):
        """Returns the new process."""
        text = self.test.run([self.program, "--hand-over", str(self.dir)], limit=120).text
        pid, pause_ms = map(int, re.search(r"process (\d+) after a pause of (\d+)", text).groups())
        self.pauses_ms.append(pause_ms)
        return pid

    def check_refusal(self, reason, prefix=(), path=None):
        text = self.test.run([*prefix, self.program, "--hand-over", str(path or self.dir)],
                             ok=(1,), limit=120).text
        self.test.check(reason in text, f"refused with {reason!r}: {text}")

    def umount(self):
        pauses = sorted(self.pauses_ms)
        print(f"{len(pauses)} pauses: median {pauses[len(pauses) // 2]} ms, max {pauses[-1]} ms")
        self.test.run(["umount", str(self.dir)])
