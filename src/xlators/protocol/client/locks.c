/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The fcntl and flock locks that we hold at the brick, as it keeps them: one owner's ranges never
 * overlap, neighbours of one type are one. After the brick was started anew they are asked for
 * again; what one that is lost protected fails from then on, and its owner hears of it. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "xlators/protocol/client/handover.h"
#include "xlators/protocol/client/remote.h"

enum { RECLAIMS_AT_ONCE = 32, DOUBTS_MAX = 4096 };

static struct remote_locks *bucket_of(struct remote *remote, const gfid_t *gfid)
{
    return &remote->locks[gfid->bytes[15] % LOCK_BUCKETS];
}

const struct remote_locks *remote_locks_bucket(struct remote *remote, const gfid_t *gfid)
{
    return bucket_of(remote, gfid);
}

static bool is_flock(const struct lk_args *in)
{
    return dict_get(in->xdata, FLOCK_KEY) != NULL;
}

static bool is_owners(const struct remote_lock *lock, const gfid_t *gfid,
                      const struct lkowner *owner)
{
    return lkowner_equal(&lock->owner, owner) && gfid_equal(&lock->rfd->gfid, gfid);
}

static void lock_free_locked(struct remote_lock *lock)
{
    LIST_REMOVE(lock, link);
    remote_fd_unref_locked(lock->rfd);
    free(lock);
}

/* --- as the brick does it --------------------------------------------------------------------- */

/* Another lock like it on that range; without memory the file fails once the brick forgets it. */
static void lock_add_locked(struct remote *remote, const struct remote_lock *like, uint64_t start,
                            uint64_t end)
{
    struct remote_lock *lock = malloc(sizeof(*lock));
    if (!lock) {
        like->rfd->has_unknown_locks = true;
        return;
    }
    *lock = *like;
    lock->start = start;
    lock->end = end;
    lock->rfd->refs++;
    LIST_INSERT_HEAD(bucket_of(remote, &lock->rfd->gfid), lock, link);
}

static bool touches(const struct remote_lock *a, const struct remote_lock *b)
{
    return (a->end != UINT64_MAX && a->end + 1 == b->start) ||
           (b->end != UINT64_MAX && b->end + 1 == a->start);
}

/* Makes room for want in its owner's locks; want grows by neighbours of its type, which were taken
 * through the same open file: each lasts as long as that. */
static void make_room_locked(struct remote *remote, struct remote_lock *want, const gfid_t *gfid)
{
    struct remote_lock *lock = LIST_FIRST(bucket_of(remote, gfid)), *next;
    for (; lock; lock = next) {
        next = LIST_NEXT(lock, link);
        if (!is_owners(lock, gfid, &want->owner) || lock->is_flock != want->is_flock)
            continue;
        bool overlaps = lock->start <= want->end && want->start <= lock->end;
        if (lock->type == want->type && lock->rfd == want->rfd &&
            lock->is_mandatory == want->is_mandatory && (overlaps || touches(lock, want))) {
            want->start = MIN(want->start, lock->start);
            want->end = MAX(want->end, lock->end);
        } else if (!overlaps) {
            continue;
        } else {
            if (lock->start < want->start)
                lock_add_locked(remote, lock, lock->start, want->start - 1);
            if (lock->end > want->end)
                lock_add_locked(remote, lock, want->end + 1, lock->end);
        }
        lock_free_locked(lock);
    }
}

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

struct remote_lock remote_lock_wanted(const struct call *call, const struct lk_args *in,
                                      uint32_t era)
{
    const struct lock *lock = &in->lock;
    return (struct remote_lock){
        .owner = call->owner, .type = lock->type, .pid = lock->pid, .is_flock = is_flock(in),
        .start = lock->start, .end = lock->len ? lock->start + lock->len - 1 : UINT64_MAX,
        .is_mandatory = dict_get(in->xdata, MANDATORY_KEY) != NULL, .era = era,
    };
}

