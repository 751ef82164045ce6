/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An OPEN of a file that has lost its name since the LOOKUP fails with ESTALE. Linux then repeats
 * both, but only once, and GlusterFS's client has no retry of its own. So the name that the second
 * LOOKUP has found is not removed or replaced until the second OPEN has been served. */
#pragma once

#include "core/sync.h"
#include "xlators/protocol/server/stages.h"

enum {
    OPEN_RETRIES_MAX = 32, /* further ones are not protected */
    OPEN_RETRY_NAMES = 1024,
};

struct open_retries {
    pthread_mutex_t mutex;
    struct fcond changed;
    _Atomic uint64_t until_ns; /* the latest of those below */
    struct open_retry {
        uint64_t process, until_ns;
        int32_t pid;  /* 0: the whole process gets no protection, because it has let a name wait */
        int32_t name; /* an index of `removals`; -1 before the LOOKUP */
    } retry[OPEN_RETRIES_MAX];
    _Atomic uint32_t removals[OPEN_RETRY_NAMES]; /* requests in flight, by the hash of the name */
};

void open_retries_init(struct open_retries *retries) nowait;
stage_fn open_retries_stage;
