/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One record of a moving brick's list of changes (brick/changed_paths.h). */
#pragma once

#include "rpc/xdr.h"

enum {
    CHANGED_PATH_BYTES_MAX = 32 << 10
};

enum path_change {
    PATH_ENTRY, /* the name, and its inode's attributes and data; no names below it */
    PATH_TREE,  /* also everything below it */
    PATH_RANGE, /* as PATH_ENTRY, but of the data only from `start` to before `end` */
};

struct changed_path {
    uint32_t kind;
    uint64_t start, end;
    char *path; /* begins with a slash */
};

static inline void changed_path_write(struct writer *w, const struct changed_path *record)
{
    writer_u32(w, record->kind);
    writer_u64(w, record->start);
    writer_u64(w, record->end);
    writer_str(w, record->path);
}

/* The path points into the reader's bytes. */
must_check static inline int changed_path_read(struct reader *r, struct changed_path *ret_record)
{
    int ret = reader_u32(r, &ret_record->kind) ?: reader_u64(r, &ret_record->start);

    ret = ret ?: reader_u64(r, &ret_record->end);
    return ret ?: reader_str(r, CHANGED_PATH_BYTES_MAX, &ret_record->path);
}
