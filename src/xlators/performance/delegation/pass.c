/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Operations that go to the bricks. Each waits for the jobs whose effects it could see, and closes
 * the nodes whose attributes it may change. */
#include "fop/fop_codec.h"
#include "fop/rename_flags.h"
#include "graph/footprint.h"
#include "xlators/performance/delegation/state.h"

/* Afterwards the bricks have the inode as the application knows it. */
static int settle_locked(struct delegation *state, const struct call *call, struct known *node,
                         bool may_change)
{
    if (!node)
        return 0;
    const gfid_t gfid = node->stat.gfid;
    const bool is_dir = S_ISDIR(node->stat.mode);
    if (may_change || !is_dir)
        known_close_locked(state, node);
    return jobs_await_locked(state, call, is_dir ? NULL : &gfid);
}

static int settle_name_locked(struct delegation *state, const struct call *call,
                              const struct inode *dir, const char *name, bool may_change)
{
    if (may_change && known_find_locked(state, dir))
        known_note_name_locked(state, &dir->gfid, name);
    return settle_locked(state, call, known_by_name_locked(state, &dir->gfid, name), may_change)
               ?: jobs_await_locked(state, call, &dir->gfid);
}

/* A listing has the attributes of its entries. */
static bool lists_nodes_locked(const struct delegation *state, const struct inode *dir)
{
    for (struct grant *one = TAILQ_FIRST(&state->grants); one; one = TAILQ_NEXT(one, link))
        if (one->jobs &&
            (delegation_covers(&one->id, &dir->gfid) || gfid_equal(&one->id.parent, &dir->gfid)))
            return true;
    return false;
}

static int prepare(struct delegation *state, const struct call *call, enum fop op, const void *args,
                   const struct footprint *footprint)
{
    const struct inode *inode = fop_subject(op, args);
    int ret = 0;

    HOLD(&state->mutex);
    for (unsigned i = 0; i < footprint->name_count && ret == 0; i++)
        ret = settle_name_locked(state, call, footprint->parent[i], footprint->name[i], true);
    if (ret < 0 || (footprint->name_count && op != FOP_LINK))
        return ret;
    switch (op) {
    case FOP_FSYNCDIR:
    case FOP_STATFS:
        return jobs_await_locked(state, call, NULL);
    case FOP_READDIR:
    case FOP_READDIRP:
        return lists_nodes_locked(state, inode) ? jobs_await_locked(state, call, NULL) : 0;
    case FOP_OPENDIR:
    case FOP_ACCESS:
    case FOP_GETXATTR:
        return jobs_await_locked(state, call, &inode->gfid);
    case FOP_LINK:
        inode = ((const struct link_args *)args)->inode;
        break;
    case FOP_COPY_FILE_RANGE:
        ret = settle_locked(state, call, known_find_locked(state, inode), false);
        inode = ((const struct copy_file_range_args *)args)->out->inode;
        break;
    default:
        break;
    }
    return ret
               ?: settle_locked(state, call, known_find_locked(state, inode),
                                op != FOP_STAT && op != FOP_FSTAT);
}

/* For a delegated directory, the bricks only check the caller's permission. */
static int look_up(struct delegation *state, struct call *call, const struct lookup_args *in,
                   struct lookup_reply *out)
{
    struct iatt stat = { 0 };
    int ret;

    {
        HOLD(&state->mutex);
        const bool is_named = in->parent && in->name && in->name[0];
        struct known *node = is_named ? known_by_name_locked(state, &in->parent->gfid, in->name)
                                      : known_find_locked(state, in->inode);
        if (node && node->inode == node->grant->inode && !node->is_closed &&
            grant_is_valid_locked(state, node->grant)) {
            grant_use_locked(node->grant, call);
            stat = node->stat;
            ret = 0;
        } else if (!is_named) {
            ret = settle_locked(state, call, node, false);
        } else if (strcmp(in->name, ".") == 0 || strcmp(in->name, "..") == 0) {
            ret = jobs_await_locked(state, call, NULL);
        } else {
            ret = settle_name_locked(state, call, in->parent, in->name, false);
        }
    }
    ret = ret ?: fop_lookup(first_child(state->xl), call, in, out);
    if (ret >= 0 && stat.mode && gfid_equal(&stat.gfid, &out->stat.gfid))
        out->stat = stat;
    return ret;
}

static bool may_change_link_counts(enum fop op, const void *args, void *reply)
{
    return op == FOP_MKDIR || op == FOP_RMDIR ||
           (op == FOP_RENAME &&
            (!S_ISREG(fop_reply_stat(op, reply)->mode) || (rename_flags(args) & RENAME_EXCHANGE)));
}

/* Stamped here, because not every reply has the directories' new times. */
static int change_names(struct delegation *state, struct call call, enum fop op, const void *args,
                        void *reply, const struct footprint *footprint)
{
    const struct iatt_time now = delegation_now();

    call_stamp(&call, now, footprint->removes || op == FOP_LINK ? TIMES_OF_NAME : TIMES_OF_NEW);
    const int ret = op == FOP_MKDIR && call.may_defer
                        ? grant_mkdir(state, &call, args, reply)
                        : fop_call(first_child(state->xl), &call, op, args, reply);
    HOLD(&state->mutex);
    for (unsigned i = 0; i < footprint->name_count && ret >= 0; i++) {
        struct known *dir = known_find_locked(state, footprint->parent[i]);
        if (may_change_link_counts(op, args, reply))
            known_close_locked(state, dir);
        else if (dir)
            dir->stat.mtime = dir->stat.ctime = now;
    }
    return ret;
}

static struct iatt stat_of_victim(struct delegation *state, const struct rmdir_args *in)
{
    HOLD(&state->mutex);
    const struct known *node = known_by_name_locked(state, &in->parent->gfid, in->name);
    return node ? node->stat : (struct iatt){ 0 };
}

int delegation_pass(struct delegation *state, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    struct footprint footprint;

    state->passed++;
    if (op == FOP_LOOKUP)
        return look_up(state, call, args, reply);
    if (!footprint_of(op, args, &footprint))
        footprint.name_count = 0;
    const struct iatt victim = op == FOP_RMDIR ? stat_of_victim(state, args) : (struct iatt){ 0 };
    int ret = prepare(state, call, op, args, &footprint);
    if (ret == 0 && op == FOP_FSYNCDIR)
        ret = losses_trace(state);
    if (ret < 0)
        return ret;
    ret = footprint.name_count && (state->lease || call->may_defer)
              ? change_names(state, *call, op, args, reply, &footprint)
              : fop_call(first_child(state->xl), call, op, args, reply);
    /* When it is repeated, it may find what this attempt has made and others have used. */
    if (ret == -FOP_OUTDATED)
        call->may_defer = false;
    if (ret >= 0 && victim.mode) {
        HOLD(&state->mutex);
        state->removed = victim;
        state->removed.nlink = 0;
    }
    return ret;
}
