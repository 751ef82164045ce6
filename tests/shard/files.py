#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Sharded files through two of Mortar's mounts and one of GlusterFS's."""
import concurrent.futures
import contextlib
import glob
import mmap
import os
import shutil
import signal
import struct
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

BLOCK = 4 << 20
LIMIT_S = 180
GROUPS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../packaging/groups")
UNCACHED = ["--attribute-timeout=0", "--entry-timeout=0"]


@contextlib.contextmanager
def opened(path, flags=0):
    fd = os.open(path, os.O_RDWR | os.O_CREAT | flags, 0o644)
    try:
        yield fd
    finally:
        os.close(fd)


def read(path):
    with open(path, "rb") as data:
        return data.read()


def write(path, data, offset=0, flags=0):
    with opened(path, flags) as fd:
        assert os.pwrite(fd, data, offset) == len(data)


class Scene:
    def __init__(self, test):
        self.test = test
        self.pool, self.volume = cluster.from_arguments(test)
        self.one = self.pool.mount("v", args=UNCACHED).dir
        write(self.one + "/unsharded", b"old", BLOCK)
        shutil.copytree(GROUPS, self.pool[0].work + "/groups", dirs_exist_ok=True)
        self.set("features.shard-block-size", "4MB")
        text = self.set("group", "virt")
        test.check("Left out" not in text, f"group virt applies in full\n{text}")
        self.wait(lambda: os.path.exists(self.one + "/.meta/graphs/active/v-shard"),
                  "a running mount starts to shard")
        self.two = self.pool.mount("v", on=self.pool[0], args=UNCACHED).dir

    def set(self, *words):
        return self.pool[0].gluster("volume", "set", "v", *words)

    def wait(self, condition, what):
        self.test.await_true(condition, what, LIMIT_S)

    def blocks(self, pattern="*"):
        return {os.path.basename(path) for brick in self.volume.bricks
                for path in glob.glob(f"{brick.dir}/.shard/{pattern}")}

    def wait_until_freed(self, what):
        self.wait(lambda: not self.blocks() and not self.blocks(".remove_me/*"), what)

    def clear(self):
        for name in os.listdir(self.one):
            os.unlink(f"{self.one}/{name}")
        self.wait_until_freed("rm frees every block")


def older_files_stay_whole(test, scene):
    write(scene.two + "/unsharded", b"new", BLOCK + 3)
    test.equal(read(scene.one + "/unsharded")[BLOCK:], b"oldnew", "the file grows in place")
    test.equal(scene.blocks(), set(), "without blocks")


def random_change(test):
    """Returns a function that makes the same change near a block boundary to any file."""
    random = test.random
    offset = max(0, random.randrange(4) * BLOCK + random.choice([0, random.randint(-9000, 9000)]))
    data = random.randbytes(random.choice([1, 4096, 20000]))
    length = random.choice([len(data), BLOCK + 1])

    def fallocate(*flags):
        return lambda path: test.run(["fallocate", *flags, f"-o{offset}", f"-l{length}", path])

    return random.choice([
        *4 * [lambda path: write(path, data, offset)],
        *2 * [lambda path: os.truncate(path, offset)],
        lambda path: write(path, data, flags=os.O_APPEND),
        lambda path: write(path, data, offset, os.O_TRUNC),
        fallocate(), fallocate("--punch-hole"), fallocate("--zero-range")])


def random_changes_match_a_local_file(test, scene):
    model, paths = test.fresh_dir("model") + "/f", [scene.one + "/f", scene.two + "/f"]
    for path in (model, paths[0]):
        write(path, b"")
    for step in range(test.number(60, 1000)):
        change = random_change(test)
        change(model)
        change(test.random.choice(paths))
        path = test.random.choice(paths)
        test.require(os.path.getsize(path) == os.path.getsize(model) and
                     (step % 3 or read(path) == read(model)), f"change {step} has the same result")
    test.run(["cp", paths[0], scene.one + "/copy"])
    test.check(read(scene.two + "/copy") == read(model), "cp finds all data between the holes")


