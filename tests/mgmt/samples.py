#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""One evening with one server: volumes in every state, a client and its load. What gluster says to each
command, as text and as XML, is what the genuine programs said in the same state (samples.txt), but for
ids, times and sizes. All XML is as docs/gluster.rng has it.

A soak tells the evening to the genuine programs too, and compares with the record; --record writes a
new one."""
import difflib
import fcntl
import mmap
import os
import re
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import genuine
import harness
import management

HERE = os.path.dirname(os.path.abspath(__file__))
RECORD = os.path.join(HERE, "samples.txt")
SCHEMA = os.path.join(HERE, "..", "..", "docs", "gluster.rng")
BRICKS = "/run/b"               # short: names that are wrapped hide what stands beside them
LABEL = "trusted.glusterfs.volume-id"
LVM = ["lvcreate", "lvremove", "lvs"]
LIMIT_S = 200

# `both` are asked as text and with --xml, `xml` and `text` only so; `ours` are not compared, for the
# reason above them, but their XML is looked at. @NAME is something that happens.
EVENING = """
both volume info
both volume list
both volume status
both volume info none
both volume status none
both volume get none all
both pool list
both peer status
xml system:: uuid get
both volume get all all
both snapshot list
both snapshot list none
both snapshot info
both snapshot info s
both snapshot info volume none
both snapshot status
both snapshot config
both snapshot config none
both snapshot delete all
both snapshot delete s
text snapshot delete volume none
both snapshot activate s
both snapshot deactivate s
both snapshot restore s
both snapshot clone c s
both snapshot create s none
# 10.3 gives no reason, or denies the failure
ours snapshot status s
ours snapshot status volume none
ours snapshot delete volume none
both peer probe HOST
both peer probe 10.77.0.99
xml volume create v HOST:/run/b/v
text volume create w HOST:/run/b/w
# 10.3 leaves new volumes at 100 links
ours volume reset v storage.max-hardlinks
ours volume reset w storage.max-hardlinks
# and open to everybody
@open
both volume create v HOST:/run/b/x
both volume create x HOST:/run/b/v
both volume create x HOST:/run/b/v/below
both volume create x HOST:/run/b/none/x
both volume info
both volume info v
both volume list
both volume status
both volume status v
both volume status v detail
both volume stop v
both volume profile v info
both volume top v open
both volume barrier v enable
both volume statedump v
both volume log v rotate
both volume rebalance v status
both snapshot create s v
both volume quota none list
both volume quota v list
text volume bitrot v scrub status
# 10.3 finds no port of the brick, or no volume file, and says that
ours volume clear-locks v / kind all inode
ours volume heal v info
xml volume start v
text volume start w
both volume start v
both volume delete v
both volume set v performance.cache-siz 1MB
both volume set v nosuchkey on
both volume set v network.ping-timeout 1year
both volume set v performance.write-behind maybe
both volume set none network.ping-timeout 10
both volume set v cluster.op-version 100000
both volume set all network.ping-timeout 10
text volume set help
xml volume set v performance.write-behind off
text volume set v performance.quick-read off
text volume set v performance.open-behind off performance.stat-prefetch off
text volume set v performance.io-cache off
text volume set v performance.readdir-ahead off
text volume set w user.note hello
text volume set v auth.allow *
both volume info
both volume get v performance.cache-size
both volume get v auth.allow
both volume get w user.note
both volume get w user.none
both volume get v nosuch
text volume get v all
both volume reset v nosuch
xml volume reset v network.ping-timeout
text volume reset v network.ping-timeout
# 10.3 cannot take back an option of the user's own
ours volume reset w user.note
ours volume set w user.note hello
@mount
both volume status
both volume status v
both volume status all
both volume status v HOST:/run/b/v
both volume status v HOST:/run/b/other
both volume status v detail
both volume status v clients
both volume status v client-list
both volume status v callpool
both volume status v mem
both volume status v inode
both volume status v fd
both volume status v tasks
@hold
both volume status v callpool
# 10.3 shows no open file, ever
ours volume status v fd
@drop
both volume profile v info
xml volume profile w start
text volume profile v start
both volume profile v start
@load
text volume profile v info cumulative
xml volume profile v info cumulative
text volume profile v info
@load
xml volume profile v info incremental
text volume profile v info peek
text volume profile v info incremental
text volume profile v info clear
xml volume profile v info clear
text volume profile v info
xml volume profile w stop
text volume profile v stop
both volume profile v stop
both volume top v open
both volume top v read
both volume top v write list-cnt 1
text volume top v opendir
# 10.3 leaves out the root, which is a directory like others; how often is its client's affair
ours volume top v opendir
ours volume top v readdir
both volume top v write-perf bs 4096 count 10 brick HOST:/run/b/v list-cnt 2
both volume top v read-perf bs 4096 count 10
both volume top v read-perf
text volume top v clear
both volume top v open
# 10.3 fails without a reason, and has no XML for it
ours volume top v clear
ours volume top v open brick HOST:/run/b/other
both volume statedump v
both volume log v rotate
both volume log v rotate HOST:/run/b/other
both volume clear-locks v / kind all inode
both volume clear-locks v /none kind all posix
both volume heal v info
both volume heal v
both volume heal v statistics
both volume rebalance v status
both volume rebalance v start
both volume replace-brick v HOST:/run/b/v HOST:/run/b/other commit force
both volume replace-brick none HOST:/run/b/v HOST:/run/b/other commit force
both volume replace-brick v HOST:/run/b/none HOST:/run/b/other commit force
both volume reset-brick none HOST:/run/b/v start
both volume remove-brick none HOST:/run/b/v start
both volume remove-brick v HOST:/run/b/v start
both volume remove-brick v HOST:/run/b/v force
both volume remove-brick v HOST:/run/b/v status
both volume remove-brick v HOST:/run/b/v stop
both volume remove-brick v HOST:/run/b/other start
both volume add-brick none HOST:/run/b/other
both volume sync HOST
both snapshot list v
both snapshot info volume v
text snapshot status volume v
both snapshot config
both snapshot config v
both snapshot delete volume v
both volume quota v list
both volume quota v list /d
both volume quota v remove /d
text volume bitrot v scrub status
# 10.3 has no XML for these
ours snapshot status volume v
ours volume bitrot v scrub status
# not in this version, which is the reason that is given
ours snapshot create s v
ours snapshot config v snap-max-hard-limit 10
@umount
@offline
both volume status v
both volume status v detail
text volume status v mem
text volume status v clients
text volume status v fd
# 10.3 omits the view's element, which oVirt reads without a check
ours volume status v mem
ours volume status v clients
ours volume status v fd
# 10.3 fails without a reason
ours volume top v open
both volume stop v
@online
both volume status
both volume info
text volume start v
xml volume barrier v enable
both volume barrier v enable
text volume barrier v disable
both volume barrier v disable
xml volume stop v
text volume stop w
text volume stop w force
# 10.3 also resets the options that limit access
ours volume reset v auth.allow
xml volume reset v
text volume reset w force
both volume info
xml volume delete v
text volume delete w
both volume delete w
both volume list
"""

ID = "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}"
NUMBERS = """port tcp pid sizeFree sizeTotal inodesFree inodesTotal blockSize bytesRead bytesWrite unique
    avgLatency minLatency maxLatency duration throughput timeTaken currentOpen maxOpen arena ordblks
    smblks hblks hblkhd usmblks fsmblks uordblks fordblks keepcost connections activeSize
    frameCount""".split()
CALLS = "READ WRITE"            # the same load comes to the same of these, whoever the client is


def calls_only(text):
    """Of a profile's operations those of CALLS, sorted: their place depends on their times."""
    row = re.compile(r"((?: +[\d.]+(?: ns)?){4}) +(\d+) +([A-Z]+)$")
    lines, found = [], []
    for line in text.split("\n") + [""]:
        match = row.match(line)
        if match:
            found += ["%s %s" % (match[3], match[2])] * (match[3] in CALLS)
            continue
        lines += sorted(found) + [line]
        found = []
    text = "\n".join(lines[:-1])
    return re.sub(r" *<fop>\n *<name>(?!(?:READ|WRITE)<)(?:.*\n)*? *</fop>\n", "", text)


