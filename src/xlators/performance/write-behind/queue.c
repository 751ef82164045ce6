/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/performance/write-behind/queue.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/env.h"
#include "fop/caller.h"
#include "fop/write_flags.h"
#include "graph/gate.h"
#include "graph/set_id.h"

enum {
    QUEUE_CHUNKS_MAX = 16,
    FULL_LINK_FACTOR = 4,
    FIRST_WRITE_BYTES_MAX = 128 << 10,
    HELD_BYTES_MAX = 64 << 20, /* for all files; above it writes are sent directly */
};
#define ANY_OFFSET UINT64_MAX           /* after a sync, the next write waits for another */
#define STREAM_GAP_NS (100 * NS_PER_MS) /* bounds the age of the attributes in a reply */
#define TRICKLE_NS (2 * NS_PER_MS)
#define GATHER_NS (50 * NS_PER_MS)
#define DEATH_POLL_NS (100 * NS_PER_MS)
#define EXIT_WAIT_NS (5 * NS_PER_S)

static _Atomic unsigned chunks_in_process;
static _Atomic pid_t their_process; /* a forked child inherits the count, but not the fibers */

struct chunk {
    TAILQ_ENTRY(chunk) in_queue, in_all;
    struct write_behind *wb;
    struct queue *queue;
    struct fd *fd;
    struct inode *inode; /* valid as long as `queue` is set */
    struct deferred_errors *errors;
    struct riders *riders; /* or NULL. A chunk may have nothing else */
    struct call call;
    int32_t pid; /* of the first writer */
    struct buf *buf;
    char *data;
    uint64_t number, offset, due_ns;
    uint32_t bytes, room; /* room: how many more bytes may join it */
    uint32_t sent, flags;
    bool is_append, is_sending;
    bool is_last_try; /* it fails if the bricks have no space */
    int stall;        /* the bricks had no space, and it waits for a drain to try again */
    bool is_outdated; /* the bricks refused it, and it waits for the graph to be edited */
    int failure;      /* of an earlier chunk: sending this one would leave a gap */
    uint32_t groups[];
};

static struct deferred_errors *errors_of(struct write_behind *wb, struct fd *fd)
{
    struct deferred_errors *errors = slot_get(&fd->slots, wb->xl);
    struct deferred_errors *fresh = errors ? NULL : calloc(1, sizeof(*fresh));

    if (!fresh)
        return errors;
    errors = slot_add(&fd->slots, wb->xl, fresh);
    if (errors != fresh)
        free(fresh);
    return errors;
}

struct queue *queue_of(struct write_behind *wb, struct inode *inode)
{
    struct queue *queue = slot_get(&inode->slots, wb->xl);
    struct queue *fresh = queue ? NULL : calloc(1, sizeof(*fresh));

    if (!fresh)
        return queue;
    TAILQ_INIT(&fresh->chunks);
    fcond_init(&fresh->changed);
    queue = slot_add(&inode->slots, wb->xl, fresh);
    if (queue != fresh)
        free(fresh);
    return queue;
}

/* --- errors ----------------------------------------------------------------------------------- */

static void for_write_set_locked(struct write_behind *wb, struct deferred_errors *errors, int error)
{
    assert(!errors->for_write || wb->unreported > 0);
    wb->unreported += (error != 0) - (errors->for_write != 0);
    errors->for_write = error;
}

void deferred_errors_free(struct write_behind *wb, struct deferred_errors *errors)
{
    HOLD(&wb->mutex);
    for_write_set_locked(wb, errors, 0);
    free(errors);
}

int deferred_errors_restore(struct write_behind *wb, struct fd *fd,
                            const struct deferred_errors *former)
{
    /* Only the operations on a file with a queue look for errors. */
    struct deferred_errors *errors = queue_of(wb, fd->inode) ? errors_of(wb, fd) : NULL;

    if (!errors)
        return -ENOMEM;
    HOLD(&wb->mutex);
    for_write_set_locked(wb, errors, former->for_write);
    errors->for_sync = former->for_sync;
    return 0;
}

struct unreported_search {
    struct write_behind *wb;
    int error;
};

static void unreported_find(struct fd *fd, void *arg)
{
    struct unreported_search *search = arg;
    const struct deferred_errors *errors = slot_get(&fd->slots, search->wb->xl);

    HOLD(&search->wb->mutex);
    if (errors && errors->for_write)
        search->error = errors->for_write;
}

