/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/quota/saved_format.h"

#include <errno.h>

void saved_record_write(struct writer *w, const struct saved_record *record)
{
    writer_u32(w, record->kind);
    writer_gfid(w, &record->gfid);
    writer_u64(w, (uint64_t)record->usage.bytes);
    if (record->kind == SAVED_FILE)
        return;
    writer_u64(w, (uint64_t)record->usage.files);
    writer_u64(w, (uint64_t)record->usage.dirs);
    for (unsigned bit = 0; bit < QUOTA_BLAME_BITS; bit++)
        writer_u32(w, (uint32_t)record->usage.blames[bit]);
}

static bool figure_read(struct reader *r, int64_t *ret_figure)
{
    return reader_i64(r, ret_figure) == 0 && *ret_figure >= 0 && *ret_figure <= SAVED_FIGURE_MAX;
}

int saved_record_read(struct reader *r, struct saved_record *ret_record)
{
    struct usage *usage = &ret_record->usage;

    *ret_record = (struct saved_record){ 0 };
    if (reader_u32(r, &ret_record->kind) < 0 || reader_gfid(r, &ret_record->gfid) < 0 ||
        gfid_is_null(&ret_record->gfid) || !figure_read(r, &usage->bytes))
        return -EBADMSG;
    if (ret_record->kind == SAVED_FILE)
        return 0;
    if ((ret_record->kind != SAVED_COUNTER && ret_record->kind != SAVED_WHOLE) ||
        !figure_read(r, &usage->files) || !figure_read(r, &usage->dirs))
        return -EBADMSG;
    for (unsigned bit = 0; bit < QUOTA_BLAME_BITS; bit++)
        if (reader_i32(r, &usage->blames[bit]) < 0 || usage->blames[bit] < 0)
            return -EBADMSG;
    return 0;
}
