#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The trash as users and administrators meet it: versions, privacy, frontends and mistakes."""
import glob
import json
import os
import sys

import bins
import cluster
import harness
import nfs
import schema
import volumes

HERE = os.path.dirname(os.path.abspath(__file__))
GFAPI_UNLINK = """import ctypes, sys
api = ctypes.CDLL(sys.argv[1])
api.glfs_new.restype = ctypes.c_void_p
fs = ctypes.c_void_p(api.glfs_new(b"v"))
sys.exit(api.glfs_set_volfile_server(fs, b"tcp", b"s1", 0) or api.glfs_init(fs) or
         api.glfs_unlink(fs, b"/gfapi") or api.glfs_fini(fs))"""


def versions_come_back_without_overwriting(test, v):
    v.shell("echo 1 >f; rm f; echo 2 >f; echo 3 >new; mv new f")
    v.refuses("trash restore /f", "File exists")
    v.command("trash", "restore", "/f", "/second")
    v.command("trash", "restore", "/f", "/first", "within", "1h")
    test.equal(v.shell("cat first second f"), "1\n2\n3\n", "the newest first")
    name = "n" * 255
    v.shell(f"for i in 1 2; do echo $i >{name}; rm {name}; done; rm f; mkdir f; : >f/g; rm -r f")
    test.equal(v.paths(), ["/f", "/f", "/f/g", "/" + name, "/" + name], "names that collide")
    v.shell("mkdir elsewhere; ln -s elsewhere f")
    v.refuses("trash restore /f/g", "Not a directory")
    v.shell("mkdir -m 751 up; : >up/a; : >up/b; chown 5 up; rm -r up")
    v.command("trash", "restore", "/up/a")
    test.equal(v.shell("stat -c '%a %u' up; ls up"), "751 5\na\n", "a parent comes back too")


def a_tree_comes_back_without_earlier_deletions(test, v):
    v.shell("mkdir -p t/old t/sub t/empty; touch t/old/f t/sub/lock t/sub/f t/empty/gone t/f\n"
            "sqlite3 t/db 'create table t(a); insert into t values(1)'\n"
            "rm -r t/old; rm t/sub/lock t/empty/gone")
    before = v.shell("find t | sort; rm -r t")
    test.check("earlier: 5" in v.command("trash", "restore", "/t"), "the rest is counted")
    test.equal(v.shell("find t | sort"), before, "the tree as it was")
    v.command("trash", "restore", "/t")
    test.equal(v.shell("ls t/old/f t/sub/lock; sqlite3 t/db 'select * from t'"),
               "t/old/f\nt/sub/lock\n1\n", "a second restore brings the rest, but no journal")
    v.shell("mkdir u; touch u/a u/b; rm u/a; rm u/b; rmdir u")
    v.command("trash", "restore", "/u")
    test.equal(v.shell("ls u"), "a\nb\n", "a directory that other programs had emptied")


def an_open_file_has_no_links(test, v):
    with open(v.dir + "/open", "wb", buffering=0) as file:
        os.unlink(file.name)
        file.write(b"late")
        test.equal(os.fstat(file.fileno()).st_nlink, 0, "while it is deleted")
        v.command("trash", "restore", "/open")
        test.equal(v.shell("stat -c '%h %s' open"), "1 4\n", "and one after the restore")


def users_reach_only_their_own(test, v):
    v.shell("mkdir ann; chown 1000 ann")
    v.shell("for i in a b c d e f; do echo $i >ann/$i; done; mv ann/e ann/f; rm ann/?", 1000)
    mirror, = glob.glob(".trashcan/1000/*/ann", root_dir=v.dir)
    older = v.mount("genuine")
    for top in v.dir, older:
        test.check("denied" in v.shell(f"cat {mirror}/a", 1001, top, (1,)), "another user")
        v.shell(": >ann/own", 1000, top)
        for script in "touch %s/x", "mkdir %s/x", "ln -s a %s/x", "ln ann/own %s":
            test.check("not permitted" in v.shell(script % mirror, 1000, top, (1,)), script)
    test.check("not permitted" in v.shell(f"mv ann/own {mirror}", 1000, v.dir, (1,)), "a rename")
    # GlusterFS's client now and then reports success for a rename that its brick has refused.
    v.shell(f"mv ann/own {mirror}", 1000, older, (0, 1))
    test.equal([os.path.exists(f"{v.dir}/{place}/own") for place in ("ann", mirror)],
               [True, False], "the bricks refuse it too")
    v.mounts.pop().umount()
    test.equal(v.shell(f"mv {mirror}/a ann; rm {mirror}/b; mv {mirror} ann; cat ann/a ann/ann/c",
                       1000), "a\nc\n", "the owner fetches a file and a directory")
    test.equal(v.paths(), [], "a removal in the trash is final")


def every_frontend_keeps_files(test, v):
    v.shell("mkdir sub; echo x | tee nfs gfapi sub/file")
    root = nfs.mount("s1", "/v")
    test.equal(nfs.status(nfs.Client("s1", user=(1000, 1000)).run, nfs.REMOVE, root, "nfs"),
               nfs.ACCES, "the bricks still check permissions")
    nfs.Client("s1").run(nfs.REMOVE, root, "nfs")
    test.run([sys.executable, "-c", GFAPI_UNLINK, volumes.library("ours")])
    sub = v.pool.mount("v", args=["--subdir-mount=/sub"])
    test.equal(v.shell("rm file; ls -A", top=sub.dir), "", "a subdirectory mount deletes")
    test.check(not os.path.exists(sub.dir + "/.trashcan"), "and has no way to the trash")
    test.equal(v.paths(), ["/gfapi", "/nfs", "/sub/file"], "all are kept")
    v.bricks += v.pool.new_bricks(1)
    v.command("add-brick", v.bricks[-1].name, "force")
    test.await_true(lambda: harness.bricks_connected(sub.dir) == 3, "it reaches a new brick")
    v.shell("mkdir d; cd d; touch $(seq 9); cd ..; rm -r d", top=sub.dir)
    test.equal(len(v.paths("/sub/d")), 10, "whose files are kept too")
    sub.umount()