int deferred_error_of_file(struct write_behind *wb, struct inode *inode)
{
    struct unreported_search search = { .wb = wb };

    if (inode && wb->unreported)
        inode_fds_each(inode, unreported_find, &search);
    return search.error;
}

int deferred_error_take(struct write_behind *wb, struct fd *fd, enum fop op)
{
    struct deferred_errors *errors = slot_get(&fd->slots, wb->xl);

    if (!errors)
        return 0;
    HOLD(&wb->mutex);
    int error = op == FOP_WRITEV ? errors->for_write : errors->for_sync;
    if (op != FOP_FLUSH)
        for_write_set_locked(wb, errors, 0);
    if (op == FOP_FSYNC)
        errors->for_sync = 0;
    return error;
}

static void fail_next_sync(struct fd *fd, void *arg)
{
    const struct chunk *chunk = arg;
    struct deferred_errors *errors = errors_of(chunk->wb, fd);

    HOLD(&chunk->wb->mutex);
    if (errors)
        errors->for_sync = chunk->failure;
}

static void chunk_fail(struct chunk *chunk, int error)
{
    char gfid[UUID_TEXT_SIZE];

    log_error(chunk->wb->xl, error, "a delayed write to gfid %s failed: fsync and close will fail",
              gfid_format(&chunk->fd->inode->gfid, gfid));
    count_add(&chunk->wb->failures, 1);
    {
        HOLD(&chunk->wb->mutex);
        for_write_set_locked(chunk->wb, chunk->errors, error);
        chunk->errors->for_sync = error;
        chunk->queue->replied_ns = 0;
        for (struct chunk *later = chunk; later; later = TAILQ_NEXT(later, in_queue))
            if (later->errors == chunk->errors) {
                later->failure = error;
                later->room = 0;
            }
    }
    inode_fds_each(chunk->fd->inode, fail_next_sync, chunk);
}

/* --- sending ---------------------------------------------------------------------------------- */

static uint64_t memory_of(const struct chunk *chunk)
{
    return chunk->buf->capacity + FIBER_STACK_BYTES;
}

static bool sets_attributes(const struct chunk *chunk)
{
    return chunk->riders && (chunk->riders->held.valid || chunk->riders->wanted.valid);
}

static bool overlap(const struct chunk *a, const struct chunk *b)
{
    return a->is_append || b->is_append || sets_attributes(a) || sets_attributes(b) ||
           (a->offset < b->offset + b->bytes && b->offset < a->offset + a->bytes);
}

/* A chunk that can still grow waits for all earlier ones, so a slow writer's file has no holes. */
static bool is_blocked_locked(const struct chunk *chunk)
{
    const struct chunk *earlier = TAILQ_FIRST(&chunk->queue->chunks);

    for (; earlier != chunk; earlier = TAILQ_NEXT(earlier, in_queue))
        if (chunk->room || chunk->wb->strict_ordering || earlier->stall || overlap(earlier, chunk))
            return true;
    return false;
}

/* Returns the failure of an earlier chunk, or 0. */
static int await_earlier(struct chunk *chunk)
{
    pthread_mutex_t *mutex = &chunk->wb->mutex;
    struct fcond *changed = &chunk->queue->changed;

    HOLD(mutex);
    for (;;) {
        if (chunk->stall || is_blocked_locked(chunk))
            fcond_wait(changed, mutex, "earlier writes");
        else if (!chunk->room || fcond_wait_until(changed, mutex, "more writes", chunk->due_ns) < 0)
            break;
    }
    chunk->room = 0;
    chunk->is_sending = true;
    return chunk->failure;
}

static void note_reply_locked(struct queue *queue, const struct iatt *stat)
{
    assert(queue->stat || queue->count == 0);
    if (!queue->stat && !(queue->stat = calloc(1, sizeof(*queue->stat))))
        return; /* the next write is sent directly, too */
    uint64_t size = queue->count ? MAX(queue->stat->size, stat->size) : stat->size;

    *queue->stat = *stat;
    queue->stat->size = size;
    queue->replied_ns = env_now_ns();
}

