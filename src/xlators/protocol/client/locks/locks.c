/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the brick's grants in graph/locks/table.h true. After the brick was started anew they are
 * asked for again. What a lost one protected fails from then on. */
#include "xlators/protocol/client/locks/locks.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/guards.h"
#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "graph/locks/reconcile.h"
#include "graph/locks/transfer.h"
#include "graph/locks/verdict.h"
#include "xlators/protocol/client/locks/left_lock.h"
#include "xlators/protocol/client/locks/wide_locks.h"

enum { RECLAIMS_AT_ONCE = 32, DOUBTS_MAX = 4096 };

/* --- setting the brick right ------------------------------------------------------------------ */

/* Without memory the brick has more than it should, until the file is closed. */
static void send_piece_locked(struct remote *remote, const struct lock_row *piece,
                              const struct remote_fd *rfd, uint32_t generation)
{
    struct rpc_cred cred = { .flavor = RPC_AUTH_V3, .pid = (int32_t)piece->pid,
                             .lk_owner_bytes = piece->owner.bytes };
    struct lk_args in;
    if (!rfd || rfd->generation != generation || lock_row_request(piece, NULL, &in) < 0)
        return;
    AUTO(dict) xdata = in.xdata;
    const int64_t numbers[2] = { rfd->number, FD_NONE };
    memcpy(cred.lk_owner, piece->owner.data, MIN(piece->owner.bytes, (uint32_t)RPC_LK_OWNER_MAX));
    struct rpc_call *call = rpc_call_new(remote->rpc, FOP_PROGRAM, FOP_VERSION,
                                         fop_info[FOP_LK].procedure, &cred);
    if (!call)
        return;
    call->generation = generation;
    fop_encode_args(FOP_LK, &in, numbers, rpc_call_writer(call));
    (void)rpc_call_send(call); /* not sent: its connection has ended */
}

static void restore_locked(struct remote *remote, const struct lock_row *late,
                           const struct remote_fd *rfd, uint32_t generation)
{
    struct lock_plan plan = { .inode = late->fd->inode, .brick = remote->xl, .filter.like = late,
                              .goal = GOAL_GRANTS, .is_unknown = true };
    struct lock_row piece;
    while (lock_plan_next(&plan, &piece))
        send_piece_locked(remote, &piece,
                          piece.fd == late->fd ? rfd : slot_get(&piece.fd->slots, remote->xl),
                          generation);
}

bool remote_lock_restore_locked(struct remote *remote, const struct lock_row *late,
                                const struct remote_fd *rfd, uint32_t generation)
{
    assert(remote_is_locked(remote));
    if (!lock_grants_have(late->fd->inode, remote->xl, (struct lock_filter){ .like = late }))
        return false;
    restore_locked(remote, late, rfd, generation);
    return true;
}

/* --- grants ----------------------------------------------------------------------------------- */

/* Whether what was granted has been given back since, for a late lock. */
static bool was_undone_locked(struct remote *remote, const void *args)
{
    struct lock_request *request;
    LIST_FOREACH(request, &remote->lock_requests, link)
        if (request->args == args)
            break;
    if (!request || !request->is_undone)
        return false;
    request->is_undone = false;
    return true;
}

int remote_lock_granted(struct remote *remote, const struct call *call, const struct lk_args *in,
                        const struct visit *visit)
{
    const struct lock_row lock = lock_row_of(call, in);
    const struct remote_fd *rfd = slot_get(&in->fd->slots, remote->xl);
    assert(lock.type != RANGE_UNLOCK);
    HOLD(&remote->mutex);
    if (visit->era != remote->era || was_undone_locked(remote, in))
        return -EAGAIN;
    if (!rfd || lock.type > RANGE_WRITE)
        return 0; /* an anonymous one: its end is the caller's */
    const int ret = lock_grants_update(in->fd->inode, &remote->brick, &lock);
    if (ret < 0)
        remote_owner_settle_locked(remote, &lock.owner, &rfd->gfid);
    return ret;
}

int remote_lock_dropped(struct remote *remote, const struct call *call, const struct lk_args *in)
{
    const struct lock_row unlock = lock_row_of(call, in);
    assert(unlock.type == RANGE_UNLOCK);
    HOLD(&remote->mutex);
    return lock_grants_update(in->fd->inode, &remote->brick, &unlock);
}

