/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/migration/tracker.h"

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
#define POLL_NS (50 * NS_PER_MS) /* nothing signals that an owner has disconnected */

/* --- the list --- */

struct trackers *trackers_of(const struct session *session)
{
    return &((struct server *)session->server->state)->trackers;
}

void trackers_init(struct trackers *trackers)
{
    pthread_mutex_init(&trackers->mutex, NULL);
    fcond_init(&trackers->changed);
    LIST_INIT(&trackers->list);
}

static void remove_locked(struct trackers *trackers, struct tracker *tracker)
{
    LIST_REMOVE(tracker, link);
    tracker->inode->tracking &= ~(uint32_t)TRACKER_EXISTS;
    inode_unref(tracker->inode);
    client_unref(tracker->owner);
    passes_clear(&tracker->passes);
    free(tracker);
    fcond_wake_all(&trackers->changed);
}

void trackers_clear(struct trackers *trackers)
{
    HOLD(&trackers->mutex);
    for (struct tracker *tracker = LIST_FIRST(&trackers->list), *next; tracker; tracker = next) {
        next = LIST_NEXT(tracker, link);
        if (!tracker->is_pinned)
            remove_locked(trackers, tracker);
    }
}

static bool has_ended(const struct tracker *tracker)
{
    return !tracker->is_pinned && (tracker->owner->gone || tracker->owner->is_away ||
                                   (tracker->is_frozen && env_now_ns() >= tracker->until_ns));
}

static struct tracker *find_locked(struct trackers *trackers, const struct inode *inode)
{
    for (struct tracker *tracker = LIST_FIRST(&trackers->list), *next; tracker; tracker = next) {
        next = LIST_NEXT(tracker, link);
        if (has_ended(tracker))
            remove_locked(trackers, tracker);
        else if (tracker->inode == inode)
            return tracker;
    }
    return NULL;
}

int tracker_add(struct trackers *trackers, struct inode *inode, struct client *owner)
{
    HOLD(&trackers->mutex);
    struct tracker *tracker = find_locked(trackers, inode);

    if (tracker && tracker->is_pinned)
        return -EBUSY;
    if (tracker)
        remove_locked(trackers, tracker);
    tracker = calloc(1, sizeof(*tracker));
    if (!tracker)
        return -ENOMEM;
    tracker->inode = inode_ref(inode);
    tracker->owner = client_ref(owner);
    LIST_INSERT_HEAD(&trackers->list, tracker, link);
    inode->tracking |= TRACKER_EXISTS;
    return 0;
}

struct tracker *tracker_pin(struct trackers *trackers, struct inode *inode,
                            const struct client *owner)
{
    HOLD(&trackers->mutex);
    struct tracker *tracker = find_locked(trackers, inode);

    if (!tracker || tracker->owner != owner || tracker->is_pinned)
        return NULL;
    tracker->is_pinned = true;
    return tracker;
}

void tracker_unpin(struct trackers *trackers, struct tracker *tracker, bool remove)
{
    HOLD(&trackers->mutex);
    tracker->is_pinned = false;
    if (remove)
        remove_locked(trackers, tracker);
}

static void wait_locked(struct trackers *trackers)
{
    /* The caller checks its condition again, whether woken or not. */
    (void)fcond_wait_until(&trackers->changed, &trackers->mutex, "migration",
                           env_now_ns() + POLL_NS);
}

int tracker_freeze(struct trackers *trackers, struct tracker *tracker)
{
    uint64_t start_ns = env_now_ns();

    HOLD(&trackers->mutex);
    tracker->is_frozen = true;
    tracker->until_ns = start_ns + FREEZE_NS;
    while (tracker->inode->tracking & TRACKER_REQUESTS) {
        if (env_now_ns() >= start_ns + DRAIN_NS)
            return -EBUSY;
        wait_locked(trackers);
    }
    return 0;
}

/* --- linkto files --- */

int tracker_storage_stat(struct session *session, struct inode *inode, const char *xattr,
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
    struct trackers *trackers = trackers_of(session);

    if (trackers->knows_kind)
        return trackers->is_distributed;
    AUTO(inode) root = inode_get(session->server->graph->inodes, &gfid_root);
    struct stat_reply reply = { 0 };
    if (!root || tracker_storage_stat(session, root, LAYOUT_XATTR, &reply) < 0 ||
        dict_get(reply.xdata, LAYOUT_XATTR))
        trackers->is_distributed = true;
    trackers->knows_kind = true;
    stat_reply_fini(&reply);
    return trackers->is_distributed;
}

