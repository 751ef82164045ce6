/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Raises the access time of a regular file that is opened or read, if it is over a day old. A
 * second OPEN carries that to all bricks in the background. It needs no lock and changes no ctime.
 * A brick that is down misses it until the file's next day of use.
 * Keeps:    which files the latest replies have shown with an old access time. A lost entry delays
 *           the update until the next reply.
 * Locks:    one mutex, for the count of updates. */
#pragma once

#include "core/sync.h"
#include "graph/xlator.h"

enum {
    RELATIME_SLOTS = 1 << 14
};

struct relatime {
    struct xlator *xl;
    _Atomic uint64_t slots[RELATIME_SLOTS];
    pthread_mutex_t mutex; /* what follows */
    struct fcond ended;
    unsigned running;
};

void relatime_init(struct relatime *relatime, struct xlator *xl) nowait;
void relatime_fini(struct relatime *relatime) nowait;
/* After an operation has succeeded. Waits only if many updates are running. */
void relatime_follow(struct relatime *relatime, const struct call *call, enum fop op,
                     const void *args, const void *reply);
/* Waits for the updates. No operation may be under way. */
void relatime_drain(struct relatime *relatime);
