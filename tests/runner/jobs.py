# SPDX-License-Identifier: LGPL-2.1-or-later
"""Turns parts into jobs for the scheduler: the builds that they need, and their commands."""
import os
import shlex
import shutil
import sys

from .parts import RECORDED_LEVELS
from .schedule import Job

CONTROL = os.path.join(os.path.dirname(os.path.abspath(__file__)), "control.py")
# A part that takes longer is hung.
LIMIT_S, LIMIT_FACTOR, LONG_LIMIT_S = 1200, 5, 10800
COMPILER_MIB = 512

INSTRUMENTED = ["-Dwerror=false", "-Db_lundef=false", "-Ddebug=false", "-Dc_args=-g1"]
# gold links these large programs in a third of the time.
QUICK_LINKER = {"CC_LD": "gold"} if shutil.which("ld.gold") else {}
# name: (meson's options, the environment of the build and of its tests)
BUILDS = {
    "": ([], {}),
    "asan": ([*INSTRUMENTED, "-Db_sanitize=address,undefined", "-Doptimization=0"],
             {"ASAN_OPTIONS": "detect_leaks=1:abort_on_error=1:detect_stack_use_after_return=0",
              "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1", **QUICK_LINKER}),
    "tsan": ([*INSTRUMENTED, "-Db_sanitize=thread", "-Doptimization=g"],
             {"TSAN_OPTIONS": "halt_on_error=1:abort_on_error=1:history_size=4"}),
    "fuzz": ([*INSTRUMENTED, "-Db_sanitize=address,undefined", "-Dfuzz=true"],
             {"CC": "clang-22"}),
}


def build_dir(base, build):
    return os.path.abspath(base) + ("-" + build if build else "")


def with_ccache(env):
    """With the build directory left out of its hashes, all checkouts share their objects; debugging
    information may then name another checkout. meson finds ccache by itself unless CC is set."""
    compiler = env.get("CC") or os.environ.get("CC")
    if compiler and "ccache" not in compiler and shutil.which("ccache"):
        env = {**env, "CC": "ccache " + compiler}
    return {**env, "CCACHE_NOHASHDIR": "1"}


def ninja_words(ninja, target):
    """`DIR/` stands for all programs below that directory, and `*.h` for the generated headers."""
    if target == "*.h":
        return f"$({ninja} -t targets rule CUSTOM_COMMAND | grep '[.]h$')"
    if target.endswith("/"):
        return f"$({ninja} -t targets rule c_LINKER | grep ^{shlex.quote(target)})"
    return shlex.quote(target)


def build_job(base, build, parts, after):
    """Builds the targets that these parts need."""
    options, env = BUILDS[build]
    folder = build_dir(base, build)
    targets = sorted({target for part in parts for target in part.targets})
    cores = len(os.sched_getaffinity(0))
    ninja = shlex.join(["ninja", "-C", folder, "--quiet", "-j", str(cores)])
    words = [ninja_words(ninja, target) for target in targets]
    command = " ".join([ninja, *words]) if targets else "true"
    if any(word.startswith("$(") for word in words):    # or their lists could be outdated
        command = f"{ninja} build.ninja && {command}"
    if not os.path.exists(os.path.join(folder, "build.ninja")):
        setup = shlex.join(["meson", "setup", folder, "--prefix=/usr", *options])
        command = f"{setup} && {command}"
    return Job(("build " + build).strip(), ["sh", "-c", command], 1, cores, LONG_LIMIT_S,
               with_ccache(env), after, is_build=True, memory=cores * COMPILER_MIB)


def test_job(base, level, seed, part, after):
    folder = build_dir(base, part.build)
    argv = [word.replace("{build}", folder).replace("{cpu}", str(part.cpu))
            for word in shlex.split(part.run)]
    if argv[0].endswith(".py"):
        argv.insert(0, sys.executable)
    if part.control and level in RECORDED_LEVELS:
        argv = [sys.executable, CONTROL, part.control, *argv]
    env = {"MORTAR_BUILD": folder, "MORTAR_ROUNDS": "soak" if level == "soak" else "check",
           "MORTAR_SEED": str(seed), "MORTAR_TIMED": "1" if part.timed else "0",
           "PYTHONHASHSEED": "1", **BUILDS[part.build][1], **part.env}
    limit_s = LONG_LIMIT_S if level == "soak" else max(LIMIT_S, LIMIT_FACTOR * part.seconds)
    return Job(part.name, argv, part.seconds, part.cpu, limit_s, env, after, part.alone,
               memory=part.memory, guest=part.guest, timed=part.timed)


def of(parts, base, level, seed):
    """The builds, which run one after another, and then the parts in their order."""
    builds, previous = {}, None
    for build in BUILDS:
        if users := [part for part in parts if part.build == build]:
            builds[build] = previous = build_job(base, build, users, previous)
    return [*builds.values(),
            *(test_job(base, level, seed, part, builds[part.build]) for part in parts)]
