/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds, creates and caches blocks. Another client may remove a cached block or fill a hole at any
 * time, so a stale block is looked up again and holes are never cached. */
#include <errno.h>
#include <inttypes.h>
#include <search.h>
#include <stdlib.h>

#include "xlators/features/shard/shard.h"

void shard_block_name(const gfid_t *gfid, uint64_t index, char name[SHARD_NAME_SIZE])
{
    char text[UUID_TEXT_SIZE];

    snprintf(name, SHARD_NAME_SIZE, "%s.%" PRIu64, gfid_format(gfid, text), index);
}

uint64_t shard_block_index(const gfid_t *gfid, const char *name)
{
    char expected[SHARD_NAME_SIZE];
    const char *dot = strchr(name, '.');
    uint64_t index = dot ? strtoull(dot + 1, NULL, 10) : 0;

    shard_block_name(gfid, index, expected);
    return strcmp(name, expected) == 0 ? index : 0;
}

static int block_compare(const void *left, const void *right)
{
    const struct shard_block *a = left, *b = right;

    return (a->index > b->index) - (a->index < b->index);
}

struct shard_block *shard_block_find_locked(struct shard_file *file, uint64_t index)
{
    const struct shard_block key = { .index = index };
    struct shard_block **found = tfind(&key, &file->blocks, block_compare);

    return found ? *found : NULL;
}

static struct shard_block *block_add_locked(struct shard_op *op, uint64_t index, struct fd *fd)
{
    struct shard_block *block = malloc(sizeof(*block));

    if (!block)
        return NULL;
    *block = (struct shard_block){ .index = index, .file = op->file };
    if (!tsearch(block, &op->file->blocks, block_compare)) {
        free(block);
        return NULL;
    }
    block->fd = fd_ref(fd);
    inode_ref(op->file->inode);
    TAILQ_INSERT_TAIL(&op->shard->lru, block, in_lru);
    op->shard->block_count++;
    return block;
}

/* Moves it to a list for blocks_free, which may wait. */
static void block_drop_locked(struct shard *shard, struct shard_block *block,
                              struct shard_blocks *dropped)
{
    shard_cool_block_locked(block);
    tdelete(block, &block->file->blocks, block_compare);
    if (block->is_dirty)
        TAILQ_REMOVE(&block->file->dirty, block, in_dirty);
    TAILQ_REMOVE(&shard->lru, block, in_lru);
    shard->block_count--;
    TAILQ_INSERT_TAIL(dropped, block, in_lru);
}

static void blocks_free(struct shard_blocks *blocks)
{
    for (struct shard_block *block = TAILQ_FIRST(blocks), *next; block; block = next) {
        next = TAILQ_NEXT(block, in_lru);
        fd_unref(block->fd);
        inode_unref(block->file->inode);
        free(block);
    }
}

/* Declared before HOLD, the list is freed after the mutex has been released. */
#define DROPPED(name)                                                                              \
    __attribute__((cleanup(blocks_free))) struct shard_blocks name = TAILQ_HEAD_INITIALIZER(name)

void shard_blocks_forget(struct shard *shard, const struct shard_file *file, uint64_t first)
{
    DROPPED(dropped);
    HOLD(&shard->mutex);
    if (file && !file->blocks)
        return;
    for (struct shard_block *block = TAILQ_FIRST(&shard->lru), *next; block; block = next) {
        next = TAILQ_NEXT(block, in_lru);
        if ((!file || block->file == file) && block->index >= first)
            block_drop_locked(shard, block, &dropped);
    }
}

static void block_forget_stale(struct shard_op *op, uint64_t index, const struct fd *fd)
{
    DROPPED(dropped);
    HOLD(&op->shard->mutex);
    struct shard_block *block = shard_block_find_locked(op->file, index);
    if (!block || block->fd->inode != fd->inode)
        return;
    if (block->is_dirty)
        shard_note_gone(op, block->boots);
    block_drop_locked(op->shard, block, &dropped);
}

/* -EEXIST: the cache has another inode for that index, and one of the two is stale. */
int shard_block_remember(struct shard_op *op, uint64_t index, struct fd *fd, bool is_dirty)
{
    HOLD(&op->shard->mutex);
    struct shard_block *block = shard_block_find_locked(op->file, index);
    if (!block)
        block = block_add_locked(op, index, fd);
    if (!block)
        return -ENOMEM;
    if (block->fd->inode != fd->inode)
        return -EEXIST;
    if (is_dirty && !block->is_dirty) {
        block->is_dirty = true;
        block->boots = shard_boots(op->xl);
        TAILQ_INSERT_TAIL(&op->file->dirty, block, in_dirty);
    }
    return 0;
}

/* Evicts down to the limit. Stops at a dirty block and returns its file, with a reference. */
static struct shard_file *cache_evict(struct shard *shard)
{
    DROPPED(dropped);
    HOLD(&shard->mutex);
    while (shard->block_count > shard->lru_limit) {
        struct shard_block *oldest = TAILQ_FIRST(&shard->lru);
        if (oldest->is_dirty) {
            inode_ref(oldest->file->inode);
            return oldest->file;
        }
        block_drop_locked(shard, oldest, &dropped);
    }
    return NULL;
}

