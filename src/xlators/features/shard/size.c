/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Stores a file's size, sector count and mtime on its base file.
 *
 * The size is stored before a write returns, and the brick decides it: it keeps the largest end of
 * any write. The sector count and the mtime follow within a second, or at close or fsync. */
#include <errno.h>

#include "fop/cluster_keys.h"
#include "xlators/features/shard/shard.h"

enum {
    XATTROP_ADD64 = 1,
    XATTROP_AND = 3,
    XATTROP_SET = 4
};

/* Sends *layout; it returns holding the brick's reply. */
static int size_xattrop(struct shard_op *op, uint32_t type, struct shard_layout *layout)
{
    AUTO(dict) dict = dict_new();
    AUTO(dict) xdata = type == XATTROP_ADD64 ? NULL : dict_new();
    const struct xattrop_args in = {
        .inode = op->file->inode, .op = type, .dict = dict, .xdata = xdata
    };
    struct xattrop_reply out = { 0 };
    int ret = shard_size_write(dict, layout);

    /* While a truncate is cutting, the size says where. A larger one would keep old data. */
    if (ret == 0 && type == XATTROP_RAISE_AND_ADD)
        ret = xdata ? dict_set_int(xdata, RAISE_GUARD_KEY, 1) : -ENOMEM;
    if (ret == 0 && type == XATTROP_SET)
        ret = xdata ? dict_set_int(xdata, SHARD_REPEATS_KEY, 1) : -ENOMEM;
    if (ret == 0)
        ret = type == XATTROP_SET ? shard_fenced(op, shard_call, FOP_XATTROP, &in, &out)
                                  : shard_call(op, FOP_XATTROP, &in, &out);
    if (ret >= 0)
        ret = shard_size_read(out.dict, layout);
    xattrop_reply_fini(&out);
    return ret;
}

int shard_sectors_add(struct shard_op *op, int64_t sectors)
{
    return size_xattrop(op, XATTROP_ADD64, &(struct shard_layout){ .sectors = (uint64_t)sectors });
}

/* GlusterFS's bricks can only add, so the size is read and changed under the inode lock. */
static int raise_by_adding(struct shard_op *op, struct shard_layout *layout, bool is_locked)
{
    struct shard_layout now = { 0 };
    int ret = is_locked ? 0 : shard_lock(op);

    if (ret < 0)
        return ret;
    ret = size_xattrop(op, XATTROP_ADD64, &now);
    if (ret == 0 && now.is_cutting)
        ret = MUST_FINISH_CUT;
    layout->size -= MIN(layout->size, now.size);
    if (ret == 0)
        ret = size_xattrop(op, XATTROP_ADD64, layout);
    if (!is_locked)
        shard_unlock(op);
    return ret;
}

static int raise_once(struct shard_op *op, struct shard_layout *layout, bool is_locked)
{
    int ret = op->shard->lacks_raise ? -EINVAL : size_xattrop(op, XATTROP_RAISE_AND_ADD, layout);

    if (ret != -EINVAL)
        return ret;
    op->shard->lacks_raise = true;
    return raise_by_adding(op, layout, is_locked);
}

static void sectors_move_locked(struct shard_file *file, int64_t sectors)
{
    file->stat.blocks = (uint64_t)MAX((int64_t)file->stat.blocks + sectors, 0);
    file->sectors_added -= sectors;
}

/* What is prepaid for changes in progress stays. */
static uint64_t sectors_take(struct shard_op *op, bool may_lower)
{
    struct shard_file *file = op->file;

    HOLD(&op->shard->mutex);
    int64_t sectors = MIN(file->sectors_added + file->sectors_due, MAX(file->sectors_added, 0));
    if (sectors < 0 && !may_lower)
        return 0;
    sectors_move_locked(file, sectors);
    return (uint64_t)sectors;
}

/* Returns how many sectors are not prepaid. */
static int64_t due_add(struct shard_op *op, int64_t sectors)
{
    HOLD(&op->shard->mutex);
    op->file->sectors_due += sectors;
    return op->file->sectors_added + op->file->sectors_due;
}

int shard_prepay(struct shard_op *op, uint64_t sectors, uint64_t ahead)
{
    if (due_add(op, (int64_t)sectors) <= 0)
        return 0;
    FLOCK(&op->file->storing);
    const int64_t unpaid = due_add(op, 0);
    if (unpaid <= 0)
        return 0;
    const int64_t amount = unpaid + (int64_t)ahead;
    int ret = shard_sectors_add(op, amount);
    if (ret == -ENOTCONN) /* it may have arrived, but paying twice is safe */
        ret = shard_sectors_add(op, amount);
    HOLD(&op->shard->mutex);
    if (ret == 0)
        sectors_move_locked(op->file, amount);
    return ret;
}

