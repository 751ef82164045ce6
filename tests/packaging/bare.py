#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A bare Debian 12, with `make` and a copy of this tree: `make demo` installs what it needs, and then takes
no more than three minutes. `make deb` finds what it needs, too.

The system is a directory that debootstrap fills. Only its installation sees this host's network."""
import os
import re
import resource
import shutil
import stat
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
RELEASE = "bookworm"
FETCHED = "/var/cache/apt/archives"         # packages that this host has need not be fetched again
DEMO_S_MAX = 180
FUSE = os.makedev(10, 229)
ADD_UPDATES = """read -r _ mirror release _ </etc/apt/sources.list
echo "deb $mirror-security $release-security main" >>/etc/apt/sources.list"""


def keep_network():
    """The test gets a network of its own, and keeps a descriptor of the host's."""
    if os.getpid() != 1:
        network = os.open("/proc/self/ns/net", os.O_RDONLY)
        os.set_inheritable(network, True)
        os.environ["HOST_NETWORK"] = str(network)


class System:
    def __init__(self, test):
        self.test, self.root = test, test.fresh_dir("system")
        self.outside = ["nsenter", "--net=/proc/%d/fd/%s" % (os.getpid(), os.environ["HOST_NETWORK"])]
        self.mount("--bind", self.root, self.root)      # it can be the / of mount namespaces

    def mount(self, *argv):
        self.test.run(["mount", *argv])

    def path(self, name):
        return self.root + "/" + name

    def install(self, release=RELEASE, packages_wanted="make"):
        packages, changes, work = (self.test.fresh_dir(name) for name in ("packages", "changes", "work"))
        self.mount("-t", "overlay", "packages", "-o", "lowerdir=%s,upperdir=%s,workdir=%s"
                   % (FETCHED, changes, work), packages)
        self.test.run([*self.outside, "debootstrap", "--variant=minbase", "--include=" + packages_wanted,
                       "--cache-dir=" + packages, release, self.root], limit=900)
        self.mount("--bind", packages, self.root + FETCHED)
        self.mount("-t", "proc", "proc", self.root + "/proc")
        self.mount("-t", "sysfs", "sysfs", self.root + "/sys")
        os.mknod(self.root + "/dev/fuse", stat.S_IFCHR | 0o600, FUSE)

    def add_updates(self):
        """As Debian's installer does. They have clang 22."""
        self.run(["sh", "-ec", ADD_UPDATES], 60)

    def run(self, argv, limit, outside=()):
        return self.test.run([*outside, "env", "-i", "LC_ALL=C", "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
                              "chroot", self.root, *argv], limit).text

    def make(self, target, limit, outside=()):
        return self.run(["make", "-C", "/mortar", target], limit, outside)


def demonstrate(system):
    """(what it says, the seconds that it takes where nothing else runs): of compilers what they compute
    counts, not how long they wait for a processor."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    said = system.make("demo", 1400)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    computed_s = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    steps_s = sum(map(float, re.findall(r"^ *([\d.]+) s  ", said, re.MULTILINE)))
    return said, computed_s / os.cpu_count() + steps_s


def story(test):
    if not shutil.which("debootstrap"):
        test.skip("no debootstrap")
        return
    system = System(test)
    with test.step("a bare system", limit=1000):
        system.install()
        system.add_updates()
        test.run(["rsync", "-a", "--exclude=/build*", "--exclude=/.git", ROOT + "/",
                  system.root + "/mortar/"])
    with test.step("make deps-demo deps-deb", limit=1500):
        system.make("deps-demo", 1400, system.outside)
        system.make("deps-deb", 1400, system.outside)
        system.run(["dpkg-checkbuilddeps", "/mortar/packaging/debian/control"], 60)
    with test.step("make demo", limit=1500):
        said, took_s = demonstrate(system)
        print(said[said.rfind("bench/demo.py"):], flush=True)
        test.check("What to try next" in said, "it ends as it does when nothing has failed")
        test.timed(took_s <= DEMO_S_MAX, "it takes %.0f s, and %d are promised" % (took_s, DEMO_S_MAX))
        print("  %.0f s" % took_s)


if __name__ == "__main__":
    keep_network()
    harness.main(story, __doc__)
