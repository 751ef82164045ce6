#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Each kind of job is killed at random points. It resumes, and never runs twice at once.

Progress and repeated work are measured on the bricks, not taken from the job."""
import functools
import glob
import json
import os
import pathlib
import re
import subprocess
import sys
import time

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import placing
import schema
import selection
import sites
from brake import Brake

LIMIT_S, POLL_S = 240, 0.2
ROOT = pathlib.Path(__file__).resolve().parents[2]
KILLED = set()


def slow(operation, ms):
    return {"debug.delay-gen": "posix", "delay-gen.enable": operation,
            "delay-gen.delay-percentage": "100", "delay-gen.delay-duration": str(1000 * ms)}


def has_data(path):
    try:
        return os.path.getsize(path) > 0
    except FileNotFoundError:
        return False


class Story:
    """A volume with numbered files. Its first brick is on s1, and s3 watches its jobs."""

    def __init__(self, pool, name):
        self.pool, self.test, self.name = pool, pool.test, name
        self.bricks, self.mount, self.paths, self.reports = [], None, [], {}
        self.watcher = pool[2]

    def create(self, layout, options=None, bricks=None):
        self.bricks = self.pool.create(self.name, layout, options, bricks).bricks
        self.mount = self.pool.mount(self.name)

    def create_managed(self, *layout):
        self.command("create", *layout, "auto")
        self.command("set", "cluster.background-rate-max", "4MB")
        self.command("start")
        self.mount = self.pool.mount(self.name)

    def fill(self, count, form="/d/{}"):
        self.paths = [form.format(number) for number in range(count)]
        for path in self.paths:
            os.makedirs(self.mount.dir + os.path.dirname(path), exist_ok=True)
            harness.write_text(self.mount.dir + path, path)

    def stored(self, *roots):
        return sum(any(has_data(root + path) for root in roots) for path in self.paths)

    def check_files(self, root):
        self.test.equal([path for path in self.paths
                         if pathlib.Path(root + path).read_bytes() != path.encode()], [], "files")

    def command(self, verb, *words):
        return self.pool[0].gluster("volume", verb, self.name, *words)

    def slow_down(self, operation, ms):
        self.command("set", *sum(slow(operation, ms).items(), ()))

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
        report = json.loads(self.watcher.gluster("--json", "jobs"))
        rows = [row for row in report["jobs"] if row["kind"] == kind]
        if len(rows) > 1:
            raise harness.Failed(f"it runs twice: {rows}")
        if rows:
            self.reports[kind] = report
        return rows[0] if rows else None

    def watch(self, kind, is_due, what):
        self.test.await_true(lambda: is_due(self.job(kind)), f"{kind}: {what}", LIMIT_S, POLL_S)

    def await_yielding(self, kind):
        """The volume's statfs must be slow."""
        self.watch(kind,
                   lambda row: os.statvfs(self.mount.dir) and row and row["state"] == "yielding",
                   "it yields to an application")

    def point(self, kind, done, low=0.2, high=0.6, before=0):
        """Waits for a random point at which to kill it."""
        goal = max(self.test.random.uniform(low, high) * len(self.paths), before + 2)
        self.watch(kind, lambda row: row and done() >= goal, "it advances")
        print(f"  {kind} is killed at {done()} of {len(self.paths)}")
        KILLED.add(kind)
        return done()

    def points(self, kind, done):
        """Yields at two random points, each time after the job has advanced."""
        before = 0
        for low, high in (0.2, 0.35), (0.45, 0.6):
            before = self.point(kind, done, low, high, before)
            yield
        self.watch(kind, lambda row: not row and done() >= len(self.paths), "it ends")

    def moment(self, kind, within_s):
        """For a job whose progress does not show on the bricks."""
        self.watch(kind, bool, "it begins")
        time.sleep(self.test.random.uniform(0, within_s))
        KILLED.add(kind)

    def check_repeated(self, count):
        """Starting again after each kill would repeat at least 65%."""
        print(f"  {count} repeated")
        self.test.check(count < 0.5 * len(self.paths), f"it has repeated {count} steps")

    def kill_daemons(self, kind):
        """Sometimes with glusterd, whose successor has to find out what still runs."""
        for server in self.pool.servers:
            cluster.kill(server.pids("glustershd" if kind == "shd" else f"{kind}/{self.name}"))
        if self.test.random.random() < 0.5:
            restart_glusterd(self.pool[0])

    def end(self):
        self.test.equal(schema.schema_errors("gluster", *self.reports.values()), [], "the schema")
        self.mount.umount()
        self.command("stop")
        self.pool[0].try_gluster("snapshot", "delete", "volume", self.name)
        if disks := placing.state(self.pool[0])["disks"]:
            self.command("delete")
            for row in disks:
                self.pool[0].gluster("pool", "remove-disk", row["name"])


