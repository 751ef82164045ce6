/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Second-chance eviction: using a retained inode sets a flag and takes no lock. */
#include "graph/inode_lru.h"

#include <assert.h>

void inode_lru_init(struct inode_lru *lru)
{
    *lru = (struct inode_lru){ .limit = INODE_LRU_DEFAULT };
    pthread_mutex_init(&lru->mutex, NULL);
    TAILQ_INIT(&lru->inodes);
}

void inode_lru_fini(struct inode_lru *lru)
{
    assert(lru->count == 0);
    pthread_mutex_destroy(&lru->mutex);
}

/* An inode over the limit, with the list's reference; or NULL. */
static struct inode *lru_evict(struct inode_lru *lru)
{
    HOLD(&lru->mutex);
    if (lru->count <= lru->limit)
        return NULL;
    for (uint32_t chances = lru->count;; chances--) {
        struct inode *inode = TAILQ_FIRST(&lru->inodes);
        TAILQ_REMOVE(&lru->inodes, inode, in_lru);
        if (!atomic_exchange(&inode->is_recent, false) || chances == 0) {
            inode->is_retained = false;
            lru->count--;
            return inode;
        }
        TAILQ_INSERT_TAIL(&lru->inodes, inode, in_lru);
    }
}

static void lru_trim(struct inode_lru *lru)
{
    struct inode *inode;

    while ((inode = lru_evict(lru)) != NULL)
        inode_unref(inode);
}

static void lru_insert(struct inode_lru *lru, struct inode *inode)
{
    HOLD(&lru->mutex);
    if (inode->is_retained)
        return;
    inode_ref(inode);
    inode->is_retained = true;
    TAILQ_INSERT_TAIL(&lru->inodes, inode, in_lru);
    lru->count++;
}

void inode_retain(struct inode *inode)
{
    if (!inode->is_recent)
        inode->is_recent = true;
    if (inode->is_retained)
        return;
    struct inode_lru *lru = inode_table_lru(inode->table);
    lru_insert(lru, inode);
    lru_trim(lru);
}

void inode_table_set_lru_limit(struct inode_table *table, uint32_t limit)
{
    struct inode_lru *lru = inode_table_lru(table);
    {
        HOLD(&lru->mutex);
        lru->limit = limit;
    }
    lru_trim(lru);
}

uint32_t inode_table_retained(struct inode_table *table)
{
    struct inode_lru *lru = inode_table_lru(table);

    HOLD(&lru->mutex);
    return lru->count;
}
