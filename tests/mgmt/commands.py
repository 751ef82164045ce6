#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What commands do to the disk and leave alone, by the real programs: gluster, glusterd and its bricks.
(What they say: samples.py; a whole evening of a user's: session.py.)"""
import contextlib
import errno
import os
import re
import signal
import socket
import subprocess
import sys
import threading
import time
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness
import idler
import management
import roce
from genuine import read

LABEL = "trusted.glusterfs.volume-id"
METRICS_PORT = 9101
OLD_ADDRESS = "10.77.0.2"
ADDRESS_SIX, PORTS_SIX = "fd77::1", (49300, 49309)
MOUNT_LIMIT_S = 120
FAIL_LIMIT_S = 10               # who waits for a lost brick waits for 20 s
STATUS_S_MAX = 2


class Shell:
    """Runs `gluster` as a script does."""

    def __init__(self, test, address=harness.ADDRESS, name="glusterd", options=None):
        self.test = test
        self.glusterd = management.Glusterd(test, address, {
            "metrics-port": METRICS_PORT, **(options or {})}, name).start()

    def run(self, line, status=0):
        """Its output, when it ends with status."""
        return self.test.run(self.glusterd.cli + line.split(), limit=200, ok=(status,)).text

    def succeeds(self, line, expected):
        self.test.equal(harness.ROUTINE_NOTE.sub("", self.run(line)).strip(), expected, line)

    def fails(self, line, expected):
        self.test.equal(self.run(line, 1).strip(), expected, line)


def label_of(path):
    try:
        return os.getxattr(path, LABEL)
    except OSError:
        return None


def no_trace(test, shell):
    """A command that is refused, or killed with glusterd, leaves the disk as it was."""
    home = test.fresh_dir("bricks")
    bricks = ["%s:%s/%s" % (harness.ADDRESS, home, name) for name in ("a", "a/b")]
    shell.fails("volume create v %s %s force" % tuple(bricks),
                "volume create: v: failed: Brick: %s not available. Brick may be containing or be "
                "contained by an existing brick." % bricks[1])
    if roce.absence():
        shell.fails("volume create v transport rdma %s force" % bricks[0],
                    "volume create: v: failed: cannot use transport rdma: " + roce.absence())
    test.equal(os.listdir(home), [], "nothing was made")
    for number in range(test.number(10, 40)):
        kill_one(test, shell, home, number)
    with management.connect(shell.glusterd.socket) as sock:
        there = management.ask(sock, "volume-list")["volumes"]
    for name in there:
        shell.succeeds("volume delete " + name, "volume delete: %s: success" % name)


def kill_one(test, shell, home, number):
    """Sends a create, and kills glusterd a moment later; the next one's first create tidies up."""
    name = "k%d" % number
    with management.connect(shell.glusterd.socket) as sock:
        management.send(sock, management.COMMAND, 1, management.request(
            "volume-create", volume=name, force=True,
            bricks=["%s:%s/%s" % (harness.ADDRESS, home, name)]))
        time.sleep(test.random.random() * 0.03)
        shell.glusterd.kill9()
    shell.glusterd.start()
    shell.run("volume create tidy %s:%s/tidy force" % (harness.ADDRESS, home))
    shell.run("volume delete tidy")
    os.removexattr(home + "/tidy", LABEL)
    there = name in shell.run("volume list").split()
    test.equal(label_of(home + "/" + name) is not None, there,
               "killed %d: the brick is labelled when its volume is there (%s)" % (number, there))


def questions(test, shell):
    """Every view and every upkeep command on a volume that runs, and on one whose brick is dead."""
    brick = test.fresh_dir("asked") + "/b"
    shell.run("volume create v %s:%s force" % (harness.ADDRESS, brick))
    shell.run("volume start v")
    said = shell.run("volume status v")
    test.check(re.search(r" %d +0 +Y +%d *$" % (shell.glusterd.port_of(brick),
                                                shell.glusterd.brick_pid("v", brick)), said, re.M),
               "status shows port and process: " + said)
    for view in ("detail", "clients", "mem", "inode", "fd", "callpool", "tasks", "client-list"):
        shell.run("volume status v " + view)
    for line in ("volume profile v start", "volume profile v info", "volume profile v stop",
                 "volume top v open", "volume statedump v", "volume log v rotate",
                 "volume barrier v enable", "volume barrier v disable",
                 "volume clear-locks v / kind all inode", "volume get v all", "volume set help"):
        shell.run(line)
    shell.glusterd.signal(signal.SIGSTOP)                   # it cannot bring the brick back now
    os.kill(shell.glusterd.brick_pid("v", brick), signal.SIGKILL)
    shell.glusterd.signal(signal.SIGCONT)
    shell.run("volume status v detail")
    shell.succeeds("volume start v force", "volume start: v: success")
    os.rename(brick, brick + ".away")
    shell.run("volume stop v")
    said = shell.run("volume start v force", 1)
    test.check(brick in said, "a start without its directory names the brick: " + said)
    test.check("Status: Stopped" in shell.run("volume info v"), "and the volume is not started")
    shell.run("volume delete v")


def flags(test, shell):
    """Of gluster; and what systemd hears of glusterd."""
    home = test.fresh_dir("flagged")
    test.run(shell.glusterd.cli + ["--wignore", "volume", "create", "w",
                                   "%s:%s/w" % (harness.ADDRESS, home)])
    shell.run("get-state glusterd odir %s file state" % home)
    with open(home + "/state", encoding="utf-8") as data:
        state = data.read()
    test.check("[Global]\n" in state and "\nVolume1.name: w\n" in state, "get-state: " + state)
    reading = [shell.glusterd.cli[0], "--mode=script", "--remote-host=" + harness.ADDRESS]
    test.equal(test.run(reading + ["volume", "list"]).text, "w\n", "another host may read")
    done = test.run(reading + ["volume", "delete", "w"], ok=None)
    test.check(done.status == 1 and shell.run("volume list") == "w\n", "no more: " + done.text)
    shell.run("volume delete w")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(home + "/notify")
        systemd.settimeout(60)
        shell.glusterd.stop()
        shell.glusterd.env["NOTIFY_SOCKET"] = home + "/notify"
        shell.glusterd.start()
        test.check(b"READY=1" in systemd.recv(4096), "systemd hears when it serves")
        del shell.glusterd.env["NOTIFY_SOCKET"]


def error_of(act, *args):
    """And how long it took."""
    began = time.monotonic()
    try:
        act(*args)
        return 0, time.monotonic() - began
    except OSError as error:
        return error.errno, time.monotonic() - began


def same_name_again(test, shell):
    """A mount of a volume that was deleted is none of the next one of its name."""
    home, mount, log = test.fresh_dir("again"), test.fresh_dir("mount"), shell.glusterd.home + "/again.log"
    for name in ("first", "second"):
        shell.run("volume create again %s:%s/%s force" % (harness.ADDRESS, home, name))
        shell.run("volume start again")
        if name == "first":
            test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
                      "--volfile-id=/again", "-l", log, mount], limit=MOUNT_LIMIT_S)
            volume_id = re.search("Volume ID: (.*)", shell.run("volume info again")).group(1)
            shell.run("volume stop again")
            shell.run("volume delete again")
            test.check("again" not in os.listdir(shell.glusterd.run_dir + "/vols"),
                       "nothing of it is left in the run directory")

    def is_told():
        with open(log, encoding="utf-8") as lines:
            return any("volume-id is " + volume_id in line for line in lines)
    test.check(harness.wait_for(is_told, MOUNT_LIMIT_S)[0], "the old mount's log names its volume")
    test.await_true(lambda: error_of(os.stat, mount)[0], "the root's cached attributes expire")
    for act in (os.listdir, os.stat):
        number, took_s = error_of(act, mount)
        test.equal(number, errno.ENOTCONN, "it fails")
        test.timed(took_s < FAIL_LIMIT_S, "after %.1f s" % took_s)
    test.run(["umount", mount])
    shell.run("volume stop again")
    shell.run("volume delete again")


