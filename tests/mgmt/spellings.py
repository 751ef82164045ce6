#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Every spelling of a size, duration, percentage or date, given to every place that takes one."""
import datetime
import importlib.util
import json
import os
import re
import sys

sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import cluster
import harness

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "src", "mgmt",
                      "config")
GEO = "volume geo-replication v s2::copy config "
NOON = 1772366400  # 2026-03-01T12:00:00Z
os.environ["TZ"] = "EAST-2"


def sizes(count):
    kib = count // 1024
    return [str(count), f"{count}B", f"{count} Bytes", f"{kib}K", f"{kib}k", f"{kib}KB", f"{kib}Ki",
            f"{kib}KiB", f"{kib}.0 KiB", f"{count / 2**20:.20f}M", f"{count / 2**30:.30f}GiB",
            f"{count / 2**40:.40f}t"]


def durations(seconds):
    minutes = seconds // 60
    return [f"{seconds}s", f"{seconds} seconds", f"{seconds}000ms", f"{minutes}m", f"{minutes}min",
            f"{minutes} Minutes", f"{minutes}.0MIN", f"{minutes - 1}m60s", f"0d 0h {minutes}m"]


def dates(local):
    return ["2026-03-01T12:00:00Z", "2026-03-01 12:00 UTC", "2026-03-01T13:30+01:30",
            "2026-03-01 07:00:00.25 -0500", f"2026-03-01 {local}:00", f"2026-03-01T{local}:00:00"]


PERCENTS = ["80", "80%", "80 %", "80.0%"]
WRONG = {"size": ["10X", "G", "1,5G", "1GG", "1iB"], "percent": ["%", "80%%", "most"],
         "duration": ["1M", "1year", "m", "1m1h", "1h30"],
         "date": ["2026-02-30", "2026-13-01", "01/03/2026", "2026-03-01 24:00", "2026-03-01 12"],
         "time": ["24:00", "2", "2pm", "02:60"]}
# The command, the kind, its spellings, a command that shows the value, and a pattern for that.
COMMANDS = [
    ("volume quota v limit-usage / {}", "size", sizes(3 << 29), "--xml volume quota v list",
     f"<hard_limit>{3 << 29}<"),
    ("volume top v read-perf bs {} count 1", "size", sizes(4096), None, None),
    (GEO + "bandwidth-limit {}", "size", [*sizes(1 << 20)[1:], "1024", "1MB/s"],
     GEO + "bandwidth-limit", "^1024$"),
    ("volume quota v limit-usage / 1G {}", "percent", PERCENTS, "volume quota v list", " 80%"),
    ("volume quota v default-soft-limit {}", "percent", PERCENTS,
     "volume get v default-soft-limit", r" 80(\.0)?%? "),
    ("snapshot config snap-max-soft-limit {}", "percent", PERCENTS, "snapshot config", ": 80%"),
    *((f"volume quota v {key} {{}}", "duration", ["60", *durations(60)], "volume get v " + key,
       " (60s?|60000ms|1m|1min) ") for key in ("alert-time", "soft-timeout", "hard-timeout")),
    ("volume bitrot v signing-time {}", "duration", ["180", *durations(180)],
     "volume get v expiry-time", " 180 "),
    ("volume bitrot v scrub-frequency {}", "size", ["Daily", "1d", *durations(86400)],
     "volume get v scrub-freq", " daily "),
    ("snapshot schedule idle s every {} keep 1", "duration", ["Daily", "day", *durations(86400)],
     "snapshot schedule", " 1d "),
    ("snapshot schedule idle s every 1d at {} keep 1", "time",
     ["23:30", "23:30:00", "23:30 UTC", "1:30+02:00"], "snapshot schedule", "at 23:30 UTC"),
    ("--timeout={} volume list", "duration", ["120", *durations(120)], None, None),
    ("events since {}", "duration", ["3600", *durations(3600)], None, "VOLUME_CREATED"),
    ("events since {}", "date", [*dates(12), "2026-03-01"], None, None),
    (GEO + "checkpoint {}", "date", [str(NOON), *dates(14)], GEO + "checkpoint", f"^{NOON}$"),
    (GEO + "allow-deletes {}", "date", dates(14), GEO + "allow-deletes", f"^{NOON}$"),
]
# The grammar that GlusterFS and earlier releases read in volfiles.
STORED = {"": 1, "B": 1, "%": 1, "KB": 2**10, "MB": 2**20, "GB": 2**30, "ms": 0.001, "s": 1,
          "m": 60, "min": 60}


