/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A copy of all that kernel and mount tell each other, for the option dump-fuse. It has the form
 * that GlusterFS 10.3 gives it, numbers as the host has them:
 *
 *     'R' from the kernel, 'W' to it | u32 3: parts that follow
 *     u32 16 | u64 seconds, u32 nanoseconds: of the clock
 *     u32 12 | "GLUSTER\xf5"
 *     the message of the FUSE protocol, which begins with its length as well
 *
 *     ret = traffic_begin(fuse);          // before the kernel's first message
 *     traffic_copy(fuse, TRAFFIC_FROM_KERNEL, iov, count);
 */
#pragma once

#include "xlators/mount/fuse/state/state.h"

enum traffic_direction { TRAFFIC_FROM_KERNEL = 'R', TRAFFIC_TO_KERNEL = 'W' };

/* Into a new file, which takes the place of one that is there. Nothing to do without the option. */
must_check int traffic_begin(struct fuse *fuse);
void traffic_end(struct fuse *fuse);
void traffic_write(struct fuse *fuse, enum traffic_direction direction, const struct iovec *iov,
                   int count);

/* iov: one message, in a reply's number of pieces at most. */
static inline void traffic_copy(struct fuse *fuse, enum traffic_direction direction,
                                const struct iovec *iov, int count)
{
    if (fuse->is_copied)
        traffic_write(fuse, direction, iov, count);
}
