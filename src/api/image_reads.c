/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "api/image_reads.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/checksum.h"
#include "graph/gate.h"

enum {
    ALIGNMENT_BYTES = 4096
};

/* A guest may name one page in several buffers of a read, so only single buffers count. */
void image_reads_note(struct image_reads *reads, const struct deed *deed, long bytes)
{
    HOLD(&reads->mutex);
    if (deed->offset == 0) {
        reads->count = 0;
        reads->bytes = 0;
        return;
    }
    if (bytes <= 0 || deed->iov_count != 1 || reads->count == IMAGE_READS_MAX ||
        reads->bytes + (uint64_t)bytes > IMAGE_READ_BYTES_MAX)
        return;
    if (reads->count == 0)
        reads->mtime = deed->post.mtime;
    reads->bytes += (uint64_t)bytes;
    reads->list[reads->count++] = (struct image_read){
        deed->offset, (uint64_t)bytes, checksum_of(deed->iov[0].iov_base, (size_t)bytes, 0)
    };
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
