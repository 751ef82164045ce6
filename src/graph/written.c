/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/written.h"

#include <fcntl.h>
#include <linux/falloc.h>

#include "fop/write_flags.h"

static struct extent span(uint64_t offset, uint64_t bytes)
{
    uint64_t end;

    return (struct extent){ offset, ckd_add(&end, offset, bytes) ? UINT64_MAX : end };
}

static struct extent extent_of(enum fop op, const union fop_args *in)
{
    const uint32_t in_place = FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE;

    switch (op) {
    case FOP_WRITEV:
        return span(in->writev.offset, in->writev.payload.bytes);
    case FOP_TRUNCATE:
        return span(in->truncate.offset, UINT64_MAX);
    case FOP_FTRUNCATE:
        return span(in->ftruncate.offset, UINT64_MAX);
    case FOP_FALLOCATE:
        return span(in->fallocate.offset,
                    in->fallocate.flags & ~in_place ? UINT64_MAX : in->fallocate.size);
    case FOP_DISCARD:
        return span(in->discard.offset, in->discard.size);
    case FOP_ZEROFILL:
        return span(in->zerofill.offset, in->zerofill.size);
    case FOP_COPY_FILE_RANGE:
        return in->copy_file_range.flags
                   ? span(0, UINT64_MAX)
                   : span(in->copy_file_range.out_offset, in->copy_file_range.size);
    default:
        return span(0, UINT64_MAX);
    }
}

bool written_by(enum fop op, const void *args, struct written *ret_written)
{
    const union fop_args *in = args;

    if (fop_info[op].modifies != MODIFIES_DATA && !(op == FOP_OPEN && (in->open.flags & O_TRUNC)))
        return false;
    *ret_written = (struct written){
        .inode = op == FOP_COPY_FILE_RANGE ? in->copy_file_range.out->inode : fop_subject(op, args),
        .extent = extent_of(op, in),
        .appends = op == FOP_WRITEV && write_appends(in->writev.fd->flags, in->writev.flags),
    };
    return ret_written->inode;
}
