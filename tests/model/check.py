#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Verifies replica.pml with spin, or the model of OTHER_MODELS that the settings name.

    tests/model/check.py              the old rules fail, and the present ones hold
    tests/model/check.py --soak       also larger searches, and each rule switched off alone
    tests/model/check.py WORD...      one search, such as GROWN=1 CONFIRM=0, with a failure's steps

The first form is not repeated once it has passed with the same files of this folder.
"""
import glob
import os
import re
import shutil
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(1, os.path.join(HERE, "..", "style"))
import passed

LOST, FENCED, SPLIT, UNCOVERED = "synced|intact", "refused", "sources", "record"
OTHER_MODELS = {"SETATTR": "early_setattr.pml", "NAMES": "changed_names.pml",
                "SUMS": "sums.pml", "FRAGMENT_SUMS": "fragment_sums.pml"}

# (what the search shows, its settings, the assertion that must fail or None)
CHECK = [
    ("old rules: empty bricks outvote the full one", "OLD_RULES GROWN=1 WRITES=1", LOST),
    ("one replica becomes three", "GROWN=1 OLD_CLIENT=1 WRITES=1", None),
    ("a lock changes hands", "LOCKS=1 WRITES=1", None),
    ("a brick loses power, and its changed ranges", "POWER_LOSSES=1 WRITES=1 RANGES=1", None),
    ("region maps outlast power cuts", "POWER_LOSSES=2 WRITES=1 FAULTS=1 RANGES=1 REGIONS=1", None),
    ("a brick is replaced or restored", "REPLACEMENTS=1 WRITES=1", None),
    ("bursts take turns", "SUSPENSIONS=2 POWER_LOSSES=1 WRITES=1 FAULTS=1", None),
    ("a brick is sidelined, and another fails", "SIDELINE=1 LOCKS=1 WRITES=1 FAULTS=0", None),
    ("a chmod with its lock races with a chown", "SETATTR", None),
    ("replicas record changed names", "NAMES", None),
    ("a dispersed set records changed names", "NAMES DISPERSED=1", None),
    ("checksums outlast a power cut and a bad disk", "SUMS", None),
    ("the same with an arbiter", "SUMS COPIES=2", None),
    ("the same in a dispersed set", "FRAGMENT_SUMS", None),
    ("late checksums outlast a kill, and leases see them", "SUMS LATE=1 WRITES=1", None),
]
SOAK = [
    ("old rules: a client writes after losing its lock", "OLD_RULES LOCKS=1 WRITES=1", FENCED),
    ("old rules: heal undoes another client's fsync", "OLD_RULES POWER_LOSSES=1 WRITES=1", LOST),
]
LARGE = [
    "SUMS WRITES=1 FAULTS=2",
    "SUMS DAMAGE=0 FAULTS=2",
    "SUMS LATE=1",
    "SUMS LATE=1 COPIES=2",
    "SUMS COPIES=2 FAULTS=2",
    "FRAGMENT_SUMS K=2 N=3",
    "SIDELINE=1 WRITES=1 FAULTS=1 LOCKS=1 POWER_LOSSES=1",
    "NAMES EVENTS=5",
    "NAMES EVENTS=5 DISPERSED=1",
    "SUSPENSIONS=1 WRITES=2",
    "SUSPENSIONS=2 WRITES=1 FAULTS=1 POWER_LOSSES=3",
    "SUSPENSIONS=2 WRITES=1 LOCKS=1",
    "SUSPENSIONS=2 WRITES=1 FAULTS=1 REPLACEMENTS=1",
    "WRITES=2 FAULTS=3 POWER_LOSSES=1",
    "WRITES=1 POWER_LOSSES=3",
    "WRITES=2 REPLACEMENTS=2",
    "WRITES=2 POWER_LOSSES=1 RANGES=1",
    "WRITES=2 FAULTS=1 POWER_LOSSES=2 RANGES=1 REGIONS=1",
    "WRITES=1 POWER_LOSSES=3 RANGES=1 REGIONS=1",
    "WRITES=2 FAULTS=1 REPLACEMENTS=1 RANGES=1 REGIONS=1",
    "WRITES=2 GROWN=1",
    "WRITES=1 GROWN=1 LOCKS=1",
    "WRITES=1 FAULTS=1 GROWN=1 POWER_LOSSES=1 REPLACEMENTS=1",
    "WRITES=1 FAULTS=1 LOCKS=1 POWER_LOSSES=1 REPLACEMENTS=1",
]
# For each rule, a search that passes with all rules, and what fails without this one.
NEEDED = {
    "NO_VOTE": ("REPLACEMENTS=1 WRITES=1", LOST),
    "DISTRUST": ("REPLACEMENTS=1 WRITES=1", LOST),
    "CONFIRM": ("GROWN=1 WRITES=1", LOST),
    "ONE_AT_A_TIME": ("GROWN=1 WRITES=1", LOST),
    "AUDIT_BLAME": ("REPLACEMENTS=1 WRITES=1", LOST),
    "AUDIT_DIRTY": ("GROWN=1 LOCKS=1 WRITES=1", FENCED),
    "LAST_COPY": ("REPLACEMENTS=1 WRITES=2", SPLIT + "|" + LOST),
    "EPOCH": ("GROWN=1 OLD_CLIENT=1 WRITES=1", LOST),
    "FENCE_SET": ("LOCKS=1 WRITES=1", FENCED),
    "LOCK_QUORUM": ("GROWN=1 LOCKS=1 WRITES=1", FENCED),
    "LOCK_MAJORITY": ("GROWN=1 LOCKS=1 WRITES=1", FENCED),
    "LOCK_BURST": ("LOCKS=1 WRITES=1", FENCED),
    "FSYNC_BURST": ("POWER_LOSSES=1 WRITES=1", LOST),
    "SAME_CONNECTION": ("POWER_LOSSES=1 WRITES=1", LOST),
    "RANGES_OLD_COPY": ("REPLACEMENTS=1 WRITES=2 FAULTS=1 RANGES=1", UNCOVERED),
    "RANGES_FINISHED": ("POWER_LOSSES=1 WRITES=1 RANGES=1", UNCOVERED),
    "RANGES_HEAD": ("POWER_LOSSES=1 WRITES=1 RANGES=1", UNCOVERED),
    "RANGES_CUT": ("POWER_LOSSES=1 WRITES=1 RANGES=1", UNCOVERED),
    "REGIONS_FIRST": ("POWER_LOSSES=2 WRITES=1 FAULTS=1 RANGES=1 REGIONS=1", UNCOVERED),
    "REGIONS_EPOCH": ("POWER_LOSSES=1 WRITES=1 RANGES=1 REGIONS=1 OTHER_SERVERS=1", UNCOVERED),
    "RESUME_PINNED": ("SUSPENSIONS=2 WRITES=1 FAULTS=1 POWER_LOSSES=3", LOST),
    "RESUME_READS": ("SUSPENSIONS=1 WRITES=1 FAULTS=3", SPLIT),
    "LIFT_ON_LOSS": ("SIDELINE=1 LOCKS=1 WRITES=1 FAULTS=0", "pages"),
    "LIFT_ON_NEED": ("SIDELINE=1 WRITES=1", "pages"),
    "SIDELINE_LOCKS": ("SIDELINE=1 LOCKS=1 WRITES=1 FAULTS=0", "has_locked"),
    "UNDO": ("SETATTR", "has_mode"),
    "DOUBT": ("SETATTR", FENCED),
    "FROM_CLEAN": ("NAMES", "is_due"),
    "EVERY_BRICK": ("NAMES", "is_due"),
    "VOUCHED": ("NAMES", "is_due"),
    "NO_ROOM": ("NAMES", "is_due"),
    "SEALED": ("NAMES", "is_due"),
    "SAME_VERSION": ("NAMES DISPERSED=1", "is_due|burst"),
    "TABLE_FIRST": ("SUMS", "is_right"),
    "SHOWS_LATE": ("SUMS LATE=1 WRITES=1", "is_right"),
    "KEEP_MARKS": ("SUMS", "is_right"),
    "CHECK_REST": ("SUMS", "is_right"),
    "SUM_OR_FAIL": ("SUMS", "is_readable|is_right"),
    "PAIR_FIRST": ("SUMS", "is_right"),
    "ONLY_CURRENT": ("SUMS", "is_right"),
    "READS_SETTLE": ("SUMS STABLE=0", "is_right"),
    "NO_DEMOTION": ("SUMS", "is_right"),
    "WITNESSES": ("SUMS DAMAGE=13 READS_SETTLE=0 NO_DEMOTION=0 STABLE=0", "is_right"),
    "LAST_RESORT": ("SUMS COPIES=2", "is_readable"),
    "ONLY_IN_DOUBT": ("SUMS COPIES=2", "is_right"),
    "UNDO_SUMS": ("FRAGMENT_SUMS", "is_right"),
    "AGREEMENT_FIRST": ("FRAGMENT_SUMS", "is_right"),
    "ANY_K": ("FRAGMENT_SUMS", "is_readable"),
    "RANK": ("POWER_LOSSES=1 WRITES=1", LOST),
    "ADOPT": ("POWER_LOSSES=1 WRITES=1", LOST),
    "ADOPT_BLAME": ("POWER_LOSSES=1 WRITES=1 FAULTS=3", LOST),
    "FILLED_FIRST": ("GROWN=1 WRITES=2", LOST),
    "ONE_SURVIVOR": ("POWER_LOSSES=2 WRITES=1", LOST),
    "HEAL_DEMOTES": ("GROWN=1 POWER_LOSSES=1 REPLACEMENTS=1 WRITES=1 FAULTS=1", LOST),
}


def search(settings, level):
    """Returns the assertion that fails or None, the number of states, and the failure's steps."""
    defines = ["-D" + word for word in settings.split()]
    with tempfile.TemporaryDirectory(dir=os.environ.get("MORTAR_TEST_DIR", "/var/tmp")) as work:
        def run(*argv):
            return subprocess.run(argv, cwd=work, text=True, check=True,
                                  stdout=subprocess.PIPE).stdout

        model = next((OTHER_MODELS[word] for word in settings.split() if word in OTHER_MODELS),
                     "replica.pml")
        for name in (model, "rules.pml", "ranges.pml"):
            shutil.copy(os.path.join(HERE, name), work)
        run("spin", *defines, "-a", model)
        run("cc", level, "-w", "-DSAFETY", "-DNOREDUCE", "-DNOFAIR", "-DMEMLIM=8000", "-o", "pan",
            "pan.c")
        report = run("./pan", "-E", "-m100000", "-w22")
        states = int(float(re.search(r"(\S+) states, stored", report)[1]))
        if failure := re.search(r"assertion violated (.*) \(at depth", report):
            trail = run("spin", *defines, "-T", "-t", model)
            return failure[1], states, re.findall(r"(?m)^[A-Z][a-z]+ (?:on|of|\d).*", trail)
        if "errors: 0" not in report or re.search("too small|not completed", report, re.I):
            sys.exit("the search is incomplete:\n" + report)
        return None, states, []


