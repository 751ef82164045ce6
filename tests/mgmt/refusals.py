#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Every option of the table, asked of a glusterd: its default is shown, good values are taken, bad ones
refused in the words that scripts know. And commands that are refused, each with a look at the disk and
its extended attributes: nothing may be different."""
import hashlib
import importlib.util
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import management
import roce

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")

# Their values are judged by what the volume, the host or the pool is like; tests/unit has them.
RULED = """
    cluster.subvols-per-directory cluster.rebal-throttle cluster.quorum-count cluster.op-version
    cluster.max-op-version cluster.enable-shared-storage cluster.max-bricks-per-process
    cluster.self-heal-daemon cluster.disperse-self-heal-daemon cluster.metadata-self-heal
    cluster.data-self-heal cluster.entry-self-heal cluster.shd-max-threads cluster.shd-wait-qlength
    disperse.shd-max-threads disperse.shd-wait-qlength disperse.quorum-count
    features.bitrot features.scrub features.scrub-freq features.scrub-throttle features.quota
    features.inode-quota server.statedump-path auth.reject features.uss locks.mandatory-locking
    transport.address-family features.snapshot-directory features.worm-file-level
    features.read-only-users
""".split()
GOOD = {"bool": "on", "int": "1", "size": "1MB", "percent": "50%", "percent-or-size": "20%",
        "time": "1", "str": "text", "path": "/tmp", "xlator": "v-client-0", "any": "any",
        "internet-address-list": "10.1.2.3,host", "client-auth-addr": "10.1.2.3",
        "priority-list": "a:1"}
ALWAYS = ("nfs.disable", "transport.address-family", "storage.fips-mode-rchecksum",   # are set
          "storage.max-hardlinks")
CLOSING = {"auth.allow": "localhost", "auth.any-user": "none", "server.allow-insecure": "off",
           "client.bind-insecure": "off"}                   # a new volume has these values
NUMBERS = ("int", "size", "time")


def table():
    spec = importlib.util.spec_from_file_location("options", ROOT + "/src/mgmt/config/options.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    names = {value: key for key, value in module.TYPES.items()}
    rows = {}
    for option in module.parse(ROOT + "/src/mgmt/config/options.def"):
        option.type = names[option.type]
        rows.setdefault(option.key, option)                 # of two translators the first one decides
    return rows.values()


# ---------------------------------------------------------------- values

def bounds(option):
    if option.type not in NUMBERS or not option.words:
        return None, None
    return [int(text) if text else None for text in option.words[0].split("..")]


def good_values(option):
    if option.refused:                                      # {{..}}: said of each brick
        return [option.fallback] if option.fallback and "{{" not in option.fallback else []
    if option.key == "cluster.sideline":                    # bricks: slow/disks.py
        return ["auto", "off"]
    if option.key == "cluster.switch":                      # not with cluster.nufa
        return ["off"]
    if option.option == "!debug":
        return ["client", "posix", "off"]
    if option.type == "str" and option.words:
        return option.words
    return [str(limit) for limit in bounds(option) if limit is not None] or [GOOD[option.type]]


def bad_values(option):
    """{value: what is said of it}"""
    name, (low, high) = option.option.lstrip("!"), bounds(option)
    if option.option == "!perf":
        return {"maybe": "Error, Validation Failed"}
    if option.type == "bool":
        return {"maybe": "option %s maybe: 'maybe' is not a valid boolean value" % name}
    if option.type == "str" and option.words:
        return {"nonsense": "option %s nonsense: 'nonsense' is not valid (possible options are %s.)"
                            % (name, ", ".join(option.words))}
    if option.type == "percent":
        return {"110%": "'110.000000' in 'option %s 110%%' is out of range [0 - 100]" % name}
    if option.type == "path":
        return {"here": "option %s here: 'here' is not an absolute path name" % name}
    if option.type not in NUMBERS:
        return {}
    said = {"x1": 'invalid time format "x1" in "option %s"' % name if option.type == "time" else
                  'invalid number format "x1" in option "%s"' % name}
    if high is not None:
        said[str(high + 1)] = "'%d' in 'option %s %d' is out of range [%d - %d]" % (
            high + 1, name, high + 1, low, high)
    elif low is not None and option.type != "size":
        said[str(low - 1)] = "'%d' in 'option %s %d' is smaller than minimum value '%d'" % (
            low - 1, name, low - 1, low)
    return said


def volume_of(option):
    return "all" if "is_of_pool" in option.flags else "w"


def try_good(test, glusterd, options):
    """One value of each option at a time: the first of all, then the second of those that have two."""
    for volume in "w", "all":
        rows = [(option.key, good_values(option)) for option in options if volume_of(option) == volume]
        for number in range(max(len(values) for _, values in rows)):
            pairs = [[key, values[number]] for key, values in rows if number < len(values)]
            said = glusterd.ask_any("volume-set", volume=volume, pairs=pairs)
            test.check(said["ret"] == 0, "%d values are taken: %s" % (len(pairs), said.get("message")))
        glusterd.ask("volume-reset", volume=volume, force=True)


def try_bad(test, glusterd, option):
    values = bad_values(option)
    if option.refused and option.type == "bool":
        value = "off" if option.fallback in ("on", "yes", "enable", "true") else "on"
        values[value] = "%s cannot be %s: %s" % (option.key, value, option.refused)
    for value, expected in values.items():
        said = glusterd.ask_any("volume-set", volume=volume_of(option), pairs=[[option.key, value]])
        test.equal((said["ret"], said.get("message")), (-1, expected), option.key + " " + value)


def defaults(test, gluster, options):
    """As `volume get` prints them."""
    rows = [line.split(None, 1) for line in gluster("volume get w all").splitlines()[2:]]
    shown = {}
    for row in rows:
        shown.setdefault(row[0], row[1].strip() if len(row) > 1 else "")
    for option in options:
        expected = "(null)" if option.fallback is None else option.fallback
        expected = CLOSING.get(option.key, expected)
        if "is_listed" in option.flags and option.key not in ALWAYS:
            test.check(shown.get(option.key) in (expected, (expected + " (DEFAULT)").strip()),
                       "%s: default %s, shown %s" % (option.key, expected, shown.get(option.key)))


# ---------------------------------------------------------------- no trace

REFUSED = """
    volume create v HOST:NEW force
    volume create x HOST:USED force
    volume create x HOST:USED/below force
    volume create x 10.99.0.9:NEW force
    volume create x HOST:NEW HOST:USED force
    volume create x replica 2 HOST:NEW HOST:NEW-too
    volume create x transport rdma HOST:NEW force
    volume create x HOST:NEW/a/b/c
    volume create x HOST:FILE/below force
    volume start v
    volume start nosuch
    volume start broken
    volume stop w
    volume stop nosuch
    volume delete v
    volume delete nosuch
    volume add-brick v replica 3 HOST:NEW force
    volume add-brick v HOST:USED force
    volume remove-brick v HOST:USED force
    volume remove-brick v HOST:NEW force
    volume replace-brick v HOST:USED HOST:NEW commit force
    volume replace-brick v HOST:NEW HOST:NEW-too commit force
    volume reset-brick v HOST:NEW start
    volume set v features.cloudsync on
    volume set v nosuch.key 1
    volume set v performance.cache-size 64MB features.cloudsync on
    volume set v performance.cache-size lots
    volume set all auth.allow *
    volume set nosuch auth.allow *
    volume set v group nosuch
    volume set v transport.address-family inet6
    volume set w transport.address-family inet6
    volume reset v nosuch.key
    volume reset nosuch
    volume profile v stop
    volume top w open
    volume barrier w enable
    volume statedump w
    volume log w rotate
    volume clear-locks w / kind all inode
    volume heal v
    volume heal v info
    volume rebalance v start
    volume quota v limit-usage / 1GB
    volume bitrot v disable
    volume sync 10.99.0.9
    snapshot create s v
    peer probe 10.99.0.9
    peer detach 10.99.0.9
