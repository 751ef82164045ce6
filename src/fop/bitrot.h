/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What features/bitrot-stub and its clients share (docs/spec/mortar-bitrot.md). */
#pragma once

#include <errno.h>
#include <string.h>

#include "core/dict.h"
#include "core/uuid.h"
#include "fop/checksum.h"
#include "fop/keys.h"
#include "rpc/json_name.h"
#include "rpc/xdr.h"

enum {
    SUM_BLOCK_BYTES = 4096, /* a block has one checksum */
    SPAN_BLOCKS = 32,       /* a span is listed, settled and repaired together */
    SPAN_BYTES = SPAN_BLOCKS * SUM_BLOCK_BYTES,
};

/* For a block whose right contents are not known. Data matches it as rarely as any wrong sum. */
#define SUM_NONE UINT32_MAX

enum block_verdict {
    BLOCK_GOOD,
    BLOCK_DOUBTFUL, /* it does not match, but a crash may have left its checksum stale */
    BLOCK_BAD,
    BLOCK_LOST_IN_DOUBT, /* it would be doubtful, but the disk cannot read it */
};

/* BITROT_VERDICTS_KEY has one for each block that the read touches, in big-endian. */
struct block_report {
    uint32_t verdict, sum;
};

/* The values of BITROT_WRONG_SIZE_KEY. */
enum wrong_size {
    SIZE_IS_RIGHT,
    SIZE_IS_CUT,
    SIZE_IS_GROWN,
};

/* The xdata of enum bitrot_command. */
#define BITROT_BLOCKS_KEY "blocks"
#define BITROT_DATA_KEY "data"
/* In the reply to LIST: no scrub has checked all its files within a day. */
#define BITROT_IS_UNSCRUBBED_KEY "unscrubbed"
/* The sender holds the span's lock, and has settled all its blocks, or those of this mask. */
#define BITROT_IS_CURRENT_KEY "current"
#define BITROT_SETTLED_KEY "settled"

struct bitrot_span {
    gfid_t gfid;
    uint64_t number; /* big-endian; of a block in BITROT_SPOIL */
};

must_check static inline int bitrot_span_get(const struct dict *xdata, struct bitrot_span *ret_span)
{
    const struct dict_value *value = dict_get(xdata, BITROT_BLOCKS_KEY);

    if (!value || !value->data || value->bytes != sizeof(*ret_span))
        return -EINVAL;
    memcpy(ret_span, value->data, sizeof(*ret_span));
    return 0;
}

/* A short block counts as filled up with zeros, and zeros have the sum 0. */
static inline uint32_t block_sum(const void *data, size_t bytes)
{
    const uint32_t of_zeros = 0x48c689ba;
    uint8_t padded[SUM_BLOCK_BYTES];

    assert(bytes <= SUM_BLOCK_BYTES);
    if (bytes < SUM_BLOCK_BYTES) {
        memset(padded + bytes, 0, SUM_BLOCK_BYTES - bytes);
        data = memcpy(padded, data, bytes);
    }
    return (uint32_t)checksum_of(data, SUM_BLOCK_BYTES, 0) ^ of_zeros;
}

static inline uint64_t blocks_up_to(uint64_t offset)
{
    return offset / SUM_BLOCK_BYTES + (offset % SUM_BLOCK_BYTES != 0);
}

/* For a checksum to which a hole and zeros are alike. */
static inline size_t without_trailing_zeros(const void *data, size_t bytes)
{
    static const char zeros[256];
    const char *start = data;

    while (bytes >= sizeof(zeros) &&
           memcmp(start + bytes - sizeof(zeros), zeros, sizeof(zeros)) == 0)
        bytes -= sizeof(zeros);
    while (bytes > 0 && start[bytes - 1] == 0)
        bytes--;
    return bytes;
}

/* A damaged file in a brick's status. path may be NULL. */
static inline json_t *bitrot_file_json(const gfid_t *gfid, const char *path)
{
    char text[UUID_TEXT_SIZE];

    return json_pack("{s:s, s:o*}", "gfid", gfid_format(gfid, text), "path",
                     path ? name_to_json(path) : NULL);
}
