/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* FSYNC reaches every block that this client has changed, and the base file with its size. If
 * another client may have changed the file since, it reaches all blocks that may be unsynced. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "xlators/features/shard/shard.h"

enum {
    SYNCS_PARALLEL = 32,
    STREAK_MIN = 4,     /* of commits, after which a write carries its sync */
    SURVEY_MIN = 64,    /* fewer blocks are not worth a sync of the file systems */
    PROBES_MAX = 16384, /* for a longer file, which may be mostly holes, /.shard is listed */
};

struct block_sync {
    uint64_t index, boots;
    struct fsync_args args;
};

uint64_t shard_boots(const struct xlator *xl)
{
    const struct graph *graph = xl->graph;
    uint64_t digest = 0;

    for (uint32_t i = 0; i < graph->count; i++)
        if (graph->xlators[i]->child_count == 0)
            digest += xlator_link(graph->xlators[i]).boot;
    return digest;
}

/* A power cut can take a new block away as a whole, and then no fsync of it reports the loss. */
void shard_note_gone(struct shard_op *op, uint64_t boots)
{
    if (boots != shard_boots(op->xl))
        inode_note_loss(op->file->inode, -EIO);
}

/* A block reports its loss only once, and the data may be that of any descriptor of the file. */
static int note_if_lost(struct shard_op *op, int ret)
{
    if (ret == -EIO)
        inode_note_loss(op->file->inode, ret);
    return ret;
}

uint64_t shard_commit_begin(struct shard_op *op, const struct shard_request *request)
{
    const struct writev_args *write = request->args;
    struct shard_commits *commits = &op->file->commits;
    const bool may_carry = op->warms && request->fop == FOP_WRITEV && !(write->flags & O_DSYNC);

    HOLD(&op->shard->mutex);
    const bool is_lone = commits->running++ == 0 && commits->begun == commits->flushed;
    commits->begun++;
    return may_carry && is_lone && commits->streak >= STREAK_MIN ? commits->begun : 0;
}

void shard_commit_end(struct shard_op *op, uint64_t synced_ticket, uint64_t index)
{
    struct shard_commits *commits = &op->file->commits;

    HOLD(&op->shard->mutex);
    assert(commits->running > 0);
    commits->running--;
    if (!synced_ticket)
        return;
    commits->carrier = synced_ticket;
    commits->synced_index = index;
}

/* needs_more: than the sync of one write, so the flush waits for a disk anyway. Returns the ticket
 * of a write to the base file that has carried its sync, or 0. */
static uint64_t commit_count(struct shard_op *op, bool needs_more)
{
    struct shard_commits *commits = &op->file->commits;

    HOLD(&op->shard->mutex);
    if (needs_more || commits->begun - commits->flushed > 1)
        commits->streak = 0;
    else if (commits->begun > commits->flushed && commits->streak < STREAK_MIN)
        commits->streak++;
    commits->flushed = commits->begun;
    return !needs_more && commits->synced_index == 0 ? commits->carrier : 0;
}

static bool is_latest_change(const struct shard_op *op, uint64_t ticket)
{
    HOLD(&op->shard->mutex);
    return ticket && ticket == op->file->commits.begun;
}

static void carrier_forget(struct shard_op *op)
{
    HOLD(&op->shard->mutex);
    op->file->commits.carrier = 0;
}

/* Replicate then sends no request, but still reports what has been lost earlier. */
static struct dict *sync_xdata_locked(const struct shard_op *op, const struct shard_block *block)
{
    const struct shard_commits *commits = &op->file->commits;
    const bool is_synced = commits->carrier && commits->carrier == commits->begun &&
                           commits->synced_index == block->index;

    return is_synced ? op->shard->synced_notice : NULL;
}

/* Marks the dirty blocks clean and returns them with references. NULL: no memory. */
static struct block_sync *dirty_take(struct shard_op *op, unsigned *ret_count)
{
    struct shard_block *block;
    unsigned count = 0;

