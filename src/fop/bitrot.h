/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What features/bitrot-stub and the heal daemon share (docs/spec/mortar-bitrot.md). */
#pragma once

#include "core/dict.h"
#include "core/uuid.h"
#include "fop/keys.h"
#include "rpc/json_name.h"
#include "rpc/xdr.h"

enum {
    BITROT_BLOCK_BYTES = 128 << 10
};

/* The xdata of enum bitrot_command. */
#define BITROT_BLOCKS_KEY "blocks"
#define BITROT_DATA_KEY "data"
/* In the reply to LIST: no scrub has checked all its files within a day. */
#define BITROT_IS_UNSCRUBBED_KEY "unscrubbed"
/* The sender holds the file's lock and has read a current replica, so the data need not match. */
#define BITROT_IS_CURRENT_KEY "current"
/* No replica can confirm the file's size, so the block must not be bad because of that. */
#define BITROT_KEEPS_END_KEY "keeps-end"

struct bitrot_block {
    gfid_t gfid;
    uint64_t number; /* big-endian */
};

/* The length that a checksum covers, so that a hole and zeros are alike. */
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
