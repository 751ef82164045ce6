/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What one process has done at one place, and how any number of such records fit a fixed space. */
#pragma once

#include "core/auto.h"
#include "core/uuid.h"
#include "rpc/top_wire.h"

struct top_span {
    uint32_t first_ms, last_ms; /* since the window began */
};

struct top_record {
    struct top_key {
        int64_t client, uid, pid; /* each may be TOP_SEVERAL, and then the later ones are too */
        gfid_t place;             /* a file or a directory; null: none */
    } key;
    bool is_directory;        /* false: not known */
    struct top_span span;     /* of all its requests */
    struct top_span at_place; /* of those that were really at key.place */
    uint64_t counters[TOP_COUNTERS];
    double weight; /* set by top_records_fold */
};

/* Adds the counters and the span. The place stays. */
void top_record_add(struct top_record *to, const struct top_record *more) nowait;

/* Merges records until at most `limit` remain, and returns their number. The heaviest come first.
 *
 * No count is lost, or moved to another client, user or process. The lightest of those become
 * TOP_SEVERAL. A merged record has the place of one of its parts, drawn by weight, so the sum for a
 * directory is an unbiased estimate. */
size_t top_records_fold(struct top_record *records, size_t count, size_t limit) nowait;