static int send_rest(struct chunk *chunk)
{
    AUTO(dict) xdata = riders_request(chunk->riders);
    struct writev_args in = {
        .fd = chunk->fd,
        .offset = chunk->offset + chunk->sent,
        .flags = chunk->flags,
        .xdata = xdata,
    };
    struct writev_reply out = { 0 };
    struct call call = chunk->call;

    if (!call.owner.bytes) { /* on the wire it is the pid then, and the writer may hold locks */
        const uint32_t pid = htole32((uint32_t)chunk->pid);
        call.owner.bytes = sizeof(pid);
        memcpy(call.owner.data, &pid, sizeof(pid));
    }
    payload_add(&in.payload, buf_ref(chunk->buf),
                (uint32_t)(chunk->data - (char *)chunk->buf->data) + chunk->sent,
                chunk->bytes - chunk->sent);
    count_add(&chunk->wb->requests_sent, 1);
    int ret = fop_writev(first_child(chunk->wb->xl), &call, &in, &out);
    if (ret == (int)in.payload.bytes)
        riders_note_reply(chunk->riders, &out);
    if (ret > 0) {
        HOLD(&chunk->wb->mutex);
        chunk->sent += (uint32_t)ret;
        if (chunk->queue->replied_ns)
            note_reply_locked(chunk->queue, &out.poststat);
    }
    /* The bits may have been set after the reply that the frontend has seen. */
    if (ret > 0)
        ret = set_id_clear(first_child(chunk->wb->xl), &chunk->call, in.fd->inode, in.fd,
                           &out.poststat)
                  ?: ret;
    payload_fini(&in.payload);
    writev_reply_fini(&out);
    return ret == 0 ? -EIO : MIN(ret, 0);
}

/* A write that found no space was not applied, so it is safe to repeat, even an append. */
static bool stall(struct chunk *chunk, int error)
{
    HOLD(&chunk->wb->mutex);
    if ((error != -ENOSPC && error != -EDQUOT) || chunk->is_last_try)
        return false;
    chunk->stall = error;
    chunk->is_sending = false;
    chunk->queue->replied_ns = 0;
    fcond_wake_all(&chunk->queue->changed);
    fcond_wake_all(&chunk->wb->chunk_ended);
    return true;
}

/* While it waits the chunk does not use the child, so the graph can be edited. */
static bool await_graph(struct chunk *chunk, unsigned attempt)
{
    struct write_behind *wb = chunk->wb;

    if (!topology_may_wait(wb->xl->graph))
        return false;
    {
        HOLD(&wb->mutex);
        chunk->is_outdated = true;
        chunk->queue->replied_ns = 0;
        fcond_wake_all(&chunk->queue->changed);
        fcond_wake_all(&wb->chunk_ended);
    }
    topology_pause(attempt);
    graph_enter(wb->xl->graph);
    {
        HOLD(&wb->mutex);
        chunk->is_outdated = false;
    }
    graph_leave(wb->xl->graph);
    return true;
}

static void chunk_free(struct chunk *chunk)
{
    riders_unref(chunk->riders);
    buf_unref(chunk->buf);
    free(chunk);
}

static void chunk_end(struct chunk *chunk)
{
    struct write_behind *wb = chunk->wb;
    struct queue *queue = chunk->queue;
    struct inode *inode = inode_ref(chunk->inode);

    inode_retain(inode); /* a lookup under way must still find queue->ended */
    fd_unref(chunk->fd); /* first, so that the close which waits for us holds the last reference */
    {
        HOLD(&wb->mutex);
        TAILQ_REMOVE(&queue->chunks, chunk, in_queue);
        queue->ended = ++wb->clock;
        queue->bytes -= chunk->bytes;
        queue->count--;
        chunk->queue = NULL;
        fcond_wake_all(&queue->changed);
    }
    inode_unref(inode);

    HOLD(&wb->mutex); /* last, since the graph may be freed afterwards */
    TAILQ_REMOVE(&wb->chunks, chunk, in_all);
    wb->held_bytes -= memory_of(chunk);
    chunks_in_process--;
    chunk_free(chunk);
    fcond_wake_all(&wb->chunk_ended);
}

static void chunk_run(void *arg)
{
    struct chunk *chunk = arg;
    unsigned refusals = 0;

    while (await_earlier(chunk) == 0) {
        int ret = 0;
        while (ret == 0 && chunk->sent < chunk->bytes)
            ret = send_rest(chunk);
        if (chunk->riders && chunk->riders->is_delivered)
            count_add(&chunk->wb->riders_delivered, 1);
        if (ret == 0)
            ret = riders_finish(chunk->riders, first_child(chunk->wb->xl), &chunk->call, chunk->fd);
        if (ret < 0 && stall(chunk, ret))
            continue;
        if (ret == -FOP_OUTDATED && await_graph(chunk, refusals++))
            continue;
        if (ret < 0)
            chunk_fail(chunk, ret == -FOP_OUTDATED ? -ENOTCONN : ret);
        break;
    }
    chunk_end(chunk);
}

