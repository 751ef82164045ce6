/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Adds changes to a file's record before they run, since one that fails may have run in part. */
#include <linux/falloc.h>

#include "fop/fragments.h"
#include "fop/write_flags.h"
#include "graph/fop_call.h"
#include "xlators/storage/posix/ranges/table.h"

static struct data_change span(const struct fd *fd, uint64_t offset, uint64_t bytes)
{
    return (struct data_change){ fd ? fd->inode : NULL, offset,
                                 offset + MIN(bytes, RANGE_END - offset) };
}

/* An operation that is not listed, or an append, counts as a change of everything. */
struct data_change data_change_of(enum fop op, const void *args)
{
    const union fop_args *in = args;
    struct data_change all = { fop_subject(op, args), 0, RANGE_END };

    switch (op) {
    case FOP_WRITEV:
        if (!in->writev.fd || write_appends(in->writev.fd->flags, in->writev.flags))
            return all;
        return span(in->writev.fd, in->writev.offset, in->writev.payload.bytes);
    case FOP_TRUNCATE:
        return (struct data_change){ in->truncate.inode, in->truncate.offset, RANGE_END };
    case FOP_FTRUNCATE:
        return span(in->ftruncate.fd, in->ftruncate.offset, RANGE_END);
    case FOP_FALLOCATE:
        if (in->fallocate.flags & ~FALLOC_FL_KEEP_SIZE)
            return all;
        return span(in->fallocate.fd, in->fallocate.offset, in->fallocate.size);
    case FOP_DISCARD:
        return span(in->discard.fd, in->discard.offset, in->discard.size);
    case FOP_ZEROFILL:
        return span(in->zerofill.fd, in->zerofill.offset, in->zerofill.size);
    case FOP_COPY_FILE_RANGE:
        return span(in->copy_file_range.out, in->copy_file_range.out_offset,
                    in->copy_file_range.size);
    case FOP_OPEN:
        return in->open.flags & O_TRUNC ? all : (struct data_change){ 0 };
    default:
        return fop_info[op].modifies == MODIFIES_DATA ? all : (struct data_change){ 0 };
    }
}

void ranges_note(struct posix *posix, enum fop op, const void *args)
{
    struct ranges *ranges = posix->ranges;

    if (ranges->count == 0)
        return;
    const struct data_change change = data_change_of(op, args);
    if (!change.inode)
        return;
    HOLD(&ranges->mutex);
    struct ranges_entry *entry = ranges_find_locked(ranges, &change.inode->gfid);
    if (!entry || entry->is_blocked)
        return;
    if (change.end == RANGE_END)
        entry->record.floor = MIN(entry->record.floor, change.start);
    if (entry->record.floor <= RANGES_SMALL_FILE) {
        ranges_forget_locked(ranges, entry);
        return;
    }
    range_map_add(&entry->record.map, change.start, change.end, ranges_slots_max_locked(ranges));
    ranges_recount_locked(ranges, entry);
}

void ranges_note_read(struct posix *posix, const gfid_t *gfid, const struct dict *xdata)
{
    struct ranges *ranges = posix->ranges;
    struct ranges_read range;

    if (ranges->count == 0 || words_get(xdata, RANGES_READ_KEY, &range, sizeof(range)) < 0 ||
        range.start >= MIN(range.end, (uint64_t)INT64_MAX))
        return;
    HOLD(&ranges->mutex);
    struct ranges_entry *entry = ranges_find_locked(ranges, gfid);
    if (!entry || entry->is_blocked)
        return;
    range_map_add(&entry->read, range.start, range.end, ranges_slots_max_locked(ranges));
    ranges_recount_locked(ranges, entry);
}

void ranges_cut(struct posix *posix, const gfid_t *gfid, const struct dict *xdata, uint64_t size)
{
    struct ranges *ranges = posix->ranges;
    struct ranges_cut cut;

    if (words_get(xdata, RANGES_CUT_KEY, &cut, sizeof(cut)) < 0 || !cut.id ||
        size <= RANGES_SMALL_FILE)
        return;
    HOLD(&ranges->mutex);
    struct ranges_entry *entry = ranges_find_locked(ranges, gfid);
    if (entry && !entry->is_blocked)
        ranges_cut_locked(ranges, entry, cut, size);
}
