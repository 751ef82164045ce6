#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A split-brain is listed and left alone until a command, an xattr or a policy resolves it."""
import errno
import os
import sys
import uuid

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster  # noqa: E402
import harness  # noqa: E402
import healing  # noqa: E402
from healing import read, write  # noqa: E402

SCHEMA = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "docs", "gluster.rng")
VERSIONS = (b"older and bigger", b"newer")


def split(volume, names, new_names=(), versions=VERSIONS):
    """Each brick gets its own version of the files, and its own mode of "mode"."""
    for name in (*names, "mode"):
        write(f"{volume.dir}/{name}", b"original")
    volume.await_healed()
    volume.command("heal", "disable")
    for side, data in enumerate(versions):
        with volume.outage(1 - side):
            for name in (*names, *new_names, f"only-on-{side}"):
                write(f"{volume.dir}/{name}", data)
            os.chmod(volume.dir + "/mode", 0o600 + side)
    volume.await_daemon()


def check_winner(test, volume, name, side):
    found = [read(f"{place.dir}/{name}") for place in (*volume.bricks, volume)]
    test.equal(found, [VERSIONS[side]] * 3, f"the version of {name}")


def it_is_listed_and_left_alone(test, volume):
    split(volume, ["size", "time", "brick", "gfid", "xattr", "rest"], ["twins"])
    volume.command("heal", "enable")
    volume.await_true(lambda: "files named 'twins'" in volume.command("heal", "progress"),
                      "the name in conflict is reported")
    test.equal(volume.command("heal", "info").count("/size - Is in split-brain\n"), 2, "info")
    test.equal(volume.command("heal", "info", "split-brain").count("in split-brain: 8\n"), 2,
               "six files, one mode and one directory")
    for view in ([], ["summary"], ["split-brain"]):
        test.run(["xmllint", "--noout", "--relaxng", SCHEMA, "-"],
                 input=volume.command("heal", "info", *view, "--xml").encode())
    test.equal(harness.errno_of(read, volume.dir + "/size"), errno.EIO, "reading")
    test.equal(harness.errno_of(read, volume.dir + "/mode"), errno.EIO, "reading, by its mode")
    test.equal(os.stat(volume.dir + "/mode").st_mode & 0o777, 0o600, "what both modes allow")
    test.equal(tuple(read(b.dir + "/size") for b in volume.bricks), VERSIONS, "both versions stay")


def bad_requests_are_refused(test, volume):
    volume.refuses("heal split-brain bigger-file /nothing", "Lookup failed on /nothing")
    volume.refuses("heal split-brain bigger-file /only-on-0", "File not in split-brain")
    volume.refuses("heal split-brain bigger-file /mode", "No difference in size")
    volume.refuses("heal split-brain latest-mtime /", "the entry in conflict")
    volume.refuses("heal split-brain latest-mtime size", "path from the volume's root")
    volume.refuses("heal split-brain source-brick s1:/nothing /size", "No such brick")
    volume.refuses(f"remove-brick replica 1 {volume.bricks[0].name} force", "lack changes")


def each_command_picks_its_side(test, volume):
    gfid = uuid.UUID(bytes=os.getxattr(volume.bricks[0].dir + "/gfid", "trusted.gfid"))
    for name, side, *words in (("size", 0, "bigger-file", "/size"),
                               ("time", 1, "latest-mtime", "/time"),
                               ("brick", 1, "source-brick", volume.bricks[1].name, "/brick"),
                               ("gfid", 0, "bigger-file", f"gfid:{gfid}"),
                               ("twins", 1, "latest-mtime", "/twins")):
        test.equal(volume.command("heal", "split-brain", *words), f"Healed {words[-1]}.\n", name)
        check_winner(test, volume, name, side)


