/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/replicate: keeps the same files on every child (docs/translators/cluster-replicate.md).
 * Promises: a change is acknowledged when a quorum that includes an up-to-date brick has applied it
 *           and has blamed, on disk, every brick that missed it. Reads come from a brick that no
 *           member of a quorum blames. Only filled bricks vote. An operation that is refused
 *           changes nothing. Locks and marks are those of GlusterFS.
 * Keeps:    per inode its bursts and readable bricks; per open directory its listing; per open file
 *           the connections on which its locks were last found intact.
 * Locks:    on bricks: in gfid order, then child order. Here: listing.mutex or burst.blaming across
 *           waits, then cluster.mutex for a few lines.
 *
 * To follow a write, read write.c, txn.c, pre_op.c, blame.c and post_op.c. */
#include "xlators/cluster/replicate/replicate.h"

#include <stdlib.h>
#include <string.h>

#include "fop/cache_lease.h"
#include "fop/cluster_keys.h"
#include "graph/dump.h"
#include "graph/locks/table.h"
#include "graph/upcall.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/heal/heal.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/standing.h"
#include "xlators/cluster/replicate/times.h"

static_assert(offsetof(struct replicate, cluster) == 0, "xl->state is the cluster too");

/* --- operations ------------------------------------------------------------------------------- */

static int replicate_lock(struct replicate *rep, struct call *call, enum fop op, const void *args,
                          void *reply)
{
    if (op != FOP_FLUSH)
        return cluster_forward_lock(&rep->cluster, call, op, args, reply);
    times_settle(rep, fop_subject_fd(op, args));
    return cluster_flush(&rep->cluster, call, args, reply);
}

static int replicate_opendir(struct replicate *rep, struct call *call, enum fop op,
                             const void *args, void *reply)
{
    int ret = cluster_prepare_listing(&rep->cluster, ((const struct opendir_args *)args)->fd);

    return ret < 0 ? ret : replicate_on_all(rep, call, op, args, reply);
}

static int replicate_readdir(struct replicate *rep, struct call *call, enum fop op,
                             const void *args, void *reply)
{
    return cluster_readdir(&rep->cluster, call, op, args, reply);
}

static int replicate_fstat(struct replicate *rep, struct call *call, enum fop op, const void *args,
                           void *reply)
{
    const struct fstat_args *in = args;

    if (dict_get(in->xdata, EXPECTS_WRITE_KEY))
        warm_open_ahead(rep, in->fd->inode);
    return replicate_stat(rep, call, op, args, reply);
}

/* ICREATE, NAMELINK and PUT have no handler; no frontend sends them. */
static replicate_fn *const handlers[FOP_COUNT] = {
    [FOP_LOOKUP] = replicate_lookup,
    [FOP_STAT] = replicate_stat,
    [FOP_FSTAT] = replicate_fstat,
    [FOP_STATFS] = replicate_statfs,
    [FOP_OPEN] = replicate_open,
    [FOP_OPENDIR] = replicate_opendir,
    [FOP_IPC] = replicate_on_all,
    [FOP_SETACTIVELK] = replicate_on_all,

    [FOP_READV] = replicate_read,
    [FOP_SEEK] = replicate_read,
    [FOP_RCHECKSUM] = replicate_read,
    [FOP_READLINK] = replicate_read,
    [FOP_ACCESS] = replicate_read,
    [FOP_GETACTIVELK] = replicate_read,
    [FOP_GETXATTR] = replicate_getxattr,
    [FOP_FGETXATTR] = replicate_getxattr,
    [FOP_READDIR] = replicate_readdir,
    [FOP_READDIRP] = replicate_readdir,

    [FOP_WRITEV] = replicate_write,
    [FOP_COPY_FILE_RANGE] = replicate_copy,
    [FOP_TRUNCATE] = replicate_change,
    [FOP_FTRUNCATE] = replicate_change,
    [FOP_FALLOCATE] = replicate_change,
    [FOP_DISCARD] = replicate_change,
    [FOP_ZEROFILL] = replicate_change,
    [FOP_SETATTR] = replicate_change,
    [FOP_FSETATTR] = replicate_change,
    [FOP_XATTROP] = replicate_change,
    [FOP_FXATTROP] = replicate_change,
    [FOP_SETXATTR] = replicate_change_xattr,
    [FOP_FSETXATTR] = replicate_change_xattr,
    [FOP_REMOVEXATTR] = replicate_change_xattr,
    [FOP_FREMOVEXATTR] = replicate_change_xattr,
    [FOP_FSYNC] = replicate_sync,
    [FOP_FSYNCDIR] = replicate_sync,

    [FOP_CREATE] = replicate_create,
    [FOP_MKNOD] = replicate_entry,
    [FOP_MKDIR] = replicate_entry,
    [FOP_SYMLINK] = replicate_entry,
    [FOP_LINK] = replicate_entry,
    [FOP_RENAME] = replicate_entry,
    [FOP_UNLINK] = replicate_entry,
    [FOP_RMDIR] = replicate_entry,

    [FOP_LK] = replicate_lock,
    [FOP_INODELK] = replicate_lock,
    [FOP_FINODELK] = replicate_lock,
    [FOP_ENTRYLK] = replicate_lock,
    [FOP_FENTRYLK] = replicate_lock,
    [FOP_LEASE] = replicate_lock,
    [FOP_FLUSH] = replicate_lock,
};

