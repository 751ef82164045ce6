#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Each kind of job is killed at random points. It resumes, and never runs twice at once.

Progress and repeated work are measured on the bricks, not taken from the job."""
import glob
import json
import os
import pathlib
import re
import subprocess
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import placing
import schema
import selection
import sites
from brake import Brake

LIMIT_S, POLL_S = 240, 0.2


def slow(operation, ms):
    return {"debug.delay-gen": "posix", "delay-gen.enable": operation,
            "delay-gen.delay-percentage": "100", "delay-gen.delay-duration": str(1000 * ms)}


class Story:
    """A volume with numbered files. Its first brick is on s1, and s3 watches its jobs."""

    def __init__(self, pool, name):
        self.pool, self.test, self.name = pool, pool.test, name
        self.bricks, self.mount, self.paths, self.reports = [], None, [], {}

    def create(self, layout, options=None, bricks=None):
        self.bricks = self.pool.create(self.name, layout, options, bricks).bricks
        self.mount = self.pool.mount(self.name)

    def fill(self, count, form="/d/{}"):
        self.paths = [form.format(number) for number in range(count)]
        for path in self.paths:
            os.makedirs(self.mount.dir + os.path.dirname(path), exist_ok=True)
            harness.write_text(self.mount.dir + path, path)

    def stored(self, *roots):
        return sum(any(os.path.exists(root + path) and os.path.getsize(root + path) > 0
                       for root in roots) for path in self.paths)

    def check_files(self, root):
        self.test.equal([path for path in self.paths
                         if pathlib.Path(root + path).read_bytes() != path.encode()], [], "files")

    def command(self, verb, *words):
        return self.pool[0].gluster("volume", verb, self.name, *words)

    def spawn(self, server, *words):
        return subprocess.Popen([*server.prefix, cluster.program("ours", "gluster"),
                                 "--mode=script", *words], stdout=subprocess.DEVNULL)

    def served(self, operation):
        """By the first brick, since `profile start`."""
        text = self.command("profile", "info", "cumulative")
        own = text.split("Brick: " + self.bricks[0].name)[1].split("Brick: ")[0]
        return sum(map(int, re.findall(rf"(\d+) +{operation}$", own, re.M)))

    def job(self, kind):
        """Its row, or None. Each look checks that the pool has at most one."""
        report = json.loads(self.pool[2].gluster("--json", "jobs", self.name))
        rows = [row for row in report["jobs"] if row["kind"] == kind]
        if len(rows) > 1:
            raise harness.Failed(f"it runs twice: {rows}")
        if rows:
            self.reports[kind] = report
        return rows[0] if rows else None

    def watch(self, kind, is_due, what):
        self.test.await_true(lambda: is_due(self.job(kind)), f"{kind}: {what}", LIMIT_S, POLL_S)

    def points(self, kind, done):
        """Yields at two random points, each time after the job has advanced."""
        before = 0
        for low, high in (0.2, 0.35), (0.45, 0.6):
            goal = max(self.test.random.uniform(low, high) * len(self.paths), before + 2)
            self.watch(kind, lambda row, goal=goal: row and done() >= goal, "it advances")
            before = done()
            print(f"  killed at {before} of {len(self.paths)}")
            yield
        self.watch(kind, lambda row: not row and done() >= len(self.paths), "it ends")

    def check_repeated(self, count):
        """Starting again after each kill would repeat at least 65%."""
        print(f"  {count} repeated")
        self.test.check(count < 0.5 * len(self.paths), f"it has repeated {count} steps")

    def kill_daemons(self, kind):
        """Sometimes with glusterd, whose successor has to find out what still runs."""
        for server in self.pool.servers:
            cluster.kill(server.pids(f"{kind}/{self.name}"))
        if self.test.random.random() < 0.5:
            restart_glusterd(self.pool[0])

    def end(self):
        self.test.equal(schema.schema_errors("gluster", *self.reports.values()), [], "the schema")
        self.mount.umount()
        self.command("stop")


def restart_glusterd(server):
    server.glusterd.kill9()
    server.start()
    server.test.await_true(lambda: "Disconnected" not in server.gluster("pool", "list"), "peers")


def signing_and_scrub(story):
    story.create("distribute 1")
    story.fill(200)
    brick, = story.bricks
    files = [brick.dir + path for path in story.paths]
    with Brake(files, 0.01) as brake:
        story.command("bitrot", "enable")
        for _ in story.points("signing", brake.reached):
            brick.kill()
    with Brake(files, 0.01) as brake:
        story.command("bitrot", "scrub", "ondemand")
        story.command("bitrot", "scrub", "pause")
        story.watch("scrub", lambda row: row and row["state"] == "paused", "it pauses")
        story.command("bitrot", "scrub", "resume")
        for _ in story.points("scrub", brake.reached):
            brick.kill()
    story.check_repeated(brake.repeated())
    story.test.check("Scrubbed files: 200" in story.command("bitrot", "scrub", "status"), "all")


def snapshot(story):
    disk = placing.Disk(story.pool[0], 320, "xfs")
    brick = cluster.Brick(story.pool[0], disk.dir + "/brick")
    story.create("distribute 1", slow("statfs", 100), [brick])
    story.fill(150, "/{0}/{0}")
    with Brake([brick.dir + path for path in story.paths], 0.05) as brake:
        command = story.spawn(story.pool[1], "snapshot", "create", "s", story.name, "no-timestamp")
        story.watch("snapshot",
                    lambda row: os.statvfs(story.mount.dir) and row and row["state"] == "yielding",
                    "it yields to an application")
        for _ in story.points("snapshot", brake.reached):
            brick.kill()
    story.check_repeated(brake.repeated())
    story.test.equal(command.wait(), 0, "snapshot create")
    story.check_files(*glob.glob(disk.dir + "/.mortar-snapshots/**/brick", recursive=True))


def rebalance(story):
    story.create("distribute 1", slow("readdirp", 50))
    story.fill(100, "/{0}/{0}")
    story.command("add-brick", story.pool.new_bricks(1)[0].name, "force")
    story.command("profile", "start")
    story.command("rebalance", "start", "force")
    for _ in story.points("rebalance", lambda: story.served("READDIRP") // 2):   # two passes
        story.kill_daemons("rebalance")
    story.check_repeated(story.served("READDIRP") // 2 - len(story.paths))
    story.test.check("completed" in story.command("rebalance", "status"), "it is complete")
    story.check_files(story.mount.dir)


def remove_brick_and_commit(story):
    pool = story.pool
    story.create("distribute 1", {"cluster.background-rate-max": "4MB"})
    story.fill(120)
    (old,), (new,) = story.bricks, pool.new_bricks(1)
    story.command("add-brick", new.name, "force")
    story.command("remove-brick", old.name, "start")
    for _ in story.points("remove-brick", lambda: story.stored(new.dir)):
        story.kill_daemons("rebalance")
    story.check_files(story.mount.dir)

    story.paths = [f"{old.dir}/{number}" for number in range(1000)]
    for path in story.paths:
        os.mkdir(path)
    words = "volume", "remove-brick", story.name, old.name, "commit"
    with Brake(story.paths, 0.008) as brake:
        commands = [story.spawn(server, *words) for server in pool[:2]]
        for _ in story.points("remove-brick-commit", brake.reached):
            restart_glusterd(pool[0])
            commands += [story.spawn(server, *words) for server in pool[:2]]
    story.check_repeated(brake.repeated())
    story.test.equal([command.wait() for command in commands].count(0), 1, "commits that succeed")


def trash_restore(story):
    pool, words = story.pool, ("volume", "trash", story.name, "restore", "/d")
    story.create("distribute 1", {"features.trash": "on"})
    story.fill(100)
    story.test.run(["rm", "-r", story.mount.dir + "/d"])
    story.command("set", *(word for pair in slow("rename", 120).items() for word in pair))
    owner, rival = pool[1], pool[2]
    command = story.spawn(owner, *words)
    for _ in story.points("trash-restore", lambda: story.stored(story.bricks[0].dir)):
        for server in owner, rival:
            story.test.check("already being restored" in server.try_gluster(*words).text, "rival")
        cluster.kill(owner.pids("trash/" + story.name))
        story.test.equal(command.wait(), 1, "the interrupted command fails")
        owner, rival = rival, pool[0]
        command = story.spawn(owner, *words)
    story.test.equal(command.wait(), 0, "the repeated command")
    story.check_files(story.mount.dir)


def trash_expiry(story):
    """s2 cannot see the first brick, so it takes itself for the server that expires."""
    def expired():
        return len(story.paths) - len(glob.glob(story.bricks[2].dir + "/.trashcan/*/*/d/*"))

    story.create("replica 3", {"features.trash": "on", "network.ping-timeout": "2",
                               "cluster.self-heal-daemon": "off", **slow("unlink", 250)})
    story.fill(100)
    for path in story.paths:
        os.unlink(story.mount.dir + path)
    story.command("set", "features.trash-max-age", "1")
    story.pool.cut(story.pool[0], [story.pool[1]])
    for _ in story.points("trash-expiry", expired):
        for server in story.pool[:2]:
            cluster.kill(server.pids("trash/" + story.name))
    story.pool.reconnect()
    restart_glusterd(story.pool[0])


def space_comes_before_a_paced_expiry(story):
    disk = placing.Disk(story.pool[0])
    story.create("distribute 1", {"features.trash": "on", **slow("unlink", 200)},
                 [cluster.Brick(story.pool[0], disk.dir + "/brick")])
    story.fill(60)
    story.test.run(["rm", "-r", story.mount.dir + "/d"])
    story.command("set", "features.trash-max-age", "1")
    story.watch("trash-expiry", lambda row: row and row["done"] > 0, "it begins")
    story.test.run(["fallocate", "-l", "32M", disk.dir + "/ballast"])
    story.watch("trash-expiry", lambda row: not row, "it ends its pass")
    entries = disk.dir + "/brick/.trashcan/*/*/d/*"
    story.test.check(glob.glob(entries), "before it is through")
    story.watch("trash-expiry", lambda _: not glob.glob(entries), "the next pass does the rest")


def geo_crawl(story):
    site = sites.Site(story.pool)
    far, = site.create("copy")
    story.create("distribute 1", slow("readdirp", 500))
    story.fill(600, "/{0}/{0}")
    story.command("profile", "start")
    session = site.session(story.name, "copy").start()
    for _ in story.points("geo-crawl", lambda: story.stored(far.dir)):
        story.kill_daemons("gsyncd")
    story.check_repeated(story.served("OPENDIR") - len(story.paths))
    session.checkpoint()
    story.check_files(far.dir)
    session.command("stop")


def heal(story):
    story.create("replica 3", {"cluster.background-rate-max": "4MB"})
    brick = story.bricks[1]
    story.command("reset-brick", brick.name, "start")
    story.fill(200, "/{0}/{0}")
    story.watch("heal", lambda row: row and row["waitsFor"] == "brick " + brick.name, "it waits")
    story.command("start", "force")
    for _ in story.points("heal", lambda: story.stored(brick.dir)):
        story.kill_daemons("shd")
    story.check_files(brick.dir)


def plan(story):
    pool = story.pool
    old = placing.Disk(pool[0]).add()
    story.command("create", "auto")
    story.command("set", "cluster.background-rate-max", "4MB")
    story.command("start")
    story.mount = pool.mount(story.name)
    story.fill(200)
    new = placing.Disk(pool[1]).add()
    pool[0].gluster("pool", "drain", old.name)
    for _ in story.points("plan", lambda: story.stored(*glob.glob(new.dir + "/mortar-*/*"))):
        for server in pool.servers:
            restart_glusterd(server)
    story.test.equal(placing.row_of(pool[0], old)["state"], "drained", "the old disk")
    story.check_files(story.mount.dir)


def main(test):
    pool = cluster.Cluster(test, 3)
    for case in (signing_and_scrub, snapshot, rebalance, remove_brick_and_commit, trash_restore,
                 trash_expiry, space_comes_before_a_paced_expiry, geo_crawl, heal, plan):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), limit=2 * LIMIT_S):
                story = Story(pool, case.__name__)
                case(story)
                story.end()


if __name__ == "__main__":
    harness.main(main, __doc__, selection.add_argument)
