#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Options and configuration files as users type them."""
import errno
import os
import pathlib
import re
import subprocess
import sys
import xml.etree.ElementTree

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

BOM = "\ufeff"
WITHOUT_EFFECT = """config.brick-threads 0, network.compression.mem-level -1,
    disperse.shd-wait-qlength 2048, cluster.shd-wait-qlength 2048, cluster.eager-lock on,
    diagnostics.brick-sys-log-level ERROR, features.shard-block-size 512MB, storage.linux-aio on,
    performance.md-cache-statfs on, features.trash-max-filesize 1GB, cluster.nufa off,
    debug.log-file on, debug.trace arbiter, client.send-gids off"""
WITH_EFFECT = """network.ping-timeout 20, diagnostics.brick-log-level INFO, features.ctime on,
    server.statedump-path /var/tmp, transport.listen-backlog 100000, ssl.certificate-depth 2,
    features.cloudsync off, user.note text, performance.cache-size 0, performance.io-cache on,
    features.shard on, features.shard-block-size 8MB, debug.trace off"""
VOLFILE = """volume disk
  type storage/posix
  option directory {}
  option span-devices 8
end-volume
volume cache
  type performance/write-behind
  option window-size 128KB
  subvolumes disk
"""


def option_set(pool, *words):
    return subprocess.run([*pool[0].prefix, cluster.program("ours", "gluster"), "--mode=script",
                           "volume", "set", "v", *words], capture_output=True, text=True,
                          timeout=cluster.LIMIT_S, check=False)


def reply_names_options_without_effect(test, pool):
    for pairs in WITHOUT_EFFECT, WITH_EFFECT:
        for key, value in map(str.split, pairs.split(",")):
            reply = option_set(pool, key, value)
            test.equal(reply.stdout, "volume set: success\n", f"{key} {value}")
            test.equal(harness.ROUTINE_NOTE.sub("", reply.stderr).partition(" in Mortar: ")[0],
                       f"Note: {key} has no effect" if pairs is WITHOUT_EFFECT else "", key)
    reply = xml.etree.ElementTree.fromstring(option_set(pool, "linux-aio", "on", "--xml").stdout)
    test.check("has no effect" in reply.findtext("output"), "the note is in the XML")


def switch_that_would_do_nothing_is_refused(test, pool):
    for key in "debug.trace", "debug.error-gen", "debug.delay-gen":
        test.check("takes a place in the graph" in option_set(pool, key, "on").stderr, key)
    listed = pool[0].gluster("volume", "set", "help", "all")
    for line in pool[0].gluster("volume", "get", "v", "all").splitlines()[2:]:
        if f"Option: {line.split()[0]}\n" not in listed and not line.startswith("user."):
            test.fail("no help for " + line)


def help_lists_every_option_that_acts(test, pool):
    def described(*words):
        return dict(re.findall(r"Option: (.*)\nDefault Value: .*\nDescription: (.*)",
                               pool[0].gluster("volume", "set", "help", *words)))

    listed, everything = described(), described("all")
    inert = {key for key, text in everything.items()
             if "No effect in Mortar: " in text or "Only the default is supported: " in text}
    test.equal(everything.keys() - listed.keys() - inert, set(), "omitted options that act")
    acting = {"nfs.disable", "cluster.quorum-wait", "features.shard", "server.ssl", "auth.allow"}
    test.equal(acting - (listed.keys() - inert), set(), "these are listed, and act")
    test.equal({"storage.linux-aio", "cluster.data-self-heal", "features.cloudsync"} - inert,
               set(), "these say that they do not")


def removed_blanks_are_reported(test, pool):
    test.check("'BigServer'" in option_set(pool, "auth.ssl-allow", "Big Server").stderr, "a note")
    test.equal(option_set(pool, "auth.ssl-allow", "one, two ").stderr, "", "blanks in a list")
    test.check("'ab'" in option_set(pool, "auth.ssl-allow", "a\nb").stderr, "a note on line ends")


def blanks_and_line_ends_separate_clients(test, pool):
    for key, typed, stored in (
            ("auth.reject", "192.0.2.5\r\n192.0.2.6\n", "192.0.2.5,192.0.2.6"),
            ("auth.reject", " 192.0.2.5 192.0.2.6 , 192.0.2.7", "192.0.2.5,192.0.2.6,192.0.2.7"),
            ("nfs.rpc-auth-allow", "192.0.2.5\t192.0.2.*", "192.0.2.5,192.0.2.*"),
            ("nfs.export-dir", "/a( 192.0.2.5 192.0.2.6 )\n/b", "/a(192.0.2.5|192.0.2.6),/b")):
        test.equal(option_set(pool, key, typed).returncode, 0, repr(typed))
        test.check("no client can match" in option_set(
            pool, key, stored.replace(".5", ".5-9")).stderr, "a range is refused")
        test.equal(pool[0].gluster("volume", "get", "v", key).split()[-1], stored, key)
        pool[0].gluster("volume", "reset", "v", key)