static int raise_send(struct shard_op *op, uint64_t size, bool is_locked)
{
    struct shard_layout layout = { .size = size, .sectors = sectors_take(op, false) };
    int ret = raise_once(op, &layout, is_locked);

    if (ret == -ENOTCONN) { /* it may have arrived: repeat only the part that is idempotent */
        layout = (struct shard_layout){ .size = size };
        ret = raise_once(op, &layout, is_locked);
        ret = ret == -FOP_OUTDATED ? -ENOTCONN : ret; /* an append must not be repeated */
    }
    if (ret < 0 || layout.is_cutting)
        return ret < 0 ? ret : MUST_FINISH_CUT;
    op->file->seen_reach = op->file->raised_reach = layout.reach;
    op->file->size_is_dirty = true;
    op->file->synced_size = 0;
    HOLD(&op->shard->mutex);
    op->file->stat.size = MAX(op->file->stat.size, layout.size);
    op->file->raised_at = ++op->shard->clock;
    return 0;
}

/* Adds a size to the next raise. Returns how many have been added so far. */
static uint64_t raise_begin(struct shard_op *op, uint64_t size)
{
    struct shard_file *file = op->file;

    HOLD(&op->shard->mutex);
    bool is_first = file->raises_begun == file->raises_ended;
    file->size_wanted = is_first ? size : MAX(file->size_wanted, size);
    return ++file->raises_begun;
}

static uint64_t raise_collect(struct shard_op *op, uint64_t *ret_size)
{
    HOLD(&op->shard->mutex);
    *ret_size = op->file->size_wanted;
    return op->file->raises_begun;
}

/* Writes that end while a raise is in flight share the next one. */
int shard_size_raise(struct shard_op *op, uint64_t size, bool is_locked)
{
    struct shard_file *file = op->file;
    uint64_t ticket = raise_begin(op, size);
    int ret = 0;

    FLOCK(&file->raising);
    if (file->raises_served < ticket) {
        ticket = raise_collect(op, &size);
        ret = raise_send(op, size, is_locked);
        if (ret == 0)
            file->raises_served = ticket;
    }
    op->layout.reach = file->raised_reach;
    HOLD(&op->shard->mutex);
    file->raises_ended++;
    return ret;
}

int shard_size_set(struct shard_op *op, const struct shard_layout *layout)
{
    struct shard_layout sent = *layout;
    int ret = size_xattrop(op, XATTROP_SET, &sent);

    assert(op->locked_ns);
    if (ret < 0)
        return ret == -ENOTCONN ? -ETIME : ret; /* the lock has ended with the connection */
    op->file->size_is_dirty = true;
    op->file->synced_size = 0;
    HOLD(&op->shard->mutex);
    op->file->stat.size = layout->size;
    op->file->stat.blocks = layout->sectors;
    op->file->sectors_added = 0;
    op->file->reliance.end = MIN(op->file->reliance.end, layout->size);
    return 0;
}

/* Concurrent calls add up to more than is needed, which is harmless. */
int shard_reach_raise(struct shard_op *op, uint64_t reach, bool clears)
{
    struct iatt stat;
    int ret = shard_stat_fetch(op, op->file->inode, &stat);

    assert(op->locked_ns || !clears);
    reach = MAX(shard_reach_to(&op->layout, reach), op->layout.reach);
    struct shard_layout delta = {
        .reach = reach - op->layout.reach + clears,
        .is_cutting = clears,
        .is_clearing = clears,
    };
    return ret < 0 || !delta.reach ? ret : size_xattrop(op, XATTROP_ADD64, &delta);
}

/* It leaves the size alone, because GlusterFS writers raise that even during a cut. */
int shard_clearing_cancel(struct shard_op *op)
{
    AUTO(dict) mask = dict_new();
    const struct xattrop_args in = { .inode = op->file->inode, .op = XATTROP_AND, .dict = mask };
    struct xattrop_reply out = { 0 };

    assert(op->locked_ns && !op->held_ns);
    const int ret = shard_clearing_mask_write(mask)
                        ?: shard_fenced(op, shard_call, FOP_XATTROP, &in, &out);
    xattrop_reply_fini(&out);
    return ret == -ENOTCONN ? -ETIME : MIN(ret, 0);
}

/* Returns whether the file joined the queue. */
static bool queue_join_locked(struct shard_op *op)
{
    struct shard_file *file = op->file;

    if (file->is_queued || (!file->mtime.sec && !file->sectors_added))
        return false;
    file->is_queued = true;
    inode_ref(file->inode);
    TAILQ_INSERT_TAIL(&op->shard->queue, file, in_queue);
    return true;
}

