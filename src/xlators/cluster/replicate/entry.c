/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes to directories. They run in the bursts of their parents, so that two clients never change
 * one name at the same time and all bricks agree on the winner of a race. */
#include <fcntl.h>

#include "cluster/links.h"
#include "cluster/sideline.h"
#include "cluster/victim.h"
#include "fop/fop_codec.h"
#include "fop/name_hash.h"
#include "fop/rename_flags.h"
#include "xlators/cluster/replicate/compound.h"
#include "xlators/cluster/replicate/early_lock.h"
#include "xlators/cluster/replicate/heal/heal.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/txn.h"

enum {
    RACE_ATTEMPTS = 8, /* against other clients that keep removing the file behind a name */
    LINK_ATTEMPTS = 3,
};

#define NEW_FILE_NS (100 * NS_PER_MS) /* later, another client may have written to it */

/* The names that an operation changes. The last one is that which it creates or removes. */
struct entries {
    unsigned count;
    struct inode *parent[2];
    const char *name[2];
};

static struct entries entries_of(enum fop op, const void *args)
{
    const struct rename_args *move = args;
    const struct link_args *link = args;

    if (op == FOP_RENAME)
        return (struct entries){ 2,
                                 { move->oldparent, move->newparent },
                                 { move->oldname, move->newname } };
    if (op == FOP_LINK)
        return (struct entries){ 1, { link->newparent }, { link->newname } };
    return (struct entries){ 1, { fop_subject(op, args) }, { fop_subject_name(op, args) } };
}

static bool creates_inode(enum fop op)
{
    return op == FOP_CREATE || op == FOP_MKDIR || op == FOP_MKNOD || op == FOP_SYMLINK;
}

/* The directory that an RMDIR or RENAME would remove, if any. It is claimed too: nothing may be
 * created in it meanwhile, and only its own sources can tell that it is empty. An RMDIR without one
 * ends here, or it could meet a new directory that it has not claimed. */
static int find_victim(struct replicate *rep, struct call *call, enum fop op,
                       const struct entries *entries, struct inode **ret_victim)
{
    unsigned last = entries->count - 1;
    const struct lookup_args in = { .parent = entries->parent[last], .name = entries->name[last] };
    struct lookup_reply out = { 0 };
    int ret = fop_lookup(rep->cluster.xl, call, &in, &out);

    if (ret >= 0 && S_ISDIR(out.stat.mode)) {
        *ret_victim = inode_get(in.parent->table, &out.stat.gfid);
        ret = *ret_victim ? 0 : -ENOMEM;
    }
    lookup_reply_fini(&out);
    return ret == -ENOENT && op == FOP_RENAME ? 0 : MIN(ret, 0);
}

static void claim_names(struct txn *txn, const struct entries *entries)
{
    for (unsigned i = 0; i < entries->count; i++) {
        uint64_t hash = name_hash(entries->name[i]);
        txn_claim(txn, entries->parent[i], MARK_ENTRY, hash, hash + 1);
    }
}

/* Two moves between directories could each put one below the other, so they take turns. */
static void offer_names(struct txn *txn, const struct entries *entries, const struct inode *victim)
{
    struct inode *parent = entries->parent[0];
    struct claim *claim = txn->claim;

    if (parent != entries->parent[entries->count - 1] || parent == victim)
        return;
    while (claim->inode != parent)
        claim++;
    part_offer_names(&txn->part, claim, entries->name[0], entries->name[1]);
}

static int begin(struct txn *txn, struct call *call, enum fop op, const struct entries *entries,
                 struct inode **victim)
{
    inode_unref(TAKE(*victim));
    txn->count = 0;
    if (op == FOP_RMDIR || op == FOP_RENAME) {
        int ret = find_victim(txn->rep, call, op, entries, victim);
        if (ret < 0)
            return ret;
    }
    if (*victim)
        txn_claim(txn, *victim, MARK_ENTRY, 0, UINT64_MAX);
    txn->victim = *victim == entries->parent[0] ? NULL : *victim;
    claim_names(txn, entries);
    offer_names(txn, entries, *victim);
    return txn_begin(txn, call);
}

static const struct replica_burst *burst_of(const struct txn *txn, const struct inode *inode)
{
    const struct claim *claim = txn->claim;

    while (claim->inode != inode)
        claim++;
    return claim_burst(claim);
}

