/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How the heal daemon compares copies that each match their own checksums
 * (docs/spec/mortar-bitrot.md). */
#pragma once

#include "fop/bitrot.h"

/* In the reply to LIST: BITROT_CHANGED has files. */
#define BITROT_IS_UNCOMPARED_KEY "uncompared"
/* In the reply to CHANGED, unless it is the last. The next request repeats it once the files have
 * been compared. */
#define BITROT_POSITION_KEY "position"
/* In the reply to CHANGED: how many files it has looked at. */
#define BITROT_SEEN_KEY "seen"
/* In the reply to CHANGED: the other bricks may not list these files. */
#define BITROT_IS_ALONE_KEY "alone"
/* In a REPAIR: a mask of blocks that are wrong although they match. */
#define BITROT_OUTVOTED_KEY "outvoted"

enum {
    DIGESTED_SPANS = 1024
};

/* BITROT_DATA_KEY in the reply to DIGESTS, in big-endian and without trailing zeros. */
struct span_digests {
    uint64_t size;
    uint64_t next;                   /* the first later span that has data, or UINT64_MAX */
    uint64_t digest[DIGESTED_SPANS]; /* 0 for a hole */
};
