# SPDX-License-Identifier: LGPL-2.1-or-later
"""Freezes or shuts down a file system, but only a loop mount that the test has made itself.

After a failed mount, the same request on the same directory would hit the host's disk.
"""
import contextlib
import fcntl
import os
import pathlib
import struct

IOCTL_FREEZE, IOCTL_THAW, IOCTL_SHUTDOWN = 0xC0045877, 0xC0045878, 0x8004587D
COMMIT_JOURNAL, DROP_JOURNAL = 1, 2
LOOP_MAJOR = 7


def is_own(fd, folder):
    """Whether the open `folder` is the root of a loop device with an image among the tests'
    scratch directories. The host's root can be a loop device too."""
    device = os.fstat(fd).st_dev
    if os.major(device) != LOOP_MAJOR or device == os.stat(folder + "/..").st_dev:
        return False
    image = pathlib.Path(f"/sys/dev/block/{LOOP_MAJOR}:{os.minor(device)}/loop/backing_file")
    scratch = os.path.realpath(os.environ.get("MORTAR_TEST_DIR", "/var/tmp"))
    return image.read_text().startswith(scratch + "/")


@contextlib.contextmanager
def opened(folder):
    """Requests go to the descriptor that was checked, so a later unmount cannot redirect them."""
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        if not is_own(fd, folder):
            raise AssertionError(f"{folder} is not a loop mount of this test")
        yield fd
    finally:
        os.close(fd)


@contextlib.contextmanager
def frozen(folder):
    with opened(folder) as fd:
        fcntl.ioctl(fd, IOCTL_FREEZE)
        try:
            yield
        finally:
            with contextlib.suppress(OSError):      # health's advice may have thawed it
                fcntl.ioctl(fd, IOCTL_THAW)


def shut_down(folder, commits_journal=False):
    """Nothing more is written, except perhaps the journal of metadata changes."""
    with opened(folder) as fd:
        fcntl.ioctl(fd, IOCTL_SHUTDOWN,
                    struct.pack("I", COMMIT_JOURNAL if commits_journal else DROP_JOURNAL))
