/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the indices in step with XATTROP. An inode's slot caches which indices list it. */
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/call_mark.h"
#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "xlators/features/index/index.h"

#define ENTRY_CREATE_KEY "glusterfs.xattrop-entry-create"
#define ENTRY_DELETE_KEY "glusterfs.xattrop-entry-delete"
#define PURGE_KEY "glusterfs.xattrop-purge-index"
#define NEWBORN_NS (600 * NS_PER_S)

enum {
    XATTROP_ADD_32 = 0
};

void index_forget(struct xlator *xl, struct inode *inode, void *state)
{
    struct index_inode *cached = state;

    (void)xl;
    (void)inode;
    fmutex_fini(&cached->order);
    free(cached);
}

struct index_inode *index_inode_get(struct xlator *xl, struct inode *inode)
{
    struct index_inode *cached = slot_get(&inode->slots, xl);
    if (cached)
        return cached;
    cached = calloc(1, sizeof(*cached));
    if (!cached)
        return NULL;
    fmutex_init(&cached->order);
    struct index_inode *stored = slot_add(&inode->slots, xl, cached);
    if (stored != cached)
        index_forget(xl, inode, cached);
    return stored;
}

/* What one visit to a worker does. */
struct update {
    struct xlator *xl;
    const gfid_t *gfid;
    struct index_inode *cached;
    enum membership wanted[MARK_KINDS]; /* MEMBER_UNKNOWN: leave it */
    const char *name_added, *name_removed;
    bool purges_names, syncs_names;
    bool is_addition;   /* so the values of the reply are the stored ones */
    bool is_only_dirty; /* a client begins or ends a change, and blames nobody */
    int ret;
};

static int update_kind(struct update *update, enum kind_id id)
{
    struct index *index = update->xl->state;
    struct kind *kind = &index->kinds[id];
    enum membership wanted = update->wanted[id], *member = &update->cached->member[id];
    int ret = 0;

    if (wanted == MEMBER_UNKNOWN)
        return 0;
    if (wanted == MEMBER_ABSENT)
        ret = kind_unlink(update->xl, kind, update->gfid);
    else if (*member < MEMBER_LINKED)
        ret = kind_link(update->xl, kind, update->gfid);
    if (ret == 0 && wanted == MEMBER_SYNCED)
        ret = env_fsync(kind->dir, false);
    if (ret == 0 && wanted == MEMBER_ABSENT && id == KIND_PENDING)
        blames_forget(index, update->gfid);
    *member = ret < 0 ? MEMBER_UNKNOWN : wanted;
    return ret;
}

static void update_work(void *arg)
{
    struct update *update = arg;
    struct index *index = update->xl->state;
    struct kind *changes = &index->kinds[KIND_CHANGES];
    int ret = 0;

    if (update->name_added)
        ret = changes_add(update->xl, changes, update->gfid, update->name_added);
    for (enum kind_id id = KIND_PENDING; id <= KIND_DIRTY && ret == 0; id++)
        ret = update_kind(update, id);
    if (ret == 0 && update->name_removed)
        ret = changes_remove(changes, update->gfid, update->name_removed);
    if (ret == 0 && update->purges_names)
        ret = changes_purge(changes, update->gfid);
    if (ret == 0 && update->syncs_names)
        ret = changes_sync(changes, update->gfid);
    update->ret = ret;
}

static int update_run(struct update *update)
{
    if (update->wanted[KIND_PENDING] || update->wanted[KIND_DIRTY] || update->name_added ||
        update->name_removed || update->purges_names || update->syncs_names)
        hop(pool_default(), update_work, update);
    return update->ret;
}

