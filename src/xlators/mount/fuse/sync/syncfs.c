/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* 1. Take the notes of changes.h.
 * 2. Sync the root.
 * 3. If the changes are many or unlisted, have each brick sync its file system.
 * 4. fsync each inode, unless step 3 is known to have covered it. That sends what translators hold,
 *    and finds what was lost.
 *
 * What could not be reached is noted again. A loss is reported to one syncfs, and to the file's
 * next fsync as well. Each step passes the gate by itself, so that graph edits can run between. */
#include "xlators/mount/fuse/sync/syncfs.h"

#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/keys.h"
#include "graph/gate.h"
#include "graph/handover/translators.h"
#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/pages/pages.h"
#include "xlators/mount/fuse/state/inode_state.h"
#include "xlators/mount/fuse/sync/changes.h"
#include "xlators/mount/fuse/sync/mappings.h"

#define SENT_NS (10 * NS_PER_S) /* by then, no translator holds a change to a closed file */

enum {
    MANY_INODES = 64,
    LEGS_MAX = 32,
};

struct sync {
    struct fuse *fuse;
    struct call call;
    struct fgroup legs;
    STAILQ_HEAD(, item) items;
    size_t count;
    uint64_t begun_ns;
    struct handover *handover; /* that it prepares; or NULL */
    bool has_unlisted;
    bool has_single_copies; /* a brick belongs to no set */
    bool has_all_bricks;    /* step 3 has succeeded on each */
    int error;              /* the first; what has failed is noted again */
};

struct item { /* an inode, or a brick */
    struct sync *sync;
    struct inode *inode;
    uint64_t changed_ns;
    struct xlator *brick;
    bool is_in_set;
    STAILQ_ENTRY(item) link;
};

static bool is_temporary(int ret)
{
    return ret == -ENOTCONN || ret == -ETIMEDOUT || ret == -ENOMEM || ret == -EINTR ||
           ret == -ECANCELED || ret == -EAGAIN;
}

static void fail(struct sync *sync, struct inode *inode, int ret)
{
    if (is_temporary(ret)) {
        changes_note(sync->fuse, inode);
        if (sync->handover && inode && inode != sync->fuse->root)
            handover_note_obstacle(sync->handover, inode);
        sync->error = sync->error ?: ret;
    } else {
        losses_add(inode_table_losses(sync->fuse->xl->graph->inodes), ret);
    }
}

/* The function frees the item. */
static void leg_start(struct item *item, fiber_fn *fn)
{
    if (fgroup_start(&item->sync->legs, "syncfs", fn, item) < 0)
        fn(item);
}

/* --- bricks ----------------------------------------------------------------------------------- */

static int brick_send(const struct item *item, struct dict *xdata)
{
    const struct ipc_args in = { .op = SYNC_ALL, .xdata = xdata };
    struct ipc_reply out = { 0 };
    struct call call = item->sync->call;
    const struct xlator_link link = xlator_link(item->brick);

    if (link.connection && !link.is_mortar)
        return -EOPNOTSUPP;
    if (item->is_in_set && !link.connection)
        return -ENOTCONN;
    call.fail_fast = item->is_in_set;
    const int ret = fop_ipc(item->brick, &call, &in, &out);
    ipc_reply_fini(&out);
    return MIN(ret, 0);
}

/* A set syncs an inode before it lets it be evicted, and records which bricks have missed that. */
static void brick_sync(void *arg)
{
    AUTO_FREE struct item *item = arg;
    struct sync *sync = item->sync;
    int ret = brick_send(item, NULL);

    sync->has_all_bricks &= ret == 0;
    if (ret == -EOPNOTSUPP && sync->has_unlisted) {
        AUTO(dict) xdata = dict_new();
        ret = xdata ? dict_set_int(xdata, BEST_EFFORT_KEY, 1) ?: brick_send(item, xdata) : -ENOMEM;
    }
    if (ret < 0 && sync->has_unlisted && !item->is_in_set)
        fail(sync, NULL, ret);
}

static void bricks_start(struct sync *sync, struct xlator *xl, bool is_in_set)
{
    is_in_set |= xl->type->children_hold != CHILDREN_HOLD_OTHER;
    for (uint32_t i = 0; i < xl->child_count; i++)
        bricks_start(sync, xl->children[i], is_in_set);
    if (xl->child_count > 0)
        return;
    struct item *item = malloc(sizeof(*item));
    if (!item) {
        sync->has_all_bricks = false;
        fail(sync, NULL, -ENOMEM);
        return;
    }
    *item = (struct item){ sync, .brick = xl, .is_in_set = is_in_set };
    sync->has_single_copies |= !is_in_set;
    leg_start(item, brick_sync);
}

