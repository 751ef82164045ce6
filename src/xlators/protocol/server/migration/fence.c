/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/migration/fence.h"

#include <errno.h>
#include <linux/falloc.h>
#include <stdlib.h>

#include "fop/call_mark.h"
#include "fop/fop_codec.h"
#include "fop/write_flags.h"
#include "graph/gate.h"
#include "xlators/protocol/server/compat/placement.h"
#include "xlators/protocol/server/session.h"

#define FREEZE_NS (15 * NS_PER_S)
#define DRAIN_NS (5 * NS_PER_S)
#define SLOW_DOWN_NS (250 * NS_PER_MS) /* per write, at most */
#define POLL_NS (50 * NS_PER_MS)       /* nothing signals that an owner has disconnected */

/* --- the list --- */

struct fences *fences_of(const struct session *session)
{
    return &((struct server *)session->server->state)->fences;
}

void fences_init(struct fences *fences)
{
    pthread_mutex_init(&fences->mutex, NULL);
    fcond_init(&fences->changed);
    LIST_INIT(&fences->list);
}

static void remove_locked(struct fences *fences, struct fence *fence)
{
    LIST_REMOVE(fence, link);
    fence->inode->fence &= ~(uint32_t)FENCE_EXISTS;
    inode_unref(fence->inode);
    client_unref(fence->owner);
    dirty_ranges_clear(&fence->dirty);
    free(fence);
    fcond_wake_all(&fences->changed);
}

void fences_clear(struct fences *fences)
{
    HOLD(&fences->mutex);
    for (struct fence *fence = LIST_FIRST(&fences->list), *next; fence; fence = next) {
        next = LIST_NEXT(fence, link);
        if (!fence->is_pinned)
            remove_locked(fences, fence);
    }
}

static bool has_ended(const struct fence *fence)
{
    return !fence->is_pinned && (fence->owner->gone || fence->owner->is_away ||
                                 (fence->is_frozen && env_now_ns() >= fence->until_ns));
}

static struct fence *find_locked(struct fences *fences, const struct inode *inode)
{
    for (struct fence *fence = LIST_FIRST(&fences->list), *next; fence; fence = next) {
        next = LIST_NEXT(fence, link);
        if (has_ended(fence))
            remove_locked(fences, fence);
        else if (fence->inode == inode)
            return fence;
    }
    return NULL;
}

int fence_add(struct fences *fences, struct inode *inode, struct client *owner)
{
    HOLD(&fences->mutex);
    struct fence *fence = find_locked(fences, inode);

    if (fence && fence->is_pinned)
        return -EBUSY;
    if (fence)
        remove_locked(fences, fence);
    fence = calloc(1, sizeof(*fence));
    if (!fence)
        return -ENOMEM;
    fence->inode = inode_ref(inode);
    fence->owner = client_ref(owner);
    LIST_INSERT_HEAD(&fences->list, fence, link);
    inode->fence |= FENCE_EXISTS;
    return 0;
}

struct fence *fence_pin(struct fences *fences, struct inode *inode, const struct client *owner)
{
    HOLD(&fences->mutex);
    struct fence *fence = find_locked(fences, inode);

    if (!fence || fence->owner != owner || fence->is_pinned)
        return NULL;
    fence->is_pinned = true;
    return fence;
}

void fence_unpin(struct fences *fences, struct fence *fence, bool remove)
{
    HOLD(&fences->mutex);
    fence->is_pinned = false;
    if (remove)
        remove_locked(fences, fence);
}

static void wait_locked(struct fences *fences)
{
    /* The caller checks its condition again, whether woken or not. */
    (void)!fcond_wait_until(&fences->changed, &fences->mutex, "migration", env_now_ns() + POLL_NS);
}

int fence_freeze(struct fences *fences, struct fence *fence)
{
    uint64_t start_ns = env_now_ns();

    HOLD(&fences->mutex);
    fence->is_frozen = true;
    fence->until_ns = start_ns + FREEZE_NS;
    while (fence->inode->fence & FENCE_REQUESTS) {
        if (env_now_ns() >= start_ns + DRAIN_NS)
            return -EBUSY;
        wait_locked(fences);
    }
    return 0;
}

/* --- linkto files --- */

