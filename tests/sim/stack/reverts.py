#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Shows that the simulator's random runs can fail: it links sim-stack without one fix at a time.

    reverts.py BUILD [COMMIT...]

The tree and the build are left alone. It needs the git history.
"""
import dataclasses
import json
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
PROGRAM = "tests/sim/stack/sim-stack"
BATCH = 4
REPLICATE = "src/xlators/cluster/replicate/"
FUSE = "src/xlators/mount/fuse/"
REPAIR = "src/mgmt/features/placement/repair.c"


@dataclasses.dataclass
class Fix:
    commit: str
    run: str
    limit: int      # of seeds
    sign: str       # in the failure's message
    reverted: tuple[str, ...] = ()
    edits: tuple[tuple[str, str, str], ...] = ()    # file, old text, new text


FIXES = [
    Fix("882de90e", "hazards", 400, "data is wrong", edits=(
        ("src/xlators/protocol/server/brick_identity.c", "if (!host ||", "if (true ||"),)),
    Fix("14a68690", "hazards", 400, "unavailable", tuple(
        REPLICATE + "heal/" + name for name in ("heal_partial.c", "heal_entry.c", "heal_job.h"))),
    Fix("6640095b", "pool", 200, "lead to HEALTHY", ("src/cluster/heal/heal_daemon.c",)),
    Fix("26b542bd", "pool", 200, "without a command", (REPAIR,), (
        (REPAIR, "leader_wait_for(json", "leader_wait_for(repairs->glusterd, json"),
        (REPAIR, "assert(!volume->bricks[brick]", "//"))),
    Fix("da591bfb", "races", 200, "marks remain", (REPLICATE + "entry.c",)),
    Fix("f327fbe0", "strikes", 1000, "2 names", edits=(
        (REPLICATE + "heal/heal_rename.c", "if (!lacking ||", "if (true ||"),)),
    Fix("3fd8bb78", "strikes", 1000, "marks remain", edits=(
        (REPLICATE + "heal/heal_marks.c", "if (accuses_all_others(",
         "if (false && accuses_all_others("),)),
    Fix("0acd31ed", "tolerance", 200, "unavailable", (REPLICATE + "sources.c",)),
    Fix("d5af737d", "tolerance", 200, "unavailable", (REPLICATE + "txn.c",)),
    Fix("dd47804a", "trash-rush", 200, "for good", ("src/xlators/features/trash/reclaim.c",)),
    Fix("07a914d9", "expiry", 100, "younger", edits=(
        ("src/xlators/storage/posix/ageing.c", "if (!census)", "if (true)"),)),
    Fix("af94a9e1", "sites", 60, "has expired", edits=(
        ("src/mgmt/features/georep/points/retention.c", "age_correct(ages, until_s)", "until_s"),)),
    Fix("9cacf604", "crash-names", 200, "cannot change a name", edits=(
        (FUSE + "recovery/requests.c", "!may_repeat(req)", "false"),)),
    Fix("e500e5f7", "crash-locks", 400, "former one", edits=(
        (FUSE + "crash/former_holders.c", "return inquiry.is_holder;", "return false;"),)),
    Fix("f1f3b370", "crash-locks", 200, "two holders", edits=(
        ("src/xlators/protocol/server/sessions.c", "is_guarded = !gfid",
         "is_guarded = false && !gfid"),)),
    Fix("a35d5082", "ranges-cuts", 1000, "two holders", edits=(
        ("src/cluster/forward_locks.c", "return (bricks & ~taking->holders) &&",
         "return false &&"),)),
    Fix("cc509712", "ranges-passthrough", 400, "two holders", edits=(
        ("src/xlators/features/locks/held.c", "!lease_table_refuses_lock(",
         "true || !lease_table_refuses_lock("),)),
    Fix("4c1f5d2b", "crash-image", 400, "block is wrong", edits=(
        (FUSE + "recovery/resume.c", "!stored_sync(job, stamp)", "false"),)),
    Fix("b28c5625", "crash-files", 3000, "block is wrong", edits=(
        (FUSE + "recovery/load.c",
         "unsynced_inherit(load->fuse, inode, record->inode.stamp);", ""),)),
]


def output(*argv, cwd=ROOT):
    return subprocess.run(argv, cwd=cwd, stdout=subprocess.PIPE, check=True, text=True).stdout


def sources_write(fix, scratch):
    names = {*fix.reverted, *(edit[0] for edit in fix.edits)}
    for name in names:
        (scratch / name).parent.mkdir(parents=True, exist_ok=True)
        (scratch / name).write_text((ROOT / name).read_text())
    for name in fix.reverted:
        (scratch / "after").write_text(output("git", "show", f"{fix.commit}:{name}"))
        (scratch / "before").write_text(output("git", "show", f"{fix.commit}^:{name}"))
        output("git", "merge-file", "--theirs", name, "after", "before", cwd=scratch)
    for name, old, new in fix.edits:
        text = (scratch / name).read_text()
        if old not in text:
            sys.exit(f"FAIL  {fix.commit}: {name} no longer has '{old}'")
        (scratch / name).write_text(text.replace(old, new))
    return sorted(name for name in names if name.endswith(".c"))


def program_link(fix, build, scratch):
    """The linker prefers these objects to those in the libraries."""
    commands = {(build / row["file"]).resolve(): shlex.split(row["command"])
                for row in json.loads((build / "compile_commands.json").read_text())}
    objects = []
    for name in sources_write(fix, scratch):
        words = commands[ROOT / name]
        first = next(i for i, word in enumerate(words) if word.startswith("-"))
        objects.append(str((scratch / name).with_suffix(".o")))
        output(*words[:first], f"-I{scratch}/src", *words[first:words.index("-MD")], "-w", "-c",
               str(scratch / name), "-o", objects[-1], cwd=build)
    words = shlex.split(output("ninja", "-t", "commands", PROGRAM, cwd=build).splitlines()[-1])
    at = words.index("-o")
    output(*words[:at], "-o", str(scratch / "sim-stack"), *objects, "-Wl,--strip-debug",
           *words[at + 2:], cwd=build)
    return scratch / "sim-stack"


def failures(program, run, first, count):
    done = subprocess.run([program, run, str(first), str(count)], check=False, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return re.finditer(r"^seed (\d+)\b.*", done.stdout, re.MULTILINE)


def first_failure(program, fix, control):
    """A seed counts only if it shows the fault itself, and passes with the fix."""
    for first in range(1, fix.limit + 1, BATCH):
        for failure in failures(program, fix.run, first, BATCH):
            if fix.sign in failure[0] and not any(failures(control, fix.run, failure[1], 1)):
                return failure[0]
    return None


def main():
    fixes = [fix for fix in FIXES if fix.commit in sys.argv[2:] or len(sys.argv) == 2]
    if not fixes or len(fixes) < len(sys.argv) - 2:
        return __doc__
    build, missed = pathlib.Path(sys.argv[1]).resolve(), 0
    for fix in fixes:
        with tempfile.TemporaryDirectory() as scratch:
            program = program_link(fix, build, pathlib.Path(scratch))
            failure = first_failure(program, fix, build / PROGRAM)
        missed += not failure
        print(f"ok    without {fix.commit}, {fix.run} fails at {failure}" if failure else
              f"FAIL  without {fix.commit}, {fix.run} passes {fix.limit} seeds", flush=True)
    print(f"{len(fixes) - missed} passed, {missed} failed")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
