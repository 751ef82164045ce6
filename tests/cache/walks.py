#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Reading ahead in trees serves walks, and nothing else about it can be noticed."""
import os
import pathlib
import random

import support

DIRECTORIES, FILES = 8, 25
USER = ["setpriv", "--reuid=1500", "--regid=1500", "--clear-groups"]
NAMES = [f"d{number // FILES}/f{number:03}" for number in range(DIRECTORIES * FILES)]


def plant(volume):
    top = volume.mount().path / "tree"
    for name in NAMES:
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(name * 50)
        os.setxattr(top / name, "user.name", name.encode())
    for number in range(DIRECTORIES):
        (top / f"d{number}/link").symlink_to(f"target{number}")
    return top


def guesses(mount):
    return support.counter(mount, "guesses"), support.counter(mount, "guesses_used")


def read_first_half(top):
    """Of a directory, in the order of its listing. Returns the other names."""
    names = [entry.name for entry in os.scandir(top) if entry.stat(follow_symlinks=False).st_size
             and entry.is_file(follow_symlinks=False)]
    for name in names[:FILES // 2]:
        os.listxattr(top / name)
        (top / name).read_bytes()
    return names[FILES // 2:]


def a_copy_uses_what_was_read_ahead(test, volume):
    top, reader, copy = plant(volume), volume.mount(), test.fresh_dir("copy")
    test.run(["cp", "-a", f"{reader.path}/tree", copy])
    test.run(["diff", "-r", "--no-dereference", str(top), copy + "/tree"])
    test.equal([os.getxattr(f"{copy}/tree/{name}", "user.name").decode() for name in NAMES], NAMES,
               "the copies' xattrs")
    made, used = guesses(reader)
    test.check(used >= len(NAMES) and made <= 2 * used, f"{used} of {made} guesses are used")


def random_reads_fetch_at_most_twice_as_much(test, volume):
    plant(volume)
    reader, chosen = volume.mount(), random.Random(1).sample(NAMES, len(NAMES) // 5)
    for number in range(DIRECTORIES):
        test.run(["ls", "-l", f"{reader.path}/tree/d{number}"])
    listed, _ = guesses(reader)
    for name in chosen:
        test.equal((reader.path / "tree" / name).read_text(), name * 50, name)
    made, used = guesses(reader)
    test.check(made - listed - used <= len(chosen), f"{made} guesses for {len(chosen)} reads")


def a_change_replaces_what_was_read_ahead(test, volume):
    top, reader = plant(volume), volume.mount()
    rest = read_first_half(reader.path / "tree/d0")
    made, used = guesses(reader)
    test.check(made > used, "some guesses are waiting")
    for name in rest:
        (top / "d0" / name).write_text("changed")
        os.setxattr(top / "d0" / name, "user.new", b"1")
    for name in rest:
        path = reader.path / "tree/d0" / name
        test.equal((path.read_text(), "user.new" in os.listxattr(path)), ("changed", True), name)


def private_files_stay_private(test, volume):
    top = plant(volume)
    private = NAMES[5::7]
    for name in private:
        (top / name).chmod(0o600)
    for args in (), ("--acl",):
        reader = volume.mount(args=args)
        for prefix, expected in (USER, set(NAMES) - set(private)), ([], set(NAMES)):
            for user, names in (prefix, expected), (USER, set(NAMES) - set(private)):
                found = test.run([*user, "grep", "-rls", "d./f", "."], cwd=reader.path / "tree",
                                 ok=(0, 2)).text
                test.equal({line[2:] for line in found.split()}, names, "the files that are read")
        test.check(guesses(reader)[1] > 0, "the walks read ahead")


def access_times_stay(test, volume):
    top = plant(volume)

    def times():
        return {path: path.stat().st_atime_ns for brick in volume.bricks
                for path in pathlib.Path(brick.dir, "tree/d0").glob("f*") if path.name in rest}

    def age():
        for path in (top / "d0").glob("f*"):
            os.utime(path, (1000, 2000))

    age()
    reader = volume.mount()
    rest = read_first_half(reader.path / "tree/d0")
    test.check(guesses(reader)[0] > 0, "it reads ahead")
    test.equal(set(times().values()), {1000 * 10**9}, "on the bricks")
    test.equal({(reader.path / "tree/d0" / name).stat().st_atime for name in rest}, {1000},
               "of the files that were only read ahead")
    volume.set("ctime.noatime", "off")
    age()
    reader = volume.mount()
    rest = read_first_half(reader.path / "tree/d0")
    test.equal(guesses(reader)[0], 0, "guesses on a volume that keeps access times")
    test.equal({(top / "d0" / name).stat().st_atime for name in rest}, {1000}, "through a mount")


def libgfapi_walks_a_tree(test, volume):
    plant(volume)
    view = support.ApiView(volume, "/tree")
    for number in range(DIRECTORIES):
        directory = view.api.opendir(view.fs, f"/tree/d{number}")
        names = [f"d{number}/{name}" for name, _ in view.api.names(directory) if name[0] == "f"]
        view.api.closedir(directory)
        test.equal([view.read(name).decode() for name in names], [name * 50 for name in names],
                   "the contents")
        test.equal(len(names), FILES, "the files")


if __name__ == "__main__":
    support.main([a_copy_uses_what_was_read_ahead, random_reads_fetch_at_most_twice_as_much,
                  a_change_replaces_what_was_read_ahead, private_files_stay_private,
                  access_times_stay, libgfapi_walks_a_tree], __doc__)