def files_sorted(text):
    """Files of top, with neither speeds nor times; those that are equal by name."""
    text = re.sub(r"(?:^\d+\t\t.*\n)+", lambda rows: "".join(sorted(
        row for row in rows[0].splitlines(True) if not row.endswith("\t/\n"))), text, flags=re.M)
    text = re.sub(r"(?: *<file>\n *<filename>.*\n *<count>.*\n *</file>\n)+", lambda files: "".join(
        sorted(re.findall(r" *<file>\n.*\n.*\n *</file>\n", files[0]))), text)
    text = re.sub(r"(?:^ *\d+ /.*\n)+", lambda rows: "".join(sorted(
        re.sub(r"^ *\d+ (/\S+ +)[-\d]+ [\d:]+ \+0000\.\d+ *$", r"MBps \1TIME", row) + "\n"
        for row in rows[0].splitlines())), text, flags=re.M)
    return re.sub(r"(?: *<file>\n *<filename>.*\n *<count>.*\n *<time>.*\n *</file>\n)+",
                  lambda files: "".join(name + "\n" for name in sorted(
                      re.findall("<filename>.*</filename>", files[0]))), text)


def without_any_user(text):
    """10.3 has no such option, and a new volume of ours never loses it."""
    text = re.sub(r"(?m)^auth.any-user:? +none *\n", "", text)
    text = re.sub(r"\nWho may mount: as before[^<\n]*", "", text)
    return re.sub(r"(?s)<optCount>(\d+)(<.*?\n) *<option>\s*<name>auth.any-user</name>\s*"
                  r"<value>none</value>\s*</option>\n",
                  lambda found: f"<optCount>{int(found[1]) - 1}{found[2]}", text)