static void cache_trim(const struct shard_op *op)
{
    struct shard_op other = *op;

    for (int ret = 0; ret >= 0 && (other.file = cache_evict(op->shard)) != NULL;) {
        ret = shard_write_back(&other);
        inode_unref(other.file->inode);
    }
}

struct fd *shard_block_cached(struct shard_op *op, uint64_t index)
{
    HOLD(&op->shard->mutex);
    struct shard_block *block = shard_block_find_locked(op->file, index);
    if (!block)
        return NULL;
    TAILQ_REMOVE(&op->shard->lru, block, in_lru);
    TAILQ_INSERT_TAIL(&op->shard->lru, block, in_lru);
    return fd_ref(block->fd);
}

static int block_lookup(struct shard_op *op, struct inode *dir, const char *name, gfid_t *ret_gfid)
{
    AUTO(dict) xdata = gfid_request();
    const struct lookup_args in = { .parent = dir, .name = name, .xdata = xdata };
    struct lookup_reply out = { 0 };
    int ret = xdata ? shard_call(op, FOP_LOOKUP, &in, &out) : -ENOMEM;

    if (ret == -ESTALE && shard_dir_lookup(op, SHARD_BLOCKS) == 0) { /* creates it on a new brick */
        lookup_reply_fini(&out);
        ret = shard_call(op, FOP_LOOKUP, &in, &out);
    }
    *ret_gfid = out.stat.gfid;
    lookup_reply_fini(&out);
    return ret;
}

/* A file that is open but has no name can still grow. Its marker must cover the new block. */
static int marker_extend(struct shard_op *op, uint64_t index, const struct iatt *base)
{
    const struct shard_layout layout = {
        .block_size = op->file->block_size,
        .size = MAX(base->size, index * op->file->block_size + 1),
    };
    int ret = shard_marker_put(op, &base->gfid, &layout);

    shard_worker_wake(&op->shard->deleter);
    return ret;
}

/* A write that extends a block runs alone, so a new one gets the length that the file's size gives
 * it. 0: it lies past the end. */
static uint64_t block_length(const struct shard_op *op, uint64_t index, const struct iatt *base)
{
    const uint64_t start = index * op->file->block_size;

    return op->layout.is_cutting || base->size <= start
               ? 0
               : MIN(base->size - start, op->file->block_size);
}

/* Replicas do this within the MKNOD, under their lock. A request of its own could undo the cut of
 * another client's truncate, which is harmless only where each write checks the size. */
static void fragments_extend(struct shard_op *op, const gfid_t *gfid, uint64_t length)
{
    AUTO(inode) inode = inode_get(op->xl->graph->inodes, gfid);
    AUTO(fd) fd = inode ? fd_anonymous(inode) : NULL;
    const struct ftruncate_args in = { .fd = fd, .offset = length };

    assert(length == op->file->block_size); /* so it cannot cut what others have written */
    if (!fd)
        return;
    inode->type = S_IFREG;
    (void)shard_call(op, FOP_FTRUNCATE, &in, NULL); /* else the writes extend it */
}

static int block_create(struct shard_op *op, struct inode *dir, uint64_t index, const char *name,
                        gfid_t *ret_gfid)
{
    AUTO(dict) xdata = gfid_request_for_creation();
    struct mknod_args in = { .parent = dir, .name = name, .xdata = xdata };
    struct mknod_reply out = { 0 };
    struct iatt base = { 0 };
    int ret = xdata ? shard_stat_fetch(op, op->file->inode, &base) : -ENOMEM;

    if (ret == 0 && base.nlink == 0)
        ret = marker_extend(op, index, &base);
    const enum children_hold redundancy = shard_redundancy(op->xl);
    const uint64_t length = block_length(op, index, &base);
    ret = ret ?: shard_block_announce(op, index);
    if (ret == 0 && redundancy == CHILDREN_HOLD_COPIES)
        ret = dict_set_int(xdata, EXPECTS_WRITE_KEY, (int64_t)MAX(length, 1));
    if (ret < 0)
        return ret;
    in.mode = S_IFREG | SHARD_BLOCK_MODE;
    ret = shard_call(op, FOP_MKNOD, &in, &out);
    *ret_gfid = out.stat.gfid;
    mknod_reply_fini(&out);
    if (ret >= 0 && redundancy == CHILDREN_HOLD_FRAGMENTS && length == op->file->block_size)
        fragments_extend(op, ret_gfid, length);
    return ret == -EEXIST ? block_lookup(op, dir, name, ret_gfid) : ret;
}