def output_is_well_formed(test, v):
    v.shell(r"name=$(printf 'a\377\001<'); : >$name; rm $name")
    reply = json.loads(v.command("trash", "list", "--json"))
    test.equal(schema.schema_errors("gluster", reply), [], "JSON")
    test.run(["xmllint", "--noout", "--relaxng", HERE + "/../../docs/gluster.rng", "-"],
             input=v.command("trash", "list", "--xml").encode())
    v.command("trash", "restore", reply["entries"][0]["path"])
    test.check(os.path.exists(v.dir.encode() + b"/a\xff\x01<"), "a listed path can be restored")
    for words, text in (("trash restore /none", "has nothing"), ("trash purge a", "volume's root"),
                        ("trash list /a/../b", "volume's root"), ("trash list within x", "not a"),
                        ("set features.trash-dir a/b", "without a slash")):
        v.refuses(words, text)


def it_is_switched_under_a_running_mount(test, v):
    def has_layer():
        return "features/trash-client" in v.shell("cat .meta/graphs/active/volfile")

    v.command("set", "features.trash", "off")
    test.await_true(lambda: not has_layer(), "the layer goes")
    test.await_true(lambda: not v.pool[0].pids("trash/v"), "and so does features/trash-keeper")
    v.shell(": >lost; rm lost")
    v.refuses("trash list", "features.trash off")
    v.command("set", "features.trash", "on")
    test.await_true(has_layer, "the layer returns")
    v.shell(": >kept; rm kept")
    test.equal(v.paths(), ["/kept"], "only the second file is kept")


def an_owners_entries_are_selected(test, v):
    v.shell("mkdir o; echo 1 >o/ann; echo 2 >o/bob; ln -s x o/link; chown -h 5 o/ann o/link\n"
            "chown 6 o/bob; rm -r o")
    test.equal(v.paths("/o", "owner", "+5", "within", "1h"), ["/o/ann", "/o/link"], "hers")
    v.refuses("trash restore /o owner +5", "Only list and purge")
    v.refuses("trash purge owner no-such-user", "knows no user")
    v.command("trash", "purge", "owner", "+5")
    test.equal(v.paths(), ["/o", "/o/bob"], "the others' stay")


def patterns_exclude(test, v):
    def kept():
        v.command("trash", "purge")
        v.shell("cd p; for f in a.lock '~a.tmp' a.tmp a.locked d.lock/f cache/f d.lock/cache; do\n"
                "touch $f; rm $f; done")
        return v.paths()

    v.shell("mkdir -p p/d.lock p/cache")
    v.command("set", "features.trash-eliminate-path", "*.lock,~*.tmp,/*/cache")
    test.await_true(lambda: kept() == ["/p/a.locked", "/p/a.tmp", "/p/d.lock/cache", "/p/d.lock/f"],
                    "only what matches no pattern is kept")
    v.shell("mkdir 'My Mail' MyMail 'p/My Mail'")
    v.command("set", "features.trash-eliminate-path", "My Mail, * (copy)")

    def kept_with_spaces():
        v.command("trash", "purge")
        v.shell("for f in 'My Mail/f' MyMail/f 'p/My Mail/f' 'p/a (copy)' 'p/a(copy)'; do\n"
                'touch "$f"; rm "$f"; done')
        return v.paths()

    test.await_true(lambda: kept_with_spaces() == ["/MyMail/f", "/p/My Mail/f", "/p/a(copy)"],
                    "spaces count")


def options_apply(test, v):
    v.shell("mkdir -m 777 tmp tmp2")
    v.command("set", "features.trash-eliminate-path", "/x,tmp/", "features.trash-max-filesize",
              "1KB", "features.trash-dir", ".bin", "server.root-squash", "on")
    top = v.mount("ours")
    test.await_true(lambda: os.path.isdir(top + "/.bin/0"), "the trash has its new name")
    for uid in 0, 1002:
        v.shell(f"touch tmp/a tmp2/{uid}; truncate -s 2K tmp2/big; rm tmp*/*", uid, top)
    test.equal(v.paths(), ["/tmp2/0", "/tmp2/1002"], "only these are kept, with root squashed")


def the_oldest_expire_for_a_writer(test, pool):
    v = bins.Volume(pool, "small", bricks=[bins.small_disk(test, pool, "disk", 32)])
    v.shell("for n in $(seq 10 29); do dd if=/dev/zero of=$n bs=1M count=2; rm $n; done")
    kept = v.paths()
    test.check("/10" not in kept and "/29" in kept, f"only the newest are kept: {kept}")


def story(test):
    volume = bins.Volume(cluster.Cluster(test, servers=2), "v", "distribute 2", nfs.EXPORTED)
    for check in (versions_come_back_without_overwriting, an_open_file_has_no_links,
                  a_tree_comes_back_without_earlier_deletions,
                  users_reach_only_their_own, every_frontend_keeps_files, output_is_well_formed,
                  an_owners_entries_are_selected, it_is_switched_under_a_running_mount,
                  patterns_exclude, options_apply):
        with test.step(check.__name__, limit=300):
            volume.pool[1].gluster("volume", "trash", "v", "purge")
            check(test, volume)
    with test.step("the oldest expire for a writer", limit=300):
        the_oldest_expire_for_a_writer(test, volume.pool)


harness.main(story, __doc__)