static bool has_other_victim(const struct txn *txn, enum fop op, const struct entries *entries,
                             const struct victim_search *search)
{
    const struct replica_burst *burst = burst_of(txn, entries->parent[entries->count - 1]);

    return (op == FOP_RMDIR || op == FOP_RENAME) &&
           victim_is_outdated(search, &burst->base, &txn->view,
                              bricks_first(txn->view.members & burst->sources));
}

static int begin_with_victim(struct txn *txn, struct call *call, enum fop op,
                             const struct entries *entries, struct inode **victim)
{
    for (unsigned attempt = 1;; attempt++) {
        struct victim_search search = { entries->name[entries->count - 1], env_now_ns(), NULL };
        const int ret = begin(txn, call, op, entries, victim);
        search.found = *victim;
        if (attempt == RACE_ATTEMPTS)
            return ret;
        if (ret == 0 && has_other_victim(txn, op, entries, &search))
            txn_end(txn);
        else if (!*victim || !error_is_absent(ret))
            return ret;
    }
}

static bool awaits_healing(const struct txn *txn, const struct inode *parent)
{
    const struct replica_burst *burst = burst_of(txn, parent);

    return burst->was_dirty || (txn->view.members & ~burst->sources);
}

/* In a directory that awaits healing, the operation must find the same name on every brick. */
static int align_name(struct txn *txn, struct inode *parent, const char *name)
{
    const struct replica_burst *burst = burst_of(txn, parent);
    brick_set agreeing = 0;

    if (!awaits_healing(txn, parent))
        return 0;
    const struct cluster_view view = view_as_healer(&txn->view);
    const struct locked_dir dir = { &view, parent, burst->sources, burst->was_dirty };
    int ret = names_reconcile(&dir, name, &agreeing);
    return ret < 0 ? ret : txn_settle(txn, agreeing);
}

/* A stale copy of the victim may have names that were deleted. It would refuse to go, and if its
 * brick is a source for the parent, the directory would come back with those names. */
static int align_victim(struct txn *txn)
{
    const struct replica_burst *burst = burst_of(txn, txn->victim);
    const struct cluster_view view = view_as_healer(&txn->view);
    const brick_set sources = view.members & burst->sources;
    const struct locked_dir dir = { &view, txn->victim, sources, burst->was_dirty };
    brick_set failed = 0;

    assert(sources);
    for_each_brick(i, view.members & ~sources) {
        int ret = heal_empty_directory(&dir, bricks_first(sources), i);
        if (ret == -ENOTEMPTY)
            return 0; /* the source will refuse the operation */
        failed |= ret < 0 ? BRICK_BIT(i) : 0;
    }
    return failed ? txn_settle(txn, view.members & ~failed) : 0;
}

/* Tells self-heal that the missing bricks need all of the new inode, not just its name. */
static void note_created(struct txn *txn, const struct iatt *stat)
{
    struct replicate *rep = txn->rep;
    AUTO(inode) inode = inode_get(rep->cluster.xl->graph->inodes, &stat->gfid);
    struct replica_inode *state = inode ? replica_inode_of(rep, inode) : NULL;
    struct mark_delta delta = { 0 };
    bool is_dir = S_ISDIR(stat->mode);

    if (state && stat->size == 0 && !txn->created.inode)
        state->empty_until_ns = env_now_ns() + NEW_FILE_NS;
    if (!inode || txn->view.members == rep->cluster.all)
        return;
    for_each_brick(i, rep->cluster.all & ~txn->view.members) {
        delta.pending[i][MARK_DATA] = S_ISREG(stat->mode) || (is_dir && rep->granular_entry_heal);
        delta.pending[i][MARK_METADATA] = 1;
        delta.pending[i][MARK_ENTRY] = is_dir;
    }
    /* If this fails, self-heal sets the same marks when it creates the name. */
    const struct cluster_view view = view_as_healer(&txn->view);
    fanout_free(marks_fanout(&view, view.members, inode, &delta));
}

/* Removes a name that too few bricks accepted. */
static void undo_creation(struct txn *txn, enum fop op, const struct entries *entries)
{
    const struct cluster_view view = view_as_healer(&txn->view);
    const struct rmdir_args dir = { .parent = entries->parent[0], .name = entries->name[0] };
    const struct unlink_args file = { .parent = entries->parent[0], .name = entries->name[0] };
    AUTO(fanout)
    fan = op == FOP_MKDIR ? view_fanout(&view, txn->applied, FOP_RMDIR, &dir)
                          : view_fanout(&view, txn->applied, FOP_UNLINK, &file);

    txn->to_revoke &= ~legs_succeeded(fan);
}