def a_mount_can_inspect_and_resolve(test, volume):
    test.equal(os.getxattr(volume.dir + "/xattr", "replica.split-brain-status"),
               b"data-split-brain:yes    metadata-split-brain:no    Choices:v-client-0,v-client-1",
               "the status")
    for side in (0, 1, 0):
        os.setxattr(volume.dir + "/xattr", "replica.split-brain-choice", b"v-client-%d" % side)
        test.equal(read(volume.dir + "/xattr"), VERSIONS[side], "the chosen version")
    test.equal(harness.errno_of(write, volume.dir + "/xattr", b"x", 0), errno.EIO, "writing")
    for name, choice in (("xattr", b"v-client-7"), ("size", b"v-client-0")):
        test.equal(harness.errno_of(os.setxattr, f"{volume.dir}/{name}",
                                    "replica.split-brain-choice", choice), errno.EINVAL, name)
    os.setxattr(volume.dir + "/xattr", "replica.split-brain-choice", b"none")
    test.equal(harness.errno_of(read, volume.dir + "/xattr"), errno.EIO, "reading without a choice")
    os.setxattr(volume.dir + "/xattr", "replica.split-brain-heal-finalize", b"v-client-1")
    check_winner(test, volume, "xattr", 1)


def one_brick_can_win_all_that_remain(test, volume):
    output = volume.command("heal", "split-brain", "source-brick", volume.bricks[1].name)
    test.check("Number of healed entries: 2\n" in output, output)
    volume.check_healed()
    test.equal(os.stat(volume.dir + "/mode").st_mode & 0o777, 0o601, "the mode")
    for name, side in (("rest", 1), ("only-on-0", 0), ("only-on-1", 1)):
        check_winner(test, volume, name, side)


def a_long_resolution_shows_progress(test, volume):
    """On a terminal. The limit on the rate makes it long, even with the credit for the ten seconds
    since the previous heal."""
    volume.command("set", "cluster.background-rate-max", "64KB")
    split(volume, ["large"], versions=(b"x" * (1 << 20), b"small"))
    shown = volume.pool[0].run(["script", "-qec", cluster.program("ours", "gluster")
                                + " volume heal v split-brain bigger-file /large",
                                "/dev/null"]).text
    test.check("Healing the file" in shown and "Healed /large." in shown, repr(shown))
    volume.command("reset", "cluster.background-rate-max")
    source = volume.bricks[0].name
    test.equal(volume.command("heal", "split-brain", "source-brick", source, "/mode"),
               "Healed /mode.\n", "the other split-brain")
    volume.command("heal", "enable")


def a_policy_resolves_it_unattended(test, volume):
    split(volume, ["policy"], ["policy-twins"])
    volume.command("set", "cluster.favorite-child-policy", "ctime")
    volume.command("heal", "enable")
    volume.check_healed()
    for name in ("policy", "policy-twins"):
        check_winner(test, volume, name, 1)


def a_directory_is_inspected_in_every_replica_set(test, pool):
    volume = healing.Replicas(pool, "d", "2 x replica 2", {"cluster.self-heal-daemon": "off"})
    os.mkdir(volume.dir + "/d")
    volume.await_healed()
    for split in (0, 1), (2, 3), (0, 1, 2, 3):
        volume.stop()
        for own in split:
            os.chmod(volume.bricks[own].dir + "/d", 0o750 + own)
            os.setxattr(volume.bricks[own].dir + "/d", f"trusted.afr.d-client-{own ^ 1}",
                        bytes(7) + b"\1" + bytes(4))
        volume.command("start")
        volume.mounts.clear()
        path = volume.mount("ours") + "/d"
        test.equal(os.getxattr(path, "replica.split-brain-status").decode(),
                   "data-split-brain:no    metadata-split-brain:yes    Choices:"
                   + ",".join(f"d-client-{own}" for own in split), "the status")
        for first in split[::2]:
            os.setxattr(path, "replica.split-brain-heal-finalize", b"d-client-%d" % first)
        test.check(b"not under" in os.getxattr(path, "replica.split-brain-status"), "resolved")


def main(test):
    with test.step("start", limit=120):
        volume = healing.Replicas(cluster.Cluster(test, servers=1), "v", "replica 2")
    for case in (it_is_listed_and_left_alone, bad_requests_are_refused, each_command_picks_its_side,
                 a_mount_can_inspect_and_resolve, one_brick_can_win_all_that_remain,
                 a_long_resolution_shows_progress, a_policy_resolves_it_unattended):
        with test.step(case.__name__, limit=300):
            case(test, volume)
    with test.step("distributed", limit=300):
        a_directory_is_inspected_in_every_replica_set(test, volume.pool)


harness.main(main, __doc__)
