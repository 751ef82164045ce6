#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`gluster --json` on a real pool: values, types, failures and the published schema."""
import json
import os
import sys
from xml.etree import ElementTree

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import healing
import schema
from healing import write

NAME = "007"
NOTE = '<b>"1e3"</b> \\ ü'
# These need RDMA, XFS, slow work or a failure at the right time. Every other key must get a value.
NOT_PROVOKED = {"process.rdmaPort", "migrationNode.note", "progressBrick.active",
                "progressBrick.secondsLeft", "progressBrick.bytesLeft", "disk.inodeBytes",
                "snapshot.schedule", "snapshotDiff.warnings", "volumeReadOnly.notes",
                *("job." + key for key in ("server", "percent", "done", "secondsLeft", "stop")),
                *("activeHeal." + key for key in ("path", "gfid", "bytes", "bytesDone",
                                                  "secondsLeft"))}


class Session:
    """Runs commands, and keeps their documents for the schema checks."""

    def __init__(self, test, server):
        self.test, self.server, self.documents, self.seen = test, server, [], set()
        with open(schema.DIRECTORY + "/gluster.schema.json", encoding="utf-8") as file:
            self.kinds = json.load(file)["$defs"]

    def run(self, kind, line, *words, answer=None):
        """`kind` is the part of the schema that the output must have the keys of."""
        argv = ["sh", "-c", 'exec "$@" 2>/dev/null', "sh", cluster.program("ours", "gluster"),
                "--json", *([] if answer else ["--mode=script"]), *line.split(), *words]
        result = self.server.run(argv, ok=None, input=answer)
        document = json.loads(result.output)
        self.documents.append(document)
        self.note_keys(kind, document)
        if not answer:
            self.test.equal(document["success"], result.status == 0, f"exit status of {line}")
        return document

    def note_keys(self, kind, value):
        for key, rule in self.kinds[kind].get("properties", {}).items():
            item = value[key] if key in self.kinds[kind]["required"] else value.get(key)
            if item in (None, [], {}):
                continue
            self.seen.add(f"{kind}.{key}")
            for inner in (rule, rule.get("items", {}), *rule.get("anyOf", [])):
                for each in item if isinstance(item, list) else [item]:
                    if "$ref" in inner:
                        self.note_keys(inner["$ref"].split("/")[-1], each)

    def xml(self, line):
        return ElementTree.fromstring(self.server.gluster("--xml", *line.split()))

    def until(self, kind, line, is_true):
        self.test.await_true(lambda: is_true(self.run(kind, line)), line)
        return self.documents[-1]


def an_empty_pool_has_empty_lists(test, cli, pool):
    for kind, line in (("volumeList", "volume list"), ("volumeInfo", "volume info"),
                       ("volumeStatus", "volume status")):
        test.equal(cli.run(kind, line), {"success": True, "volumes": []}, line)
    for verb in ("list", "info", "status", "delete all"):
        test.equal(cli.run("snapshots", "snapshot " + verb)["snapshots"], [], verb)
    peers = cli.run("peerStatus", "peer status")["peers"]
    test.equal([(peer["hostname"], peer["connected"]) for peer in peers], [("s2", True)], "peers")
    members = cli.run("poolList", "pool list")["peers"]
    test.equal([peer["uuid"] for peer in members],
               [uuid.text for uuid in cli.xml("pool list").iter("uuid")], "the same as in XML")
    test.equal(cli.run("uuid", "system:: uuid get")["uuid"], members[-1]["uuid"], "this server")
    test.equal(cli.run("message", "system:: getwd")["message"], "/var/lib/glusterd", "plain text")


def names_and_values_stay_text(test, cli, pool):
    bricks = [brick.name for brick in pool.new_bricks(3)]
    made = cli.run("volumeChanged", "volume create 1e3 replica 2 thin-arbiter 1", *bricks, "force")
    test.equal(cli.run("volumeList", "volume list")["volumes"], ["1e3"], "a list of one")
    cli.run("message", "volume set 1e3 user.note", NOTE)
    cli.run("message", "volume set 1e3 network.ping-timeout 10")
    info, = cli.run("volumeInfo", "volume info")["volumes"]
    test.equal([info["name"], info["id"], info["status"], info["type"], info["thinArbiter"],
                [brick["name"] for brick in info["bricks"]], info["options"]["user.note"]],
               [made["name"], cli.xml("volume info").findtext(".//id"), "Created", "Replicate",
                bricks[2], bricks[:2], NOTE], "volume info")
    test.equal(cli.run("volumeGet", "volume get 1e3 network.ping-timeout")["options"],
               [{"name": "network.ping-timeout", "value": "10", "isDefault": False}], "volume get")
    cli.run("volumeGet", "volume get 1e3 all")
    cli.run("volumeOptions", "volume set help")
    cli.run("snapshotConfig", "snapshot config")
    test.equal(cli.run("volumeStatus", "volume status")["volumes"][0]["message"],
               "Volume 1e3 is not started", "a volume without a status")


