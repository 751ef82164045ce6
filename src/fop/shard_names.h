/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The two directories of features/shard (spec/disk.md 4), which bricks know too. */
#pragma once

#include "core/uuid.h"
#include "fop/keys.h"

#define SHARD_DIR_NAME ".shard"
#define SHARD_DIR_GFID "be318638-e8a0-4c6d-977d-7a937aa84806"
#define SHARD_MARKERS_NAME ".remove_me"
#define SHARD_MARKERS_GFID "77dd5a45-dbf5-4592-b31b-b440382302e9"
#define SHARD_BLOCK_SIZE_KEY "trusted.glusterfs.shard.block-size"
#define SHARD_FILE_SIZE_KEY "trusted.glusterfs.shard.file-size"

enum {
    SHARD_DIR_MODE = 0711, /* GlusterFS clients look blocks up as the user */
    SHARD_BLOCK_MODE = 0600,
    SHARD_BLOCK_BYTES_MIN = 4 << 20,
};

/* The big-endian 64-bit words of SHARD_FILE_SIZE_KEY. */
enum {
    SHARD_WORD_SIZE = 0,
    SHARD_WORD_CUT = 1,
    SHARD_WORD_SECTORS = 2,
    SHARD_WORD_REACH = 3,
    SHARD_WORDS = 4
};

enum { /* in SHARD_WORD_CUT */
    SHARD_TRUNCATING = 1,
    SHARD_CLEARING = 2,
};

static inline bool gfid_is(const gfid_t *gfid, const char *text)
{
    gfid_t wanted;

    return gfid_parse(text, &wanted) == 0 && gfid_equal(gfid, &wanted);
}
