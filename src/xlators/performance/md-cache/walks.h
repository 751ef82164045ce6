/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Guesses what a program that walks a tree needs next, from the directories that it has listed.
 * Promises: the guesses of a kind that are never used cost at most as much as what is used.
 * The caller provides the lock. Nothing here waits, or is relied on for a result. */
#pragma once

#include <limits.h>
#include <sys/queue.h>

#include "core/map.h"
#include "graph/cache_policy.h"

enum {
    WALK_GROUPS_MAX = 32
};

struct walk_caller {
    uint32_t uid, gid, group_count, groups[WALK_GROUPS_MAX];
};

/* The uses of one kind. */
struct walk_stream {
    struct walk_caller caller;
    uint64_t credit, used_ns;
    unsigned unused_run; /* guesses since one was used */
    bool is_waiting;     /* the caller spends much of its time waiting for the bricks */
};

enum walk_order {
    ORDER_LISTED,
    ORDER_INODE,
    ORDER_NAME,
    WALK_ORDERS
};

struct walks {
    struct map entries; /* pointers, by gfid; while that is unknown, by directory and name */
    struct map dirs;    /* struct walk_dir, by gfid */
    TAILQ_HEAD(walk_dirs, walk_dir) nearest; /* the one that is needed soonest comes first */
    struct walk_stream stream[CACHE_FETCH_KINDS];
    enum walk_order order;
    uint64_t file_bytes_max;
    _Atomic unsigned nameless; /* entries without a gfid */
    uint64_t guesses, hits;
};

struct walk_guess {
    enum cache_fetch kind;
    struct walk_caller caller;
    gfid_t gfid, dir; /* gfid is null if the name must be looked up */
    uint32_t mode, size;
    char name[NAME_MAX + 1];
};

/* One operation of a program. */
struct walk_use {
    enum cache_fetch kind;
    const gfid_t *gfid;
    const struct call *call;
    uint64_t began_ns;
};

void walks_init(struct walks *walks) nowait;
/* Forgets everything. */
void walks_clear(struct walks *walks) nowait;

/* parent: of a directory that was guessed; NULL if a program has listed it. */
void walks_note_listing(struct walks *walks, const gfid_t *dir, const gfid_t *parent, uint32_t uid,
                        const struct dirents *entries) nowait;
/* Distribute lists directories without their attributes. */
void walks_note_name(struct walks *walks, const gfid_t *dir, const char *name, const gfid_t *gfid)
    nowait;
/* Returns whether the inode was listed and not guessed. Then walks_note_miss follows, if the bricks
 * had to be asked. */
bool walks_note_use(struct walks *walks, const struct walk_use *use) nowait;
void walks_note_miss(struct walks *walks, const struct walk_use *use) nowait;
bool walks_is_fetching(const struct walks *walks, enum cache_fetch kind, const gfid_t *gfid) nowait;

/* Returns whether there is something to fetch. walks_note_done must follow. */
bool walks_next(struct walks *walks, struct walk_guess *ret_guess) nowait;
void walks_note_done(struct walks *walks, const struct walk_guess *guess, bool was_fetched) nowait;
