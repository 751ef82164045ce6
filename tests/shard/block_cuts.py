#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""GlusterFS's client empties the last block when it shrinks a sharded file to a multiple of the
block size. The bricks keep that block, or refuse the truncate on a dispersed volume."""
import concurrent.futures
import errno
import os
import pathlib
import uuid

from cached_sizes import BLOCK, PAGE, Site, clinics, harness


def first_blocks(site):
    paths = [pathlib.Path(brick.dir, f"file{site.files}") for brick in site.bricks]
    return [path for path in paths if path.exists()]


def later_blocks(site):
    gfid = uuid.UUID(bytes=os.getxattr(first_blocks(site)[0], "trusted.gfid"))
    return [path for brick in site.bricks
            for path in pathlib.Path(brick.dir).glob(f".shard/{gfid}.*")]


def the_last_block_remains(site):
    for size, blocks in (3 * BLOCK, 2), (2 * BLOCK + 1, 2), (3 * BLOCK, 1), (BLOCK + 1, 1):
        older = site.new_file(size)
        site.check([older.truncate(blocks * BLOCK), older.write(b"a", 1),
                    older.write(b"b", blocks * BLOCK + 1)], [0, 0, 0], "a truncate and two writes")
        site.check_contents(b"oa" + b"o" * (blocks * BLOCK - 2) + b"\0b")


def the_truncate_is_refused(site):
    for blocks in 2, 1:
        older = site.new_file(3 * BLOCK)
        site.check(older.truncate(blocks * BLOCK), errno.EOPNOTSUPP, "the truncate")
        older.write(b"a")  # it may fail, but must not cut the block
        older.close()
        path = f"{site.ours.dir}/file{site.files}"
        site.check(harness.errno_of(os.truncate, path, blocks * BLOCK), 0, "ours")
        site.check(site.contents()[1:] == b"o" * (blocks * BLOCK - 1), True, "what remains")
        site.check(pathlib.Path(site.older.dir, f"file{site.files}").read_bytes()[:BLOCK]
                   == site.contents()[:BLOCK], True, "what GlusterFS's client reads")


def an_emptied_file_keeps_no_data(site):
    for size in BLOCK + 1, 2 * BLOCK + PAGE, BLOCK, PAGE:
        older = site.new_file(size)
        site.check(older.truncate(0), 0, "the truncate")
        site.check({path.stat().st_size for path in first_blocks(site)}, {0}, "the first block")
        site.check([path for path in first_blocks(site) if path.stat().st_blocks * 512 > 2 * PAGE],
                   [], "first blocks that use more space than their xattrs")
        site.check(later_blocks(site), [], "the other blocks")
        site.check(older.write(b"a", size), 0, "a write after a hole")
        site.check_contents(b"\0" * size + b"a")


def a_file_is_overwritten(site):
    site.new_file(2 * BLOCK).close()
    pathlib.Path(site.older.dir, f"file{site.files}").write_bytes(b"new")
    site.check_contents(b"new")


def a_sparse_file_is_overwritten(site):
    older = site.new_file(PAGE)
    site.check([older.truncate(4 * BLOCK), older.truncate(0), older.write(b"new")], [0, 0, 0],
               "two truncates and a write")
    site.check_contents(b"new")


def check_volume_type(test, clinic, volume_type, options=None):
    site = Site(test, clinic, volume_type, options)
    if "disperse" in volume_type:
        the_truncate_is_refused(site)
    else:
        the_last_block_remains(site)
    an_emptied_file_keeps_no_data(site)
    a_file_is_overwritten(site)
    a_sparse_file_is_overwritten(site)
    site.delete()


def cuts_on_plain_bricks(test, clinic):
    check_volume_type(test, clinic, "distribute 2")


def cuts_on_replicas(test, clinic):
    check_volume_type(test, clinic, "replica 3")


def cuts_with_an_arbiter(test, clinic):
    check_volume_type(test, clinic, "replica 3 arbiter 1")


def cuts_on_fragments(test, clinic):
    check_volume_type(test, clinic, "disperse 3")


def cuts_on_fragments_without_eager_locks(test, clinic):
    check_volume_type(test, clinic, "disperse 3", {"disperse.eager-lock": "off"})


def blocks_without_a_record_of_their_name_remain(test, clinic):
    site = Site(test, clinic, "distribute 2")
    clinic.here.gluster("volume", "set", "v", "storage.gfid2path", "off")
    the_last_block_remains(site)
    blocks = [path for brick in site.bricks for path in pathlib.Path(brick.dir).glob(".shard/*.1")]
    test.check(any(not any("gfid2path" in name for name in os.listxattr(path)) for path in blocks),
               "some blocks have no record")
    site.delete()


def sparse_image(site, block):
    """Of two blocks, with data at both ends. Returns its path on GlusterFS's mount."""
    site.files += 1
    with pathlib.Path(site.ours.dir, f"file{site.files}").open("wb") as file:
        file.truncate(2 * block)
        for offset in 0, block - PAGE, block:
            os.pwrite(file.fileno(), b"o" * PAGE, offset)
        os.fsync(file.fileno())
    site.await_heal()
    return pathlib.Path(site.older.dir, f"file{site.files}")


def has_first_block(path, block):
    with path.open("rb") as file:
        return all(os.pread(file.fileno(), PAGE, offset) == b"o" * PAGE
                   for offset in (0, block - PAGE))


