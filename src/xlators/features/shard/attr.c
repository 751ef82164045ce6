/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The attributes of a sharded file: those of its base file, with the size from an xattr. */
#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "xlators/features/shard/shard.h"

static int words_read(const struct dict *xattrs, const char *key, uint64_t *words, size_t bytes)
{
    const struct dict_value *value = dict_get(xattrs, key);

    if (!value || !value->data || value->bytes != bytes)
        return -EIO;
    memcpy(words, value->data, bytes);
    return 0;
}

int shard_size_read(const struct dict *xattrs, struct shard_layout *layout)
{
    uint64_t words[SHARD_WORDS];

    if (words_read(xattrs, SHARD_FILE_SIZE_KEY, words, sizeof(words)) < 0 ||
        be64toh(words[SHARD_WORD_SIZE]) > INT64_MAX)
        return -EIO;
    int64_t sectors = (int64_t)be64toh(
        words[SHARD_WORD_SECTORS]); /* a sum of deltas can undershoot */
    layout->size = be64toh(words[SHARD_WORD_SIZE]);
    layout->sectors = (uint64_t)MAX(sectors, 0);
    layout->sum = sectors;
    layout->reach = MIN(be64toh(words[SHARD_WORD_REACH]), (uint64_t)INT64_MAX);
    layout->is_cutting = words[SHARD_WORD_CUT] != 0;
    layout->is_clearing = layout->is_cutting &&
                          !(be64toh(words[SHARD_WORD_CUT]) & SHARD_TRUNCATING);
    return 0;
}

int shard_layout_read(const struct dict *xattrs, struct shard_layout *ret_layout)
{
    uint64_t word;

    *ret_layout = (struct shard_layout){ 0 };
    if (!dict_get(xattrs, SHARD_BLOCK_SIZE_KEY))
        return 0;
    if (words_read(xattrs, SHARD_BLOCK_SIZE_KEY, &word, sizeof(word)) < 0 ||
        be64toh(word) < SHARD_BLOCK_BYTES_MIN || be64toh(word) > INT64_MAX)
        return -EIO;
    ret_layout->block_size = be64toh(word);
    return shard_size_read(xattrs, ret_layout);
}

int shard_size_write(struct dict *xattrs, const struct shard_layout *layout)
{
    const uint64_t cut = layout->is_clearing ? SHARD_CLEARING : SHARD_TRUNCATING;
    const uint64_t words[SHARD_WORDS] = {
        [SHARD_WORD_SIZE] = htobe64(layout->size),
        [SHARD_WORD_CUT] = htobe64(layout->is_cutting ? cut : 0),
        [SHARD_WORD_SECTORS] = htobe64(layout->sectors),
        [SHARD_WORD_REACH] = htobe64(layout->reach),
    };

    return xattrs ? dict_set_bytes(xattrs, SHARD_FILE_SIZE_KEY, words, sizeof(words)) : -ENOMEM;
}

int shard_clearing_mask_write(struct dict *xattrs)
{
    uint64_t words[SHARD_WORDS];

    memset(words, 0xff, sizeof(words));
    words[SHARD_WORD_CUT] = htobe64(SHARD_TRUNCATING);
    return xattrs ? dict_set_bytes(xattrs, SHARD_FILE_SIZE_KEY, words, sizeof(words)) : -ENOMEM;
}

int shard_layout_write(struct dict *xattrs, const struct shard_layout *layout)
{
    const uint64_t word = htobe64(layout->block_size);
    int ret = shard_size_write(xattrs, layout);

    return ret < 0 ? ret : dict_set_bytes(xattrs, SHARD_BLOCK_SIZE_KEY, &word, sizeof(word));
}

struct dict *shard_layout_request(const struct dict *xdata)
{
    AUTO(dict) request = dict_copy(xdata);

    if (!request || dict_set_uint(request, SHARD_BLOCK_SIZE_KEY, sizeof(uint64_t)) < 0 ||
        dict_set_uint(request, SHARD_FILE_SIZE_KEY, SHARD_WORDS * sizeof(uint64_t)) < 0)
        return NULL;
    dict_remove(request, "glusterfs.content"); /* it would be the first block only */
    return TAKE(request);
}