def snapshots(test, cli, pool):
    pool.create("kept")
    mount = pool.mount("kept")
    os.mkdir(mount.dir + "/old")
    cli.run("snapshotChanged", "snapshot create s kept no-timestamp description text force")
    cli.run("snapshotChanged", "snapshot activate s")
    test.equal(cli.run("snapshots", "snapshot status")["snapshots"], ["s"], "snapshots")
    os.rename(mount.dir + "/old", mount.dir + "/new")
    mount.umount()
    cli.run("snapshotDiff", "snapshot diff s")
    undo = cli.run("snapshotChanged", "snapshot restore s / force")["undoSnapshot"]
    pool[0].gluster("snapshot", "delete", undo)
    pool[0].gluster("volume", "stop", "kept")   # its disk may lack what a schedule needs
    cli.run("snapshotSchedules", "snapshot schedule kept yearly every 366d keep 1")
    pool[0].gluster("volume", "start", "kept")
    cli.run("snapshots", "snapshot delete s")


def failures_are_json_too(test, cli, pool):
    for line, text in (("volume start none", "does not exist"), ("volume start", "Usage:"),
                       ("volume nonsense", "unrecognized word"), ("peer probe a..b", "invalid"),
                       ("volume heal none info", "does not exist"),
                       ("volume quota 1e3 list", "stopped"), ("nfs-ganesha enable", "Ganesha"),
                       ("volume info \udcff", "UTF-8"),
                       ("--glusterd-sock=/nothing volume list", "Connection failed")):
        message = cli.run("failure", line)["error"]["message"]
        test.check(text in message, f"{line!a}: {message}")
    declined = cli.run("failure", "volume delete 1e3", answer=b"n\n")
    test.equal((declined["success"], cli.run("volumeList", "volume list")["volumes"]),
               (False, ["1e3"]), "a declined prompt")
    test.check(cli.run("volumeChanged", "volume delete 1e3", answer=b"y\n")["success"], "delete")


def status_and_statistics(test, cli, volume):
    cli.run("volumeProfile", f"volume profile {NAME} start")
    write(volume.dir + "/12", b"x" * 4096)
    with open(volume.dir + "/12", "r+b") as file:
        os.fsync(file.fileno())
        for view in ("", "detail", "clients", "mem", "inode", "fd", "callpool", "tasks"):
            cli.run("volumeStatus", f"volume status {NAME} {view}")
    processes = cli.run("volumeStatus", "volume status")["volumes"][0]["processes"]
    test.equal([str(process["pid"]) for process in processes],
               [pid.text for pid in cli.xml("volume status").iter("pid")], "the same as in XML")
    profile = cli.run("volumeProfile", f"volume profile {NAME} info")["bricks"][0]["intervals"][0]
    test.equal((profile["interval"], profile["bytesWritten"]), (None, 4096), "profile")
    top = cli.run("volumeTop", f"volume top {NAME} write")["bricks"][0]["files"]
    test.equal(top, [{"path": "/12", "count": 1, "time": None}], "top")
    cli.run("volumeTop", f"volume top {NAME} open")
    cli.run("volumeTop", f"volume top {NAME} write-perf bs 4096 count 1")


def unknown_is_not_zero(test, cli, volume):
    heal, odd = f"volume heal {NAME} ", volume.dir + "/caf\udce9"
    write(odd, b"old")
    volume.await_daemon()
    volume.await_healed()
    with volume.outage(1):
        os.unlink(odd)
        write(volume.dir + "/12", b"new")
        up, down = cli.run("healInfo", heal + "info")["bricks"]
        test.check("/12" in [entry["path"] for entry in up["entries"]], "the pending file")
        test.equal((down["total"], down["pending"], down["entries"]), (None, None, []), "offline")
        for kind, view in (("healSummary", "info summary"), ("healProgress", "progress"),
                           ("healSplitBrain", "info split-brain"),
                           ("healCount", "statistics heal-count"),
                           ("healStatistics", "statistics")):
            cli.run(kind, heal + view)
        partial = cli.run("quarantine", heal + "quarantine list")
        test.equal((partial["success"], len(partial["bricks"])), (False, 2), "a partial result")
        brick = cli.run("volumeStatus", "volume status")["volumes"][0]["processes"][1]
        test.equal((brick["online"], brick["port"], brick["pid"]), (False, None, None), "status")
    volume.await_healed()
    volume.await_daemon()
    entry, = cli.run("quarantine", heal + "quarantine list")["bricks"][1]["entries"]
    test.equal(entry["path"], "/caf\\xe9", "a name that is not UTF-8")
    cli.run("quarantine", heal + "quarantine restore", entry["path"], "/12")
    cli.run("quarantine", heal + "quarantine restore", entry["path"])
    test.equal(healing.read(odd), b"old", "the name can be passed back")