"""


def content(path):
    if os.path.islink(path):
        return os.readlink(path)
    if not os.path.isfile(path):
        return ""
    with open(path, "rb") as data:
        return hashlib.sha256(data.read()).hexdigest()


def state_of(folders):
    """Names, modes, contents and extended attributes; without what a brick writes while it lives."""
    found = {}
    for folder in folders:
        for place, names, files in os.walk(folder):
            names[:] = [name for name in names if name not in ("mortar",) or "work" in place]
            if place.endswith("/mortar/events"):    # health findings are recorded at any time
                continue
            for path in [place] + [place + "/" + name for name in files + names]:
                if os.path.basename(path) == "health_check" or not os.path.lexists(path):
                    continue
                labels = [(name, os.getxattr(path, name, follow_symlinks=False))
                          for name in os.listxattr(path, follow_symlinks=False)]
                found[path] = os.lstat(path).st_mode, content(path), sorted(labels)
    return found


def no_trace(test, gluster, glusterd, home):
    words = {"HOST": harness.ADDRESS, "NEW": home + "/new", "USED": home + "/v", "FILE": home + "/file"}
    with open(home + "/file", "w", encoding="ascii") as out:
        out.write("a file")
    gluster("volume create broken %s:%s/broken force" % (harness.ADDRESS, home))
    os.setxattr(home + "/broken", "trusted.glusterfs.volume-id", b"0123456789abcdef")
    folders = [home, glusterd.options["working-directory"]]
    before = state_of(folders)
    for line in REFUSED.strip().splitlines():
        line = line.strip()
        if "transport rdma" in line and not roce.absence():
            continue
        typed = line
        for word, meaning in words.items():
            typed = typed.replace(word, meaning)
        gluster(typed, None)
        after = state_of(folders)
        differs = [path for path in {**before, **after} if before.get(path) != after.get(path)]
        test.equal(differs, [], line)
        before = after


# ---------------------------------------------------------------- the story

def story(test):
    glusterd, home = management.Glusterd(test).start(), test.fresh_dir("home")

    def gluster(line, status=0):
        """Its output. status None: anything but success."""
        done = test.run(glusterd.cli + line.split(), limit=200, ok=None)
        if (done.status == 0) != (status == 0):
            test.fail("%s: status %d: %s" % (line, done.status, done.text))
        return done.text

    with test.step("two volumes", limit=200):
        for name in "v", "w":
            gluster("volume create %s %s:%s/%s force" % (name, harness.ADDRESS, home, name))
        gluster("volume start v")
    options = [option for option in table() if option.key not in RULED]
    with test.step("defaults", limit=200):
        defaults(test, gluster, options)
    with test.step("values", limit=900):
        try_good(test, glusterd, options)
        for option in options:
            try_bad(test, glusterd, option)
    with test.step("no trace", limit=900):
        no_trace(test, gluster, glusterd, home)


harness.main(story, __doc__)
