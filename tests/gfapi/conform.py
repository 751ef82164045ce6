#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""checks.py's answers of libgfapi: our library on our bricks and on genuine ones, and the genuine
library on our bricks.

    tests/gfapi/conform.py [--library ours|genuine] [--brick ours|genuine]
"""
import os
import re
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cable as cables
import genuine
import harness
import volumes
from genuine import read

LIMIT_S = 300
END_S = 5
HERE = os.path.dirname(os.path.abspath(__file__))


def example(language):
    """The page's first."""
    page = os.path.join(HERE, "..", "..", "docs", "gfapi.md")
    text = re.search("```%s\n(.*?)```" % language, read(page), re.DOTALL).group(1)
    return text.replace("server1", harness.ADDRESS).replace('"volume"', '"test"')


def build_example(test):
    """With the headers as they are installed."""
    home, api = test.fresh_dir("example"), harness.build_dir() + "/src/api"
    os.mkdir(home + "/glusterfs")
    os.symlink(api, home + "/glusterfs/api")
    harness.write_text(home + "/main.c", example("c"))
    test.run(["cc", "-Wall", "-Wextra", "-Werror", "-std=gnu99", "-I", home, home + "/main.c",
              api + "/libgfapi.so", "-o", home + "/main"])
    return home + "/main"


def what_is_synced_waits_for_the_disk(test, glusterd):
    """A barrier holds back the answers that tell of something on disk, and no others."""
    def barrier(enable):
        glusterd.ask("volume-barrier", volume="test", enable=enable)

    def writes():
        node, = glusterd.ask("volume-status", volume="test", view="callpool")["volumes"][0]["nodes"]
        return [call["op"] for call in node["callpool"]["calls"]].count("WRITE")

    barrier(True)
    program = subprocess.Popen([sys.executable, HERE + "/synced.py", volumes.library("ours"), "test",
                                harness.ADDRESS], stdout=subprocess.PIPE, text=True)
    test.equal(program.stdout.readline(), "written\n", "an ordinary write is answered")
    test.check(harness.wait_for(lambda: writes() == 5, 20)[0], "those with O_SYNC wait")
    barrier(False)
    test.equal(program.wait(60), 0, "and are answered in the end")


def volumes_end_without_their_server(test, glusterd):
    """Within a second, though a busy machine may take longer. The one is known by a name, and whoever
    could tell its address is gone as well."""
    host, hosts = cables.Cable(1), test.fresh_dir("etc") + "/hosts"
    harness.write_text(hosts, "%s server\n" % harness.ADDRESS)
    test.run(["mount", "--bind", hosts, "/etc/hosts"])
    glusterd.ask("volume-create", volume="named", force=True, bricks=["server:" + test.fresh_dir("named")])
    glusterd.ask("volume-start", volume="named")
    for name in "test", "named":
        glusterd.ask("volume-allow", volume=name, hosts=[host.client])
    with host.far_end():
        cables.ip("route", "add", "default", "via", host.server)
        programs = [subprocess.Popen([sys.executable, HERE + "/ending.py", volumes.library("ours"), name,
                                      harness.ADDRESS], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
                    for name in ("test", "named")]
    for program in programs:
        test.equal(program.stdout.readline(), "ready\n", "volumes on another host")
    harness.write_text(hosts, "")
    host.cut("both directions")
    for program in programs:
        program.stdin.write("\n")
        program.stdin.flush()
    took = [one for program in programs for one in program.communicate(timeout=100)[0].split()]
    print("  glfs_fini took %s s" % ", ".join(took))
    test.check(len(took) == 6, "they end though the server is gone")
    test.timed(all(float(one) < END_S for one in took), "promptly")
    glusterd.ask("volume-stop", volume="named")
    glusterd.ask("volume-delete", volume="named")
    test.run(["umount", "/etc/hosts"])


def story(test):
    with test.step("a volume", limit=120):
        brick, glusterd = volumes.start(test, test.args.brick, "test")
        if glusterd:
            glusterd.ask("volume-set", volume="test", pairs=[["features.cache-invalidation", "on"]])
        else:
            genuine.gluster(test, "volume", "set", "test", "features.cache-invalidation", "on")
    if test.args.library == "ours":
        with test.step("the page's examples", limit=120):
            program = build_example(test)
            test.run([program], env=volumes.environment())
            test.equal(read(brick + "/greeting"), "hello\n", "what it wrote")
            if test.rounds == "soak" and shutil.which("valgrind"):
                test.run(["valgrind", "-q", "--leak-check=full", "--error-exitcode=9", program],
                         env=volumes.environment())
            test.run([sys.executable, "-c", example("python")], env=volumes.environment())
            test.equal(read(brick + "/greeting"), "hello from Python\n", "what Python wrote")
    if glusterd and test.args.library == "ours":
        with test.step("writes with O_SYNC", limit=120):
            what_is_synced_waits_for_the_disk(test, glusterd)
        with test.step("a server that is gone", limit=150):
            volumes_end_without_their_server(test, glusterd)
    with test.step("%s library, %s brick" % (test.args.library, test.args.brick), limit=LIMIT_S):
        mount = test.fresh_dir("mount")
        test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS, "--volfile-id=test",
                  "--noacl", "-l", test.scratch + "/mount.log", mount])     # the library's graph
        done = test.run([sys.executable, HERE + "/checks.py", volumes.library(test.args.library), "test",
                         harness.ADDRESS, mount] + ["--genuine"] * (test.args.library == "genuine")
                        + ["--genuine-brick"] * (test.args.brick == "genuine"),
                        limit=LIMIT_S, ok=None)
        test.run(["umount", mount])
        for line in done.text.splitlines():
            word, _, rest = line.partition(" ")
            if word in ("ok", "BAD"):
                test.check(word == "ok", rest)
            else:
                print(line)
        test.equal(done.status in (0, 1), True, "it came to its end: status %d" % done.status)


def add_arguments(parser):
    parser.add_argument("--library", choices=harness.KINDS, default="ours")


harness.main(story, __doc__, add_arguments)
