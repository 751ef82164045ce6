/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Concurrent changes reach the bricks in different orders. A brick advances a time by 1 ns for a
 * change whose stamp is older, so the bricks can end a burst some nanoseconds apart. */
#pragma once

#include "core/env.h"
#include "graph/fanout.h"

struct burst_times {
    uint64_t mtime_ns, ctime_ns;
};

static inline uint64_t ns_of(struct iatt_time time)
{
    return (uint64_t)time.sec * NS_PER_S + time.nsec;
}

static inline bool times_are_later(struct burst_times a, struct burst_times b)
{
    return a.ctime_ns != b.ctime_ns ? a.ctime_ns > b.ctime_ns : a.mtime_ns > b.mtime_ns;
}

/* Keeps the latest times of the inode that a brick's replies have shown. */
void times_note_reply(struct burst_times *times, const gfid_t *gfid, struct fanout_leg *leg) nowait;
/* Whether they differ as little as the order of changes explains. */
bool times_need_alignment(struct burst_times a, struct burst_times b) nowait;
/* Makes an XATTROP replace each time that the brick still has. */
must_check int times_request_alignment(struct dict *xdata, struct burst_times own,
                                       struct burst_times wanted) nowait;
