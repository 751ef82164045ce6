# SPDX-License-Identifier: LGPL-2.1-or-later
"""The areas that have changed since the last release. A release runs all of their parts."""
import os
import pathlib
import subprocess

LAST_RELEASE = "9f184ec6"
# A path belongs to each area that names one of its folders, or itself without the extension. These
# names stand for further areas.
ALIASES = {
    "api": "gfapi", "nbd": "gfapi", "brick": "bricks", "posix": "bricks", "storage": "bricks",
    "changelog": "journal", "find": "journal", "cli": "admin", "command": "admin",
    "events": "console", "services": "mgmt", "restart": "health", "sideline": "slow",
    "cluster": "stack", "replicate": "heal", "index": "heal", "undo": "disperse",
    "core": "unit", "fop": "unit", "graph": "unit daemon", "volume": "mount admin",
    "rpc": "daemon links", "bulk": "links", "protocol": "daemon interop", "locks": "sharing",
    "fuse": "interop applications", "xlators": "stack", "write-behind": "writes",
    "floating": "nfs", "job": "jobs", "join": "secure", "restore": "recovery",
    "snapshots": "snapshot storage", "packaging": "project", "scripts": "project",
}


def areas_of(path, known):
    path = pathlib.PurePath(path)
    names = {*path.parent.parts, path.stem}
    return (names | {area for name in names for area in ALIASES.get(name, "").split()}) & known


def changed_paths(root):
    """Uncommitted changes count. None: git cannot tell."""
    def git(*words):
        return os.fsdecode(subprocess.run(["git", "-c", "safe.directory=*", "-C", root, *words],
                                          capture_output=True, check=True).stdout)

    try:
        return (git("diff", "--name-only", "--no-renames", "-z", LAST_RELEASE, "--") +
                git("ls-files", "--others", "--exclude-standard", "-z")).split("\0")[:-1]
    except (OSError, subprocess.CalledProcessError):
        return None


def changed_areas(root, parts):
    """All of them, if the changes are not known. The manual changes only its own."""
    known, paths = {part.area for part in parts}, changed_paths(root)
    if paths is None:
        return known
    return {area for path in paths
            for area in areas_of("docs" if path.startswith("docs/") else path, known)}
