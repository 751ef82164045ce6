/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GETLK, SETLK, SETLKW: fcntl(2) locks and flock(2), which is a lock of the whole file for the
 * wire.
 *
 * The kernel names an owner: of fcntl locks the process's table of files, of flock and
 * open-file-description locks the open file. The first kind ends with FLUSH of that owner, the
 * second with RELEASE, for which a handle keeps its owners. */
#include "xlators/mount/fuse/ops/lock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/lock_keys.h"
#include "fop/mapping_mark.h"
#include "graph/gate.h"
#include "graph/handover/codec.h"
#include "xlators/mount/fuse/crash/fence.h"
#include "xlators/mount/fuse/crash/former_holders.h"
#include "xlators/mount/fuse/crash/lock_doubts.h"
#include "xlators/mount/fuse/crash/lock_ranges.h"
#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/names/coherence.h"
#include "xlators/mount/fuse/ops/ops.h"
#include "xlators/mount/fuse/pages/lock_files.h"
#include "xlators/mount/fuse/pages/pages.h"
#include "xlators/mount/fuse/pages/shared_memory.h"
#include "xlators/mount/fuse/state/inode_state.h"

/* --- owners ----------------------------------------------------------------------------------- */
static int handle_owner_add(struct handle *handle, uint64_t owner, bool is_flock)
{
    HOLD(&handle->mutex);
    for (struct handle_owner *at = handle->locks.owners; at; at = at->next)
        if (at->owner == owner && at->is_flock == is_flock)
            return 0;
    struct handle_owner *added = malloc(sizeof(*added));
    if (!added)
        return -ENOMEM;
    *added = (struct handle_owner){ .owner = owner,
                                    .is_flock = is_flock,
                                    .next = handle->locks.owners };
    handle->locks.owners = added;
    return 0;
}

bool handle_owner_remove(struct handle *handle, uint64_t owner)
{
    HOLD(&handle->mutex);
    for (struct handle_owner **at = &handle->locks.owners; *at; at = &(*at)->next) {
        struct handle_owner *found = *at;
        if (found->owner == owner) {
            *at = found->next;
            free(found);
            return true;
        }
    }
    return false;
}

static bool handle_has_owner(struct handle *handle, uint64_t owner)
{
    HOLD(&handle->mutex);
    for (const struct handle_owner *at = handle->locks.owners; at; at = at->next)
        if (at->owner == owner)
            return true;
    return false;
}

bool inode_was_locked(const struct fuse *fuse, struct inode *inode)
{
    const struct inode_state *state = slot_get(&inode->slots, fuse->xl);
    return state && state->was_locked;
}

static int inode_mark_locked(const struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = inode_state_get(fuse, inode);
    if (!state)
        return -ENOMEM;
    state->was_locked = true;
    return 0;
}

/* --- the operation ---------------------------------------------------------------------------- */
/* The kernel's last byte included, OFFSET_MAX for "to the end", as start and length. */
static struct range_lock lock_read(const struct fuse_lk_in *in)
{
    return (struct range_lock){ .owner = in->owner,
                                .start = in->lk.start,
                                .end = MIN(in->lk.end, (uint64_t)INT64_MAX),
                                .type = in->lk.type,
                                .pid = (int32_t)in->lk.pid,
                                .is_flock = in->lk_flags & FUSE_LK_FLOCK };
}

enum {
    LK_INHERIT = LK_SET_WAIT + 1 /* LK_SET with INHERIT_KEY */
};

