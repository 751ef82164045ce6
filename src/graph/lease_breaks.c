/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/lease_breaks.h"

#include "graph/change_clock.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct change_clock breaks;

void lease_breaks_note(const gfid_t *gfid)
{
    HOLD(&mutex);
    if (gfid)
        change_clock_tick(&breaks, cache_bucket(gfid));
    else
        change_clock_tick_all(&breaks);
}

uint64_t lease_breaks_now(void)
{
    HOLD(&mutex);
    return breaks.now;
}

bool lease_has_lasted(const gfid_t *gfid, uint64_t since)
{
    HOLD(&mutex);
    return change_clock_is_quiet(&breaks, cache_bucket(gfid), since);
}