bool remote_lock_granted(struct remote *remote, const struct call *call, const struct lk_args *in,
                         uint32_t era)
{
    struct remote_lock want = remote_lock_wanted(call, in, era);
    want.rfd = slot_get(&in->fd->slots, remote->xl);
    HOLD(&remote->mutex);
    if (era != remote->era || was_undone_locked(remote, in))
        return false;
    if (!want.rfd)
        return true; /* an anonymous one: its end is the caller's */
    in->fd->inode->was_locked = true;
    make_room_locked(remote, &want, &want.rfd->gfid);
    lock_add_locked(remote, &want, want.start, want.end);
    return true;
}

void remote_lock_set_locked(struct remote *remote, const struct call *call,
                            const struct lk_args *in, struct remote_fd *rfd)
{
    struct remote_lock want = remote_lock_wanted(call, in, remote->era);
    want.rfd = rfd;
    make_room_locked(remote, &want, &rfd->gfid);
    if (want.type != RANGE_UNLOCK)
        lock_add_locked(remote, &want, want.start, want.end);
}

void remote_lock_dropped(struct remote *remote, const struct call *call, const struct lk_args *in)
{
    struct remote_lock want = remote_lock_wanted(call, in, 0);
    HOLD(&remote->mutex);
    make_room_locked(remote, &want, fd_gfid(in->fd));
}

bool remote_locks_flushed(struct remote *remote, const struct call *call, const struct fd *fd)
{
    bool had_some = false;
    HOLD(&remote->mutex);
    struct remote_lock *lock = LIST_FIRST(bucket_of(remote, fd_gfid(fd))), *next;
    for (; lock; lock = next) {
        next = LIST_NEXT(lock, link);
        if (!is_owners(lock, fd_gfid(fd), &call->owner))
            continue;
        lock_free_locked(lock);
        had_some = true;
    }
    return had_some;
}

bool remote_locks_use_locked(struct remote *remote, const struct remote_fd *rfd)
{
    const struct remote_lock *lock;
    LIST_FOREACH(lock, bucket_of(remote, &rfd->gfid), link)
        if (lock->rfd == rfd)
            return true;
    return false;
}

void remote_locks_released_locked(struct remote *remote, const struct remote_fd *rfd)
{
    struct remote_lock *lock = LIST_FIRST(bucket_of(remote, &rfd->gfid)), *next;
    for (; lock; lock = next) {
        next = LIST_NEXT(lock, link);
        if (lock->rfd == rfd)
            lock_free_locked(lock);
    }
    wide_locks_released_locked(remote, rfd);
}

bool remote_fd_has_locks_locked(struct remote *remote, const struct remote_fd *rfd)
{
    const struct remote_lock *lock;
    LIST_FOREACH(lock, bucket_of(remote, &rfd->gfid), link)
        if (lock->rfd == rfd || (!lock->is_flock && gfid_equal(&lock->rfd->gfid, &rfd->gfid)))
            return true;
    return false;
}

unsigned remote_locks_count(struct remote *remote)
{
    const struct remote_lock *lock;
    unsigned count = 0;
    HOLD(&remote->mutex);
    for (unsigned i = 0; i < LOCK_BUCKETS; i++)
        LIST_FOREACH(lock, &remote->locks[i], link)
            count++;
    return count;
}

/* --- asking again ----------------------------------------------------------------------------- */

struct reclaim {
    struct remote *remote;
    struct remote_lock lock;    /* a copy, with a reference to its file */
    uint32_t generation;
    bool is_safe;
};

static int lock_xdata(const struct remote_lock *lock, bool reclaims, struct dict **ret_xdata)
{
    AUTO(dict) xdata = dict_new();
    int ret = xdata ? 0 : -ENOMEM;
    if (ret == 0 && reclaims)
        ret = dict_set_int(xdata, RECLAIM_KEY, 1);
    if (ret == 0 && lock->is_flock)
        ret = dict_set_int(xdata, FLOCK_KEY, 1);
    if (ret == 0 && lock->is_mandatory)
        ret = dict_set_uint(xdata, MANDATORY_KEY, 1);
    if (ret == 0)
        *ret_xdata = TAKE(xdata);
    return ret;
}

