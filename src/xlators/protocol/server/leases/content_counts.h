/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Counts the changes of files' data, for the stamps of fop/content_stamp.h. Files share slots, so a
 * stamp may advance without a change, but never the reverse. A session's stamps leave out its own
 * latest run of changes. Everything is under the mutex of the cache holders. */
#pragma once

#include "fop/content_stamp.h"
#include "graph/fop_call.h"

struct session;

enum {
    CONTENT_SLOTS = 1 << 14
};

struct content_counts {
    uint32_t origin;
    struct content_slot {
        struct content_count {
            uint64_t writer;        /* of the latest one; 0: it counts for everybody */
            uint32_t total, before; /* the latter from before that writer's unbroken run */
        } changes, rewrites;
    } slots[CONTENT_SLOTS];
};

/* Around an operation that may change the inode. The end precedes the recall. */
struct content_change {
    uint64_t writer;
    bool is_of_data, is_one_write;
};
struct content_change content_change_begin(struct session *session, const struct call *call,
                                           enum fop op, const void *args, const gfid_t *gfid)
    nowait;
void content_change_end(struct session *session, const struct content_change *change,
                        const void *args, const void *reply, int ret, const gfid_t *gfid) nowait;
/* For a change that is no such operation. call NULL: it is not the session's own. */
void content_note_rewrite(struct session *session, const struct call *call, const gfid_t *gfid)
    nowait;
struct content_stamp content_stamp_locked(const struct session *session, const gfid_t *gfid) nowait;
