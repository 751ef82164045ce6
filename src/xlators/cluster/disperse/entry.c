/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes to directories. Each has the bursts of its directories to itself, and goes to the bricks
 * that are current for all of them. */
#include <fcntl.h>

#include "cluster/links.h"
#include "cluster/unanimous.h"
#include "cluster/victim.h"
#include "fop/fop_codec.h"
#include "fop/migration.h"
#include "fop/rename_flags.h"
#include "xlators/cluster/disperse/moves.h"
#include "xlators/cluster/disperse/operations.h"

enum {
    CLAIMS_MAX = 3,    /* a rename's two parents and the directory that it replaces */
    RACE_ATTEMPTS = 8, /* against other clients that keep removing the file behind a name */
};

struct entry_txn {
    struct disperse *disperse;
    struct call *call;
    enum fop op;
    struct inode *parent[2]; /* the second of a RENAME; the last is that of `name` */
    const char *name;        /* that is created or removed */
    const char *old_name;    /* of a RENAME */
    bool is_exchange;
    bool expects_no_link;  /* an UNLINK without a lookup, which the bricks may refuse */
    enum recent_link link; /* of the file that loses `name` */
    gfid_t needed;         /* that file, if its names must be healed first */
    unsigned name_heals;
    struct inode *victim;           /* owned: a directory that the operation removes */
    struct claim claim[CLAIMS_MAX]; /* in gfid order, which is the order of locking */
    unsigned count;
    struct cluster_view view;
};

static struct inode *target_parent(const struct entry_txn *txn)
{
    return txn->parent[txn->parent[1] != NULL];
}

static bool creates_inode(enum fop op)
{
    return op == FOP_CREATE || op == FOP_MKDIR || op == FOP_MKNOD || op == FOP_SYMLINK;
}

/* --- beginning -------------------------------------------------------------------------------- */

static void add_claim(struct entry_txn *txn, struct inode *inode)
{
    struct claim *claim = txn->claim, *last = txn->claim + txn->count;

    while (inode && claim < last && memcmp(&claim->inode->gfid, &inode->gfid, sizeof(gfid_t)) < 0)
        claim++;
    if (!inode || (claim < last && claim->inode == inode))
        return;
    memmove(claim + 1, claim, (size_t)(last - claim) * sizeof(*claim));
    *claim = (struct claim){ .inode = inode, .end = UINT64_MAX };
    txn->count++;
}

static void leave_claims(struct entry_txn *txn)
{
    while (txn->count > 0)
        burst_leave(&txn->claim[--txn->count]);
}

static int find(const struct entry_txn *txn, struct inode *parent, const char *name,
                struct iatt *ret_stat)
{
    const struct lookup_args in = { .parent = parent, .name = name };
    struct lookup_reply out = { 0 };
    const int ret = fop_lookup(txn->disperse->cluster.xl, txn->call, &in, &out);

    *ret_stat = ret < 0 ? (struct iatt){ 0 } : out.stat;
    lookup_reply_fini(&out);
    return ret == -ENOENT ? 0 : MIN(ret, 0);
}

/* If a power loss took the new file from some bricks and the old one from the others, neither could
 * be read. So a file that replaces another is synced first, as ext4 does. */
static int sync_replacement(const struct entry_txn *txn, const struct rename_args *in)
{
    struct iatt stat;

    int ret = find(txn, in->oldparent, in->oldname, &stat);
    AUTO(inode) inode = S_ISREG(stat.mode) ? inode_find(in->oldparent->table, &stat.gfid) : NULL;
    struct claim claim = { .inode = inode, .end = UINT64_MAX, .is_shared = true };
    if (ret < 0 || !inode || !burst_is_open(&txn->disperse->cluster, inode, 0))
        return ret;
    ret = claim_join(txn->disperse, &claim, ACCESS_READ);
    claim_finish(&claim);
    return ret == -EIO || error_is_absent(ret) ? 0 : ret;
}

/* Only the victim's own current bricks can tell that it is empty. An RMDIR without one ends
 * here, or it could meet a new directory that it has not claimed. */