def too_long(test, shell):
    brick = test.fresh_dir("long")
    shell.run("volume create long %s:%s force" % (harness.ADDRESS, brick))
    shell.fails("volume set long user.text " + "x" * (64 << 10),
                "volume set: failed: option : the value of user.text is too long: it has 65536 bytes, "
                "and the limit is 16384")
    shell.run("volume delete long")


def figures(test, shell):
    """For Prometheus: what was done above, and a brick that runs."""
    brick = "%s:%s" % (harness.ADDRESS, test.fresh_dir("figures"))
    shell.run("volume create figures %s force" % brick)
    shell.run("volume start figures")
    shell.run("volume start figures", 1)
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % METRICS_PORT, timeout=60) as page:
        lines = page.read().decode().splitlines()
    values = dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))
    test.equal(values['mortar_brick_online{volume="figures",brick="%s"}' % brick], "1", "its brick")
    test.equal(values['mortar_volumes{status="started"}'], "1", "volumes that are started")
    start = 'command="volume-start"'
    done, refused = [int(values['mortar_commands_total{%s,result="%s"}' % (start, result)])
                     for result in ("done", "refused")]
    test.check(done >= 1 and refused >= 1, "starts: %d done, %d refused" % (done, refused))
    test.equal(int(values["mortar_command_seconds_count{%s}" % start]), done + refused, "and timed")
    test.check(int(values["mortar_connections"]) >= 1, "its brick is connected")
    owner = 'volume="figures",brick="%s"' % brick
    test.equal(values["mortar_brick_connections{%s}" % owner], "0", "what the brick says of itself")
    test.check('mortar_brick_read_bytes_total{%s,name="%s"}' % (owner, brick.split(":")[1]) in values,
               "and its translators")
    others = "%s:%s" % (harness.ADDRESS, test.fresh_dir("others"))
    shell.run("volume create others %s force" % others)
    shell.run("volume start others")
    pid = shell.glusterd.brick_pid("figures", brick.split(":")[1])
    os.kill(pid, signal.SIGSTOP)
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % METRICS_PORT, timeout=60) as page:
        text = page.read().decode()
    views = {volume["name"]: "clients" in volume["nodes"][0] for volume in
             shell.glusterd.ask("volume-status", view="clients")["volumes"] if volume["nodes"]}
    said = shell.run("volume status figures client-list")
    os.kill(pid, signal.SIGCONT)
    test.equal(views, {"figures": False, "others": True}, "whose clients are known")
    test.check(re.search("^Brick .*figures (does not answer|is offline)$", said, re.M),
               "nobody takes them for none: " + said)
    test.check('mortar_brick_connections{volume="others"' in text and
               'mortar_brick_connections{volume="figures"' not in text,
               "a brick that stands still hides no other")
    shell.run("volume stop others")
    shell.run("volume delete others")
    shell.run("volume stop figures")
    shell.run("volume delete figures")