def restart_glusterd(server):
    server.glusterd.kill9()
    server.start()
    server.test.await_true(lambda: "Disconnected" not in server.gluster("pool", "list"), "peers")


def restart_glusterds(pool):
    for server in pool.servers:
        restart_glusterd(server)


def xfs_brick(server):
    return cluster.Brick(server, placing.Disk(server, 320, "xfs").dir + "/brick")


second_site = functools.cache(sites.Site)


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
    story.test.await_true(
        lambda: "Scrubbed files: 200" in story.command("bitrot", "scrub", "status"),
        "it ends, after the scan that a kill calls for")


def snapshot(story):
    brick = xfs_brick(story.pool[0])
    story.create("distribute 1", slow("statfs", 100), [brick])
    story.fill(150, "/{0}/{0}")
    with Brake([brick.dir + path for path in story.paths], 0.05) as brake:
        command = story.spawn(story.pool[1], "snapshot", "create", "s", story.name, "no-timestamp")
        story.await_yielding("snapshot")
        for _ in story.points("snapshot", brake.reached):
            brick.kill()
            story.test.check(story.job("snapshot"), "it is listed while no brick copies")
    story.check_repeated(brake.repeated())
    story.test.equal(command.wait(), 0, "snapshot create")
    copy, = glob.glob(brick.dir + "/../.mortar-snapshots/*/brick")
    story.check_files(copy)

    with Brake([copy + os.path.dirname(path) for path in story.paths], 0.05):
        story.spawn(story.pool[1], "snapshot", "delete", "s")
        for _ in story.points("snapshot-delete", lambda: len(story.paths) - story.stored(copy)):
            restart_glusterd(story.pool[0])
    story.test.check(not os.path.exists(copy), "the copy is gone")
    story.check_files(story.mount.dir)


def buckets_of(brick):
    """New files share a few directories for their handles. A larger brick has many."""
    for number in range(0, 200, 2):
        os.makedirs(f"{brick}/.glusterfs/{number:02x}/80", 0o700, exist_ok=True)
    return glob.glob(brick + "/.glusterfs/??/??")


def quota_counts(story):
    """A count that is interrupted becomes a recount."""
    story.create("distribute 1")
    story.fill(100, "/d/{0}/{0}")
    brick, = story.bricks
    story.command("quota", "enable")
    with Brake([brick.dir + os.path.dirname(path) for path in story.paths], 0.08) as brake:
        story.spawn(story.pool[1], "volume", "quota", story.name, "limit-objects", "/d", "1000")
        story.point("quota-count", brake.reached)
        story.paths = buckets_of(brick.dir)
        buckets = Brake(story.paths, 0.03)
        brick.kill()
    with buckets:
        for _ in story.points("quota-recount", buckets.reached):
            brick.kill()
    story.test.equal(re.findall(r"_count>(\d+)", story.command("quota", "list-objects", "--xml")),
                     ["100", "101"], "files and directories")


