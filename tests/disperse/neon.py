#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Compiles the erasure code and its unit test for 64-bit ARM, and runs them under QEMU."""
import os
import re

import support
from support import LIMIT_S

import harness  # isort: skip

SOURCE = os.path.join(os.path.dirname(os.path.abspath(support.__file__)), "..", "..")
# The cross compiler has no cmocka, and the test needs little of it.
CMOCKA = """
#include <assert.h>
struct CMUnitTest { void (*run)(void **); };
#define cmocka_unit_test(function) { function }
#define assert_int_equal(a, b) assert((a) == (b))
#define assert_memory_equal(a, b, bytes) assert(memcmp(a, b, bytes) == 0)
#define cmocka_run_group_tests(tests, set_up, tear_down) ({ \\
    for (size_t i = 0; i < ARRAY_SIZE(tests); i++) { tests[i].run(NULL); puts("passed"); } 0; })
"""


def run(test):
    program = test.scratch + "/code"
    harness.write_text(test.scratch + "/cmocka.h", CMOCKA)
    test.run(["clang-22", "--target=aarch64-linux-gnu", "-O2", "-std=gnu23", "-D_GNU_SOURCE",
              "-static", "-o", program, "-I", test.scratch, "-I", SOURCE + "/src",
              SOURCE + "/src/xlators/cluster/disperse/code.c",
              SOURCE + "/tests/unit/disperse/code.c"], limit=LIMIT_S)
    listing = test.run(["aarch64-linux-gnu-objdump", "--disassemble=combine_128", program]).text
    test.check(re.search(r"eor\s+v\d+\.16b", listing), "the kernel uses NEON's registers")
    test.equal(test.run(["qemu-aarch64", program], limit=LIMIT_S).text.count("passed"), 3,
               "it equals the reference and GlusterFS's fragments, and any k decode")


if __name__ == "__main__":
    harness.main(run, __doc__)
