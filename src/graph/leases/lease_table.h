/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The descriptor leases that this process's bricks have granted. One never times out: it stays in
 * the table until its grantor has verified that it is no longer in use.
 *
 *     granted --> recall wanted --> recall sent --> without a holder --> removed
 *      add           recall           review         return, abandon
 *
 * The grantor owns each entry. Holders and everybody else refer to entries only by value. */
#pragma once

#include "graph/bypass.h"

struct lease_entry {
    struct inode *inode; /* referenced by the grantor */
    unsigned rights;     /* enum bypass */
    int32_t holder_pid;  /* the mount or libgfapi process */
    int32_t opener_pid;  /* the application, as its client reported it */
    bool is_for_user;    /* its opener is known not to be root */
    uint64_t id;         /* unique for its holder */

    /* Under the table's mutex once the entry is added. */
    const void *holder; /* only compared; NULL: returned, or its holder has disconnected */
    bool is_recalled, is_recall_sent;
    LIST_ENTRY(lease_entry) link;
};

/* Selects leases. A field that is zero matches all. */
struct lease_filter {
    const struct inode *inode;
    const gfid_t *gfid;
    const void *holder;
    const int32_t *holder_pid, *except_pid;
    unsigned rights; /* any of these */
    bool is_pinned, is_for_root;
};

/* A copy of an entry, for reports. */
struct lease_info {
    gfid_t gfid;
    unsigned rights;
    int32_t holder_pid, opener_pid;
    bool is_recalled, has_holder;
};

void lease_table_add(struct lease_entry *entry) nowait;
void lease_table_remove(struct lease_entry *entry) nowait;
/* How many write leases have been removed so far. */
uint64_t lease_table_writers_ended(void) nowait;
bool lease_table_has_holder(const struct lease_entry *entry) nowait;

/* The holder gives one lease back, which also acknowledges a recall. */
void lease_table_return(const void *holder, uint64_t id) nowait;
/* The holder has disconnected. */
void lease_table_abandon(const void *holder) nowait;

/* Marks the leases for recall and waits until none is left. -EBUSY at until_ns. Pinned leases
 * cannot be recalled, so for them it waits only long enough for a recent close to arrive. */
must_check int lease_table_recall(const struct lease_filter *filter, uint64_t until_ns);

struct lease_review {
    /* Both run under the table's mutex and never wait. */
    bool (*is_allowed)(void *holder, struct inode *inode, unsigned rights);
    bool (*send_recall)(void *holder, uint64_t id); /* false: try again at the next review */
};
/* Sends recalls for the holder's leases that are marked or no longer allowed. Returns how many
 * leases it has. */
unsigned lease_table_review(void *holder, const struct lease_review *review) nowait;

/* Copies up to max matching leases and returns the number of all that match. */
unsigned lease_table_list(const struct lease_filter *filter, struct lease_info *ret_list,
                          unsigned max) nowait;
static inline unsigned lease_table_count(const struct lease_filter *filter)
{
    return lease_table_list(filter, NULL, 0);
}
