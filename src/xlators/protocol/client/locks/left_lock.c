/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Requests for a lock that may have to wait, and whose callers may stop waiting.
 *
 * An application's request that is interrupted is withdrawn before its caller returns: a later
 * grant could convert a lock that he holds, and let others in. Where that cannot be done, as on a
 * brick that is silent or GlusterFS's, the request stays in the brick's queue. If its
 * caller asks the same again (after a signal, or an edit of the graph) and a second request went
 * out, then the first one's grant, which nobody waits for, would be given back, and the caller's
 * lock with it: for the brick they are one. So who asks the same again goes on waiting for the
 * first. A grant that nobody waits for is given back, but for what its caller had there before, for
 * reading perhaps; when the connection ended before we heard of it, and the brick keeps our locks,
 * on the next one.
 *
 *   asked --- its caller leaves --> left <---> taken: he asks again, or leaves again
 *                                    | granted: unlock
 *                                    `-- its connection ends: owed --> unlock, on the next one */
#include "xlators/protocol/client/locks/left_lock.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "xlators/protocol/client/locks/locks.h"

enum { INODELK_SETLK = 1, INODELK_SETLKW = 2, ENTRYLK_LOCK = 0, ENTRYLK_UNLOCK = 1 };

#define WITHDRAW_NS NS_PER_S
#define WITHDRAW_AGAIN_NS (20 * NS_PER_MS)

struct lock_taker { /* who asked the same again, or withdraws; on its fiber's stack */
    struct remote *remote;
    struct late_lock *late; /* NULL: answered, or left again */
    struct fcond changed;
    void *reply;
    int result;
    bool is_answered, is_lost, has_left;
};

struct late_lock {
    LIST_ENTRY(late_lock) link; /* in remote->left_locks, or in remote->owed */
    unsigned refs;              /* its caller's, and its answer's; remote's mutex */
    struct remote *remote;
    enum fop op;
    uint32_t generation;
    struct remote_fd *rfd;      /* through which it was asked for; referenced; or NULL */
    struct writer asked;        /* by whom, and what */
    struct rpc_call *unlock;    /* encoded at once: what it needs may be gone later */
    struct lock_row lock;       /* the same of FOP_LK; its fd may be gone */
    struct lock_taker *taker;   /* remote's mutex, as what follows */
    bool is_left, is_over;
    bool is_undone;             /* something of its owner's was given back since it was asked for */
};

/* Whether the brick may delay its answer until somebody unlocks. */
bool lock_may_wait(enum fop op, const void *args)
{
    switch (op) {
    case FOP_LK:
        return ((const struct lk_args *)args)->cmd == LK_SETLKW ||
               ((const struct lk_args *)args)->cmd == LK_RESLKW;
    case FOP_INODELK:
        return ((const struct inodelk_args *)args)->cmd == INODELK_SETLKW;
    case FOP_FINODELK:
        return ((const struct finodelk_args *)args)->cmd == INODELK_SETLKW;
    case FOP_ENTRYLK:
        return ((const struct entrylk_args *)args)->cmd == ENTRYLK_LOCK;
    case FOP_FENTRYLK:
        return ((const struct fentrylk_args *)args)->cmd == ENTRYLK_LOCK;
    default:
        return false;
    }
}

/* What gives back the lock that args ask for. */
static void make_unlock(enum fop op, union fop_args *args)
{
    switch (op) {
    case FOP_LK:
        args->lk.cmd = LK_SETLK;
        args->lk.type = args->lk.lock.type = RANGE_UNLOCK;
        break;
    case FOP_INODELK:
        args->inodelk.cmd = INODELK_SETLK;
        args->inodelk.type = args->inodelk.lock.type = RANGE_UNLOCK;
        break;
    case FOP_FINODELK:
        args->finodelk.cmd = INODELK_SETLK;
        args->finodelk.type = args->finodelk.lock.type = RANGE_UNLOCK;
        break;
    case FOP_ENTRYLK:
        args->entrylk.cmd = ENTRYLK_UNLOCK;
        break;
    case FOP_FENTRYLK:
        args->fentrylk.cmd = ENTRYLK_UNLOCK;
        break;
    default:
        break;
    }
}

/* --- a request -------------------------------------------------------------------------------- */

static void late_unref_locked(struct late_lock *late, unsigned refs)
{
    assert(late->refs >= refs);
    late->refs -= refs;
    if (late->refs > 0)
        return;
    assert(!late->taker);
    if (late->rfd)
        remote_fd_unref_locked(late->rfd);
    rpc_call_free(late->unlock);
    writer_fini(&late->asked);
    free(late);
}

static void encode_asked(struct writer *w, enum fop op, const void *args, const int64_t numbers[2],
                         const struct call *call)
{
    writer_opaque(w, call->owner.data, call->owner.bytes);
    fop_encode_args(op, args, numbers, w);
}

static int encode_unlock(struct late_lock *late, const void *args, const int64_t numbers[2],
                         const struct rpc_cred *cred)
{
    union fop_args unlock;
    late->unlock = rpc_call_new(late->remote->rpc, FOP_PROGRAM, FOP_VERSION,
                                fop_info[late->op].procedure, cred);
    if (!late->unlock)
        return -ENOMEM;
    late->unlock->generation = late->generation;
    memcpy(&unlock, args, fop_info[late->op].args_size);
    make_unlock(late->op, &unlock);
    fop_encode_args(late->op, &unlock, numbers, rpc_call_writer(late->unlock));
    return 0;
}

/* With two references. */
static struct late_lock *late_new(struct remote *remote, const struct call *call,
                                  const struct rpc_cred *cred, enum fop op, const void *args,
                                  const int64_t numbers[2], uint32_t generation)
{
    struct fd *fd = fop_subject_fd(op, args);
    struct late_lock *late = calloc(1, sizeof(*late));
    if (!late)
        return NULL;
    *late = (struct late_lock){ .refs = 2, .remote = remote, .op = op, .generation = generation };
    late->rfd = fd ? remote_fd_ref(remote, fd) : NULL;
    if (op == FOP_LK)
        late->lock = lock_row_of(call, args);
    encode_asked(&late->asked, op, args, numbers, call);
    if (encode_unlock(late, args, numbers, cred) == 0 && writer_ok(&late->asked))
        return late;
    HOLD(&remote->mutex);
    late_unref_locked(late, 2);
    return NULL;
}

/* --- its answer, when its caller has left ----------------------------------------------------- */

/* Stands for the file where its gfid is to be written. */
static struct fd *late_fd(const struct late_lock *late)
{
    if (late->op != FOP_LK || !late->rfd)
        return NULL;
    AUTO(inode) inode = inode_get(late->remote->xl->graph->inodes, &late->rfd->gfid);
    return inode ? fd_anonymous(inode) : NULL;
}

static void give_back_locked(struct late_lock *late, struct fd *fd, uint32_t generation)
{
    if (late->op == FOP_LK && late->rfd)
        remote_lock_undo_locked(late->remote, &late->lock.owner, &late->rfd->gfid);
    late->lock.fd = fd;
    if (fd && remote_lock_restore_locked(late->remote, &late->lock, late->rfd, generation))
        return;
    late->unlock->generation = generation;
    if (rpc_call_send(TAKE(late->unlock)) < 0)
        log_debug(late->remote->xl, 0,
                  "cannot release a lock that was granted too late: it ends with the connection");
}

static bool hand_over_locked(struct late_lock *late, int result, bool is_lost, void *reply)
{
    struct lock_taker *taker = TAKE(late->taker);
    if (!taker)
        return false;
    const bool is_undone = result >= 0 && late->is_undone;
    taker->late = NULL;
    fcond_wake_all(&taker->changed);
    if (taker->has_left && (is_lost || is_undone)) /* he will not ask again */
        return false;
    if (is_undone) { /* perhaps with that: to be asked for again */
        fop_reply_fini(late->op, reply);
        result = -ENOTCONN;
        is_lost = true;
    }
    memcpy(taker->reply, reply, fop_info[late->op].reply_size);
    taker->result = result;
    taker->is_lost = is_lost;
    taker->is_answered = true;
    return true;
}

void left_locks_undo_locked(struct remote *remote, const struct lkowner *owner, const gfid_t *gfid)
{
    struct late_lock *late;
    LIST_FOREACH(late, &remote->left_locks, link)
        if (late->op == FOP_LK && late->rfd && gfid_equal(&late->rfd->gfid, gfid) &&
            lkowner_equal(&late->lock.owner, owner))
            late->is_undone = true;
}

/* Where the next connection serves already, its lock goes with the file, or with our session: its
 * caller may have got it there meanwhile. */
static bool is_owed_locked(const struct late_lock *late)
{
    uint32_t serving = late->remote->generation;
    return late->remote->has_session && (serving == 0 || serving == late->generation);
}

static void late_answer(struct rpc_call *lock, int ret)
{
    struct late_lock *late = lock->late_arg;
    struct remote *remote = late->remote;
    enum fop op = late->op;
    union fop_reply reply = { 0 };
    int result = -EIO;
    if (ret == 0)
        ret = fop_decode_reply(op, &lock->body, &lock->bulk, &reply, &result);
    result = ret < 0 ? ret : result;
    AUTO(fd) fd = result < 0 ? NULL : late_fd(late);

    HOLD(&remote->mutex);
    late->is_over = true;
    if (late->is_left)
        LIST_REMOVE(late, link);
    bool is_taken = hand_over_locked(late, result, ret == -ENOTCONN, &reply);
    if (!is_taken)
        fop_reply_fini(op, &reply);
    if (!is_taken && ret == -ENOTCONN && is_owed_locked(late)) {
        LIST_INSERT_HEAD(&remote->owed, late, link);
        return;
    }
    if (!is_taken && result >= 0)
        give_back_locked(late, fd, late->generation);
    late_unref_locked(late, 1);
}

/* Internal locks end with the connection. */
void left_locks_save_locked(struct handover *state, struct remote *remote)
{
    struct late_lock *const lists[] = { LIST_FIRST(&remote->left_locks),
                                        LIST_FIRST(&remote->owed) };
    assert(remote_is_locked(remote));
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        for (struct late_lock *late = lists[i]; late; late = LIST_NEXT(late, link))
            if (late->op == FOP_LK && late->rfd)
                remote_doubt_save(state, &late->lock.owner, &late->rfd->gfid);
}

static struct late_lock *owed_take(struct remote *remote)
{
    HOLD(&remote->mutex);
    struct late_lock *late = LIST_FIRST(&remote->owed);
    if (late)
        LIST_REMOVE(late, link);
    return late;
}

void remote_locks_give_back(struct remote *remote, uint32_t generation, bool is_kept)
{
    struct late_lock *late;
    assert(generation != 0 || !is_kept);
    while ((late = owed_take(remote))) {
        AUTO(fd) fd = is_kept ? late_fd(late) : NULL;
        HOLD(&remote->mutex);
        if (is_kept && (!late->rfd || late->rfd->generation == generation))
            give_back_locked(late, fd, generation); /* lost again: it goes with the session */
        late_unref_locked(late, 1);
    }
}

/* --- withdrawing ------------------------------------------------------------------------------ */

struct waiting {
    struct lock_taker taker;
    struct call *call;
    enum fop op;
    const void *args;
    const int64_t *numbers;
    struct visit *visit;
};

static bool can_withdraw(const struct waiting *waiting)
{
    return waiting->op == FOP_LK && waiting->taker.remote->has_session;
}

/* The brick ends one wait of that owner or pid for that range. */
static int interrupt_send(const struct waiting *waiting, uint64_t until_ns)
{
    const struct lk_args *lk = waiting->args;
    char name[sizeof(INTERRUPT_KEY) + 64];
    const struct fgetxattr_args in = { .fd = lk->fd, .name = name };
    struct call call = { .owner = waiting->call->owner, .pid = INT32_MAX, .deadline_ns = until_ns };
    struct fgetxattr_reply out = { 0 };
    enum fate fate;

    snprintf(name, sizeof(name), INTERRUPT_KEY "%u,%" PRIu64 "-%" PRIu64, lk->lock.whence,
             lk->lock.start, lk->lock.len);
    const int ret = remote_exchange(waiting->taker.remote, &call, FOP_FGETXATTR, &in,
                                    waiting->numbers, waiting->visit->generation, &out, &fate);
    fgetxattr_reply_fini(&out);
    return ret;
}

static bool is_over_by(struct lock_taker *taker, uint64_t until_ns)
{
    int ret = 0;
    HOLD(&taker->remote->mutex);
    while (taker->late && until_ns && ret == 0)
        ret = fcond_wait_until(&taker->changed, &taker->remote->mutex, "lock, withdrawn", until_ns);
    return !taker->late;
}

/* It is repeated because it can overtake the request on the brick. */
static void withdraw(struct waiting *waiting)
{
    struct remote *remote = waiting->taker.remote;
    const uint64_t until_ns = env_now_ns() + WITHDRAW_NS;
    uint64_t again_ns = 0;

    remote->withdrawals_begun++;
    while (!is_over_by(&waiting->taker, again_ns) && env_now_ns() < until_ns &&
           interrupt_send(waiting, until_ns) >= 0)
        again_ns = env_now_ns() + WITHDRAW_AGAIN_NS;
    remote->withdrawals_ended++;
}

/* A grant that comes before the withdrawal stands. */
static void taker_end(struct waiting *waiting, bool is_cancelled)
{
    struct lock_taker *taker = &waiting->taker;

    if (is_cancelled && can_withdraw(waiting))
        withdraw(waiting);
    HOLD(&taker->remote->mutex);
    if (taker->late)
        taker->late->taker = NULL;
    taker->late = NULL;
}

/* --- asking ----------------------------------------------------------------------------------- */

static void wake_caller(void *rpc_call)
{
    rpc_call_cancel(rpc_call);
}

static void late_leave(struct late_lock *late)
{
    HOLD(&late->remote->mutex);
    late->is_left = !late->is_over;
    if (late->is_left)
        LIST_INSERT_HEAD(&late->remote->left_locks, late, link);
}

/* Returns the result of running the call. */
static int run(struct waiting *waiting, const struct exchange *sent, bool *ret_is_answered)
{
    struct remote *remote = waiting->taker.remote;
    struct call_cancel *cancel = waiting->call->cancel;
    struct late_lock *late = late_new(remote, waiting->call, &sent->cred, waiting->op, sent->args,
                                      waiting->numbers, sent->rpc_call->generation);
    bool is_cancelled = false;

    if (!late)
        return -ENOMEM;
    sent->rpc_call->is_patient = true;
    sent->rpc_call->late = late_answer;
    sent->rpc_call->late_arg = late;
    if (can_withdraw(waiting)) { /* a late answer can come before this fiber runs again */
        late->taker = &waiting->taker;
        waiting->taker.late = late;
        waiting->taker.has_left = true;
    }
    int ret = call_cancel_arm(cancel, wake_caller, sent->rpc_call);
    if (ret == 0) {
        ret = rpc_call_run(sent->rpc_call);
        is_cancelled = call_cancel_disarm(cancel); /* ret says which came first */
    }
    const bool is_late = rpc_call_is_late(sent->rpc_call);
    if (is_late)
        late_leave(late);
    taker_end(waiting, is_late && is_cancelled);
    *ret_is_answered = ret == 0;
    HOLD(&remote->mutex);
    late_unref_locked(late, is_late ? 1 : 2); /* else nobody comes for its answer */
    return ret;
}

/* --- asking again ----------------------------------------------------------------------------- */

/* Makes him the taker of the same request, if he had left one. */
static bool take(struct waiting *waiting)
{
    struct remote *remote = waiting->taker.remote;
    struct late_lock *late = NULL;
    uint8_t room[512];
    struct writer asked = writer_into(room, sizeof(room));

    encode_asked(&asked, waiting->op, waiting->args, waiting->numbers, waiting->call);
    HOLD(&remote->mutex);
    if (writer_ok(&asked))
        LIST_FOREACH(late, &remote->left_locks, link)
            if (!late->taker && late->op == waiting->op &&
                late->generation == waiting->visit->generation && late->asked.used == asked.used &&
                memcmp(late->asked.data, asked.data, asked.used) == 0)
                break;
    writer_fini(&asked);
    if (late)
        late->taker = &waiting->taker;
    waiting->taker.late = late;
    return late != NULL;
}

static void leave_again(void *arg)
{
    struct lock_taker *taker = arg;
    HOLD(&taker->remote->mutex);
    taker->has_left = true;
    fcond_wake_all(&taker->changed);
}

/* Returns why it ends if there is no answer. */
static int taker_wait(struct lock_taker *taker, const struct call *call)
{
    int ret = 0;
    HOLD(&taker->remote->mutex);
    while (taker->late && !taker->has_left && ret == 0)
        if (call->deadline_ns)
            ret = fcond_wait_until(&taker->changed, &taker->remote->mutex, "lock, again",
                                   call->deadline_ns);
        else
            fcond_wait(&taker->changed, &taker->remote->mutex, "lock, again");
    return taker->has_left ? -EINTR : -ETIMEDOUT;
}

static int rejoin(struct waiting *waiting)
{
    struct call_cancel *cancel = waiting->call->cancel;

    if (call_cancel_arm(cancel, leave_again, &waiting->taker) < 0)
        leave_again(&waiting->taker);
    const int ret = taker_wait(&waiting->taker, waiting->call);
    taker_end(waiting, call_cancel_disarm(cancel));
    return ret;
}

/* --- either ----------------------------------------------------------------------------------- */

/* *ret_is_bricks: the result is the brick's own. */
static int wait_once(struct waiting waiting, enum fate *ret_fate, bool *ret_is_bricks)
{
    struct lock_taker *taker = &waiting.taker;
    struct exchange sent;
    int ret;

    *ret_fate = ANSWERED;
    *ret_is_bricks = false;
    fcond_init(&taker->changed);
    if (waiting.call->owner.bytes <= RPC_LK_OWNER_MAX && take(&waiting)) {
        ret = rejoin(&waiting);
    } else {
        ret = exchange_begin(taker->remote, waiting.call, waiting.op, waiting.args, waiting.numbers,
                             waiting.visit->generation, &sent);
        if (ret < 0)
            return ret;
        ret = exchange_end(taker->remote, waiting.call, waiting.op, &sent,
                           run(&waiting, &sent, ret_is_bricks), waiting.visit, taker->reply,
                           ret_fate);
    }
    if (!taker->is_answered)
        return ret;
    *ret_is_bricks = true;
    *ret_fate = taker->is_lost ? LOST : ANSWERED;
    return taker->result;
}

/* A withdrawal can hit another thread's wait for the same range, which then asks again. */
int left_lock_exchange(struct remote *remote, struct call *call, enum fop op, const void *args,
                       const int64_t numbers[2], struct visit *visit, void *reply,
                       enum fate *ret_fate)
{
    const struct waiting waiting = { .taker = { .remote = remote, .reply = reply }, .call = call,
                                     .op = op, .args = args, .numbers = numbers, .visit = visit };

    for (;;) {
        const unsigned ended = remote->withdrawals_ended;
        bool is_bricks;
        const int ret = wait_once(waiting, ret_fate, &is_bricks);
        if (ret != -EINTR || !is_bricks || remote->withdrawals_begun == ended)
            return ret;
        fop_reply_fini(op, reply);
    }
}