def brick_lists_from_files_are_explained(test, pool):
    for first, text in ("s1:/a\r", "return follows 's1:/a'"), ("s1:/a,", "without a comma"):
        said = pool[0].try_gluster("volume", "create", "w", first, "s1:/b", "force")
        test.check(said.status != 0 and text in said.text and "\r" not in said.text, said.text)


def hooks_ignore_the_callers_shell(test, pool):
    server, seen = pool[0], pathlib.Path(test.fresh_dir("seen"), "seen")
    folder = pathlib.Path(server.work, "hooks/1/set/pre")
    scripts = {"S1crlf": b"#!/bin/sh\r\ntrue\r\n",
               "S2wait": b"#!/bin/bash\n(sleep 0.3; echo late) | { read -r word\n"
                         b'echo "$word $SITE ${SSH_AUTH_SOCK-none}" >%b; }\n' % bytes(seen)}
    for name, text in scripts.items():
        (folder / name).write_bytes(text)
        (folder / name).chmod(0o755)
    harness.write_text(profile := f"{seen.parent}/profile", "exit 1\n")
    server.glusterd.stop()
    prefix = server.prefix
    server.glusterd.spawn([*prefix[1:], "env", "TMOUT=0.1", "BASH_ENV=" + profile, "PATH=/none",
                           "SHELLOPTS=noexec", "SSH_AUTH_SOCK=/agent", "SITE=kept",
                           cluster.program("ours", "glusterd"), "-N", "-l", server.glusterd.log])
    test.await_true(lambda: option_set(pool, "user.hook", "1").returncode == 0, "a change")
    test.equal(seen.exists() and seen.read_text(), "late kept none\n", "what the script saw")
    test.check(server.glusterd.has_logged("ends in CRLF"), "the log explains the other script")
    for name in scripts:
        (folder / name).unlink()


def all_means_every_host(test, pool):
    pool.create("open", options={"auth.allow": "all"})
    test.equal(os.listdir(pool.mount("open").dir), [], "another host mounts the volume")
    test.check("would shut out" in option_set(pool, "auth.reject", "all").stderr, "auth.reject")


def acl_off_ends_permission_checks(test, pool):
    pool.create("squashed", options={"server.root-squash": "on"})
    root = pool.mount("squashed").dir
    test.equal(harness.errno_of(os.mkdir, root + "/d"), errno.EACCES, "mkdir by default")
    pool[0].gluster("volume", "set", "squashed", "features.acl", "off")
    test.await_true(lambda: not harness.errno_of(os.mkdir, root + "/d"),
                    "mkdir with features.acl off", 60)
    harness.write_text(root + "/f", "")
    os.symlink("f", root + "/l")
    test.equal({os.lstat(f"{root}/{name}").st_uid for name in "dfl"}, {65534}, "the owner")


def group_file_may_have_a_byte_order_mark(test, pool):
    path = pool[0].work + "/groups/own"
    harness.write_text(path, BOM + "network.ping-timeout=17\r\n")
    option_set(pool, "group", "own")
    test.check("ping-timeout: 17\n" in pool[0].gluster("volume", "info", "v"), "it is applied")
    harness.write_text(path, BOM + "# comment\n\nnonsense\n")
    error = option_set(pool, "group", "own").stderr
    test.check("groups/own" in error and "line 3" in error, error)


def old_volfile_may_have_a_byte_order_mark(test, pool):
    home = pathlib.Path(test.fresh_dir("volfile"))
    text = BOM + VOLFILE.format(test.fresh_dir("disk"))
    test.equal(os.listdir(test.mount("ours", volfile=text + "end-volume\n").dir), [], "it mounts")
    harness.write_text(home / "cut.vol", text)
    for name, more in ("glusterfs", [test.fresh_dir("unused")]), ("glusterd", []):
        error = test.run([cluster.program("ours", name), "-N", "-l", "/dev/stderr", "-f",
                          f"{home}/cut.vol", *more], ok=None).text
        test.check("cut.vol: 'end-volume' not defined for volume 'cache' (line 6)" in error, error)


def story(test):
    pool = cluster.Cluster(test, servers=1)
    pool.create("v")
    for case in (reply_names_options_without_effect, removed_blanks_are_reported,
                 blanks_and_line_ends_separate_clients, brick_lists_from_files_are_explained,
                 help_lists_every_option_that_acts,
                 switch_that_would_do_nothing_is_refused,
                 all_means_every_host, acl_off_ends_permission_checks,
                 group_file_may_have_a_byte_order_mark, old_volfile_may_have_a_byte_order_mark,
                 hooks_ignore_the_callers_shell):
        with test.step(case.__name__, limit=300):
            case(test, pool)


harness.main(story, __doc__)