static int find_victim(struct entry_txn *txn, const void *args)
{
    struct iatt stat;

    inode_unref(TAKE(txn->victim));
    int ret = find(txn, target_parent(txn), txn->name, &stat);
    txn->link = moves_find_link(txn->disperse, target_parent(txn), &stat);
    if (txn->op == FOP_UNLINK)
        return 0; /* a file that cannot be looked up may still be removed */
    if (ret == 0 && txn->op == FOP_RENAME && S_ISREG(stat.mode))
        return sync_replacement(txn, args);
    if (ret == 0 && txn->op == FOP_RMDIR && !stat.mode)
        return -ENOENT;
    if (ret < 0 || !S_ISDIR(stat.mode))
        return ret;
    txn->victim = inode_get(txn->parent[0]->table, &stat.gfid);
    return txn->victim ? 0 : -ENOMEM;
}

static brick_set common_bricks(const struct entry_txn *txn)
{
    brick_set bricks = txn->disperse->cluster.all;

    for (unsigned i = 0; i < txn->count; i++) {
        const struct disperse_burst *burst = claim_burst(&txn->claim[i]);
        bricks &= burst->current & view_alive(&burst->view);
    }
    return bricks;
}

/* Leaves all other bricks behind. A directory that has been removed has no version to raise. */
static int settle(struct entry_txn *txn, brick_set bricks, bool has_run)
{
    for (;;) {
        for (unsigned i = 0; i < txn->count; i++) {
            struct disperse_burst *burst = claim_burst(&txn->claim[i]);
            if (has_run && txn->claim[i].inode == txn->victim)
                continue;
            if (!burst_is_viable(burst, bricks))
                return -ENOTCONN;
            burst_keep(burst, bricks);
            const int ret = burst_exclude_stale(burst, PART_CONTENTS);
            if (ret < 0)
                return ret;
        }
        const brick_set left = bricks & common_bricks(txn);
        if (has_run || left == bricks)
            return 0;
        bricks = left;
    }
}

/* Different bricks may be stale for each directory. */
static int repair_all(struct entry_txn *txn)
{
    for (unsigned i = 0; i < txn->count; i++) {
        struct disperse_burst *burst = claim_burst(&txn->claim[i]);
        const brick_set sinks = view_alive(&burst->view) & ~burst->current;
        if (sinks && repair_directory(burst, sinks) < 0)
            return -ENOTCONN;
    }
    return 0;
}

static bool is_moved_from(const struct entry_txn *txn, const struct inode *dir)
{
    return txn->is_exchange ||
           (txn->op == FOP_RENAME && dir == txn->parent[0] && dir != txn->parent[1]) ||
           (txn->link == LINKED_ELSEWHERE && dir == target_parent(txn));
}

static int protect_moves(struct entry_txn *txn)
{
    const bool arrives = txn->op == FOP_RENAME || txn->op == FOP_LINK || txn->op == FOP_MKDIR;
    int ret = 0;

    for (struct claim *claim = txn->claim; ret == 0 && claim < txn->claim + txn->count; claim++) {
        struct disperse_burst *burst = claim_burst(claim);
        const struct inode *dir = claim->inode;
        if (txn->old_name && dir == txn->parent[0])
            ret = moves_before_departure(burst, txn->old_name, is_moved_from(txn, dir));
        if ((txn->link != LINKED_NOWHERE || txn->is_exchange) && dir == target_parent(txn))
            ret = ret ?: moves_before_departure(burst, txn->name, is_moved_from(txn, dir));
        if (txn->op == FOP_MKDIR)
            ret = ret ?: moves_before_mkdir(burst);
        if (arrives && dir == target_parent(txn))
            ret = ret ?: moves_before_arrival(burst, txn->name);
        if (txn->is_exchange && dir == txn->parent[0])
            ret = ret ?: moves_before_arrival(burst, txn->old_name);
        if (dir == txn->victim)
            ret = ret ?: moves_before_rmdir(burst);
    }
    return ret;
}

