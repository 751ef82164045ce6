/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Proxied locks: fcntl locks that an NFS server holds for its clients. Their owner is the same
 * through every session, so a restarted or another server can take them too. Each session has its
 * own copy, which no other can take from it unnoticed. The mark is in the lock owner, because that
 * survives every translator that repeats or copies a lock. */
#pragma once

#include <string.h>

#include "fop/iatt.h"
#include "fop/keys.h"

enum {
    PROXIED_MARK_BYTES = sizeof(PROXIED_OWNER_MARK),
    PROXIED_ID_BYTES = 16
};

static inline struct lkowner proxied_owner(const void *id)
{
    struct lkowner owner = { .bytes = PROXIED_MARK_BYTES + PROXIED_ID_BYTES };

    memcpy(owner.data, PROXIED_OWNER_MARK, PROXIED_MARK_BYTES);
    memcpy(owner.data + PROXIED_MARK_BYTES, id, PROXIED_ID_BYTES);
    return owner;
}

static inline bool owner_is_proxied(const struct lkowner *owner)
{
    return owner->bytes == PROXIED_MARK_BYTES + PROXIED_ID_BYTES &&
           memcmp(owner->data, PROXIED_OWNER_MARK, PROXIED_MARK_BYTES) == 0;
}
