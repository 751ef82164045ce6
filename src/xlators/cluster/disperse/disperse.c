/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/disperse: stores each file as fragments, of which any k give it back
 * (docs/translators/cluster-disperse.md).
 * Promises: a read decodes only fragments of one state, or fails. A change is acknowledged when k
 *           bricks have it and no other brick can pass for a current one. An interrupted change
 *           is completed or undone on all bricks alike. The format is that of GlusterFS.
 * Keeps:    per inode its burst, and the bricks that had its unsynced changes.
 * Locks:    on bricks: in gfid order, then child order. Here: burst.syncing across waits, then
 *           cluster.mutex for a few lines.
 *
 * To follow a write, read write.c, changes.c and checkpoint.c. */
#include "xlators/cluster/disperse/disperse.h"

#include <stdlib.h>

#include "cluster/heal/heal_daemon.h"
#include "fop/cache_lease.h"
#include "fop/cluster_keys.h"
#include "graph/dump.h"
#include "graph/locks/table.h"
#include "graph/upcall.h"
#include "xlators/cluster/disperse/operations.h"
#include "xlators/cluster/disperse/restored.h"

enum {
    WORD_BITS = 8 /* of the field */
};

/* --- operations ------------------------------------------------------------------------------- */

/* GlusterFS's client takes a file's size from the last checkpoint, and must see what was closed.
 * A failure remains for the next fsync to report. */
static void checkpoint_for_foreign_readers(struct disperse *disperse, struct call *call,
                                           struct fd *fd)
{
    if (!disperse->has_foreign_readers || !burst_is_open(&disperse->cluster, fd->inode, 0))
        return;
    AUTO(dict) xdata = dict_new();
    struct fsync_reply reply = { 0 };
    if (xdata && dict_set_int(xdata, ORDERING_KEY, 1) == 0)
        (void)disperse_sync(disperse, call, FOP_FSYNC,
                            &(struct fsync_args){ .fd = fd, .xdata = xdata }, &reply);
    fsync_reply_fini(&reply);
}

static int disperse_lock(struct disperse *disperse, struct call *call, enum fop op,
                         const void *args, void *reply)
{
    if (op != FOP_FLUSH)
        return cluster_forward_lock(&disperse->cluster, call, op, args, reply);
    checkpoint_for_foreign_readers(disperse, call, fop_subject_fd(op, args));
    return cluster_flush(&disperse->cluster, call, args, reply);
}

static int disperse_opendir(struct disperse *disperse, struct call *call, enum fop op,
                            const void *args, void *reply)
{
    const int ret = cluster_prepare_listing(&disperse->cluster,
                                            ((const struct opendir_args *)args)->fd);

    return ret < 0 ? ret : disperse_on_all(disperse, call, op, args, reply);
}

static int disperse_readdir(struct disperse *disperse, struct call *call, enum fop op,
                            const void *args, void *reply)
{
    if (op == FOP_READDIR)
        return cluster_readdir(&disperse->cluster, call, op, args, reply);
    struct readdirp_args in = *(const struct readdirp_args *)args;
    AUTO(dict) xdata = in.xdata = survey_request(in.xdata);
    if (!xdata || survey_accept_cached(xdata, true) < 0)
        return -ENOMEM;
    const int ret = cluster_readdir(&disperse->cluster, call, op, &in, reply);
    /* The leases are those of one brick, which the next change may miss. */
    if (call->cover && call->cover->name_until_ns != CACHE_UNLEASED)
        cache_cover_lower(&call->cover->name_until_ns, 0);
    if (call->cover && call->cover->attr_until_ns != CACHE_UNLEASED)
        cache_cover_lower(&call->cover->attr_until_ns, 0);
    return ret;
}

