/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* performance/write-behind: acknowledges a stream of writes before the bricks have it, and merges
 * small adjacent writes.
 * Promises: every other operation of this client sees the writes that were acknowledged before it;
 *           close, fsync and locks wait for them, and close and fsync report their failure. A write
 *           is held only when it closely follows another one, a sync or an exclusive creation, and
 *           never for O_DIRECT or O_SYNC.
 * Keeps:    a queue for each written inode and deferred errors for each fd (queue.h).
 * Locks:    one mutex. */
#include <errno.h>
#include <stdlib.h>

#include "fop/fop_codec.h"
#include "fop/write_flags.h"
#include "graph/bypass.h"
#include "graph/leases/held_lease.h"
#include "xlators/performance/write-behind/new_file.h"

static struct queue *find_queue(struct write_behind *wb, struct inode *inode)
{
    return inode ? slot_get(&inode->slots, wb->xl) : NULL;
}

/* --- writes ----------------------------------------------------------------------------------- */

static bool may_hold(struct write_behind *wb, const struct call *call, const struct writev_args *in)
{
    uint32_t bytes = in->payload.bytes;

    if (wb->pass_through || ((in->flags | in->fd->flags) & (O_DIRECT | O_DSYNC)) ||
        (in->flags & WRITE_THROUGH) || in->xdata || in->fd->anonymous ||
        !(bypass_of_open(in->fd->flags) & BYPASS_WRITE) || call->client || call->pid < 0 ||
        bytes == 0 || bytes > BUF_BYTES_MAX || in->offset > (uint64_t)INT64_MAX - bytes)
        return false;
    /* Writing on a leased descriptor costs less than holding the data. */
    struct lease_query query = { .right = BYPASS_WRITE };
    AUTO(held_lease) lease = held_lease_find(first_child(wb->xl), in->fd, &query);
    return !lease;
}

static int behind_writev(struct xlator *xl, struct call *call, const struct writev_args *in,
                         struct writev_reply *out)
{
    struct write_behind *wb = xl->state;
    bool is_eligible = may_hold(wb, call, in);
    struct queue *queue = is_eligible ? queue_of(wb, in->fd->inode) : find_queue(wb, in->fd->inode);

    if (!queue)
        return fop_writev(first_child(xl), call, in, out);
    int ret = deferred_error_take(wb, in->fd, FOP_WRITEV);
    if (ret == 0 && is_eligible)
        ret = queue_write(wb, queue, call, in, out);
    if (ret == 0)
        ret = queue_drain(wb, queue, call, DRAIN_KEEP);
    if (ret == 0)
        ret = deferred_error_take(wb, in->fd, FOP_WRITEV);
    if (ret != 0)
        return ret;
    ret = fop_writev(first_child(xl), call, in, out);
    if (is_eligible && ret == (int)in->payload.bytes)
        queue_note_write(wb, queue, in, &out->poststat);
    else
        queue_end_stream(wb, queue);
    return ret;
}

/* --- operations on a known inode -------------------------------------------------------------- */

/* An operation that only looks goes ahead when the bricks are full, and leaves the data queued. */
static int settle(struct write_behind *wb, const struct call *call, enum fop op,
                  struct inode *inode)
{
    struct queue *queue = find_queue(wb, inode);
    bool only_looks = fop_info[op].modifies == MODIFIES_NOTHING && op != FOP_OPEN &&
                      op != FOP_FLUSH && op != FOP_LEASE && fop_info[op].class_ != CLASS_LOCK;

    if (!queue)
        return 0;
    int ret = queue_drain(wb, queue, call, only_looks ? DRAIN_KEEP : DRAIN_DROP);
    return ret == -EINTR || ret == -FOP_OUTDATED ? ret : 0;
}

static void end_stream(struct write_behind *wb, struct inode *inode)
{
    struct queue *queue = find_queue(wb, inode);

    if (queue)
        queue_end_stream(wb, queue);
}

/* The translators below still report earlier losses, and sync what the write could not. */
static int confirm_sync(struct xlator *xl, struct call *call, const struct fsync_args *in,
                        const struct iatt *stat, struct fsync_reply *out)
{
    AUTO(dict) xdata = dict_new();
    struct fsync_args args = *in;

    if (xdata && dict_set_int(xdata, SYNC_KEY, 1) == 0)
        args.xdata = xdata;
    const int ret = fop_fsync(first_child(xl), call, &args, out);
    out->prestat = out->poststat = *stat;
    return ret;
}