    HOLD(&op->shard->mutex);
    TAILQ_FOREACH(block, &op->file->dirty, in_dirty)
    count++;
    struct block_sync *syncs = calloc(count + 1, sizeof(*syncs)), *next = syncs;
    if (!syncs)
        return NULL;
    TAILQ_FOREACH(block, &op->file->dirty, in_dirty)
    {
        block->is_dirty = false;
        *next++ = (struct block_sync){
            block->index,
            block->boots,
            { .fd = fd_ref(block->fd), .datasync = 1, .xdata = sync_xdata_locked(op, block) }
        };
    }
    op->file->commits.carrier = 0;
    TAILQ_INIT(&op->file->dirty);
    *ret_count = count;
    return syncs;
}

/* A block that failed stays dirty. One that a truncate has removed needs no sync. */
static int sync_finish(struct shard_op *op, struct block_sync *sync, int ret)
{
    AUTO(fd) fd = sync->args.fd;

    if (shard_is_gone(ret))
        shard_note_gone(op, sync->boots);
    if (ret >= 0 || shard_is_gone(ret))
        return 0;
    (void)shard_block_remember(op, sync->index, fd, true); /* the error is reported anyway */
    return ret;
}

/* A block reports its loss only once, so no other error may hide that. */
static int error_worse(int error, int other)
{
    if (other == -EIO || (error == -FOP_OUTDATED && other < 0))
        return other;
    return error ?: other;
}

static int sync_batch(struct shard_op *op, struct block_sync *syncs, unsigned count)
{
    AUTO(fanout) fan = count > 1 ? fanout_new(&op->root, count) : NULL;
    int error = 0;

    for (unsigned i = 0; fan && i < count; i++)
        fop_fsync_start(fan, i, first_child(op->xl), &syncs[i].args);
    if (fan)
        fanout_wait(fan);
    for (unsigned i = 0; i < count; i++) {
        int ret = fan ? fan->leg[i].ret : shard_call(op, FOP_FSYNC, &syncs[i].args, NULL);
        ret = sync_finish(op, &syncs[i], ret);
        error = error_worse(error, ret);
    }
    return error;
}

/* Returns how many blocks were synced. The caller holds file->syncing. */
static int sync_blocks(struct shard_op *op)
{
    unsigned count = 0;
    AUTO_FREE struct block_sync *syncs = dirty_take(op, &count);
    int error = syncs ? 0 : -ENOMEM;

    for (unsigned done = 0; done < count; done += SYNCS_PARALLEL) {
        int ret = sync_batch(op, syncs + done, MIN(count - done, (unsigned)SYNCS_PARALLEL));
        error = error_worse(error, ret);
    }
    return error ? error : (int)count;
}

int shard_write_back(struct shard_op *op)
{
    FLOCK(&op->file->syncing);
    int ret = sync_blocks(op);
    if (ret < 0 && ret != -FOP_OUTDATED) /* a refused block stays dirty, and nothing is lost */
        inode_note_loss(op->file->inode, ret);
    return ret;
}

struct sweep {
    struct shard_op *op;
    struct fgroup group;
    _Atomic int error;
};

struct sweep_job {
    struct sweep *sweep;
    uint64_t index;
};

static void sweep_block(void *arg)
{
    AUTO_FREE struct sweep_job *job = arg;
    struct call call = call_clone(job->sweep->op->caller);
    struct shard_op op = shard_op_of(job->sweep->op->xl, &call);
    struct fsync_args args = { .datasync = 1 };
    struct fsync_reply out = { 0 };
    const struct shard_request request = {
        .fop = FOP_FSYNC, .index = job->index, .args = &args, .fd = &args.fd, .reply = &out
    };

    op.file = job->sweep->op->file;
    int ret = shard_block_call(&op, &request);
    fsync_reply_fini(&out);
    if (ret < 0 && ret != -ENOENT)
        job->sweep->error = error_worse(job->sweep->error, ret);
}

