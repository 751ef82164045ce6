#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""With default settings, only root on the servers gets in, and each refusal says how to lift it."""
import os
import pathlib
import shlex
import sys
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import clinic as clinics
import cluster
import harness
import netns
import nfs
import support
from support import EXPORTED, SECRET, USER


def a_server_joins_only_if_it_agrees(test, site):
    fresh = site.pool.add_server()
    refusal = site.here.try_gluster("peer", "probe", fresh.name)
    test.check(refusal.status != 0 and f"On {fresh.name}, run" in refusal.text, refusal.text)
    fresh.gluster("peer", "accept", site.far.address)
    site.refuses("peer probe " + fresh.name, "does not accept this pool")
    test.check(fresh.try_gluster("peer", "accept", "10.0.0.4-9").status != 0, "a range is refused")
    test.equal(site.follow(refusal.text, fresh), "gluster peer accept " + site.here.address, "step")
    clinics.restart_glusterd(fresh)
    site.pool.probe(fresh)
    site.gluster("peer detach " + fresh.name)
    test.await_true(lambda: "Peers: 0" in fresh.gluster("peer", "status"), "it has left")
    site.refuses("peer probe " + fresh.name, "does not accept this pool")
    fresh.glusterd.stop()
    fresh.start(args=["--xlator-option", "*.accept-peers=" + cluster.SUBNET])
    site.pool.probe(fresh)


def one_command_admits_a_host(test, site):
    brick, = site.pool.new_bricks(1)
    for line in f"volume create told {brick.name} force", "volume start told":
        test.check("Who may mount: root on the servers. To add a host, run: gluster volume allow "
                   "told HOST" in site.here.try_gluster(*line.split()).text, line)
    site.create("v", "replica 2")
    test.check(site.may_read(site.pool[1], "v"), "root on another server")
    step = site.follow(site.try_mount(site.near, "v"))
    test.equal(step, "gluster volume allow v " + site.near.address, "the refusal's command")
    test.equal(site.try_mount(site.near, "v"), SECRET, "the admitted host")
    test.check("may not mount" in site.try_mount(site.far, "v"), "another host")
    test.check("may not mount" in site.try_mount(site.near, "told"), "another volume")
    test.equal(site.gluster("volume allow v"),
               f"Root may mount on: the servers, {site.near.address}\n", "the list")
    mount = site.pool.mount("v", on=site.near)
    site.gluster("volume disallow v " + site.near.address)
    test.check(harness.errno_of(harness.write_text, mount.dir + "/late", "x"), "its mount ends")
    mount.umount()


def mistakes_change_nothing(test, site):
    site.create("typed")
    before = site.gluster("volume info typed")
    for line, reason in [("allow typed 10.0.0.4-9", "No client can match"),
                         ("allow typed 10.0.0.1 10.0.0.0/33", "No client can match"),
                         ("allow typed any-user", "Usage"), ("allow absent s9", "does not exist"),
                         ("disallow typed 10.0.0.1", "not in the list"),
                         ("disallow typed localhost", "can always mount")]:
        site.refuses("volume " + line, reason)
    test.equal(site.gluster("volume info typed"), before, "the options")


def a_list_of_directories_takes_a_host_too(test, site):
    site.create("parts", options={"auth.allow": f"/part({site.far.address})"})
    site.follow(site.try_mount(site.near, "parts"))
    test.equal(site.try_mount(site.near, "parts"), SECRET, "the whole volume")
    os.mkdir(site.pool.mount("parts", on=site.here).dir + "/part")
    site.pool.mount("parts", on=site.near, args=["--subdir-mount=/part"]).umount()
    site.gluster("volume disallow parts " + site.near.address)
    test.check("may not mount" in site.try_mount(site.near, "parts"), "it is withdrawn")


def health_has_the_command_for_glusterfs_and_nfs(test, site):
    site.create("told-by-health", options=EXPORTED)
    test.check(SECRET in site.read_over_nfs(site.pool[1], "told-by-health"), "a server, over NFS")
    test.check(SECRET not in site.read_over_nfs(site.far, "told-by-health"), "a stranger")
    site.cure(site.see("CLIENT_REFUSED", "healthy", "told-by-health", "over NFS"))
    test.check(SECRET in site.read_over_nfs(site.far, "told-by-health"), "after the command")
    site.near.run([cluster.program("genuine", "glusterfs"), "-s", "s1", "--volfile-id",
                   "told-by-health", "-l", "/dev/null", test.fresh_dir("mount")], ok=None)
    site.cure(site.see("CLIENT_REFUSED", "healthy", "told-by-health", site.near.address))
    mount = site.pool.mount("told-by-health", "genuine", on=site.near)
    test.equal(pathlib.Path(mount.dir, "secret").read_text(), SECRET, "GlusterFS's client")
    site.delete("told-by-health", mount)


