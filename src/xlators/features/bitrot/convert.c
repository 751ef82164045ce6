/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives checksums to data that has none, or only those of an earlier release. It goes from the
 * start of the file, and a span that fails its old checksum gets none that could match. */
#include <errno.h>

#include "core/env_extents.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    STEP_SPANS = 8, /* while the file is locked */
    EXTENTS_AT_ONCE = 64,
};

bool file_needs_sums(const struct file *file)
{
    const struct watched *state = file->state;

    return state->anchor.covered != SUMS_COVER_ALL &&
           (state->has_anchor || !file->bitrot->home.fs_has_sums);
}

/* A block that cannot be read now has nothing to be compared with later. */
static int span_convert(struct file *file, uint64_t span, struct examined *examined,
                        uint32_t ret_sums[SPAN_BLOCKS])
{
    bool has_unreadable = false;
    const int ret = span_examine(file, span, examined);

    for (size_t i = 0; ret == 0 && i < SPAN_BLOCKS; i++) {
        ret_sums[i] = examined->failed >> i & 1 ? SUM_NONE : examined->found[i];
        has_unreadable |= examined->marks[i] == MARK_UNREADABLE;
        if (examined->marks[i] == MARK_UNREADABLE)
            examined->marks[i] = MARK_DOUBTFUL;
    }
    return ret ?: has_unreadable ? marks_put(file, span, examined->marks, true) : 0;
}

/* What the file has reserved must stay writable on a full disk. */
static int reservations_cover(struct file *file, uint64_t first, uint64_t end)
{
    struct env_extent extents[EXTENTS_AT_ONCE];

    while (first < end) {
        const int count = env_extents(file->fd, first * SUM_BLOCK_BYTES, extents, EXTENTS_AT_ONCE);
        if (count <= 0)
            return count == -EOPNOTSUPP ? 0 : count;
        for (const struct env_extent *at = extents; at < extents + count; at++) {
            const uint64_t start = MAX(first, at->offset / SUM_BLOCK_BYTES);
            first = MAX(start + 1, blocks_up_to(at->offset + at->bytes));
            const int ret = at->is_written ? 0 : sums_reserve(file, start, MIN(first, end));
            if (ret < 0)
                return ret;
        }
    }
    return 0;
}

/* Holes need no entry, so the table must have nothing that an interrupted step has left. */
static int spans_convert(struct file *file, struct examined *examined, struct sums_anchor *anchor)
{
    const struct watched *state = file->state;
    const uint64_t end = spans_up_to(state->size);
    uint32_t sums[STEP_SPANS * SPAN_BLOCKS];
    uint64_t first = MIN(anchor->covered / SPAN_BLOCKS, end);
    const uint64_t was_covered = anchor->covered;
    size_t count = 0;
    int ret = anchor->covered ? env_ftruncate(state->table, anchor->covered * sizeof(*sums))
                              : table_create(file);

    first = old_span_find(&anchor->old, &state->old, first,
                          MIN(sums_find_data(file->fd, SPAN_BYTES, first), end));
    /* A change waits for the first step. */
    const uint64_t last = MIN(end, first + (anchor->covered ? STEP_SPANS : 1));
    for (; ret == 0 && first + count < last; count++)
        ret = span_convert(file, first + count, examined, sums + count * SPAN_BLOCKS);
    anchor->covered = last == end ? SUMS_COVER_ALL : last * SPAN_BLOCKS;
    for (size_t i = 0; i < count * SPAN_BLOCKS; i++)
        sums[i] = htobe32(sums[i]);
    return ret
               ?: file_write_at(state->table, sums, count * SPAN_BLOCKS * sizeof(*sums),
                                first * SPAN_BLOCKS * sizeof(*sums))
               ?: reservations_cover(file, was_covered,
                                     MIN(anchor->covered, INT64_MAX / SUM_BLOCK_BYTES));
}

/* The file is opened, because what is read may not be on disk yet. */
int file_convert(struct file *file, void *unused)
{
    struct watched *state = file->state;

    (void)unused;
    if (!file_needs_sums(file) || state->wrong_size || state->has_foreign)
        return file_needs_sums(file) ? -EAGAIN : 0;
    AUTO_FREE struct examined *examined = state->size > 0 ? examined_new() : NULL;
    const bool was_closed = state->anchor.run == SUMS_RUN_CLOSED;
    const bool had_anchor = state->has_anchor;
    struct sums_anchor anchor = state->anchor;
    int ret = examined || state->size == 0 ? 0 : -ENOMEM;
    if (ret == 0 && anchor.covered == 0 && state->size <= SPAN_BYTES) {
        ret = examined ? span_convert(file, 0, examined, anchor.sums) : 0;
        anchor.is_inline = true;
        anchor.covered = SUMS_COVER_ALL;
    } else if (ret == 0) {
        ret = spans_convert(file, examined, &anchor);
    }
    if (anchor.covered == SUMS_COVER_ALL || anchor.old.kind == OLD_INLINE)
        anchor.old = (struct old_sums){ 0 };
    anchor.run = file->bitrot->home.run;
    anchor.has_size = false;
    state->changes++;
    if (state->size > 0) {
        file->bitrot->has_converted = true;
        unsynced_note(state);
    }
    ret = ret ?: anchor_store(file, anchor);
    if (ret == 0 && was_closed) {
        if (had_anchor)
            opening_note(file);
        closer_note(file->bitrot, &file->inode->gfid, true);
    }
    tables_drop_unused(file);
    return ret;
}

/* A span that has failed keeps its checksum, and so goes on failing. */
static int edge_release(struct file *file, uint64_t span, struct examined *examined)
{
    const int ret = span * SPAN_BLOCKS < file->state->anchor.covered
                        ? 0
                        : span_examine(file, span, examined);

    if (ret < 0 || span * SPAN_BLOCKS < file->state->anchor.covered)
        return ret;
    if (examined->unreadable)
        return -EIO;
    return examined->failed ? 0 : old_spans_release(&file->state->old, span, span + 1);
}

int old_sums_release(struct file *file, const struct extent *extent)
{
    struct watched *state = file->state;
    const uint64_t size = state->size, end = MIN(extent->end, size);
    const uint64_t first = MAX(spans_up_to(extent->start), state->anchor.covered / SPAN_BLOCKS);
    const uint64_t reach = MIN(extent->end, MAX(size, extent->start) + PAYLOAD_BYTES_MAX);
    const uint64_t last = extent->end >= size ? spans_up_to(reach) : end / SPAN_BYTES;
    AUTO_FREE struct examined *examined = examined_new();
    int ret = examined ? 0 : -ENOMEM;

    assert(state->anchor.old.kind == OLD_TABLE);
    if (ret == 0 && extent->start % SPAN_BYTES)
        ret = edge_release(file, extent->start / SPAN_BYTES, examined);
    if (ret == 0 && extent->end < size && end % SPAN_BYTES && last >= first)
        ret = edge_release(file, last, examined);
    if (ret < 0 || extent->end != UINT64_MAX)
        return ret ?: old_spans_release(&state->old, first, last);
    struct sums_anchor anchor = state->anchor;
    anchor.old.zeros_end = MIN(anchor.old.zeros_end, first);
    return anchor_store(file, anchor) ?: old_table_cut(&state->old, first);
}