void shard_prepay_end(struct shard_op *op, uint64_t sectors)
{
    {
        HOLD(&op->shard->mutex);
        op->file->sectors_due -= (int64_t)sectors;
        if (!queue_join_locked(op))
            return;
    }
    shard_worker_wake(&op->shard->storer);
}

static bool change_record(struct shard_op *op, uint64_t index, const struct iatt *pre,
                          const struct iatt *post)
{
    struct shard_file *file = op->file;

    HOLD(&op->shard->mutex);
    file->writer = op->caller->uid;
    file->sectors_added += (int64_t)(post->blocks - pre->blocks);
    if (index == 0 && S_ISREG(post->mode))
        file->stat.mode = post->mode;
    if (index > 0 || file->mtime.sec) {
        struct timespec now = env_wallclock();
        file->mtime = (struct iatt_time){ now.tv_sec, (uint32_t)now.tv_nsec };
    } else {
        file->stat.mtime = post->mtime;
        file->stat.ctime = post->ctime;
    }
    return queue_join_locked(op);
}

void shard_note_begin(struct shard_op *op)
{
    struct timespec now = env_wallclock();

    op->file->own_change_ns = (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

void shard_note_change(struct shard_op *op, uint64_t index, const struct iatt *pre,
                       const struct iatt *post)
{
    if (change_record(op, index, pre, post))
        shard_worker_wake(&op->shard->storer);
}

/* Where root is squashed, the mtime is stored by the user who changed the file. */
static struct iatt_time mtime_pending(const struct shard_op *op, struct call *ret_writer)
{
    HOLD(&op->shard->mutex);
    *ret_writer = (struct call){ .uid = op->file->writer, .gid = op->file->stat.gid };
    return op->file->mtime;
}

static int mtime_store(const struct shard_op *op)
{
    struct shard_file *file = op->file;
    struct call writer;
    const struct iatt_time mtime = mtime_pending(op, &writer);
    struct shard_op stamped = *op;
    struct setattr_reply out = { 0 };

    if (!mtime.sec)
        return 0;
    AUTO(dict) xdata = dict_new();
    if (!xdata || dict_set_int(xdata, WRITTEN_AT_KEY, 1) < 0)
        return -ENOMEM;
    const struct setattr_args in = {
        .inode = file->inode, .stat.mtime = mtime, .valid = VALID_MTIME, .xdata = xdata
    };
    stamped.caller = &writer;
    stamped.root.times = 0;
    stamped.root.ctime_sec = (uint64_t)mtime.sec;
    stamped.root.ctime_nsec = mtime.nsec;
    int ret = shard_call(&stamped, FOP_SETATTR, &in, &out);
    const bool is_superseded = ret >= 0 && iatt_time_compare(out.poststat.mtime, mtime) > 0;
    const struct iatt_time stored = is_superseded ? out.poststat.mtime : mtime;
    setattr_reply_fini(&out);
    HOLD(&op->shard->mutex);
    file->stat.mtime = file->stat.ctime = stored;
    if (ret != -ENOTCONN && ret != -FOP_OUTDATED && file->mtime.sec == mtime.sec &&
        file->mtime.nsec == mtime.nsec)
        file->mtime = (struct iatt_time){ 0 };
    return ret;
}

/* Neither value is needed to read the data back, so a failure is only logged. */
void shard_store_attributes(struct shard_op *op)
{
    char gfid[UUID_TEXT_SIZE];

    FLOCK(&op->file->storing);
    struct shard_layout delta = { .sectors = sectors_take(op, true) };
    int counted = delta.sectors ? size_xattrop(op, XATTROP_ADD64, &delta) : 0;
    int ret = mtime_store(op);
    if (ret >= 0)
        ret = counted;
    if (ret < 0 && !shard_is_gone(ret))
        log_warn(op->xl, ret, "cannot store the mtime and disk usage of gfid %s",
                 gfid_format(&op->file->inode->gfid, gfid));
}

static unsigned queue_length(struct shard *shard)
{
    const struct shard_file *file;
    unsigned count = 0;

    HOLD(&shard->mutex);
    TAILQ_FOREACH(file, &shard->queue, in_queue)
    count++;
    return count;
}

static struct shard_file *queue_take(struct shard *shard)
{
    HOLD(&shard->mutex);
    struct shard_file *file = TAILQ_FIRST(&shard->queue);
    assert(file);
    TAILQ_REMOVE(&shard->queue, file, in_queue);
    file->is_queued = false;
    return file;
}

/* A busy file joins the queue again at once; it waits for the next run. */
bool shard_store_queued(struct shard_op *op)
{
    for (unsigned left = queue_length(op->shard); left > 0 && shard_checkpoint(op) == 0; left--) {
        op->file = queue_take(op->shard);
        shard_store_attributes(op);
        inode_unref(op->file->inode);
    }
    return false;
}
