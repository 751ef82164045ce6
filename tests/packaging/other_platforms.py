#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What Proxmox VE 8, Fedora and nodes with SELinux need from packages, sources and manifests."""
import os
import pathlib
import re
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness

ROOT = pathlib.Path(__file__).resolve().parents[2]
INSTALLED = "Status: install ok installed\nArchitecture: all\nVersion: 10.3\n"
PROXMOX_8 = f"""Package: glusterfs-common\n{INSTALLED}
Package: glusterfs-client\n{INSTALLED}Depends: glusterfs-common\n
Package: libpve-storage-perl\n{INSTALLED}Depends: glusterfs-client (>= 3.4.0-2)\n
Package: pve-qemu-kvm\n{INSTALLED}Depends: libgfdb0 | glusterfs-common (>= 5.6)\n"""


def stanza(path, start):
    return (ROOT / path).read_text().split(start + "\n")[1].split("\n\n")[0]


def the_client_replaces_only_glusterfs(test):
    home = test.fresh_dir("apt")
    relations = re.findall(r"(?m)^(?:Provides|Conflicts|Replaces):.*\n",
                           stanza("packaging/debian/control", "Package: mortar-client"))
    harness.write_text(home + "/status", PROXMOX_8)
    harness.write_text(home + "/Packages", "Package: mortar-client\nArchitecture: all\nVersion: 1\n"
                       "Filename: client.deb\nSize: 1\n" + "".join(relations))
    text = test.run(["apt-get", "--simulate", "-o", "Dir=" + home, "-o",
                     f"Dir::State::status={home}/status", "--with-source", home + "/Packages",
                     "install", "mortar-client"]).text
    test.equal(sorted(re.findall(r"(?m)^Remv (\S+)", text)),
               ["glusterfs-client", "glusterfs-common"], "what apt removes")


def packages_name_what_others_need(test):
    for path, start, line in (
            ("rpm/mortar.spec", "%package client", "Provides: +glusterfs-client "),
            ("rpm/mortar.spec", "%package server", "Recommends:.* openssh-clients"),
            ("debian/control", "Package: mortar-server", "Recommends:.* openssh-client")):
        test.check(re.search(line, stanza("packaging/" + path, start)), f"{path}: {line}")


def the_benchmark_compiles_with_libnfs_6(test):
    """The installed header gets that version's order of arguments."""
    header = pathlib.Path(test.fresh_dir("include"), "nfsc/libnfs.h")
    header.parent.mkdir()
    text = re.sub(r"\bnfs_(read|write|pread_async|pwrite_async)\(", r"former_\1(",
                  pathlib.Path("/usr/include/nfsc/libnfs.h").read_text())
    for verb in "read", "write":
        text += (f"int nfs_{verb}(void *, void *, const void *, size_t);\nint nfs_p{verb}_async("
                 "void *, void *, const void *, size_t, uint64_t, nfs_cb, void *);\n")
    header.write_text(text)
    result = test.run(["cc", "-D_GNU_SOURCE", "-DLIBNFS_API_V2", f"-I{header.parents[1]}",
                       "-fsyntax-only", "-Werror=int-conversion", f"{ROOT}/bench/nfs_preload.c"],
                      ok=None)
    test.check(result.status == 0, "it compiles\n" + result.text)


def sidecars_may_reach_the_driver(test):
    for name in "controller", "node":
        text = (ROOT / f"integrations/kubernetes/manifests/{name}.yaml").read_text()
        test.equal(len(re.findall("type: spc_t|privileged: true", text)), text.count("image:"),
                   name + ": containers in the driver's SELinux domain")


def story(test):
    for case in (the_client_replaces_only_glusterfs, packages_name_what_others_need,
                 the_benchmark_compiles_with_libnfs_6, sidecars_may_reach_the_driver):
        with test.step(case.__name__.replace("_", " "), limit=120):
            case(test)


if __name__ == "__main__":
    harness.main(story, __doc__)