def normal(text):
    """Without ids, times, sizes, and what 10.3 fills in around them."""
    text = re.sub(ID, "ID", text)
    text = re.sub("<(%s)>[\d.]+</" % "|".join(NUMBERS), r"<\1>N</", text)
    text = re.sub(r"^(.{43} )\d{5} {5}(0 {10}Y {7})\d+ *$", r"\1PORT \2PID", text, flags=re.M)
    text = re.sub(r"^((?:TCP Port|Pid|Disk Space Free|Total Disk Space|Inode Count|Free Inodes) +: )"
                  r"\d\S* *$", r"\1N", text, flags=re.M)
    text = re.sub(r"^([A-Z][a-z]{4,7} +: )\d+$", r"\1N", text, flags=re.M)
    text = re.sub(r"^HOST:\d+ .*?(\d+)$", lambda line: "%d columns: a client, %s" % (
        len(line[0]), line[1]), text.replace(harness.ADDRESS, "HOST"), flags=re.M)
    text = re.sub(r"<hostname>HOST:\d+<", "<hostname>HOST:PORT<", text)
    text = re.sub(r"Connection \d+:\n \n", "", text)
    text = re.sub(r"^((?:Active|LRU|Purge) Inodes +: )\d+$", r"\1N", text, flags=re.M)
    text = re.sub(r"^( PID    : )[1-9]\d*$", r"\1PID", text, flags=re.M)
    text = re.sub(r"^( Unique : )\d+$", r"\1N", text, flags=re.M)
    text = re.sub(r"^ Frames : \d+\n(?: Frame \d+\n)+", " Frames : N\n", text, flags=re.M)
    text = re.sub(r"( *<callStack>\n(?:.*\n)*? *</callStack>\n)(?: *<callStack>\n(?:.*\n)*?"
                  r" *</callStack>\n)+", r"\1", text)      # 10.3 shows one of them
    # 10.3's help has (null) for some, or another value than is in force: `volume get` has that
    text = re.sub(r"^(Option: .*\n)Default Value: .*\nDescription: (?:.*\S.*\n)+\n", r"\1", text,
                  flags=re.M)
    text = re.sub(r"(Duration: |Throughput )[\d.]+( seconds| MBps time )(?:[\d.]+)?", r"\1N\2", text)
    text = re.sub(r"fds: \d+, Max open fds: \d+, Max openfd time: .*", "fds: N", text)
    text = re.sub(r"<maxOpenTime>.*<", "<maxOpenTime>TIME<", text)
    return files_sorted(calls_only(text))