static struct lk_args lock_args(const struct remote_lock *lock, struct fd *fd, struct dict *xdata)
{
    return (struct lk_args){
        .fd = fd, .cmd = LK_SETLK, .type = lock->type, .xdata = xdata,
        .lock = { .type = lock->type, .start = lock->start, .pid = lock->pid,
                  .len = lock->end == UINT64_MAX ? 0 : lock->end - lock->start + 1,
                  .owner = lock->owner },
    };
}

/* On the file's number: who has none has no lock through it. */
static int reclaim_one(struct reclaim *reclaim, int64_t number)
{
    const struct remote_lock *lock = &reclaim->lock;
    struct remote *remote = reclaim->remote;
    AUTO(inode) inode = inode_get(remote->xl->graph->inodes, &lock->rfd->gfid);
    AUTO(fd) fd = inode ? fd_anonymous(inode) : NULL;
    AUTO(dict) xdata = NULL;
    int ret = fd ? lock_xdata(lock, reclaim->is_safe, &xdata) : -ENOMEM;
    if (ret < 0)
        return ret;
    const int64_t numbers[2] = { number, FD_NONE };
    struct call call = { .owner = lock->owner, .pid = (int32_t)lock->pid };
    const struct lk_args in = lock_args(lock, fd, xdata);
    struct lk_reply out = { 0 };
    ret = remote_insist(remote, &call, FOP_LK, &in, numbers, reclaim->generation, &out);
    lk_reply_fini(&out);
    return ret;
}

static void reclaim_leg(void *arg)
{
    struct reclaim *reclaim = arg;
    struct remote *remote = reclaim->remote;
    struct remote_fd *rfd = reclaim->lock.rfd;
    hold_begin(&remote->mutex);
    int64_t number = rfd->generation == reclaim->generation ? rfd->number : FD_NONE;
    pthread_mutex_t *mutex = &remote->mutex;
    hold_end(&mutex);
    int ret = -ENOLCK; /* strict: whoever had it meanwhile may have changed the file */
    if (reclaim->is_safe || !remote->strict_locks)
        ret = number == FD_NONE ? -EBADF : reclaim_one(reclaim, number);
    if (ret < 0 && ret != -ENOTCONN)
        remote_lock_lost(remote, &reclaim->lock, ret);
    HOLD(&remote->mutex);
    remote_fd_unref_locked(rfd);
    free(reclaim);
}

/* The next lock that the brick has forgotten, now counted as asked for. false: there is none. */
static bool next_forgotten(struct remote *remote, uint32_t era, unsigned *bucket,
                           struct remote_lock *ret_lock)
{
    struct remote_lock *lock;
    HOLD(&remote->mutex);
    for (; *bucket < LOCK_BUCKETS; ++*bucket)
        LIST_FOREACH(lock, &remote->locks[*bucket], link) {
            if (lock->era == era)
                continue;
            lock->era = era;
            lock->rfd->refs++;
            *ret_lock = *lock;
            return true;
        }
    return false;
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
    remote_lock_lost(like->remote, &like->lock, -ENOMEM);
    HOLD(&like->remote->mutex);
    remote_fd_unref_locked(like->lock.rfd);
}

int remote_locks_reclaim(struct remote *remote, const struct visit *visit, bool is_safe)
{
    struct reclaim next = { .remote = remote, .generation = visit->generation, .is_safe = is_safe };
    struct fgroup group;
    unsigned bucket = 0;
    fgroup_init(&group, RECLAIMS_AT_ONCE);
    while (next_forgotten(remote, visit->era, &bucket, &next.lock))
        reclaim_start(&group, &next);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    return rpc_client_generation(remote->rpc) == visit->generation ? 0 : -ENOTCONN;
}

/* --- granted, but nobody waited for it -------------------------------------------------------- */

/* The owner's first lock that ends at `start` or later, and begins within the range of `like`. */
static const struct remote_lock *next_own_locked(struct remote *remote,
                                                 const struct remote_lock *like, uint64_t start)
{
    const gfid_t *gfid = &like->rfd->gfid;
    const struct remote_lock *lock, *next = NULL;
    LIST_FOREACH(lock, bucket_of(remote, gfid), link)
        if (is_owners(lock, gfid, &like->owner) && lock->is_flock == like->is_flock &&
            lock->end >= start && lock->start <= like->end && (!next || lock->start < next->start))
            next = lock;
    return next;
}