def rebalance(story, kind="rebalance", words=("start", "force"), passes=2):
    story.create("distribute 1", slow("readdirp", 100 // passes))
    story.fill(100, "/{0}/{0}")
    story.command("add-brick", story.pool.new_bricks(1)[0].name, "force")
    story.command("profile", "start")
    story.command("rebalance", *words)
    for _ in story.points(kind, lambda: story.served("READDIRP") // passes):
        story.kill_daemons("rebalance")
    story.check_repeated(story.served("READDIRP") // passes - len(story.paths))
    story.test.check("completed" in story.command("rebalance", "status"), "it is complete")
    story.check_files(story.mount.dir)


def fix_layout(story):
    rebalance(story, "fix-layout", ("fix-layout", "start"), 1)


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
    story.slow_down("statfs", 100)
    words = "volume", "remove-brick", story.name, old.name, "commit"
    with Brake(story.paths, 0.008) as brake:
        commands = [story.spawn(server, *words) for server in pool[:2]]
        story.await_yielding("remove-brick-commit")
        for _ in story.points("remove-brick-commit", brake.reached):
            restart_glusterd(pool[0])
            commands += [story.spawn(server, *words) for server in pool[:2]]
    story.check_repeated(brake.repeated())
    story.test.equal([command.wait() for command in commands].count(0), 1, "commits that succeed")


def trash_restore(story):
    pool, words = story.pool, ("volume", "trash", story.name, "restore", "/d")
    story.create("distribute 1", {"features.trash": "on"}, [xfs_brick(pool[0])])
    story.fill(100)
    story.test.run(["rm", "-r", story.mount.dir + "/d"])
    story.slow_down("rename,statfs", 120)
    owner, rival = pool[1], pool[2]
    command = story.spawn(owner, *words)
    story.await_yielding("trash-restore")
    for _ in story.points("trash-restore", lambda: story.stored(story.bricks[0].dir)):
        for server in owner, rival:
            story.test.check("already being restored" in server.try_gluster(*words).text, "rival")
        cluster.kill(owner.pids("trash/" + story.name))
        story.test.equal(command.wait(), 1, "the interrupted command fails")
        owner, rival = rival, pool[0]
        command = story.spawn(owner, *words)
    story.test.equal(command.wait(), 0, "the repeated command")
    story.check_files(story.mount.dir)


def trash_list_and_purge(story):
    def purged():
        return len(story.paths) - len(glob.glob(story.bricks[0].dir + "/.trashcan/*/*/d/*/*"))

    story.create("distribute 1", {"features.trash": "on"}, [xfs_brick(story.pool[0])])
    story.fill(60, "/d/{0}/{0}")
    for path in story.paths:
        os.unlink(story.mount.dir + path)
    story.command("profile", "start")
    for verb, operation, done in (("list", "opendir", lambda: story.served("OPENDIR")),
                                  ("purge", "unlink", purged)):
        story.slow_down(operation, 100)
        words, owners = ("volume", "trash", story.name, verb, "/d"), list(story.pool.servers)
        command = story.spawn(owners[-1], *words)
        for _ in story.points("trash-" + verb, done):
            cluster.kill(owners.pop().pids("trash/" + story.name))
            story.test.equal(command.wait(), 1, "the interrupted command fails")
            command = story.spawn(owners[-1], *words)
        story.test.equal(command.wait(), 0, "the repeated command")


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
    site = second_site(story.pool)
    far, = site.create("copy")
    story.create("distribute 1", slow("readdirp,statfs", 500))
    story.fill(600, "/{0}/{0}")
    story.command("profile", "start")
    session = site.session(story.name, "copy").start()
    story.await_yielding("geo-crawl")
    for _ in story.points("geo-crawl", lambda: story.stored(far.dir)):
        story.kill_daemons("gsyncd")
    story.check_repeated(story.served("OPENDIR") - len(story.paths))
    session.checkpoint()
    story.check_files(far.dir)
    session.command("pause")
    story.fill(100, "/later/{}")
    with Brake([story.bricks[0].dir + path for path in story.paths], 0.05) as brake:
        session.command("resume")
        story.point("geo-replication", brake.reached)
        story.kill_daemons("gsyncd")
    session.checkpoint()
    story.check_files(far.dir)
    session.command("stop")


def geo_points_and_failover(story):
    def far_brake():
        far.kill()  # it keeps files open
        site.server.gluster("volume", "start", "twin", "force")
        return Brake(files, 0.12)

    pool, site = story.pool, second_site(story.pool)
    far, = site.create("twin", bricks=[xfs_brick(site.server)])
    story.create("distribute 1", bricks=[xfs_brick(pool[0])])
    story.fill(100)
    session = site.session(story.name, "twin")
    session.has_points = True
    session.start().checkpoint()
    files, secondary = [far.dir + path for path in story.paths], (*session.words[:2], "twin")
    first = re.search(r"twin-point_\S+", site.server.gluster(*secondary, "points"))[0]
    site.server.gluster("snapshot", "activate", first)  # or it could expire

    site.server.gluster("volume", "set", "twin", *sum(slow("opendir", 2000).items(), ()))
    command = story.spawn(pool[1], *session.words, "verify")
    story.moment("geo-verify", 2)
    story.kill_daemons("gsyncd")
    story.test.equal(command.wait(), 0, "verify finds no difference")
    site.server.gluster("volume", "reset", "twin", "debug.delay-gen")

    session.command("pause")
    for path in story.paths:
        harness.write_text(story.mount.dir + path, "spoilt")
    with far_brake() as brake:
        session.command("resume")
        for _ in story.points("geo-point", brake.reached):
            story.kill_daemons("gsyncd")
    session.checkpoint()
    story.test.equal({pathlib.Path(file).read_text() for file in files}, {"spoilt"}, "the point")
    session.command("stop")

    site.server.gluster("snapshot", "deactivate", first)
    story.watcher = site.server
    with far_brake() as brake:
        command = story.spawn(site.server, *secondary, "promote", first)
        story.point("geo-promote", brake.reached)
        cluster.kill(site.server.pids("revert"))
        restart_glusterd(site.server)
    story.test.equal(command.wait(), 1, "the interrupted command fails")
    site.server.gluster(*secondary, "promote")
    story.check_files(far.dir)
    story.test.check("Stopped" in site.server.gluster("snapshot", "info", first),
                     "the point is deactivated, so that it can expire")

    story.watcher = pool[2]
    site.listen(pool[0])
    failback = (*session.words, "failback", "force")    # the primary has newer files than the point
    for _ in range(2):
        command = story.spawn(pool[0], *failback)
        story.moment("geo-switch", 4)
        story.test.check("is running" in session.attempt("failback").text, "a rival is refused")
        restart_glusterd(pool[0])
        story.test.equal(command.wait(), 1, "the interrupted command fails")
    story.test.equal(story.spawn(pool[0], *failback).wait(), 0, "the third run")
    story.check_files(story.mount.dir)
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
    story.create_managed()
    story.fill(200)
    new = placing.Disk(pool[1]).add()
    pool[0].gluster("pool", "drain", old.name)
    for _ in story.points("plan", lambda: story.stored(*glob.glob(new.dir + "/mortar-*/*"))):
        restart_glusterds(pool)
    story.test.equal(placing.row_of(pool[0], old)["state"], "drained", "the old disk")
    story.check_files(story.mount.dir)


def measurement(story):
    disk = placing.Disk(story.pool[0]).add()
    story.create_managed()
    story.fill(100)
    brick, = glob.glob(disk.dir + "/mortar-*/*")
    story.paths = buckets_of(brick)
    with Brake(story.paths, 0.15) as brake:
        restart_glusterd(story.pool[0])     # it forgets what it has measured
        for _ in story.points("measure-disk", brake.reached):
            restart_glusterd(story.pool[0])


def move_and_clean(story):
    pool = story.pool
    old, *_ = [placing.Disk(server).add() for server in pool.servers]
    story.create_managed("replica", "3")
    story.fill(150, "/{0}/{0}")
    new, (brick,) = placing.Disk(pool[0]).add(), glob.glob(old.dir + "/mortar-*/*")
    folders = [brick + os.path.dirname(path) for path in story.paths]
    with Brake(folders, 0.04) as brake:
        pool[1].gluster("pool", "drain", old.name)
        for _ in story.points("move-brick", brake.reached):
            restart_glusterd(pool[0])
    placing.await_plan(pool[0])
    story.check_files(*glob.glob(new.dir + "/mortar-*/*"))
    with Brake(folders, 0.05) as brake:
        story.spawn(pool[1], "pool", "clean")
        for _ in story.points("delete-former-bricks", brake.reached):
            restart_glusterd(pool[0])
    story.test.equal(glob.glob(old.dir + "/mortar-*/.discard-*"), [], "what is left")
    story.check_files(story.mount.dir)


def repairs(story):
    def on_spares(pattern):
        return [path for disk in spares for path in glob.glob(f"{disk.dir}/mortar-*/{pattern}")]

    pool, copies = story.pool, ".mortar-snapshots/*/brick"
    dead, *_ = [placing.Disk(server, 320, "xfs").add() for server in pool.servers]
    story.create_managed("replica", "3")
    story.fill(200, "/{0}/{0}")
    pool[0].gluster("snapshot", "create", "kept", story.name)
    spares = [placing.Disk(pool[0], 320, "xfs").add() for _ in range(2)]
    pool[0].gluster("pool", "manage", story.name, "repair-after", "5s")
    dead.fail()
    story.moment("repair", 6)
    restart_glusterds(pool)
    for _ in story.points("snapshot-repair", lambda: story.stored(*on_spares(copies))):
        restart_glusterds(pool)
    for pattern in "*", copies:
        found = [path for path in on_spares(pattern) if os.listdir(path)]
        story.test.equal(len(found), 1, "replacements")
        story.check_files(found[0])


def check_all_were_killed(test):
    table = (ROOT / "docs/reference/jobs.md").read_text().split("## Kinds")[1]
    kinds = set(re.findall("`(.*?)`", "".join(re.findall(r"(?m)^\|[^|:]*", table))))
    coded = {kind for path in ROOT.glob("src/**/*.[ch]") for kind in re.findall(
        r'(?:struct job_(?:type|report)(?: \w+ = |\))\{\s*(?:\.name = )?|#define \w+_JOB )"(.*?)"',
        re.sub(r"(?m)^ \* .*", "", path.read_text()))}     # without examples in comments
    test.equal(kinds ^ coded, set(), "kinds that differ between the guide and the code")
    # health/maintenance.py, du_scale.py and snapshot/restore_path.py interrupt the first three. The
    # last changes nothing.
    test.equal(kinds - KILLED, {"restart", "du", "snapshot-restore", "snapshot-diff"},
               "kinds that were not killed")


def main(test):
    pool = cluster.Cluster(test, 3)
    cases = (signing_and_scrub, snapshot, quota_counts, rebalance, fix_layout,
             remove_brick_and_commit, trash_restore, trash_list_and_purge, trash_expiry,
             space_comes_before_a_paced_expiry, geo_crawl, geo_points_and_failover, heal, plan,
             measurement, move_and_clean, repairs)
    for case in cases:
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), limit=2 * LIMIT_S):
                story = Story(pool, case.__name__)
                case(story)
                story.end()
    if all(test.args.only.takes(case.__name__) for case in cases):
        with test.step("every kind was killed", limit=LIMIT_S):
            check_all_were_killed(test)


if __name__ == "__main__":
    harness.main(main, __doc__, selection.add_argument)
