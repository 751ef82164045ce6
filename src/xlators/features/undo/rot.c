/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes that replace blocks which features/bitrot-stub has found bad, and which no other brick
 * can rebuild. The log keeps the bytes as they are stored, and the blocks stay bad until the
 * commit: a rollback cannot put rot into a block that counts as good. */
#include <errno.h>

#include "core/env.h"
#include "fop/bitrot.h"
#include "xlators/features/undo/undo.h"

struct dict *rot_request(const struct dict *xdata)
{
    AUTO(dict) request = dict_copy(xdata);

    return request && dict_set_int(request, BITROT_AS_STORED_KEY, 1) == 0 ? TAKE(request) : NULL;
}

int rot_read(const struct fragment *fragment, uint64_t offset, uint64_t bytes,
             struct readv_reply *out)
{
    AUTO(dict) xdata = rot_request(NULL);

    readv_reply_fini(out);
    return xdata ? fragment_read(fragment, offset, bytes, xdata, out) : -ENOMEM;
}

bool rot_is_split(const struct fragment *fragment, uint64_t offset)
{
    struct readv_reply byte = { 0 };
    const int ret = offset % BITROT_BLOCK_BYTES
                        ? fragment_read(fragment, offset - 1, 1, NULL, &byte)
                        : 0;

    readv_reply_fini(&byte);
    return ret == -EIO;
}

struct noting {
    struct fragment *fragment;
    struct rot_range range;
};

static void note_work(void *arg)
{
    const struct noting *noting = arg;
    struct rot *rot = &noting->fragment->rot;
    struct rot_range joined = noting->range;

    HOLD(&noting->fragment->appending);
    for (unsigned i = rot->count; i-- > 0;) {
        const struct rot_range other = rot->ranges[i];
        if (other.start > joined.end || joined.start > other.end)
            continue;
        joined = (struct rot_range){ MIN(joined.start, other.start), MAX(joined.end, other.end) };
        rot->ranges[i] = rot->ranges[--rot->count];
    }
    if (rot->count < ROT_RANGES_MAX)
        rot->ranges[rot->count++] = joined;
}

void rot_note(struct fragment *fragment, uint64_t offset, uint64_t bytes)
{
    hop(pool_small(), note_work, &(struct noting){ fragment, { offset, offset + bytes } });
}

void rot_recall(struct fragment *fragment, const struct undo_log *log, uint64_t number)
{
    fragment->rot = (struct rot){ 0 };
    for (const struct undo_change *at = log->changes; at < log->changes + log->count; at++)
        if (at->has_replaced_rot && at->record.number <= number)
            rot_note(fragment, at->record.offset, at->record.bytes);
}

/* A block becomes good when one plain write covers it, or all that the fragment has of it. */
static int block_acquit(const struct fragment *fragment, uint64_t offset, uint64_t length)
{
    AUTO(dict) xdata = dict_new();
    AUTO(fd) fd = fd_anonymous(fragment->inode);
    struct readv_reply stored = { 0 };

    int ret = fd && xdata ? fragment_read(fragment, offset, 1, NULL, &stored) : -ENOMEM;
    ret = ret == -EIO ? rot_read(fragment, offset, BITROT_BLOCK_BYTES, &stored) : MIN(ret, 0);
    const struct writev_args in = {
        .fd = fd, .offset = offset, .payload = stored.payload, .xdata = xdata
    };
    if (ret > 0 && offset + (uint64_t)ret >= length)
        ret = dict_set_int(xdata, BITROT_ENDS_FILE_KEY, 1) ?: ret;
    if (ret > 0)
        ret = fragment_run(fragment, FOP_WRITEV, &in);
    readv_reply_fini(&stored);
    return MIN(ret, 0);
}

void rot_clear(const struct fragment *fragment, uint64_t length)
{
    for (unsigned i = 0; i < fragment->rot.count; i++) {
        const struct rot_range *range = &fragment->rot.ranges[i];
        uint64_t at = (range->start + BITROT_BLOCK_BYTES - 1) / BITROT_BLOCK_BYTES *
                      BITROT_BLOCK_BYTES;
        for (; at < length && MIN(at + BITROT_BLOCK_BYTES, length) <= range->end;
             at += BITROT_BLOCK_BYTES)
            (void)!block_acquit(fragment, at, length); /* it stays bad */
    }
}
