/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick refuses a change to a block that has failed its checksum. Leaving that brick behind would
 * cost all of its fragment, so the client first gives it the block again. */
#include <fcntl.h>

#include "fop/bitrot.h"
#include "fop/fop_codec.h"
#include "xlators/cluster/disperse/stripes.h"

/* The write needs no undo log, because it stores what the fragment should have already. It is sent
 * as the change was, so it has the same permissions. */
static int block_rewrite(struct disperse_burst *burst, const struct data_change *change,
                         unsigned brick, uint64_t block)
{
    const struct disperse *disperse = burst->disperse;
    const uint64_t length = fragment_length(burst->size, disperse->data_count);
    const uint64_t offset = block * BITROT_BLOCK_BYTES;
    const uint32_t bytes = (uint32_t)MIN(length - offset, BITROT_BLOCK_BYTES);
    const struct cluster_view view = burst_view(burst, change->call);
    const struct stripe_read read = { .offset = offset * disperse->data_count };
    AUTO(fd) anonymous = fd_anonymous(burst->base.inode);
    AUTO(dict) xdata = dict_new();
    FRAGMENTS fragments = { 0 };

    assert(offset < length && burst->is_settling && burst->sent == 0);
    if (!anonymous || !xdata ||
        (offset + bytes == length && dict_set_int(xdata, BITROT_ENDS_FILE_KEY, 1) < 0))
        return -ENOMEM;
    const int ret = stripes_rebuild(burst, change->call, &read, brick, bytes, &fragments);
    if (ret < 0)
        return ret;
    struct writev_args in = { .fd = fop_subject_fd(change->op, change->args[brick]) ?: anonymous,
                              .offset = offset,
                              .flags = O_WRONLY | FLAGS_GIVEN,
                              .xdata = xdata };
    fragments_lend(&fragments, brick, &in.payload);
    AUTO(fanout) fan = view_fanout(&view, BRICK_BIT(brick), FOP_WRITEV, &in);
    return legs_succeeded(fan) ? 0 : legs_error(fan, BRICK_BIT(brick));
}

void bad_blocks_rewrite(struct disperse_burst *burst, const struct data_change *change,
                        brick_set bricks)
{
    const unsigned data_count = burst->disperse->data_count;
    const uint64_t length = fragment_length(burst->size, data_count);
    const bool resizes = change->bytes == 0;
    const uint64_t start = resizes ? fragment_length(change->size, data_count) : change->offset;
    const uint64_t first = start / BITROT_BLOCK_BYTES;
    const uint64_t last = (start + MAX(change->bytes, 1) - 1) / BITROT_BLOCK_BYTES;
    const uint64_t count = (length + BITROT_BLOCK_BYTES - 1) / BITROT_BLOCK_BYTES;

    /* After a failure the brick refuses the change again, and is left behind. */
    for_each_brick(i, bricks & burst->current) {
        for (uint64_t block = first; block <= last && block < count; block++)
            (void)!block_rewrite(burst, change, i, block);
        if (resizes && last + 1 < count)
            (void)!block_rewrite(burst, change, i, count - 1);
    }
}