def a_disk_is_not_mounted(test, shell):
    """The directory below it is not taken for the brick, whatever is forced."""
    disk = test.fresh_dir("disk")
    test.run(["mount", "-t", "tmpfs", "-o", "size=256m", "disk", disk])
    os.mkdir(disk + "/top")
    test.run(["mount", "-t", "tmpfs", "-o", "size=256m", "top", disk + "/top"])
    for brick, mounted in (disk + "/top", disk + "/top"), (disk + "/brick", disk):
        shell.run("volume create disk %s:%s force" % (harness.ADDRESS, brick))
        shell.run("volume start disk")
        shell.run("volume stop disk")
        cluster.unmount_disk(test, mounted)
        os.makedirs(brick, exist_ok=True)
        shell.fails("volume start disk force",
                    "volume start: disk: failed: Brick directory %s has no volume id, and the brick's "
                    "disk is not mounted: mount it first" % brick)
        test.equal(os.listxattr(brick), [], "it stays as it is")
        os.rmdir(brick)
        shell.run("volume delete disk")


def ports_are_narrowed(test, shell):
    """A brick leaves a port that is outside of the range by now, when it starts the next time."""
    brick = test.fresh_dir("ports")
    shell.glusterd.stop()
    shell.glusterd.options["base-port"] = "50000"
    shell.glusterd.start()
    shell.run("volume create ports %s:%s force" % (harness.ADDRESS, brick))
    shell.run("volume start ports")
    shell.glusterd.stop()
    shell.glusterd.options.update({"base-port": "49152", "max-port": "49200"})
    shell.glusterd.start()
    shell.run("volume stop ports")
    shell.run("volume start ports")
    port = shell.glusterd.port_of(brick)
    test.check(49152 <= port <= 49200, "its port is of the range: %d" % port)
    shell.run("volume stop ports")
    shell.run("volume start ports")
    test.equal(shell.glusterd.port_of(brick), port, "and stays")
    shell.run("volume stop ports")
    shell.run("volume delete ports")
    shell.glusterd.stop()
    del shell.glusterd.options["base-port"], shell.glusterd.options["max-port"]
    shell.glusterd.start()