/* --- waiting ---------------------------------------------------------------------------------- */

static void hurry_locked(struct chunk *chunk, enum drain_mode mode)
{
    if (chunk->room || chunk->stall)
        fcond_wake_all(&chunk->queue->changed);
    chunk->room = 0;
    chunk->stall = 0;
    chunk->is_last_try |= mode == DRAIN_DROP;
}

static int stall_of_locked(const struct queue *queue)
{
    const struct chunk *chunk;

    TAILQ_FOREACH(chunk, &queue->chunks, in_queue)
    {
        if (chunk->stall)
            return chunk->stall;
    }
    return 0;
}

static bool is_outdated_locked(const struct queue *queue)
{
    const struct chunk *chunk;

    TAILQ_FOREACH(chunk, &queue->chunks, in_queue)
    {
        if (chunk->is_outdated)
            return topology_may_wait(chunk->wb->xl->graph);
    }
    return false;
}

/* Waits until no chunk up to `number` is left. -ETIMEDOUT: it is time to look at the caller. */
static int await_chunks(struct write_behind *wb, struct queue *queue, uint64_t number,
                        enum drain_mode mode)
{
    uint64_t until_ns = env_now_ns() + DEATH_POLL_NS;
    int ret = 0;

    HOLD(&wb->mutex);
    while (ret == 0 && queue->count && TAILQ_FIRST(&queue->chunks)->number <= number) {
        ret = mode == DRAIN_KEEP ? stall_of_locked(queue) : 0;
        if (is_outdated_locked(queue))
            ret = -FOP_OUTDATED;
        if (ret == 0)
            ret = fcond_wait_until(&queue->changed, &wb->mutex, "delayed writes", until_ns);
    }
    return ret;
}

static int await_or_die(struct write_behind *wb, struct queue *queue, const struct call *call,
                        uint64_t number, enum drain_mode mode)
{
    int ret;

    while ((ret = await_chunks(wb, queue, number, mode)) == -ETIMEDOUT)
        if (call && caller_is_dying(call))
            return -EINTR;
    return ret;
}

int queue_drain(struct write_behind *wb, struct queue *queue, const struct call *call,
                enum drain_mode mode)
{
    uint64_t number = 0;
    struct chunk *chunk;

    if (!queue->count)
        return 0;
    {
        HOLD(&wb->mutex);
        TAILQ_FOREACH(chunk, &queue->chunks, in_queue)
        {
            hurry_locked(chunk, mode);
            number = chunk->number;
        }
    }
    return await_or_die(wb, queue, call, number, mode);
}

static bool is_any_active_locked(const struct write_behind *wb, enum drain_mode mode)
{
    const struct chunk *chunk;

    TAILQ_FOREACH(chunk, &wb->chunks, in_all)
    {
        bool is_stuck = chunk->queue && stall_of_locked(chunk->queue) &&
                        (chunk->stall || (!chunk->is_sending && is_blocked_locked(chunk)));
        if (mode == DRAIN_KEEP && chunk->queue &&
            (chunk->is_outdated ||
             (is_outdated_locked(chunk->queue) && !chunk->is_sending && is_blocked_locked(chunk))))
            continue;
        if (!is_stuck)
            return true;
    }
    return false;
}

void queues_drain_all(struct write_behind *wb, enum drain_mode mode)
{
    struct chunk *chunk;

    HOLD(&wb->mutex);
    TAILQ_FOREACH(chunk, &wb->chunks, in_all)
    {
        if (chunk->queue)
            hurry_locked(chunk, mode);
    }
    while (is_any_active_locked(wb, mode))
        fcond_wait(&wb->chunk_ended, &wb->mutex, "delayed writes");
}

void queues_init_process(void)
{
    if (atomic_exchange(&their_process, getpid()) != getpid())
        chunks_in_process = 0;
}

