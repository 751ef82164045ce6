# SPDX-License-Identifier: LGPL-2.1-or-later
"""The parts of the test suite, as tests/parts/*.toml declares them. See docs/testing.md."""
import dataclasses
import glob
import os
import shlex
import tomllib

# Each level includes the parts of those before it.
LEVELS = ["quick", "check", "area", "release", "variant", "queue", "soak"]
RECORDED_LEVELS = ("release", "queue", "soak")  # their runs are in the journal
FUZZ_S, FUZZ_SOAK_S = 10, 60
MEMORY_MIB, GUEST_MEMORY_MIB = 512, 3072    # of a part that declares none


class Refused(Exception):
    """The parts or the command line are wrong; nothing has run."""


@dataclasses.dataclass(frozen=True)
class Part:
    name: str
    area: str
    level: str
    run: str
    seconds: float
    cpu: float
    env: dict = dataclasses.field(default_factory=dict)
    build: str = ""
    targets: tuple = ("all",)
    control: str = ""
    group: str = ""
    memory: int = MEMORY_MIB
    guest: bool = False
    alone: bool = False
    timed: bool = False
    first: bool = False
    gate: bool = False
    cached: bool = False


def levels_up_to(level):
    return LEVELS[:LEVELS.index(level) + 1]


def part_at(level, name, area, table):
    """A key such as `soak.run` replaces `run` from that level on."""
    keys = {key: value for key, value in table.items() if key not in LEVELS}
    for lower in levels_up_to(level):
        keys.update(table.get(lower, {}))
    if keys.get("guest"):
        keys.setdefault("memory", GUEST_MEMORY_MIB)
    part = Part(name, area, **keys)
    if part.level not in LEVELS or part.seconds <= 0 or part.cpu < 0 or part.memory <= 0:
        raise ValueError("its level, seconds, cpu or memory is invalid")
    return part


def fuzz_tables():
    """Each source in tests/fuzz is a target. A check replays its corpus; a release fuzzes it."""
    for source in sorted(glob.glob("tests/fuzz/*.c")):
        name = os.path.basename(source)[:-2]
        target = "tests/fuzz/fuzz-" + name
        corpus = shlex.join(sorted(glob.glob(os.path.abspath(f"tests/fuzz/corpus/{name}/*"))))
        yield "corpus/" + name, "fuzz", {
            "run": f"{{build}}/{target} {corpus}", "level": "check", "seconds": 1, "cpu": 1,
            "build": "asan", "targets": [target]}
        yield "fuzz/" + name, "fuzz", {
            "run": f"tests/fuzz/run.py {{build}}/{target} {{cpu}}", "level": "release",
            "seconds": FUZZ_S, "cpu": FUZZ_S, "soak": {"seconds": FUZZ_SOAK_S, "cpu": FUZZ_SOAK_S},
            "build": "fuzz", "targets": [target]}


def listed_tables():
    for path in sorted(glob.glob("tests/parts/*.toml")):
        with open(path, "rb") as file:
            try:
                tables = tomllib.load(file)
            except tomllib.TOMLDecodeError as error:
                raise Refused(f"{path}: {error}") from error
        for name, table in tables.items():
            yield name, os.path.basename(path).removesuffix(".toml"), table


def load(level):
    """The parts up to a level, in the form that they have there."""
    parts = {}
    for name, area, table in [*fuzz_tables(), *listed_tables()]:
        try:
            if name in parts:
                raise ValueError("it is listed twice")
            parts[name] = {one: part_at(one, name, area, table) for one in LEVELS}[level]
        except (TypeError, ValueError, AttributeError) as error:
            raise Refused(f"tests/parts/{area}.toml: {name}: {error}") from error
    return [part for part in parts.values() if part.level in levels_up_to(level)]


def unit_suites():
    """Each folder of tests/unit is a suite."""
    for folder in sorted(glob.glob("tests/unit/*/")):
        area = folder.split("/")[2]
        yield Part(area + "/unit", area, "area", seconds=20, cpu=15,
                   run="meson test -C {build} --no-rebuild --print-errorlogs -t 5 --suite " + area)


def of_area(area):
    """Without those that need an instrumented build."""
    parts = [part for part in [*load("area"), *unit_suites()] if not part.build]
    chosen = [part for part in parts if part.area == area or part.name.startswith(area + "/")]
    if not chosen:
        raise Refused(f"no tests in the area '{area}'; the areas are: "
                      + " ".join(sorted({part.area for part in parts})))
    return chosen


def named(parts, words):
    """The parts whose names contain one of the words; all if there is no word."""
    for word in words:
        if not any(word in part.name for part in parts):
            raise Refused(f"--only '{word}' matches no part of this run")
    return [part for part in parts if any(word in part.name for word in words or [""])]