/* ret_lock may be NULL. */
static int lock_do(struct fuse *fuse, struct call *call, struct fd *fd, uint32_t cmd,
                   const struct range_lock *lock, struct lock *ret_lock)
{
    const bool inherits = cmd == LK_INHERIT;
    AUTO(dict) xdata = lock->is_flock || inherits ? dict_new() : NULL;
    struct lk_args args = {
        .fd = fd,
        .cmd = inherits ? LK_SET : cmd,
        .type = lock->type,
        .lock = { .type = lock->type,
                  .whence = SEEK_SET,
                  .start = lock->start,
                  .len = lock->end == INT64_MAX ? 0 : lock->end - lock->start + 1,
                  .pid = (uint32_t)lock->pid },
        .xdata = xdata,
    };
    struct lk_reply out = {};

    /* for our bricks: the wire itself does not tell flock from fcntl */
    if (lock->is_flock && (!xdata || dict_set_int(xdata, FLOCK_KEY, 1) < 0))
        return -ENOLCK;
    if (inherits && (!xdata || dict_set_int(xdata, INHERIT_KEY, 1) < 0))
        return -ENOLCK;
    call_owner(call, lock->owner);
    args.lock.owner = call->owner;
    int ret = fop_lk(fuse_child(fuse), call, &args, &out);
    if (ret_lock)
        *ret_lock = out.lock;
    lk_reply_fini(&out);
    return ret;
}

int lock_inherit(struct fuse *fuse, struct call *call, struct handle *handle,
                 const struct range_lock *lock)
{
    fuse->crash.watch.is_armed = true;
    return handle_owner_add(handle, lock->owner, lock->is_flock)
               ?: lock_do(fuse, call, handle->fd, LK_INHERIT, lock, NULL);
}

/* A refusal means that another mount came first. Its mark then keeps this one's programs out. */
void lock_mark_if_mapped(struct fuse *fuse, struct handle *handle)
{
    if (!shared_memory_needs_mark(fuse, handle))
        return;
    const struct range_lock mark = {
        .owner = mapping_mark_owner((uint32_t)(handle->id ^ handle->id >> 32)),
        .start = MAPPING_MARK_START,
        .end = MAPPING_MARK_END,
        .type = F_RDLCK,
        .pid = handle->crash.locker,
        .is_flock = true,
    };
    if (lock_do(fuse, &(struct call){ 0 }, handle->fd, LK_SET, &mark, NULL) < 0)
        return;
    lock_ranges_note(fuse, handle, &mark);
    shared_memory_note_mark(handle);
}

static bool is_open_once(struct inode *inode)
{
    HOLD(&inode->slots.mutex);
    const struct fd *first = LIST_FIRST(&inode->fds);
    return !first || !LIST_NEXT(first, of_inode);
}

/* The kernel names an open file by its address, which the next one may have before RELEASE tells of
 * the former's end: then the locks are that one's, and go with it. */
static bool has_successor(struct fuse *fuse, const struct handle *former, uint64_t owner)
{
    struct handle *handle;

    if (is_open_once(former->fd->inode)) /* nearly always: all open files are a long list */
        return false;
    HOLD(&fuse->mutex);
    HOLD(&fuse->handles_mutex);
    TAILQ_FOREACH(handle, &fuse->handles, link)
    if (handle != former && handle->fd->inode == former->fd->inode && !handle->locks.is_unlocking &&
        handle_has_owner(handle, owner))
        return true;
    return false;
}

/* In nobody's name, as RELEASE comes: whoever had the lock may be gone. */
static void unlock(struct fuse *fuse, struct handle *handle, uint64_t owner, bool is_flock)
{
    const struct range_lock whole = { owner, 0, INT64_MAX, F_UNLCK, 0, is_flock };
    struct call call = {};

    if (has_successor(fuse, handle, owner))
        return;
    lock_doubts_settle_unlock(fuse, handle);
    lock_ranges_note(fuse, handle, &whole);
    /* a failure is the brick's loss of the file, and of its locks */
    (void)lock_do(fuse, &call, handle->fd, LK_SET, &whole, NULL);
}

static bool is_unlocking_locked(const struct fuse *fuse, const struct inode *inode)
{
    const struct handle *handle;

    LIST_FOREACH(handle, &fuse->unlocking, locks.unlocking)
    if (handle->fd->inode == inode)
        return true;
    return false;
}

