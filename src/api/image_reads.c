/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "api/image_reads.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "fop/checksum.h"
#include "graph/gate.h"

#define PAUSE_NS NS_PER_S

enum {
    ALIGNMENT_BYTES = 4096,
    BUFFERS_MAX = 3, /* QEMU pads a read of its metadata at both ends */
};

/* A guest may name one page in several buffers of a read. */
static bool has_distinct_buffers(const struct deed *deed)
{
    if (deed->iov_count > BUFFERS_MAX)
        return false;
    for (const struct iovec *a = deed->iov; a < deed->iov + deed->iov_count; a++)
        for (const struct iovec *b = deed->iov; b < a; b++)
            if ((uintptr_t)a->iov_base < (uintptr_t)b->iov_base + b->iov_len &&
                (uintptr_t)b->iov_base < (uintptr_t)a->iov_base + a->iov_len)
                return false;
    return true;
}

/* Owned; NULL: no memory. */
static char *buffers_join(const struct deed *deed, size_t bytes)
{
    char *joined = malloc(bytes);
    size_t done = 0;

    for (const struct iovec *at = deed->iov; joined && done < bytes; at++) {
        const size_t piece = MIN(at->iov_len, bytes - done);
        memcpy(joined + done, at->iov_base, piece);
        done += piece;
    }
    return joined;
}

/* QEMU reloads an image, after a pause, by reading its header again. It also reads that sector
 * several times while it opens one. */
static void header_note_locked(struct image_reads *reads)
{
    if (env_now_ns() >= reads->latest_ns + PAUSE_NS) {
        reads->count = 0;
        reads->bytes = 0;
    }
    reads->replaceable = reads->count;
}

static struct image_read *replaceable_find_locked(struct image_reads *reads, uint64_t offset,
                                                  uint64_t bytes)
{
    for (struct image_read *read = reads->list; read < reads->list + reads->replaceable; read++)
        if (read->offset == offset && read->bytes == bytes)
            return read;
    return NULL;
}

void image_reads_note(struct image_reads *reads, const struct deed *deed, long bytes)
{
    HOLD(&reads->mutex);
    if (deed->offset == 0)
        header_note_locked(reads);
    reads->latest_ns = env_now_ns();
    if (bytes <= 0 || !has_distinct_buffers(deed))
        return;
    struct image_read *read = replaceable_find_locked(reads, deed->offset, (uint64_t)bytes);
    const bool has_room = reads->count < IMAGE_READS_MAX &&
                          reads->bytes + (uint64_t)bytes <= IMAGE_READ_BYTES_MAX;
    AUTO_FREE char *data = read || has_room ? buffers_join(deed, (size_t)bytes) : NULL;
    if (!data)
        return;
    if (reads->count == 0)
        reads->mtime = deed->post.mtime;
    if (!read) {
        read = &reads->list[reads->count++];
        reads->bytes += (uint64_t)bytes;
    }
    *read = (struct image_read){ deed->offset, (uint64_t)bytes,
                                 checksum_of(data, (size_t)bytes, 0) };
}

static bool read_get(struct image_reads *reads, unsigned index, struct image_read *ret_read)
{
    HOLD(&reads->mutex);
    if (index >= reads->count)
        return false;
    *ret_read = reads->list[index];
    return true;
}

static bool has_mtime(struct image_reads *reads, struct timespec mtime)
{
    HOLD(&reads->mutex);
    return reads->mtime.sec == mtime.tv_sec && reads->mtime.nsec == mtime.tv_nsec;
}

static int read_verify(struct file *file, const struct image_read *read)
{
    const size_t room = (read->bytes / ALIGNMENT_BYTES + 1) * ALIGNMENT_BYTES;
    AUTO_FREE void *buffer = aligned_alloc(ALIGNMENT_BYTES, room);
    const struct iovec iov = { buffer, read->bytes };
    struct deed deed = { .op = FOP_READV, .iov = &iov, .iov_count = 1, .offset = read->offset };
    struct call call = { .pid = env_pid() };

    if (!buffer)
        return -ENOMEM;
    caller_fill_file(file, &call);
    caller_set_owner(&call, file->owner);
    graph_enter(file->volume->graph);
    const long bytes = deed_do(file, &call, &deed);
    graph_leave(file->volume->graph);
    if (bytes < 0)
        return (int)bytes;
    return checksum_of(buffer, (size_t)bytes, 0) == read->checksum ? 0 : -ESTALE;
}

/* Another mtime proves nothing: replicas and leases can differ in it. */
int image_reads_verify(struct image_reads *reads, struct file *file)
{
    struct image_read read;
    struct stat st;
    int ret = 0;

    if (!read_get(reads, 0, &read))
        return 0;
    if (glfs_fstat(file->handle, &st) < 0)
        return -errno;
    if (has_mtime(reads, st.st_mtim))
        return 0;
    for (unsigned i = 0; ret == 0 && read_get(reads, i, &read); i++)
        ret = read_verify(file, &read);
    return ret;
}