/* ESTALE says that an inode has been deleted. But with one brick away, a full brick that has missed
 * the inode's creation causes that error too. */
static bool lacks_quorum_for(struct replicate *rep, enum fop op, const void *args)
{
    struct inode *target = op == FOP_RENAME ? ((const struct rename_args *)args)->newparent
                           : op == FOP_LINK ? ((const struct link_args *)args)->newparent
                                            : NULL;

    return op != FOP_LOOKUP && cluster_connected(&rep->cluster) != rep->cluster.all &&
           (names_is_stranded(rep, fop_subject(op, args)) || names_is_stranded(rep, target));
}

/* An operation that changes nothing is simply tried again when it loses its bricks. Transactions
 * decide that themselves. */
static int replicate_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    struct replicate *rep = xl->state;

    if (!handlers[op])
        return -EOPNOTSUPP;
    for (struct cluster_retry retry = { 0 };;) {
        standings_update(&rep->cluster);
        int ret = handlers[op](rep, call, op, args, reply);
        if (ret == -ESTALE && lacks_quorum_for(rep, op, args))
            ret = -ENOTCONN;
        if (ret != -ENOTCONN || fop_info[op].modifies != MODIFIES_NOTHING ||
            !cluster_may_repeat(&rep->cluster, op, args, &retry))
            return ret;
        fop_reply_fini(op, reply);
    }
}

/* --- events ----------------------------------------------------------------------------------- */

/* Returns whether the upcall was about a lock of ours. */
static bool yield_to_contender(struct replicate *rep, const struct upcall *upcall)
{
    size_t length = strlen(rep->cluster.xl->name);

    if (upcall->contention && strcmp(upcall->domain, WARM_KEY) == 0) {
        bursts_warm_recall(&rep->cluster);
        return true;
    }
    if (!upcall->contention || strncmp(upcall->domain, rep->cluster.xl->name, length) != 0)
        return false;
    bool is_metadata = strcmp(upcall->domain + length, METADATA_DOMAIN_SUFFIX) == 0;
    if (!is_metadata && upcall->domain[length] != '\0')
        return false;
    AUTO(inode) inode = inode_find(rep->cluster.xl->graph->inodes, &upcall->gfid);
    const enum mark_kind kind = upcall->contention == CONTENTION_ENTRYLK ? MARK_ENTRY
                                : is_metadata                            ? MARK_METADATA
                                                                         : MARK_DATA;
    if (inode && upcall->lock_type == RANGE_UNLOCK)
        burst_yield_turn(&rep->cluster, inode, kind);
    else if (inode)
        burst_yield(&rep->cluster, inode, kind);
    return true;
}

/* Another client may have blamed a brick. */
static void note_recall(struct replicate *rep, const struct cache_notice *notice)
{
    AUTO(inode) inode = inode_find(rep->cluster.xl->graph->inodes, &notice->change->gfid);

    if (inode)
        sources_invalidate(rep, inode);
}

static void replicate_event(struct xlator *xl, struct xlator *child, enum xlator_event event,
                            void *data)
{
    struct replicate *rep = xl->state;

    (void)child;
    if (event == EVENT_CACHE_RECALL)
        note_recall(rep, data);
    if (event != EVENT_UPCALL || !yield_to_contender(rep, data))
        cluster_event(&rep->cluster, event, data);
}

/* --- life cycle ------------------------------------------------------------------------------- */

static struct healer *healer_of(const struct xlator *xl)
{
    return ((const struct replicate *)xl->state)->cluster.heal;
}

static void replicate_fini(struct xlator *xl)
{
    struct replicate *rep = xl->state;

    for (size_t i = 0; i < ARRAY_SIZE(rep->pending_key); i++)
        free(rep->pending_key[i]);
    fmutex_fini(&rep->reading);
    fmutex_fini(&rep->committing);
    cluster_fini(&rep->cluster);
}