def hooks_leave_files(test, shell):
    """What a hook script makes can be changed by root alone, as what any service makes."""
    made = test.fresh_dir("made")
    script = shell.glusterd.options["working-directory"] + "/hooks/1/create/pre/S10make.sh"
    harness.write_text(script, "#!/bin/sh\nmkdir %s/directory\n: >%s/file\n" % (made, made))
    os.chmod(script, 0o755)
    shell.run("volume create hooked %s:%s force" % (harness.ADDRESS, test.fresh_dir("hooked")))
    os.unlink(script)
    for name, mode in ("directory", 0o755), ("file", 0o644):
        test.equal(oct(os.stat(made + "/" + name).st_mode & 0o777), oct(mode), name)
    shell.run("volume delete hooked")


def hooks_take_turns(test, shell):
    """Those that follow a change run when those of the change before have ended."""
    told = test.fresh_dir("told") + "/told"
    folder = shell.glusterd.options["working-directory"] + "/hooks/1/set/post"
    harness.write_text(folder + "/S10tell.sh", "#!/bin/sh\necho $3 >>%s\nsleep 0.$(($$ %% 5))\n"
                                               "echo end >>%s\n" % (told, told))
    os.chmod(folder + "/S10tell.sh", 0o755)
    shell.run("volume create turns %s:%s force" % (harness.ADDRESS, test.fresh_dir("turns")))
    expected = []
    for number in range(8):
        shell.run("volume set turns user.x %d" % number)
        expected += ["user.x=%d" % number, "end"]

    def lines():
        with open(told, encoding="ascii") as data:
            return data.read().split()
    harness.wait_for(lambda: len(lines()) >= len(expected), 60)
    test.equal(lines(), expected, "one after the other")
    os.unlink(folder + "/S10tell.sh")
    shell.run("volume delete turns")


def logs_rotate_meanwhile(test, shell):
    """Who rotates logs tells every process by its name, a mount that waits for its server too."""
    brick, mount = test.fresh_dir("rotated"), test.fresh_dir("waits")
    log = shell.glusterd.home + "/waits.log"
    shell.run("volume create rotated %s:%s force" % (harness.ADDRESS, brick))
    shell.run("volume start rotated")
    shell.glusterd.stop()
    with subprocess.Popen([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS,
                           "--volfile-id=/rotated", "-l", log, mount]) as waiting:
        children = "/proc/%d/task/%d/children" % (waiting.pid, waiting.pid)

        def child():
            with open(children, encoding="ascii") as pids:
                return pids.read().split()
        test.check(harness.wait_for(child, MOUNT_LIMIT_S)[0], "it waits in the background")
        for pid in [waiting.pid, *map(int, child())]:
            os.kill(pid, signal.SIGHUP)
        time.sleep(1)
        test.equal(waiting.poll(), None, "it goes on waiting")
        shell.glusterd.start()
        test.equal(waiting.wait(MOUNT_LIMIT_S), 0, "and mounts")
    test.check(os.path.ismount(mount), "the volume is there")
    test.run(["umount", mount])
    shell.run("volume stop rotated")
    shell.run("volume delete rotated")


