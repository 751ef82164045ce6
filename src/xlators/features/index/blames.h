/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which bricks the pending entries blame, so that a question about one brick need not read the
 * backlog of another. It is kept in memory only and read from the marks after each start, so it
 * does not depend on which program wrote the index.
 *
 * An entry is in `entries` with every tracked brick that its marks may blame. When there are too
 * many, the brick with the most entries is no longer tracked.
 *
 * Callers that name a gfid hold the inode's order lock. */
#pragma once

#include "core/map.h"
#include "graph/fop_call.h"

enum {
    BLAMES_ENTRIES_MAX = 16384,
    BLAMES_IDS_MAX = 63,
};

struct blames {
    pthread_mutex_t mutex;     /* over the rest */
    char *ids[BLAMES_IDS_MAX]; /* the brick of each bit */
    unsigned id_count;
    struct map entries; /* a set of bits for each gfid */
    size_t stale_count; /* of entries that are more than in use; only without `untracked` */
    uint64_t untracked;
    bool is_complete; /* the entries of earlier processes have been read */
    bool has_failed;  /* the latest attempt at that */
};

struct index;

void blames_init(struct blames *blames) nowait;
void blames_fini(struct blames *blames);

/* These marks are stored, or are about to be added. */
void blames_raise(struct index *index, const gfid_t *gfid, const struct dict *marks) nowait;
/* An addition has left these marks. xdata is that of its request. */
void blames_settle(struct index *index, const gfid_t *gfid, const struct dict *marks,
                   const struct dict *xdata) nowait;
/* The entry has left the index. */
void blames_forget(struct index *index, const gfid_t *gfid) nowait;
/* Its marks cannot be read, so every answer includes it. */
void blames_suspect(struct index *index, const gfid_t *gfid) nowait;

/* Whether these marks show that another brick is stale, and whether any entry's may. */
bool blames_show_stale(const struct index *index, const struct dict *marks) nowait;
bool blames_may_know_stale(struct blames *blames) nowait;

/* Around a reading of all entries. */
void blames_reset(struct blames *blames);
void blames_end_reading(struct blames *blames, bool has_succeeded) nowait;
bool blames_have_overflowed(struct blames *blames) nowait;

/* Answers PENDING_EXCEPT_KEY. -EAGAIN: it cannot tell. -EALREADY: it is still reading. */
must_check int blames_list(struct blames *blames, const char *ignored_ids, struct dict *reply);