/* For a libgfapi program that exits without closing its files. Its event loop still runs. */
__attribute__((destructor)) static void await_chunks_at_exit(void)
{
    if (!chunks_in_process || their_process != getpid() || lane_self())
        return;
    uint64_t until_ns = env_now_ns() + EXIT_WAIT_NS;
    while (chunks_in_process && env_now_ns() < until_ns)
        env_sleep(NS_PER_MS);
}

/* --- queueing --------------------------------------------------------------------------------- */

void queue_note_write(struct write_behind *wb, struct queue *queue, const struct writev_args *in,
                      const struct iatt *stat)
{
    HOLD(&wb->mutex);
    note_reply_locked(queue, stat);
    queue->next_offset = in->offset + in->payload.bytes;
    queue->is_unwritten = false;
}

void queue_note_sync(struct write_behind *wb, struct queue *queue, const struct iatt *stat)
{
    HOLD(&wb->mutex);
    if (queue->stat)
        return; /* a later write has replied */
    note_reply_locked(queue, stat);
    queue->next_offset = ANY_OFFSET;
}

/* A shell ignores the result of close, but uses O_EXCL only with noclobber. */
void queue_note_creation(struct write_behind *wb, struct queue *queue, const struct call *call,
                         const struct create_args *in, const struct iatt *stat)
{
    struct deferred_errors *errors = errors_of(wb, in->fd);

    HOLD(&wb->mutex);
    if (!errors || queue->count)
        return;
    note_reply_locked(queue, stat);
    errors->has_created = queue->is_unwritten = true;
    queue->created_ns = queue->replied_ns;
    queue->creator = call->pid;
    queue->next_offset = 0;
    if (!(in->flags & O_EXCL))
        queue->replied_ns = 0;
}

void queue_end_stream(struct write_behind *wb, struct queue *queue)
{
    HOLD(&wb->mutex);
    queue->replied_ns = queue->created_ns = 0;
    queue->is_unwritten = false;
    if (queue->count == 0)
        free(TAKE(queue->stat));
}

static bool is_same_caller(const struct call *a, const struct call *b)
{
    return a->uid == b->uid && a->gid == b->gid && a->owner.bytes == b->owner.bytes &&
           memcmp(a->owner.data, b->owner.data, a->owner.bytes) == 0 &&
           memcmp(a->lease_id, b->lease_id, sizeof(a->lease_id)) == 0;
}

/* A write is never split, so an append stays in one piece. */
static bool join_locked(struct queue *queue, const struct call *call, const struct writev_args *in)
{
    struct chunk *tail = TAILQ_LAST(&queue->chunks, chunks);

    if (!tail || !tail->bytes || tail->room < in->payload.bytes || tail->fd != in->fd ||
        tail->flags != in->flags ||
        (!tail->is_append && tail->offset + tail->bytes != in->offset) ||
        !is_same_caller(&tail->call, call))
        return false;
    payload_copy_out(&in->payload, tail->data + tail->bytes); /* copy: gathers small writes */
    tail->bytes += in->payload.bytes;
    tail->room -= in->payload.bytes;
    if (!tail->room)
        fcond_wake_all(&queue->changed);
    return true;
}

static int acknowledge_locked(struct write_behind *wb, struct queue *queue,
                              const struct writev_args *in, struct writev_reply *out)
{
    uint32_t bytes = in->payload.bytes;
    uint64_t start = write_appends(in->fd->flags, in->flags) ? queue->stat->size : in->offset;

    out->prestat = *queue->stat;
    queue->stat->size = MAX(queue->stat->size, start + bytes);
    out->poststat = *queue->stat;
    queue->next_offset = in->offset + bytes;
    queue->bytes += bytes;
    queue->is_unwritten = false;
    wb->writes_held++;
    return (int)bytes;
}

/* The frontend removes set-ID bits after a write, by the mode in its reply. */
static bool is_streaming_locked(const struct queue *queue)
{
    return queue->replied_ns && env_now_ns() < queue->replied_ns + STREAM_GAP_NS &&
           !(queue->stat->mode & (S_ISUID | S_ISGID));
}

static void fill(struct chunk *chunk, const struct payload *payload, uint64_t capacity)
{
    struct buf *own = payload->segs == 1 ? payload->buf[0] : NULL;

    chunk->bytes = payload->bytes;
    if (own && capacity <= payload->bytes && payload->bytes >= own->capacity / 2) {
        chunk->buf = buf_ref(own);
        chunk->data = payload->iov[0].iov_base;
        return;
    }
    capacity = MAX(capacity, (uint64_t)payload->bytes);
    chunk->buf = buf_get(capacity);
    chunk->data = chunk->buf->data;
    chunk->room = (uint32_t)capacity - payload->bytes;
    payload_copy_out(payload, chunk->data); /* copy: the caller may reuse its memory */
}

