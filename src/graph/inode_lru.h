/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The idle inodes that a table retains. Private to inode.c and inode_lru.c; see inode_retain. */
#pragma once

#include "graph/inode.h"

struct inode_lru {
    pthread_mutex_t mutex;
    TAILQ_HEAD(, inode) inodes; /* oldest first; the list holds a reference to each */
    uint32_t count, limit;
};

void inode_lru_init(struct inode_lru *lru) nowait;
void inode_lru_fini(struct inode_lru *lru) nowait;
struct inode_lru *inode_table_lru(struct inode_table *table) nowait;
