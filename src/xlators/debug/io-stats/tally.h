/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What passed: a set of counters that one writer fills and others are added to.
 *
 *     tally_count(&lane->tally, FOP_READV, ret, ns);       // ns 0: the time was not taken
 *     tally_sum(&sum, &lane->tally, true);
 *     answer = tally_json(&sum, json_string("cumulative"), now_ns);  // docs/management.md
 */
#pragma once

#include <jansson.h>

#include "graph/fop_call.h"

enum {
    SIZE_CLASSES = 32, /* class n: 2^n .. 2^(n+1)-1 bytes */
    TIME_CLASSES = 24, /* class n: up to 2^(n+10) ns, from 1 us to 4.3 s; the last: longer */
    TIME_CLASS_SHIFT = 10,
};

struct fop_tally {
    uint64_t calls, failures;
    uint64_t timed, total_ns, min_ns, max_ns; /* of those whose time was taken */
    uint64_t times[TIME_CLASSES];
};

struct tally {
    uint64_t since_ns;
    uint64_t read_bytes, written_bytes;
    uint64_t reads_of[SIZE_CLASSES], writes_of[SIZE_CLASSES];
    uint64_t releases, dir_releases; /* ends of open files and directories */
    struct fop_tally fops[FOP_COUNT];
};

/* ret: what the operation returned; -FOP_LATER, -FOP_AGAIN: a call whose end is not seen. */
void tally_count(struct tally *tally, enum fop op, int ret, uint64_t ns) nowait;
/* Without operations: only bytes, block sizes and ends of files. */
void tally_sum(struct tally *to, const struct tally *more, bool with_fops) nowait;
void tally_clear(struct tally *tally, uint64_t now_ns) nowait;
/* One of `intervals`; NULL: no memory. label is taken. */
json_t *tally_json(const struct tally *tally, json_t *label, uint64_t now_ns) nowait;
/* With the times by class, for a monitor that adds up itself. */
json_t *tally_metrics(const struct tally *tally) nowait;
