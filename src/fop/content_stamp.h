/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick says of other clients' changes to a file's data (docs/spec/mortar-cache.md). Two
 * stamps of a file tell how much of it has stayed the same between them. */
#pragma once

#include <stdint.h>

#include "core/auto.h"

enum {
    STAMP_WIRE_OFFSET = 3, /* in the value of CACHE_GRANT_KEY */
    STAMP_WIRE_BYTES = 12,
    STAMPS_MAX = 12,
    /* An append to a dispersed file rewrites its last stripe: so much of a brick's file, */
    STAMP_TAIL_BYTES = 512,
    STAMP_MARGIN_BYTES = 16 * STAMP_TAIL_BYTES, /* and at most so much of the whole one */
};

struct content_stamp {
    uint32_t origin;   /* the file on one process of one brick; 0: there is no stamp */
    uint32_t changes;  /* advances with each change of the data */
    uint32_t rewrites; /* with those that reach below the tail */
};

struct content_stamps { /* of the bricks that have contributed to a reply; used on one lane */
    uint8_t count;
    bool has_gap; /* one of them has given none */
    struct content_stamp of[STAMPS_MAX];
};

enum stamp_verdict {
    STAMPS_REWRITTEN, /* or nobody can tell */
    STAMPS_APPENDED,
    STAMPS_UNCHANGED,
};

void content_stamp_write(const struct content_stamp *stamp, uint8_t wire[STAMP_WIRE_BYTES]) nowait;
struct content_stamp content_stamp_read(const uint8_t wire[STAMP_WIRE_BYTES]) nowait;
/* It replaces an earlier one with the same origin. */
void content_stamps_add(struct content_stamps *stamps, const struct content_stamp *stamp) nowait;
enum stamp_verdict content_stamps_compare(const struct content_stamps *before,
                                          const struct content_stamps *now) nowait;