static void bricks_sync(struct sync *sync)
{
    graph_enter(sync->fuse->xl->graph);
    sync->has_all_bricks = true;
    bricks_start(sync, fuse_child(sync->fuse), false);
    fgroup_wait(&sync->legs, NULL, NULL);
    graph_leave(sync->fuse->xl->graph);
}

/* --- inodes ----------------------------------------------------------------------------------- */

static int fsync_send(const struct sync *sync, struct inode *inode)
{
    struct xlator *child = fuse_child(sync->fuse);
    AUTO(fd) fd = fd_anonymous(inode);
    AUTO(dict) xdata = dict_new();
    struct fsync_reply file = { 0 };
    struct fsyncdir_reply dir = { 0 };
    struct call call = sync->call;

    if (!fd || !xdata || dict_set_int(xdata, OWN_CHANGES_KEY, 1) < 0)
        return -ENOMEM;
    fd->is_dir = !S_ISREG(inode->type);
    fd->ignores_losses = true;
    const struct fsyncdir_args of_dir = { .fd = fd, .xdata = xdata };
    const bool says_synced = !fd->is_dir && sync->has_all_bricks &&
                             dict_set_int(xdata, BRICKS_SYNCED_KEY, 1) == 0;
    const struct fsync_args of_file = { .fd = fd, .xdata = says_synced ? xdata : NULL };
    const int ret = fd->is_dir ? fop_fsyncdir(child, &call, &of_dir, &dir)
                               : fop_fsync(child, &call, &of_file, &file);
    fsync_reply_fini(&file);
    fsyncdir_reply_fini(&dir);
    return ret == -ENOENT || ret == -ESTALE ? 0 : MIN(ret, 0); /* it has been deleted */
}

/* A held write that has failed is known only to its descriptor. FLUSH reports that without clearing
 * it, and releases nothing for an owner without locks. */
static int writer_error(const struct sync *sync, struct fd *fd)
{
    struct flush_reply out = { 0 };
    struct call call = sync->call;

    if (fd->is_dir || fd->is_void || (fd->flags & O_ACCMODE) == O_RDONLY)
        return 0;
    call_owner(&call, (uintptr_t)sync);
    const int ret = fop_flush(fuse_child(sync->fuse), &call, &(struct flush_args){ .fd = fd },
                              &out);
    flush_reply_fini(&out);
    return MIN(ret, 0);
}

static void writer_check(struct fd *fd, void *arg)
{
    struct sync *sync = arg;
    const int ret = writer_error(sync, fd);

    if (ret != -EIO && ret != -ENOSPC && ret != -EDQUOT && ret != -ENOTCONN)
        return;
    if (sync->handover) /* the error goes along, and remains for the next syncfs in any case */
        changes_note(sync->fuse, fd->inode);
    else
        fail(sync, fd->inode, ret);
}

static void inode_sync(struct sync *sync, struct inode *inode)
{
    graph_enter(sync->fuse->xl->graph);
    const int ret = fsync_send(sync, inode);
    if (ret == 0)
        inode_fds_each(inode, writer_check, sync);
    else if (is_temporary(ret))
        fail(sync, inode, ret);
    else
        inode_note_loss(inode, ret);
    graph_leave(sync->fuse->xl->graph);
}

int syncfs_file(struct fuse *fuse, struct fd *fd, uint64_t deadline_ns)
{
    const struct sync sync = { fuse, .call.deadline_ns = deadline_ns };
    const int ret = fsync_send(&sync, fd->inode);

    if (ret < 0 && !is_temporary(ret))
        inode_note_loss(fd->inode, ret);
    return ret ?: writer_error(&sync, fd);
}

static void item_sync(void *arg)
{
    AUTO_FREE struct item *item = arg;
    AUTO(inode) inode = item->inode;
    struct sync *sync = item->sync;

    if (sync->call.deadline_ns && env_now_ns() >= sync->call.deadline_ns)
        fail(sync, inode, -ETIMEDOUT);
    else if (!sync->has_all_bricks || item->changed_ns + SENT_NS > sync->begun_ns ||
             pages_have_writer(inode))
        inode_sync(sync, inode);
}

static void item_add(struct inode *inode, void *arg)
{
    struct sync *sync = arg;
    struct inode_state *state = slot_get(&inode->slots, sync->fuse->xl);

    if (!state || !state->changed_ns)
        return;
    struct item *item = malloc(sizeof(*item));
    if (!item) {
        fail(sync, inode, -ENOMEM);
        return;
    }
    *item = (struct item){ sync, inode_ref(inode),
                           .changed_ns = atomic_exchange(&state->changed_ns, 0) };
    STAILQ_INSERT_TAIL(&sync->items, item, link);
    sync->count++;
}

