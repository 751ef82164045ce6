/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/locks/watch.h"

static struct lock_watch *watches;

void lock_watch_add(struct lock_watch *watch)
{
    watch->next = watches;
    watches = watch;
}

void lock_watch_remove(struct lock_watch *watch)
{
    struct lock_watch **at = &watches;

    while (*at && *at != watch)
        at = &(*at)->next;
    if (*at)
        *at = watch->next;
}

struct lock_watch *lock_watch_of(const struct inode_table *table)
{
    struct lock_watch *watch = watches;

    while (watch && watch->table != table)
        watch = watch->next;
    return watch && watch->is_armed ? watch : NULL;
}
