/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What features/bitrot-stub and the heal daemon share (docs/spec/mortar-bitrot.md). */
#pragma once

#include "core/uuid.h"

enum {
    BITROT_BLOCK_BYTES = 128 << 10
};

/* Operations of FOP_IPC, for trusted clients. */
enum bitrot_command {
    BITROT_LIST = 0x4d6f0801, /* replies BLOCKS */
    BITROT_REPAIR,            /* takes one of them as BLOCKS, and DATA; -EBADMSG: other data */
};
#define BITROT_BLOCKS_KEY "blocks"
#define BITROT_DATA_KEY "data"
/* The sender holds the file's lock and has read a current replica, so the data need not match. */
#define BITROT_IS_CURRENT_KEY "current"

struct bitrot_block {
    gfid_t gfid;
    uint64_t number; /* big-endian */
};