class Side:
    """One of the two, from an empty server on."""

    def __init__(self, test):
        self.test, self.target, self.said = test, "/run/mount", []
        self.held = self.waiting = self.label = None
        os.makedirs(BRICKS, exist_ok=True)
        os.makedirs(self.target, exist_ok=True)
        test.run(["mount", "-t", "tmpfs", "-o", "size=64m", "bricks", BRICKS])

    def tell(self):
        for line in EVENING.strip().split("\n"):
            how, _, command = line.partition(" ")
            if how[0] == "@":
                getattr(self, how[1:])()
            elif how != "#":
                for is_xml in {"text": (False,), "xml": (True,)}.get(how, (False, True)):
                    if how != "ours" or self.is_ours:
                        self.ask(command, is_xml, how != "ours")

    def ask(self, line, is_xml, is_compared):
        words = line.replace("HOST", harness.ADDRESS).split()
        argv = self.gluster + ["--mode=script"] + (["--xml"] if is_xml else []) + words
        done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=LIMIT_S, check=False)
        self.look(line, done.stdout)
        # GlusterFS does not say which options have no effect
        done.stderr = re.sub(r"(Note: \S+ has no effect in Mortar|Hint): .*\n", "", done.stderr)
        done.stderr = harness.ROUTINE_NOTE.sub("", done.stderr)
        done.stdout = re.sub(r"\nNote: \S+ has no effect in Mortar: [^<\n]*", "", done.stdout)
        done.stdout = without_any_user(done.stdout)
        if self.is_ours:    # our default is the safe one
            done.stdout = re.sub(r"(client\.strict-locks +)on ", r"\1off", done.stdout)
        if line == "volume set help" and self.is_ours:   # ours adds the other options that act
            with open(RECORD, encoding="utf-8") as record:
                known = record.read()
            done.stdout = re.sub(r"(Option: .*\n).*\n.*\n\n",
                                 lambda found: found[0] if found[1] in known else "", done.stdout)
        if is_compared:
            self.said.append("$ gluster %s%s\n%s--- stderr ---\n%s--- exit %d ---\n\n" % (
                "--xml " if is_xml else "", line, normal(done.stdout), normal(done.stderr),
                done.returncode))

    def look(self, line, stdout):
        """At what only one of the two has to keep."""

    # -- what happens

    def open(self):
        for volume in ("v", "w") * self.is_ours:
            for key in "auth.allow", "server.allow-insecure", "client.bind-insecure":
                self.ask(f"volume reset {volume} {key}", False, False)

    def mount(self):
        self.test.run(self.mounter + [harness.ADDRESS + ":/v", self.target], limit=LIMIT_S)
        os.mkdir(self.target + "/d")

    def load(self):
        """Options that gather or remember are off: each call comes to the brick."""
        with mmap.mmap(-1, 4096) as page:               # O_DIRECT wants it aligned
            for name, count in (("/f", 8), ("/d/g", 4)):
                file = os.open(self.target + name, os.O_RDWR | os.O_CREAT | os.O_DIRECT)
                for at in range(0, count * len(page), len(page)):
                    os.pwritev(file, [page], at)
                    os.preadv(file, [page], at)
                os.close(file)
        os.listdir(self.target + "/d")

    def hold(self):
        """A file is locked, and somebody waits for it."""
        self.held = os.open(self.target + "/held", os.O_RDWR | os.O_CREAT)
        fcntl.lockf(self.held, fcntl.LOCK_EX)
        self.waiting = subprocess.Popen([sys.executable, "-c", "import fcntl, sys; fcntl.lockf("
                                         "open(sys.argv[1], 'r+'), fcntl.LOCK_EX)",
                                         self.target + "/held"])
        asked = self.gluster + ["volume", "status", "v", "callpool"]
        self.test.require(harness.wait_for(lambda: "Pending calls: 2" in self.test.run(asked).text,
                                           LIMIT_S)[0], "a call waits on the brick")

    def drop(self):
        os.close(self.held)
        self.test.equal(self.waiting.wait(LIMIT_S), 0, "who waited gets the lock")

    def umount(self):
        self.test.run(["umount", self.target])

    def offline(self):
        """The brick dies, and its directory is another's: nobody can bring it back."""
        self.label = os.getxattr(BRICKS + "/v", LABEL)
        os.setxattr(BRICKS + "/v", LABEL, b"0123456789abcdef")
        os.kill(self.brick_pid(), signal.SIGKILL)
        asked = self.gluster + ["volume", "status", "v"]
        self.test.require(harness.wait_for(lambda: re.search(r" N +N/A", self.test.run(asked).text),
                                           LIMIT_S)[0], "the brick is offline")

    def online(self):
        os.setxattr(BRICKS + "/v", LABEL, self.label)


