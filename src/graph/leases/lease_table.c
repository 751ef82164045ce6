/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/leases/lease_table.h"

#include <errno.h>

#include "core/env.h"

#define POLL_NS (10 * NS_PER_MS)
#define PINNED_WAIT_NS NS_PER_S

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, lease_entry) entries; /* newest first */
static _Atomic uint64_t writers_ended;

static bool matches(const struct lease_entry *entry, const struct lease_filter *filter)
{
    return (!filter->inode || entry->inode == filter->inode) &&
           (!filter->gfid || gfid_equal(&entry->inode->gfid, filter->gfid)) &&
           (!filter->holder || entry->holder == filter->holder) &&
           (!filter->holder_pid || entry->holder_pid == *filter->holder_pid) &&
           (!filter->except_pid || entry->holder_pid != *filter->except_pid) &&
           (!filter->is_for_root || !entry->is_for_user) &&
           (!filter->is_pinned || (entry->rights & BYPASS_PINNED)) &&
           (!filter->rights || (entry->rights & filter->rights));
}

void lease_table_add(struct lease_entry *entry)
{
    assert(entry->rights & (BYPASS_READ | BYPASS_WRITE));
    HOLD(&mutex);
    LIST_INSERT_HEAD(&entries, entry, link);
}

void lease_table_remove(struct lease_entry *entry)
{
    HOLD(&mutex);
    writers_ended += (entry->rights & BYPASS_WRITE) != 0;
    LIST_REMOVE(entry, link);
}

uint64_t lease_table_writers_ended(void)
{
    return writers_ended;
}

bool lease_table_has_holder(const struct lease_entry *entry)
{
    HOLD(&mutex);
    return entry->holder != NULL;
}

void lease_table_return(const void *holder, uint64_t id)
{
    struct lease_entry *entry;

    HOLD(&mutex);
    LIST_FOREACH(entry, &entries, link)
    {
        if (entry->holder == holder && entry->id == id) {
            entry->holder = NULL;
            return;
        }
    }
}

void lease_table_abandon(const void *holder)
{
    struct lease_entry *entry;

    HOLD(&mutex);
    LIST_FOREACH(entry, &entries, link)
    {
        if (entry->holder == holder)
            entry->holder = NULL;
    }
}

/* Returns the union of the rights that are still out. */
static unsigned mark_recalled(const struct lease_filter *filter)
{
    struct lease_entry *entry;
    unsigned rights = 0;

    HOLD(&mutex);
    LIST_FOREACH(entry, &entries, link)
    {
        if (matches(entry, filter)) {
            entry->is_recalled = !(entry->rights & BYPASS_PINNED);
            rights |= entry->rights;
        }
    }
    return rights;
}

int lease_table_recall(const struct lease_filter *filter, uint64_t until_ns)
{
    uint64_t pinned_until_ns = env_now_ns() + PINNED_WAIT_NS;

    for (;;) {
        unsigned rights = mark_recalled(filter);
        if (!rights)
            return 0;
        uint64_t now_ns = env_now_ns();
        if (now_ns >= until_ns || ((rights & BYPASS_PINNED) && now_ns >= pinned_until_ns))
            return -EBUSY;
        env_sleep(POLL_NS);
    }
}

unsigned lease_table_review(void *holder, const struct lease_review *review)
{
    struct lease_entry *entry;
    unsigned count = 0;

    HOLD(&mutex);
    LIST_FOREACH(entry, &entries, link)
    {
        if (entry->holder != holder)
            continue;
        count++;
        if (entry->is_recall_sent || (entry->rights & BYPASS_PINNED))
            continue;
        if (entry->is_recalled || !review->is_allowed(holder, entry->inode, entry->rights)) {
            entry->is_recalled = true;
            entry->is_recall_sent = review->send_recall(holder, entry->id);
        }
    }
    return count;
}

unsigned lease_table_list(const struct lease_filter *filter, struct lease_info *ret_list,
                          unsigned max)
{
    const struct lease_entry *entry;
    unsigned count = 0;

    HOLD(&mutex);
    LIST_FOREACH(entry, &entries, link)
    {
        if (!matches(entry, filter))
            continue;
        if (count < max)
            ret_list[count] = (struct lease_info){
                .gfid = entry->inode->gfid,
                .rights = entry->rights,
                .holder_pid = entry->holder_pid,
                .opener_pid = entry->opener_pid,
                .is_recalled = entry->is_recalled,
                .has_holder = entry->holder != NULL,
            };
        count++;
    }
    return count;
}