static struct replica_burst *reserve(struct txn *txn, struct claim *claim, struct inode *inode,
                                     enum mark_kind kind)
{
    *claim = (struct claim){ .inode = inode, .kind = kind };
    if (!inode || !burst_reserve(&txn->rep->cluster, claim))
        return NULL;
    struct replica_burst *burst = claim_burst(claim);
    pre_op_prepare(burst);
    burst->view.members = txn->view.members;
    memcpy(burst->view.link, txn->view.link, sizeof(burst->view.link));
    return burst;
}

/* A file that is created for writing is locked and marked by the same request, so that its first
 * write and the setting of its times and mode need no pre-op. Only while every brick takes part:
 * otherwise it gets pending marks. */
static int run_create(struct txn *txn, const struct create_args *in, struct create_reply *out)
{
    struct replicate *rep = txn->rep;
    struct create_args args = *in;
    gfid_t gfid;

    txn->reply_key = EXPECTS_WRITE_KEY;
    if ((in->flags & O_ACCMODE) == O_RDONLY || txn->view.call.pid < 0 || !rep->cluster.eager_lock ||
        !compound_reaches_all(&txn->view) || dict_get_gfid(in->xdata, "gfid-req", &gfid) < 0)
        return txn_run(txn, FOP_CREATE, in, out);
    AUTO(inode) inode = inode_get(rep->cluster.xl->graph->inodes, &gfid);
    const struct replica_burst *data = reserve(txn, &txn->created, inode, MARK_DATA);
    if (!data)
        return txn_run(txn, FOP_CREATE, in, out);
    const struct replica_burst *metadata = bursts_have_room(&rep->cluster)
                                               ? reserve(txn, &txn->created_metadata, inode,
                                                         MARK_METADATA)
                                               : NULL;
    AUTO(dict) xdata = compound_create_request(data, metadata, in->xdata);
    if (xdata)
        args.xdata = xdata;
    return txn_run(txn, FOP_CREATE, &args, out);
}

/* The same for the data of a shard's new block, which also gets its length. */
static int run_mknod(struct txn *txn, const struct mknod_args *in, struct mknod_reply *out)
{
    struct mknod_args args = *in;
    int64_t length;
    gfid_t gfid;

    if (dict_get_int(in->xdata, EXPECTS_WRITE_KEY, &length) < 0 || txn->view.call.pid < 0 ||
        !txn->rep->cluster.eager_lock || !compound_reaches_all(&txn->view) ||
        dict_get_gfid(in->xdata, "gfid-req", &gfid) < 0)
        return txn_run(txn, FOP_MKNOD, in, out);
    AUTO(inode) inode = inode_get(txn->rep->cluster.xl->graph->inodes, &gfid);
    const struct replica_burst *data = reserve(txn, &txn->created, inode, MARK_DATA);
    AUTO(dict) xdata = data ? compound_create_request(data, NULL, in->xdata) : NULL;
    if (xdata && length > EARLY_WRITE_FILE_BYTES_MAX)
        (void)dict_set_int(xdata, NEW_LENGTH_KEY, length); /* else it begins empty */
    if (xdata)
        args.xdata = xdata;
    return txn_run(txn, FOP_MKNOD, &args, out);
}

/* Healthy directories pay nothing for this (cluster/links.h). */
static int run_removal(struct txn *txn, const struct entries *entries, enum fop op,
                       const void *args, void *reply)
{
    const unsigned last = entries->count - 1;

    if (bricks_count(txn->view.members) < 2)
        return txn_run(txn, op, args, reply);
    if (txn->view.members != txn->rep->cluster.all || awaits_healing(txn, entries->parent[0]) ||
        awaits_healing(txn, entries->parent[last])) {
        const struct cluster_view view = view_as_healer(&txn->view);
        return stale_links_note_removal(&view, entries->parent[last], entries->name[last],
                                        &txn->needed)
                   ?: txn_run(txn, op, args, reply);
    }
    AUTO(dict) xdata = dict_copy(*fop_args_xdata(op, args));
    union fop_args guarded;

    if (!xdata || dict_set_int(xdata, UNLESS_NEEDED_KEY, 1) < 0)
        return -ENOMEM;
    memcpy(&guarded, args, fop_info[op].args_size);
    *fop_args_xdata(op, &guarded) = xdata;
    return txn_run(txn, op, &guarded, reply);
}