/* A successful sync begins a stream, so that a log's next write travels with its own. */
static int behind_fsync(struct xlator *xl, struct call *call, const struct fsync_args *in,
                        struct fsync_reply *out)
{
    struct write_behind *wb = xl->state;
    struct queue *queue = find_queue(wb, in->fd->inode);

    if (!queue)
        return fop_fsync(first_child(xl), call, in, out);
    const enum sync_mode mode = in->datasync ? SYNC_DATA : SYNC_FULL;
    AUTO(riders) riders = in->xdata ? NULL : queue_add_rider(wb, queue, call, NULL, mode);
    int ret = queue_drain(wb, queue, call, wb->resync_after_fsync ? DRAIN_KEEP : DRAIN_DROP);
    if (ret < 0)
        return ret;
    queue_end_stream(wb, queue);
    ret = riders && riders->is_delivered ? confirm_sync(xl, call, in, &riders->result, out)
                                         : fop_fsync(first_child(xl), call, in, out);
    ret = deferred_error_take(wb, in->fd, FOP_FSYNC) ?: ret;
    if (ret >= 0 && gfid_equal(&out->poststat.gfid, &in->fd->inode->gfid))
        queue_note_sync(wb, queue, &out->poststat);
    return ret;
}

/* The FLUSH goes on in any case, because it releases the caller's locks. */
static int behind_flush(struct xlator *xl, struct call *call, const struct flush_args *in,
                        struct flush_reply *out)
{
    struct write_behind *wb = xl->state;
    struct queue *queue = find_queue(wb, in->fd->inode);
    struct flush_args args = *in;
    AUTO(dict) xdata = wb->flush_behind ? NULL : dict_copy(in->xdata);
    int error = 0;

    if (queue) {
        /* Not even a killed caller leaves early: the next lock holder must find its writes. */
        error = queue_drain(wb, queue, NULL, DRAIN_DROP);
        if (error == -FOP_OUTDATED)
            return error;
        queue_end_stream(wb, queue);
    }
    if (xdata)
        args.xdata = xdata; /* protocol/client always sends a FLUSH that has xdata */
    int ret = fop_flush(first_child(xl), call, &args, out);
    if (error == 0)
        error = deferred_error_take(wb, in->fd, FOP_FLUSH);
    return error < 0 ? error : ret;
}

/* --- operations that find their inodes by name ------------------------------------------------ */

struct review {
    struct write_behind *wb;
    struct call *call;
    uint64_t began; /* the clock before the operation */
    bool is_outdated;
};

/* Waits for the file's writes if they may have reached the bricks after the attributes were read.
 * Returns the inode in that case. */
static struct inode *settle_outdated(const struct review *review, const struct iatt *stat)
{
    AUTO(inode) inode = inode_find(review->wb->xl->graph->inodes, &stat->gfid);
    const struct queue *queue = find_queue(review->wb, inode);

    if (!queue || (!queue->count && queue->ended <= review->began))
        return NULL;
    return settle(review->wb, review->call, FOP_STAT, inode) == 0 ? TAKE(inode) : NULL;
}

static void refresh(struct iatt *stat, void *arg)
{
    const struct review *review = arg;
    AUTO(inode) inode = settle_outdated(review, stat);
    struct stat_reply out = { 0 };

    if (inode && fop_stat(first_child(review->wb->xl), review->call,
                          &(struct stat_args){ .inode = inode }, &out) >= 0)
        *stat = out.stat;
    stat_reply_fini(&out);
}

/* Repeated as a whole, because its xdata may describe the file too. */
static int lookup_settled(struct review *review, const struct lookup_args *in,
                          struct lookup_reply *out)
{
    struct xlator *child = first_child(review->wb->xl);
    int ret = fop_lookup(child, review->call, in, out);
    AUTO(inode) inode = ret >= 0 ? settle_outdated(review, &out->stat) : NULL;

    if (!inode)
        return ret;
    lookup_reply_fini(out);
    return fop_lookup(child, review->call, in, out);
}

/* *ret_inode is owned, and NULL if this client does not know the file. */
static int inode_of_name(const struct review *review, struct inode *parent, const char *name,
                         struct inode **ret_inode)
{
    const struct lookup_args args = { .parent = parent, .name = name };
    struct lookup_reply out = { 0 };
    const int ret = fop_lookup(first_child(review->wb->xl), review->call, &args, &out);

    *ret_inode = ret >= 0 ? inode_find(parent->table, &out.stat.gfid) : NULL;
    lookup_reply_fini(&out);
    return MIN(ret, 0);
}

