# SPDX-License-Identifier: LGPL-2.1-or-later
"""What a crew does to a file system: each class below is a habit of real programs, and knows what
must come of it. EVERYBODY is all of them, spread over two roots: two mounts of one volume, or twice
the same local directory as control. What they keep is bounded, so that they can go on for days.

Text is made of numbered lines, 32 bytes each, so what is there tells where it belongs.
"""
import errno
import mmap
import os
import re
import subprocess
import time

import crew as crews
import harness
from crew import Worker, Wrong

LINE = 32
PAGE = 4096
ATTRIBUTES_S = 1.2      # so long a mount may believe what it knew of another's file
# fsdiff leaves out what the wire of version 400 cannot say, whoever speaks it.
BEYOND_THE_WIRE = "user-chown,orphan-special"
FRESH = os.O_RDWR | os.O_CREAT | os.O_EXCL


ENDS = [b" %012d\n" % number for number in range(12000)]         # of the lines that most texts have


def text(key, first, count):
    """Lines `first` and on of the file that is called `key`."""
    begin, last = b"%-18.18s" % key.encode(), first + count
    ends = ENDS[first:last] if last <= len(ENDS) else [b" %012d\n" % line for line in range(first, last)]
    return begin + begin.join(ends) if ends else b""


def first_difference(got, expected):
    """None, or where two texts part."""
    if got == expected:
        return None
    at = next((i for i, pair in enumerate(zip(got, expected)) if pair[0] != pair[1]),
              min(len(got), len(expected)))
    at -= at % LINE
    return "%d bytes, expected %d; at %d %r, expected %r" % (
        len(got), len(expected), at, got[at:at + LINE], expected[at:at + LINE])


# ---------------------------------------------------------------- data

class Synced(Worker):
    """Writes files from their start to their end and calls fsync in between. What was acknowledged
    stands in its records: lost_data() compares the brick's disk with them."""

    files_max = 12

    def begin(self):
        self.files = {}         # path: lines that are synced

    def turn(self):
        path = self.path("f%d" % self.count)
        with self.opened(path, FRESH) as fd:
            self.files[path] = 0
            for _ in range(self.random.randrange(1, 8)):
                self.add(path, fd, self.random.choice([1, 3, 100, 128, 1000, 4000]))
        if len(self.files) > self.files_max:
            oldest = next(iter(self.files))
            self.compare(oldest)
            self.forget(oldest)

    def add(self, path, fd, lines):
        done = self.files[path]
        self.write_all(fd, text(self.key(path), done, lines))
        self.fs.fsync(fd)
        self.files[path] = done + lines
        self.record("%d %s" % (done + lines, os.path.relpath(path, self.root)))

    def forget(self, path):
        del self.files[path]
        self.record("-1 %s" % os.path.relpath(path, self.root))
        self.fs.unlink(path)

    @staticmethod
    def key(path):
        return "/".join(path.split("/")[-2:])

    def compare(self, path):
        lines = self.files[path]
        with self.opened(path, os.O_RDONLY) as fd:
            wrong = first_difference(self.read_from_brick(fd, lines * LINE + 1),
                                     text(self.key(path), 0, lines))
        if wrong:
            raise Wrong("%s after fsync: %s" % (path, wrong))

    def finish(self):
        for path in self.files:
            self.compare(path)


def lost_data(crew, disk, sample):
    """What fsync acknowledged and the brick's disk does not have: for while the brick is down.
    Looks at the latest `sample` files of each writer."""
    wrong = []
    for worker in crew.workers:
        if not isinstance(worker, Synced):
            continue
        synced = {}
        for line in crew.lines(worker.name, "records"):
            lines, path = line.split(" ", 1)
            synced.pop(path, None)
            if int(lines) > 0:
                synced[path] = int(lines)
        for path, lines in list(synced.items())[-sample:]:
            try:
                with open(os.path.join(disk, path), "rb") as data:
                    found = first_difference(data.read(lines * LINE),
                                             text(worker.key(path), 0, lines))
            except OSError as error:
                found = error.strerror
            if found:
                wrong.append("%s: %s" % (path, found))
    return wrong