static bool is_left(const struct request *req)
{
    return __atomic_load_n(&req->cancel.cancelled, __ATOMIC_ACQUIRE) ||
           __atomic_load_n(&req->cancel.taken_back, __ATOMIC_ACQUIRE);
}

/* close(2) does not wait for RELEASE; a program that closes and then locks, or asks who does, must
 * not find its own former lock. -EINTR: nobody waits any more; what is being given back may itself
 * wait for this request to end. */
static int unlocking_wait(struct request *req, const struct inode *inode)
{
    struct fuse *fuse = req->fuse;
    bool is_unlocking;

    if (call_cancel_arm(&req->cancel, request_wake, fuse) < 0)
        return -EINTR;
    {
        HOLD(&fuse->mutex);
        while ((is_unlocking = is_unlocking_locked(fuse, inode)) && !fuse->stopping &&
               !is_left(req))
            fcond_wait(&fuse->changed, &fuse->mutex, "fuse: unlock");
    }
    return call_cancel_disarm(&req->cancel) || (is_unlocking && is_left(req)) ? -EINTR : 0;
}

int getlk_run(struct request *req)
{
    const struct fuse_lk_in *in = request_in(req);
    const struct range_lock lock = lock_read(in);
    struct lock found = {};

    int ret = unlocking_wait(req, handle_of(in->fh)->fd->inode);
    if (ret == 0)
        ret = lock_do(req->fuse, &req->call, handle_of(in->fh)->fd, LK_GET, &lock, &found);
    if (ret < 0)
        return ret;
    struct fuse_lk_out out = { .lk = { .type = found.type, .pid = found.pid } };
    if (found.type != F_UNLCK) {
        out.lk.start = found.start;
        out.lk.end = found.len ? found.start + found.len - 1 : INT64_MAX;
    }
    return request_reply(req, &out, sizeof(out));
}

/* Before it is granted: whatever happens then, the last close gives it back. A file that is being
 * closed either sees our owner, or is waited for. */
static int lock_announce(struct request *req, struct handle *handle)
{
    const struct fuse_lk_in *in = request_in(req);
    int ret = unlocking_wait(req, handle->fd->inode);

    if (ret == 0)
        ret = inode_mark_locked(req->fuse, handle->fd->inode);
    if (ret == 0)
        ret = handle_owner_add(handle, in->owner, in->lk_flags & FUSE_LK_FLOCK);
    return ret < 0 ? ret : unlocking_wait(req, handle->fd->inode);
}

/* Its caller was killed meanwhile. If his FLUSH was faster, nobody else gives the lock back. */
static void lock_left(struct request *req, struct handle *handle)
{
    const struct fuse_lk_in *in = request_in(req);

    if (!handle_has_owner(handle, in->owner))
        unlock(req->fuse, handle, in->owner, in->lk_flags & FUSE_LK_FLOCK);
}

static bool has_shared_flock(const struct fuse *fuse, const struct handle *handle)
{
    AUTO_FREE struct range_lock *all = handle->crash.range_count ? lock_ranges_copy(fuse, handle)
                                                                 : NULL;

    for (const struct range_lock *lock = all; lock && lock->type != F_UNLCK; lock++)
        if (lock->is_flock && lock->type == F_RDLCK)
            return true;
    return false;
}

/* As in Linux, a shared flock is released before its upgrade waits: two upgrades would otherwise
 * wait for each other. */
static int lock_request(struct request *req, struct handle *handle, uint32_t cmd,
                        const struct range_lock *lock)
{
    if (cmd == LK_SET_WAIT && lock->is_flock && lock->type == F_WRLCK &&
        has_shared_flock(req->fuse, handle)) {
        const int ret = lock_do(req->fuse, &req->call, handle->fd, LK_SET, lock, NULL);
        if (ret != -EAGAIN)
            return ret;
        unlock(req->fuse, handle, lock->owner, true);
    }
    return lock_do(req->fuse, &req->call, handle->fd, cmd, lock, NULL);
}

