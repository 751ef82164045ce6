/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Linux ignores a GETATTR's reply if a notification has overtaken it, and then checks permissions
 * with the old mode. Another client's chmod causes such notifications for a file with cached pages.
 * So each thread's first check after it gets ESTALE, and Linux walks the path again. It does that
 * only once in a call, so the thread's next check always gets a reply. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

enum {
    SECOND_WALKERS_MAX = 8 /* further threads get the usual reply */
};

struct second_walks { /* in struct pages, under fuse->mutex */
    struct second_walker {
        uint32_t thread;
        bool is_under_way;
        uint64_t permissions_ns; /* of the change for which it was sent back */
        uint64_t sent_ns;
    } walkers[SECOND_WALKERS_MAX];
};

/* Whether a GETATTR without a handle, which has found these attributes, must fail with ESTALE.
 * is_repeated: Linux is already repeating the call for another reason. */
bool second_walk_is_due(struct request *req, const struct iatt *stat, bool is_repeated);
/* An OPEN has arrived, so the thread's walk is over. */
void second_walk_end(const struct request *req) nowait;
