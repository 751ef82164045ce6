/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/filling.h"

#include <stdlib.h>
#include <string.h>

#include "xlators/mount/fuse/pages/mode.h"
#include "xlators/mount/fuse/pages/state.h"

struct source { /* data, which zeros follow */
    const struct iovec *iov, *end;
    size_t done; /* of *iov */
};

/* Returns the next page, which is put together in `spare` if it is not in one piece. */
static const void *source_next(struct source *source, uint8_t *spare)
{
    size_t filled = 0;

    while (filled < COPY_BYTES && source->iov < source->end) {
        const uint8_t *from = (const uint8_t *)source->iov->iov_base + source->done;
        const size_t part = MIN(source->iov->iov_len - source->done, COPY_BYTES - filled);
        source->done += part;
        if (source->done == source->iov->iov_len)
            *source = (struct source){ source->iov + 1, source->end, 0 };
        if (part == COPY_BYTES)
            return from;
        memcpy(spare + filled, from, part);
        filled += part;
    }
    memset(spare + filled, 0, COPY_BYTES - filled);
    return spare;
}

static void pages_note(const struct handle *handle, uint64_t offset, uint64_t bytes,
                       struct source source)
{
    struct file_copies *copies = &handle->pages.file->copies;
    const uint64_t first = offset / COPY_BYTES;
    const uint64_t end = (offset + bytes + COPY_BYTES - 1) / COPY_BYTES;

    if (!copies->store || bytes == 0)
        return;
    const bool wants_copies = may_be_mapped(handle->fd->inode);
    AUTO_FREE uint8_t *spare = malloc(COPY_BYTES);
    if (!spare || offset % COPY_BYTES) {
        copies_drop(copies, first, end);
        return;
    }
    for (uint64_t index = first; index < end; index++)
        copies_note(copies, index, source_next(&source, spare), wants_copies);
}

const uint8_t *filling_data(const struct request *req)
{
    return req->landed ? (const uint8_t *)req->landed->data : (const uint8_t *)req->landed_data;
}

void filling_note_read(const struct request *req, const struct payload *data)
{
    const struct fuse_read_in *in = request_in(req);

    if (!(in->read_flags & FUSE_READ_LOCKOWNER))
        pages_note(handle_of(in->fh), in->offset, in->size,
                   (struct source){ data->iov, data->iov + data->segs, 0 });
}

/* The pages keep the bytes of a write that fails. A failed write-back leaves them changed. */
void filling_note_write(const struct request *req, int ret)
{
    const struct fuse_write_in *in = request_in(req);
    const struct handle *handle = handle_of(in->fh);
    struct file_copies *copies = &handle->pages.file->copies;
    const bool is_write_back = in->write_flags & FUSE_WRITE_CACHE;
    const uint8_t *data = filling_data(req);
    const uint64_t end = in->offset + in->size;

    if (ret < (int)in->size) {
        if (!is_write_back)
            copies_drop(copies, in->offset / COPY_BYTES, (end + COPY_BYTES - 1) / COPY_BYTES);
        return;
    }
    const uint32_t head = MIN((uint32_t)(-in->offset % COPY_BYTES), in->size);
    const uint32_t tail = (in->size - head) % COPY_BYTES;
    const struct iovec whole = { (void *)(uintptr_t)(data + head), in->size - head - tail };
    if (head > 0)
        copies_patch(copies, in->offset, data, head);
    pages_note(handle, in->offset + head, whole.iov_len, (struct source){ &whole, &whole + 1, 0 });
    if (tail > 0)
        copies_patch(copies, end - tail, data + in->size - tail, tail);
}

void filling_note_zeros(struct pages *pages, uint64_t start, uint64_t end)
{
    const uint64_t head = MIN(-start % COPY_BYTES, end - start);
    const uint64_t tail = (end - start - head) % COPY_BYTES;

    if (head > 0)
        copies_patch(&pages->copies, start, NULL, (uint32_t)head);
    copies_drop(&pages->copies, (start + head) / COPY_BYTES, end / COPY_BYTES);
    if (tail > 0)
        copies_patch(&pages->copies, end - tail, NULL, (uint32_t)tail);
}
