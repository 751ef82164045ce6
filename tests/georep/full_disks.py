#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Files on their way keep neither site full."""
import os
import pathlib

from pairs import backups, clinics, harness, sites
import cluster

MIB = 1 << 20


def small_brick(test, server, name):
    folder = f"{server.dir}/{name}"
    os.mkdir(folder)
    test.run(["mkfs.ext4", "-q", "-b", "4096", "-m0", folder + ".img", "100M"])
    test.run(["mount", "-o", "loop", folder + ".img", folder])
    return cluster.Brick(server, folder + "/b")


def save(path, mib):
    data = os.urandom(mib * MIB)
    with path.open("wb") as file:
        file.write(data)
        os.fsync(file.fileno())
    return data


def free_mib(brick):
    return os.statvfs(brick.dir).f_bavail * 4096 // MIB


def paused_session(clinic, name):
    session = clinic.site.session(name, name).start()
    session.checkpoint()
    session.command("pause")
    return session, pathlib.Path(clinic.pool.mount(name).dir)


def check_deletion_on_the_way(test, clinic, name, options):
    site, brick = clinic.site, small_brick(test, clinic.here, name)
    clinic.create(name, "distribute 1", options, [brick])
    far = pathlib.Path(site.create(name)[0].dir)
    session, near = paused_session(clinic, name)
    session.command("config", "bandwidth-limit", "1MB")
    save(near / "old", 65)
    before = site.received()
    session.command("resume")
    test.await_true(lambda: site.received() > before + 2 * MIB, "data flows", pause_s=0.2)
    (near / "old").unlink()
    if "features.trash" not in options:
        test.await_true(lambda: free_mib(brick) > 70, "the space returns")
    test.equal(harness.errno_of(save, near / "new", 45), 0, "a writer gets the space")
    test.check(site.received() < before + 60 * MIB, "before the deleted file has been sent")
    (near / "new").write_bytes(b"short")
    session.command("config", "checkpoint", "now")
    test.await_true(lambda: (far / "old").exists() or (far / "new").exists(), "the round ends", 90)
    test.check(not (far / "old").exists(), "the partial file gets no name")
    session.checkpoint()
    test.equal(sorted(os.listdir(far)), [".glusterfs", "new"], "nothing is left of it")
    session.command("stop")


def a_deleted_image_frees_its_space_on_its_way(test, clinic):
    check_deletion_on_the_way(test, clinic, "image", backups.SHARDED)


def the_trash_can_expire_a_file_on_its_way(test, clinic):
    check_deletion_on_the_way(test, clinic, "trash", {"features.trash": "on"})


def a_file_that_does_not_fit_blocks_no_other(test, clinic):
    site, brick = clinic.site, small_brick(test, clinic.site.server, "small")
    clinic.create("large", "distribute 1")
    site.create("large", options=backups.SHARDED, bricks=[brick])
    session, near = paused_session(clinic, "large")
    far = pathlib.Path(site.mount("large", backups.UNCACHED).dir)
    save(near / "first", 50)
    session.command("resume")
    session.checkpoint()
    session.command("pause")
    second, before = save(near / "second", 50), site.received()
    session.command("resume")
    session.await_status("/second: No space", "the failure is listed")
    for name in "abcde":
        data = save(near / name, 2)
        test.await_true(lambda path=far / name, data=data: path.exists()
                        and path.read_bytes() == data, "a later file arrives", pause_s=0.5)
    test.check(site.received() < before + 115 * MIB, "the large file is sent at most twice")
    (near / "first").unlink()
    session.checkpoint()
    test.check((far / "second").read_bytes() == second, "it arrives when there is space")


def story(test):
    clinic = clinics.Clinic(test, 1)
    clinic.site = sites.Site(clinic.pool)
    clinic.run_cases([a_deleted_image_frees_its_space_on_its_way,
                      the_trash_can_expire_a_file_on_its_way,
                      a_file_that_does_not_fit_blocks_no_other])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