def a_block_that_cannot_be_copied_is_not_cut(test, clinic):
    block = 64 << 30
    site = Site(test, clinic, "replica 3", {"features.shard-block-size": "64GB"})
    image = sparse_image(site, block)
    for size in block, 0:
        site.check(harness.errno_of(os.truncate, image, size), errno.EOPNOTSUPP, "the truncate")
        site.check([has_first_block(path, block) for path in first_blocks(site)], [True] * 3,
                   "the first block")
    site.check(harness.errno_of(os.truncate, f"{site.ours.dir}/{image.name}", block), 0, "ours")
    site.delete()


def a_cut_that_most_replicas_refuse_is_healed(test, clinic):
    """Two bricks cannot copy the block, because it has been lengthened there."""
    site = Site(test, clinic, "replica 3")
    image = sparse_image(site, BLOCK)
    for path in first_blocks(site)[1:]:
        os.truncate(path, 2 << 30)
    site.check(harness.errno_of(os.truncate, image, BLOCK) != 0, True, "the truncate fails")
    clinic.here.gluster("volume", "heal", "v")
    site.await_heal()
    site.check([has_first_block(path, BLOCK) for path in first_blocks(site)], [True] * 3,
               "the first block")
    site.delete()


def cuts_that_exceed_the_memory_take_turns(test, clinic):
    block = 400 << 20
    site = Site(test, clinic, "distribute 1", {
        "features.shard-block-size": "400MB", "debug.delay-gen": "locks",
        "delay-gen.enable": "truncate", "delay-gen.delay-percentage": "100",
        "delay-gen.delay-duration": "1000000"})
    images = [sparse_image(site, block) for _ in range(3)]
    with concurrent.futures.ThreadPoolExecutor() as threads:
        results = threads.map(lambda image: harness.errno_of(os.truncate, image, block), images)
    site.check(list(results), [0] * 3, "the truncates")
    site.check([has_first_block(pathlib.Path(site.bricks[0].dir, image.name), block)
                for image in images], [True] * 3, "the first blocks")
    site.delete()


def start_bricks(site):
    site.clinic.here.gluster("volume", "start", "v", "force")
    site.test.await_true(lambda: harness.bricks_connected(site.older.dir) == 3, "it reconnects")


def kill_between_cut_and_size(site):
    """Returns the emptied block of the killed brick, or None if the kill came too late."""
    older = site.new_file(PAGE)
    site.check(older.write(b"o", BLOCK + 1), 0, "a write to the second block")
    site.await_heal()
    block = first_blocks(site)[0]
    with concurrent.futures.ThreadPoolExecutor() as threads:
        truncating = threads.submit(older.truncate, BLOCK)
        site.test.await_true(lambda: block.stat().st_size == 0 or truncating.done(), "it begins")
        site.bricks[0].kill()
        site.check(truncating.result(), 0, "the truncate")
    if block.stat().st_size == 0:
        return block
    start_bricks(site)
    return None


def a_replica_that_misses_the_size_gets_its_block_back(test, clinic):
    site = Site(test, clinic, "replica 3 arbiter 1", {
        "debug.delay-gen": "locks", "delay-gen.enable": "inodelk",
        "delay-gen.delay-percentage": "100", "delay-gen.delay-duration": "1000000"})
    missing = test.await_true(lambda: kill_between_cut_and_size(site), "a kill comes in time")
    os.truncate(missing, PAGE)  # as a write before the heal would, so that no length differs
    clinic.here.gluster("volume", "reset", "v", "debug.delay-gen")
    start_bricks(site)
    site.await_heal()
    site.check([path.read_bytes() for path in first_blocks(site)[:2]] == [b"o" * PAGE] * 2, True,
               "both copies have the data")
    site.delete()


def replicas_with_an_outdated_size_end_equal(test, clinic):
    """Nothing is synced, because that would blame the brick for the first block's data."""
    site = Site(test, clinic, "replica 3", {"cluster.self-heal-daemon": "off"})
    paths = [pathlib.Path(site.older.dir, f"file{number}") for number in range(6)]
    for path in paths:
        pathlib.Path(site.ours.dir, path.name).write_bytes(b"o" * (2 * BLOCK + 2))
    site.await_heal()
    site.bricks[1].kill()
    for path in paths:
        with path.open("ab") as file:
            file.write(b"more")
    start_bricks(site)
    for path in paths:
        os.truncate(path, BLOCK)
        with path.open("r+b") as file:
            os.pwrite(file.fileno(), b"o", BLOCK - 1)
    clinic.here.gluster("volume", "set", "v", "cluster.self-heal-daemon", "on")
    site.await_heal()
    site.check([pathlib.Path(brick.dir, path.name).read_bytes() == b"o" * BLOCK
                for path in paths for brick in site.bricks], [True] * 18, "the copies")
    site.delete()


def story(test):
    clinics.Clinic(test).run_cases([
        cuts_on_plain_bricks, cuts_on_replicas, cuts_with_an_arbiter, cuts_on_fragments,
        cuts_on_fragments_without_eager_locks, blocks_without_a_record_of_their_name_remain,
        a_block_that_cannot_be_copied_is_not_cut, a_cut_that_most_replicas_refuse_is_healed,
        cuts_that_exceed_the_memory_take_turns, a_replica_that_misses_the_size_gets_its_block_back,
        replicas_with_an_outdated_size_end_equal])


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