/* It runs as the writer, but with no pid: the writer's death must not cancel it. */
static struct chunk *chunk_new(struct write_behind *wb, struct queue *queue,
                               const struct call *call, const struct writev_args *in)
{
    struct deferred_errors *errors = errors_of(wb, in->fd);
    size_t group_bytes = call->group_count * sizeof(call->groups[0]);
    struct chunk *chunk = errors ? malloc(sizeof(*chunk) + group_bytes) : NULL;

    if (!chunk)
        return NULL;
    *chunk = (struct chunk){
        .wb = wb,
        .queue = queue,
        .fd = in->fd,
        .inode = in->fd->inode,
        .errors = errors,
        .call = { .uid = call->uid, .gid = call->gid, .owner = call->owner },
        .pid = call->pid,
        .offset = in->offset,
        .due_ns = env_now_ns() + (wb->trickling ? TRICKLE_NS : GATHER_NS),
        .flags = in->flags,
        .is_append = write_appends(in->fd->flags, in->flags),
    };
    memcpy(chunk->call.lease_id, call->lease_id, sizeof(call->lease_id));
    if (group_bytes)
        memcpy(chunk->groups, call->groups, group_bytes);
    chunk->call.groups = chunk->groups;
    chunk->call.group_count = call->group_count;
    return chunk;
}

/* Frees the chunk if it fails. */
static bool enqueue_locked(struct chunk *chunk)
{
    struct write_behind *wb = chunk->wb;
    struct queue *queue = chunk->queue;

    if (!queue->stat || chunk->errors->for_write ||
        fiber_start("write-behind", chunk_run, chunk) < 0) {
        chunk_free(chunk);
        return false;
    }
    fd_ref(chunk->fd);
    chunk->number = ++wb->clock;
    wb->held_bytes += memory_of(chunk);
    chunks_in_process++;
    TAILQ_INSERT_TAIL(&wb->chunks, chunk, in_all);
    TAILQ_INSERT_TAIL(&queue->chunks, chunk, in_queue);
    queue->count++;
    return true;
}

/* An unchanged owner or mode only moves the ctime, which the next write does as well. */
static void drop_needless_locked(struct chunk *tail)
{
    if (!tail || !tail->riders || tail->is_sending || tail->riders->wanted.valid ||
        (tail->riders->held.valid & (VALID_ATIME | VALID_MTIME)))
        return;
    tail->riders->held.valid = 0;
    if (!tail->bytes)
        hurry_locked(tail, DRAIN_KEEP);
}

static bool has_full_link(const struct graph *graph)
{
    gfid_t ticket;

    for (unsigned i = 0; i < graph->count; i++)
        if (graph->xlators[i]->child_count == 0 && xlator_push_ticket(graph->xlators[i], &ticket))
            return true;
    return false;
}

/* A pushed write takes several hops and a second round trip. The link must not idle meanwhile. */
static bool has_room_locked(const struct write_behind *wb, const struct queue *queue)
{
    if (queue->bytes <= wb->window_bytes && queue->count < QUEUE_CHUNKS_MAX)
        return true;
    return !wb->is_window_set && queue->bytes <= FULL_LINK_FACTOR * wb->window_bytes &&
           queue->count < FULL_LINK_FACTOR * QUEUE_CHUNKS_MAX && has_full_link(wb->xl->graph);
}