def size_is_right_under_concurrent_writers(test, scene):
    piece, count, writers = 96 << 10, test.number(120, 2000), 4
    data, ends = test.random.randbytes(piece * count), [0] * writers

    def write_share(writer):
        with opened((scene.one, scene.two)[writer % 2] + "/f", os.O_DIRECT) as fd:
            buffer = mmap.mmap(-1, piece)
            for offset in range(writer * piece, len(data), writers * piece):
                buffer[:] = data[offset:offset + piece]
                ends[writer] = offset + os.pwrite(fd, buffer, offset)

    write(scene.one + "/f", b"")
    observer, wrong = scene.pool.mount("v", args=UNCACHED).dir + "/f", []
    with concurrent.futures.ThreadPoolExecutor(writers) as threads:
        jobs = [threads.submit(write_share, writer) for writer in range(writers)]
        while concurrent.futures.wait(jobs, 0.002).not_done:
            os.stat(scene.one + "/f")
            before, size = max(ends), os.path.getsize(observer)
            if size % piece or not before <= size <= max(ends) + writers * piece:
                wrong.append((before, size))
        for job in jobs:
            job.result()
    test.equal(wrong, [], "every stat shows the end of a write, and all acknowledged ones")
    test.check(read(observer) == data, "the size and the contents are right")
    test.check(os.stat(observer).st_blocks * 512 > 0.9 * len(data), "du counts all blocks")


def appends_are_neither_lost_nor_torn(test, scene):
    count, start = test.number(40, 1000), BLOCK - 30000

    def append(writer):
        records = [b"%d:%d" % (writer, number) + b"." * 900 for number in range(count)]
        with opened((scene.one, scene.two)[writer % 2] + "/f", os.O_APPEND) as fd:
            for record in records:
                os.write(fd, record + b"\n")
        return records

    write(scene.one + "/f", b"\n", start - 1)
    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        records = sum(threads.map(append, range(4)), [])
    test.check(sorted(read(scene.two + "/f")[start:].splitlines()) == sorted(records),
               "every record is there once")


def write_after_anothers_truncate_is_kept(test, scene):
    with opened(scene.one + "/f") as fd:
        for size in (0, BLOCK + 1):
            os.pwrite(fd, b"old data", BLOCK + 4096)
            os.fsync(fd)    # or write-behind could send it after the truncate
            os.truncate(scene.two + "/f", size)
            os.pwrite(fd, b"new", BLOCK + 9)
            os.fsync(fd)
            test.equal(read(scene.two + "/f")[BLOCK:], bytes(9) + b"new", f"after size {size}")


def overwriting_a_block_changes_the_mtime(test, scene):
    with opened(scene.one + "/f") as fd:
        os.pwrite(fd, b"old", BLOCK)
        os.utime(fd, (1, 1))
    test.equal(os.path.getmtime(scene.two + "/f"), 1, "utimes after a write stays")
    with opened(scene.one + "/f") as fd:
        os.pwrite(fd, b"n", BLOCK)
        scene.wait(lambda: os.path.getmtime(scene.two + "/f") > 1, "others see it before close")


def an_earlier_writer_that_closes_last_leaves_the_mtime(test, scene):
    write(scene.one + "/f", b"old", 2 * BLOCK)
    with opened(scene.one + "/f", os.O_SYNC) as fd:
        os.pwrite(fd, b"1", BLOCK)
        os.utime(scene.two + "/f", (1, later := int(time.time()) + 20))
        os.pwrite(fd, b"2", BLOCK)
    for mount in scene.one, scene.two:
        test.equal(int(os.path.getmtime(mount + "/f")), later, "a slightly later mtime stays")
    os.utime(scene.two + "/f", (1, later + 3600))
    write(scene.one + "/f", b"3", BLOCK)
    test.check(os.path.getmtime(scene.two + "/f") < later + 3600, "one in the future does not")