def only_ipv6(test, shell):
    """A host without an IPv4 address: its volume can be used as soon as it is made, and its brick
    takes no port that is another's there."""
    if not os.path.exists("/proc/net/if_inet6"):
        return test.skip("a volume by IPv6: this kernel has none")
    shell.glusterd.stop()                                   # its port for metrics is wanted
    test.run(["ip", "address", "add", ADDRESS_SIX + "/128", "dev", "lo", "nodad"])
    mount = test.fresh_dir("six")
    six = Shell(test, ADDRESS_SIX, "six", dict(zip(("base-port", "max-port"), PORTS_SIX)))
    six.run("volume create six %s:%s force" % (ADDRESS_SIX, test.fresh_dir("brick6")))
    with contextlib.ExitStack() as stack:
        for port in range(PORTS_SIX[0], PORTS_SIX[1]):
            stack.enter_context(socket.create_server(("::", port), family=socket.AF_INET6))
        six.run("volume start six")
    test.run([harness.program_path("ours", "glusterfs"), "-s", ADDRESS_SIX, "--volfile-id=/six",
              "-l", six.glusterd.home + "/mount.log", mount], limit=MOUNT_LIMIT_S)
    os.mkdir(mount + "/made")
    test.run(["umount", mount])
    six.run("volume reset six")
    test.check("transport.address-family: inet6" in six.run("volume info six"), "a reset leaves it")
    six.run("volume stop six")
    six.glusterd.stop()
    shell.glusterd.start()
    return None


def the_address_changes(test, shell):
    """The brick is taken out, and put in again with the new one, as the guide says."""
    shell.glusterd.stop()
    test.run(["ip", "address", "add", OLD_ADDRESS + "/32", "dev", "lo"])
    brick, mount = test.fresh_dir("moved") + "/brick", test.fresh_dir("mount")
    moving = Shell(test, OLD_ADDRESS, "moving")
    moving.run("volume create moved %s:%s force" % (OLD_ADDRESS, brick))
    moving.run("volume start moved")

    def mounted(address):
        test.run([harness.program_path("ours", "glusterfs"), "-s", address, "--volfile-id=/moved",
                  "-l", moving.glusterd.home + "/mount.log", mount], limit=MOUNT_LIMIT_S)
    mounted(OLD_ADDRESS)
    harness.write_text(mount + "/kept", "as it was")
    test.run(["umount", mount])
    moving.glusterd.stop()
    test.run(["ip", "address", "del", OLD_ADDRESS + "/32", "dev", "lo"])
    moving.glusterd.address = harness.ADDRESS
    moving.glusterd.options["transport.socket.bind-address"] = harness.ADDRESS
    moving.glusterd.start()
    old, new = ("%s:%s" % (address, brick) for address in (OLD_ADDRESS, harness.ADDRESS))
    moving.run("volume reset-brick moved %s start" % old)
    moving.run("volume reset-brick moved %s %s commit force" % (old, new))
    mounted(harness.ADDRESS)
    with open(mount + "/kept", encoding="ascii") as data:
        test.equal(data.read(), "as it was", "the file")
    test.run(["umount", mount])
    moving.run("volume stop moved")
    moving.glusterd.stop()
    shell.glusterd.start()


def a_brick_is_out(test, shell):
    """While its disk is worked on; who writes meanwhile waits."""
    home, mount = test.fresh_dir("out"), test.fresh_dir("out-mount")
    brick = "%s:%s/brick" % (harness.ADDRESS, home)
    shell.run("volume create out %s force" % brick)
    shell.run("volume start out")
    test.run([harness.program_path("ours", "glusterfs"), "-s", harness.ADDRESS, "--volfile-id=/out",
              "-l", shell.glusterd.home + "/out.log", mount], limit=MOUNT_LIMIT_S)
    with open(mount + "/file", "w", encoding="ascii") as file:
        file.write("before, ")
        file.flush()
        info = shell.glusterd.options["working-directory"] + "/vols/out/info"
        backup = read(info)
        shell.succeeds("volume reset-brick out %s start" % brick,
                       "volume reset-brick: success: reset-brick start operation successful")
        test.check(re.search(r" N/A +N/A +N +N/A", shell.run("volume status out")), "it is offline")
        for text, word, what in ((read(info), "hand", "options"),
                                 (backup, "backup", "version, options")):
            harness.write_text(info, text + "user.by=%s\n" % word)
            shell.succeeds("pool adopt files", "pool adopt: success: volume out: " + what)
            test.check(re.search(r" N/A +N/A +N +N/A", shell.run("volume status out")),
                       "it stays so, files by " + word)
        os.rename(home + "/brick", home + "/away")
        test.check("does not exist" in shell.run("volume reset-brick out %s %s commit force" %
                                                 (brick, brick), 1), "it is still away")
        os.rename(home + "/away", home + "/brick")
        writer = threading.Thread(target=lambda: (file.write("and after"), file.flush()))
        writer.start()
        shell.succeeds("volume reset-brick out %s %s commit force" % (brick, brick),
                       "volume reset-brick: success: reset-brick commit force operation successful")
        writer.join(MOUNT_LIMIT_S)
    with open(mount + "/file", encoding="ascii") as file:
        test.equal(file.read(), "before, and after", "what was written")
    test.run(["umount", mount])
    shell.run("volume stop out")
    shell.run("volume delete out")