int queue_write(struct write_behind *wb, struct queue *queue, const struct call *call,
                const struct writev_args *in, struct writev_reply *out)
{
    uint64_t capacity = 0;

    for (;;) {
        uint64_t oldest;
        {
            HOLD(&wb->mutex);
            struct chunk *tail = TAILQ_LAST(&queue->chunks, chunks);
            drop_needless_locked(tail);
            if (!is_streaming_locked(queue) || (tail && sets_attributes(tail)) ||
                (queue->is_unwritten && in->payload.bytes > FIRST_WRITE_BYTES_MAX))
                return 0;
            if (join_locked(queue, call, in))
                return acknowledge_locked(wb, queue, in, out);
            if (wb->held_bytes >= HELD_BYTES_MAX)
                return 0;
            if (tail && tail->room)
                hurry_locked(tail, DRAIN_KEEP);
            if (in->offset == queue->next_offset || queue->next_offset == ANY_OFFSET ||
                write_appends(in->fd->flags, in->flags))
                capacity = MIN(wb->aggregate_bytes, MIN(wb->window_bytes, (uint64_t)BUF_BYTES_MAX));
            if (has_room_locked(wb, queue))
                break;
            oldest = TAILQ_FIRST(&queue->chunks)->number;
        }
        int ret = await_or_die(wb, queue, call, oldest, DRAIN_KEEP);
        if (ret < 0)
            return ret;
    }
    struct chunk *chunk = chunk_new(wb, queue, call, in);
    if (!chunk)
        return 0;
    fill(chunk, &in->payload, capacity);
    HOLD(&wb->mutex);
    return enqueue_locked(chunk) ? acknowledge_locked(wb, queue, in, out) : 0;
}

/* --- riders ----------------------------------------------------------------------------------- */

bool queue_is_new_for(struct write_behind *wb, struct queue *queue, const struct call *call,
                      struct iatt *ret_stat)
{
    const struct chunk *chunk;

    HOLD(&wb->mutex);
    if (!queue->created_ns || queue->creator != call->pid || stall_of_locked(queue) ||
        env_now_ns() >= MAX(queue->created_ns, queue->replied_ns) + STREAM_GAP_NS)
        return false;
    *ret_stat = *queue->stat;
    TAILQ_FOREACH(chunk, &queue->chunks, in_queue)
    {
        if (chunk->riders && chunk->riders->wanted.valid)
            return false;
        if (chunk->riders)
            attributes_apply(ret_stat, &chunk->riders->held);
    }
    return true;
}

/* Those of the last chunk, if it can still take some from this caller. */
static struct riders *open_riders_locked(struct queue *queue, const struct call *call)
{
    struct chunk *tail = TAILQ_LAST(&queue->chunks, chunks);

    if (!tail || tail->is_sending || tail->stall || tail->failure || tail->call.uid != call->uid ||
        tail->call.gid != call->gid)
        return NULL;
    if (!tail->riders)
        tail->riders = riders_new();
    return tail->riders && !tail->riders->sync && !tail->riders->wanted.valid ? tail->riders : NULL;
}

static bool join_attributes(struct write_behind *wb, struct queue *queue, const struct call *call,
                            const struct attributes *set)
{
    HOLD(&wb->mutex);
    struct riders *riders = open_riders_locked(queue, call);
    if (riders)
        attributes_merge(&riders->held, set);
    return riders != NULL;
}

bool queue_attributes(struct write_behind *wb, struct queue *queue, const struct call *call,
                      struct fd *fd, const struct attributes *set)
{
    if (join_attributes(wb, queue, call, set))
        return true;
    struct chunk *chunk = wb->held_bytes < HELD_BYTES_MAX && queue->count < QUEUE_CHUNKS_MAX
                              ? chunk_new(wb, queue, call, &(struct writev_args){ .fd = fd })
                              : NULL;
    if (!chunk)
        return false;
    chunk->buf = buf_get(1);
    chunk->room = 1; /* it waits for more attributes */
    chunk->riders = riders_new();
    if (!chunk->riders) {
        chunk_free(chunk);
        return false;
    }
    attributes_merge(&chunk->riders->held, set);
    HOLD(&wb->mutex);
    return enqueue_locked(chunk);
}

struct riders *queue_add_rider(struct write_behind *wb, struct queue *queue,
                               const struct call *call, const struct attributes *set,
                               enum sync_mode sync)
{
    assert(!set != !sync);
    HOLD(&wb->mutex);
    struct riders *riders = sync && queue->count != 1 ? NULL : open_riders_locked(queue, call);
    if (!riders || (sync && riders->held.valid))
        return NULL;
    riders->sync = sync;
    if (set) {
        riders->wanted = riders->held;
        attributes_merge(&riders->wanted, set);
    }
    hurry_locked(TAILQ_LAST(&queue->chunks, chunks), DRAIN_KEEP);
    return riders_ref(riders);
}

struct inode *queues_oldest_file(struct write_behind *wb)
{
    HOLD(&wb->mutex);
    return TAILQ_EMPTY(&wb->chunks) ? NULL : inode_ref(TAILQ_FIRST(&wb->chunks)->inode);
}
