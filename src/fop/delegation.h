/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Directory delegation: what mounts and bricks share (docs/spec/mortar-delegation.md). */
#pragma once

#include <string.h>

#include "core/dict.h"
#include "core/env.h"
#include "fop/keys.h"

#define DELEGATION_TERM_NS (4 * NS_PER_S)    /* for which a mount relies on a renewal */
#define DELEGATION_SILENCE_NS (8 * NS_PER_S) /* after which a brick may revoke the lease */
#define DELEGATION_RETRY_NS (45 * NS_PER_S)  /* for which a mount repeats a deferred change */
#define DELEGATION_RECALL_NS (60 * NS_PER_S) /* after which a brick gives up on a recall */

enum {
    DELEGATION_DIRS_MAX = 64, /* of one lease */
    DELEGATION_QUEUE_BYTES = 16 << 20,
    DELEGATION_TEXT_SIZE = 1024,
    DELEGATION_TAG_AT = 2,
    DELEGATION_TAG_BYTES = 4,
};

enum renewal_flags {
    RENEWAL_MAY_BEGIN = 1, /* no brick can have revoked the lease */
    RENEWAL_ENDS = 2,
};

struct delegated_dir {
    gfid_t gfid, parent;
    uint32_t name_hash;
};

/* All that a mount holds. It asks for a directory by adding it, and returns one by omitting it. */
struct renewal {
    uint64_t lease, serial;
    uint32_t flags;
    uint32_t queued_bytes;
    uint32_t failures; /* deferred changes of this lease that were lost */
    char first_failure[DELEGATION_TEXT_SIZE];
    uint32_t count;
    struct delegated_dir dirs[DELEGATION_DIRS_MAX];
};

must_check int renewal_put(struct dict *xdata, const struct renewal *renewal) nowait;
must_check int renewal_get(const struct dict *xdata, struct renewal *ret_renewal) nowait;

/* Whatever a mount defers below a delegated directory shares some bytes of its gfid, the tag. A
 * brick can therefore recognize such an inode before it exists. */
static inline void delegation_tag(const struct delegated_dir *dir, gfid_t *gfid)
{
    memcpy(gfid->bytes + DELEGATION_TAG_AT, dir->gfid.bytes + DELEGATION_TAG_AT,
           DELEGATION_TAG_BYTES);
}

static inline bool delegation_covers(const struct delegated_dir *dir, const gfid_t *gfid)
{
    return memcmp(gfid->bytes + DELEGATION_TAG_AT, dir->gfid.bytes + DELEGATION_TAG_AT,
                  DELEGATION_TAG_BYTES) == 0;
}