int tracker_check_data(struct session *session, struct inode *inode, bool only_sealed)
{
    const char *xattr = only_sealed ? MIGRATION_XATTR : LINKTO_XATTR;
    struct stat_reply reply = { 0 };

    int ret = tracker_storage_stat(session, inode, NULL, &reply);
    if (ret >= 0 && reply.stat.mode != LINKTO_MODE)
        inode->tracking |= TRACKER_IS_DATA;
    else if (ret >= 0)
        ret = tracker_storage_stat(session, inode, xattr, &reply);
    bool is_linkto = ret >= 0 && reply.stat.mode == LINKTO_MODE && dict_get(reply.xdata, xattr);
    stat_reply_fini(&reply);
    if (is_linkto)
        return -ESTALE;
    /* A file that is gone by gfid may still be open, and the operation itself tells. */
    return ret == -ESTALE || ret == -ENOENT ? 0 : MIN(ret, 0);
}

bool tracker_is_upkeep(const struct call *call)
{
    return call->pid == PID_REBALANCE || call->pid == PID_SELF_HEAL || call->pid == PID_GLFS_HEAL;
}

/* GlusterFS clients recognise linkto files by themselves, and change their owner. */
static int admit(struct session *session, const struct call *call, struct inode *inode)
{
    if ((inode->tracking & TRACKER_IS_DATA) || S_ISDIR(inode->type) || tracker_is_upkeep(call) ||
        (call->mark && call->mark->is_for_new_file) || !is_distributed(session))
        return 0;
    return tracker_check_data(session, inode, client_is_glusterfs(session->client));
}

/* --- requests --- */

static bool must_wait(const struct tracker *tracker, const struct call *call, enum fop op,
                      uint64_t since_ns)
{
    if (!tracker || (tracker->owner == call->client && call->pid == PID_REBALANCE))
        return false;
    return tracker->is_frozen || ((op == FOP_WRITEV || op == FOP_COPY_FILE_RANGE) &&
                                  passes_delay_write(&tracker->passes, since_ns, env_now_ns()));
}

static void enter(struct trackers *trackers, const struct call *call, enum fop op,
                  struct inode *inode)
{
    if (!(inode->tracking++ & TRACKER_EXISTS))
        return;
    uint64_t since_ns = env_now_ns();
    HOLD(&trackers->mutex);
    if (!must_wait(find_locked(trackers, inode), call, op, since_ns))
        return;
    inode->tracking--;
    fcond_wake_all(&trackers->changed);
    call_step_aside(call);
    while (must_wait(find_locked(trackers, inode), call, op, since_ns))
        wait_locked(trackers);
    inode->tracking++;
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

static void note_change(struct trackers *trackers, struct inode *inode, enum fop op,
                        const void *args, const void *reply)
{
    if (!inode || !(inode->tracking & TRACKER_EXISTS))
        return;
    struct migration_range range = changed_range(op, args, reply);
    HOLD(&trackers->mutex);
    struct tracker *tracker = find_locked(trackers, inode);
    if (tracker)
        passes_note(&tracker->passes, range.start, range.end);
}

static void leave(struct trackers *trackers, struct inode *inode)
{
    if (!(inode->tracking-- & TRACKER_EXISTS))
        return;
    HOLD(&trackers->mutex);
    fcond_wake_all(&trackers->changed);
}

static int pass_on(struct session *session, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    return stage_next(STAGE_MIGRATION, session, call, op, args, reply);
}

static bool is_unlock(enum fop op, const struct lk_args *in)
{
    return op == FOP_LK && in->lock.type == RANGE_UNLOCK;
}

static int call_tracked(struct session *session, struct call *call, struct inode *inode,
                        enum fop op, const void *args, void *reply)
{
    struct trackers *trackers = trackers_of(session);