/* --- turns at shared memory ----------------------------------------------------------------------
 * SQLite and LMDB begin with a lock of one byte, for which they do not wait. If another mount is
 * using their memory, the request waits for this mount's turn. A write lock is then tried again. A
 * read lock is refused, so that its program finds out again whether it is the first. */

#define TURN_KEPT_NS (400 * NS_PER_MS) /* SQLite pauses for less between its tries */
#define TURN_POLL_NS (2 * NS_PER_MS)

static int turn_do(struct request *req, struct call *call, uint32_t cmd, uint64_t owner,
                   uint32_t type, struct lock *ret_found)
{
    const struct fuse_lk_in *in = request_in(req);
    const struct range_lock turn = { owner, MAPPING_TURN_BYTE, MAPPING_TURN_BYTE, type,
                                     .pid = (int32_t)in->lk.pid };

    return lock_do(req->fuse, call, handle_of(in->fh)->fd, cmd, &turn, ret_found);
}

/* On any other file, no read lock is in the way of another. */
static bool is_used_elsewhere(struct request *req, const struct handle *handle,
                              const struct range_lock *lock)
{
    struct lock found = { 0 };

    if (lock->is_flock || lock->start != lock->end || !handle->inode_state ||
        (handle->fd->flags & O_ACCMODE) != O_RDWR || handle->inode_state->crash.fcntl_range_count ||
        turn_do(req, &req->call, LK_GET, lock->owner, F_RDLCK, &found) < 0)
        return false;
    return found.type == F_RDLCK;
}

/* The program waits, so that the bricks see a deadlock. The request then holds the turn, because
 * the program's close would end it. An edit of the graph or a hand-over ends the wait early. */
static bool turn_take(struct request *req, const struct range_lock *lock)
{
    struct graph *graph = req->fuse->xl->graph;
    struct call call = req->call;
    struct gate_wait wait;

    gate_wait_begin(&wait, graph, &req->cancel);
    int ret = gate_is_shut(graph) ? -EAGAIN
                                  : turn_do(req, &call, LK_SET_WAIT, lock->owner, F_RDLCK, NULL);
    gate_wait_end(&wait);
    call.cancel = NULL;
    if (ret < 0)
        return false;
    ret = turn_do(req, &call, LK_SET, req->in.unique, F_RDLCK, NULL);
    (void)turn_do(req, &call, LK_SET, lock->owner, F_UNLCK, NULL); /* or it ends with the file */
    return ret >= 0;
}

static void turn_end(struct request *req, const struct handle *handle)
{
    const uint64_t until_ns = env_now_ns() + TURN_KEPT_NS;

    while (handle->inode_state->crash.fcntl_range_count == 0 && env_now_ns() < until_ns &&
           !gate_is_shut(req->fuse->xl->graph))
        env_sleep(TURN_POLL_NS);
    (void)turn_do(req, &(struct call){ 0 }, LK_SET, req->in.unique, F_UNLCK, NULL);
}

/* --- SETLK, SETLKW ---------------------------------------------------------------------------- */

