/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An XATTROP that runs on the worker of a CREATE, MKNOD or (F)SETATTR, to save a hand-off.
 *
 *     protocol/server   takes the lock and sets call->mark
 *     features/index    accepts it by setting `run`
 *     storage/posix     calls `run` after it has created the file, or before it changes attributes
 *
 * Either translator may decline, and the server then sends an ordinary XATTROP. A SETATTR changes
 * nothing and returns -FOP_DECLINED unless the mark is set and its counters were zero before. */
#pragma once

#include <string.h>

#include "core/dict.h"

struct call_mark;
/* Adds the deltas to the xattrs of `target` and sets mark->sums. */
typedef int call_mark_store_fn(struct call_mark *mark, void *target);

struct call_mark {
    const struct call *carrier; /* a copy of this call is a step of some other operation */
    struct inode *inode;
    struct dict *deltas; /* 32-bit counters */
    bool is_for_new_file;

    struct xlator *index;
    void (*run)(struct call_mark *mark, call_mark_store_fn *store, void *target);

    bool has_run;
    int ret;
    struct dict *sums; /* the server frees it */
};

/* Whether each counter now has the value that was added to it. */
static inline bool call_mark_was_clear(const struct call_mark *mark)
{
    const struct dict_value *added;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(mark->deltas, i, &added)); i++) {
        const struct dict_value *sum = dict_get(mark->sums, key);
        if (!sum || sum->type != DICT_PTR || sum->bytes != added->bytes ||
            (sum->bytes && memcmp(sum->data, added->data, sum->bytes) != 0))
            return false;
    }
    return true;
}
