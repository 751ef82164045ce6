# SPDX-License-Identifier: LGPL-2.1-or-later
"""A client host under systemd, with Mortar's packages and further ones from Debian.

It is a minimal Debian in a container, where /proc/sys and /sys are read-only and no route
leads out. Only the download of the packages sees this host's network."""
import contextlib
import os
import pathlib
import sys

import support

sys.path.insert(0, support.ROOT + "/tests/packaging")
import bare
import deb
import harness
import systemd

# What a kubelet would set.
KERNEL_SETTINGS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10,
                   "kernel/panic_on_oops": 1, "kernel/keys/root_maxkeys": 1000000,
                   "kernel/keys/root_maxbytes": 25000000}


def kernel_settings():
    return {name: pathlib.Path("/proc/sys", name).read_text()
            for name in (*KERNEL_SETTINGS, "fs/aio-max-nr", "kernel/core_pattern")}


@contextlib.contextmanager
def booted(test, packages, options=()):
    """Yields a systemd.Container. `options` are for systemd-nspawn."""
    before, system = kernel_settings(), systemd.install(test)
    install = [*deb.APT, "install", "--no-install-recommends", *packages]
    systemd.apt_install(system, "--download-only", *packages)
    harness.write_text(system.path("usr/sbin/policy-rc.d"), "#!/bin/sh\nexit 101\n")
    os.chmod(system.path("usr/sbin/policy-rc.d"), 0o755)
    os.environ["SYSTEMD_NSPAWN_UNIFIED_HIERARCHY"] = "1"
    with systemd.own_cgroups() as enter:
        host = systemd.Container(test, system, enter)
        host.boot("--system-call-filter=@keyring bpf", *options)
        try:
            host.run("sh", "-c", "[ -e /dev/fuse ] || mknod /dev/fuse c 10 229")
            host.run("env", "DEBIAN_FRONTEND=noninteractive", *install, "--no-download")
            yield host
        finally:
            if host.process.poll() is None:
                if test.failed:
                    harness.write_text(test.scratch + "/journal", host.run("journalctl"))
                host.power_off()
    test.equal(kernel_settings(), before, "this host's settings")


def write(host, path, text):
    file = pathlib.Path(host.system.root + path)
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


def main(story, description):
    bare.keep_network()
    harness.main(story, description)