static int setlk_answer(struct request *req)
{
    const struct fuse_lk_in *in = request_in(req);
    const uint32_t cmd = request_is(req, OP_SIGNALS) && in->lk.type != F_UNLCK ? LK_SET_WAIT
                                                                               : LK_SET;
    struct handle *handle = handle_of(in->fh);
    const struct range_lock lock = lock_read(in);
    const uint32_t doubts = lock_doubts_request_begin(req->fuse, handle);
    int ret = 0;

    if (lock.type == F_UNLCK)
        lock_doubts_settle_unlock(req->fuse, handle);
    if (!lock.is_flock)
        shared_memory_lock_begin(req, handle, lock.type);
    lock_mark_if_mapped(req->fuse, handle);
    if (lock.type != F_UNLCK)
        ret = pages_lock_begin(req->fuse, handle) ?: lock_announce(req, handle);
    else /* before, so that it cannot undo a later grant */
        lock_ranges_note(req->fuse, handle, &lock);
    if (lock.type == F_UNLCK && !lock.is_flock)
        shared_memory_unlock(req->fuse, handle);
    coherence_begin(req);
    if (ret == 0)
        ret = lock_request(req, handle, cmd, &lock);
    if (lock.type == F_UNLCK && handle->crash.is_lost) /* it releases them, and fails as ever */
        return -EIO;
    if (ret < 0)
        return ret;
    if (lock.type != F_UNLCK) {
        handle->crash.locker = lock.pid;
        ledger_note_handle(handle);
        lock_ranges_note(req->fuse, handle, &lock);
        lock_doubts_request_end(req->fuse, doubts);
        lock_mark_if_mapped(req->fuse, handle);
        lock_file_declare(req->fuse, handle);
        pages_lock_end(req, handle);
        if (coherence_is_contended(req->fuse, &handle->fd->inode->gfid))
            pages_raise_at_lock(req->fuse, &req->call, handle);
    }
    ret = request_reply(req, NULL, 0);
    if (ret < 0 && lock.type != F_UNLCK)
        lock_left(req, handle);
    return ret;
}

int setlk_run(struct request *req)
{
    const struct fuse_lk_in *in = request_in(req);
    const struct handle *handle = handle_of(in->fh);
    const struct range_lock lock = lock_read(in);
    int ret = setlk_answer(req);

    if (ret != -EAGAIN || request_is(req, OP_SIGNALS) || !is_used_elsewhere(req, handle, &lock) ||
        !turn_take(req, &lock))
        return ret;
    if (lock.type == F_WRLCK)
        ret = setlk_answer(req);
    if (!req->replied)
        request_fail(req, ret);
    turn_end(req, handle);
    return ret;
}

/* --- the last close --------------------------------------------------------------------------- */
void handle_release(struct fuse *fuse, struct handle *handle)
{
    bool has_owners;

    ledger_note_release(fuse, handle);
    fence_lower(handle);
    former_holder_remove(fuse, handle);
    {
        HOLD(&handle->mutex); /* a request that is under way may add one */
        has_owners = handle->locks.owners;
    }
    if (has_owners) {
        HOLD(&fuse->mutex);
        LIST_INSERT_HEAD(&fuse->unlocking, handle, locks.unlocking);
        handle->locks.is_unlocking = true;
    }
    atomic_fetch_sub(&handle->refs, 1);
}

static void unlocking_end(struct fuse *fuse, struct handle *handle)
{
    HOLD(&fuse->mutex);
    LIST_REMOVE(handle, locks.unlocking);
    fcond_wake_all(&fuse->changed);
}

void handle_unlock_all(struct fuse *fuse, struct handle *handle)
{
    for (const struct handle_owner *owner = handle->locks.owners; owner; owner = owner->next)
        unlock(fuse, handle, owner->owner, owner->is_flock);
    if (handle->locks.is_unlocking)
        unlocking_end(fuse, handle);
}

void locks_handle_transfer(struct handover *state, struct fuse *fuse, struct handle *handle)
{
    const struct locks_handle *own = &handle->locks;

    for (const struct handle_owner *at = own->owners; at; at = at->next) {
        handover_number(state, true);
        handover_number(state, at->owner);
        handover_number(state, at->is_flock);
    }
    while (handover_number(state, false)) {
        const uint64_t owner = handover_number(state, 0);
        const bool is_flock = handover_number(state, 0);
        if (handle_owner_add(handle, owner, is_flock) < 0)
            handover_has(state, NULL);
    }
    lock_ranges_transfer(state, fuse, handle);
    fuse->crash.watch.is_armed |= handle->crash.range_count > 0;
}
