/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who has files open or locked (docs/spec/mortar-monitoring.md).
 *
 * glusterd asks a brick's protocol/server. With "writers", it wants only the gfids of the files
 * that are open for writing. protocol/server asks features/locks to add the locks on the files that
 * the answer has so far. */
#pragma once

#include <stdint.h>

#define FILE_USERS_REQUEST "file-users"
#define GRANTED_LOCKS_REQUEST "granted-locks"

enum file_use {
    USE_READ = 1,
    USE_WRITE = 2,
    USE_SHARED_LOCK = 4,
    USE_EXCLUSIVE_LOCK = 8,
};

enum {
    FILE_USERS_MAX = 50000,  /* of a brick's open files, and as many locks */
    FILE_USERS_SEARCH_S = 5, /* for their paths */
};

/* A client reopens files in its own name. The value of OPEN_AGAIN_KEY then says for whom; 1 says
 * nothing. */
static inline int64_t opener_pack(uint32_t uid, int32_t pid)
{
    return (int64_t)((uint64_t)uid << 32 | (uint32_t)(pid > 0 ? pid : 0));
}

static inline void opener_unpack(int64_t value, uint32_t *ret_uid, int32_t *ret_pid)
{
    *ret_uid = (uint32_t)((uint64_t)value >> 32);
    *ret_pid = value == 1 ? 0 : (int32_t)(value & INT32_MAX);
}
