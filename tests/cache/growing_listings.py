#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A program that lists a large directory before each new file, as Samba does, sees every name in
the bricks' order, and does not fetch the directory again."""
import os
import random

import support

FILES, STEPS = 1000, 20


def plant(volume):
    mount = volume.mount()
    top = mount.path / "large"
    top.mkdir()
    for number in range(FILES):
        os.mknod(top / f"{number:0150}")
    volume.test.await_true(lambda: not support.counter(mount, "bursts"), "the bursts end")
    return top


def a_new_file_costs_a_few_entries(test, volume):
    other, mount = plant(volume), volume.mount()
    top = mount.path / "large"
    before = support.counter(mount, "total_bytes_read")
    expected = set(os.listdir(top))
    whole = support.counter(mount, "total_bytes_read") - before
    for step in range(STEPS):
        (top / f"new{step}").write_text("text")
        expected.add(f"new{step}")
        test.equal(sorted(os.listdir(top)), sorted(expected), "the names")
    spent = support.counter(mount, "total_bytes_read") - before - whole
    test.check(spent < STEPS * whole / 4, f"{spent} bytes for the steps, {whole} for a listing")
    test.equal(os.listdir(top), os.listdir(other), "the order on another host")


def mixed_changes_lose_no_name(test, volume):
    other, top, chance = plant(volume), volume.mount().path / "large", random.Random(1)
    expected = set(os.listdir(top))
    for step in range(test.number(60, 2000)):
        for part in range(chance.choice([1, 1, 1, 2])):
            place, new = chance.choice([top, top, top, other]), f"{step}-{part}"
            old = chance.choice(sorted(name for name in expected if len(name) == 150))
            action = chance.choice(["create", "create", "mkdir", "link", "remove", "rename"])
            {"create": (place / new).touch, "mkdir": (place / new).mkdir,
             "link": lambda at=place, a=old, b=new: os.link(at / a, at / b),
             "rename": lambda at=place, a=old, b=new: os.rename(at / a, at / b),
             "remove": (place / old).unlink}[action]()
            expected -= {old} if action in ("remove", "rename") else set()
            expected |= set() if action == "remove" else {new}
        test.equal(sorted(os.listdir(top)), sorted(expected), f"the names after step {step}")


if __name__ == "__main__":
    support.main([a_new_file_costs_a_few_entries, mixed_changes_lose_no_name], __doc__)