static int begin_once(struct entry_txn *txn)
{
    int ret = 0;

    add_claim(txn, txn->parent[0]);
    add_claim(txn, txn->parent[1]);
    add_claim(txn, txn->victim);
    for (unsigned i = 0; i < txn->count && ret == 0; i++) {
        ret = claim_join(txn->disperse, &txn->claim[i], ACCESS_WRITE);
        if (ret == 0 && claim_burst(&txn->claim[i])->type != S_IFDIR)
            ret = -ENOTDIR;
    }
    if (ret < 0)
        return ret;
    ret = protect_moves(txn);
    if (ret == 0 && !is_decodable(txn->disperse, common_bricks(txn)))
        ret = repair_all(txn);
    if (ret == 0)
        ret = settle(txn, common_bricks(txn), false);
    for (unsigned i = 0; ret < 0 && i < txn->count; i++)
        burst_retire(txn->claim[i].burst);
    txn->view = burst_view(claim_burst(&txn->claim[0]), txn->call);
    return ret;
}

static bool has_other_victim(const struct entry_txn *txn, uint64_t searched_ns)
{
    const struct victim_search search = { txn->name, searched_ns, txn->victim };
    const struct claim *claim = txn->claim;

    while (claim->inode != target_parent(txn))
        claim++;
    return victim_is_outdated(&search, claim->burst, &txn->view, bricks_first(txn->view.members));
}

static int begin(struct entry_txn *txn, const void *args)
{
    const bool may_remove = txn->op == FOP_RMDIR || txn->op == FOP_RENAME;
    const bool may_end_move = txn->op == FOP_UNLINK && !txn->expects_no_link;
    uint64_t until_ns = 0;

    for (unsigned attempt = 1;; attempt++) {
        const uint64_t searched_ns = may_remove ? env_now_ns() : 0;
        int ret = may_remove || may_end_move ? find_victim(txn, args) : 0;
        if (ret == 0)
            ret = begin_once(txn);
        if (ret == 0 &&
            !(may_remove && attempt < RACE_ATTEMPTS && has_other_victim(txn, searched_ns)))
            return 0;
        leave_claims(txn);
        if (ret < 0 && !(txn->victim && error_is_absent(ret) && attempt < RACE_ATTEMPTS) &&
            !(ret == -ENOTCONN && cluster_may_retry(&txn->disperse->cluster, &until_ns)))
            return ret;
    }
}

/* --- running ---------------------------------------------------------------------------------- */

/* Removes a name that too few bricks accepted. Returns whether none has it any more. */
static bool undo_creation(const struct entry_txn *txn, brick_set done)
{
    const struct cluster_view view = view_as_healer(&txn->view);
    const struct rmdir_args dir = { .parent = txn->parent[0], .name = txn->name };
    const struct unlink_args file = { .parent = txn->parent[0], .name = txn->name };

    AUTO(fanout)
    fan = txn->op == FOP_MKDIR ? view_fanout(&view, done, FOP_RMDIR, &dir)
                               : view_fanout(&view, done, FOP_UNLINK, &file);
    return legs_succeeded(fan) == done;
}

/* The dirty marks stay, and the next burst decides what the names are. */
static int leave_open(struct entry_txn *txn, int error)
{
    for (unsigned i = 0; i < txn->count; i++) {
        claim_burst(&txn->claim[i])->is_broken = true;
        burst_retire(txn->claim[i].burst);
    }
    return error;
}

/* Whether enough bricks have refused because of the names that they have. Those names stay,
 * whatever a lost brick has done. */
static bool is_refused(struct entry_txn *txn, const struct fanout *fan, int error)
{
    return (error == -ENOTEMPTY || error == -EEXIST) && !legs_succeeded(fan) &&
           burst_is_viable(claim_burst(&txn->claim[0]), legs_failed_with(fan, error));
}