/* --- the mount -------------------------------------------------------------------------------- */

static void passthrough_note(struct fuse *fuse)
{
    const struct handle *handle;

    HOLD(&fuse->handles_mutex);
    TAILQ_FOREACH(handle, &fuse->handles, link)
    {
        if (handle->pages.writes_unseen)
            changes_note(fuse, handle->fd->inode);
    }
}

static void changes_sync(struct sync *sync)
{
    struct changes *changes = &sync->fuse->changes;
    const struct graph *graph = sync->fuse->xl->graph;
    const uint64_t sessions = changes->sessions;
    const uint32_t reboots = changes->reboots;

    changes->exist = false;
    STAILQ_INIT(&sync->items);
    inode_table_each(graph->inodes, item_add, sync);
    sync->has_unlisted = atomic_exchange(&changes->have_unlisted, false);
    fgroup_init(&sync->legs, LEGS_MAX);
    inode_sync(sync, sync->fuse->root);
    if (sync->has_unlisted || sync->count >= MANY_INODES)
        bricks_sync(sync);
    sync->has_all_bricks &= sessions == graph->brick_sessions;
    if (sync->has_unlisted && sync->has_single_copies && reboots != graph->brick_reboots)
        fail(sync, NULL, -EIO);
    for (struct item *item; (item = STAILQ_FIRST(&sync->items));) {
        STAILQ_REMOVE_HEAD(&sync->items, link);
        leg_start(item, item_sync);
    }
    fgroup_wait(&sync->legs, NULL, NULL);
    fgroup_fini(&sync->legs);
    if (sync->error) { /* the oldest change is still the same */
        changes->sessions = sessions;
        changes->reboots = reboots;
    }
}

/* Linux sends the same request for sync(2), which cannot fail. */
static bool is_heard(const struct request *req)
{
    return req && !req->replied && caller_syscall(req) != CALLER_SYNCS_HOST;
}

static bool is_connected(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    return fuse->child_up;
}

static int mount_sync(struct fuse *fuse, const struct request *req, uint64_t deadline_ns,
                      struct handover *handover)
{
    struct changes *changes = &fuse->changes;
    struct losses *losses = inode_table_losses(fuse->xl->graph->inodes);
    struct sync sync = { fuse, .call.deadline_ns = deadline_ns, .handover = handover };

    FLOCK(&changes->syncing);
    sync.begun_ns = env_now_ns();
    passthrough_note(fuse);
    /* An unmount must not wait for servers that are gone. */
    if (changes->exist && !(req && req->in.opcode == FUSE_SYNCFS) && !is_connected(fuse))
        return -ENOTCONN;
    changes->are_taken = changes->exist;
    if (changes->are_taken)
        changes_sync(&sync);
    changes->are_taken = false;
    /* Any ring of the bell, also by sync(2), gives the other cursor's losses to the kernel. */
    if (req && req->in.opcode == FUSE_FSYNCDIR)
        return losses_take(losses, &fuse->meta_heard) ?: sync.error;
    if (handover || !losses_are_unheard(losses))
        return sync.error;
    return is_heard(req) ? losses_take(losses, &losses->heard) : losses->error;
}

static int failure_log(const struct fuse *fuse, int ret)
{
    if (ret < 0)
        log_warn(fuse->xl, ret, "cannot sync %s: some changes may not be on the bricks' disks",
                 fuse->mountpoint);
    return ret;
}

int syncfs_run(struct request *req)
{
    graph_leave(req->fuse->xl->graph);
    mappings_write_back(req->fuse);
    const int ret = mount_sync(req->fuse, req, 0, NULL);
    graph_enter(req->fuse->xl->graph);
    return failure_log(req->fuse, ret) ?: request_reply(req, NULL, 0);
}

int syncfs_unheard(struct fuse *fuse, uint64_t deadline_ns)
{
    return mount_sync(fuse, NULL, deadline_ns, NULL);
}

void syncfs_at_end(struct fuse *fuse, uint64_t deadline_ns)
{
    if (fuse->mountpoint)
        (void)failure_log(fuse, mount_sync(fuse, NULL, deadline_ns, NULL));
}

int syncfs_for_handover(struct fuse *fuse, struct handover *state, uint64_t until_ns)
{
    return mount_sync(fuse, NULL, until_ns, state);
}