void shard_forget(struct xlator *xl, struct inode *inode, void *state)
{
    struct shard_file *file = state;

    (void)xl;
    (void)inode;
    assert(!file->blocks);
    assert(!file->is_queued);
    frwlock_fini(&file->content);
    fmutex_fini(&file->creating);
    fmutex_fini(&file->raising);
    fmutex_fini(&file->syncing);
    fmutex_fini(&file->storing);
    free(file);
}

static struct shard_file *file_get(struct xlator *xl, struct inode *inode, uint64_t block_size,
                                   const struct iatt *stat)
{
    struct shard_file *file = slot_get(&inode->slots, xl);

    inode_retain(inode);
    if (file)
        return file;
    file = calloc(1, sizeof(*file));
    if (!file)
        return NULL;
    file->inode = inode;
    file->block_size = block_size;
    file->stat = *stat;
    file->check_due_ns = env_now_ns() + SHARD_CHECK_NS;
    file->checked_boots = shard_boots(xl);
    file->size_is_dirty = true; /* it may have been written before the inode was last evicted */
    file->foreign_seen = stat->size > block_size;
    frwlock_init(&file->content);
    fmutex_init(&file->creating);
    fmutex_init(&file->raising);
    fmutex_init(&file->syncing);
    file->losses_heard = inode->losses.count;
    fmutex_init(&file->storing);
    TAILQ_INIT(&file->dirty);
    TAILQ_INIT(&file->warm);
    struct shard_file *stored = slot_add(&inode->slots, xl, file);
    if (stored != file)
        shard_forget(xl, inode, file);
    return stored;
}

/* With the changes that are not stored yet. */
static struct iatt stat_locked(const struct shard_file *file)
{
    struct iatt stat = file->stat;
    const struct iatt_time *mtime = &file->mtime;

    /* A crash can lose a part of the count, and tar takes 0 to mean that there is no data. */
    stat.blocks = (uint64_t)MAX((int64_t)stat.blocks + file->sectors_added, 1);
    stat.blocks = MIN(stat.blocks, (stat.size + 511) / 512);
    if (mtime->sec)
        stat.mtime = *mtime;
    if (mtime->sec == stat.ctime.sec ? mtime->nsec > stat.ctime.nsec : mtime->sec > stat.ctime.sec)
        stat.ctime = *mtime;
    return stat;
}

struct iatt shard_stat_cached(const struct shard_op *op)
{
    HOLD(&op->shard->mutex);
    return stat_locked(op->file);
}

/* No change of ours can have set that mtime. */
static bool is_foreign_locked(const struct shard_file *file, const struct iatt *stat)
{
    uint64_t own_ns = MAX(shard_time_ns(file->stat.mtime), shard_time_ns(file->mtime));

    return shard_time_ns(stat->mtime) > MAX(own_ns, file->own_change_ns);
}

static void stat_merge(struct shard *shard, struct shard_file *file, uint64_t began,
                       struct iatt *stat)
{
    HOLD(&shard->mutex);
    if (file->raised_at > began) /* one of our writes overtook the reply */
        stat->size = MAX(stat->size, file->stat.size);
    if (stat->size != file->stat.size) { /* our next sync must cover what another client set */
        file->size_is_dirty = true;
        file->synced_size = 0;
    }
    if (is_foreign_locked(file, stat) ||
        (stat->size > file->stat.size && stat->size > file->size_wanted))
        file->foreign_seen++;
    file->stat = *stat;
    *stat = stat_locked(file);
}