/* Before the values change: everything that they may make non-zero is listed. */
static int update_before(struct update update, const struct dict *deltas, const struct dict *xdata)
{
    enum membership *member = update.cached->member;

    for (enum kind_id id = KIND_PENDING; id <= KIND_DIRTY; id++) {
        if (watch_values(update.xl->state, id, deltas) != WATCH_NONZERO)
            continue;
        if (id == KIND_PENDING) /* administrators delete these links by hand */
            member[id] = MEMBER_UNKNOWN;
        if (member[id] < MEMBER_LINKED)
            update.wanted[id] = MEMBER_LINKED;
    }
    update.name_added = dict_get_str(xdata, ENTRY_CREATE_KEY);
    const int ret = update_run(&update);
    if (update.wanted[KIND_PENDING]) /* after the link, by which a new reading would find it */
        blames_raise(update.xl->state, update.gfid, deltas);
    return ret;
}

/* The index is synced last: on a journalling file system, syncing the values has committed it. */
static int update_after(struct update update, const struct dict *values, const struct dict *xdata)
{
    const struct index *index = update.xl->state;
    enum membership *member = update.cached->member;
    bool is_durable = dict_get(xdata, DURABLE_KEY) != NULL;
    enum membership listed = is_durable ? MEMBER_SYNCED : MEMBER_LINKED;

    if (is_durable && update.is_only_dirty && index->shares_journal &&
        member[KIND_DIRTY] == MEMBER_LINKED)
        member[KIND_DIRTY] = MEMBER_SYNCED; /* it was linked before the mark changed */
    for (enum kind_id id = KIND_PENDING; id <= KIND_DIRTY; id++) {
        enum watch_says says = watch_values(update.xl->state, id, values);
        if (says == WATCH_NONZERO && member[id] < listed)
            update.wanted[id] = listed;
        /* No blame was removed, so an entry could only be a surplus one, which heal drops. */
        const bool is_futile = id == KIND_PENDING && update.is_only_dirty &&
                               member[id] == MEMBER_UNKNOWN;
        if (says == WATCH_ZERO && member[id] != MEMBER_ABSENT && !is_futile)
            update.wanted[id] = MEMBER_ABSENT;
        if (says == WATCH_ZERO && id == KIND_PENDING)
            update.purges_names = dict_get(xdata, PURGE_KEY) != NULL;
    }
    update.name_removed = dict_get_str(xdata, ENTRY_DELETE_KEY);
    update.syncs_names = is_durable && dict_get(xdata, ENTRY_CREATE_KEY);
    int ret = update_run(&update);
    if (watch_values(index, KIND_PENDING, values) == WATCH_NONZERO) {
        if (update.is_addition)
            blames_settle(update.xl->state, update.gfid, values, xdata);
        else
            blames_raise(update.xl->state, update.gfid, values);
    }
    return is_durable ? ret : 0; /* heal drops an entry that stayed too long */
}

/* The inode was removed while it was dirty. Pending entries are left for heal to judge. */
static void update_removed(struct update update)
{
    update.wanted[KIND_DIRTY] = MEMBER_ABSENT;
    (void)update_run(&update); /* else heal drops it */
}

struct request {
    enum fop op;
    const void *args;
    void *reply;
    struct inode *inode;
    const struct dict *deltas, *xdata;
    struct dict *const *values; /* in the reply */
    uint32_t type;
    const struct iatt *stat; /* in the reply */
};

static bool changes_only_dirty(const struct index *index, const struct dict *deltas)
{
    return watch_values(index, KIND_DIRTY, deltas) == WATCH_NONZERO &&
           watch_values(index, KIND_PENDING, deltas) != WATCH_NONZERO;
}

static bool is_watched(const struct index *index, const struct request *request)
{
    return watch_values(index, KIND_PENDING, request->deltas) != WATCH_NOTHING ||
           watch_values(index, KIND_DIRTY, request->deltas) != WATCH_NOTHING ||
           dict_get(request->xdata, ENTRY_CREATE_KEY) || dict_get(request->xdata, ENTRY_DELETE_KEY);
}

struct marking {
    struct update update;
    struct call *call;
    const struct request *request;
    int ret;
};

static void follow_names(struct index *index, const struct request *request, int ret)
{
    const struct marks_change change = { &request->inode->gfid, request->type, request->deltas,
                                         request->xdata, ret < 0 ? NULL : *request->values };

    if (ret == -EINPROGRESS || (ret >= 0 && !S_ISDIR(request->stat->mode)))
        return;
    records_note_marks(&index->names, &change);
    if (ret >= 0)
        records_answer(&index->names, &change, fop_reply_xdata(request->op, request->reply));
}

