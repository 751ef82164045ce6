/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Raises the access time of a file that is opened or read, a directory that is listed, or a symlink
 * that is read, if it is a day old, or a minute old and not after the last change. An OPEN or
 * OPENDIR carries that to all bricks in the background. It needs no lock and changes no ctime.
 * A brick that is down misses it until the next update.
 * Keeps:    which files the latest replies have shown with an old access time. A lost entry delays
 *           the update until the next reply.
 * Locks:    one mutex, for the count of updates and the readers. */
#pragma once

#include "core/sync.h"
#include "graph/xlator.h"

enum {
    RELATIME_SLOTS = 1 << 14,
    RELATIME_READERS = 16,
};

/* What the mount table of a recent reader has said. */
struct relatime_reader {
    int32_t pid;
    int kept; /* ENV_KEEPS_* */
    uint64_t until_ns;
};

struct relatime {
    struct xlator *xl;
    _Atomic uint64_t slots[RELATIME_SLOTS];
    pthread_mutex_t mutex; /* what follows */
    struct fcond ended;
    unsigned running;
    struct relatime_reader readers[RELATIME_READERS];
};

void relatime_init(struct relatime *relatime, struct xlator *xl) nowait;
void relatime_fini(struct relatime *relatime) nowait;
/* After an operation has succeeded. Waits only if many updates are running. */
void relatime_follow(struct relatime *relatime, const struct call *call, enum fop op,
                     const void *args, const void *reply);
/* Waits for the updates. No operation may be under way. */
void relatime_drain(struct relatime *relatime);
