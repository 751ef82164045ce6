#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""What gluster says, where, and with which status, when a line is wrong, glusterd refuses or is not
there, or the user says no. Lines are those of 10.3."""
import itertools
import os
import re
import time

import program

FOLDER = os.path.join(os.path.dirname(os.path.abspath(__file__)), "samples")
GENERAL = """ Usage: gluster [options] <help> <peer> <pool> <volume>
 Options:
 --help  Shows the help information
 --version  Shows the version
 --print-logdir  Shows the log directory
 --print-statedumpdir Shows the state dump directory

"""
WRONG = "rong brick type: %s, use <HOSTNAME>:<export-dir-abs-path>\n"
LOOPBACK = ("Please provide a valid hostname/ip other than localhost, 127.0.0.1 or loopback address "
            "(0.0.0.0 to 0.255.255.255).\n")
ARBITER = ("For arbiter configuration, replica count must be 2 and arbiter count must be 1. The 3rd "
           "brick of the replica will be the arbiter\n")
THIN_ARBITER = ("For thin-arbiter configuration, replica count must be 2 and thin-arbiter count must "
                "be 1. The 3rd brick of the replica will be the thin-arbiter brick\n")
NO_STATUS = "%s is not a valid status option\n"

# Lines that end with the usage, and what stderr says before it.
USAGES = [
    ("volume create", ""), ("volume create a", ""), ("volume create a b", "W" + WRONG % "b"),
    ("volume create a h:/b replica", "W" + WRONG % "replica"), ("volume create -a h:/b", ""),
    ("volume create all h:/b", '"all" cannot be the name of a volume.\n'),
    ("volume create a/b h:/b", ""),
    ("volume create a.b h:/b", 'Volume name should not contain "." character.\nVolume names can '
                               "onlycontain alphanumeric, '-' and '_' characters.\n"),
    ("volume create %s h:/b" % ("a" * 257), "Volume name exceeds 256 characters.\n"),
    ("volume create a replica 1 h:/b", "replica count should be greater than 1\n"),
    ("volume create a localhost:/b", LOOPBACK), ("volume create a 0.1.2.3:/b", LOOPBACK),
    ("volume create a h:/b h:/b/", "Found duplicate exports h:/b\n"),
    ("volume create a h:b", "W" + WRONG % "h:b"), ("volume create a transport foo h:/b", ""),
    ("volume create a transport tcp transport tcp h:/b",
     "'transport' option given more than one time\n"),
    ("volume create a transport tcp", ""), ("volume create a force", "No bricks specified\n"),
    ("volume create a replica 3 force", "No bricks specified\n"),
    ("volume create a replica 3 replica 3 h:/b", "replica option given twice\n"),
    ("volume create a replica 3 arbiter 2 h:/b", ARBITER),
    ("volume create a replica 4 arbiter 1 h:/b", ARBITER),
    ("volume create a replica 3 thin-arbiter 1 h:/b", THIN_ARBITER),
    ("volume create a arbiter 1 h:/b", "arbiter option must be preceded by replica option.\n"),
    ("volume create a thin-arbiter 1 h:/b",
     "thin-arbiter option must be preceded by replica option.\n"),
    ("volume create a disperse 2 h:/b", "disperse count must be greater than 2\n"),
    ("volume create a disperse 3 disperse 3 h:/b", "disperse option given twice\n"),
    ("volume create a disperse-data 1 h:/b", "disperse-data must be greater than 1\n"),
    ("volume create a redundancy 0 h:/b", "redundancy must be greater than 0\n"),
    ("volume create a disperse 3 replica 3 h:/b", "replicated-dispersed volume is not supported\n"),
    ("volume create a replica 3 disperse 3 h:/b", "replicated-dispersed volume is not supported\n"),
    ("volume create a disperse 3 h:/b h:/c",
     "number of bricks is not a multiple of disperse count\n"),
    ("volume create a disperse h:/a", "number of bricks must be greater than 2\n"),
    ("volume create a disperse 4 disperse-data 2 redundancy 1 h:/1 h:/2 h:/3 h:/4",
     "Disperse count(4) should be equal to sum of disperse-data count(2) and redundancy count(1)\n"),
    ("volume create a disperse 6 redundancy 3 h:/1 h:/2 h:/3 h:/4 h:/5 h:/6",
     "redundancy must be greater than or equal to 1 and less than 3 for a disperse 6 volume\n"),
    ("volume create a disperse-data 3 h:/1 h:/2 h:/3 h:/4 h:/5 h:/6",
     "Please provide redundancy count along with disperse-data count\n"),
    ("peer status foo", ""), ("pool list foo", ""), ("peer probe", ""), ("peer detach", ""),
    ("volume info a b", ""), ("volume start", ""), ("volume start a x", ""),
    ("volume start a force x", ""), ("volume stop a x", ""), ("volume delete", ""),
    ("volume delete a x", ""), ("volume get", ""), ("volume get a", ""), ("volume get a b c", ""),
    ("volume reset", ""), ("volume reset a foo bar", ""), ("volume set", ""), ("volume set a", ""),
    ("volume set a b", ""), ("volume set a b c d", ""), ("volume set a group", ""),
    ("volume status all nfs", NO_STATUS % "nfs"), ("volume status a shd foo", NO_STATUS % "foo"),
    ("volume status a nfs detail", "Detail/FD/Tasks status not available for NFS Servers\n"),
    ("volume status a shd detail",
     "Detail/FD/Clients/Tasks status not available for Self-heal Daemons\n"),
    ("volume status a h:/b tasks", "Tasks status not available for bricks\n"),
    ("volume log a", ""), ("volume barrier a", ""), ("volume sync", ""), ("volume profile a", ""),
    ("volume profile a foo", ""), ("volume top a", ""), ("volume top a foo", ""),
    ("volume top a open list-cnt 101", "list-cnt should be between 0 to 100\n"),
    ("volume top a read-perf bs 0 count 1", "block size should be an integer greater than zero\n"),
    ("volume top a read-perf bs 1", "Need to give both 'bs' and 'count'\n"),
    ("volume add-brick a", ""), ("volume add-brick a foo", "W" + WRONG % "foo"),
    ("volume remove-brick a", ""), ("volume remove-brick a h:/b", ""),
    ("volume remove-brick a h:/b h:/b start", "Duplicate bricks found h:/b\n"),
    ("volume remove-brick a foo start", "w" + WRONG % "foo"),
    ("volume replace-brick a", ""), ("volume replace-brick a h:/b h:/c", ""),
    ("volume replace-brick a h:/b h:/c commit", ""),
    ("volume replace-brick a b c commit force", "w" + WRONG % "b"),
    ("volume reset-brick a", ""),
    ("volume reset-brick a h:/b localhost:/b commit force",
     "Please provide a valid hostname/ip other than localhost, 127.0.0.1 or loopback address (0.0.0.0 to "
     "0.255.255.255).\n"),
    ("volume rebalance a", ""), ("volume rebalance a foo", ""),
    ("volume heal", ""), ("volume heal a foo", ""), ("volume quota a", ""),
    ("volume quota a limit-usage d 1GB", "Please enter absolute path\n"),
    ("volume quota a limit-usage /d 0",
     "Please enter an integer value in the range of (1 - 9223372036854775807)\n"),
    ("volume quota a limit-objects /d x",
     "Please enter an integer value in the range 1 - 9223372036854775807\n"),
    ("volume quota a limit-usage /d 1GB 101%",
     "Please enter a correct value in the range of 0 to 100\n"),
    ("volume clear-locks a", ""), ("get-state foo", "glusterd is the only supported daemon.\n"),
    ("system:: uuid get x", ""), ("system:: getspec", ""),
]

# Line, status, stdout, stderr; questions are answered yes.
LINES = [
    ("--foo", 255, "unrecognized option --foo\n\n" + GENERAL, ""),
    ("--he", 255, "unrecognized option --he\n\n" + GENERAL, ""),
    ("--mode=foo help", 255, "unrecognized option --mode=foo\n\n" + GENERAL, ""),
    ("--xml=foo volume list", 255, "unrecognized option --xml=foo\n\n" + GENERAL, ""),
    ("--log-level=foo help", 255, "unrecognized option --log-level=foo\n\n" + GENERAL, ""),
    ("--timeout=x volume list", 254, "", "timeout value should be a positive integer\n"
     "Hint: it takes a duration such as 90s, 30min, 1h30m or 7d.\n"),
    ("volume list --timeout=0", 254, "", "timeout value should be a positive integer\n"
     "Hint: it takes a duration such as 90s, 30min, 1h30m or 7d.\n"),
    ("foo", 1, "unrecognized word: foo (position 0)\n\n" + GENERAL, ""),
    ("-x", 1, "unrecognized word: -x (position 0)\n\n" + GENERAL, ""),
    ("volume foo", 1, "unrecognized word: foo (position 1)\n\n" + GENERAL, ""),
    ("volume st", 1, "unrecognized word: st (position 1)\n\n" + GENERAL, ""),
    ("volume -- --foo", 1, "unrecognized word: --foo (position 1)\n\n" + GENERAL, ""),
    ("v", 1, "unrecognized command\n\n" + GENERAL, ""),
    ("system:: uuid", 1, "unrecognized command\n\n" + GENERAL, ""),
    ("--print-logdir", 0, "/var/log/glusterfs\n", ""),
    ("volume --print-statedumpdir", 0, "/var/run/gluster\n", ""),
    ("volume set a group no/such", 1, "",
     "Unable to open file '/var/lib/glusterd/groups/no/such'. Error: Invalid argument\n"),
]

# Line, glusterd's answer, status, stdout, stderr.
REFUSED = {"ret": -1, "errno": 30800, "message": "M"}
ANSWERS = [
    ("volume create a h:/b", REFUSED, 1, "", "volume create: a: failed: M\n"),
    ("volume create a h:/b", {"ret": -1}, 1, "", "volume create: a: failed\n"),
    ("volume create a h:/b", {"ret": 0}, 0,
     "volume create: a: success: please start the volume to access data\n", ""),
    ("volume create a h_$:/b", REFUSED, 1, "",
     "internet address 'h_$' does not conform to standards\nvolume create: a: failed: M\n"),
    ("volume start a", REFUSED, 1, "", "volume start: a: failed: M\n"),
    ("vol sta a", {"ret": 0}, 1, "unrecognized word: sta (position 1)\n\n" + GENERAL, ""),
    ("vol star a", {"ret": 0}, 0, "volume start: a: success\n", ""),
    ("volume stop a", {"ret": 0}, 0, "volume stop: a: success\n", ""),
    ("volume delete a", {"ret": 0}, 0, "volume delete: a: success\n", ""),
    ("volume set a b c", {"ret": 0}, 0, "volume set: success\n", ""),
    ("volume set a b c", {"ret": 0, "message": "M"}, 0, "volume set: success\nM\n", ""),
    ("volume set a b c", REFUSED, 1, "", "volume set: failed: M\n"),
    ("volume reset a", {"ret": 0, "message": "reset volume successful"}, 0,
     "volume reset: success: reset volume successful\n", ""),
    ("volume get a user.x", {"ret": -2}, 2, "", "volume get option: failed\n"),
    ("volume info", {"ret": 0, "volumes": []}, 0, "", "No volumes present\n"),
    ("volume info a", REFUSED, 1, "", "M\n"),
    ("volume status", {"ret": 0, "volumes": []}, 0, "", "No volumes present\n"),
    ("volume status a", REFUSED, 1, "", "M\n"),
    ("volume list extra", {"ret": 0, "volumes": []}, 0, "", "No volumes present in cluster\n"),
    ("volume list", {"ret": 0, "volumes": ["B", "a"]}, 0, "B\na\n", ""),
    ("volume add-brick a h:/b", {"ret": 0}, 0, "volume add-brick: success\n", ""),
    ("volume remove-brick a h:/b force", {"ret": 0}, 0,
     "volume remove-brick commit force: success\n", ""),
    ("volume remove-brick a h:/b start", REFUSED, 1, "", "volume remove-brick start: failed: M\n"),
    ("volume replace-brick a h:/b h:/c commit force", {"ret": 0}, 0,
     "volume replace-brick: success: replace-brick commit force operation successful\n", ""),
    ("volume reset-brick a h:/b start", {"ret": 0}, 0,
     "volume reset-brick: success: reset-brick start operation successful\n", ""),
    ("volume log a rotate", {"ret": 0}, 0, "volume log-rotate: success\n", ""),
    ("volume statedump a", REFUSED, 1, "", "volume statedump: failed: M\n"),
    ("volume barrier a enable", {"ret": 0}, 0, "volume barrier: command successful\n", ""),
    ("volume barrier a enable", REFUSED, 1, "", "volume barrier: command unsuccessful : M\n"),
    ("volume clear-locks a / kind all inode", {"ret": 0, "summary": "No locks cleared."}, 0,
     "Volume clear-locks successful\nNo locks cleared.\n", ""),
    ("volume clear-locks a / kind all inode", REFUSED, 1, "",
     "Volume clear-locks unsuccessful\nM\n"),
    ("volume profile a start", {"ret": 0}, 0,
     "Starting volume profile on a has been successful \n", ""),
    ("volume top a open", REFUSED, 1, "", "M\nvolume top unsuccessful\n"),
    ("volume sync h", REFUSED, 1, "", "volume sync: failed: M\n"),
    ("peer status", {"ret": 0, "peers": []}, 0, "Number of Peers: 0\n", ""),
    ("peer probe h", {"ret": 0}, 0, "peer probe: success\n", ""),
    ("peer probe h", {"ret": 0, "note": "N"}, 0, "peer probe: N\n", ""),
    ("peer detach h", {"ret": -255, "message": "M"}, 255, "", "peer detach: failed: M\n"),
    ("volume heal a", REFUSED, 1, "", "Launching heal operation to perform index self heal on volume "
                                      "a has been unsuccessful:\nM\n"),
    ("volume rebalance a start", REFUSED, 1, "", "volume rebalance: a: failed: M\n"),
    ("volume quota a enable", REFUSED, 1, "", "quota command failed : M\n"),
    ("volume bitrot a enable", REFUSED, 1, "", "Bitrot command failed : M\n"),
    ("snapshot create s a", REFUSED, 1, "Snapshot command failed\n", "snapshot create: failed: M\n"),
    ("volume geo-replication status", REFUSED, 1, "geo-replication command failed\n", "M\n"),
    ("system:: getwd", {"ret": 0, "directory": "/var/lib/glusterd"}, 0, "/var/lib/glusterd\n", ""),
    ("system:: uuid get", {"ret": 0, "uuid": "U"}, 0, "UUID: U\n", ""),
    ("system:: portmap brick2port /b", {"ret": 0, "port": 49152}, 0, "49152\n", ""),
    ("system:: getspec a", {"ret": -1}, 1, "", ""),
]

# What this version does not have, with --xml. The last ones never ask glusterd.
ABSENT = [
    ("snapshot config auto-delete enable", 0), ("snapshot create s a", 0), ("volume quota a enable", 0),
    ("volume inode-quota a enable", 0), ("volume bitrot a enable", 1), ("volume heal a", 1),
    ("volume geo-replication status", 1),
    ("nfs-ganesha enable", 1), ("system:: copy file", 1), ("system:: mount a b", 1),
]

ASKED = "Deleting volume will erase all information about the volume. Do you want to continue? (y/n) "
INVALID = "Invalid input, please enter y/n\n"
DELETED = "volume delete: a: success\n"
QUESTIONS = [("y\n", DELETED), ("YES\n", DELETED), ("yesterday\n", DELETED), ("n\n", ""), ("no\n", ""),
             ("\n", INVALID), ("yo\n", INVALID), ("", "gluster cli read error\n" + INVALID)]


def fixed_words(pattern):
    return list(itertools.takewhile(lambda word: word[0] not in "<[{(", pattern.split()))


def usage_of(line):
    """The patterns of the command, from what 10.3's help lists."""
    text = ""
    for name in ("volume", "peer", "quota", "global", "system"):
        with open(os.path.join(FOLDER, name + "-help.txt"), encoding="utf-8") as file:
            text += file.read()
    patterns = re.findall(r"^((?:volume|peer|pool|get-state|system::) .*?) -$", text, re.M | re.S)
    return "\nUsage:\n%s\n\n" % "\n".join(
        one for one in patterns
        if fixed_words(one) == line.split()[:len(fixed_words(one))])