def verify(title, settings, expected):
    # Optimizing takes longer than a small search.
    failure, states, steps = search(settings, "-O1" if settings in LARGE else "-O0")
    is_right = bool(failure and re.search(expected, failure)) if expected else not failure
    print(f"{'ok' if is_right else 'FAILED'}: {title}: {failure or 'holds'} ({states} states)")
    if not is_right:
        print("\n".join([f"    {settings}"] + steps))
    sys.stdout.flush()
    return is_right


def verify_all(searches, is_cached):
    if not is_cached:
        return [verify(*one) for one in searches]
    cache = passed.Passed("model", programs=["spin"])
    key = cache.key([__file__, *sorted(glob.glob(HERE + "/*.pml"))])
    if key in cache:
        print("the model has not changed since these searches passed")
        return [True] * len(searches)
    results = [verify(*one) for one in searches]
    if all(results):
        cache.add([key])
    return results


def main():
    words = [word for word in sys.argv[1:] if word != "--soak"]
    searches = [("search", " ".join(words), None)] if words else list(CHECK)
    if "--soak" in sys.argv:
        searches += SOAK
        searches += [("without " + rule, f"{settings} {rule}=0", expected)
                     for rule, (settings, expected) in NEEDED.items()]
        controls = [settings for settings, _ in NEEDED.values()]
        searches += [(settings, settings, None) for settings in dict.fromkeys(controls + LARGE)]
    results = verify_all(searches, is_cached=not sys.argv[1:])
    print(f"{sum(results)} passed, {results.count(False)} failed")
    return not all(results)


if __name__ == "__main__":
    sys.exit(main())