class Mapped(Worker):
    """Changes pages of a mapped file; after msync the brick has them."""

    pages = 16

    def begin(self):
        self.known = [bytes(PAGE)] * self.pages
        self.file = self.path("mapped")
        with self.opened(self.file, FRESH) as fd:
            self.fs.ftruncate(fd, self.pages * PAGE)

    def turn(self):
        with self.opened(self.file, os.O_RDWR) as fd:
            with mmap.mmap(fd, self.pages * PAGE) as memory:
                for _ in range(10):
                    self.change(memory, fd, self.random.randrange(self.pages))

    def change(self, memory, fd, page):
        self.known[page] = text("page%d" % page, self.random.randrange(10 ** 9), PAGE // LINE)
        self.fs.do("change of a mapped page", memory.__setitem__,
                   slice(page * PAGE, (page + 1) * PAGE), self.known[page])
        self.fs.do("msync", memory.flush, page * PAGE, PAGE)
        self.look(fd, page)

    def look(self, fd, page):
        wrong = first_difference(self.read_from_brick(fd, PAGE, page * PAGE), self.known[page])
        if wrong:
            raise Wrong("page %d after msync: %s" % (page, wrong))

    def finish(self):
        with self.opened(self.file, os.O_RDONLY) as fd:
            for page in range(self.pages):
                self.look(fd, page)


class Orphans(Worker):
    """Goes on with files that have no name any more, as programs do with their temporary ones."""

    files_max = 5
    age_max_s = 20

    def begin(self):
        for fd, *_ in getattr(self, "files", []):
            crews.close_quietly(fd)
        self.files = []         # [fd, key, lines, when it has to go]

    def turn(self):
        if len(self.files) < self.files_max:
            self.add()
        one = self.random.choice(self.files)
        self.look(one)
        self.write_more(one)
        if time.monotonic() > one[3]:
            self.files.remove(one)
            self.fs.close(one[0])

    def add(self):
        key, lines = "orphan%d" % self.count, self.random.choice([1, 200, 5000])
        fd = self.fs.open(self.path(key), FRESH)
        self.files.append([fd, key, lines, time.monotonic() + self.random.uniform(
            0, self.age_max_s)])
        self.write_all(fd, text(key, 0, lines))
        self.fs.unlink(self.path(key))

    def look(self, one):
        fd, key, lines, _ = one
        about = self.fs.fstat(fd)
        self.same((about.st_nlink, about.st_size), (0, lines * LINE),
                  "links and size of a file that was unlinked")
        wrong = first_difference(self.read_from_brick(fd, lines * LINE + 1), text(key, 0, lines))
        if wrong:
            raise Wrong("a file that was unlinked while open: " + wrong)

    def write_more(self, one):
        fd, key, lines, _ = one
        if lines < 10000:
            self.whole(self.fs.pwrite(fd, text(key, lines, 5), lines * LINE), 5 * LINE)
            one[2] += 5

    def finish(self):
        for one in self.files:
            self.look(one)
            self.fs.close(one[0])


# ---------------------------------------------------------------- names

class Names(Worker):
    """Makes, links, renames and removes names that nobody else touches, and asks for them."""

    def turn(self):
        tale = self.random.choice([self.exclusive, self.directories, self.links, self.symlinks,
                                   self.renames])
        tale("%s%d" % (tale.__name__, self.count))

    def exclusive(self, name):
        path = self.path(name)
        with self.opened(path, FRESH) as fd:
            self.write_all(fd, text(name, 0, 1))
        self.refused(errno.EEXIST, self.fs.open, path, FRESH)
        self.same(self.fs.stat(path).st_size, LINE, "size of " + path)
        self.remove(path)

    def remove(self, path):
        self.fs.unlink(path)
        self.refused(errno.ENOENT, self.fs.open, path, os.O_RDONLY)
        self.refused(errno.ENOENT, self.fs.unlink, path)

    def directories(self, name):
        path = self.path(name)
        self.fs.mkdir(path)
        self.refused(errno.EEXIST, self.fs.mkdir, path)
        self.fs.mkdir(path + "/below")
        self.refused(errno.ENOTEMPTY, self.fs.rmdir, path)
        self.same(self.fs.listdir(path), ["below"], "names in " + path)
        self.fs.rename(path + "/below", path + ".moved")
        self.remove_directory(path)
        self.refused(errno.ENOENT, self.fs.rmdir, path)
        self.remove_directory(path + ".moved")

    def remove_directory(self, path):
        self.fs.rmdir(path)

    def links(self, name):
        one, other = self.path(name), self.path(name + ".too")
        with self.opened(one, FRESH) as fd:
            self.fs.link(one, other)
            self.refused(errno.EEXIST, self.fs.link, one, other)
            self.write_all(fd, text(name, 0, 3))
        self.same(self.fs.stat(one).st_nlink, 2, "links of " + one)
        self.remove(one)
        with self.opened(other, os.O_RDONLY) as fd:
            self.same(self.fs.fstat(fd).st_nlink, 1, "links of " + other)
            self.same(self.fs.read(fd, PAGE), text(name, 0, 3), "text of " + other)
        self.remove(other)

    def symlinks(self, name):
        link, target = self.path(name), self.path(name + ".target")
        self.fs.symlink(name + ".target", link)
        self.refused(errno.EEXIST, self.fs.symlink, "other", link)
        self.same(self.fs.readlink(link), name + ".target", "text of " + link)
        self.refused(errno.ENOENT, self.fs.open, link, os.O_RDONLY)
        with self.opened(link, os.O_WRONLY | os.O_CREAT) as fd:
            self.write_all(fd, b"x")
        self.same(self.fs.stat(target).st_size, 1, "size of " + target)
        self.remove(link)
        self.remove(target)

    def renames(self, name):
        """Over a name that is there, and back."""
        one, other = self.path(name), self.path(name + ".other")
        for path in (one, other):
            with self.opened(path, FRESH) as fd:
                self.write_all(fd, text(path[-18:], 0, 2))
        self.fs.rename(one, other)
        self.refused(errno.ENOENT, self.fs.rename, one, other)
        with self.opened(other, os.O_RDONLY) as fd:
            self.same(self.fs.read(fd, PAGE), text(one[-18:], 0, 2), "text of " + other)
        self.fs.rename(other, one)
        self.remove(one)


class Replacer(Worker):
    """Replaces one file again and again, as editors and package managers do."""

    lines = 50

    @classmethod
    def prepare(cls, crew):
        os.mkdir(os.path.join(crew.roots[0], "replaced"))
        with open(cls.target(crew.roots[0]), "wb") as out:
            out.write(text("current", 0, cls.lines))

    @staticmethod
    def target(root):
        return os.path.join(root, "replaced", "current")

    def turn(self):
        new, number = self.path("new"), self.count + 1
        with self.opened(new, os.O_WRONLY | os.O_CREAT | os.O_TRUNC) as fd:
            self.write_all(fd, text("current", number, self.lines))
            if self.random.random() < 0.3:
                self.fs.fsync(fd)
        self.fs.rename(new, self.target(self.root))
        self.refused(errno.ENOENT, self.fs.stat, new)


class Reader(Worker):
    """Reads the file that the Replacer replaces: always there, always whole, never older."""

    pause_s = 0.01

    def begin(self):
        self.last = 0

    def turn(self):
        path = Replacer.target(self.root)
        with self.opened(path, os.O_RDONLY) as fd:
            got = self.fs.read(fd, 1 << 16)
        number = int(got[19:LINE - 1] or -1)
        if got != text("current", number, Replacer.lines):
            raise Wrong("%s is not whole: %d bytes, %r" % (path, len(got), got[:2 * LINE]))
        if number < self.last:
            raise Wrong("%s is number %d again after %d" % (path, number, self.last))
        self.last = number


class Lister(Worker):
    """Lists a directory that stays as it is, slowly: every name once."""

    names = ["%04d.%s" % (number, "n" * 90) for number in range(700)]

    @classmethod
    def prepare(cls, crew):
        os.mkdir(os.path.join(crew.roots[0], "listed"))
        for name in cls.names:
            os.close(os.open(os.path.join(crew.roots[0], "listed", name), FRESH))

    def turn(self):
        got = []
        with self.fs.scandir(os.path.join(self.root, "listed")) as entries:
            while entry := self.fs.do("readdir", next, entries, None):
                got.append(entry.name)
                if self.random.random() < 0.01:
                    time.sleep(0.05)
        if sorted(got) != self.names:
            raise Wrong("a listing of %d names: %d names came, %d of them different" % (
                len(self.names), len(got), len(set(got))))


# ---------------------------------------------------------------- together

class Logger(Worker):
    """Appends numbered lines to a file to which others append as well; a turn is a line. After
    `edition` lines the next file begins, and the first logger reads what all have left behind."""

    edition = 3000
    reopen_after = 500
    pause_s = 0.0005

    @classmethod
    def prepare(cls, crew):
        os.mkdir(cls.directory(crew.roots[0]))

    def begin(self):
        if getattr(self, "fd", None) is not None:
            crews.close_quietly(self.fd)
        self.fd = None
        self.checked = getattr(self, "checked", 0)
        self.all_left = None

    def turn(self):
        line = self.line(self.name, self.count)
        try:
            if self.fd is None or self.count % self.reopen_after == 0:
                self.reopen()
            self.write_all(self.fd, line)
        except (OSError, Wrong):
            self.record("%d" % self.count)      # in doubt: there once, in part, or not at all
            raise
        if self.number == 0 and self.count % 100 == 0:
            self.read_old()

    def reopen(self):
        old, self.fd = self.fd, None
        if old is not None:
            self.fs.close(old)
        self.fd = self.fs.open(self.file(self.root, self.count // self.edition),
                               os.O_WRONLY | os.O_CREAT | os.O_APPEND)

    @classmethod
    def directory(cls, root):
        return os.path.join(root, cls.__name__.lower() + ".files")

    @classmethod
    def file(cls, root, edition):
        return os.path.join(cls.directory(root), "log.%d" % edition)

    @staticmethod
    def line(name, number):
        """Mostly short, some longer than a page or two."""
        length = number * 7919 % 9000 if number % 20 == 0 else number * 31 % 200
        return b"%s %08d %s\n" % (name.encode(), number, bytes([65 + number % 26]) * length)

    def read_old(self):
        if min(self.crew.counts(type(self))) < (self.checked + 1) * self.edition:
            self.all_left = None
        elif self.all_left is None:
            self.all_left = time.monotonic()
        elif time.monotonic() - self.all_left > ATTRIBUTES_S:
            wrong = self.wrong_in(self.crew, self.root, self.checked)
            self.fs.unlink(self.file(self.root, self.checked))
            self.checked += 1
            self.all_left = None
            if wrong:
                raise Wrong("; ".join(wrong[:5]))

    def finish(self):
        if self.fd is not None:
            self.fs.close(self.fd)

    @classmethod
    def conclude(cls, crew, workers):
        """The files that are left, the last of them not full."""
        time.sleep(ATTRIBUTES_S)
        for path in sorted(os.listdir(cls.directory(crew.roots[0]))):
            yield from cls.wrong_in(crew, crew.roots[0], int(path.split(".")[1]))

    @classmethod
    def wrong_in(cls, crew, root, edition):
        """What is lost, doubled, torn or out of order in one file."""
        path, first = cls.file(root, edition), edition * cls.edition
        names = [one.name for one in crew.workers if type(one) is cls]
        doubt = {name: {int(line) for line in crew.lines(name, "records")} for name in names}
        found, wrong = cls.lines_in(path, doubt)
        for name, count in zip(names, crew.counts(cls)):
            got = found.get(name, [])
            expected = set(range(first, min(first + cls.edition, count)))
            twice = {one for one, after in zip(sorted(got), sorted(got)[1:]) if one == after}
            for what, numbers in (("lost", expected - set(got) - doubt[name]), ("doubled", twice),
                                  ("unexpected", set(got) - expected - {count})):
                if numbers:
                    wrong.append("%s: %d lines of %s %s, such as number %d" % (
                        path, len(numbers), name, what, min(numbers)))
            if got != sorted(got):
                wrong.append("%s: lines of %s are not in order" % (path, name))
        return wrong

    @classmethod
    def lines_in(cls, path, doubt):
        """({name: numbers}, what is torn)"""
        found, wrong = {}, []
        pattern = re.compile(rb"([a-z]+-\d) (\d{8}) ")
        with open(path, "rb") as data:
            for line in data:
                begin = [match for match in pattern.finditer(line)][-1:]
                name, number = (begin[0][1].decode(), int(begin[0][2])) if begin else ("", 0)
                if not begin or line[begin[0].start():] != cls.line(name, number) or \
                        not cls.is_cut_off(line[:begin[0].start()], doubt):
                    wrong.append("%s: torn: %s (%d bytes)" % (path, crews.brief(line), len(line)))
                else:
                    found.setdefault(name, []).append(number)
        return found, wrong

    @classmethod
    def is_cut_off(cls, rest, doubt):
        """Nothing, or the first part of a line whose writer was told of an error."""
        return not rest or any(cls.line(name, number).startswith(rest)
                               for name, numbers in doubt.items() for number in numbers)


class Ledger(Logger):
    """The same from two mounts."""


class Claimer(Worker):
    """Two of them want the same names at the same time. Whatever way they use, one gets it."""

    ways = ["create", "mkdir", "link", "symlink", "rename"]
    remembered = 16         # turns
    unknown, won, lost = range(3)

    @classmethod
    def prepare(cls, crew):
        os.mkdir(os.path.join(crew.roots[0], "claims"))
        crew.shared["claims"] = mmap.mmap(-1, 2 * cls.remembered * len(cls.ways))

    def begin(self):
        self.mine = self.path("mine")
        with self.opened(self.mine, FRESH):
            pass

    def turn(self):
        self.note(self.count, range(len(self.ways)), self.unknown)
        while min(self.crew.counts(Claimer)) < self.count:
            if self.has_to_end():
                return
            time.sleep(0.0005)
        self.remove_won(self.count - 1)     # the other has done that turn as well
        for number, way in enumerate(self.ways):
            self.note(self.count, [number], self.won if self.claim(way) else self.lost)
        if self.number == 0 and self.count > 1:
            self.judge(self.count - 2)

    def place(self, who, turn, way):
        return (who * self.remembered + turn % self.remembered) * len(self.ways) + way

    def note(self, turn, ways, outcome):
        for way in ways:
            self.crew.shared["claims"][self.place(self.number, turn, way)] = outcome

    def outcome(self, who, turn, way):
        return self.crew.shared["claims"][self.place(who, turn, way)]

    def claimed(self, way, turn):
        return os.path.join(self.root, "claims", "%s.%d" % (way, turn))

    def claim(self, way):
        """Whether we got it."""
        path = self.claimed(way, self.count)
        try:
            if way == "create":
                self.fs.close(self.fs.open(path, FRESH))
                self.fs.close(self.fs.open(self.claimed("job", self.count), FRESH))
            elif way == "mkdir":
                self.fs.mkdir(path)
            elif way == "link":
                self.fs.link(self.mine, path)
            elif way == "symlink":
                self.fs.symlink("%s" % self.number, path)
            else:       # a job that the winner of "create" has made
                self.fs.rename(self.claimed("job", self.count), self.path("job"))
            return True
        except OSError as error:
            if error.errno != (errno.ENOENT if way == "rename" else errno.EEXIST):
                raise
            return False

    def remove_won(self, turn):
        """Nobody asks for those names any more."""
        for number, way in enumerate(self.ways):
            if turn >= 0 and way != "rename" and self.outcome(self.number, turn, number) == self.won:
                (self.fs.rmdir if way == "mkdir" else self.fs.unlink)(self.claimed(way, turn))

    def judge(self, turn):
        for number, way in enumerate(self.ways):
            outcomes = [self.outcome(who, turn, number) for who in range(2)]
            if outcomes.count(self.won) > 1:
                raise Wrong("both got %s by %s" % (self.claimed(way, turn), way))
            if outcomes == [self.lost] * 2:
                raise Wrong("nobody got %s by %s" % (self.claimed(way, turn), way))


EVERYBODY = [(Synced, 0), (Synced, 1), (Mapped, 0), (Orphans, 0), (Orphans, 1), (Names, 0),
             (Names, 0), (Names, 1), (Replacer, 0), (Reader, 0), (Reader, 1), (Lister, 0),
             (Logger, 0), (Logger, 0), (Ledger, 0), (Ledger, 1), (Claimer, 0), (Claimer, 1)]


class Differ:
    """fsdiff in the background; it ends by itself only at a difference."""

    def __init__(self, test, root):
        self.test = test
        self.log = os.path.join(test.fresh_dir("fsdiff"), "out")
        os.mkdir(os.path.join(root, "fsdiff"))
        with open(self.log, "wb") as out:
            self.process = subprocess.Popen(
                [test.tool("fsdiff"), "--seed", str(test.seed), "--ops", str(10 ** 9), "--without",
                 BEYOND_THE_WIRE, os.path.join(root, "fsdiff"), test.fresh_dir("fsdiff.local")],
                stdin=subprocess.DEVNULL, stdout=out, stderr=out, start_new_session=True)

    def end(self):
        status = self.process.poll()
        if status is None:
            self.process.kill()
            self.process.wait(harness.STOP_LIMIT_S)
            self.test.ok("fsdiff found no difference")
            return
        with open(self.log, "rb") as data:
            self.test.fail("fsdiff, seed %d: %s\n%s" % (self.test.seed, harness.said(status),
                                                        harness.tail_of(data.read())))