/* A CREATE can truncate an existing file, and earlier writes must not land after that. */
static int settle_truncated(struct review *review, const struct create_args *in)
{
    AUTO(inode) inode = NULL;

    if ((in->flags & (O_TRUNC | O_EXCL)) != O_TRUNC)
        return 0;
    (void)inode_of_name(review, in->parent, in->name, &inode); /* the CREATE reports a failure */
    return settle(review->wb, review->call, FOP_CREATE, inode);
}

/* A program may publish a file before it closes it, and then learns too late that it is damaged. */
static int settle_published(struct write_behind *wb, const struct call *call, enum fop op,
                            struct inode *inode)
{
    return settle(wb, call, op, inode) ?: deferred_error_of_file(wb, inode);
}

static int settle_renamed(struct review *review, const struct rename_args *in)
{
    AUTO(inode) inode = NULL;
    const int ret = inode_of_name(review, in->oldparent, in->oldname, &inode);

    if (ret < 0)
        return ret == -ENOENT || ret == -ESTALE ? 0 : ret;
    return settle_published(review->wb, review->call, FOP_RENAME, inode);
}

static int run_by_name(struct write_behind *wb, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    struct review review = { .wb = wb, .call = call, .began = wb->clock };

    if (!wb->held_bytes && !(op == FOP_RENAME && wb->unreported))
        return fop_call(first_child(wb->xl), call, op, args, reply);
    if (op == FOP_LOOKUP)
        return lookup_settled(&review, args, reply);
    int ret = op == FOP_CREATE   ? settle_truncated(&review, args)
              : op == FOP_RENAME ? settle_renamed(&review, args)
                                 : 0;
    if (ret == 0)
        ret = fop_call(first_child(wb->xl), call, op, args, reply);
    if (ret >= 0)
        fop_reply_each_iatt(op, reply, refresh, &review);
    return ret;
}

static int behind_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    struct write_behind *wb = xl->state;
    const struct copy_file_range_args *copy = args;
    struct inode *inode = fop_subject(op, args), *source = NULL;

    if (op == FOP_GETXATTR || op == FOP_FGETXATTR || op == FOP_ACCESS || op == FOP_STATFS)
        return fop_call(first_child(xl), call, op, args, reply);
    if (op == FOP_LOOKUP || op == FOP_READDIRP || op == FOP_RENAME || op == FOP_CREATE) {
        int ret = run_by_name(wb, call, op, args, reply);
        if (ret >= 0 && op == FOP_CREATE) {
            end_stream(wb, ((const struct create_args *)args)->fd->inode);
            new_file_begin(wb, call, args, reply);
        }
        return ret;
    }
    struct queue *queue = find_queue(wb, inode);
    const int answered = queue ? new_file_answer(wb, queue, call, op, args, reply) : 0;
    if (answered)
        return MIN(answered, 0);
    if (op == FOP_COPY_FILE_RANGE) {
        source = copy->in->inode;
        inode = copy->out->inode;
    } else if (op == FOP_LINK) {
        inode = ((const struct link_args *)args)->inode;
    }
    int ret = settle(wb, call, FOP_READV, source);
    if (ret == 0)
        ret = (op == FOP_LINK ? settle_published : settle)(wb, call, op, inode);
    if (ret == 0)
        ret = fop_call(first_child(xl), call, op, args, reply);
    if (ret != -FOP_LATER)
        end_stream(wb, inode);
    return ret;
}

static unsigned behind_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    struct write_behind *wb = xl->state;
    const struct queue *queue = wb->held_bytes ? find_queue(wb, inode) : NULL;

    (void)child;
    return queue && queue->count ? 0 : BYPASS_ALL;
}

/* --- life ------------------------------------------------------------------------------------- */

static int behind_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct write_behind *wb = xl->state;

    wb->is_window_set = option_set_get(set, "cache-size") || option_set_get(set, "window-size");
    return 0;
}

static int behind_init(struct xlator *xl)
{
    struct write_behind *wb = xl->state;

    wb->xl = xl;
    queues_init_process();
    pthread_mutex_init(&wb->mutex, NULL);
    TAILQ_INIT(&wb->chunks);
    fcond_init(&wb->chunk_ended);
    return behind_reconfigure(xl, &xl->options);
}

static void behind_quiesce(struct xlator *xl)
{
    queues_drain_all(xl->state, DRAIN_KEEP);
}

static void behind_stop(struct xlator *xl)
{
    queues_drain_all(xl->state, DRAIN_DROP);
}

struct error_search {
    struct write_behind *wb;
    bool is_found;
};

static void look_for_error(struct fd *fd, void *arg)
{
    struct error_search *search = arg;

    search->is_found |= deferred_error_take(search->wb, fd, FOP_FLUSH) < 0;
}