static int replicate_init(struct xlator *xl)
{
    struct replicate *rep = xl->state;

    fmutex_init(&rep->reading);
    fmutex_init(&rep->committing);
    trial_init(&rep->relay.trial);
    trial_init(&rep->spread.trial);
    read_speeds_init(&rep->spread.speeds);
    env_random(&rep->relay.start, sizeof(rep->relay.start));
    int ret = cluster_init(&rep->cluster, xl, &replicate_cluster_ops);
    if (ret == 0)
        ret = replicate_read_layout(rep);
    if (ret < 0)
        replicate_fini(xl);
    return ret;
}

static int replicate_start(struct xlator *xl)
{
    struct replicate *rep = xl->state;

    return cluster_start(&rep->cluster);
}

static void replicate_stop(struct xlator *xl)
{
    cluster_stop(xl->state);
}

static int replicate_reconfigure(struct xlator *xl, const struct option_set *set)
{
    replicate_read_live_options(xl->state, set);
    cluster_update_quorum(xl->state);
    healer_wake(healer_of(xl));
    return 0;
}

static void replicate_quiesce(struct xlator *xl)
{
    bursts_drain(xl->state);
}

static bool replicate_omits_child(const struct xlator *xl)
{
    const struct cluster *cluster = &((const struct replicate *)xl->state)->cluster;

    return cluster->sideline.wanted != 0;
}

/* With afr-pending-xattr, other children make the graph replace the whole translator. */
static void replicate_resume(struct xlator *xl)
{
    struct replicate *rep = xl->state;
    bool is_unchanged = rep->pending_names &&
                        xl->child_count == rep->cluster.count + (rep->thin_arbiter_brick != NULL);

    if (!is_unchanged && replicate_read_layout(rep) < 0)
        rep->cluster.all = 0;                   /* logged; without bricks every operation fails */
    for (unsigned i = 0; i < REPLICAS_MAX; i++) /* a child may be another brick now */
        rep->cluster.checked[i] = 0;
    cluster_update_quorum(&rep->cluster);
}

static void replicate_forget(struct xlator *xl, struct inode *inode, void *state)
{
    const struct replica_inode *replica = state;

    (void)xl;
    /* If the translator is being replaced, its successor cannot tell whether these survived. */
    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        if (replica->unsynced[kind].holders)
            inode_note_loss(inode, -EIO);
    free(state);
}

static void replicate_release(struct xlator *xl, struct fd *fd, void *state)
{
    cluster_release(xl->state, fd, state);
}

static void replicate_dump(struct xlator *xl, struct dump *dump)
{
    struct replicate *rep = xl->state;
    char key[32];

    cluster_dump(&rep->cluster, dump);
    for_each_brick(i, rep->cluster.all) {
        snprintf(key, sizeof(key), "child_filled[%u]", i);
        dump_value(dump, key, "%d", !(rep->cluster.unfilled & BRICK_BIT(i)));
        snprintf(key, sizeof(key), "pending_key[%u]", i);
        dump_value(dump, key, "%s", rep->pending_key[i]);
    }
    dump_value(dump, "blames", "%lu", (unsigned long)rep->blames);
    dump_value(dump, "batches", "%lu", (unsigned long)rep->batches);
    dump_value(dump, "batched-writes", "%lu", (unsigned long)rep->batched_writes);
    dump_value(dump, "part-locks", "%lu", (unsigned long)rep->part_locks);
    dump_value(dump, "early-locks", "%lu", (unsigned long)rep->early_locks);
    dump_value(dump, "turns-passed", "%lu", (unsigned long)rep->cluster.turns_passed);
    dump_value(dump, "relaying-pays", "%d", rep->relay.trial.pays);
    dump_value(dump, "spreading-pays", "%d", rep->spread.trial.pays);
    dump_value(dump, "spread-bytes", "%lu", (unsigned long)rep->spread.bytes);
}

static int replicate_ask(struct xlator *xl, const char *what, const struct json_t *request,
                         struct json_t *answer)
{
    return healer_ask(healer_of(xl), what, request, answer);
}

const struct xlator_type xlator_cluster_replicate = {
    .name = "cluster/replicate",
    .aliases = { "cluster/afr" },
    .state_size = sizeof(struct replicate),
    .options = replicate_options,
    .children_hold = CHILDREN_HOLD_COPIES,
    .children_min = 1,
    .children_max = REPLICAS_MAX,
    .init = replicate_init,
    .start = replicate_start,
    .stop = replicate_stop,
    .fini = replicate_fini,
    .reconfigure = replicate_reconfigure,
    .quiesce = replicate_quiesce,
    .resume = replicate_resume,
    .omits_child = replicate_omits_child,
    .event = replicate_event,
    .forget = replicate_forget,
    .release = replicate_release,
    .dump = replicate_dump,
    .ask = replicate_ask,
    .fops = { .lk = lock_table_lk, .flush = lock_table_flush },
    .any = replicate_any,
    .bypass = replicate_bypass,
};
