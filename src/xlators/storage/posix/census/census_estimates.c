/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The file of census_estimates_put. */
#include <errno.h>
#include <stdlib.h>

#include "brick/layout.h"
#include "core/small_file.h"
#include "xlators/storage/posix/census/census.h"

#define ESTIMATES_PATH BRICK_OWN_DIR "/" QUOTA_ESTIMATES_FILE

enum {
    ESTIMATES_BYTES_MAX = 32 << 20,
};

struct estimates {
    int root;
    const void *in;
    uint8_t *out;
    size_t bytes;
    int ret;
};

static void replace_hop(void *arg)
{
    struct estimates *job = arg;

    (void)env_mkdirat(job->root, BRICK_OWN_DIR, 0700); /* it usually exists */
    job->ret = small_file_replace(
        &(struct small_file){ job->root, ESTIMATES_PATH, job->in, .bytes = job->bytes });
}

static void append_hop(void *arg)
{
    struct estimates *job = arg;
    AUTO_FD fd = env_openat(job->root, ESTIMATES_PATH, O_WRONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    struct stat st;

    job->ret = fd < 0 ? fd : env_fstat(fd, &st);
    if (job->ret < 0)
        return;
    const struct iovec iov = { (void *)job->in, job->bytes };
    const ssize_t written = env_pwritev(fd, &iov, 1, (uint64_t)st.st_size, 0);
    job->ret = written < 0 ? (int)written : (size_t)written < job->bytes ? -ENOSPC : 0;
}

int census_estimates_put(struct census *census, const void *data, size_t bytes, bool appends)
{
    struct estimates job = { .root = census_posix(census)->root_fd, .in = data, .bytes = bytes };

    hop(pool_default(), appends ? append_hop : replace_hop, &job);
    return job.ret;
}

static void read_hop(void *arg)
{
    struct estimates *job = arg;
    AUTO_FD fd = env_openat(job->root, ESTIMATES_PATH, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    struct stat st;

    if (fd < 0 || env_fstat(fd, &st) < 0 || st.st_size == 0)
        return;
    const size_t size = (size_t)MIN(st.st_size, (off_t)ESTIMATES_BYTES_MAX);
    AUTO_FREE uint8_t *data = malloc(size);
    const ssize_t bytes = data ? env_preadv(fd, &(struct iovec){ data, size }, 1, 0) : -ENOMEM;
    if (bytes <= 0)
        return;
    job->bytes = (size_t)bytes;
    job->out = TAKE(data);
}

uint8_t *census_estimates_get(struct census *census, size_t *ret_bytes)
{
    struct estimates job = { .root = census_posix(census)->root_fd };

    hop(pool_default(), read_hop, &job);
    *ret_bytes = job.bytes;
    return job.out;
}
