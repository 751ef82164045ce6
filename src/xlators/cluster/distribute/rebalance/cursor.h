/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where a round of rebalance goes on after an interruption (docs/spec/mortar-migration.md). */
#pragma once

#include "fop/codec_parts.h"

enum pass_kind {
    PASS_LINK,
    PASS_MOVE
};

struct pending_dir {
    gfid_t gfid;
    bool has_only_files; /* its subdirectories are done, or pending themselves */
};

/* A stack. */
struct pending_dirs {
    struct pending_dir *list;
    size_t count, size;
};

enum {
    CURSOR_COUNTERS = 8
};

struct rebalance_cursor {
    gfid_t task;
    uint64_t epoch; /* of the volume's bricks */
    uint32_t pass;  /* enum pass_kind */
    uint64_t counters[CURSOR_COUNTERS];
    struct pending_dirs pending;
};

must_check int pending_dirs_push(struct pending_dirs *dirs, const gfid_t *gfid, bool has_only_files)
    nowait;
void pending_dirs_fini(struct pending_dirs *dirs) nowait;

void rebalance_cursor_encode(const struct rebalance_cursor *cursor, struct writer *w) nowait;
/* On success its `pending` is the caller's. -EBADMSG: it is damaged. */
must_check int rebalance_cursor_decode(struct reader *r, struct rebalance_cursor *ret_cursor)
    nowait;
