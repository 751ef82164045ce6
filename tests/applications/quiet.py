# SPDX-License-Identifier: LGPL-2.1-or-later
"""Checks that a pool without faults is quiet: healthy, with no guard fired and no error logged."""
import contextlib
import glob
import json
import os
import re
import signal
import threading

import healing

HEALTH_PAUSE_S = 1


def guards_of(test, pid):
    """The counts of one mount, brick or heal daemon, by name."""
    path = f"/proc/{pid}/root/run/gluster/metrics/gmetrics.{pid}"
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)
    os.kill(pid, signal.SIGUSR2)
    test.await_true(lambda: os.path.exists(path), "metrics are written")
    return {name: int(count) for name, count in re.findall(
        r'guards_fired_total\{guard="(\w+)"\} (\d+)', healing.read(path).decode())}


class Observer:
    """Each `check` covers the time since the previous one."""

    def __init__(self, deployment):
        self.deployment, self.test, self.pool = deployment, deployment.test, deployment.pool
        self.complaints, self.offsets, self.must_stop = [], {}, threading.Event()
        self.test.await_true(lambda: self.health()["status"] == "healthy",
                             lambda: f"a new volume is not healthy: {self.health()['findings']}")
        self.new_errors()
        self.counts, self.stalls = self.guards(), self.name_stalls()
        self.test.check(self.counts, "the processes count their guards")
        self.thread = threading.Thread(target=self.watch_health, daemon=True)
        self.thread.start()

    def health(self):
        result = self.pool[0].try_gluster("health", "--json")
        assert result.text.startswith("{"), (result.status, result.text)
        return json.loads(result.text)

    def watch_health(self):
        """A late reply says how busy the machine is, so it counts only in a timed run."""
        while not self.must_stop.wait(HEALTH_PAUSE_S):
            report = self.health()
            is_late = not report["success"] or report["incomplete"]
            if report.get("status") != "healthy" and (self.test.is_timed or not is_late):
                self.complaints.append(str([one["text"] for one in report.get("findings", [])
                                            if one["severity"] != "notice"] or report))

    def guards(self):
        pids = {mount.pid for mount in self.deployment.mounts}
        pids.update(pid for brick in self.deployment.bricks for pid in brick.server.pids(brick.dir))
        pids.update(pid for server in self.pool.servers for pid in server.pids("glustershd"))
        return {(pid, name): count for pid in pids
                for name, count in guards_of(self.test, pid).items()}

    def name_stalls(self):
        """How often each mount has waited for a name in the kernel to expire."""
        return [int(re.search(r"^name_stalls=(\d+)$", mount.statedump(), re.M)[1])
                for mount in self.deployment.mounts]

    def new_errors(self):
        paths, found = [mount.log for mount in self.deployment.mounts], []
        for server in self.pool.servers:
            paths += [server.glusterd.log, *glob.glob(server.logs + "/**/*.log", recursive=True)]
        for path in paths:
            with open(path, "rb") as log:
                log.seek(self.offsets.get(path, 0))
                found += [f"{path}: {line.decode(errors='replace')}" for line in log
                          if re.match(rb"\[[^]]*\] [EC] ", line)]
                self.offsets[path] = log.tell()
        return found

    def check(self):
        before, self.counts = self.counts, self.guards()
        self.test.equal(self.counts.keys() ^ before.keys(), set(), "processes that came or went")
        self.test.equal({key: count for key, count in self.counts.items()
                         if count != before.get(key, 0)}, {}, "guards that fired")
        before, self.stalls = self.stalls, self.name_stalls()
        self.test.check(all(new - old <= 1 for old, new in zip(before, self.stalls)),
                        f"no mount keeps waiting for a timer: {before}, then {self.stalls}")
        errors = self.new_errors()
        self.test.check(not errors, "no error is logged\n" + "".join(errors[:5]))
        complaints, self.complaints = self.complaints, []
        self.test.check(not complaints and self.thread.is_alive(),
                        "the pool stays healthy\n" + "\n".join(complaints[:3])[:2000])

    def check_nothing_was_healed(self):
        if self.deployment.layout == "single":
            return
        heal = ["volume", "heal", self.deployment.name]
        self.test.await_true(
            lambda: self.deployment.gluster(*heal, "info").count("Number of entries: 0\n")
            == len(self.deployment.bricks), lambda: self.deployment.gluster(*heal, "info"))
        progress = json.loads(self.deployment.gluster(*heal, "progress", "--json"))
        self.test.equal({brick["healed"] for brick in progress["bricks"]}, {0}, "entries healed")

    def stop(self):
        self.must_stop.set()
        self.thread.join()
