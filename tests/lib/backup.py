# SPDX-License-Identifier: LGPL-2.1-or-later
"""An incremental backup that trusts glusterfind: it copies only what the lines name.

    copy = backup.Backup(server, "nightly", "v", mount.dir)
    copy.update()                        # pre, apply the lines, post
    test.equal(copy.differences(), [], "...")
"""
import os
import stat
import urllib.parse

import cluster
import trees

IGNORED = ("ino", "mtime", "nlink")


def glusterfind(server, *words, ok=(0,)):
    return server.run([cluster.program("ours", "glusterfind"), *words], ok=ok, limit=120)


def is_below(path, directory):
    return path == directory or path.startswith(directory + b"/")


class Backup:
    def __init__(self, server, session, volume, root):
        self.server, self.words, self.root = server, (session, volume), os.fsencode(root)
        self.outfile = server.test.fresh_dir("list") + "/changes"
        glusterfind(server, "create", *self.words)
        self.files = self.current()

    def current(self):
        return trees.snapshot(self.root, with_gfid=False, without=IGNORED)

    def pre(self, *flags, ok=(0,)):
        return glusterfind(self.server, "pre", *self.words, self.outfile, *flags, ok=ok)

    def lines(self):
        with open(self.outfile, "rb") as lines:
            return [[urllib.parse.unquote_to_bytes(word) for word in line[:-1].split(b" ")]
                    for line in lines]

    def remove(self, path):
        return {name: self.files.pop(name) for name in list(self.files) if is_below(name, path)}

    def is_directory(self, path):
        return not path or stat.S_ISDIR(int(self.files.get(path, {"mode": "0"})["mode"], 8))

    def apply(self, tag, path, new_path=None):
        target = new_path or path
        assert tag == b"DELETE" or self.is_directory(os.path.dirname(target)), \
            f"{tag} {target} has no parent in the copy"
        if tag == b"DELETE":
            self.remove(path)
        elif tag == b"RENAME":
            assert path in self.files and not self.is_directory(new_path), f"{path} to {new_path}"
            self.files.update((new_path + name[len(path):], file)
                              for name, file in self.remove(path).items())
        elif path != b".":
            self.files[path] = trees.describe(os.path.join(self.root, path), False, IGNORED)

    def finish(self):
        """After `pre`. Returns the lines."""
        lines = self.lines()
        for line in lines:
            self.apply(*line)
        glusterfind(self.server, "post", *self.words)
        return lines

    def update(self, *flags):
        self.pre(*flags)
        if "--full" in flags:
            self.files = {}
        return self.finish()

    def differences(self):
        return trees.differences(self.files, self.current())
