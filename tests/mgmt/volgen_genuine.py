#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A genuine glusterd makes volumes of every shape and sets options on them. Ours, given the same
configuration, writes the same files, lists the same values, and refuses what it refuses in the same
words. Nothing is started: glusterd alone runs."""
import json
import os
import re
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import harness          # noqa: E402

STORE = "/var/lib/glusterd/vols"
INFO = "/var/lib/glusterd/glusterd.info"
START_LIMIT_S = 600
COMMAND_LIMIT_S = 300

SHAPES = {      # name: (words of `volume create`, bricks)
    "one": ([], 1),
    "many": ([], 3),
    "copies": (["replica", "3"], 3),
    "pairs": (["replica", "2"], 4),
    "arbiter": (["replica", "3", "arbiter", "1"], 6),
    "coded": (["disperse", "3", "redundancy", "1"], 6),
}

ALL = list(SHAPES)
# (volumes, options that are set together); each step begins with a reset volume.
STEPS = [
    (ALL, """performance.read-ahead on  performance.readdir-ahead on  performance.io-cache on
        performance.nl-cache on  performance.client-io-threads on  features.sdfs on
        features.tag-namespaces on  network.compression on  features.shard on
        features.cloudsync on"""),
    (["one", "copies"], """performance.write-behind off  performance.open-behind off
        performance.quick-read off  performance.stat-prefetch off  features.ctime off
        features.acl off  storage.build-pgfid on"""),
    (["many", "pairs"], """performance.readdir-ahead on  performance.parallel-readdir on
        performance.rda-cache-limit 20MB"""),
    (["one"], """diagnostics.brick-log-level DEBUG  diagnostics.client-log-level WARNING
        diagnostics.brick-sys-log-level ERROR  diagnostics.client-sys-log-level INFO
        diagnostics.brick-logger syslog  diagnostics.client-logger gluster-log
        diagnostics.brick-log-format no-msg-id  diagnostics.client-log-format with-msg-id
        diagnostics.brick-log-buf-size 7  diagnostics.client-log-buf-size 8
        diagnostics.brick-log-flush-timeout 60  diagnostics.client-log-flush-timeout 70
        diagnostics.latency-measurement on  diagnostics.count-fop-hits on
        diagnostics.dump-fd-stats on  diagnostics.stats-dump-interval 5
        config.client-threads 8  config.brick-threads 9  config.global-threading on"""),
    (["one"], """auth.allow 10.88.*,host1  auth.reject 10.99.1.1  server.allow-insecure off
        server.root-squash on  server.all-squash on  server.anonuid 99  server.anongid 98
        server.manage-gids on  server.outstanding-rpc-limit 32  server.event-threads 3
        client.event-threads 4  server.tcp-user-timeout 30  client.tcp-user-timeout 31
        server.keepalive-time 11  client.keepalive-time 12  transport.listen-backlog 77
        network.ping-timeout 13  network.frame-timeout 900  network.tcp-window-size 65536
        client.strict-locks on  client.bind-insecure on  network.remote-dio enable
        network.inode-lru-limit 999  server.gid-timeout 5  transport.keepalive off
        client.own-thread on  server.own-thread on  server.dynamic-auth off"""),
    (["one"], """storage.owner-uid 107  storage.owner-gid 108  storage.node-uuid-pathinfo on
        storage.health-check-interval 5  storage.reserve 2  storage.gfid2path off
        storage.gfid2path-separator %  storage.batch-fsync-mode syncfs
        storage.batch-fsync-delay-usec 3  storage.force-create-mode 0644
        storage.create-mask 0755  storage.max-hardlinks 7  storage.linux-aio on
        storage.fips-mode-rchecksum off  features.read-only on  locks.trace on
        locks.mandatory-locking forced  features.locks-revocation-secs 9  features.selinux off
        features.leases on  features.cache-invalidation on
        features.cache-invalidation-timeout 30  changelog.changelog on
        changelog.rollover-time 20  geo-replication.indexing on
        geo-replication.ignore-pid-check on  features.barrier-timeout 99
        performance.io-thread-count 12  performance.low-prio-threads 11
        performance.iot-watchdog-secs 4  features.enforce-mandatory-lock on"""),
    (["one"], """performance.cache-size 64MB  performance.cache-max-file-size 2MB
        performance.io-cache on  performance.cache-priority *.a:1
        performance.quick-read-cache-timeout 5  performance.qr-cache-timeout 6
        performance.quick-read-cache-size 16MB  performance.write-behind-window-size 2MB
        performance.flush-behind off  performance.strict-o-direct on
        performance.md-cache-timeout 9  performance.cache-invalidation on
        performance.xattr-cache-list user.x  performance.lazy-open no
        performance.read-after-open no  performance.read-ahead on
        performance.read-ahead-page-count 6  performance.nfs.flush-behind off
        performance.nfs.write-behind off  performance.force-readdirp false  ctime.noatime off
        performance.aggregate-size 1MB"""),
    (["many"], """cluster.lookup-unhashed off  cluster.lookup-optimize off
        cluster.min-free-disk 5%  cluster.min-free-inodes 6%  cluster.rebalance-stats on
        cluster.readdir-optimize on  cluster.rebal-throttle lazy  cluster.force-migration on
        cluster.weighted-rebalance off  cluster.randomize-hash-range-by-gfid on
        dht.force-readdirp off  rebalance.ensure-durability off"""),
    (["many"], "cluster.nufa on"),
    (["copies", "pairs"], """cluster.self-heal-daemon off  cluster.heal-timeout 60
        cluster.metadata-self-heal on  cluster.data-self-heal on  cluster.entry-self-heal off
        cluster.background-self-heal-count 3  cluster.self-heal-window-size 4
        cluster.eager-lock off  cluster.quorum-type fixed  cluster.quorum-count 2
        cluster.choose-local off  cluster.read-hash-mode 2  cluster.shd-max-threads 4
        cluster.shd-wait-qlength 99  cluster.locking-scheme granular
        cluster.favorite-child-policy mtime  cluster.data-self-heal-algorithm full
        cluster.use-anonymous-inode no  cluster.halo-enabled on"""),
    (["coded"], """cluster.disperse-self-heal-daemon off  disperse.background-heals 3
        disperse.heal-wait-qlength 4  disperse.eager-lock off  disperse.other-eager-lock off
        disperse.eager-lock-timeout 2  disperse.read-policy round-robin
        disperse.shd-max-threads 3  disperse.shd-wait-qlength 5  disperse.cpu-extensions x64
        disperse.self-heal-window-size 8  disperse.stripe-cache 2
        disperse.parallel-writes off  cluster.heal-timeout 70"""),
    (["one"], """client.ssl on  server.ssl on  ssl.own-cert /etc/a  ssl.private-key /etc/b
        ssl.ca-list /etc/c  ssl.certificate-depth 2  ssl.cipher-list HIGH
        auth.ssl-allow one,two"""),
    (["one"], """debug.trace client  debug.log-file on  debug.exclude-ops read
        debug.error-gen posix  debug.error-failure 2%  debug.error-number ENOSPC"""),
]

# Of pools that were upgraded, and not raised; the rest is tried with the last.
OP_VERSIONS = [31202, 41000, 60000, 70000, 70100, 100000]

# Refused by the genuine one; ours says the same.
REFUSALS = [
    ("one", "performance.cache-size", "64XB"),
    ("one", "performance.write-behind-window-size", "1"),
    ("one", "performance.md-cache-timeout", "601"),
    ("one", "performance.io-thread-count", "65"),
    ("one", "performance.io-thread-count", "many"),
    ("one", "performance.flush-behind", "maybe"),
    ("one", "network.ping-timeout", "1day"),
    ("one", "network.ping-timeout", "1014"),
    ("one", "network.frame-timeout", "90000"),
    ("one", "network.inode-lru-limit", "-1"),
    ("one", "client.event-threads", "33"),
    ("one", "server.event-threads", "0"),
    ("one", "server.root-squash", "maybe"),
    ("one", "server.anonuid", "-5"),
    ("one", "server.allow-insecure", "2"),
    ("one", "server.tcp-user-timeout", "1014"),
    ("one", "storage.owner-uid", "-2"),
    ("one", "storage.reserve", "150%"),
    ("one", "storage.health-check-interval", "-1"),
    ("one", "storage.force-create-mode", "0888"),
    ("one", "storage.create-mask", "01000"),
    ("one", "storage.max-hardlinks", "x"),
    ("one", "diagnostics.brick-log-level", "LOUD"),
    ("one", "diagnostics.latency-measurement", "perhaps"),
    ("one", "performance.quick-read", "perhaps"),
    ("one", "features.uss", "perhaps"),
    ("one", "diagnostics.stats-dump-interval", "3601"),
    ("one", "cluster.min-free-disk", "150%"),
    ("one", "cluster.min-free-inodes", "110%"),
    ("one", "cluster.min-free-disk", "1.5GB"),
    ("one", "cluster.lookup-unhashed", "maybe"),
    ("one", "cluster.subvols-per-directory", "2"),
    ("one", "cluster.rebal-throttle", "fast"),
    ("one", "features.barrier-timeout", "x"),
    ("one", "features.read-only", "x"),
    ("one", "changelog.rollover-time", "1hour"),
    ("one", "locks.mandatory-locking", "maybe"),
    ("one", "features.bitrot", "on"),
    ("one", "features.quota", "on"),
    ("one", "features.inode-quota", "on"),
    ("one", "cluster.shd-max-threads", "8"),
    ("one", "disperse.shd-max-threads", "8"),
    ("one", "cluster.self-heal-daemon", "on"),
    ("one", "cluster.brick-multiplex", "on"),
    ("one", "cluster.op-version", "100000"),
    ("copies", "cluster.quorum-count", "4"),
    ("copies", "cluster.quorum-type", "some"),
    ("copies", "cluster.read-hash-mode", "9"),
    ("copies", "cluster.shd-max-threads", "65"),
    ("copies", "cluster.data-self-heal-algorithm", "quick"),
    ("coded", "disperse.background-heals", "257"),
    ("coded", "disperse.read-policy", "any"),
    (None, "auth.allow", "*"),
    (None, "cluster.op-version", "100000"),
    (None, "cluster.op-version", "100001"),
    (None, "cluster.max-op-version", "1"),
    (None, "cluster.server-quorum-ratio", "101%"),
]


# ---------------------------------------------------------------- the genuine one

class Glusterd(harness.Daemon):
    def __init__(self, test):
        super().__init__(test, "glusterd", "genuine", "glusterd", None)

    def start(self):
        self.spawn(["-N", "-l", self.log, "-p", os.path.join(self.home, "pid")])
        self.await_true("answer to `volume list`", lambda: self.ask("volume", "list")[0] == 0,
                        START_LIMIT_S)
        return self

    def start_at(self, op_version):
        """Again, in a pool of that op-version: `volume set` only raises it."""
        self.stop()
        info = read(INFO)
        harness.write_text(INFO, re.sub("(operating-version)=.*", r"\1=%d" % op_version, info))
        self.start()

    def ask(self, *words):
        """(exit status, what it said)"""
        done = self.test.run([os.path.join(harness.GENUINE_DIR, "gluster"), "--mode=script"]
                             + list(words), limit=COMMAND_LIMIT_S, ok=None)
        return done.status, done.text.rstrip("\n")

    def tell(self, *words):
        status, text = self.ask(*words)
        self.test.require(status == 0, "gluster %s\n%s" % (" ".join(words), text))


def batches(words):
    """Switches apart: together with other values the genuine one refuses them."""
    pairs = list(zip(words[::2], words[1::2]))
    switches = [word for pair in pairs if pair[1] in ("on", "off") for word in pair]
    others = [word for pair in pairs if pair[1] not in ("on", "off") for word in pair]
    return [batch for batch in (switches, others) if batch]


# ---------------------------------------------------------------- its store, as our configuration

def pairs_of(path):
    with open(path, encoding="utf-8") as lines:
        return [line.rstrip("\n").split("=", 1) for line in lines if "=" in line]


def signed(number):
    return number - (1 << 64) if number >> 63 else number


def brick_of(folder, name):
    brick = dict(pairs_of(os.path.join(folder, "bricks", name)))
    return {"host": brick["hostname"], "path": brick["path"], "node": brick["uuid"],
            "id": brick["brick-id"], "mount-dir": brick["mount_dir"],
            "fsid": signed(int(brick["brick-fsid"]))}


def volume_of(name):
    folder = os.path.join(STORE, name)
    lines = pairs_of(os.path.join(folder, "info"))
    info = dict(lines)
    return {
        "name": name, "id": info["volume-id"], "version": int(info["version"]),
        "type": int(info["type"]), "status": int(info["status"]),
        "transport": int(info["transport-type"]), "replica": int(info["replica_count"]),
        "arbiter": int(info.get("arbiter_count", 0)),
        "thin-arbiter": int(info.get("thin_arbiter_count", 0)),
        "disperse": int(info["disperse_count"]), "redundancy": int(info["redundancy_count"]),
        "username": info["username"], "password": info["password"],
        "options": [pair for pair in lines if "." in pair[0]],
        "others": [["quota-version", info["quota-version"]]],
        "bricks": [brick_of(folder, value) for key, value in lines
                   if re.fullmatch(r"brick-\d+", key)],
    }


def ours(test, checks=()):
    """What our volgen makes of the genuine store."""
    config = {"index": 1, "op-version": int(dict(pairs_of(INFO))["operating-version"]),
              "options": [], "options-version": 0,
              "volumes": [volume_of(name) for name in sorted(os.listdir(STORE))]}
    question = json.dumps({"config": config, "checks": checks})
    done = subprocess.run([test.tool("volgen")], input=question, capture_output=True, text=True,
                          timeout=COMMAND_LIMIT_S, check=True)
    return json.loads(done.stdout)


# ---------------------------------------------------------------- what is compared

def read(path):
    with open(path, encoding="utf-8") as data:
        return data.read()


def compare_files(test, names, what):
    made = ours(test)["files"]
    for volume in names:
        folder = os.path.join(STORE, volume)
        genuine = {name: read(os.path.join(folder, name)) for name in os.listdir(folder)
                   if name.endswith(".vol")}
        test.equal(sorted(made[volume]), sorted(genuine), "%s: the files of %s" % (what, volume))
        for name in sorted(set(genuine) & set(made[volume])):
            # our own addition for features.acl off
            made[volume][name] = made[volume][name].replace("    option skip-permissions on\n", "")
            if "strict-locks off" in genuine[name]:     # the default, which we have changed
                made[volume][name] = made[volume][name].replace("strict-locks on",
                                                                "strict-locks off")
            test.check(made[volume][name] == genuine[name], "%s: %s/%s is the same%s" % (
                what, volume, name, first_difference(made[volume][name], genuine[name])))


def first_difference(got, expected):
    for mine, theirs in zip(got.split("\n"), expected.split("\n")):
        if mine != theirs:
            return "\n      ours:    %s\n      genuine: %s" % (mine, theirs)
    return ""


def values_of(table):
    """The rows of `volume get` below the two that head them: (key, value)."""
    return [tuple(line.split(None, 1)) if " " in line.strip() else (line.strip(), "")
            for line in table.split("\n")[2:] if line.strip()]


def shown(row):
    key, value, is_default = row
    value = "(null)" if value is None else value
    return (key, (value + " (DEFAULT)" if is_default else value).strip())


def compare_values(test, glusterd):
    made = ours(test)["options"]
    for volume in SHAPES:
        genuine = [(key, "on" if key == "client.strict-locks" else value.strip()) for key, value in
                   values_of(glusterd.ask("volume", "get", volume, "all")[1])]
        mine = [shown(row) for row in made[volume]]
        test.equal([row for row in mine if row not in genuine], [], "only ours, of " + volume)
        test.equal([row for row in genuine if row not in mine], [], "only genuine, of " + volume)
        test.equal([key for key, _ in mine], [key for key, _ in genuine], "order of " + volume)


def compare_refusals(test, glusterd):
    mine = ours(test, REFUSALS)["errors"]
    for (volume, key, value), text in zip(REFUSALS, mine):
        status, said = glusterd.ask("volume", "set", volume or "all", key, value)
        test.check(status != 0, "genuine refuses %s %s" % (key, value))
        test.equal(text, said.replace("volume set: failed: ", "", 1), "%s %s" % (key, value))


def story(test):
    test.run(["mount", "-t", "tmpfs", "-o", "size=64m", "private", "/run"])
    os.mkdir("/run/gluster")
    glusterd = Glusterd(test)
    with test.step("volumes of every shape", limit=START_LIMIT_S + 20 * COMMAND_LIMIT_S):
        glusterd.start()
        for name, (words, count) in SHAPES.items():
            folder = test.fresh_dir(name)
            bricks = ["%s:%s/b%d" % (harness.ADDRESS, folder, i) for i in range(count)]
            glusterd.tell("volume", "create", name, *words, *bricks, "force")
        compare_files(test, SHAPES, "new")
        compare_values(test, glusterd)
    for op_version in OP_VERSIONS:
        with test.step("op-version %d" % op_version, limit=START_LIMIT_S + 20 * COMMAND_LIMIT_S):
            glusterd.start_at(op_version)
            for volume in SHAPES:               # each makes its files anew
                glusterd.tell("volume", "set", volume, "user.x", str(op_version))
            compare_files(test, SHAPES, "op-version %d" % op_version)
            for volume in SHAPES:
                glusterd.tell("volume", "reset", volume)
    for number, (volumes, options) in enumerate(STEPS, 1):
        with test.step("options %d" % number, limit=20 * COMMAND_LIMIT_S):
            for volume in volumes:
                for batch in batches(options.split()):
                    glusterd.tell("volume", "set", volume, *batch)
            compare_files(test, volumes, options.split()[0])
            for volume in volumes:
                glusterd.tell("volume", "reset", volume)
    with test.step("refusals", limit=len(REFUSALS) * COMMAND_LIMIT_S):
        compare_refusals(test, glusterd)


harness.main(story, __doc__)
