/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The journal's files, in .glusterfs/mortar/journal.GENERATION (docs/spec/mortar-journal.md). These
 * functions block, and their caller runs one at a time. */
#pragma once

#include "fop/journal.h"
#include "graph/xlator.h"

struct journal_store {
    struct xlator *xl;
    const char *brick;
    uint64_t generation;
    _Atomic uint64_t limit_bytes;
    int root, dir, segment;    /* descriptors, or -1 */
    _Atomic int intents[2];    /* likewise; operations write to them at any time */
    _Atomic bool is_sound;     /* it holds every change since `first` */
    _Atomic bool may_resume;   /* it is unsound, but the next process might go on with it */
    uint64_t first;            /* the oldest segment */
    struct journal_cursor end; /* in the newest */
    _Atomic uint64_t bytes;
    _Atomic uint64_t restarts; /* times that it lost its records, in this process */
};

struct store_start {
    struct journal_cursor cursor;
    uint64_t time_ns;
    bool was_empty;  /* the brick */
    bool was_unused; /* and it had never run */
    bool was_accepted;
};

void journal_store_init(struct journal_store *store, struct xlator *xl, const char *brick,
                        uint64_t generation);
/* Goes on with the existing records if nothing can be missing from them, and otherwise drops them.
 * is_late: the brick has been serving without it. A failure leaves it unsound. */
void journal_store_open(struct journal_store *store, bool is_late, bool is_empty);
/* is_final: removes the files. */
void journal_store_close(struct journal_store *store, bool is_final);
/* Invalidates all cursors, before a change that cannot be recorded. While may_resume is set, that
 * has failed, and must be repeated before each change. */
void journal_store_break(struct journal_store *store, int error);
/* Starts again, and tells readers that the other journals of the set do not count either. */
void journal_store_accept(struct journal_store *store);
/* Appends an interval's batches, and empties its intents. An unsound store starts again. */
void journal_store_append(struct journal_store *store, const struct writer *batches, unsigned slot);
must_check int journal_store_first(struct journal_store *store, struct store_start *ret_start);
/* Appends whole batches after *cursor and before `end` to out, and advances *cursor. -ESTALE: a
 * cursor is not of this journal, or the records are gone. */
must_check int journal_store_read(struct journal_store *store, struct journal_cursor *cursor,
                                  const struct journal_cursor *end, struct writer *out);