static int judge(struct entry_txn *txn, struct fanout *fan, void *reply)
{
    const brick_set done = legs_succeeded(fan), lost = legs_failed_with(fan, -ENOTCONN);
    const int error = legs_error(fan, txn->view.members);

    if (!fan)
        return -ENOMEM;
    if (!burst_is_viable(claim_burst(&txn->claim[0]), done)) {
        if (lost || (done && error == -FOP_OUTDATED))
            return leave_open(txn, is_refused(txn, fan, error) ? error : -ENOTCONN);
        if (done && !((creates_inode(txn->op) || txn->op == FOP_LINK) && undo_creation(txn, done)))
            return leave_open(txn, -EIO);
        for (unsigned i = 0; done && i < txn->count; i++)
            claim_burst(&txn->claim[i])->is_unsynced[PART_CONTENTS] = true;
        return fanout_take(fan, bricks_first(legs_failed_with(fan, error)), reply);
    }
    for (unsigned i = 0; i < txn->count; i++) {
        struct disperse_burst *burst = claim_burst(&txn->claim[i]);
        burst->has_unsynced_move |= is_moved_from(txn, txn->claim[i].inode);
        burst->has_unsynced_overwrite |= txn->victim && txn->old_name && !txn->is_exchange &&
                                         txn->claim[i].inode == txn->parent[0];
        if (txn->claim[i].inode == txn->victim)
            burst_retire(&burst->base);
        else
            burst->is_changed[PART_CONTENTS] = burst->is_unsynced[PART_CONTENTS] = true;
    }
    if (settle(txn, done, true) < 0)
        return leave_open(txn, -ENOTCONN);
    view_await_cache_leases(&txn->view, done);
    if (txn->op == FOP_CREATE)
        (void)legs_keep_unanimous(&txn->disperse->cluster, fan, EXPECTS_WRITE_KEY);
    return fanout_take(fan, bricks_first(done), reply);
}

/* A file that is created for writing is locked and marked by the same request. */
static bool reserve_created(struct entry_txn *txn, const struct create_args *in,
                            struct claim *claim)
{
    gfid_t gfid;

    for_each_brick(i, txn->view.members)
        if (!(claim_burst(&txn->claim[0])->logging & BRICK_BIT(i)))
            return false;
    if ((in->flags & O_ACCMODE) == O_RDONLY || txn->call->pid < 0 ||
        dict_get_gfid(in->xdata, "gfid-req", &gfid) < 0)
        return false;
    claim->inode = inode_get(in->parent->table, &gfid);
    return claim->inode && burst_reserve(&txn->disperse->cluster, claim);
}

static bool has_equal_marks(const struct cluster_view *view, struct inode *inode)
{
    AUTO(dict) xdata = survey_request(NULL);
    const struct stat_args in = { .inode = inode, .xdata = xdata };
    AUTO(fanout) fan = xdata ? view_fanout(view, view->members, FOP_STAT, &in) : NULL;
    struct survey survey;

    survey_read(fan, legs_succeeded(fan), &survey);
    return survey.known == view->cluster->all && !survey_differs(&survey);
}

/* A linkto file has the gfid of another file, so a brick may hold an earlier inode with that gfid.
 * One that takes part gives the name to that inode, even if it is only open. The time puts the new
 * metadata ahead of it, and the mark has it healed. */
static void outrank_earlier(struct entry_txn *txn, const struct fanout *fan)
{
    const struct timespec now = env_wallclock();
    const uint64_t steps[PARTS] = { 0, (uint64_t)now.tv_sec * (NS_PER_S / NS_PER_MS) };
    struct cluster_view view = claim_burst(&txn->claim[0])->view;
    brick_set links = 0;

    for_each_brick(i, legs_succeeded(fan))
        links |= fan->leg[i].reply.mknod.stat.mode == LINKTO_MODE ? BRICK_BIT(i) : 0;
    if (!is_decodable(txn->disperse, links))
        return;
    AUTO(inode)
    inode = inode_get(txn->parent[0]->table, &fan->leg[bricks_first(links)].reply.mknod.stat.gfid);
    view.call.pid = PID_SELF_HEAL; /* bricks refuse others a linkto file */
    if (!inode || (links == txn->disperse->cluster.all && has_equal_marks(&view, inode)))
        return;
    if (marks_request_heal(&view, links, inode, S_IFREG) == 0)
        fanout_free(marks_add_pair(&view, links, inode, FRAGMENT_VERSION_XATTR, steps, true));
}

/* Returns false if the bricks have refused it because of a recent link. If one has removed the
 * name, as when their minutes end at different moments, the others follow. */