bool remote_locks_flushed(struct remote *remote, const struct call *call, const struct fd *fd)
{
    struct lock_row all = { .range = LOCK_RANGE_ALL, .owner = call->owner };
    const struct lock_filter owners = { .like = &all };
    HOLD(&remote->mutex);
    const bool had_some = lock_grants_drop(fd->inode, &remote->brick, owners);
    all.is_flock = true;
    return lock_grants_drop(fd->inode, &remote->brick, owners) || had_some;
}

static void remote_locks_released_locked(struct remote *remote, const struct remote_fd *rfd)
{
    if (rfd->fd->inode)
        lock_grants_drop(rfd->fd->inode, &remote->brick, (struct lock_filter){ .fd = rfd->fd });
    wide_locks_released_locked(remote, rfd);
}

void remote_fd_release(struct remote *remote, struct remote_fd *rfd)
{
    hold_begin(&remote->mutex);
    remote_locks_released_locked(remote, rfd);
    int64_t number = rfd->number;
    uint32_t generation = rfd->generation;
    bool is_later = remote_fd_unlist_locked(remote, rfd);
    pthread_mutex_t *mutex = &remote->mutex;
    hold_end(&mutex);
    if (is_later)
        return;
    if (generation && generation == rpc_client_generation(remote->rpc))
        remote_send_release(remote, &rfd->gfid, number, rfd->is_dir, generation);
    rfd_unref(remote, rfd);
}

bool remote_refuses(struct xlator *xl, struct fd *fd)
{
    const struct remote_fd *rfd = slot_get(&fd->slots, xl);
    return rfd && rfd->is_bad;
}

void remote_renew(struct xlator *xl, struct fd *fd)
{
    struct remote *remote = xl->state;
    struct remote_fd *rfd = slot_get(&fd->slots, xl);

    if (!rfd)
        return;
    HOLD(&remote->mutex);
    remote_locks_released_locked(remote, rfd);
    if (rfd->generation && rfd->generation == remote->generation)
        remote_send_release(remote, &rfd->gfid, rfd->number, rfd->is_dir, rfd->generation);
    rfd->generation = 0;
    rfd->is_bad = false;
}

/* --- asking again ----------------------------------------------------------------------------- */

struct reclaim {
    struct remote *remote;
    struct remote_fd *rfd;      /* referenced by the caller, as the next */
    struct inode *inode;
    struct lock_row lock;       /* its fd may be gone */
    uint32_t generation;
    bool is_safe;
};

/* On the file's number: who has none has no lock through it. */
static int reclaim_one(struct reclaim *reclaim, int64_t number)
{
    struct lock_row lock = reclaim->lock;
    AUTO(fd) fd = lock.fd = fd_anonymous(reclaim->inode);
    struct lk_args in;
    int ret = fd ? lock_row_request(&lock, reclaim->is_safe ? RECLAIM_KEY : NULL, &in) : -ENOMEM;
    if (ret < 0)
        return ret;
    AUTO(dict) xdata = in.xdata;
    const int64_t numbers[2] = { number, FD_NONE };
    struct call call = { .owner = lock.owner, .pid = (int32_t)lock.pid };
    struct lk_reply out = { 0 };
    ret = remote_insist(reclaim->remote, &call, FOP_LK, &in, numbers, reclaim->generation, &out);
    lk_reply_fini(&out);
    return ret;
}

static void reclaim_fail(const struct reclaim *reclaim, int why)
{
    struct remote *remote = reclaim->remote;
    struct lock_row unlock = reclaim->lock;
    unlock.type = RANGE_UNLOCK;
    HOLD(&remote->mutex);
    if (!reclaim->rfd->fd)
        return;
    (void)lock_grants_update(reclaim->inode, &remote->brick, &unlock); /* it is refused anyway */
    remote_fd_fail_locked(remote, reclaim->rfd, unlock.is_flock, why);
}