def another_uuid(test, shell):
    """Of the server, in its file: its bricks stay its own."""
    path = shell.glusterd.options["working-directory"] + "/glusterd.info"
    info = read(path)
    others = re.sub("UUID=.*", "UUID=11111111-2222-4333-8444-555555555555", info)
    shell.run("volume create cloned %s:%s force" % (harness.ADDRESS, test.fresh_dir("cloned")))
    harness.write_text(path, others)
    for line, status in ("pool adopt", 0), ("pool adopt files", 1):
        test.check("glusterd.info: the UUID differs" in shell.run(line, status), line + " names it")
    test.equal(read(path), others, "and leaves it")
    shell.run("pool adopt log")
    test.equal(read(path), info, "until somebody decides")
    shell.glusterd.stop()
    harness.write_text(path, others)
    shell.glusterd.start()
    test.check("11111111" not in shell.run("system:: uuid get"), "it is not taken over")
    test.equal(read(path), info, "the file is as before")
    shell.succeeds("volume start cloned", "volume start: cloned: success")
    shell.run("volume stop cloned")
    shell.run("volume delete cloned")


def a_newer_release_was_here(test, shell):
    """GlusterFS 11, whose pool has a higher version than 10 takes: it can be lowered before the way
    back."""
    shell.glusterd.stop()
    path = shell.glusterd.options["working-directory"] + "/glusterd.info"
    with open(path, encoding="ascii") as data:
        info = data.read()
    harness.write_text(path, info.replace("operating-version=100000", "operating-version=110000"))
    shell.glusterd.start()
    test.check("110000" in shell.run("volume get all cluster.op-version"), "it is kept")
    shell.run("volume set all cluster.op-version 100000")
    with open(path, encoding="ascii") as data:
        test.equal(data.read(), info, "as 10 has it")


def quota_is_left_on(test, shell):
    """By a genuine server, whose volume was taken over: it can be switched off here."""
    shell.run("volume create limited %s:%s force" % (harness.ADDRESS, test.fresh_dir("limited")))
    shell.glusterd.stop()
    info = shell.glusterd.options["working-directory"] + "/vols/limited/info"
    with open(info, encoding="utf-8") as data:
        text = data.read()
    harness.write_text(info, text.replace("nfs.disable=on\n", "nfs.disable=on\nfeatures.quota=on\n"
                                          "features.inode-quota=on\n"))
    shell.glusterd.start()
    said = shell.run("volume reset limited force")
    for key in ("features.quota", "features.inode-quota"):
        hint = "use 'gluster volume set limited %s off'" % key
        test.check(hint in said, "a reset says how it ends: " + said)
        shell.succeeds("volume set limited %s off" % key, "volume set: success")
    shell.succeeds("volume start limited", "volume start: limited: success")
    shell.run("volume stop limited")
    shell.run("volume delete limited")