/* RCHECKSUM would be that of a fragment. No frontend sends ICREATE, NAMELINK or PUT. */
static disperse_fn *const handlers[FOP_COUNT] = {
    [FOP_LOOKUP] = disperse_lookup,
    [FOP_STAT] = disperse_stat,
    [FOP_FSTAT] = disperse_stat,
    [FOP_STATFS] = disperse_statfs,
    [FOP_OPEN] = disperse_open,
    [FOP_OPENDIR] = disperse_opendir,
    [FOP_IPC] = disperse_on_all,
    [FOP_SETACTIVELK] = disperse_on_all,
    [FOP_GETACTIVELK] = disperse_on_all,

    [FOP_READV] = disperse_read,
    [FOP_SEEK] = disperse_seek,
    [FOP_READLINK] = disperse_inquire,
    [FOP_ACCESS] = disperse_inquire,
    [FOP_GETXATTR] = disperse_inquire,
    [FOP_FGETXATTR] = disperse_inquire,
    [FOP_READDIR] = disperse_readdir,
    [FOP_READDIRP] = disperse_readdir,

    [FOP_WRITEV] = disperse_write,
    [FOP_COPY_FILE_RANGE] = disperse_copy,
    [FOP_TRUNCATE] = disperse_reshape,
    [FOP_FTRUNCATE] = disperse_reshape,
    [FOP_FALLOCATE] = disperse_reshape,
    [FOP_DISCARD] = disperse_reshape,
    [FOP_ZEROFILL] = disperse_reshape,
    [FOP_SETATTR] = disperse_change,
    [FOP_FSETATTR] = disperse_change,
    [FOP_XATTROP] = disperse_change,
    [FOP_FXATTROP] = disperse_change,
    [FOP_SETXATTR] = disperse_change,
    [FOP_FSETXATTR] = disperse_change,
    [FOP_REMOVEXATTR] = disperse_change,
    [FOP_FREMOVEXATTR] = disperse_change,
    [FOP_FSYNC] = disperse_sync,
    [FOP_FSYNCDIR] = disperse_sync,

    [FOP_CREATE] = disperse_create,
    [FOP_MKNOD] = disperse_entry,
    [FOP_MKDIR] = disperse_entry,
    [FOP_SYMLINK] = disperse_entry,
    [FOP_LINK] = disperse_entry,
    [FOP_RENAME] = disperse_entry,
    [FOP_UNLINK] = disperse_entry,
    [FOP_RMDIR] = disperse_entry,

    [FOP_LK] = disperse_lock,
    [FOP_INODELK] = disperse_lock,
    [FOP_FINODELK] = disperse_lock,
    [FOP_ENTRYLK] = disperse_lock,
    [FOP_FENTRYLK] = disperse_lock,
    [FOP_LEASE] = disperse_lock,
    [FOP_FLUSH] = disperse_lock,
};

/* An operation that changes nothing is simply tried again when it loses its bricks. */
static int disperse_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                        void *reply)
{
    struct disperse *disperse = xl->state;

    if (!handlers[op])
        return -EOPNOTSUPP;
    for (struct cluster_retry retry = { 0 };;) {
        const bool is_refused = handlers[op] != disperse_lock && restored_hide_changes(disperse);
        const int ret = is_refused ? -ENOTCONN : handlers[op](disperse, call, op, args, reply);
        if (ret != -ENOTCONN || (fop_info[op].modifies != MODIFIES_NOTHING && !is_refused) ||
            !cluster_may_repeat(&disperse->cluster, op, args, &retry))
            return ret;
        fop_reply_fini(op, reply);
    }
}

static void disperse_event(struct xlator *xl, struct xlator *child, enum xlator_event event,
                           void *data)
{
    const struct upcall *upcall = data;

    (void)child;
    if (event != EVENT_UPCALL || !upcall->contention || strcmp(upcall->domain, xl->name) != 0) {
        cluster_event(xl->state, event, data);
        return;
    }
    AUTO(inode) inode = inode_find(xl->graph->inodes, &upcall->gfid);
    if (inode)
        burst_yield(xl->state, inode, 0);
}

/* --- what the cluster layer leaves to this translator ----------------------------------------- */

static bool is_enough(const struct cluster *cluster, brick_set set)
{
    return is_decodable(disperse_of(cluster), set);
}

static int list_sources(struct cluster *cluster, struct fd *fd, brick_set *ret_sources)
{
    const int32_t pid = fd->anonymous ? PID_SELF_HEAL : fd->pid; /* it may be anybody's */

    return disperse_sources(disperse_of(cluster), pid, fd->inode, PART_CONTENTS, ret_sources);
}

static int stat_current(struct cluster *cluster, struct call *call, const struct stat_args *in,
                        struct stat_reply *out)
{
    return disperse_stat(disperse_of(cluster), call, FOP_STAT, in, out);
}

static bool convert_entry(const struct cluster *cluster, struct dirent_entry *entry)
{
    uint64_t size, dirty[PARTS];
    const int ret = words_get(entry->dict, FRAGMENT_SIZE_XATTR, &size, sizeof(size));

    words_get(entry->dict, FRAGMENT_DIRTY_XATTR, dirty, sizeof(dirty));
    marks_hide(entry->dict);
    marks_scale(disperse_of(cluster), entry->stat, size);
    return !S_ISREG(entry->stat->mode) ||
           (ret == 0 && !dirty[PART_CONTENTS] && !disperse_of(cluster)->restored);
}

static const struct cluster_ops cluster_ops = {
    .is_enough = is_enough,
    .inode_bytes = sizeof(struct disperse_inode),
    .burst_bytes = sizeof(struct disperse_burst),
    .burst_open = burst_open,
    .burst_close = burst_close,
    .list_sources = list_sources,
    .choose = disperse_choose_listed,
    .stat = stat_current,
    .convert_entry = convert_entry,
    .heal = &disperse_heal_ops,
};