def shell(test):
    """Lines from a pipe: the first that fails ends them."""
    welcome = "Welcome to gluster prompt, type 'help' to see the available commands.\n"
    test.glusterd.reply = {"ret": 0, "volumes": ["a"]}
    test.equal(test.run([], "volume list\n\n  \nvolume list\n"), ("a\na\n", welcome, 0), "a pipe")
    test.equal(test.run([], "volume list\nquit\nvolume list\n"), ("a\n", welcome, 0), "quit")
    found = test.run([], "volume list\nvolume info a b\nvolume list\n")
    test.equal((found[0], found[2]), ("a\n", 1), "a pipe with a wrong line")
    found = test.run(["--timeout=1"], "volume list\n", socket=test.folder + "/nobody")
    test.equal(found[0::2], ("Connection failed. Please check if gluster daemon is operational.\n",
                             110), "a pipe without glusterd")


def absences(test):
    test.glusterd.reply = {"ret": -1, "errno": 30800, "message": "M", "absent": True}
    for line, status in ABSENT:
        stdout, stderr, found = test.run(["--mode=script", "--xml"] + line.split())
        test.equal((stderr, found), ("", status), line + " as XML")
        test.valid(stdout, line)
        test.equal("<opRet>-1</opRet>" in stdout and "<opErrstr>" in stdout, True, line + " says so")


