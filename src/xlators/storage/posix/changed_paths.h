/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* While a brick is copied to another disk, it records which inodes, ranges and names change, so
 * that a further pass visits only those (brick/changed_paths.h).
 *
 * Note a change after it is made, or under the lock of its name or inode. Taking such a lock notes
 * it already. Mortar's own directories need no notes, because every pass compares them. */
#pragma once

#include "core/map.h"
#include "graph/xlator.h"

struct posix;

struct change_period {
    uint64_t token;
    struct map inodes; /* by gfid: a struct range_map */
    struct map names;  /* by the parent's gfid and the name: an enum path_change */
    size_t weight;     /* entries and words of ranges */
};

struct changed_paths {
    pthread_mutex_t mutex; /* innermost */
    _Atomic bool is_on;
    struct change_period period;
};

/* Its attributes and its handle, and these bytes. */
void changed_inode_note(struct posix *posix, const gfid_t *gfid, uint64_t start, uint64_t end)
    nowait;
void changed_name_note(struct posix *posix, const gfid_t *parent, const char *name) nowait;
/* After an operation that may have changed something. */
void changed_operation_note(struct posix *posix, enum fop op, const void *args) nowait;

/* CHANGED_PATHS_REQUEST: lists the running period, and begins that of "token" unless it is 0. */
void changed_paths_ask(struct posix *posix, const struct json_t *request);
/* After the last change: lists the running period. */
void changed_paths_stop(struct posix *posix);
