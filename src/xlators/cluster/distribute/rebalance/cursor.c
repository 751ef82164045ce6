/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/distribute/rebalance/cursor.h"

#include <errno.h>
#include <stdlib.h>

enum {
    FORMAT = 1,
    PENDING_MIN = 64,
};

int pending_dirs_push(struct pending_dirs *dirs, const gfid_t *gfid, bool has_only_files)
{
    if (dirs->count == dirs->size) {
        const size_t size = 2 * dirs->size + PENDING_MIN;
        struct pending_dir *larger = reallocarray(dirs->list, size, sizeof(*larger));
        if (!larger)
            return -ENOMEM;
        dirs->list = larger;
        dirs->size = size;
    }
    dirs->list[dirs->count++] = (struct pending_dir){ *gfid, has_only_files };
    return 0;
}

void pending_dirs_fini(struct pending_dirs *dirs)
{
    free(dirs->list);
    *dirs = (struct pending_dirs){ 0 };
}

void rebalance_cursor_encode(const struct rebalance_cursor *cursor, struct writer *w)
{
    writer_u32(w, FORMAT);
    writer_gfid(w, &cursor->task);
    writer_u64(w, cursor->epoch);
    writer_u32(w, cursor->pass);
    for (size_t i = 0; i < CURSOR_COUNTERS; i++)
        writer_u64(w, cursor->counters[i]);
    writer_u64(w, cursor->pending.count);
    for (size_t i = 0; i < cursor->pending.count; i++) {
        writer_gfid(w, &cursor->pending.list[i].gfid);
        writer_u32(w, cursor->pending.list[i].has_only_files);
    }
}

static int directory_decode(struct reader *r, struct pending_dirs *dirs)
{
    uint32_t has_only_files;
    gfid_t gfid;

    if (reader_gfid(r, &gfid) < 0 || gfid_is_null(&gfid) || reader_u32(r, &has_only_files) < 0 ||
        has_only_files > 1)
        return -EBADMSG;
    return pending_dirs_push(dirs, &gfid, has_only_files);
}

int rebalance_cursor_decode(struct reader *r, struct rebalance_cursor *ret_cursor)
{
    uint64_t count = 0;
    uint32_t format;
    int ret = 0;

    *ret_cursor = (struct rebalance_cursor){ 0 };
    if (reader_u32(r, &format) < 0 || format != FORMAT || reader_gfid(r, &ret_cursor->task) < 0 ||
        reader_u64(r, &ret_cursor->epoch) < 0 || reader_u32(r, &ret_cursor->pass) < 0 ||
        ret_cursor->pass > PASS_MOVE)
        return -EBADMSG;
    for (size_t i = 0; ret == 0 && i < CURSOR_COUNTERS; i++)
        ret = reader_u64(r, &ret_cursor->counters[i]);
    ret = ret ?: reader_u64(r, &count);
    for (uint64_t i = 0; ret == 0 && i < count; i++)
        ret = directory_decode(r, &ret_cursor->pending);
    if (ret < 0)
        pending_dirs_fini(&ret_cursor->pending);
    return ret;
}