def story(test):
    test.glusterd.reply = {"ret": -1, "message": "this line should not have come so far"}
    for line, before in USAGES:
        test.equal(test.run(["--mode=script"] + line.split()), ("", before + usage_of(line), 1), line)
    for line, status, stdout, stderr in LINES:
        test.equal(test.run(["--mode=script"] + line.split()), (stdout, stderr, status), line)
    for line, reply, status, stdout, stderr in ANSWERS:
        test.glusterd.reply = reply
        test.equal(test.run(["--mode=script"] + line.split()), (stdout, stderr, status), line)
    test.glusterd.reply = {"ret": 0}
    for stdin, stdout in QUESTIONS:
        test.equal(test.run(["volume", "delete", "a"], stdin), (ASKED + stdout, "", 0),
                   "an answer %r" % stdin)
    test.equal(test.run(["volume", "list"], socket=test.folder + "/nobody"),
               ("Connection failed. Please check if gluster daemon is operational.\n", "", 1),
               "no glusterd")
    absences(test)
    shell(test)
    test.glusterd.is_silent = True
    began = time.monotonic()
    test.equal(test.run(["--timeout=2", "volume", "list"]), ("Error : Request timed out\n", "", 255),
               "a glusterd that is silent")
    test.equal(time.monotonic() - began >= 2, True, "that was waited for")


program.main(story)