static void reclaim_leg(void *arg)
{
    AUTO_FREE struct reclaim *reclaim = arg;
    struct remote *remote = reclaim->remote;
    struct remote_fd *rfd = reclaim->rfd;
    hold_begin(&remote->mutex);
    int64_t number = rfd->generation == reclaim->generation ? rfd->number : FD_NONE;
    pthread_mutex_t *mutex = &remote->mutex;
    hold_end(&mutex);
    int ret = -ENOLCK; /* strict: whoever had it meanwhile may have changed the file */
    if (reclaim->is_safe || !remote->strict_locks)
        ret = number == FD_NONE ? -EBADF : reclaim_one(reclaim, number);
    if (ret < 0 && ret != -ENOTCONN)
        reclaim_fail(reclaim, ret);
}

static void reclaim_start(struct fgroup *group, const struct reclaim *like)
{
    struct reclaim *reclaim = malloc(sizeof(*reclaim));
    if (reclaim) {
        *reclaim = *like;
        if (fgroup_start(group, "reclaim", reclaim_leg, reclaim) == 0)
            return;
    }
    free(reclaim);
    reclaim_fail(like, -ENOMEM);
}

/* The next lock that the brick has forgotten. false: there is none. */
static bool next_forgotten(struct reclaim *next, struct lock_plan *plan)
{
    HOLD(&next->remote->mutex);
    plan->filter.fd = next->rfd->fd;
    return next->rfd->fd && rpc_client_generation(next->remote->rpc) == next->generation &&
           lock_plan_next(plan, &next->lock);
}