def lend_lvm(test):
    """Without these programs 10.3 answers nothing about snapshots. None of them is run."""
    tools, sbin = test.fresh_dir("lvm"), os.path.realpath("/sbin")
    for name in LVM:
        harness.write_text(tools + "/" + name, "#!/bin/false\n")
        os.chmod(tools + "/" + name, 0o755)
    test.run(["mount", "-t", "overlay", "programs", "-o", "lowerdir=%s:%s" % (tools, sbin), sbin])


class Genuine(Side):
    is_ours = False
    gluster, mounter = ["/usr/sbin/gluster"], ["mount", "-t", "glusterfs"]

    def __init__(self, test):
        super().__init__(test)
        lend_lvm(test)
        genuine.glusterd_start(test)

    def brick_pid(self):
        return next(pid for pid, words in genuine.brick_pids()
                    if words[words.index("--brick-name") + 1] == BRICKS + "/v")

    def end(self):
        genuine.glusterd_kill()
        self.test.run(["umount", BRICKS])


class Ours(Side):
    is_ours = True

    def __init__(self, test):
        super().__init__(test)
        build = harness.build_dir()
        self.glusterd = management.Glusterd(test).start()
        self.gluster = [build + "/src/cli/gluster", "--glusterd-sock=" + self.glusterd.socket,
                        "--log-file=/dev/null"]
        os.environ["MORTAR_SBINDIR"] = build + "/src/daemon"
        self.mounter = [build + "/scripts/mount.glusterfs"]

    def look(self, line, stdout):
        if stdout.startswith("<?xml"):
            done = subprocess.run(["xmllint", "--noout", "--relaxng", SCHEMA, "-"], input=stdout,
                                  capture_output=True, text=True, check=False)
            self.test.check(done.returncode == 0, "XML of %s: %s\n%s" % (line, done.stderr[-1000:],
                                                                        stdout[:3000]))

    def brick_pid(self):
        return self.glusterd.brick_pid("v", BRICKS + "/v")

    def end(self):
        self.glusterd.stop()
        self.test.run(["umount", BRICKS])


def compare(test, said):
    with open(RECORD, encoding="utf-8") as file:
        record = {text.split("\n", 1)[0]: [] for text in said}
        for text in re.split(r"(?<=---\n)\n(?=\$|\Z)", file.read()):
            record.setdefault(text.split("\n", 1)[0], []).append(text + "\n")
    for text in said:
        command = text.split("\n", 1)[0]
        wanted = record[command].pop(0) if record[command] else "nothing\n"
        test.check(text == wanted, "%s\n%s" % (command, "".join(difflib.unified_diff(
            wanted.splitlines(True), text.splitlines(True), "wanted", "found", n=1))))
    test.equal([command for command, texts in record.items() if texts and command], [],
               "nothing else is in the record")


def story(test):
    if not shutil.which("xmllint"):
        raise harness.Failed("no xmllint: apt-get install libxml2-utils")
    for kind in (Genuine, Ours):
        if kind is Genuine and not test.args.record and test.rounds != "soak":
            continue
        with test.step("the evening with " + kind.__name__, limit=1800):
            side = kind(test)
            side.tell()
            side.end()
            if kind is Genuine and test.args.record:
                harness.write_text(RECORD, "".join(side.said))
            compare(test, side.said)


harness.main(story, __doc__, lambda parser: parser.add_argument("--record", action="store_true"))
