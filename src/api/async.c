/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Data of open files, asked for by the program's thread and waited for by a fiber:
 *
 *     glfs_pread_async -> job -> a fiber of the lane: deed_do -> a callback thread: fn
 *                          `--> with a descriptor lease: ring.h --^ */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "api/data.h"
#include "api/image_guard.h"
#include "api/leased.h"
#include "api/place.h"
#include "api/ring.h"
#include "core/offload.h"
#include "graph/gate.h"

/* Earlier versions of the functions have this kind of callback. */
typedef void (*glfs_io_cbk34)(glfs_fd_t *fd, ssize_t ret, void *data);

enum { OWN_READ_BYTES_MAX = 32 << 10 }; /* a copy of so much costs less than a repeated read */

struct reply { /* one of them */
    glfs_io_cbk fn;
    glfs_io_cbk34 fn34;
    void *data;
};

struct job {
    struct callback callback; /* first */
    struct file *file;        /* entered */
    struct reply reply;
    struct deed deed;
    struct call call;
    long ret;
    struct held_lease *lease; /* while it is in the ring */
    struct lease_query query;
    struct ring_job ring_job;
    struct buf *own;          /* for a checked read, because the program's memory may change */
    struct iovec own_iov;
    TAILQ_ENTRY(job) link;    /* see order_enter, as the next two */
    uint64_t number;
    bool is_delayable;
    bool is_guarded;          /* it must pass the image's guard first */
    struct iovec iov[];       /* a copy: the program's may be on its stack */
};

static _Atomic unsigned jobs_in_graph;

/* A read that reached the end says so by ENOENT beside its count. */
static int errno_of(const struct job *job)
{
    if (job->ret < 0)
        return (int)-job->ret;
    return job->deed.op == FOP_READV && job->deed.is_at_end ? ENOENT : 0;
}

static void job_answer(struct callback *callback)
{
    struct job *job = (struct job *)callback;
    glfs_fd_t *fd = job->file->handle;
    ssize_t ret = job->ret < 0 ? -1 : job->ret;
    struct glfs_stat pre, post;
    bool has_pre = ret >= 0 && job->deed.op != FOP_READV;

    if (ret >= 0)
        image_guard_note(job->file, &job->deed, ret);
    glfs_stat_fill(job->file->volume, &job->deed.pre, &pre);
    glfs_stat_fill(job->file->volume, &job->deed.post, &post);
    errno = errno_of(job);
    if (job->reply.fn)
        job->reply.fn(fd, ret, has_pre ? &pre : NULL, ret >= 0 ? &post : NULL, job->reply.data);
    else if (job->reply.fn34)
        job->reply.fn34(fd, ret, job->reply.data);
    free(job);
    place_leave(fd);
}

static void job_end(struct job *job)
{
    if (job->deed.op != FOP_READV)
        file_change_end(job->file);
    callback_push(&job->callback);
}

static void job_do(struct job *job)
{
    struct graph *graph = job->file->volume->graph;

    graph_enter(graph);
    job->ret = deed_do(job->file, &job->call, &job->deed);
    graph_leave(graph);
}

static void job_run(void *arg)
{
    job_do(arg);
    job_end(arg);
}

/* A write that changes threads could be overtaken by a sync or truncation that was started after
 * it. So the file lists such writes, oldest first, and those calls wait for the earlier ones. */
static void order_enter(struct job *job, bool is_delayable)
{
    struct file *file = job->file;

    job->is_delayable = is_delayable;
    if (!is_delayable && job->deed.iov_count > 0)
        return;
    HOLD(&file->mutex);
    job->number = ++file->async_count;
    if (is_delayable)
        TAILQ_INSERT_TAIL(&file->delayable, job, link);
}

static void order_wait(const struct job *job)
{
    struct file *file = job->file;

    HOLD(&file->mutex);
    while (!TAILQ_EMPTY(&file->delayable) && TAILQ_FIRST(&file->delayable)->number < job->number)
        fcond_wait(&file->settled, &file->mutex, "glfs: earlier writes");
}

static void order_leave(struct job *job)
{
    struct file *file = job->file;

    if (!job->is_delayable)
        return;
    HOLD(&file->mutex);
    TAILQ_REMOVE(&file->delayable, job, link);
    fcond_wake_all(&file->settled);
}

static void job_run_in_order(void *arg)
{
    struct job *job = arg;

    if (job->deed.iov_count == 0)
        order_wait(job);
    job->ret = job->is_guarded ? image_guard_pass(job->file) : 0;
    if (job->ret == 0)
        job_do(job);
    order_leave(job);
    jobs_in_graph--;
    job_end(job);
}

static bool may_offload_copy(const struct job *job)
{
    uint64_t bytes = 0;

    for (int i = 0; i < job->deed.iov_count; i++)
        bytes += job->iov[i].iov_len;
    return bytes >= OFFLOAD_BYTES_MIN;
}

/* Appends keep the order in which they were started. */
static int job_start_in_graph(struct job *job)
{
    const bool may_move = job->deed.iov_count > 0 && !(job->file->fd->flags & O_APPEND);
    const unsigned count = ++jobs_in_graph;
    struct lane *lane = may_move ? offload_choose_lane(count) : lane_get(0);

    order_enter(job, job->is_guarded || (job->deed.op == FOP_WRITEV &&
                                         (lane != lane_get(0) || may_offload_copy(job))));
    const int ret = fiber_start_on(lane, "glfs async", job_run_in_order, job);
    if (ret < 0) {
        order_leave(job);
        jobs_in_graph--;
    }
    return ret;
}

static void own_copy_out(const struct job *job)
{
    const char *from = job->own->data, *end = from + job->ret;

    for (const struct iovec *iov = job->deed.iov; from < end; from += iov++->iov_len)
        if (iov->iov_len > 0) /* copy: see `own` */
            memcpy(iov->iov_base, from, MIN(iov->iov_len, (size_t)(end - from)));
}

static void job_complete_leased(struct ring_job *ring_job, struct ring_batch *batch)
{
    struct job *job = container_of(ring_job, struct job, ring_job);
    struct deed *deed = &job->deed;

    job->ret = leased_check(job->lease, &job->query, ring_job->io.iov, ring_job->io.result, false);
    if (job->own && job->ret > 0)
        own_copy_out(job);
    buf_unref(TAKE(job->own));
    if (deed->op == FOP_WRITEV)
        lease_io_note_write(job->lease);
    const struct iatt *stat = leased_batch_stat(batch, job->lease);
    held_lease_unref(TAKE(job->lease));
    if (stat && leased_end(job->file, &job->query, deed, job->ret, stat)) {
        deed->post = job->query.is_part ? job->query.stat : *stat;
        deed->is_at_end = deed->offset + (uint64_t)job->ret >= deed->post.size;
        job_end(job);
    } else if (fiber_start_on(lane_get(0), "glfs async", job_run, job) < 0) {
        job_run(job);
    }
}

/* false: it has to go through the graph. */
static bool job_start_leased(struct job *job)
{
    struct graph *graph = job->file->volume->graph;
    struct deed *deed = &job->deed;
    bool is_write = deed->op == FOP_WRITEV;

    if (is_write && (job->file->fd->flags & (O_DSYNC | O_DIRECT)) == O_DSYNC)
        return false; /* XFS would sync on the thread that drives the ring */
    if (gate_is_shut(graph)) /* an asynchronous call does not wait for an edit */
        return false;
    graph_enter(graph);
    job->lease = leased_begin(job->file, &job->call, deed, &job->query);
    graph_leave(graph);
    if (!job->lease)
        return false;
    job->ring_job = (struct ring_job){
        .io = { .fd = job->lease->fd, .is_write = is_write, .iov = deed->iov,
                .iov_count = deed->iov_count, .offset = job->query.offset },
        .complete = job_complete_leased,
        .is_direct = job->lease->flags & O_DIRECT,
    };
    if (job->lease->has_table && job->query.bytes > 0 && job->query.bytes <= OWN_READ_BYTES_MAX &&
        (job->own = buf_try_get(job->query.bytes))) {
        assert(!is_write);
        job->own_iov = (struct iovec){ job->own->data, job->query.bytes };
        job->ring_job.io.iov = &job->own_iov;
        job->ring_job.io.iov_count = 1;
    }
    if ((!is_write || lease_io_stat_cheaply(job->lease, &deed->pre) == 0) &&
        ring_submit(&job->ring_job))
        return true;
    buf_unref(TAKE(job->own));
    held_lease_unref(TAKE(job->lease));
    return false;
}

static int job_start(struct guest *guest, const struct deed *deed, struct reply reply)
{
    struct job *job = malloc(sizeof(*job) + (size_t)deed->iov_count * sizeof(job->iov[0]));

    if (!job)
        return -ENOMEM;
    *job = (struct job){ .callback.run = job_answer, .file = guest->file, .reply = reply,
                         .deed = *deed, .call = guest->call };
    if (deed->iov_count)
        memcpy(job->iov, deed->iov, (size_t)deed->iov_count * sizeof(job->iov[0]));
    job->deed.iov = job->iov;
    caller_set_owner(&job->call, job->file->owner);
    caller_fill_file(job->file, &job->call);
    place_enter_again(job->file->handle);
    if (deed->op != FOP_READV)
        file_change_begin(job->file);
    job->is_guarded = image_guard_is_due(job->file, deed);
    int ret = !job->is_guarded && job_start_leased(job) ? 0 : job_start_in_graph(job);
    if (ret < 0) {
        if (deed->op != FOP_READV)
            file_change_end(job->file);
        place_leave(job->file->handle);
        free(job);
    }
    return ret;
}

static int submit(glfs_fd_t *fd, struct deed *deed, bool is_here, struct reply reply)
{
    struct guest guest;
    int ret = guest_enter_file(&guest, fd);

    if (ret == 0) {
        deed->offset = is_here ? guest.file->offset : deed->offset;
        ret = deed_check(guest.file, deed);
    }
    if (ret == 0)
        ret = job_start(&guest, deed, reply);
    return (int)guest_answer(&guest, ret);
}

/* --- each function in both versions ----------------------------------------------------------- */

#define ALL(...) __VA_ARGS__
/* parameters: those between fd and fn, in parentheses, a comma behind each. What follows them is a
 * struct deed. */
#define ASYNC(name, node, is_here, parameters, ...)                                                \
    int name(glfs_fd_t *fd, ALL parameters glfs_io_cbk fn, void *data)                             \
    {                                                                                              \
        struct deed deed = { __VA_ARGS__ };                                                        \
        return submit(fd, &deed, is_here, (struct reply){ .fn = fn, .data = data });               \
    }                                                                                              \
    OLD_VERSION(name, node);                                                                       \
    int name##_old(glfs_fd_t *fd, ALL parameters glfs_io_cbk34 fn, void *data);                    \
    int name##_old(glfs_fd_t *fd, ALL parameters glfs_io_cbk34 fn, void *data)                     \
    {                                                                                              \
        struct deed deed = { __VA_ARGS__ };                                                        \
        return submit(fd, &deed, is_here, (struct reply){ .fn34 = fn, .data = data });             \
    }

#define NO_FLAGS int flags __attribute__((unused))
#define SYNCED .flags = (uint32_t)flags & O_SYNC /* of a write: nothing else means anything */
#define BUFFER(buf, bytes)                                                                         \
    .iov_count = 1, .iov = &(struct iovec){ (void *)(uintptr_t)(buf), (size_t)(bytes) }

ASYNC(glfs_read_async, GFAPI_3.4.0, true, (void *buf, size_t count, NO_FLAGS, ),
      .op = FOP_READV, BUFFER(buf, count))
ASYNC(glfs_write_async, GFAPI_3.4.0, true, (const void *buf, size_t count, int flags, ),
      .op = FOP_WRITEV, SYNCED, BUFFER(buf, count))
ASYNC(glfs_readv_async, GFAPI_3.4.0, true, (const struct iovec *iov, int count, NO_FLAGS, ),
      .op = FOP_READV, .iov = iov, .iov_count = count)
ASYNC(glfs_writev_async, GFAPI_3.4.0, true, (const struct iovec *iov, int count, int flags, ),
      .op = FOP_WRITEV, SYNCED, .iov = iov, .iov_count = count)
ASYNC(glfs_pread_async, GFAPI_3.4.0, false, (void *buf, size_t count, off_t offset, NO_FLAGS, ),
      .op = FOP_READV, BUFFER(buf, count), .offset = (uint64_t)offset)
ASYNC(glfs_pwrite_async, GFAPI_3.4.0, false,
      (const void *buf, int count, off_t offset, int flags, ),
      .op = FOP_WRITEV, SYNCED, BUFFER(buf, count), .offset = (uint64_t)offset)
ASYNC(glfs_preadv_async, GFAPI_3.4.0, false,
      (const struct iovec *iov, int count, off_t offset, NO_FLAGS, ),
      .op = FOP_READV, .iov = iov, .iov_count = count, .offset = (uint64_t)offset)
ASYNC(glfs_pwritev_async, GFAPI_3.4.0, false,
      (const struct iovec *iov, int count, off_t offset, int flags, ),
      .op = FOP_WRITEV, SYNCED, .iov = iov, .iov_count = count, .offset = (uint64_t)offset)
ASYNC(glfs_fsync_async, GFAPI_3.4.0, false, (), .op = FOP_FSYNC)
ASYNC(glfs_fdatasync_async, GFAPI_3.4.0, false, (), .op = FOP_FSYNC, .flags = 1)
ASYNC(glfs_ftruncate_async, GFAPI_3.4.0, false, (off_t length, ),
      .op = FOP_FTRUNCATE, .size = (uint64_t)length)
ASYNC(glfs_discard_async, GFAPI_3.5.0, false, (off_t offset, size_t len, ),
      .op = FOP_DISCARD, .offset = (uint64_t)offset, .size = len)
ASYNC(glfs_zerofill_async, GFAPI_3.5.0, false, (off_t offset, off_t len, ),
      .op = FOP_ZEROFILL, .flags = FALLOC_FL_PUNCH_HOLE, .offset = (uint64_t)offset,
      .size = (uint64_t)len)
