/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/ops/subjects.h"

#include <stdlib.h>
#include <string.h>

#include "graph/gate.h"
#include "xlators/mount/fuse/crash/fence.h"
#include "xlators/mount/fuse/crash/former_holders.h"
#include "xlators/mount/fuse/crash/lock_ranges.h"
#include "xlators/mount/fuse/host/ledger.h"
#include "xlators/mount/fuse/ops/lock.h"
#include "xlators/mount/fuse/pages/long_read.h"
#include "xlators/mount/fuse/pages/pages.h"

static uint64_t number_at(const struct request *req, uint8_t place)
{
    uint64_t number;

    memcpy(&number, req->body + place - 1, sizeof(number));
    return number;
}

static bool has_handle(const struct request *req, const struct operation *at)
{
    uint32_t first;

    if (!at->handle || !at->condition)
        return at->handle;
    memcpy(&first, req->body, sizeof(first));
    return first & at->condition;
}

static struct handle *handle_hold(uint64_t number)
{
    struct handle *handle = handle_of(number);

    atomic_fetch_add(&handle->refs, 1);
    return handle;
}

static struct inode *inode_hold(const struct fuse *fuse, uint64_t nodeid)
{
    return nodeid_is_tree(nodeid) ? NULL : inode_ref(nodeid_inode(fuse, nodeid));
}

struct subject_ids subjects_named(const struct request *req)
{
    const struct operation *at = req->kind;
    struct subject_ids ids = { 0 };

    if (has_handle(req, at))
        ids.handles[ids.handle_count++] = number_at(req, at->handle);
    if (at->other_handle)
        ids.handles[ids.handle_count++] = number_at(req, at->other_handle);
    if (at->other_inode)
        ids.other_inode = number_at(req, at->other_inode);
    return ids;
}

void subjects_hold(struct request *req)
{
    const struct operation *at = req->kind;
    struct subjects *subjects = &req->subjects;

    if ((req->operation->flags & (OP_EARLY | OP_INLINE | OP_ANY_NODEID)) ||
        req->body_bytes < req->operation->body_min)
        return; /* these look at none */
    if (has_handle(req, at))
        subjects->handles[0] = handle_hold(number_at(req, at->handle));
    if (!at->handle || at->condition) /* else the open file is all that counts */
        subjects->inodes[0] = inode_hold(req->fuse, req->in.nodeid);
    if (at->other_inode)
        subjects->inodes[1] = inode_hold(req->fuse, number_at(req, at->other_inode));
    if (at->other_handle && subjects->inodes[1])
        subjects->handles[1] = handle_hold(number_at(req, at->other_handle));
}

void handle_free(struct fuse *fuse, struct handle *handle)
{
    {
        HOLD(&fuse->handles_mutex);
        TAILQ_REMOVE(&fuse->handles, handle, link);
    }
    lock_ranges_drop(fuse, handle);
    ledger_remove(handle->crash.stored);
    ledger_remove(handle->crash.record);
    fence_lower(handle);
    former_holder_remove(fuse, handle);
    for (struct handle_owner *owner = handle->locks.owners, *next; owner; owner = next) {
        next = owner->next;
        free(owner);
    }
    long_reads_drop(handle);
    pthread_mutex_destroy(&handle->mutex);
    pages_open_end(fuse, handle);
    fd_unref(handle->fd);
    free(handle);
}

void handle_let_go(struct fuse *fuse, struct handle *handle)
{
    if (!handle || atomic_fetch_sub(&handle->refs, 1) > 1)
        return;
    graph_enter(fuse->xl->graph);
    handle_unlock_all(fuse, handle);
    handle_free(fuse, handle);
    graph_leave(fuse->xl->graph);
}

void subjects_let_go(struct request *req)
{
    struct subjects *subjects = &req->subjects;

    for (unsigned i = 0; i < ARRAY_SIZE(subjects->handles); i++)
        handle_let_go(req->fuse, subjects->handles[i]);
    for (unsigned i = 0; i < ARRAY_SIZE(subjects->inodes); i++)
        inode_unref(subjects->inodes[i]);
}