/* --- life cycle ------------------------------------------------------------------------------- */

static_assert(offsetof(struct disperse, cluster) == 0, "xl->state is the cluster too");

static int read_layout(struct xlator *xl)
{
    struct disperse *disperse = xl->state;
    const uint64_t count = xl->child_count, redundancy = (uint64_t)disperse->redundancy;

    if (2 * redundancy >= count || count - redundancy > DATA_BRICKS_MAX) {
        log_error(xl, 0, "redundancy must be below half of the %u subvolumes and leave at most %d",
                  xl->child_count, DATA_BRICKS_MAX);
        return -EINVAL;
    }
    disperse->cluster.count = xl->child_count;
    disperse->cluster.all = disperse->cluster.data_bricks = BRICK_BIT(count) - 1;
    disperse->cluster.enforces_quorum = true;
    disperse->data_count = (unsigned)(count - redundancy);
    disperse->stripe_bytes = (uint64_t)CHUNK_BYTES * disperse->data_count;
    disperse->config = (uint64_t)WORD_BITS << 40 | count << 32 | redundancy << 24 | CHUNK_BYTES;
    disperse->kernel = code_kernel_at(0);
    return 0;
}

static int disperse_init(struct xlator *xl)
{
    int ret = cluster_init(xl->state, xl, &cluster_ops);
    if (ret == 0)
        ret = read_layout(xl);
    if (ret < 0)
        cluster_fini(xl->state);
    else
        fmutex_init(&((struct disperse *)xl->state)->reading_stamps);
    return ret;
}

static int disperse_start(struct xlator *xl)
{
    return cluster_start(xl->state);
}

static void disperse_stop(struct xlator *xl)
{
    cluster_stop(xl->state);
}

static void disperse_fini(struct xlator *xl)
{
    fmutex_fini(&((struct disperse *)xl->state)->reading_stamps);
    cluster_fini(xl->state);
}

static int disperse_reconfigure(struct xlator *xl, const struct option_set *set)
{
    (void)set;
    healer_wake(((struct cluster *)xl->state)->heal);
    return 0;
}

static void disperse_quiesce(struct xlator *xl)
{
    bursts_drain(xl->state);
}

/* Files that have another configuration are refused, so other children cannot give wrong data. */
static void disperse_resume(struct xlator *xl)
{
    struct cluster *cluster = xl->state;

    if (xl->child_count != cluster->count && read_layout(xl) < 0)
        cluster->all = 0; /* logged; without bricks every operation fails */
    cluster_update_quorum(cluster);
}

/* If the translator is being replaced, its successor cannot tell whether the changes survived. */
static void disperse_forget(struct xlator *xl, struct inode *inode, void *arg)
{
    struct disperse_inode *state = arg;

    (void)xl;
    if (state->unsynced)
        inode_note_loss(inode, -EIO);
    free(state->unsynced);
    free(state);
}

static void disperse_release(struct xlator *xl, struct fd *fd, void *state)
{
    cluster_release(xl->state, fd, state);
}

static void disperse_dump(struct xlator *xl, struct dump *dump)
{
    struct disperse *disperse = xl->state;

    cluster_dump(&disperse->cluster, dump);
    dump_value(dump, "redundancy", "%d", (int)disperse->redundancy);
    dump_value(dump, "kernel", "%s", disperse->kernel->name);
    dump_value(dump, "recoveries", "%lu", (unsigned long)disperse->recoveries);
    dump_value(dump, "exclusions", "%lu", (unsigned long)disperse->exclusions);
}

static int disperse_ask(struct xlator *xl, const char *what, const struct json_t *request,
                        struct json_t *answer)
{
    return healer_ask(((struct cluster *)xl->state)->heal, what, request, answer);
}

const struct xlator_type xlator_cluster_disperse = {
    .name = "cluster/disperse",
    .aliases = { "cluster/ec" },
    .state_size = sizeof(struct disperse),
    .options = disperse_options,
    .children_min = 3,
    .children_max = CLUSTER_BRICKS_MAX,
    .children_hold = CHILDREN_HOLD_FRAGMENTS,
    .init = disperse_init,
    .start = disperse_start,
    .stop = disperse_stop,
    .fini = disperse_fini,
    .reconfigure = disperse_reconfigure,
    .quiesce = disperse_quiesce,
    .resume = disperse_resume,
    .event = disperse_event,
    .forget = disperse_forget,
    .release = disperse_release,
    .dump = disperse_dump,
    .ask = disperse_ask,
    .fops = { .lk = lock_table_lk, .flush = lock_table_flush },
    .any = disperse_any,
};