def files_are_edited(test, shell):
    """`pool adopt`: nobody wins silently."""
    shell.run("volume create edited %s:%s force" % (harness.ADDRESS, test.fresh_dir("edited")))
    shell.run("volume start edited")
    info = shell.glusterd.options["working-directory"] + "/vols/edited/info"
    same, value = "match the running configuration", lambda: shell.run("volume get edited user.by").split()[-1]

    def edit(word):
        with open(info, encoding="utf-8") as data:
            lines = [line for line in data.read().splitlines() if not line.startswith("user.by=")]
        harness.write_text(info, "\n".join(lines + ["user.by=" + word, ""]))

    test.check(same in shell.run("pool adopt"), "nothing differs")
    test.check(same in shell.run("pool adopt files", 1), "so there is nothing to adopt")
    edit("hand")
    test.check("volume edited: options" in shell.run("pool adopt"), "it tells what differs")
    shell.succeeds("pool adopt log", "pool adopt: success: volume edited: options")
    test.check("user.by" not in read(info) and same in shell.run("pool adopt"), "files as before")
    edit("hand")
    shell.succeeds("pool adopt files", "pool adopt: success: volume edited: options")
    test.equal(value(), "hand", "what was written by hand is in force")
    test.check(same in shell.run("pool adopt"), "and in the files")
    shell.glusterd.stop()
    edit("other")
    shell.glusterd.start()
    test.equal(value(), "other", "a start takes the files")
    test.check("another program had changed them: volume edited" in shell.run("pool adopt"), "says so")
    shell.succeeds("pool adopt log", "pool adopt: success: volume edited: options")
    test.equal(value(), "hand", "and gives back what was in force")
    harness.write_text(info, read(info) + "user.by=twice\n")
    for line, status in ("pool adopt", 0), ("pool adopt files", 1):
        test.check("vols/edited/info:" in shell.run(line, status), "%s names a slip" % line)
    test.check("user.by=twice" in read(info), "and leaves it to be mended")
    shell.run("pool adopt log")
    test.equal((value(), "twice" in read(info)), ("hand", False), "or written anew")
    os.rename(info, info + ".mine")
    for line, status in ("pool adopt", 0), ("pool adopt files", 1):
        test.check("vols/edited/info: No such file" in shell.run(line, status), line + " misses it")
    os.rename(info + ".mine", info)
    test.check(same in shell.run("pool adopt"), "it is back")
    shell.run("volume stop edited")
    shell.run("volume delete edited")


def many_volumes(test, shell):
    home, count = test.fresh_dir("many"), test.number(20, 60)
    for number in range(count):
        shell.glusterd.ask("volume-create", volume="m%d" % number, force=True,
                           bricks=["%s:%s/%d" % (harness.ADDRESS, home, number)])
    for number in range(count):
        shell.glusterd.ask("volume-start", volume="m%d" % number)
    times, machine = [], idler.Idler(test.scratch)
    for _ in range(5):
        began = time.monotonic()
        said = shell.run("volume status")
        times.append(time.monotonic() - began)
    test.in_time("volume status of %d volumes" % count, times, STATUS_S_MAX, machine)
    test.equal(said.count("Status of volume"), count, "all are shown")
    for number in range(count):
        shell.glusterd.ask("volume-stop", volume="m%d" % number)


def story(test):
    shell = Shell(test)
    with test.step("no trace", limit=1800):
        no_trace(test, shell)
    with test.step("questions", limit=600):
        questions(test, shell)
    with test.step("flags", limit=200):
        flags(test, shell)
    with test.step("too long", limit=300):
        too_long(test, shell)
    with test.step("same name again", limit=600):
        same_name_again(test, shell)
    with test.step("figures", limit=300):
        figures(test, shell)
    with test.step("a disk is not mounted", limit=300):
        a_disk_is_not_mounted(test, shell)
    with test.step("the range of ports is narrowed", limit=300):
        ports_are_narrowed(test, shell)
    with test.step("hooks leave files", limit=300):
        hooks_leave_files(test, shell)
    with test.step("hooks take turns", limit=300):
        hooks_take_turns(test, shell)
    with test.step("logs rotate while a mount waits", limit=300):
        logs_rotate_meanwhile(test, shell)
    with test.step("only IPv6", limit=300):
        only_ipv6(test, shell)
    with test.step("the address changes", limit=600):
        the_address_changes(test, shell)
    with test.step("a brick is out", limit=300):
        a_brick_is_out(test, shell)
    with test.step("another UUID", limit=300):
        another_uuid(test, shell)
    with test.step("a newer release was here", limit=300):
        a_newer_release_was_here(test, shell)
    with test.step("quota is left on", limit=300):
        quota_is_left_on(test, shell)
    with test.step("files are edited", limit=300):
        files_are_edited(test, shell)
    with test.step("many volumes", limit=1800):
        many_volumes(test, shell)


harness.main(story, __doc__)