/* A rename may exchange its victim, or be one of a directory onto itself. */
static bool has_removed_victim(enum fop op, const void *args, const void *reply,
                               const struct inode *victim)
{
    return op == FOP_RMDIR ||
           (!(rename_flags(args) & RENAME_EXCHANGE) &&
            !gfid_equal(&((const struct rename_reply *)reply)->stat.gfid, &victim->gfid));
}

static int run_entry(struct txn *txn, const struct entries *entries, enum fop op, const void *args,
                     void *reply)
{
    int ret = 0;

    for (unsigned i = 0; i < entries->count && ret == 0; i++)
        ret = align_name(txn, entries->parent[i], entries->name[i]);
    if (ret == 0 && txn->victim)
        ret = align_victim(txn);
    if (ret == 0)
        ret = op == FOP_CREATE                     ? run_create(txn, args, reply)
              : op == FOP_MKNOD                    ? run_mknod(txn, args, reply)
              : op == FOP_MKDIR || op == FOP_RMDIR ? follow_up_directory(txn, op, args, reply)
              : !txn->victim && links_may_delete(op, args)
                  ? run_removal(txn, entries, op, args, reply)
                  : txn_run(txn, op, args, reply);
    for (unsigned i = 0; ret >= 0 && i < txn->count; i++)
        if (txn->claim[i].inode == txn->victim && has_removed_victim(op, args, reply, txn->victim))
            claim_burst(&txn->claim[i])->has_lost_mark = true;
    victim_note_change(txn->claim, txn->count, op, args, reply);
    if (ret >= 0 && creates_inode(op))
        note_created(txn, fop_reply_stat(op, reply));
    if (ret >= 0 && op != FOP_RMDIR)
        early_lock_expect(burst_of(txn, entries->parent[entries->count - 1]),
                          entries->name[entries->count - 1], op == FOP_UNLINK);
    /* After a lost connection others may have found the name and be using it. */
    if (txn->is_contested || (ret < 0 && txn->applied && (creates_inode(op) || op == FOP_LINK) &&
                              !cluster_is_quorum(&txn->rep->cluster, txn->applied) &&
                              ret != -ENOTCONN && view_alive(&txn->view) == txn->view.members))
        undo_creation(txn, op, entries);
    if (txn->is_contested && txn->to_revoke) { /* the link stays on some brick */
        claim_burst(&txn->claim[0])->may_differ = true;
        burst_retire(txn->claim[0].burst);
        txn->is_contested = false;
        ret = -ENOTCONN;
    }
    txn_revoke(txn);
    return ret;
}

/* Whether every brick has that inode under the name, or nothing for NULL. */
static bool name_leads_to(const struct txn *txn, struct inode *parent, const char *name,
                          const struct iatt *wanted)
{
    const struct cluster_view view = view_as_healer(&txn->view);
    const struct lookup_args in = { .parent = parent, .name = name };
    AUTO(fanout) fan = view_fanout(&view, view.members, FOP_LOOKUP, &in);

    for_each_brick(i, wanted ? legs_succeeded(fan) : 0)
        if (!gfid_equal(&fan->leg[i].reply.lookup.stat.gfid, &wanted->gfid))
            return false;
    return (wanted ? legs_succeeded(fan) : legs_failed_with(fan, -ENOENT)) == view.members;
}

/* A second brick has failed in the middle of the operation, which cannot be repeated. The sidelined
 * brick gets its names as from self-heal. Others may have changed them meanwhile, so the operation
 * succeeds only if a quorum then shows its result: `stat` under the last name, and no other. */
static int finish_on_spare(struct replicate *rep, const struct call *call,
                           const struct entries *entries, const struct iatt *stat)
{
    struct txn txn = { .rep = rep };

    sideline_lift(&rep->cluster);
    claim_names(&txn, entries);
    if (txn_begin(&txn, call) < 0)
        return -ENOTCONN;
    bool is_done = true;
    for (unsigned i = entries->count; is_done && i-- > 0; stat = NULL)
        is_done = align_name(&txn, entries->parent[i], entries->name[i]) == 0 &&
                  name_leads_to(&txn, entries->parent[i], entries->name[i], stat);
    for (unsigned i = 0; i < txn.count; i++)
        claim_burst(&txn.claim[i])->changes++;
    if (is_done)
        view_await_cache_leases(&txn.view, txn.view.members);
    txn_end(&txn);
    return is_done ? 0 : -ENOTCONN;
}