static int sweep_add(struct sweep *sweep, uint64_t index)
{
    struct sweep_job *job = malloc(sizeof(*job));

    if (!job)
        return -ENOMEM;
    *job = (struct sweep_job){ sweep, index };
    if (fgroup_start(&sweep->group, "shard-sync", sweep_block, job) < 0)
        sweep_block(job);
    return sweep->error;
}

static int sweep_listed(struct shard_op *op, const char *name, void *sweep)
{
    uint64_t index = shard_block_index(&op->file->inode->gfid, name);

    return index ? sweep_add(sweep, index) : 0;
}

static int sweep_run(struct sweep *sweep, struct inode *dir, uint64_t last)
{
    BLOCK_NUMBERS unsynced = { 0 };
    int ret = 0;

    if (last >= SURVEY_MIN && shard_survey_unsynced(sweep->op, dir, &unsynced) == 0) {
        for (size_t i = 0; i < unsynced.count && ret == 0; i++) {
            const uint64_t index = block_numbers_at(&unsynced, i);
            ret = index ? sweep_add(sweep, index) : 0;
        }
        return ret;
    }
    if (last > PROBES_MAX)
        return shard_dir_each(sweep->op, dir, sweep_listed, sweep);
    for (uint64_t index = 1; index <= last && ret == 0; index++)
        ret = sweep_add(sweep, index);
    return ret;
}

static int sync_all_blocks(struct shard_op *op, uint64_t last)
{
    struct sweep sweep = { .op = op };
    struct inode *dir;
    int ret = last == 0 ? -ENOENT : shard_dir_get(op, SHARD_BLOCKS, false, &dir);

    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    fgroup_init(&sweep.group, SYNCS_PARALLEL);
    ret = sweep_run(&sweep, dir, last);
    fgroup_wait(&sweep.group, NULL, NULL);
    fgroup_fini(&sweep.group);
    return error_worse(MIN(ret, 0), sweep.error);
}

/* Without file->syncing, which the eviction of a block takes. */
static int sync_foreign(struct shard_op *op)
{
    struct shard_file *file = op->file;
    struct iatt stat;
    int ret = shard_stat_fetch(op, file->inode, &stat);
    uint64_t seen = file->foreign_seen;

    if (ret < 0 || seen == file->foreign_synced)
        return ret;
    file->base_is_dirty = true;
    carrier_forget(op);
    ret = sync_all_blocks(op, shard_last_index(stat.size, file->block_size));
    if (ret == 0)
        file->foreign_synced = seen;
    return ret;
}

static int sync_base(struct shard_op *op, const struct fsync_args *in, struct fsync_reply *out,
                     bool has_synced_blocks, uint64_t carrier)
{
    bool has_data = atomic_exchange(&op->file->base_is_dirty, false);
    bool has_size = atomic_exchange(&op->file->size_is_dirty, false);
    struct fsync_args args = *in;

    args.datasync = in->datasync && !has_size; /* fdatasync does not cover an xattr */
    if (args.datasync && !has_data && has_synced_blocks)
        return 0;
    if (args.datasync && is_latest_change(op, carrier)) /* after base_is_dirty has been cleared */
        args.xdata = op->shard->synced_notice;
    const uint32_t heard = in->fd->losses_heard;
    int ret = shard_forward(op, FOP_FSYNC, &args, out);
    if (ret < 0)
        op->file->size_is_dirty = true;
    return in->fd->losses_heard == heard ? note_if_lost(op, ret) : ret; /* else it is noted */
}

static bool has_dirty_blocks(const struct shard_op *op)
{
    HOLD(&op->shard->mutex);
    return !TAILQ_EMPTY(&op->file->dirty);
}

struct base_sync {
    struct shard_op op;
    const struct fsync_args *in;
    struct fsync_reply *out;
    int ret;
};

static void base_sync_run(void *arg)
{
    struct base_sync *sync = arg;

    sync->ret = sync_base(&sync->op, sync->in, sync->out, false, 0);
}