int shard_learn(struct xlator *xl, const struct dict *xattrs, uint64_t began, struct iatt *stat)
{
    struct shard_layout layout;
    char gfid[UUID_TEXT_SIZE];

    if (!S_ISREG(stat->mode))
        return 0;
    AUTO(inode) inode = inode_get(xl->graph->inodes, &stat->gfid);
    if (!inode)
        return -ENOMEM;
    struct shard_file *file = slot_get(&inode->slots, xl);
    if (shard_layout_read(xattrs, &layout) < 0 ||
        (file && file->block_size && !layout.block_size)) {
        log_error(xl, 0, "gfid %s has invalid " SHARD_XATTR_PREFIX "* xattrs: its size is unknown",
                  gfid_format(&stat->gfid, gfid));
        return -EIO;
    }
    if (!layout.block_size)
        return 0;
    stat->size = layout.size;
    stat->blocks = layout.sectors;
    file = file_get(xl, inode, layout.block_size, stat);
    if (!file)
        return -ENOMEM;
    file->block_size = layout.block_size;
    file->seen_reach = layout.reach;
    if (layout.is_cutting)
        file->check_due_ns = 0;
    stat_merge(xl->state, file, began, stat);
    return 0;
}

/* GlusterFS's bricks find a deleted file that is still open only by a descriptor. */
static int stat_deleted(struct shard_op *op, struct inode *inode, struct stat_reply *out)
{
    AUTO(fd) fd = fd_anonymous(inode);
    const struct fstat_args in = { .fd = fd, .xdata = op->shard->layout_request };
    struct fstat_reply reply = { 0 };
    int ret = fd ? shard_call(op, FOP_FSTAT, &in, &reply) : -ENOMEM;

    stat_reply_fini(out);
    out->stat = reply.stat;
    out->xdata = TAKE(reply.xdata);
    fstat_reply_fini(&reply);
    return ret;
}

int shard_stat_fetch(struct shard_op *op, struct inode *inode, struct iatt *ret_stat)
{
    const struct stat_args in = { .inode = inode, .xdata = op->shard->layout_request };
    struct stat_reply out = { 0 };
    uint64_t began = op->shard->clock, began_ns = env_now_ns();
    int ret = shard_call(op, FOP_STAT, &in, &out);

    if (shard_is_gone(ret) && op->file && op->file->inode == inode)
        ret = stat_deleted(op, inode, &out);
    if (ret >= 0)
        ret = shard_learn(op->xl, out.xdata, began, &out.stat);
    if (ret >= 0)
        ret = shard_layout_read(out.xdata, &op->layout);
    if (ret >= 0) {
        *ret_stat = out.stat;
        op->fetched_ns = began_ns;
    }
    stat_reply_fini(&out);
    return ret == -ENOENT ? -ESTALE : ret;
}

int shard_op_open(struct shard_op *op, struct inode *inode)
{
    struct iatt stat = { 0 };

    op->file = slot_get(&inode->slots, op->xl);
    if (op->file) {
        inode_retain(inode);
        return op->file->block_size != 0;
    }
    int ret = shard_stat_fetch(op, inode, &stat);
    if (ret < 0)
        return ret;
    op->file = file_get(op->xl, inode, 0, &stat); /* a sharded file has its slot by now */
    return op->file ? op->file->block_size != 0 : -ENOMEM;
}

/* LOOKUP, (F)STAT and (F)SETATTR return the layout in the same round trip. */
int shard_with_stat(struct shard_op *op, enum fop fop, const void *args, void *reply)
{
    const struct dict *xdata = *fop_args_xdata(fop, args);
    AUTO(dict) request = xdata ? shard_layout_request(xdata) : dict_ref(op->shard->layout_request);
    struct iatt *pre = fop_reply_prestat(fop, reply);
    struct iatt *stat = pre ? fop_reply_poststat(fop, reply) : fop_reply_stat(fop, reply);
    uint64_t began = op->shard->clock;
    union fop_args copy;

    if (!request)
        return -ENOMEM;
    memcpy(&copy, args, fop_info[fop].args_size);
    *fop_args_xdata(fop, &copy) = request;
    int ret = shard_forward(op, fop, &copy, reply);
    if (ret < 0 || !S_ISREG(stat->mode))
        return ret;
    const struct dict *xattrs = *fop_reply_xdata(fop, reply);
    if (pre && !dict_get(xattrs, SHARD_BLOCK_SIZE_KEY)) /* a replayed reply has no xattrs */
        ret = shard_stat_fetch(op, fop_subject(fop, args), stat);
    else
        ret = shard_learn(op->xl, xattrs, began, stat);
    if (pre) {
        pre->size = stat->size;
        pre->blocks = stat->blocks;
    }
    return ret;
}
