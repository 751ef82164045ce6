/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What features/bitrot-stub and the heal daemon share (docs/spec/mortar-bitrot.md). */
#pragma once

#include "core/dict.h"
#include "core/uuid.h"
#include "rpc/json_name.h"
#include "rpc/xdr.h"

enum {
    BITROT_BLOCK_BYTES = 128 << 10
};

/* Operations of FOP_IPC, for trusted clients. */
enum bitrot_command {
    BITROT_LIST = 0x4d6f0801, /* replies BLOCKS */
    BITROT_REPAIR,            /* takes one of them as BLOCKS, and DATA; -EBADMSG: other data */
    BITROT_RESTORE_SIZE, /* of the file of one of them; -EALREADY: it is not known to be wrong */
};
#define BITROT_BLOCKS_KEY "blocks"
#define BITROT_DATA_KEY "data"
/* In the reply to LIST: no scrub has checked all its files within a day. */
#define BITROT_IS_UNSCRUBBED_KEY "unscrubbed"
/* The sender holds the file's lock and has read a current replica, so the data need not match. */
#define BITROT_IS_CURRENT_KEY "current"
/* No replica can confirm the file's size, so the block must not be bad because of that. */
#define BITROT_KEEPS_END_KEY "keeps-end"
/* In the xdata of a brick's own READ: return bad blocks too. Of a change: they stay bad. */
#define BITROT_AS_STORED_KEY "mortar.bitrot-as-stored"
/* With that key: the change is a rollback, so bad blocks get their earlier checksums back. */
#define BITROT_ROLLS_BACK_KEY "mortar.bitrot-rolls-back"

/* In the xdata of a change to a fragment: its bad blocks cannot be rebuilt, so it may replace those
 * that it covers. */
#define BITROT_REPLACES_LOST_KEY "mortar.replaces-lost"
/* In the xdata of a WRITE: nothing of the file follows it. */
#define BITROT_ENDS_FILE_KEY "mortar.bitrot-ends-file"

/* In the reply to a LOOKUP: the disk has cut the file short, and its size is only an estimate. */
#define BITROT_IS_CUT_KEY "mortar.bitrot-cut"
/* In an entry of a READDIRP: its end is damaged, so other bricks may know its size better. */
#define BITROT_DOUBTS_SIZE_KEY "mortar.bitrot-doubts-size"
/* In an FSTAT, another replica's size: fail with EIO if damage may have changed this file's. */
#define BITROT_CHECK_END_KEY "mortar.bitrot-check-end"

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
