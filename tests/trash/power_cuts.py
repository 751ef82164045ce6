#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The pool loses power during `rm -r`, and again during the restore. Every file comes back."""
import concurrent.futures
import os
import subprocess

import bins
import cluster
import harness
import healing
import power
import selection

LAYOUTS = {"replica": "replica 3", "distributed": "2 x replica 3",
           "dispersed": "disperse 6 redundancy 2"}
FILES, DIRECTORIES = 40, 4


def files_below(top):
    return {os.path.join(folder, name)[len(top):]
            for folder, _, names in os.walk(top) for name in names}


def cut_during(volume, disks, work, is_far_enough):
    test = volume.test
    with concurrent.futures.ThreadPoolExecutor() as threads:
        running = threads.submit(work)
        test.await_true(lambda: running.done() or is_far_enough(len(set().union(
            *(files_below(brick.dir + "/tree") for brick in volume.bricks)))),
            "it is under way", pause_s=0.005)
        power.cut(disks, [disk for disk in disks if test.random.randrange(2)])
        volume.mounts.pop().kill9()
    test.run(["umount", "-l", volume.dir])
    power.restore(disks)
    test.await_true(lambda: not volume.pool[0].try_gluster(
        "volume", "start", volume.name, "force").status, "the bricks start", pause_s=0.5)
    volume.dir = volume.mount("ours")
    test.await_true(lambda: volume.command("heal", "info").count("entries: 0\n") ==
                    len(volume.bricks), "the heal ends", pause_s=1)
    test.await_true(lambda: not trash(volume, "list").status, "the trash answers", pause_s=0.5)


def trash(volume, *words):
    return volume.pool[0].try_gluster("volume", "trash", volume.name, *words)


def check_round(test, volume, disks):
    contents = {f"/d{number % DIRECTORIES}/f{number}": test.random.randbytes(3000)
                for number in range(FILES)}
    for path, data in contents.items():
        os.makedirs(os.path.dirname(f"{volume.dir}/tree{path}"), exist_ok=True)
        healing.write(f"{volume.dir}/tree{path}", data)
    volume.shell("sync tree/*/* tree/* tree .")
    left = test.random.randrange(FILES // 2)
    cut_during(volume, disks, lambda: subprocess.run(
        ["rm", "-r", volume.dir + "/tree"], capture_output=True, check=False),
        lambda count: count <= left)
    volume.shell("rm -rf tree")
    cut_during(volume, disks, lambda: trash(volume, "restore", "/tree"),
               lambda count: count > left // 2)
    outputs = [trash(volume, "restore", "/tree").text for _ in range(3)]    # removed in two goes
    test.equal(files_below(volume.dir + "/tree") ^ set(contents), set(), f"names, after {outputs}")
    test.equal([path for path, data in contents.items()
                if healing.read(f"{volume.dir}/tree{path}") != data], [], "damaged files")
    volume.shell("rm -r tree")
    volume.command("trash", "purge")
    test.equal(volume.paths(), [], "the trash can be emptied")


def a_file_that_has_kept_both_names_counts_as_restored(test, volume):
    volume.shell("echo kept >both; rm both")
    entry, = (path for path in files_below(volume.dir + "/.trashcan") if "both" in path)
    os.link(f"{volume.dir}/.trashcan{entry}", volume.dir + "/both")
    result = trash(volume, "restore", "/both")
    test.equal(result.status, 0, result.text)
    test.equal((volume.paths(), healing.read(volume.dir + "/both")), ([], b"kept\n"),
               "the trash and the file")
    volume.shell("rm both")
    volume.command("trash", "purge")


def an_unused_record_holds_nothing_back(test, volume):
    """A power cut can leave such a record too."""
    volume.shell("mkdir again; touch again/early again/late; rm again/early")
    volume.shell("rm -r again; mkdir again")
    outputs = [trash(volume, "restore", "/again").text for _ in range(2)]
    test.equal(files_below(volume.dir + "/again"), {"/early", "/late"}, f"after {outputs}")
    volume.shell("rm -r again")
    volume.command("trash", "purge")


def story(test):
    pool = cluster.Cluster(test, servers=3)
    disks = [power.Disk(server) for server in pool.servers]
    for name in filter(test.args.only.takes, LAYOUTS):
        with test.step(name, limit=1800):
            volume = bins.Volume(pool, name, LAYOUTS[name], bricks=[
                disks[index % 3].brick(f"{name}{index}")
                for index in range(cluster.layout(LAYOUTS[name])[1])])
            a_file_that_has_kept_both_names_counts_as_restored(test, volume)
            an_unused_record_holds_nothing_back(test, volume)
            for _ in range(test.number(1, 4)):
                check_round(test, volume, disks)
            volume.stop()


harness.main(story, __doc__, selection.add_argument)