int fence_storage_stat(struct session *session, struct inode *inode, const char *xattr,
                       struct stat_reply *out)
{
    AUTO(dict) xdata = xattr ? dict_new() : NULL;
    const struct stat_args args = { .inode = inode, .xdata = xdata };
    struct call call = { .pid = PID_REBALANCE };
    int ret = 0;

    if (xattr && (!xdata || dict_set_int(xdata, xattr, 0) < 0))
        return -ENOMEM;
    stat_reply_fini(out);
    graph_enter(session->server->graph);
    struct xlator *xl = session->export_;
    while (xl->child_count == 1)
        xl = first_child(xl);
    if (strcmp(xl->type->name, "storage/posix") == 0)
        ret = fop_stat(xl, &call, &args, out);
    graph_leave(session->server->graph);
    return ret;
}

static bool is_distributed(struct session *session)
{
    struct fences *fences = fences_of(session);

    if (fences->knows_kind)
        return fences->is_distributed;
    AUTO(inode) root = inode_get(session->server->graph->inodes, &gfid_root);
    struct stat_reply reply = { 0 };
    if (!root || fence_storage_stat(session, root, LAYOUT_XATTR, &reply) < 0 ||
        dict_get(reply.xdata, LAYOUT_XATTR))
        fences->is_distributed = true;
    fences->knows_kind = true;
    stat_reply_fini(&reply);
    return fences->is_distributed;
}

int fence_check_data(struct session *session, struct inode *inode, bool only_sealed)
{
    const char *xattr = only_sealed ? MIGRATION_XATTR : LINKTO_XATTR;
    struct stat_reply reply = { 0 };

    int ret = fence_storage_stat(session, inode, NULL, &reply);
    if (ret >= 0 && reply.stat.mode != LINKTO_MODE)
        inode->fence |= FENCE_IS_DATA;
    else if (ret >= 0)
        ret = fence_storage_stat(session, inode, xattr, &reply);
    bool is_linkto = ret >= 0 && reply.stat.mode == LINKTO_MODE && dict_get(reply.xdata, xattr);
    stat_reply_fini(&reply);
    if (is_linkto)
        return -ESTALE;
    /* A file that is gone by gfid may still be open, and the operation itself tells. */
    return ret == -ESTALE || ret == -ENOENT ? 0 : MIN(ret, 0);
}

bool fence_is_upkeep(const struct call *call)
{
    return call->pid == PID_REBALANCE || call->pid == PID_SELF_HEAL || call->pid == PID_GLFS_HEAL;
}

/* GlusterFS clients recognise linkto files by themselves, and change their owner. */
static int admit(struct session *session, const struct call *call, struct inode *inode)
{
    if ((inode->fence & FENCE_IS_DATA) || S_ISDIR(inode->type) || fence_is_upkeep(call) ||
        (call->mark && call->mark->is_for_new_file) || !is_distributed(session))
        return 0;
    return fence_check_data(session, inode, client_is_glusterfs(session->client));
}

/* --- requests --- */

static bool must_wait(const struct fence *fence, const struct call *call, enum fop op,
                      uint64_t since_ns)
{
    if (!fence || (fence->owner == call->client && call->pid == PID_REBALANCE))
        return false;
    return fence->is_frozen ||
           (op == FOP_WRITEV && fence->dirty_limit && fence->dirty.bytes > fence->dirty_limit &&
            env_now_ns() < MIN(fence->until_ns, since_ns + SLOW_DOWN_NS));
}

static void enter(struct fences *fences, const struct call *call, enum fop op, struct inode *inode)
{
    if (!(inode->fence++ & FENCE_EXISTS))
        return;
    uint64_t since_ns = env_now_ns();
    HOLD(&fences->mutex);
    if (!must_wait(find_locked(fences, inode), call, op, since_ns))
        return;
    inode->fence--;
    fcond_wake_all(&fences->changed);
    call_step_aside(call);
    while (must_wait(find_locked(fences, inode), call, op, since_ns))
        wait_locked(fences);
    inode->fence++;
}

static struct migration_range span(uint64_t offset, uint64_t size)
{
    return (struct migration_range){ offset, size == UINT64_MAX ? size : offset + size };
}

