/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What travels with a held write: a new file's attributes, or a sync (mortar-compounds.md). */
#pragma once

#include "fop/compound.h"
#include "graph/fop_call.h"

struct attributes {
    int32_t valid; /* 0: none */
    struct iatt stat;
};

/* Shared by a chunk and the operation that waits for it. Only the chunk's fiber touches the rest
 * once it is sending; before that, the translator's mutex protects it. */
struct riders {
    _Atomic unsigned refs;
    struct attributes held;   /* acknowledged, so a failure is a delayed error */
    struct attributes wanted; /* those and a change that is waited for, and may be refused */
    enum sync_mode sync;      /* never together with attributes */
    _Atomic bool is_delivered;
    struct iatt result; /* once all are delivered */
};

struct riders *riders_new(void) nowait;
struct riders *riders_ref(struct riders *riders) nowait;
void riders_unref(struct riders *riders) nowait;
AUTO_DEFINE(riders, riders_unref)

/* Copies the valid fields of `from`. */
void attributes_apply(struct iatt *stat, const struct attributes *from) nowait;
void attributes_merge(struct attributes *to, const struct attributes *from) nowait;

/* The xdata for the WRITE. NULL: nothing rides, or no memory. */
struct dict *riders_request(const struct riders *riders) nowait;
void riders_note_reply(struct riders *riders, const struct writev_reply *out) nowait;
/* Sends the attributes that no WRITE has carried. Fails only if the held ones do. */
must_check int riders_finish(struct riders *riders, struct xlator *child, const struct call *call,
                             struct fd *fd);