/* On one worker, where the inner hops run in place. Nothing below makes an XATTROP wait. */
static void mark_work(void *arg)
{
    struct marking *marking = arg;
    const struct request *request = marking->request;
    int ret = update_before(marking->update, request->deltas, request->xdata);

    if (ret == 0)
        ret = fop_call(first_child(marking->update.xl), marking->call, request->op, request->args,
                       request->reply);
    follow_names(marking->update.xl->state, request, ret);
    if (ret == -ESTALE || ret == -ENOENT)
        update_removed(marking->update);
    marking->ret = ret < 0 ? ret : update_after(marking->update, *request->values, request->xdata);
}

/* Replicate sends these in waves. Disperse's may sync in features/undo. */
static bool is_post_op(const struct request *request)
{
    return request->op == FOP_XATTROP && dict_get(request->xdata, COMPOUND_UNLOCK_KEY) &&
           !dict_get(request->xdata, DURABLE_KEY) && dict_get(request->deltas, MARKS_DIRTY_XATTR);
}

static int mark(struct xlator *xl, struct call *call, const struct request *request)
{
    if (!is_watched(xl->state, request))
        return fop_call(first_child(xl), call, request->op, request->args, request->reply);
    const struct update update = {
        .xl = xl,
        .gfid = &request->inode->gfid,
        .cached = index_inode_get(xl, request->inode),
        .is_addition = request->type == XATTROP_ADD_32 || request->type == XATTROP_ADD_64,
        .is_only_dirty = request->type == XATTROP_ADD_32 && call->pid >= 0 &&
                         changes_only_dirty(xl->state, request->deltas),
    };
    if (!update.cached)
        return -ENOMEM;
    struct marking marking = { .update = update, .call = call, .request = request };
    FLOCK(&update.cached->order);
    if (leaving_refuses(xl->state, call, request->deltas))
        return -EIO;
    if (is_post_op(request))
        batcher_hop(&((struct index *)xl->state)->post_ops, mark_work, &marking);
    else if (request->op == FOP_XATTROP)
        hop(pool_default(), mark_work, &marking);
    /* storage/posix prepares an fd on its fiber, and waits there for a snapshot. */
    if (request->op != FOP_XATTROP || marking.ret == -EINPROGRESS)
        mark_work(&marking);
    return marking.ret;
}

int index_xattrop(struct xlator *xl, struct call *call, const struct xattrop_args *in,
                  struct xattrop_reply *out)
{
    const struct request request = {
        FOP_XATTROP, in, out, in->inode, in->dict, in->xdata, &out->dict, in->op, &out->poststat,
    };

    return mark(xl, call, &request);
}

int index_fxattrop(struct xlator *xl, struct call *call, const struct fxattrop_args *in,
                   struct fxattrop_reply *out)
{
    const struct request request = {
        FOP_FXATTROP, in,         out,    in->fd->inode,  in->dict,
        in->xdata,    &out->dict, in->op, &out->poststat,
    };

    return mark(xl, call, &request);
}

/* On the worker of another operation. It must not wait: the order's holder may need a worker. */
static void carried_mark_run(struct call_mark *mark, call_mark_store_fn *store, void *target)
{
    const struct update update = {
        .xl = mark->index,
        .gfid = &mark->inode->gfid,
        .cached = index_inode_get(mark->index, mark->inode),
        .is_only_dirty = true,
    };

    assert(!mark->has_run);
    if (!update.cached || !fmutex_trylock(&update.cached->order))
        return;
    mark->has_run = true;
    mark->ret = update_before(update, mark->deltas, NULL) ?: store(mark, target);
    if (mark->ret == -ESTALE || mark->ret == -ENOENT)
        update_removed(update);
    if (mark->ret == 0)
        mark->ret = update_after(update, mark->sums, NULL);
    fmutex_unlock(&update.cached->order);
}