def split_brain_and_an_unfilled_brick(test, cli, volume):
    heal = f"volume heal {NAME} "
    volume.await_healed()
    cli.run("message", heal + "disable")
    for side in (0, 1):
        with volume.outage(side):
            write(volume.dir + "/12", b"side %d" % side)
    cli.run("message", heal + "enable")
    volume.await_daemon()
    cli.until("healProgress", heal + "progress",
              lambda found: any(brick["stuck"] for brick in found["bricks"]))
    brick = cli.run("healSplitBrain", heal + "info split-brain")["bricks"][0]
    test.equal([entry["path"] for entry in brick["entries"]], ["/12"], "the file in split-brain")
    cli.until("healStatistics", heal + "statistics",
              lambda found: any(crawl["end"] for crawl in found["bricks"][0]["crawls"]))
    cli.run("message", heal + "split-brain latest-mtime /12")
    volume.await_healed()
    cli.run("message", heal + "disable")
    cli.run("message", f"volume add-brick {NAME} replica 3", volume.pool.new_bricks(1)[0].name,
            "force")
    cli.run("message", f"volume set {NAME} cluster.quorum-type none")   # add-brick has reset it
    cli.until("volumeStatus", "volume status", lambda found: found["volumes"][0]["unfilled"])
    for kind, view in (("healInfo", ""), ("healSummary", "summary"),
                       ("healSplitBrain", "split-brain")):
        cli.until(kind, heal + "info " + view, lambda found: found["bricks"][2]["unfilled"])


def migration(test, cli, pool):
    brick = pool.create("spread", "distribute 2").bricks[1]
    leaving = brick.name
    cli.run("migration", "volume rebalance spread start")
    cli.until("migration", "volume rebalance spread status",
              lambda found: found["status"] == "completed")
    task = cli.run("migration", "volume remove-brick spread", leaving, "start")["taskId"]
    done = cli.until("migration", f"volume remove-brick spread {leaving} status",
                     lambda found: found["status"] == "completed")
    shown, = cli.run("volumeStatus", "volume status spread tasks")["volumes"][0]["tasks"]
    test.equal((done["taskId"], shown["id"], shown["bricks"]), (task, task, [leaving]), "the task")
    write(brick.dir + "/caf\udce9", b"left behind")
    error = cli.run("failure", "volume remove-brick spread", leaving, "commit")["error"]
    test.check("caf\\xe9" in error["message"], f"a name that is not UTF-8: {error}")


def quota(test, cli):
    cli.run("message", f"volume quota {NAME} enable")
    cli.run("message", f"volume quota {NAME} limit-usage / 1GB")
    limit, missing = cli.run("quotaList", f"volume quota {NAME} list / /none")["limits"]
    test.equal((limit["hardLimit"], missing["hardLimit"]), (1 << 30, None), "quota list")
    cli.run("quotaVerify", f"volume quota {NAME} verify")
    cli.run("message", f"volume quota {NAME} limit-usage user default 1GB")
    cli.run("quotaOwners", f"volume quota {NAME} list user default root nobody")
    cli.run("message", f"volume quota {NAME} disable")


def trash(test, cli, pool):
    volume = healing.Replicas(pool, "bin", "distribute 1", {"features.trash": "on"})
    test.run(["sh", "-ec", "echo 1 >12; rm 12; echo 2 >12"], cwd=volume.dir)
    entry, = cli.run("trash", "volume trash bin restore /12")["entries"]
    test.equal((entry["path"], entry["failure"]), ("/12", "File exists"), "a refused restore")
    test.equal(cli.run("du", "volume du bin /.trashcan")["files"], 1, "du of the trash")
    with open(volume.dir + "/12", "ab"):
        test.equal(cli.run("volumeLocks", "volume locks bin")["files"][0]["path"], "/12", "locks")
    test.equal(cli.run("volumeReadOnly", "volume read-only bin user nobody on")["users"],
               [{"uid": 65534, "name": "nobody"}], "read-only")


