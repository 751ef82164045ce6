#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""On a bare Debian 13: build the packages, install them over GlusterFS 11, use them, go back."""
import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import bare
import harness

LIMIT_S = 1800
# The lists at the top of install-packages, without what it does with them.
RESOLVE = """eval "$(sed -n '/^build=/,/^guest=/p' scripts/install-packages)"
apt-get install --simulate --no-install-recommends $build $deb $demo $check $soak $guest"""
INSTALL = """printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
export DEBIAN_FRONTEND=noninteractive
apt-get install -y --no-install-recommends glusterfs-server attr procps lintian
lintian --allow-root --fail-on error build/deb/*.deb
# dpkg ends with an error: it tries to configure glusterfs-server again after removing it.
dpkg -i --auto-deconfigure build/deb/mortar-server_*.deb build/deb/mortar-client_*.deb || true
test "$(dpkg-query -Wf '${db:Status-Abbrev}' mortar-server mortar-client)" = "ii ii "
ls /usr/sbin/mount.glusterfs /usr/lib/systemd/system/glusterd.service
test -z "$(dpkg --verify mortar-server mortar-client | tee /dev/stderr)"
apt-get install -y --no-install-recommends ./build/deb/*.deb fio
apt-get install --simulate --no-remove --no-install-recommends qemu-block-extra \\
    samba-vfs-glusterfs nfs-ganesha-gluster"""
USE = f"""glusterd
gluster volume create v {harness.ADDRESS}:/brick force
gluster volume start v
echo '{harness.ADDRESS}:v /mnt glusterfs defaults 0 0' >/etc/fstab
mount -a; mount -a
fio --name=f --ioengine=gfapi --brick={harness.ADDRESS} --volume=v --filename=f --size=1M \\
    --rw=write --verify=crc32c
mount -o remount,ro /mnt
touch /mnt/refused || echo result: read-only
: >/etc/fstab
mount -o remount,rw /mnt
cp /mnt/f /mnt/copy
umount {harness.ADDRESS}:v
echo result: $(stat -c %s /brick/copy)"""

BACK = """DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \\
    glusterfs-server glusterfs-client
dpkg-query -S libgfapi.so.0"""


def story(test):
    def shell(script, outside=()):
        return system.run(["sh", "-ec", "cd /mortar\n" + script], LIMIT_S, outside)

    if not shutil.which("debootstrap"):
        test.skip("no debootstrap")
        return
    system = bare.System(test)
    with test.step("a bare system", limit=LIMIT_S):
        system.install("trixie")
        system.add_updates()
        test.run(["rsync", "-a", "--exclude=/build*", "--exclude=/.git", bare.ROOT + "/",
                  system.root + "/mortar/"])
        shell("make deps-deb", system.outside)
    with test.step("the packages that the tests need exist", limit=LIMIT_S):
        shell(RESOLVE)
    with test.step("build, install and use", limit=2 * LIMIT_S):
        shell("make deb")
        shell(INSTALL, system.outside)
        results = [line for line in shell(USE).splitlines() if line.startswith("result: ")]
        test.equal(results, ["result: read-only", "result: 1048576"], "the volume works")
    with test.step("back to GlusterFS", limit=LIMIT_S):
        test.check(shell(BACK, system.outside).splitlines()[-1].startswith("libgfapi0"),
                   "GlusterFS has its own libgfapi again")


bare.keep_network()
harness.main(story, __doc__)
