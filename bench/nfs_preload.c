/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For LD_PRELOAD: makes fio's gfapi and gfapi_async engines use NFS through libnfs, because
 * Debian's fio has no NFS engine. `brick=HOST volume=VOL` then means nfs://HOST/VOL.
 *
 * O_DIRECT writes are stable writes, as with Linux's client. Each job has one connection. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include <nfsc/libnfs.h>

/* Version 6 takes the buffer first, and reads into it asynchronously too. */
#ifdef LIBNFS_API_V2
#define SPAN(buffer, bytes) buffer, bytes
#define READ_AT(buffer, bytes, offset) buffer, bytes, offset
#define WRITE_AT(buffer, bytes, offset) buffer, bytes, offset
#define COPY_TO(buffer) NULL
#else
#define SPAN(buffer, bytes) bytes, buffer
#define READ_AT(buffer, bytes, offset) offset, bytes
#define WRITE_AT(buffer, bytes, offset) offset, bytes, buffer
#define COPY_TO(buffer) buffer
#endif

typedef void done_fn(void *file, ssize_t ret, void *before, void *after, void *arg);

struct request {
    done_fn *done;
    void *arg, *read_buffer;
};

static thread_local struct {
    struct nfs_context *nfs;
    char host[256], path[1024];
    unsigned pending;
} job;

static int result_of(int ret)
{
    if (ret >= 0)
        return ret;
    errno = -ret;
    return -1;
}

void *glfs_new(const char *volume)
{
    snprintf(job.path, sizeof(job.path), "/%s", volume);
    job.nfs = nfs_init_context();
    return job.nfs;
}

int glfs_set_logging(void *fs, const char *path, int level)
{
    (void)fs, (void)path, (void)level;
    return 0;
}

int glfs_set_volfile_server(void *fs, const char *transport, const char *host, int port)
{
    (void)fs, (void)transport, (void)port;
    snprintf(job.host, sizeof(job.host), "%s", host);
    return 0;
}

int glfs_init(struct nfs_context *nfs)
{
    int ret = nfs_mount(nfs, job.host, job.path);

    if (ret < 0)
        fprintf(stderr, "cannot mount nfs://%s%s: %s\n", job.host, job.path, nfs_get_error(nfs));
    return result_of(ret);
}

int glfs_fini(struct nfs_context *nfs)
{
    nfs_destroy_context(nfs);
    return 0;
}

static const char *absolute(const char *path)
{
    snprintf(job.path, sizeof(job.path), "/%s", strcmp(path, ".") == 0 ? "" : path);
    return job.path;
}

int glfs_lstat(struct nfs_context *nfs, const char *path, struct stat *ret_stat)
{
    return result_of(nfs_stat(nfs, absolute(path), ret_stat));
}

int glfs_unlink(struct nfs_context *nfs, const char *path)
{
    return result_of(nfs_unlink(nfs, absolute(path)));
}

void *glfs_creat(struct nfs_context *nfs, const char *path, int flags, mode_t mode)
{
    int nfs_flags = O_RDWR | (flags & (O_DIRECT | O_SYNC) ? O_SYNC : 0);
    struct nfsfh *file = NULL;
    int ret = nfs_open(nfs, absolute(path), nfs_flags, &file);

    if (ret == -ENOENT) {
        ret = nfs_creat(nfs, absolute(path), (int)mode, &file) ?: nfs_close(nfs, file);
        ret = ret ?: nfs_open(nfs, absolute(path), nfs_flags, &file);
    }
    return result_of(ret) < 0 ? NULL : file;
}

int glfs_close(struct nfsfh *file)
{
    return result_of(nfs_close(job.nfs, file));
}

off_t glfs_lseek(struct nfsfh *file, off_t offset, int whence)
{
    uint64_t now = 0;
    return result_of(nfs_lseek(job.nfs, file, offset, whence, &now)) < 0 ? -1 : (off_t)now;
}

ssize_t glfs_read(struct nfsfh *file, void *buffer, size_t bytes, int flags)
{
    (void)flags;
    return result_of(nfs_read(job.nfs, file, SPAN(buffer, bytes)));
}

ssize_t glfs_write(struct nfsfh *file, const void *buffer, size_t bytes, int flags)
{
    (void)flags;
    return result_of(nfs_write(job.nfs, file, SPAN(buffer, bytes)));
}

int glfs_ftruncate(struct nfsfh *file, off_t size, void *before, void *after)
{
    (void)before, (void)after;
    return result_of(nfs_ftruncate(job.nfs, file, (uint64_t)size));
}

int glfs_fsync(struct nfsfh *file, void *before, void *after)
{
    (void)before, (void)after;
    return result_of(nfs_fsync(job.nfs, file));
}

int glfs_fdatasync(struct nfsfh *file, void *before, void *after)
{
    return glfs_fsync(file, before, after);
}

static struct request *request_new(done_fn *done, void *arg, void *read_buffer)
{
    struct request *request = malloc(sizeof(*request));

    if (!request)
        abort();
    *request = (struct request){ done, arg, read_buffer };
    job.pending++;
    return request;
}

/* A failed request ends the job, so that it cannot count as a fast one. */
static void fail(void)
{
    fprintf(stderr, "an NFS request failed: %s\n", nfs_get_error(job.nfs));
    abort();
}

static void request_done(int ret, struct nfs_context *nfs, void *data, void *arg)
{
    struct request *request = arg;

    (void)nfs;
    if (ret < 0)
        fail();
    if (request->read_buffer && ret > 0)
        memcpy(request->read_buffer, data, (size_t)ret);
    request->done(NULL, ret, NULL, NULL, request->arg);
    job.pending--;
    free(request);
}

int glfs_pread_async(struct nfsfh *file, void *buffer, size_t bytes, off_t offset, int flags,
                     done_fn *done, void *arg)
{
    (void)flags;
    return nfs_pread_async(job.nfs, file, READ_AT(buffer, bytes, (uint64_t)offset), request_done,
                           request_new(done, arg, COPY_TO(buffer)));
}

int glfs_pwrite_async(struct nfsfh *file, const void *buffer, int bytes, off_t offset, int flags,
                      done_fn *done, void *arg)
{
    (void)flags;
    return nfs_pwrite_async(job.nfs, file, WRITE_AT(buffer, (size_t)bytes, (uint64_t)offset),
                            request_done, request_new(done, arg, NULL));
}

int glfs_fsync_async(struct nfsfh *file, done_fn *done, void *arg)
{
    return nfs_fsync_async(job.nfs, file, request_done, request_new(done, arg, NULL));
}

int glfs_fdatasync_async(struct nfsfh *file, done_fn *done, void *arg)
{
    return glfs_fsync_async(file, done, arg);
}

/* fio sleeps while it waits for completions. That is when libnfs, which has no thread, runs. */
int usleep(useconds_t us)
{
    if (job.pending == 0)
        return nanosleep(&(struct timespec){ us / 1000000, us % 1000000 * 1000L }, NULL);
    struct pollfd events = { nfs_get_fd(job.nfs), (short)nfs_which_events(job.nfs), 0 };
    if (poll(&events, 1, 100) >= 0 && nfs_service(job.nfs, events.revents) < 0)
        fail();
    return 0;
}
