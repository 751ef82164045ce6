/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A block whose checksum says that it has data is no hole, even if the disk has made it one.
 * Whoever copies the file then reads it, and gets the data from another brick or an error. */
#include <errno.h>

#include "fop/holes.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    HOLE_TRIES_MAX = 64
};

struct search {
    uint64_t first, end, found; /* blocks */
};

static int sum_search(struct file *file, void *arg)
{
    struct search *search = arg;

    search->end = MIN(search->end, blocks_up_to(file->state->size));
    search->found = search->first < search->end ? sums_find(file->state, search->first, search->end)
                                                : search->end;
    return 0;
}

/* 1: the range has such a block. */
static int data_search(struct file *file, struct search *search)
{
    const int ret = file_enter(file, NO_BLOCK) ?: file_run(file, sum_search, search);

    file_leave(file);
    return ret == -ENOENT ? 0 : ret ?: search->found < search->end;
}

static int data_seek(struct file *file, struct call *call, const struct seek_args *in,
                     struct seek_reply *out)
{
    const int ret = fop_seek(first_child(file->bitrot->xl), call, in, out);
    struct search search = { .first = in->offset / SUM_BLOCK_BYTES,
                             .end = ret < 0 ? UINT64_MAX : blocks_up_to(out->offset) };

    if (ret < 0 ? ret != -ENXIO : out->offset == in->offset)
        return ret;
    const int found = data_search(file, &search);
    if (found <= 0 || in->offset >= file->state->size)
        return MIN(found, 0) ?: ret;
    out->offset = MAX(in->offset, search.found * SUM_BLOCK_BYTES);
    return 0;
}

/* The end of the file is always a hole. */
static int hole_seek(struct file *file, struct call *call, struct seek_args in,
                     struct seek_reply *out)
{
    for (unsigned tries = 0; tries < HOLE_TRIES_MAX; tries++) {
        int ret = fop_seek(first_child(file->bitrot->xl), call, &in, out);
        if (ret < 0 && ret != -ENXIO)
            return ret;
        const uint64_t block = (ret < 0 ? in.offset : out->offset) / SUM_BLOCK_BYTES;
        struct search search = { .first = block, .end = block + 1 };
        const int found = data_search(file, &search);
        if (found < 0)
            return found;
        if (tries == 0 && ret < 0 && in.offset >= file->state->size)
            return ret;
        if (ret < 0 || (found && (block + 1) * SUM_BLOCK_BYTES >= file->state->size))
            break;
        if (!found)
            return ret;
        seek_reply_fini(out);
        in.offset = (block + 1) * SUM_BLOCK_BYTES;
    }
    out->offset = MAX(in.offset, file->state->size);
    return 0;
}

int bitrot_seek(struct xlator *xl, struct call *call, const struct seek_args *in,
                struct seek_reply *out)
{
    FILE_USE file = { .bitrot = xl->state, .inode = in->fd->inode };

    if (dict_get(in->xdata, ALLOCATED_KEY) || in->offset > INT64_MAX) {
        const int ret = fop_seek(first_child(xl), call, in, out);
        if (out->xdata) /* the client then seeks, so each hole is checked */
            dict_remove(out->xdata, DATA_RANGES_KEY);
        return ret;
    }
    return in->what == SEEK_FOR_DATA ? data_seek(&file, call, in, out)
                                     : hole_seek(&file, call, *in, out);
}