static int block_resolve(struct shard_op *op, uint64_t index, bool create, struct fd **ret_fd)
{
    char name[SHARD_NAME_SIZE];
    struct inode *dir;
    gfid_t gfid;
    int ret = shard_dir_get(op, SHARD_BLOCKS, create, &dir);

    if (ret < 0)
        return ret;
    shard_block_name(&op->file->inode->gfid, index, name);
    ret = block_lookup(op, dir, name, &gfid);
    if (ret == -ENOENT && create)
        ret = block_create(op, dir, index, name, &gfid);
    if (ret < 0)
        return ret;
    AUTO(inode) inode = inode_get(op->xl->graph->inodes, &gfid);
    *ret_fd = inode ? fd_anonymous(inode) : NULL;
    if (!*ret_fd)
        return -ENOMEM;
    inode->type = S_IFREG;
    op->file->blocks_found++;
    if (shard_block_remember(op, index, *ret_fd, false) == 0)
        cache_trim(op);
    return 0;
}

static int block_open(struct shard_op *op, uint64_t index, bool create, struct fd **ret_fd)
{
    *ret_fd = shard_block_cached(op, index);
    if (*ret_fd)
        return 0;
    if (!create)
        return block_resolve(op, index, false, ret_fd);
    FLOCK(&op->file->creating); /* queued writes reach a new block together */
    *ret_fd = shard_block_cached(op, index);
    return *ret_fd ? 0 : block_resolve(op, index, true, ret_fd);
}

int shard_block_open(struct shard_op *op, uint64_t index, struct fd **ret_fd)
{
    return block_open(op, index, false, ret_fd);
}

/* The next fsync must reach the block. If it cannot be remembered, it is synced now. */
static int block_changed(struct shard_op *op, uint64_t index, struct fd *fd)
{
    if (shard_block_remember(op, index, fd, true) == 0)
        return 0;
    return shard_call(op, FOP_FSYNC, &(struct fsync_args){ .fd = fd }, NULL);
}

static int request_send(struct shard_op *op, const struct shard_request *request, struct fd *fd)
{
    struct fd *base = *request->fd;
    bool is_change = fop_info[request->fop].modifies == MODIFIES_DATA;

    if (is_change)
        shard_note_begin(op);
    if (op->warms && request->fop == FOP_WRITEV)
        shard_warm_block(op, request->index, request->args);
    const uint64_t ticket = is_change ? shard_commit_begin(op, request) : 0;
    struct dict **xdata = fop_args_xdata(request->fop, request->args), *plain = *xdata;
    if (ticket)
        *xdata = op->shard->commit_request;
    *request->fd = fd;
    int ret = is_change && fd->anonymous
                  ? shard_fenced(op, shard_forward, request->fop, request->args, request->reply)
                  : shard_forward(op, request->fop, request->args, request->reply);
    *request->fd = base;
    *xdata = plain;
    const bool is_synced = ticket && ret >= 0 &&
                           dict_get(*fop_reply_xdata(request->fop, request->reply), SYNC_KEY);
    if (is_change)
        shard_commit_end(op, is_synced ? ticket : 0, request->index);
    if (ret < 0 || !is_change)
        return ret;
    shard_note_change(op, request->index, shard_reply_stat(request->fop, request->reply, false),
                      shard_reply_stat(request->fop, request->reply, true));
    if (request->index == 0) {
        op->file->base_is_dirty = true;
        return ret;
    }
    int noted = block_changed(op, request->index, fd);
    return noted < 0 ? noted : ret;
}

/* After the loss of a brick, a missing block inside the file may have held data. A write must not
 * create it either, because the rest of it would then read as zeros. The size is fetched first: a
 * writer raises it only after it has created the block. */
static int block_check_lost(struct shard_op *op, const struct shard_request *request)
{
    const bool uses_data = request->creates || request->fop == FOP_READV;
    struct iatt base;

    if (!op->shard->has_lost_blocks || !uses_data)
        return 0;
    AUTO(fd) fd = shard_block_cached(op, request->index);
    int ret = fd ? 0 : shard_stat_fetch(op, op->file->inode, &base);
    if (fd || ret < 0 || request->index * op->file->block_size >= base.size)
        return ret;
    ret = block_resolve(op, request->index, false, &fd);
    return ret == -ENOENT ? -EIO : ret;
}

int shard_block_call(struct shard_op *op, const struct shard_request *request)
{
    if (request->index == 0) {
        int ret = request_send(op, request, *request->fd);
        return ret == -ENOENT ? -ESTALE : ret;
    }
    for (unsigned tries = 0; tries < SHARD_TRIES_MAX; tries++) {
        AUTO(fd) fd = NULL;
        int ret = block_check_lost(op, request);
        if (ret == 0)
            ret = block_open(op, request->index, request->creates, &fd);
        op->misses = ret == -ENOENT ? op->misses + 1 : 0;
        if (ret < 0)
            return ret;
        ret = request_send(op, request, fd);
        if (!shard_is_gone(ret) && ret != -EBADF) /* GlusterFS's error for an anonymous fd */
            return ret;
        fop_reply_fini(request->fop, request->reply);
        block_forget_stale(op, request->index, fd);
    }
    return -ESTALE;
}
