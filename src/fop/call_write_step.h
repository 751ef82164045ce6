/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Work that must precede a WRITE and runs on that WRITE's worker, to save a hand-off.
 * features/bitrot-stub stores a new file's first checksums with it. storage/posix returns
 * -FOP_DECLINED, and changes nothing, unless the WRITE is a plain buffered one. */
#pragma once

struct call_write_step {
    /* On a worker, at most once. `fd` may be write-only. An error becomes the WRITE's result, and
     * nothing is written. */
    int (*run)(struct call_write_step *step, int fd);
    bool has_run;
};