def jobs_without_a_server(test, cli, volume):
    listing = cli.run("jobs", "jobs")
    test.equal(listing["incomplete"][0], "Server s2 did not list its jobs.", "what may be missing")
    cli.run("failure", "jobs none")
    test.check(cli.run("du", "volume du " + NAME)["warnings"], "du warns of the absent brick")
    test.check(cli.run("volumeLocks", "volume locks " + NAME)["warnings"], "so does locks")
    write(volume.dir + "/missed", b"1")
    heal, = cli.until("jobs", "jobs " + NAME,
                      lambda report: any(job["pending"] for job in report["jobs"]))["jobs"]
    test.equal((heal["kind"], heal["state"], heal["waitsFor"]),
               ("heal", "waiting", "brick " + volume.bricks[1].name), "a heal without its brick")
    test.equal((heal["pause"], heal["stop"]), (f"gluster volume heal {NAME} disable", None),
               "how it is paused")
    test.equal([field.tag for field in cli.xml("jobs " + NAME).find("jobs/job")], list(heal), "XML")


def a_secured_pool(test, cli, pool):
    cli.server = cluster.Server(pool, 9, "ours").start(
        args=["--xlator-option=management.accept-peers=192.0.2.2"])
    test.equal(cli.run("peerAccept", "peer accept 192.0.2.1"),
               {"success": True, "hosts": ["192.0.2.1"], "configured": ["192.0.2.2"]}, "accepted")
    test.equal(cli.run("poolSecure", "pool secure")["state"], "enforced", "an empty pool's state")
    cli.server.gluster("volume", "create", NAME, f"s9:{cli.server.dir}/b", "force")
    cli.server.gluster("volume", "start", NAME)
    test.equal(cli.run("volumeAccess", "volume allow " + NAME)["keys"], "needed", "keys")
    pool.servers.insert(0, cli.server)      # a mount asks the first
    test.run(["mkdir", pool.mount(NAME, on=cli.server).dir + "/1e3"])
    token = cli.run("clientToken", f"client add 12 {NAME}:/1e3 read-only")["token"]
    cli.run("clientList", "client list")
    test.run([cluster.program("ours", "gluster-join"), "s9", token])
    mount = pool.mount(NAME, args=["--subdir-mount=/1e3"])
    pool.servers.pop(0)
    test.await_true(lambda: cli.run("clientList", "client list")["clients"][0]["hosts"], "its host")
    mount.umount()
    client, = cli.run("clientList", "client list")["clients"]
    test.equal((client["name"], client["state"], client["grants"]), ("12", "joined", [
        {"volume": NAME, "directory": "/1e3", "readOnly": True, "rootSquash": False}]), "a client")


def access(test, cli, pool):
    pool.create("open", options={"auth.reject": "192.0.2.9", "nfs.disable": "off",
                                 "nfs.rpc-auth-allow": "192.0.2.8", "server.allow-insecure": "on",
                                 "nfs.register-with-portmap": "off"})
    mount = pool.mount("open")
    rules = cli.run("volumeAccess", "volume allow open 192.0.2.1")
    test.equal([rules[key] for key in ("volume", "hosts", "rejected", "nfs", "keys")],
               ["open", [cluster.SUBNET, "192.0.2.1"], ["192.0.2.9"], ["192.0.2.8"], None], "rules")
    user, = cli.run("volumeAccess", "volume close open")["users"]
    test.equal((user["address"], user["uid"], user["highPort"]), (pool.client.address, 0, False),
               "the mount")
    mount.umount()
    pool[0].gluster("volume", "stop", "open")


def main(test):
    pool = cluster.Cluster(test, 2)
    cli = Session(test, pool[0])
    for scenario in (an_empty_pool_has_empty_lists, names_and_values_stay_text,
                     failures_are_json_too):
        scenario(test, cli, pool)
    volume = healing.Replicas(pool, NAME, "replica 2", {"cluster.quorum-type": "none"})
    quota(test, cli)
    for scenario in (status_and_statistics, unknown_is_not_zero, split_brain_and_an_unfilled_brick):
        scenario(test, cli, volume)
    migration(test, cli, pool)
    snapshots(test, cli, pool)
    trash(test, cli, pool)
    access(test, cli, pool)
    cli.run("message", f"volume heal {NAME} enable")
    pool[1].kill()
    missing = cli.run("volumeStatus", f"volume status {NAME}")["volumes"][0]["unreachable"]
    test.equal({one["host"] for one in missing}, {"s2"}, "what an absent server hides")
    jobs_without_a_server(test, cli, volume)
    a_secured_pool(test, cli, pool)
    distinct = {json.dumps(document): document for document in cli.documents}.values()
    test.equal(schema.schema_errors("gluster", *distinct), [], "the schema")
    keys = {f"{kind}.{key}" for kind, rule in cli.kinds.items()
            for key in rule.get("properties", ())}
    test.equal(sorted(keys - cli.seen - NOT_PROVOKED), [], "keys that never had a value")


if __name__ == "__main__":
    harness.main(main, __doc__)
