# SPDX-License-Identifier: LGPL-2.1-or-later
"""Remembers which contents have passed a deterministic check, so that it is not repeated.

    cache = Passed("build/passed/flake8", settings=[argv], programs=["flake8"])
    keys = {path: cache.key([path]) for path in paths}
    ... check those whose key is not in the cache, and cache.add() the keys of those that pass
"""
import functools
import hashlib
import os
import re
import shutil

INCLUDE = re.compile(rb'^\s*#\s*include\s+["<]([^">]+)[">]', re.MULTILINE)


@functools.cache
def content(path):
    with open(path, "rb") as file:
        return file.read()


@functools.cache
def digest(path):
    return hashlib.sha256(content(path)).hexdigest()


@functools.cache
def direct_includes(path, folders):
    candidates = [os.path.normpath(os.path.join(folder, os.fsdecode(name)))
                  for name in INCLUDE.findall(content(path))
                  for folder in (os.path.dirname(path), *folders)]
    return [one for one in candidates if os.path.isfile(one)]


def with_includes(path, folders):
    """A C file and all that it may include from its own folder and from `folders`."""
    found, left = set(), [path]
    while left:
        if (one := left.pop()) not in found:
            found.add(one)
            left += direct_includes(one, tuple(folders))
    return sorted(found)


def identity(program):
    """Changes when another version is installed."""
    path = shutil.which(program)
    return path and (os.path.realpath(path), os.stat(path).st_size, os.stat(path).st_mtime_ns)


class Passed:
    def __init__(self, path, settings=(), programs=()):
        self.path, self.keys = path, set()
        self.common = repr([*settings, *map(identity, programs)])
        if os.path.exists(path):
            with open(path, encoding="ascii", errors="replace") as lines:
                self.keys = set(lines.read().split())

    def key(self, paths, *settings):
        """Of the names and contents of the files, and whatever else decides the result."""
        text = repr([self.common, settings, [(path, digest(path)) for path in paths]])
        return hashlib.sha256(text.encode()).hexdigest()[:32]

    def __contains__(self, key):
        return key in self.keys

    def add(self, keys):
        os.makedirs(os.path.dirname(self.path), exist_ok=True)
        with open(self.path, "a", encoding="ascii") as lines:
            lines.writelines("\n" + key for key in keys)