/* Also of a request that failed, perhaps half-way. The migrator sees growth by the size. */
static struct migration_range changed_range(enum fop op, const union fop_args *in,
                                            const union fop_reply *out)
{
    enum {
        SHIFTS = FALLOC_FL_COLLAPSE_RANGE | FALLOC_FL_INSERT_RANGE
    };

    switch (op) {
    case FOP_WRITEV:
        if (write_appends(in->writev.fd->flags, in->writev.flags))
            return (struct migration_range){ out->writev.prestat.size, out->writev.poststat.size };
        return span(in->writev.offset, in->writev.payload.bytes);
    case FOP_TRUNCATE:
        return span(in->truncate.offset, UINT64_MAX);
    case FOP_FTRUNCATE:
        return span(in->ftruncate.offset, UINT64_MAX);
    case FOP_FALLOCATE:
        return span(in->fallocate.offset,
                    in->fallocate.flags & SHIFTS ? UINT64_MAX : in->fallocate.size);
    case FOP_DISCARD:
        return span(in->discard.offset, in->discard.size);
    case FOP_ZEROFILL:
        return span(in->zerofill.offset, in->zerofill.size);
    case FOP_COPY_FILE_RANGE:
        return span(in->copy_file_range.out_offset, in->copy_file_range.size);
    case FOP_OPEN:
        return span(0, in->open.flags & O_TRUNC ? UINT64_MAX : 0);
    case FOP_CREATE:
        return span(0, in->create.flags & O_TRUNC ? UINT64_MAX : 0);
    default:
        return span(0, fop_info[op].modifies == MODIFIES_DATA ? UINT64_MAX : 0);
    }
}

static void note_change(struct fences *fences, struct inode *inode, enum fop op, const void *args,
                        const void *reply)
{
    if (!inode || !(inode->fence & FENCE_EXISTS))
        return;
    struct migration_range range = changed_range(op, args, reply);
    HOLD(&fences->mutex);
    struct fence *fence = find_locked(fences, inode);
    if (fence)
        dirty_ranges_add(&fence->dirty, range.start, range.end);
}

static void leave(struct fences *fences, struct inode *inode)
{
    if (!(inode->fence-- & FENCE_EXISTS))
        return;
    HOLD(&fences->mutex);
    fcond_wake_all(&fences->changed);
}

static int pass_on(struct session *session, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    return stage_next(STAGE_FENCE, session, call, op, args, reply);
}

static bool is_unlock(enum fop op, const struct lk_args *in)
{
    return op == FOP_LK && in->lock.type == RANGE_UNLOCK;
}

static int call_fenced(struct session *session, struct call *call, struct inode *inode, enum fop op,
                       const void *args, void *reply)
{
    struct fences *fences = fences_of(session);

    enter(fences, call, op, inode);
    int ret = admit(session, call, inode);
    if (ret == 0)
        ret = pass_on(session, call, op, args, reply);
    else if (is_unlock(op, args)) /* a sealed copy may come back into use */
        pass_on(session, call, op, args, reply);
    note_change(fences, op == FOP_CREATE ? fop_subject_fd(op, args)->inode : inode, op, args,
                reply);
    if ((op == FOP_SETATTR || op == FOP_FSETATTR) &&
        (ret < 0 || fop_reply_poststat(op, reply)->mode == LINKTO_MODE))
        inode->fence &= ~(uint32_t)FENCE_IS_DATA;
    leave(fences, inode);
    return ret;
}

static int copy_fenced(struct session *session, struct call *call,
                       const struct copy_file_range_args *in, void *reply)
{
    struct inode *source = in->in->inode, *target = in->out->inode;

    if (source == target)
        return call_fenced(session, call, target, FOP_COPY_FILE_RANGE, in, reply);
    enter(fences_of(session), call, FOP_READV, source);
    int ret = admit(session, call, source);
    if (ret == 0)
        ret = call_fenced(session, call, target, FOP_COPY_FILE_RANGE, in, reply);
    leave(fences_of(session), source);
    return ret;
}

