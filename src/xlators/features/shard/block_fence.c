/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick refuses a descriptor whose locks went to another client, but sees only the base file. So
 * the locks are verified there, and a change of another block is sent only shortly after that. Its
 * brick refuses it after another 3.5 s, and a silent client keeps its locks for 8 s.
 * The inode lock of an append or truncate is verified in the same way, and so is the absence of
 * GlusterFS writers. */
#include <errno.h>
#include <stdlib.h>

#include "core/guards.h"
#include "fop/cache_lease.h"
#include "fop/lock_keys.h"
#include "xlators/features/shard/shard.h"

#define RECHECK_NS (NS_PER_S / 2)
#define VALID_NS NS_PER_S            /* also shorter than a closed connection's locks last */
#define VALID_SLOW_NS (4 * NS_PER_S) /* after that has proved too short */

struct fence {                   /* the slot of an fd */
    _Atomic uint64_t checked_ns; /* when the latest successful check began */
};

/* An fcntl lock protects all of its process's descriptors, so the file remembers it. */
int shard_lk(struct xlator *xl, struct call *call, const struct lk_args *in, struct lk_reply *out)
{
    struct shard_op op = shard_op_of(xl, call);

    if (in->lock.type != RANGE_UNLOCK && !in->fd->is_dir) {
        int ret = shard_op_open(&op, in->fd->inode);
        if (ret < 0)
            return ret;
        op.file->was_locked = true;
    }
    if (in->lock.type == RANGE_UNLOCK) /* as QEMU does when it hands the image to another host */
        shard_cool_file(xl, in->fd->inode);
    if (call->cover) /* the file's lease does not cover its other blocks */
        call->cover->unchanged_since_ns = UINT64_MAX;
    return fop_lk(first_child(xl), call, in, out);
}

int shard_finodelk(struct xlator *xl, struct call *call, const struct finodelk_args *in,
                   struct finodelk_reply *out)
{
    if (call->cover) /* as in shard_lk */
        call->cover->unchanged_since_ns = UINT64_MAX;
    return fop_finodelk(first_child(xl), call, in, out);
}

void shard_release(struct xlator *xl, struct fd *fd, void *state)
{
    shard_cool_file(xl, fd->inode);
    free(state);
}

void shard_fence_begin(struct shard_op *op, struct fd *fd)
{
    /* After a mount's hand-over, only the inode knows. */
    const bool was_locked = fd && !fd->anonymous && (op->file->was_locked || fd->inode->was_locked);

    op->fenced = was_locked ? fd : NULL;
}

static struct fence *fence_of(struct xlator *xl, struct fd *fd)
{
    struct fence *fence = slot_get(&fd->slots, xl);
    struct fence *fresh = fence ? NULL : calloc(1, sizeof(*fresh));

    if (!fresh)
        return fence;
    fence = slot_add(&fd->slots, xl, fresh);
    if (fence != fresh)
        free(fresh);
    return fence;
}

bool shard_watch_release(struct xlator *xl, struct fd *fd)
{
    return fence_of(xl, fd) != NULL;
}

/* Gives the time of a recent check. */
static int fence_verify(struct shard_op *op, uint64_t *ret_checked_ns)
{
    struct fence *fence = fence_of(op->xl, op->fenced);
    uint64_t now_ns = env_now_ns();

    if (!fence)
        return -ENOMEM;
    *ret_checked_ns = fence->checked_ns;
    if (*ret_checked_ns && now_ns < *ret_checked_ns + RECHECK_NS)
        return 0;
    AUTO(dict) xdata = dict_new();
    if (!xdata || dict_set_int(xdata, CHECK_LOCKS_KEY, 1) < 0)
        return -ENOMEM;
    int ret = shard_call(op, FOP_FSTAT, &(struct fstat_args){ .fd = op->fenced, .xdata = xdata },
                         NULL);
    if (ret >= 0)
        fence->checked_ns = *ret_checked_ns = now_ns;
    return MIN(ret, 0);
}

int shard_fence_check(struct shard_op *op)
{
    uint64_t checked_ns;

    return op->fenced ? fence_verify(op, &checked_ns) : 0;
}

/* Under the inode lock, a fetch succeeds only on connections that have it. */
static int inode_lock_verify(struct shard_op *op)
{
    struct iatt stat;

    if (op->fetched_ns && env_now_ns() < op->fetched_ns + RECHECK_NS)
        return 0;
    return shard_stat_fetch(op, op->file->inode, &stat);
}

int shard_glusterfs_writers_hold(struct shard_op *op)
{
    const uint64_t now_ns = env_now_ns();

    if (op->caller->pid == PID_GSYNCD) /* a secondary takes no other client's writes */
        return 0;
    if (op->held_ns && now_ns < op->held_ns + RECHECK_NS)
        return 0;
    const int ret = shard_call(op, FOP_IPC, &(struct ipc_args){ .op = GLUSTERFS_WRITERS_HOLD },
                               NULL);
    if (ret >= 0)
        op->held_ns = now_ns;
    return ret == -EOPNOTSUPP ? -EBUSY : MIN(ret, 0);
}