int remote_locks_reclaim(struct remote *remote, const struct visit *visit, bool is_safe)
{
    struct reclaim next = { .remote = remote, .generation = visit->generation, .is_safe = is_safe };
    assert(visit->generation != 0);
    LOCKED_FILES files = { .remote = remote };
    struct fgroup group;
    int ret = remote_fds_with_locks(&files);
    if (ret < 0)
        return ret;
    fgroup_init(&group, RECLAIMS_AT_ONCE);
    for (unsigned i = 0; i < files.count; i++) {
        struct lock_plan plan = { .inode = files.list[i].inode, .brick = remote->xl,
                                  .goal = GOAL_GRANTS, .is_unknown = true };
        next.rfd = files.list[i].rfd;
        next.inode = plan.inode;
        while (next_forgotten(&next, &plan))
            reclaim_start(&group, &next);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (unsigned i = 0; i < files.count; i++)
        if (files.list[i].rfd->is_bad) {
            locks_lose_fallen(files.list[i].inode, &(struct lock_voters){ 0 });
            fiber_yield();
        }
    return rpc_client_generation(remote->rpc) == visit->generation ? 0 : -ENOTCONN;
}

int remote_locks_leave(struct remote *remote)
{
    LOCKED_FILES files = { .remote = remote };
    char gfid[UUID_TEXT_SIZE];
    const int ret = remote_fds_with_locks(&files);

    assert(!remote->xl->twin);
    for (unsigned i = 0; i < files.count; i++, fiber_yield()) {
        if (!locks_lose_fallen(files.list[i].inode, &(struct lock_voters){ .must_stay = true }))
            continue;
        guards_count(GUARD_LOCK_LEFT_BEHIND);
        log_error(remote->xl, -EBADFD,
                  "the last brick that knew of a lock on gfid %s leaves: a descriptor that the "
                  "lock protected fails until it is opened again",
                  gfid_format(&files.list[i].inode->gfid, gfid));
    }
    return ret;
}

/* --- requests under way, and what became of them ---------------------------------------------- */

/* The brick may have locks of that owner which he gave up, or never heard of. */
struct lock_doubt {
    LIST_ENTRY(lock_doubt) link;
    struct lkowner owner;
    gfid_t gfid;
};

void remote_lock_begin(struct remote *remote, struct lock_request *request, const struct call *call,
                       const struct fd *fd, const void *args)
{
    *request = (struct lock_request){ .args = args, .owner = call->owner, .gfid = *fd_gfid(fd) };
    HOLD(&remote->mutex);
    LIST_INSERT_HEAD(&remote->lock_requests, request, link);
}

/* The brick may have granted already what they ask for, and the answer be on its way. */
void remote_lock_undo_locked(struct remote *remote, const struct lkowner *owner, const gfid_t *gfid)
{
    struct lock_request *request;
    assert(remote_is_locked(remote));
    LIST_FOREACH(request, &remote->lock_requests, link)
        if (lkowner_equal(&request->owner, owner) && gfid_equal(&request->gfid, gfid))
            request->is_undone = true;
    left_locks_undo_locked(remote, owner, gfid);
    wide_locks_end_locked(remote, gfid, owner);
}

/* Through any open file: where there is none, no lock is left either. */
static void settle_locked(struct remote *remote, const struct lkowner *owner, const gfid_t *gfid,
                          uint32_t generation)
{
    struct lock_row all = { .range = LOCK_RANGE_ALL, .owner = *owner };
    const struct remote_fd *rfd;
    assert(generation != 0);
    LIST_FOREACH(rfd, &remote->fds, link)
        if (rfd->generation == generation && gfid_equal(&rfd->gfid, gfid))
            break;
    if (!rfd)
        return;
    all.fd = rfd->fd;
    remote_lock_undo_locked(remote, owner, gfid);
    restore_locked(remote, &all, rfd, generation);
    all.is_flock = true;
    restore_locked(remote, &all, rfd, generation);
}

/* Without memory, or with too many: until the file is closed. */
void remote_doubt_add_locked(struct remote *remote, const struct lkowner *owner, const gfid_t *gfid)
{
    struct lock_doubt *doubt;
    assert(remote_is_locked(remote));
    LIST_FOREACH(doubt, &remote->doubts, link)
        if (lkowner_equal(&doubt->owner, owner) && gfid_equal(&doubt->gfid, gfid))
            return;
    doubt = remote->doubt_count < DOUBTS_MAX ? malloc(sizeof(*doubt)) : NULL;
    if (!doubt)
        return;
    *doubt = (struct lock_doubt){ .owner = *owner, .gfid = *gfid };
    LIST_INSERT_HEAD(&remote->doubts, doubt, link);
    remote->doubt_count++;
}

void remote_owner_settle_locked(struct remote *remote, const struct lkowner *owner,
                                const gfid_t *gfid)
{
    assert(remote_is_locked(remote));
    if (remote->generation)
        settle_locked(remote, owner, gfid, remote->generation);
    else
        remote_doubt_add_locked(remote, owner, gfid);
}

int remote_lock_end(struct remote *remote, struct lock_request *request, enum fop op,
                    uint32_t generation, int ret)
{
    HOLD(&remote->mutex);
    LIST_REMOVE(request, link);
    bool has_left = ret == -EINTR || ret == -ETIMEDOUT;
    /* on a connection that lasts: that is left_lock.c's affair */
    bool is_late = has_left && lock_may_wait(op, request->args) && generation &&
                   generation == remote->generation;
    if (!remote->has_session || !(has_left || ret == -ENOTCONN) || is_late)
        return ret; /* a brick of others ends locks with their connection */
    remote_owner_settle_locked(remote, &request->owner, &request->gfid);
    return ret;
}

void remote_doubts_settle_locked(struct remote *remote, uint32_t generation)
{
    struct lock_doubt *doubt;
    assert(remote_is_locked(remote));
    while ((doubt = LIST_FIRST(&remote->doubts))) {
        if (generation)
            settle_locked(remote, &doubt->owner, &doubt->gfid, generation);
        LIST_REMOVE(doubt, link);
        remote->doubt_count--;
        free(doubt);
    }
    assert(remote->doubt_count == 0);
}

void remote_doubts_forget(struct remote *remote)
{
    HOLD(&remote->mutex);
    remote_doubts_settle_locked(remote, 0);
}

void remote_doubt_save(struct handover *state, struct lkowner *owner, gfid_t *gfid)
{
    handover_number(state, true);
    lock_owner_transfer(state, owner);
    handover_gfid(state, gfid);
}

void remote_doubts_save_locked(struct handover *state, struct remote *remote)
{
    struct lock_doubt *doubt;
    assert(remote_is_locked(remote));
    LIST_FOREACH(doubt, &remote->doubts, link)
        remote_doubt_save(state, &doubt->owner, &doubt->gfid);
}