/* A creation that has passed its check of the old layout finishes before the new one shows. */
static int set_layout(struct session *session, struct call *call, const struct setxattr_args *in,
                      void *reply)
{
    struct fences *fences = fences_of(session);

    fences->is_distributed = true;
    int ret = fence_add(fences, in->inode, call->client);
    struct fence *fence = ret < 0 ? NULL : fence_pin(fences, in->inode, call->client);
    if (!fence)
        return ret < 0 ? ret : -EBUSY;
    ret = fence_freeze(fences, fence);
    if (ret == 0)
        ret = pass_on(session, call, FOP_SETXATTR, in, reply);
    placement_note_layout_set(session);
    fence_unpin(fences, fence, true);
    return ret;
}

static int unlink_migrated(struct session *session, struct call *call, const void *args,
                           void *reply)
{
    struct fences *fences = fences_of(session);

    fences->leaving++;
    placement_note_migrated(session, args);
    int ret = pass_on(session, call, FOP_UNLINK, args, reply);
    fences->migrated_ns = env_now_ns();
    fences->leaving--;
    return ret;
}

static int list(struct session *session, struct call *call, const struct readdirp_args *in,
                struct readdirp_reply *out)
{
    int ret = pass_on(session, call, FOP_READDIRP, in, out);
    uint64_t migrated_ns = fences_of(session)->leaving ? env_now_ns()
                                                       : fences_of(session)->migrated_ns;

    if (ret < 0 || !migrated_ns)
        return ret;
    if (!out->xdata)
        out->xdata = dict_new();
    if (!out->xdata ||
        dict_set_uint(out->xdata, MIGRATED_AGO_KEY, (env_now_ns() - migrated_ns) / NS_PER_MS) < 0)
        return -ENOMEM;
    return ret;
}

/* Passes a frozen fence, and names the target until the file is sealed. */
static int list_own_locks(struct session *session, struct call *call,
                          const struct fgetxattr_args *in, struct fgetxattr_reply *out)
{
    struct fences *fences = fences_of(session);

    int ret = pass_on(session, call, FOP_FGETXATTR, in, out);
    if (ret < 0 || !out->dict)
        return ret;
    HOLD(&fences->mutex);
    const struct fence *fence = find_locked(fences, in->fd->inode);
    if (!fence || fence->is_sealed || !fence->target[0])
        return ret;
    return dict_set_str(out->dict, MIGRATION_LINKTO_KEY, fence->target);
}

static bool always_passes(enum fop op, const void *args)
{
    if (op == FOP_INODELK)
        return ((const struct inodelk_args *)args)->lock.type == RANGE_UNLOCK;
    if (op == FOP_FINODELK)
        return ((const struct finodelk_args *)args)->lock.type == RANGE_UNLOCK;
    return op == FOP_LOOKUP || op == FOP_FLUSH || op == FOP_ENTRYLK || op == FOP_FENTRYLK;
}

void fence_await(struct session *session, const struct call *call, struct inode *inode)
{
    enter(fences_of(session), call, FOP_LOOKUP, inode);
    leave(fences_of(session), inode);
}

int fence_stage(struct session *session, struct call *call, enum fop op, const void *args,
                void *reply)
{
    const struct ipc_args *ipc = args;
    const struct setxattr_args *setxattr = args;
    const struct fgetxattr_args *getxattr = args;
    struct inode *inode = fop_subject(op, args);

    if (op == FOP_IPC && is_migration_command(ipc->op))
        return fence_command(session, call, ipc, reply);
    if (op == FOP_SETXATTR && dict_get(setxattr->dict, LAYOUT_XATTR))
        return set_layout(session, call, setxattr, reply);
    if (op == FOP_UNLINK && dict_get(((const struct unlink_args *)args)->xdata, MIGRATED_KEY))
        return unlink_migrated(session, call, args, reply);
    if (op == FOP_FGETXATTR && getxattr->name && strcmp(getxattr->name, OWN_LOCKS_XATTR) == 0)
        return list_own_locks(session, call, getxattr, reply);
    if (op == FOP_READDIRP)
        return list(session, call, args, reply);
    if (op == FOP_COPY_FILE_RANGE)
        return copy_fenced(session, call, args, reply);
    if (!inode || always_passes(op, args))
        return pass_on(session, call, op, args, reply);
    return call_fenced(session, call, inode, op, args, reply);
}