static int behind_detach(struct xlator *xl)
{
    struct error_search search = { .wb = xl->state };

    queues_drain_all(search.wb, DRAIN_KEEP);
    fds_each_with(xl->graph->inodes, xl, look_for_error, &search);
    return search.is_found || search.wb->held_bytes ? -EBUSY : 0;
}

static void behind_fini(struct xlator *xl)
{
    struct write_behind *wb = xl->state;

    pthread_mutex_destroy(&wb->mutex);
}

static void behind_forget(struct xlator *xl, struct inode *inode, void *state)
{
    (void)xl, (void)inode;
    free(((struct queue *)state)->stat);
    free(state);
}

static void behind_release(struct xlator *xl, struct fd *fd, void *state)
{
    (void)fd;
    deferred_errors_free(xl->state, state);
}

static void behind_dump(struct xlator *xl, struct dump *dump)
{
    const struct write_behind *wb = xl->state;

    dump_value(dump, "window_size", "%llu", (unsigned long long)wb->window_bytes);
    dump_value(dump, "aggregate_size", "%llu", (unsigned long long)wb->aggregate_bytes);
    dump_value(dump, "held_bytes", "%llu", (unsigned long long)wb->held_bytes);
    dump_value(dump, "writes_held", "%llu", (unsigned long long)wb->writes_held);
    dump_value(dump, "attributes_held", "%llu", (unsigned long long)wb->attributes_held);
    dump_value(dump, "riders_delivered", "%llu", (unsigned long long)wb->riders_delivered);
    dump_value(dump, "requests_sent", "%llu", (unsigned long long)wb->requests_sent);
    dump_value(dump, "failures", "%llu", (unsigned long long)wb->failures);
}

static const struct option behind_options[] = {
    OPTION_SIZE(struct write_behind, window_bytes, "cache-size", .aliases = { "window-size" },
                .fallback = "1MB", .min = 524288, .max = 1073741824,
                .flags = OPTION_LIVE | OPTION_CLAMPED,
                .help = "A write waits while more than this is held for its file."),
    OPTION_SIZE(struct write_behind, aggregate_bytes, "aggregate-size", .fallback = "128KB",
                .flags = OPTION_LIVE, .help = "Adjacent writes are merged up to this size."),
    OPTION_BOOL(struct write_behind, trickling, "trickling-writes",
                .aliases = { "enable-trickling-writes" }, .fallback = "on", .flags = OPTION_LIVE,
                .help = "Wait 2 ms instead of 50 ms for more writes to merge."),
    OPTION_BOOL(struct write_behind, strict_ordering, "strict-write-ordering", .fallback = "off",
                .flags = OPTION_LIVE, .help = "Send the writes of a file one at a time."),
    OPTION_BOOL(struct write_behind, resync_after_fsync, "resync-failed-syncs-after-fsync",
                .fallback = "off", .flags = OPTION_LIVE,
                .help = "Keep writes that found no space after fsync has reported it."),
    OPTION_BOOL(struct write_behind, flush_behind, "flush-behind", .fallback = "on",
                .flags = OPTION_LIVE,
                .help = "close waits for the data only, not for a FLUSH that has nothing to do."),
    OPTION_BOOL(struct write_behind, pass_through, "pass-through", .fallback = "false",
                .flags = OPTION_LIVE, .help = "Hold no writes."),
    OPTION_NONE(OPT_BOOL, "strict-O_DIRECT", .help = "Writes with O_DIRECT are never held."),
    OPTION_NONE(OPT_BOOL, "enable-O_SYNC", .help = "Writes with O_SYNC are never held."),
    OPTION_NONE(OPT_SIZE, "disable-for-first-nbytes", .max = 1048576,
                .help = "The first write of a stream is never held."),
    OPTION_NONE(OPT_BOOL, "write-behind", .help = "The translator is on while it is in the graph."),
    OPTION_END,
};

const struct xlator_type xlator_performance_write_behind = {
    .name = "performance/write-behind",
    .state_size = sizeof(struct write_behind),
    .options = behind_options,
    .children_min = 1,
    .children_max = 1,
    .init = behind_init,
    .reconfigure = behind_reconfigure,
    .stop = behind_stop,
    .fini = behind_fini,
    .detach = behind_detach,
    .quiesce = behind_quiesce,
    .forget = behind_forget,
    .release = behind_release,
    .dump = behind_dump,
    .bypass = behind_bypass,
    .fops = { .writev = behind_writev, .fsync = behind_fsync, .flush = behind_flush },
    .any = behind_any,
};
