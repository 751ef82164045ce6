# SPDX-License-Identifier: LGPL-2.1-or-later
"""A workload in which all clients create, link, rename and remove the same files and directories.

The tree is names/PARENT/DIRECTORY/FILE. A name is `OBJECT.N`, where OBJECT identifies the file or
directory through all renames. No name is used twice, so each has one operation that made it.
"""
import collections
import os

from workloads import RECORD_SIZE, Workload, record, value_of

PARENTS = ["p0", "p1"]
DIRECTORIES_WANTED, FILES_WANTED = 4, 3     # in each parent and in each directory
CONTENTS = 1


def object_of(path):
    return os.path.basename(path).split(".")[0]


def place_of(path):
    """Unlike the path, this does not change when the directory is renamed."""
    return object_of(os.path.dirname(path)), os.path.basename(path)


class Names(Workload):
    name = "names"
    pause = 0.6

    def prepare(self):
        for parent in PARENTS:
            self.access.mkdir(f"{self.name}/{parent}")

    def new_name(self, directory, old):
        return f"{directory}/{object_of(old)}.{next(self.values)}"

    def list(self, path):
        with self.operation("list", path=path) as op:
            op.value = sorted(self.access.list(path))
            op.done = True
        return [f"{path}/{name}" for name in op.value or ()]

    def read(self, path):
        with self.operation("read", path=path) as op, \
                self.access.opened(path, os.O_RDONLY) as file:
            op.value = value_of(object_of(path), self.access.pread(file, RECORD_SIZE, 0))
            op.done = True

    def sync_parents(self, op, *paths):
        op.done = True
        if op.kind == "mkdir" or self.random.random() < 0.7:
            for directory in sorted(set(map(os.path.dirname, paths))):
                self.access.sync_directory(directory)
            op.synced = True

    def create_file(self, directory):
        path = f"{directory}/f{next(self.values)}.0"
        with self.operation("create", makes=path, removes=None) as op:
            with self.access.opened(path, os.O_RDWR | os.O_CREAT | os.O_EXCL) as file:
                op.done = True
                self.access.pwrite(file, record(object_of(path), CONTENTS), 0)
                self.access.fsync(file)
            self.sync_parents(op, path)

    def change(self, kind, *paths):
        makes = paths[-1] if kind in ("mkdir", "link", "rename") else None
        removes = paths[0] if kind in ("rmdir", "unlink", "rename") else None
        with self.operation(kind, makes=makes, removes=removes) as op:
            getattr(self.access, kind)(*paths)
            self.sync_parents(op, *filter(None, (makes, removes)))

    def step(self):
        parent, other_parent = (f"{self.name}/{self.random.choice(PARENTS)}" for _ in range(2))
        directories = self.list(parent)
        if self.random.random() * DIRECTORIES_WANTED >= len(directories):
            self.change("mkdir", f"{parent}/d{next(self.values)}.0")
            return
        directory, other = self.random.choice(directories), self.random.choice(directories)
        dice = self.random.random()
        if dice < 0.1:
            self.change("rmdir", directory)
        elif dice < 0.17:
            self.change("rename", directory, self.new_name(other_parent, directory))
        else:
            self.step_in(directory, other)

    def step_in(self, directory, other):
        files = self.list(directory)
        if self.random.random() * FILES_WANTED >= len(files):
            self.create_file(directory)
            return
        file = self.random.choice(files)
        kind = self.random.choices(["rename", "link", "unlink", "read"], [4, 1, 3, 2])[0]
        if kind == "read":
            self.read(file)
        elif kind == "unlink":
            self.change(kind, file)
        else:
            self.change(kind, file, self.new_name(other, file))

    def survey(self):
        with self.operation("survey") as op:
            directories = [path for parent in PARENTS for path in self.list_surely(parent)]
            files = [path for directory in directories for path in self.list_surely(directory)]
            op.value = directories + files
            op.done = True
        for path in op.value or ():
            if os.path.basename(path).startswith("f"):
                self.read(f"{self.name}/{path}")

    def list_surely(self, path):
        """A failure here fails the survey, whereas `list` would hide it."""
        self.list(f"{self.name}/{path}")
        return [f"{path}/{name}" for name in self.access.list(f"{self.name}/{path}")]

    @classmethod
    def check(cls, ops):
        changes = Changes([op for op in ops if hasattr(op, "makes")])
        for op in ops:
            if op.kind == "list" and op.done:
                yield from changes.check_listing(op)
            elif op.kind == "read":
                yield from changes.check_read(op)
            elif op.kind == "survey" and op.done:
                yield from changes.check_survivors(op)


class Changes:
    def __init__(self, ops):
        self.makers = {place_of(op.makes): op for op in ops if op.makes}
        self.removers = collections.defaultdict(list)
        self.by_object = collections.defaultdict(list)
        self.refusals = collections.defaultdict(list)
        for op in ops:
            if op.is_refused:
                self.refusals[object_of(op.makes or op.removes)].append(op)
                continue
            self.by_object[object_of(op.makes or op.removes)].append(op)
            if op.removes:
                self.removers[place_of(op.removes)].append(op)

    def last_refusal(self, name):
        """For the report of a loss: a refused operation may have taken effect."""
        return "".join(f"; last refused: {op}" for op in self.refusals[object_of(name)][-1:])

    def must_exist(self, place, during):
        maker = self.makers.get(place)
        return maker and maker.synced and maker.end < during.start and not any(
            op.start < during.end for op in self.removers[place])

    def check_present(self, place, during):
        maker = self.makers.get(place)
        if not maker or maker.start > during.end:
            yield f"a name that nobody made: {place[1]} in {during}"
        elif maker.is_refused:
            yield f"a refused operation took effect: {maker} {during}"
        for op in self.removers[place]:
            if op.synced and op.end < during.start:
                yield f"a removed name is back: {op} {during}"

    def check_listing(self, listing):
        directory = object_of(listing.path)
        if len(set(listing.value)) != len(listing.value):
            yield f"a name is listed twice: {listing}"
        for name in listing.value:
            yield from self.check_present((directory, name), listing)
        for place, maker in self.makers.items():
            if place[0] == directory and place[1] not in listing.value and \
                    self.must_exist(place, listing):
                yield f"a synced name is not listed: {maker} {listing}{self.last_refusal(place[1])}"

    def check_read(self, read):
        place = place_of(read.path)
        if read.done:
            yield from self.check_present(place, read)
            is_written = any(op.kind == "create" and op.synced and op.end < read.start
                             for op in self.by_object[object_of(read.path)])
            if read.value != CONTENTS and (is_written or read.value != 0):
                yield f"a file has wrong contents: {read}"
        elif read.error == "ENOENT" and self.must_exist(place, read) and not any(
                op.start < read.end for op in self.by_object[place[0]]
                if op.removes and os.path.dirname(read.path) == op.removes or not op.synced):
            yield f"a synced name cannot be opened: {self.makers[place]} {read}"

    def check_survivors(self, survey):
        """Whatever became of its renames, an object has a name unless all may have been removed."""
        found = set(map(object_of, survey.value))
        for name, ops in self.by_object.items():
            made = sum(op.synced for op in ops if op.kind in ("create", "mkdir", "link"))
            removed = sum(op.kind in ("unlink", "rmdir") for op in ops)
            if made > removed and name not in found:
                yield (f"a synced file or directory is lost: {' '.join(map(str, ops))}"
                       + self.last_refusal(name))
