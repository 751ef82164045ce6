/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* New inodes that only their creator has leased. A lease covers a whole bucket, so without this
 * table their changes would be recalled from every client that has cached much. An entry may be
 * lost at any time, which only costs such a recall. The user provides the lock.
 *
 *     new_inode_expect(table, &gfid, holder, request);    // before anybody can see it
 *     new_inode_confirm(table, &gfid, request);           // it did not exist before
 */
#pragma once

#include "fop/cache_lease.h"

enum {
    NEW_INODE_SLOTS = 4096
};

struct cache_holder;

/* The pointers are only compared. */
struct new_inodes {
    struct new_inode {
        gfid_t gfid;
        const struct cache_holder *creator; /* NULL: a client without a cache */
        const void *request;
        bool is_confirmed;
    } slots[NEW_INODE_SLOTS];
};

static inline struct new_inode *new_inode_find(struct new_inodes *table, const gfid_t *gfid)
{
    struct new_inode *slot = &table->slots[cache_bucket(gfid) % NEW_INODE_SLOTS];

    return gfid_equal(&slot->gfid, gfid) ? slot : NULL;
}

static inline void new_inode_expect(struct new_inodes *table, const gfid_t *gfid,
                                    const struct cache_holder *creator, const void *request)
{
    const uint32_t index = cache_bucket(gfid) % NEW_INODE_SLOTS;

    table->slots[index] = (struct new_inode){ *gfid, creator, request, false };
}

static inline void new_inode_confirm(struct new_inodes *table, const gfid_t *gfid,
                                     const void *request)
{
    struct new_inode *entry = new_inode_find(table, gfid);

    if (entry && entry->request == request)
        entry->is_confirmed = true;
}

/* With every grant of a lease on an inode. */
static inline void new_inode_note_grant(struct new_inodes *table, const gfid_t *gfid,
                                        const struct cache_holder *holder)
{
    struct new_inode *entry = new_inode_find(table, gfid);

    if (entry && entry->creator != holder)
        *entry = (struct new_inode){ 0 };
}

static inline bool new_inode_is_unknown_to(struct new_inodes *table, const gfid_t *gfid,
                                           const struct cache_holder *holder)
{
    const struct new_inode *entry = new_inode_find(table, gfid);

    return entry && entry->is_confirmed && entry->creator != holder;
}