/* Following a contested file's path waits for its removal, or else restores the missing copies. */
static int transact(struct txn *txn, struct call *call, const struct entries *entries, enum fop op,
                    const void *args, void *reply)
{
    AUTO(inode) victim = NULL;

    for (unsigned attempt = 1;; attempt++) {
        txn->may_retract = attempt < LINK_ATTEMPTS;
        txn->is_contested = false;
        txn->needed = gfid_null;
        int ret = begin_with_victim(txn, call, op, entries, &victim);
        if (ret < 0)
            return ret;
        ret = run_entry(txn, entries, op, args, reply);
        txn_end(txn);
        if (txn->is_contested)
            names_restore(txn->rep, ((const struct link_args *)args)->inode);
        else if (gfid_is_null(&txn->needed) ||
                 !links_heal_for_removal(&txn->rep->cluster, &txn->needed, attempt))
            return ret;
    }
}

int replicate_entry(struct replicate *rep, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const struct entries entries = entries_of(op, args);
    struct txn txn = { .rep = rep };

    for (unsigned i = 0; i < entries.count; i++)
        if (names_is_private(call, entries.parent[i], entries.name[i]))
            return -EPERM;
    if (creates_inode(op) && !dict_get(*fop_args_xdata(op, args), "gfid-req"))
        return -EPERM; /* the bricks would not agree on a gfid */
    int ret = transact(&txn, call, &entries, op, args, reply);
    if (txn.needs_spare) {
        const struct iatt *stat = fop_reply_stat(op, reply);
        txn.sizes_differ = stat && S_ISREG(stat->mode);
        ret = finish_on_spare(rep, call, &entries, stat);
    }
    if (ret >= 0 && txn.sizes_differ && !creates_inode(op))
        (void)replicate_restat(rep, fop_reply_stat(op, reply)); /* the change itself is done */
    return ret;
}

static int open_found(struct replicate *rep, struct call *call, const struct create_args *in,
                      struct iatt *stat)
{
    if (!S_ISREG(stat->mode))
        return S_ISDIR(stat->mode) ? -EISDIR : -EEXIST;
    AUTO(inode) inode = inode_get(in->parent->table, &stat->gfid);
    if (!inode)
        return -ENOMEM;
    const struct open_args args = {
        .inode = inode,
        .fd = in->fd,
        .flags = in->flags & ~(uint32_t)O_CREAT,
    };
    struct open_reply out = { 0 };
    fd_bind(in->fd, inode);
    int ret = fop_open(rep->cluster.xl, call, &args, &out);
    open_reply_fini(&out);
    if (ret >= 0 && (in->flags & O_TRUNC))
        ret = replicate_restat(rep, stat);
    return ret == -ENOENT ? -ESTALE : ret;
}

/* -ENOENT: the name has gone again. */
static int open_existing(struct replicate *rep, struct call *call, const struct create_args *in,
                         struct create_reply *out)
{
    const struct lookup_args args = { .parent = in->parent, .name = in->name };
    struct lookup_reply found = { 0 };
    int ret = fop_lookup(rep->cluster.xl, call, &args, &found);

    out->stat = found.stat;
    out->preparent = out->postparent = found.postparent;
    lookup_reply_fini(&found);
    return ret < 0 ? ret : open_found(rep, call, in, &out->stat);
}

/* Bricks always get O_EXCL. An existing file is opened separately, so that O_TRUNC runs under the
 * file's own lock. */
int replicate_create(struct replicate *rep, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    const struct create_args *in = args;
    struct create_args exclusive = *in;

    exclusive.flags = (in->flags ? in->flags : O_RDWR) | O_CREAT | O_EXCL;
    for (unsigned attempt = 0; attempt < RACE_ATTEMPTS; attempt++) {
        int ret = replicate_entry(rep, call, op, &exclusive, reply);
        if (ret != -EEXIST || (in->flags & O_EXCL))
            return ret;
        create_reply_fini(reply);
        ret = in->fd->inode ? -ESTALE : open_existing(rep, call, in, reply);
        if (ret != -ENOENT)
            return ret;
    }
    return -ESTALE;
}