def blocks_live_as_long_as_their_file(test, scene):
    write(scene.one + "/f", b"kept", BLOCK)
    os.link(scene.one + "/f", scene.one + "/link")
    os.unlink(scene.one + "/f")
    with opened(scene.two + "/link") as fd, opened(scene.two + "/small") as small:
        write(scene.one + "/other", b"")
        os.rename(scene.one + "/other", scene.one + "/link")
        os.unlink(scene.one + "/small")
        os.pwrite(small, b"grown", 5 * BLOCK)
        write(scene.one + "/closed", b"x", 9 * BLOCK)
        os.unlink(scene.one + "/closed")
        scene.wait(lambda: not scene.blocks("*.9"), "the blocks of a closed file are deleted")
        test.equal((os.pread(fd, 9, BLOCK), os.pread(small, 9, 5 * BLOCK)), (b"kept", b"grown"),
                   "those of files that are open on another client stay")


def huge_sparse_file_can_be_truncated(test, scene):
    for offset in (BLOCK, 1 << 40, 1 << 50):
        write(scene.one + "/f", b"x", offset)
    os.truncate(scene.two + "/f", 1 << 40)
    test.equal(len(scene.blocks()), 1, "the blocks past the end are gone")


def each_system_reads_the_others_files(test, scene):
    theirs = scene.pool.mount("v", "genuine", args=UNCACHED)
    data = test.random.randbytes(BLOCK + 999)
    for name, writer, reader in (("/a", scene.one, theirs.dir), ("/b", theirs.dir, scene.one)):
        write(writer + name, data, 2 * BLOCK + 5, os.O_SYNC)
        test.check(read(reader + name) == bytes(2 * BLOCK + 5) + data, name + " reads the same")
        os.unlink(reader + name)
        scene.wait_until_freed("the other system deletes the blocks of " + name)
    write(scene.one + "/cut", b"kept, gone", 0, os.O_SYNC)
    for brick in scene.volume.bricks:
        with contextlib.suppress(FileNotFoundError):    # as an interrupted truncate leaves it
            os.setxattr(brick.dir + "/cut", "trusted.glusterfs.shard.file-size",
                        struct.pack(">4Q", 4, 1, 1, 10))
    test.equal(read(theirs.dir + "/cut"), b"kept", "GlusterFS sees the truncated file")
    write(scene.two + "/cut", b"!", 10)
    test.equal(read(scene.two + "/cut"), b"kept" + bytes(6) + b"!", "a write finishes the truncate")
    theirs.umount()


def ovirt_user_can_store_an_image(test, scene):
    scene.set("storage.owner-uid", "36", "storage.owner-gid", "36")
    scene.wait(lambda: os.stat(scene.one)[4:6] == (36, 36), "the root belongs to 36:36")
    test.run(["setpriv", "--reuid=36", "--regid=36", "--clear-groups", "sh", "-ec", """
              dd if=/dev/zero of=probe bs=512 count=1 oflag=direct
              qemu-img create -f qcow2 -o preallocation=falloc disk 16M
              qemu-io -t none -c 'write -P 7 3M 6M' -c 'read -P 7 3M 6M' disk
              qemu-img check disk"""], cwd=scene.one)
    info = scene.pool[0].gluster("volume", "info", "v", "--xml")
    test.check("<name>features.shard</name>" in info, "the XML lists the options")


def qemu_shards_through_libgfapi(test, scene):
    write(scene.one + "/f", b"")
    os.truncate(scene.one + "/f", 3 * BLOCK)
    commands = ["write -P 7 1M 10M", "write -z 3M 2M", "flush",
                "read -P 7 5M 6M", "read -P 0 3M 2M"]
    scene.pool[0].run(["env", f"LD_LIBRARY_PATH={harness.build_dir()}/src/api", "qemu-io", "-fraw",
                       "-tnone", *("-c" + one for one in commands), "gluster://s1/v/f"])
    test.equal(read(scene.two + "/f")[::1 << 20], bytes([0, 7, 7, 0, 0, *6 * [7], 0]),
               "a mount reads what QEMU wrote")