/* Without memory the brick has more than it should, until the file is closed. */
static void send_piece_locked(struct remote *remote, const struct remote_lock *piece, struct fd *fd,
                              uint32_t generation)
{
    const int64_t numbers[2] = { piece->rfd->number, FD_NONE };
    struct rpc_cred cred = { .flavor = RPC_AUTH_V3, .pid = (int32_t)piece->pid,
                             .lk_owner_bytes = piece->owner.bytes };
    AUTO(dict) xdata = NULL;
    if (piece->rfd->generation != generation || lock_xdata(piece, false, &xdata) < 0)
        return;
    memcpy(cred.lk_owner, piece->owner.data, MIN(piece->owner.bytes, (uint32_t)RPC_LK_OWNER_MAX));
    struct rpc_call *call = rpc_call_new(remote->rpc, FOP_PROGRAM, FOP_VERSION,
                                         fop_info[FOP_LK].procedure, &cred);
    if (!call)
        return;
    const struct lk_args in = lock_args(piece, fd, xdata);
    call->generation = generation;
    fop_encode_args(FOP_LK, &in, numbers, rpc_call_writer(call));
    (void)!rpc_call_send(call); /* not sent: its connection has ended */
}

static void restore_locked(struct remote *remote, const struct remote_lock *late, struct fd *fd,
                           uint32_t generation)
{
    struct remote_lock piece = *late;
    for (bool is_last = false; !is_last; piece.start = piece.end + 1) {
        const struct remote_lock *own = next_own_locked(remote, late, piece.start);
        bool is_own = own && own->start <= piece.start;
        piece.end = is_own ? MIN(own->end, late->end) : own ? own->start - 1 : late->end;
        piece.type = is_own ? own->type : RANGE_UNLOCK;
        piece.pid = is_own ? own->pid : late->pid;
        piece.is_mandatory = is_own ? own->is_mandatory : late->is_mandatory;
        piece.rfd = is_own ? own->rfd : late->rfd;
        is_last = piece.end == late->end;
        send_piece_locked(remote, &piece, fd, generation);
    }
}

bool remote_lock_restore_locked(struct remote *remote, const struct remote_lock *late,
                                struct fd *fd, uint32_t generation)
{
    if (!next_own_locked(remote, late, late->start))
        return false;
    restore_locked(remote, late, fd, generation);
    return true;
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
    struct inode inode = { .gfid = *gfid }; /* for its gfid only, as the fd */
    struct fd fd = { .inode = &inode };
    struct remote_lock all = { .owner = *owner, .end = UINT64_MAX };
    LIST_FOREACH(all.rfd, &remote->fds, link)
        if (all.rfd->generation == generation && gfid_equal(&all.rfd->gfid, gfid))
            break;
    if (!all.rfd)
        return;
    remote_lock_undo_locked(remote, owner, gfid);
    restore_locked(remote, &all, &fd, generation);
    all.is_flock = true;
    restore_locked(remote, &all, &fd, generation);
}

/* Without memory, or with too many: until the file is closed. */
void remote_doubt_add_locked(struct remote *remote, const struct lkowner *owner, const gfid_t *gfid)
{
    struct lock_doubt *doubt;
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
    while ((doubt = LIST_FIRST(&remote->doubts))) {
        if (generation)
            settle_locked(remote, &doubt->owner, &doubt->gfid, generation);
        LIST_REMOVE(doubt, link);
        remote->doubt_count--;
        free(doubt);
    }
}

void remote_doubts_forget(struct remote *remote)
{
    HOLD(&remote->mutex);
    remote_doubts_settle_locked(remote, 0);
}

void remote_doubts_save_locked(struct handover *state, struct remote *remote)
{
    struct lock_doubt *doubt;
    LIST_FOREACH(doubt, &remote->doubts, link)
        remote_doubt_save(state, &doubt->owner, &doubt->gfid);
}