/* Either may reach its disk first without a sync too, so their order does not matter. */
static int sync_blocks_and_base(struct shard_op *op, const struct fsync_args *in,
                                struct fsync_reply *out)
{
    const bool needs_base = !in->datasync || op->file->base_is_dirty || op->file->size_is_dirty;
    struct base_sync base = { *op, in, out, 0 };
    const bool needs_both = needs_base && has_dirty_blocks(op);
    const bool needs_more = needs_both || !in->datasync || op->file->size_is_dirty;
    const uint64_t carrier = commit_count(op, needs_more);
    struct fgroup group;

    fgroup_init(&group, 0);
    const bool is_beside = needs_both &&
                           fgroup_start(&group, "shard-sync", base_sync_run, &base) >= 0;
    const int ret = note_if_lost(op, sync_blocks(op));
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    if (base.ret == -EIO) /* it is reported only once */
        return base.ret;
    return ret < 0 ? ret : is_beside ? base.ret : sync_base(op, in, out, ret > 0, carrier);
}

void shard_note_reliance(struct shard_op *op, struct shard_reliance reliance)
{
    struct shard_reliance *noted = &op->file->reliance;

    HOLD(&op->shard->mutex);
    noted->boots = noted->end ? noted->boots : reliance.boots;
    noted->end = MAX(noted->end, reliance.end);
}

static struct shard_reliance reliance_take(struct shard_op *op)
{
    HOLD(&op->shard->mutex);
    const struct shard_reliance taken = op->file->reliance;
    op->file->reliance.end = 0;
    return taken;
}

/* After the base file's sync. Only the client that has set a size hears of its loss otherwise. */
static int reliance_check(struct shard_op *op, struct shard_reliance reliance)
{
    struct iatt stat;

    if (!reliance.end || reliance.boots == shard_boots(op->xl))
        return 0;
    const int ret = shard_stat_fetch(op, op->file->inode, &stat);
    return ret ?: op->layout.size < reliance.end ? -EIO : 0;
}

int shard_fsync(struct shard_op *op, const struct fsync_args *in, struct fsync_reply *out)
{
    struct shard_file *file = op->file;

    if (!in->datasync)
        shard_store_attributes(op);
    int ret = note_if_lost(op, sync_foreign(op));
    FLOCK(&file->syncing);
    const struct shard_reliance reliance = reliance_take(op);
    if (ret >= 0)
        ret = sync_blocks_and_base(op, in, out);
    const bool is_synced = ret >= 0 || ret == -EIO; /* which may be an old loss */
    const int checked = is_synced ? note_if_lost(op, reliance_check(op, reliance)) : ret;
    ret = ret < 0 ? ret : checked;
    if (ret < 0 && ret != -EIO)
        shard_note_reliance(op, reliance);
    ret = fd_take_loss(in->fd) ?: ret;
    out->prestat = out->poststat = shard_stat_cached(op);
    return ret;
}

/* It fails once for a loss that is news, and leaves that for the file's next fsync as well. */
int shard_base_sync(struct shard_op *op)
{
    const struct losses *losses = &op->file->inode->losses;
    AUTO(fd) fd = fd_anonymous(op->file->inode);

    if (!fd)
        return -ENOMEM;
    fd->ignores_losses = true;
    const int ret = shard_call(op, FOP_FSYNC, &(struct fsync_args){ .fd = fd }, NULL);
    const uint32_t count = losses->count;
    const bool is_news = atomic_exchange(&op->file->losses_heard, count) != count;
    return is_news && losses_are_unheard(losses) ? -EIO : ret;
}

int shard_sync_size(struct shard_op *op, struct fd *fd, struct shard_reliance reliance)
{
    if (reliance.end <= op->file->synced_size)
        return 0;
    uint64_t size = shard_stat_cached(op).size;
    int ret = shard_call(op, FOP_FSYNC, &(struct fsync_args){ .fd = fd }, NULL);
    if (ret >= 0)
        op->file->synced_size = size;
    return ret < 0 ? ret : reliance_check(op, reliance);
}