    enter(trackers, call, op, inode);
    int ret = admit(session, call, inode);
    if (ret == 0)
        ret = pass_on(session, call, op, args, reply);
    else if (is_unlock(op, args)) /* a sealed copy may come back into use */
        pass_on(session, call, op, args, reply);
    note_change(trackers, op == FOP_CREATE ? fop_subject_fd(op, args)->inode : inode, op, args,
                reply);
    if ((op == FOP_SETATTR || op == FOP_FSETATTR) &&
        (ret < 0 || fop_reply_poststat(op, reply)->mode == LINKTO_MODE))
        inode->tracking &= ~(uint32_t)TRACKER_IS_DATA;
    leave(trackers, inode);
    return ret;
}

static int copy_tracked(struct session *session, struct call *call,
                        const struct copy_file_range_args *in, void *reply)
{
    struct inode *source = in->in->inode, *target = in->out->inode;

    if (source == target)
        return call_tracked(session, call, target, FOP_COPY_FILE_RANGE, in, reply);
    enter(trackers_of(session), call, FOP_READV, source);
    int ret = admit(session, call, source);
    if (ret == 0)
        ret = call_tracked(session, call, target, FOP_COPY_FILE_RANGE, in, reply);
    leave(trackers_of(session), source);
    return ret;
}

/* A creation that has passed its check of the old layout finishes before the new one shows. */
static int set_layout(struct session *session, struct call *call, const struct setxattr_args *in,
                      void *reply)
{
    struct trackers *trackers = trackers_of(session);

    trackers->is_distributed = true;
    int ret = tracker_add(trackers, in->inode, call->client);
    struct tracker *tracker = ret < 0 ? NULL : tracker_pin(trackers, in->inode, call->client);
    if (!tracker)
        return ret < 0 ? ret : -EBUSY;
    ret = tracker_freeze(trackers, tracker);
    if (ret == 0)
        ret = pass_on(session, call, FOP_SETXATTR, in, reply);
    placement_note_layout_set(session);
    tracker_unpin(trackers, tracker, true);
    return ret;
}

static int unlink_migrated(struct session *session, struct call *call, const void *args,
                           void *reply)
{
    struct trackers *trackers = trackers_of(session);

    trackers->leaving++;
    placement_note_migrated(session, args);
    int ret = pass_on(session, call, FOP_UNLINK, args, reply);
    trackers->migrated_ns = env_now_ns();
    trackers->leaving--;
    return ret;
}

static int list(struct session *session, struct call *call, const struct readdirp_args *in,
                struct readdirp_reply *out)
{
    int ret = pass_on(session, call, FOP_READDIRP, in, out);
    uint64_t migrated_ns = trackers_of(session)->leaving ? env_now_ns()
                                                         : trackers_of(session)->migrated_ns;

    if (ret < 0 || !migrated_ns)
        return ret;
    if (!out->xdata)
        out->xdata = dict_new();
    if (!out->xdata ||
        dict_set_uint(out->xdata, MIGRATED_AGO_KEY, (env_now_ns() - migrated_ns) / NS_PER_MS) < 0)
        return -ENOMEM;
    return ret;
}

/* Passes a frozen tracker, and names the target until the file is sealed. */
static int list_own_locks(struct session *session, struct call *call,
                          const struct fgetxattr_args *in, struct fgetxattr_reply *out)
{
    struct trackers *trackers = trackers_of(session);

    int ret = pass_on(session, call, FOP_FGETXATTR, in, out);
    if (ret < 0 || !out->dict)
        return ret;
    HOLD(&trackers->mutex);
    const struct tracker *tracker = find_locked(trackers, in->fd->inode);
    if (!tracker || tracker->is_sealed || !tracker->target[0])
        return ret;
    return dict_set_str(out->dict, MIGRATION_LINKTO_KEY, tracker->target);
}

static bool always_passes(enum fop op, const void *args)
{
    if (op == FOP_INODELK)
        return ((const struct inodelk_args *)args)->lock.type == RANGE_UNLOCK;
    if (op == FOP_FINODELK)
        return ((const struct finodelk_args *)args)->lock.type == RANGE_UNLOCK;
    return op == FOP_LOOKUP || op == FOP_FLUSH || op == FOP_ENTRYLK || op == FOP_FENTRYLK;
}

void tracker_await(struct session *session, const struct call *call, struct inode *inode)
{
    enter(trackers_of(session), call, FOP_LOOKUP, inode);
    leave(trackers_of(session), inode);
}

int migration_stage(struct session *session, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const struct ipc_args *ipc = args;
    const struct setxattr_args *setxattr = args;
    const struct fgetxattr_args *getxattr = args;
    struct inode *inode = fop_subject(op, args);

    if (op == FOP_IPC && is_migration_command(ipc->op))
        return tracker_command(session, call, ipc, reply);
    if (op == FOP_SETXATTR && dict_get(setxattr->dict, LAYOUT_XATTR))
        return set_layout(session, call, setxattr, reply);
    if (op == FOP_UNLINK && dict_get(((const struct unlink_args *)args)->xdata, MIGRATED_KEY))
        return unlink_migrated(session, call, args, reply);
    if (op == FOP_FGETXATTR && getxattr->name && strcmp(getxattr->name, OWN_LOCKS_XATTR) == 0)
        return list_own_locks(session, call, getxattr, reply);
    if (op == FOP_READDIRP)
        return list(session, call, args, reply);
    if (op == FOP_COPY_FILE_RANGE)
        return copy_tracked(session, call, args, reply);
    if (!inode || always_passes(op, args))
        return pass_on(session, call, op, args, reply);
    return call_tracked(session, call, inode, op, args, reply);
}