def commands_take_every_spelling(test, server):
    for line, kind, spellings, query, pattern in COMMANDS:
        for text in spellings:
            said = server.gluster(*(word.format(text) for word in line.split()))
            shown = server.gluster(*query.split()) if query else said
            if pattern:
                test.check(re.search(pattern, shown), f"{line.format(text)}: {shown}")
        for text in WRONG[kind]:
            result = server.try_gluster(*(word.format(text) for word in line.split()))
            test.check(result.status != 0 and re.search("such as|choices are", result.text),
                       f"{line.format(text)} is refused with the valid forms: {result.text}")


def option_cases():
    """Yields the key, its spellings and their value, for each option that takes a quantity."""
    spec = importlib.util.spec_from_file_location("options", SOURCE + "/options.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    for option in module.parse(SOURCE + "/options.def"):
        if option.refused or "is_of_pool" in option.flags or option.key == "nfs.event-threads":
            continue
        if option.type in ("OPT_SIZE", "OPT_PERCENT_OR_SIZE"):
            count = max(int("".join(option.words).split("..")[0] or 0), 8192)
            yield option.key, sizes(count), count
        elif option.type == "OPT_TIME" or option.unit_ns:
            yield option.key, durations(60), 60 * 10**9 // (option.unit_ns or 10**9)
        elif option.type == "OPT_PERCENT":
            yield option.key, PERCENTS, 80


def options_take_every_spelling(test, server):
    cases = list(option_cases())
    test.check(len(cases) > 60, f"{len(cases)} options take a quantity")
    for turn in range(max(len(spellings) for _, spellings, _ in cases)):
        typed = {key: spellings[turn % len(spellings)] for key, spellings, _ in cases}
        server.gluster("volume", "set", "idle", *(word for pair in typed.items() for word in pair))
        stored = {key: float(number) * STORED[unit] for key, number, unit in re.findall(
            r"(?m)^(?!auth\.)(\S+\.\S+): ([\d.]+)(.*)$", server.gluster("volume", "info", "idle"))}
        test.equal({key: typed[key] for key, _, value in cases if stored[key] != value}, {},
                   "options that are stored with another value")
    server.gluster("volume", "set", "idle", "client-log-level", "debug")
    test.check(": DEBUG" in server.gluster("volume", "info", "idle"), "a choice in another case")
    for key, texts in (("performance.cache-size", WRONG["size"]), ("min-free-disk", ["50B", "1X"]),
                       ("heal-timeout", [*WRONG["duration"], "7.5s"]),
                       ("ping-timeout", WRONG["duration"]), ("min-free-inodes", WRONG["percent"])):
        for text in texts:
            said = server.try_gluster("volume", "set", "idle", key, text, ok=(1,)).text
            test.check("such as" in said, f"{key} {text}: {said}")


def dates_select_events(test, server):
    def since(text):
        return json.loads(server.gluster("--json", "events", "since", text))["events"]

    last = since("1d")[-1]
    test.equal(since(last["time"])[0]["time"][:19], last["time"][:19], "the first event")
    test.check(last in since(last["time"][:19]), "a date without a zone is UTC, as in the list")
    test.equal(since(str(datetime.date.today() + datetime.timedelta(2))), [], "future events")


def programs_take_every_spelling(test, server):
    def query(since, end):
        return server.run([cluster.program("ours", "glusterfind"), "query", "v", server.dir + "/f",
                           f"--since-time={since}", f"--end-time={end}"], ok=None).text

    for text in dates(14):
        test.check("is before" in query(text, NOON - 1) and "is before" in query(NOON + 1, text),
                   f"glusterfind reads {text} to the second")
    for text in WRONG["date"]:
        test.check("such as" in query(text, NOON), "glusterfind refuses " + text)
    flags = [f"--{name}-timeout="
             for name in ("entry", "attribute", "negative", "gid", "log-flush")]
    for text in durations(60) + WRONG["duration"]:
        said = server.run([cluster.program("ours", "glusterfs"), *(flag + text for flag in flags),
                           "--version"], ok=None)
        test.equal((said.status != 0, "such as" in said.text), (text in WRONG["duration"],) * 2,
                   f"a mount's timeouts of {text}: {said.text}")


def main(test):
    pool = cluster.Cluster(test, 1)
    pool.create("v", options={"storage.reserve": "0"})
    for line in (f"volume create idle s1:{pool[0].dir}/idle force", "volume quota v enable",
                 "volume bitrot v enable", "volume geo-replication v s2::copy create"):
        pool[0].gluster(*line.split())
    for case in (commands_take_every_spelling, options_take_every_spelling, dates_select_events,
                 programs_take_every_spelling):
        with test.step(case.__name__.replace("_", " "), limit=400):
            case(test, pool[0])


if __name__ == "__main__":
    harness.main(main, __doc__)