/* Gives the time of the oldest check that the operation depends on. */
static int verify_all(struct shard_op *op, uint64_t *ret_checked_ns)
{
    uint64_t checked_ns = UINT64_MAX;
    int ret = op->fenced ? fence_verify(op, &checked_ns) : 0;

    assert(op->fenced || op->locked_ns);
    if (ret == 0 && op->locked_ns) {
        ret = inode_lock_verify(op);
        checked_ns = MIN(checked_ns, op->fetched_ns);
    }
    if (ret == 0 && op->held_ns) {
        ret = shard_glusterfs_writers_hold(op);
        checked_ns = MIN(checked_ns, op->held_ns);
    }
    *ret_checked_ns = checked_ns;
    return ret;
}

int shard_fence_stamp(struct shard_op *op, const struct dict *xdata, unsigned attempt,
                      struct dict **ret_xdata)
{
    uint64_t checked_ns;
    const int ret = verify_all(op, &checked_ns);

    if (ret < 0)
        return ret;
    AUTO(dict) stamped = dict_copy(xdata);
    uint64_t before_ns = checked_ns + (attempt < 2 ? VALID_NS : VALID_SLOW_NS);
    if (!stamped || dict_set_int(stamped, SEND_BEFORE_KEY, (int64_t)before_ns) < 0)
        return -ENOMEM;
    *ret_xdata = TAKE(stamped);
    return 0;
}

/* Repeats the checks while a write's payload waits for a full link. */
struct renewal {
    struct call_expiry expiry;
    const struct shard_op *op;
    pthread_mutex_t mutex;
    struct fcond changed;
    bool is_running, is_over;
};

/* false: the renewal has ended, and may be gone. */
static bool renewal_await(struct renewal *renewal, bool is_valid)
{
    HOLD(&renewal->mutex);
    if (is_valid && !renewal->is_over)
        (void)fcond_wait_until(&renewal->changed, &renewal->mutex, "next check of the locks",
                               env_now_ns() + RECHECK_NS / 4);
    renewal->is_running = is_valid && !renewal->is_over;
    fcond_wake_all(&renewal->changed);
    return renewal->is_running;
}

static void renewal_run(void *arg)
{
    struct renewal *renewal = arg;
    struct shard_op op = *renewal->op;
    uint64_t checked_ns;

    for (bool is_valid = true; renewal_await(renewal, is_valid);) {
        is_valid = verify_all(&op, &checked_ns) == 0;
        if (is_valid)
            renewal->expiry.before_ns = checked_ns + VALID_NS;
    }
}

static void renewal_start(struct call_expiry *expiry)
{
    struct renewal *renewal = container_of(expiry, struct renewal, expiry);

    HOLD(&renewal->mutex);
    if (!renewal->is_running)
        renewal->is_running = fiber_start("shard-fence", renewal_run, renewal) == 0;
}

static int send_renewing(struct shard_op *op, shard_send_fn *sender, enum fop fop, const void *args,
                         void *reply)
{
    struct renewal renewal = {
        .expiry.extend = renewal_start,
        .op = op,
        .mutex = PTHREAD_MUTEX_INITIALIZER,
    };

    fcond_init(&renewal.changed);
    op->expiry = &renewal.expiry;
    const int ret = sender(op, fop, args, reply);
    HOLD(&renewal.mutex);
    renewal.is_over = true;
    fcond_wake_all(&renewal.changed);
    while (renewal.is_running)
        fcond_wait(&renewal.changed, &renewal.mutex, "check of the locks");
    op->expiry = NULL;
    return ret;
}

int shard_fenced(struct shard_op *op, shard_send_fn *sender, enum fop fop, const void *args,
                 void *reply)
{
    union fop_args copy;

    if (!op->fenced && !op->locked_ns)
        return sender(op, fop, args, reply);
    memcpy(&copy, args, fop_info[fop].args_size);
    for (unsigned attempt = 0; attempt < 2 * SHARD_TRIES_MAX; attempt++) {
        AUTO(dict) xdata = NULL;
        int ret = shard_fence_stamp(op, *fop_args_xdata(fop, args), attempt, &xdata);
        *fop_args_xdata(fop, &copy) = xdata;
        if (ret == 0)
            ret = send_renewing(op, sender, fop, &copy, reply);
        if (ret != -ETIME)
            return ret;
        fop_reply_fini(fop, reply);
    }
    guards_count(GUARD_LOCK_CHECK_EXPIRED);
    return op->locked_ns ? -ETIME : -ENOTCONN;
}
