# SPDX-License-Identifier: LGPL-2.1-or-later
"""Remembers which contents have passed a deterministic check, so that it is not repeated.
All checkouts of a user share the record, so no key depends on where its checkout is.

    cache = Passed("flake8", settings=[argv], programs=["flake8"])
    keys = {path: cache.key([path]) for path in paths}
    ... check those whose key is not in the cache, and cache.add() the keys of those that pass
"""
import contextlib
import functools
import glob
import hashlib
import os
import re
import shutil

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SYSTEM_INCLUDES = ("/usr/include", *glob.glob("/usr/include/*-linux-gnu"))
INCLUDE = re.compile(rb'^\s*#\s*(?:include|embed)\s+["<]([^">]+)[">]', re.MULTILINE)


@functools.cache
def content(path):
    with open(path, "rb") as file:
        return file.read()


@functools.cache
def digest(path):
    return hashlib.sha256(content(path)).hexdigest()


@functools.cache
def name_of(path):
    return os.path.abspath(path).removeprefix(ROOT + "/")


@functools.cache
def direct_includes(path, folders):
    candidates = [os.path.normpath(os.path.join(folder, os.fsdecode(name)))
                  for name in INCLUDE.findall(content(path))
                  for folder in (os.path.dirname(path), *folders, *SYSTEM_INCLUDES)]
    return [one for one in candidates if os.path.isfile(one)]


def with_includes(path, folders):
    """A C file and all that it may include from its own folder, `folders` and the system."""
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


def folder():
    caches = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    return os.environ.get("MORTAR_PASSED") or os.path.join(caches, "mortar", "passed")


class Passed:
    """A record that cannot be read or written only costs time."""

    def __init__(self, name, settings=(), programs=()):
        self.path, self.keys = os.path.join(folder(), name), set()
        self.common = repr([*settings, *map(identity, programs)])
        with contextlib.suppress(OSError), open(self.path, "rb") as lines:
            self.keys = set(lines.read().decode(errors="replace").split())

    def key(self, paths, *settings):
        """Of the names and contents of the files, and whatever else decides the result."""
        files = sorted((name_of(path), digest(path)) for path in paths)
        text = repr([self.common, settings, files])
        return hashlib.sha256(text.encode()).hexdigest()[:32]

    def __contains__(self, key):
        return key in self.keys

    def add(self, keys):
        """In one write, because other checkouts append too."""
        with contextlib.suppress(OSError):
            os.makedirs(folder(), exist_ok=True)
            with open(self.path, "ab", buffering=0) as lines:
                lines.write("".join(f"\n{key}\n" for key in keys).encode())