static bool complete_unlink(const struct entry_txn *txn, struct fanout *fan, const void *args)
{
    const brick_set refusing = legs_failed_with(fan, -EMLINK);

    if (refusing && !legs_succeeded(fan))
        return false;
    if (refusing)
        view_fanout_more(&txn->view, fan, refusing, FOP_UNLINK, args);
    return true;
}

/* Sets txn->needed if bricks that may have missed a hard link have fragments that the file needs
 * now. If healing its names has not helped, only a loss counts, and no wait for an absent brick. */
static int check_links(struct entry_txn *txn)
{
    const struct disperse *disperse = txn->disperse;
    const brick_set absent = disperse->cluster.all & ~txn->view.members;
    AUTO(dict) xdata = survey_request(NULL);
    const struct lookup_args in = { .parent = target_parent(txn),
                                    .name = txn->name,
                                    .xdata = xdata };
    const struct cluster_view view = view_as_healer(&txn->view);
    struct survey survey;

    AUTO(fanout) fan = xdata ? view_fanout(&view, view.members, FOP_LOOKUP, &in) : NULL;
    const struct link_counts counts = links_count(fan);
    if (!counts.keeping || !is_decodable(disperse, counts.keeping | absent))
        return fan ? 0 : -ENOMEM;
    survey_read(fan, counts.losing | counts.keeping, &survey);
    const brick_set current = survey_current(disperse, &survey) ?: survey.known;
    const brick_set counted = txn->name_heals > 0 && !survey_dirty(&survey, 1) ? absent : 0;
    if (survey.type != S_IFREG || survey.linkto || !(current & counts.losing) ||
        is_decodable(disperse, (current & counts.keeping) | counted))
        return 0;
    txn->needed = counts.gfid;
    return -EBUSY;
}

static int run(struct entry_txn *txn, const void *args, void *reply)
{
    const enum fop op = txn->op;
    const bool may_delete = !txn->victim && links_may_delete(op, args);
    const bool is_healthy = txn->view.members == txn->disperse->cluster.all;
    const int refusal = may_delete && !is_healthy ? check_links(txn) : 0;

    if (refusal < 0)
        return refusal;
    AUTO(dict) xdata = dict_copy(*fop_args_xdata(op, args));
    struct claim created = { 0 };
    union fop_args in;

    memcpy(&in, args, fop_info[op].args_size);
    *fop_args_xdata(op, &in) = xdata;
    const uint32_t type = op == FOP_CREATE  ? S_IFREG
                          : op == FOP_MKDIR ? S_IFDIR
                          : op == FOP_MKNOD ? (in.mknod.mode & S_IFMT) ?: S_IFREG
                                            : 0;
    int ret = xdata ? marks_of_new(txn->disperse, type, false, xdata) : -ENOMEM;
    if (ret == 0 && op == FOP_CREATE && reserve_created(txn, args, &created))
        ret = burst_prepare_create(&created, &txn->view, xdata);
    if (ret == 0 && txn->expects_no_link)
        ret = dict_set_int(xdata, UNLESS_LINKED_KEY, 1);
    if (ret == 0 && may_delete && is_healthy)
        ret = dict_set_int(xdata, UNLESS_NEEDED_KEY, 1);
    AUTO(fanout) fan = ret < 0 ? NULL : view_fanout(&txn->view, txn->view.members, op, &in);
    if (txn->expects_no_link && !complete_unlink(txn, fan, args))
        return legs_failed_with(fan, -ENOTCONN) ? leave_open(txn, -EMLINK) : -EMLINK;
    if (may_delete)
        links_complete_removal(&txn->view, fan, op, args);
    if (created.burst)
        burst_adopt_created(&created, fan);
    inode_unref(created.inode);
    if (op == FOP_MKNOD)
        outrank_earlier(txn, fan);
    const int result = judge(txn, fan, reply);
    victim_note_change(txn->claim, txn->count, txn->op, args, reply);
    return result;
}

/* Whether a removal that has met a hard link gets another attempt. */
static bool prepare_retry(struct entry_txn *txn, int error)
{
    const gfid_t needed = txn->needed;

    if (gfid_is_null(&needed) && !(error == -EMLINK && txn->expects_no_link))
        return false;
    leave_claims(txn);
    txn->expects_no_link = false;
    txn->needed = gfid_null;
    if (!gfid_is_null(&needed))
        return links_heal_for_removal(&txn->disperse->cluster, &needed, ++txn->name_heals);
    moves_note_some_link(txn->disperse);
    return true;
}

