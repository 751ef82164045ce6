#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Users see their own limits in `df`, and so in Samba, and through RQUOTA. Root sees in health who
is over a limit."""
import os

from owners import ANN, BOB, CAT, STAFF, Volume, acting_as
from quotas import KIB, MIB

import cluster
import harness
import nfs
import oncrpc

RQUOTA, OK, NO_QUOTA, DENIED = 100011, 1, 2, 3


def space(path, *user):
    with acting_as(*user):
        figures = os.statvfs(path)
    return figures.f_blocks * figures.f_frsize, figures.f_bavail * figures.f_frsize


def df_shows_the_tightest_limit(test, volume):
    disks = space(volume.root, 0)[0]
    test.equal(space(volume.root, ANN), (MIB, 64 * KIB), "her own limit")
    test.equal([space(volume.root + "/ann", uid)[0] for uid in (0, BOB)], [disks] * 2, "others")
    test.equal(space(volume.root, BOB, STAFF)[0], 20 << 40, "a group's")
    volume.quota("limit-usage", "/ann", "980KB")
    test.await_true(lambda: space(volume.root + "/ann", ANN) == (980 * KIB, 20 * KIB), "the least")


def rquota(user, version, *args, host="s1", **more):
    reply = oncrpc.Connection(host, nfs.NLM_PORT, user, is_privileged=False, **more).call(
        (RQUOTA, version), 1, *args)
    status = reply.word()
    if status != OK:
        return status
    unit, _, hard, _, used, _, _, files = reply.take("8I")
    return hard * unit, used * unit, files


def rquota_shows_only_the_callers_own(test, volume):
    ann, own = (ANN, ANN), (MIB, 960 * KIB, 2)
    test.equal([rquota(ann, 1, "/v", ANN), rquota(ann, 1, "/v/ann", ANN, is_udp=True),
                rquota(ann, 2, "/v", 0, ANN, is_udp=True)], [own] * 3, "her own")
    test.equal(rquota((BOB, BOB, STAFF), 2, "/v", 1, STAFF), (20 << 40, 0, 0), "a group's 20 TiB")
    test.equal([rquota((BOB, BOB), 2, "/v", 0, ANN), rquota(None, 2, "/v", 0, ANN),
                rquota((BOB, BOB), 2, "/v", 0, BOB), rquota(ann, 2, "/v", 2, ANN),
                rquota(ann, 2, "/none", 0, ANN)], [DENIED] * 2 + [NO_QUOTA] * 3, "the refusals")
    volume.gluster("set", "nfs.rpc-auth-allow", "192.0.2.1")
    nfs.eventually(test, lambda: rquota(ann, 2, "/v", 0, ANN), DENIED, "a host that may not mount")


def health_names_owners_to_root(test, volume):
    def health(*words):
        return " ".join(volume.pool[0].try_gluster("health", *words).text.split())

    with acting_as(CAT):
        os.mknod(volume.root + "/cat")
    volume.quota("limit-objects", "user", CAT, 1)
    test.await_true(lambda: f"at the quota limit: user {CAT}." in health() and
                    f"above the soft quota limit: user {ANN}." in health(), "root sees who")
    remote = health("v", "--remote-host=s1")
    test.check("1 user of volume v" in remote and str(ANN) not in remote, "others not: " + remote)


def main(test):
    volume = Volume(cluster.Cluster(test, 1), "v", "distribute 2", nfs.EXPORTED)
    volume.quota("limit-usage", "user", ANN, "1MB")
    volume.quota("limit-usage", "group", STAFF, "20TB")
    with acting_as(ANN):
        os.mkdir(volume.root + "/ann")
        with open(volume.root + "/ann/file", "wb") as file:
            file.write(b"x" * 960 * KIB)
    volume.check_owners("at the start")
    for case in (df_shows_the_tightest_limit, rquota_shows_only_the_callers_own,
                 health_names_owners_to_root):
        with test.step(case.__name__.replace("_", " "), limit=180):
            case(test, volume)


if __name__ == "__main__":
    harness.main(main, __doc__)