/* The translators below do not see a carried mark, and they must see blame and other counters. */
void carried_mark_accept(struct xlator *xl, const struct call *call)
{
    struct call_mark *mark = call->mark;
    const struct dict_value *value;
    const char *key;

    if (!mark || mark->carrier != call || !changes_only_dirty(xl->state, mark->deltas))
        return;
    for (uint32_t i = 0; (key = dict_at(mark->deltas, i, &value)); i++)
        if (strncmp(key, MARKS_PREFIX, strlen(MARKS_PREFIX)) != 0)
            return;
    mark->index = xl;
    mark->run = carried_mark_run;
}

int index_create(struct xlator *xl, struct call *call, const struct create_args *in,
                 struct create_reply *out)
{
    carried_mark_accept(xl, call);
    return index_change_name(xl, call, FOP_CREATE, in, out);
}

int index_setattr(struct xlator *xl, struct call *call, const struct setattr_args *in,
                  struct setattr_reply *out)
{
    carried_mark_accept(xl, call);
    return fop_setattr(first_child(xl), call, in, out);
}

int index_fsetattr(struct xlator *xl, struct call *call, const struct fsetattr_args *in,
                   struct fsetattr_reply *out)
{
    carried_mark_accept(xl, call);
    return fop_fsetattr(first_child(xl), call, in, out);
}

/* No other brick blames this one for the file, so the entry must come first, also on the disk. */
int index_mknod_dirty(struct xlator *xl, struct call *call, const struct mknod_args *in,
                      struct mknod_reply *out)
{
    struct index *index = xl->state;
    const enum kind_id kind = dict_get(in->xdata, FRAGMENT_DIRTY_XATTR) ? KIND_PENDING : KIND_DIRTY;
    gfid_t gfid;

    if (dict_get_gfid(in->xdata, "gfid-req", &gfid) < 0 || gfid_is_null(&gfid))
        return -EINVAL;
    AUTO(inode) inode = inode_get(xl->graph->inodes, &gfid);
    struct update update = {
        .xl = xl,
        .gfid = &gfid,
        .cached = inode ? index_inode_get(xl, inode) : NULL,
    };
    if (!update.cached)
        return -ENOMEM;
    inode_retain(inode);
    FLOCK(&update.cached->order);
    update.wanted[kind] = index->shares_journal ? MEMBER_LINKED : MEMBER_SYNCED;
    update.cached->member[kind] = MEMBER_UNKNOWN;
    update.cached->born_ns = env_now_ns();
    const int ret = update_run(&update);
    if (ret == 0 && kind == KIND_PENDING)
        blames_raise(index, &gfid, in->xdata);
    return ret ?: index_change_name(xl, call, FOP_MKNOD, in, out);
}

/* A crawl drops an entry whose file it has not found, and may have looked just before its birth. */
static bool is_newborn(struct xlator *xl, struct inode *inode, const struct index_inode *cached)
{
    struct stat_reply out = { 0 };

    if (!cached->born_ns || env_now_ns() > cached->born_ns + NEWBORN_NS)
        return false;
    const int ret = fop_stat(first_child(xl), &(struct call){ .pid = PID_SELF_HEAL },
                             &(struct stat_args){ .inode = inode }, &out);
    const bool exists = ret < 0 ? ret != -ENOENT && ret != -ESTALE : out.stat.nlink > 0;
    stat_reply_fini(&out);
    return exists;
}

int index_drop(struct xlator *xl, enum kind_id id, const gfid_t *gfid, const char *name)
{
    AUTO(inode) inode = inode_get(xl->graph->inodes, gfid);
    struct update update = {
        .xl = xl,
        .gfid = gfid,
        .cached = inode ? index_inode_get(xl, inode) : NULL,
        .name_removed = name,
        .purges_names = id == KIND_CHANGES && !name,
    };

    if (!update.cached)
        return -ENOMEM;
    if (id != KIND_CHANGES)
        update.wanted[id] = MEMBER_ABSENT;
    FLOCK(&update.cached->order);
    return id != KIND_CHANGES && is_newborn(xl, inode, update.cached) ? 0 : update_run(&update);
}