@contextlib.contextmanager
def verifying_writers(test, scene):
    """Extends, overwrites and rereads several files until the block ends."""
    done, files = threading.Event(), {f"/f{number}": {} for number in range(6)}

    def write_records():
        for name, records in files.items():
            size = max(records, default=0)
            step = BLOCK if size < 6 * BLOCK else 8
            old = test.random.choice([*records] or [0])
            with opened(scene.one + name, os.O_DSYNC) as fd:
                assert os.pread(fd, 8, old) == records.get(old, b"")
                for offset in (old, size + step):
                    records[offset] = test.random.randbytes(8)
                    os.pwrite(fd, records[offset], offset)

    def write_until_done():
        while not done.wait(0.05):
            write_records()

    for _ in range(3):
        write_records()
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        job = threads.submit(write_until_done)
        try:
            yield
        finally:
            done.set()
        job.result()
    for name, records in files.items():
        with opened(scene.two + name) as fd:
            test.equal(os.fstat(fd).st_size, max(records) + 8, f"the size of {name}")
            test.equal({at: os.pread(fd, 8, at) for at in records}, records, f"{name} is intact")


def writers_survive_brick_failures(test, scene):
    def is_healed():
        text = scene.pool[0].gluster("volume", "heal", "v", "info")
        return text.count("Number of entries: 0") == len(scene.volume.bricks)

    for brick in scene.volume.bricks[:test.number(1, 6)]:
        scene.clear()
        with verifying_writers(test, scene):
            brick.kill()
            scene.pool[0].gluster("volume", "start", "v", "force")
        scene.wait(is_healed, "the brick is healed")


def blocks_are_freed_after_an_outage(test, scene):
    """A replica that missed the unlink still has the file until it is healed."""
    def gluster(*words):
        return scene.pool[0].gluster("volume", *words)

    paths = [f"{scene.one}/f{number}" for number in range(4)]
    for path in paths:
        write(path, b"data", BLOCK)
    gluster("heal", "v", "disable")
    stopped = scene.volume.bricks[::3]
    with contextlib.ExitStack() as files:
        for path in paths:  # so that the blocks stay until the replicas are back
            files.enter_context(opened(path))
        scene.pool[0].glusterd.signal(signal.SIGSTOP)
        for brick in stopped:
            brick.kill()
        for path in paths:
            os.unlink(path)
        scene.pool[0].glusterd.signal(signal.SIGCONT)
        gluster("start", "v", "force")
        scene.pool.mount("v").umount()  # every new client looks at the markers
    scene.pool.mount("v")
    gluster("heal", "v", "enable")
    gluster("heal", "v")
    scene.wait(lambda: not any(glob.glob(brick.dir + "/f?") for brick in stopped), "heal ends")
    scene.pool.mount("v")
    scene.wait_until_freed("the blocks are freed")


def writers_survive_rebalance(test, scene):
    def gluster(*words):
        return scene.pool[0].gluster("volume", *words)

    bricks = scene.pool.new_bricks(3)
    with verifying_writers(test, scene):
        gluster("add-brick", "v", *(brick.name for brick in bricks), "force")
        scene.volume.bricks += bricks
        gluster("rebalance", "v", "start", "force")
        scene.wait(lambda: "in progress" not in gluster("rebalance", "v", "status"), "it ends")
    test.check("completed" in gluster("rebalance", "v", "status"), "the rebalance is complete")
    test.check(glob.glob(bricks[0].dir + "/.shard/*"), "the new bricks hold blocks")


OF_OUR_SERVERS = [writers_survive_brick_failures, blocks_are_freed_after_an_outage,
                  writers_survive_rebalance, an_earlier_writer_that_closes_last_leaves_the_mtime]
CHECKS = [older_files_stay_whole, random_changes_match_a_local_file,
          size_is_right_under_concurrent_writers, appends_are_neither_lost_nor_torn,
          write_after_anothers_truncate_is_kept, overwriting_a_block_changes_the_mtime,
          blocks_live_as_long_as_their_file, huge_sparse_file_can_be_truncated,
          each_system_reads_the_others_files, ovirt_user_can_store_an_image,
          qemu_shards_through_libgfapi]


def story(test):
    with test.step("a volume in use gets the virt profile", limit=600):
        scene = Scene(test)
    for check in CHECKS + (OF_OUR_SERVERS if test.args.brick == "ours" else []):
        with test.step(check.__name__.replace("_", " "), limit=900):
            check(test, scene)
            scene.clear()


if __name__ == "__main__":
    harness.main(story, __doc__, lambda parser: cluster.add_arguments(parser, "2 x replica 3"))
