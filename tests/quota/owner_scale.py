#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""With 10,000 users, memory and metrics stay bounded, and more owners than a brick can count get no
space. A user's limit costs as many requests as a directory's."""
import os
import re

from owners import ANN, Volume, acting_as
from quotas import KIB, refuses, write

import cluster
import harness

FIRST, USERS, OWNERS_MAX = 100000, 10000, 30000
QUOTA_REQUESTS = ("GETXATTR", "FGETXATTR", "FSTAT", "SETATTR", "FSETATTR", "SEEK")


def resident_kib(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as status:
        return int(re.search(r"RssAnon:\s*(\d+)", status.read())[1])


def requests_among(volume, names):
    """The requests with these names since the profile was cleared, and all."""
    rows = re.findall(r"(?m) (\d+) +([A-Z]+)$", volume.gluster("profile", "info", "incremental"))
    return (sum(int(count) for count, name in rows if name in names),
            sum(int(count) for count, _ in rows))


def requests_for(volume, folder):
    """Those that quota sends or can cause, and all. The others vary with the timing of locks."""
    os.mkdir(folder)
    volume.gluster("profile", "info", "clear")
    with acting_as(ANN):
        for number in range(500):
            with open(f"{folder}/{number}", "wb", buffering=0) as file:     # as cp -p does
                file.write(b"q" * 4 * KIB)
                os.fchown(file.fileno(), ANN, ANN)
                os.fchmod(file.fileno(), 0o600)
        write(folder + "/large", 32 << 20)
        for name in os.listdir(folder):
            os.unlink(f"{folder}/{name}")
    return requests_among(volume, QUOTA_REQUESTS)


def a_user_costs_what_a_directory_does(test, pool, volume_type):
    volume = Volume(pool, volume_type.split()[0] + "-costs", volume_type)
    volume.gluster("profile", "start")
    volume.limited("/", "10GB")
    directory, total = requests_for(volume, volume.root + "/a")
    volume.gluster("profile", "info", "clear")
    for owner in range(FIRST, FIRST + 100):
        os.chown(volume.root + "/a", owner, owner)
    asked, sent = requests_among(volume, ("GETXATTR", "FGETXATTR"))
    test.check(asked < 100 <= sent, f"without such limits, chown asks for none: {asked}")
    volume.quota("remove", "/")
    volume.quota("limit-usage", "user", "default", "10GB")
    user, _ = requests_for(volume, volume.root + "/b")
    print(f"# {volume_type}: a user's limit adds {user - directory} to {total} requests")
    test.check(directory > 0 and user - directory <= 0.05 * total, "a user costs at most 5% more")
    volume.end()


def give_files(volume, ids):
    for owner in ids:
        path = f"{volume.root}/{owner % 100}/{owner}"
        os.mknod(path)
        os.chown(path, owner, -1)


def metrics_of(server):
    page = server.run(["curl", "-s", "http://localhost:9101/metrics"]).text
    return [line for line in page.splitlines() if line.startswith("mortar_quota")]


def many_users_take_little(test, volume):
    def restarted_kib():
        volume.mount.umount()
        volume.gluster("stop")
        volume.gluster("start")
        volume.mount.mount()
        return resident_kib(volume.bricks[0].pids()[0])

    for number in range(100):
        os.mkdir(f"{volume.root}/{number}")
    volume.quota("limit-usage", "user", "default", "1MB")
    give_files(volume, range(FIRST, FIRST + USERS // 10))
    few, before = metrics_of(volume.pool[0]), restarted_kib()
    give_files(volume, range(FIRST + USERS // 10, FIRST + USERS))
    volume.check_owners("with 10,000 users")
    many = metrics_of(volume.pool[0])
    test.equal(len(many), len(few), "the number of metrics")
    test.check(any(line.endswith(f'state="below"}} {USERS}') for line in many), "they count all")
    growth = restarted_kib() - before
    print(f"# 9,000 more users take {growth} KiB of the brick")
    test.check(growth < USERS, "a user takes about 1 KiB at most")


def too_many_owners_get_no_space(test, volume):
    def is_refused(uid):
        with acting_as(uid):
            return refuses(write, f"{volume.root}/of{uid}", KIB)

    server = volume.pool[0]
    volume.quota("remove", "user", "default")
    extra = range(FIRST + USERS, FIRST + OWNERS_MAX + 10)
    give_files(volume, extra)
    volume.quota("limit-usage", "user", "default", "1MB")
    test.check(volume.json("list", "user")["partial"], "the list says that some are missing")
    test.check("QUOTA_TOO_MANY_OWNERS" in server.try_gluster("health", "--json").text, "health too")
    test.equal([is_refused(uid) for uid in (FIRST, extra[-1])], [False, True], "who is refused")
    volume.quota("limit-usage", "user", extra[-1], "1MB")
    test.await_true(lambda: volume.json("list", "user", extra[-1])["owners"][0]["files"] == 1,
                    "one with a limit of its own is counted")
    for owner in extra[:100]:
        os.unlink(f"{volume.root}/{owner % 100}/{owner}")
    volume.quota("verify")
    test.check("QUOTA_TOO_MANY_OWNERS" not in server.try_gluster("health", "--json").text,
               "verify ends it")
    volume.check_owners("afterwards")


def main(test):
    pool = cluster.Cluster(test, 0)
    server = pool.add_server(args=["--metrics-port=9101"])
    test.run(["mount", "-t", "tmpfs", "-o", "size=1g", "disk", server.dir])
    for volume_type in "replica 3", "disperse 3 redundancy 1":
        with test.step(volume_type + ": a user costs what a directory does", limit=600):
            a_user_costs_what_a_directory_does(test, pool, volume_type)
    volume = Volume(pool, "many", "distribute 1")
    for case in many_users_take_little, too_many_owners_get_no_space:
        with test.step(case.__name__.replace("_", " "), limit=900):
            case(test, volume)


if __name__ == "__main__":
    harness.main(main, __doc__)