def qemu_says_how_to_admit_its_user(test, site):
    def info(host):
        return host.run([*USER, "qemu-img", "info", "-f", "raw", "gluster://s1/images/disk"],
                        env={"LD_LIBRARY_PATH": site.public}, ok=None, cwd="/")

    site.create("images", "replica 2")
    harness.write_text(site.pool.mount("images", on=site.here).dir + "/disk", "readable by all")
    site.gluster("volume allow images " + site.near.address)
    test.equal(site.follow(info(site.near).text),
               f"gluster volume allow images {site.near.address} any-user", "on a hypervisor")
    test.check("virtual size" in info(site.near).text, "afterwards")
    site.gluster(f"volume disallow images {site.near.address} any-user")
    test.check(info(site.near).status != 0 and site.may_read(site.near, "images"), "only root")
    command = info(site.here).text.partition(", run: ")[2].splitlines()[0]
    test.equal(shlex.split(command)[-4:], ["usermod", "-aG", "gluster", "nobody"], "on a server")
    site.here.run(["sh", "-ec", command])
    test.check("virtual size" in info(site.here).text, "a member of the group")
    test.check(info(site.near).status != 0, "the group counts only on servers")
    site.here.run(["gpasswd", "-d", "nobody", "gluster"])
    test.check(info(site.here).status != 0, "a former member")


def a_new_exports_file_squashes_root(test, site):
    def reads(options):
        harness.write_text(site.here.work + "/nfs/exports", f"/shared *({options})\n")
        return lambda: SECRET in site.read_over_nfs(site.near, "shared")

    site.create("shared", options=EXPORTED)
    site.gluster("volume allow shared " + site.near.address)
    as_root = reads("rw,no_root_squash")
    site.gluster("volume set shared nfs.exports-auth-enable on nfs.auth-refresh-interval-sec 1")
    test.await_true(as_root, "the line keeps root")
    as_root = reads("rw")
    test.await_true(lambda: not as_root(), "a line that names neither word squashes")
    with netns.inside(site.near):
        test.check(nfs.mount("s1", "/shared"), "the host may still mount")
    site.delete("shared")


def acls_count_unless_the_mount_says_noacl(test, site):
    site.create("acls")
    mount = site.pool.mount("acls", on=site.here)
    plain = site.pool.mount("acls", on=site.here, args=["--noacl"])
    for name, mode, entry in ("denied", 0o755, "-"), ("granted", 0o700, "rx"):
        os.mkdir(f"{mount.dir}/{name}", mode)
        harness.write_text(f"{mount.dir}/{name}/f", SECRET)
        test.run(["setfacl", "-m", "u:nobody:" + entry, f"{mount.dir}/{name}"])
        test.run(["cat", f"{mount.dir}/{name}/f"])
        test.equal(SECRET in test.run([*USER, "cat", f"{mount.dir}/{name}/f"], ok=None).text,
                   name == "granted", name)
    test.check("not supported" in test.run(["setfacl", "-m", "u:nobody:r", plain.dir + "/secret"],
                                           ok=None).text, "noacl")
    site.delete("acls", mount, plain)


def a_copied_mode_needs_no_request_of_its_own(test, site):
    """`cp -a` sets it as an ACL, which must also replace one that the file has inherited."""
    site.create("copies", "replica 2")
    source, root = test.fresh_dir("source"), site.pool.mount("copies", on=site.here).dir
    for name in "abc":
        pathlib.Path(source, name).touch(0o640)
    test.run(["sh", "-ec", "mkdir plain heirs; setfacl -d -m u:nobody:r heirs"], cwd=root)
    site.gluster("volume profile copies start")
    for folder in "plain", "heirs":
        test.run(["cp", "-a", *"abc", f"{root}/{folder}"], cwd=source)
        test.equal(test.run(["getfacl", "-c", f"{root}/{folder}/c"]).text.split()[-3:],
                   ["user::rw-", "group::r--", "other::---"], folder)
        test.equal("SETXATTR" in site.gluster("volume profile copies info"), folder == "heirs",
                   "SETXATTR is sent for " + folder)


def refusals_are_bounded(test, site):
    site.create("flooded")
    began = time.monotonic()
    site.far.run(["sh", "-ec", """for n in $(seq 100 159); do
        ip address add 10.79.0.$n/24 dev eth0; ip route replace 10.79.0.1 dev eth0 src 10.79.0.$n
        for again in 1 2; do ! "$0" -s s1 --volfile-id flooded -l /dev/null "$1"; done
        done; ip route delete 10.79.0.1""", cluster.program("ours", "glusterfs"),
                  test.fresh_dir("mount")], limit=300)
    site.see("CLIENT_REFUSED", "healthy", "flooded")
    row, = [one for one in site.report()["volumes"] if one["name"] == "flooded"]
    test.equal(len(row["refused"]), 8, "refusals in health")
    lines = pathlib.Path(site.here.glusterd.log).read_text().count("may not mount flooded")
    minutes = 2 + (time.monotonic() - began) // 60
    test.check(0 < lines <= 30 * minutes, f"{lines} lines in the log for 120 refusals")


CASES = [one_command_admits_a_host, mistakes_change_nothing,
         a_list_of_directories_takes_a_host_too,
         health_has_the_command_for_glusterfs_and_nfs, qemu_says_how_to_admit_its_user,
         a_new_exports_file_squashes_root, acls_count_unless_the_mount_says_noacl,
         a_copied_mode_needs_no_request_of_its_own, refusals_are_bounded,
         a_server_joins_only_if_it_agrees]


def story(test):
    support.own_accounts(test)
    support.Site(test).run_cases(CASES)


if __name__ == "__main__":
    harness.main(story, __doc__, clinics.add_arguments)