int disperse_entry(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    const struct rename_args *move = args;
    const struct link_args *link = args;
    struct entry_txn txn = { .disperse = disperse, .call = call, .op = op };

    txn.parent[0] = op == FOP_RENAME ? move->oldparent
                    : op == FOP_LINK ? link->newparent
                                     : fop_subject(op, args);
    txn.parent[1] = op == FOP_RENAME ? move->newparent : NULL;
    txn.is_exchange = op == FOP_RENAME && (rename_flags(move) & RENAME_EXCHANGE);
    txn.old_name = op == FOP_RENAME ? move->oldname : NULL;
    txn.name = op == FOP_RENAME ? move->newname
               : op == FOP_LINK ? link->newname
                                : fop_subject_name(op, args);
    if (names_is_private(call, target_parent(&txn), txn.name) ||
        (op == FOP_RENAME && names_is_private(call, move->oldparent, move->oldname)))
        return -EPERM;
    if (creates_inode(op) && !dict_get(*fop_args_xdata(op, args), "gfid-req"))
        return -EPERM; /* the bricks would not agree on a gfid */
    txn.expects_no_link = op == FOP_UNLINK && !moves_have_recent_link(disperse);
    int ret;
    do
        ret = begin(&txn, args) ?: run(&txn, args, reply);
    while (prepare_retry(&txn, ret));
    if (op == FOP_LINK)
        moves_note_link(disperse, link);
    leave_claims(&txn);
    inode_unref(txn.victim);
    struct iatt *stat = fop_reply_stat(op, reply);
    if (ret >= 0 && (op == FOP_RENAME || op == FOP_LINK) && S_ISREG(stat->mode) &&
        disperse_restat(disperse, stat) < 0)
        marks_scale(disperse, stat, stat->size * disperse->data_count); /* the change is done */
    return ret;
}

/* --- CREATE ----------------------------------------------------------------------------------- */

/* -ENOENT: the name has gone again. */
static int open_existing(struct disperse *disperse, struct call *call, const struct create_args *in,
                         struct create_reply *out)
{
    struct xlator *xl = disperse->cluster.xl;
    struct lookup_reply found = { 0 };
    struct open_reply opened = { 0 };

    int ret = fop_lookup(xl, call, &(struct lookup_args){ .parent = in->parent, .name = in->name },
                         &found);
    out->stat = found.stat;
    out->preparent = out->postparent = found.postparent;
    lookup_reply_fini(&found);
    if (ret < 0 || !S_ISREG(out->stat.mode))
        return ret < 0 ? ret : S_ISDIR(out->stat.mode) ? -EISDIR : -EEXIST;
    AUTO(inode) inode = inode_get(in->parent->table, &out->stat.gfid);
    if (!inode)
        return -ENOMEM;
    fd_bind(in->fd, inode);
    ret = fop_open(xl, call,
                   &(struct open_args){
                       .inode = inode, .fd = in->fd, .flags = in->flags & ~(uint32_t)O_CREAT },
                   &opened);
    open_reply_fini(&opened);
    if (ret >= 0 && (in->flags & O_TRUNC))
        ret = disperse_restat(disperse, &out->stat);
    return ret == -ENOENT ? -ESTALE : ret;
}

/* Bricks always get O_EXCL, or they would give an existing file the marks of a new one. */
int disperse_create(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const struct create_args *in = args;
    struct create_args exclusive = *in;

    exclusive.flags = disperse_open_flags(in->flags ? in->flags : O_RDWR) | O_CREAT | O_EXCL;
    for (unsigned attempt = 0; attempt < RACE_ATTEMPTS; attempt++) {
        int ret = disperse_entry(disperse, call, op, &exclusive, reply);
        if (ret != -EEXIST || (in->flags & O_EXCL))
            return ret;
        create_reply_fini(reply);
        ret = in->fd->inode ? -ESTALE : open_existing(disperse, call, in, reply);
        if (ret != -ENOENT)
            return ret;
    }
    return -ESTALE;
}
