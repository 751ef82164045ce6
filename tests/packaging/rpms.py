#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The RPM packages build, pass rpmlint, replace a stand-in for GlusterFS's and serve its volume.

Everything runs on Debian, in an overlay over this host. Dependencies are therefore not checked."""
import glob
import os
import pathlib
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import deb
import harness

PACKAGING = os.path.join(deb.HERE, "..", "..", "packaging", "rpm")
NAMES = ["mortar-client", "mortar-server", "mortar-gfapi", "mortar-gfapi-devel"]
STATE = "var/lib/glusterd"
# Erasing it takes a file of state along.
STAND_IN = f"""Name: glusterfs-server
Version: 0
Release: 0
Summary: stand-in
License: none
%description
%install
install -D /dev/null %{{buildroot}}/{STATE}/glusterd.info
%files
%ghost /{STATE}/glusterd.info
"""
# One transaction, as with `dnf install --allowerasing`.
REPLACE = """
import glob, os, rpm
transaction = rpm.TransactionSet()
for path in glob.glob("/tmp/mortar-*.rpm"):
    transaction.addInstall(path, path, "u")
transaction.addErase("glusterfs-server")
transaction.order()
def opened(reason, amount, total, path, data):
    return os.open(path, os.O_RDONLY) if reason == rpm.RPMCALLBACK_INST_OPEN_FILE else None
assert transaction.run(opened, None) is None
"""


def build(test):
    top = test.fresh_dir("build")
    test.run([PACKAGING + "/make-packages", top, test.args.raft, "--define",
              "meson_options -Doptimization=0 -Ddebug=false"], limit=1400,
             env={"CCACHE_BASEDIR": top})
    packages = glob.glob(top + "/rpm/*.rpm")
    test.equal(len(packages), len(NAMES) + 1, "binary packages and the source")
    said = test.run(["rpmlint", "--strict", "--config", PACKAGING + "/rpmlint.toml", *packages],
                    limit=600, ok=None)
    test.equal(said.status, 0, "rpmlint\n" + said.text)
    return [path for path in packages if not path.endswith(".src.rpm")]


def rpm(system, words, ok=(0,)):
    return system.run("sh", "-c", "rpm --nodeps " + words, ok=ok)


def takes_over(test, system):
    deb.make_genuine_pool(system)
    identity = pathlib.Path(system.path(STATE + "/glusterd.info"))
    before = identity.read_text()
    os.makedirs(system.path(STATE + "/vols/old-cloud"))
    harness.write_text(system.path(STATE + "/vols/old-cloud/info"), "features.cloudsync=on\n")
    text = rpm(system, "-U /tmp/mortar-client-*.rpm /tmp/mortar-server-*.rpm", ok=None)
    test.check("volume old-cloud: files kept in another store (features.cloudsync=on)" in text
               and "Mortar was not installed" in text, "the migration check refuses\n" + text)
    test.check("Mortar" not in system.run("gluster", "--version"), "and GlusterFS stays")
    shutil.rmtree(system.path(STATE + "/vols/old-cloud"))

    harness.write_text(system.path("tmp/old.spec"), STAND_IN)
    system.run("rpmbuild", "-bb", "--define", "_rpmdir /tmp/old", "/tmp/old.spec")
    rpm(system, "-i /tmp/old/*/*.rpm")
    system.run("python3", "-c", REPLACE)
    test.equal(identity.read_text(), before, "the server's identity")
    test.check("Mortar" in system.run("gluster", "--version"), "gluster is ours")
    test.check(system.run("getent", "group", "gluster", ok=None), "the group gluster exists")
    system.run("glusterd")
    test.equal(deb.use_volume(system, deb.VOLUME, "ours"), {"genuine": "from genuine"}, "the files")
    system.gluster("volume", "set", deb.VOLUME, "group", "metadata-cache")
    system.run("xmllint", "--noout", "/usr/lib/firewalld/services/mortar.xml")


def removal_keeps_the_pool(test, system):
    """Debian's rpm lacks the macro that stops the service."""
    cluster.kill(pid for pid, name in deb.daemons().items() if name == "glusterd")
    rpm(system, "-e " + " ".join(NAMES))
    test.check(harness.wait_for(lambda: not deb.daemons(), harness.STOP_LIMIT_S)[0],
               f"no daemon is left: {deb.daemons()}")
    for name in "glusterd.info", "vols/old/info":
        test.check(os.path.exists(system.path(f"{STATE}/{name}")), name + " is kept")


def story(test):
    harness.disown_orphans()
    packages = build(test)
    system = deb.System(test)
    for package in packages:
        shutil.copy(package, system.path("tmp"))
    with test.step("installation over GlusterFS", limit=900):
        takes_over(test, system)
    with test.step("removal", limit=900):
        removal_keeps_the_pool(test, system)


if __name__ == "__main__":
    harness.main(story, __doc__, lambda parser: parser.add_argument(
        "--raft", default="", help="a source archive of libraft 0.22.1 to link in"))
