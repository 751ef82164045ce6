#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The share that the hook script makes, in a real Samba: it copies on the server, never serves the
directory below its mount, has shadow copies, and passes what smbtorture passes on a local disk."""
import os
import pathlib
import re
import shutil
import subprocess

import support
import cluster
import harness
import selection

CONFIG, TARGET = "/etc/samba/smb.conf", "/run/gluster-samba/data"
CLIENT = ["smbclient", "//s1/gluster-data", "-U", "root%x"]
SUITES = ("connect create read rw getinfo setinfo rename streams acls lock compound sharemode "
          "fileid timestamps ioctl delete-on-close-perms dir.find dir.one dir.fixed").split()
WINDOWS_MODULES = "vfs objects = streams_xattr acl_xattr"


class Site:
    def __init__(self, test):
        support.install_client(test)
        self.test, self.home, pool = test, test.fresh_dir("samba"), cluster.Cluster(test, servers=1)
        self.server, self.config = pool[0], pathlib.Path(CONFIG)
        places = ["private dir", "lock directory", "state directory", "cache directory",
                  "pid directory", "ncalrpc dir"]
        self.config.write_text("\n".join([
            "[global]", *(f"{place} = {self.home}" for place in places), "load printers = no",
            f"log file = {self.home}/log", "disable netbios = yes", "[local]", "read only = no",
            "path = " + test.fresh_dir("local"), WINDOWS_MODULES, ""]))
        for event in "start", "stop":
            os.symlink(support.ROOT + "/packaging/hooks/samba",
                       f"{self.server.work}/hooks/1/{event}/post/S30mortar-samba")
        pool.create("data", "replica 3", {"user.smb": "enable"})
        self.data = pathlib.Path(pool.mount("data").dir)
        (self.data / "hello").write_text("hello\n")
        self.server.run(["smbpasswd", "-sa", "root"], input=b"x\nx\n")
        test.await_true(lambda: "[gluster-data]" in self.config.read_text(), "the share is added")
        self.original = self.config.read_text()
        subprocess.Popen([*self.server.prefix, "smbd", "-F", "--no-process-group"],
                         stdin=subprocess.DEVNULL, start_new_session=True)
        self.await_output("ls", "hello")

    def client(self, command):
        return self.test.run([*CLIENT, "-c", command], ok=None).text

    def await_output(self, command, text):
        self.test.await_true(lambda: text in self.client(command),
                             lambda: f"{command} gives {text}\n{self.client(command)}", pause_s=1)

    def set_modules(self, lines):
        self.config.write_text(self.original.replace("vfs objects = fileid", lines))
        self.server.run(["smbcontrol", "smbd", "reload-config"])


def files_are_copied_on_the_server(test, site):
    test.equal(site.client("scopy HELLO copy"), "", "the copy")
    test.equal((site.data / "copy").read_text(), "hello\n", "its data")
    test.equal(site.client("scopy hello " + "n" * 255), "", "a copy with the longest name")
    test.equal(os.getxattr(site.data, "glusterfs.get_real_filename:COPY"), b"copy\0",
               "the string that the module glusterfs_fuse expects")


def file_ids_do_not_depend_on_the_mount(test, site):
    """CTDB compares them between servers, whose mounts have different device numbers."""
    def file_id():
        text = test.run(CLIENT, input=b"open hello\n!smbstatus --json --locks\n").text
        return re.search(r'"fileid": \{.*?\}', text, re.S)[0]

    first, kept = file_id(), test.fresh_dir("kept")
    site.server.run(["sh", "-ec", f"mount --bind {TARGET} {kept}; umount --lazy {TARGET}"])
    test.equal(file_id(), first, "the ID on a second mount")
    site.server.run(["umount", "--lazy", kept])


def a_missing_mount_is_made_or_refuses_clients(test, site):
    cluster.kill_mounts(support.clients_of(TARGET))
    test.check("hello" in site.client("ls"), "a dead mount is replaced")
    site.server.run(["umount", "--lazy", TARGET])
    site.server.run(["touch", TARGET + "/stray"], ok=(1,))
    site.server.glusterd.stop()
    site.await_output("ls", "tree connect failed: NT_STATUS_ACCESS_DENIED")
    site.server.start()
    site.await_output("ls", "hello")


def snapshots_are_previous_versions(test, site):
    guide = pathlib.Path(support.ROOT, "docs/guide/samba.md").read_text()
    site.set_modules(re.search("```ini\n(.*?)```", guide, re.S)[1])
    site.server.gluster("volume", "set", "data", "features.uss", "on")
    site.server.gluster("snapshot", "config", "activate-on-create", "enable")
    (site.data / "folder").mkdir()
    (site.data / "folder/file").write_text("before\n")
    name = site.server.gluster("snapshot", "create", "manual", "data", "force")
    version = "@" + name.split("manual_")[1].split()[0]
    (site.data / "folder/file").write_text("after\n")
    site.await_output("allinfo folder/file", version)
    test.check("before" in site.client(f"get {version}/folder/file -"), "the previous version")


def smbtorture_passes_as_on_a_local_disk(test, site):
    def passes(share):
        return {f"{suite}.{name}" for suite in SUITES for name in re.findall(
            r"(?m)^success: (\S+)", test.run(
                ["smbtorture", "//s1/" + share, "-U", "root%x", "smb2." + suite], limit=600,
                ok=None, cwd=site.home).text)}

    if not shutil.which("smbtorture"):
        test.skip("no smbtorture")
        return
    site.set_modules(WINDOWS_MODULES + " fileid")
    local = passes("local")
    print(f"  {len(local)} tests pass on the local disk", flush=True)
    test.check(len(local) >= 150, "the control works")
    test.equal(sorted(local - passes("gluster-data")), [], "tests that fail only on the volume")


def a_stopped_volume_is_unmounted(test, site):
    site.server.gluster("volume", "stop", "data")
    test.await_true(lambda: TARGET not in site.server.run(["cat", "/proc/mounts"]).text, "no mount")
    site.await_output("ls", "tree connect failed")


def story(test):
    site = Site(test)
    for case in (files_are_copied_on_the_server, a_missing_mount_is_made_or_refuses_clients,
                 smbtorture_passes_as_on_a_local_disk, snapshots_are_previous_versions,
                 file_ids_do_not_depend_on_the_mount, a_stopped_volume_is_unmounted):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__, limit=3000):
                case(test, site)


harness.main(story, __doc__, selection.add_argument)
