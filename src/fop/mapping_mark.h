/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A mount's mark on a file that its programs use as shared memory (docs/spec/mortar-pages.md). It
 * is a shared flock with a special owner, so it is reclaimed, inherited, handed over and migrated
 * as any lock is, and ends with its open file. */
#pragma once

#include <string.h>

#include "fop/iatt.h"
#include "fop/keys.h"

enum {
    MAPPING_MARK_START = 1, /* a program's flock starts at 0 */
    MAPPING_MARK_END = 2,   /* 0.9's ends at 1, and claims the file with any lock */
    MAPPING_PREFIX_BYTES = sizeof(MAPPING_OWNER_MARK) - 1
};

/* A mount that waits for its turn at such a file locks this byte for reading. */
#define MAPPING_TURN_BYTE ((uint64_t)INT64_MAX - 1)

/* Of an fcntl lock. With such a one, SQLite and LMDB say that they are using the memory. */
static inline bool is_in_use_lock(bool is_read_lock, uint64_t start, uint64_t end)
{
    return is_read_lock && start == end;
}

/* As a number whose lowest byte is the owner's first. */
static inline uint64_t mapping_mark_owner(uint32_t open_file)
{
    uint64_t owner = open_file;

    for (unsigned i = MAPPING_PREFIX_BYTES; i > 0; i--)
        owner = owner << 8 | (uint8_t)MAPPING_OWNER_MARK[i - 1];
    return owner;
}

/* Of a flock. */
static inline bool is_mapping_mark(const struct lkowner *owner, uint64_t start)
{
    return start == MAPPING_MARK_START && owner->bytes == sizeof(uint64_t) &&
           memcmp(owner->data, MAPPING_OWNER_MARK, MAPPING_PREFIX_BYTES) == 0;
}
