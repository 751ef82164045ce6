/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/shard: stores a large file as blocks of a fixed size (spec/disk.md 4). Block 0 is the
 * base file under its own name; block n is /.shard/<gfid>.<n>, and a missing one is a hole.
 * Promises: a file's size is the largest end of any acknowledged write since its last truncate.
 *           Appends of several clients are neither lost nor torn. fsync covers every block,
 *           whoever changed it. Blocks are deleted only when their file has no name and is open
 *           nowhere. Files created without sharding pass through.
 * Keeps:    per file its attributes, and up to shard-lru-limit resolved blocks in all.
 * Locks:    a file's content lock comes first, then creating, then raising, storing or syncing.
 *           Its inodelk is taken under raising or the exclusive content lock. shard->mutex comes
 *           last and is never held across a wait. */
#include "xlators/features/shard/shard.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

#include "fop/cache_lease.h"
#include "graph/bypass.h"

enum {
    COPY_BYTES_MAX = 64 << 20, /* of one request; the caller repeats a short copy */
    HOLE_BYTES_MIN = 64 << 10, /* that a copy skips */
    HOLE_BYTES_MAX = 1 << 30,
};

static int serve_contents(struct shard_op *op, enum fop fop, const void *args, void *reply)
{
    int ret = shard_op_open(op, fop_subject(fop, args));

    if (ret <= 0)
        return ret < 0 ? ret : shard_forward(op, fop, args, reply);
    switch (fop) {
    case FOP_READV:
        return shard_read(op, args, reply);
    case FOP_SEEK:
        return shard_seek(op, args, reply);
    case FOP_FSYNC:
        return shard_fsync(op, args, reply);
    case FOP_TRUNCATE:
    case FOP_FTRUNCATE:
        return shard_truncate(op, fop, args, reply);
    case FOP_RCHECKSUM:
        return -EOPNOTSUPP;
    default:
        return shard_write(op, fop, args, reply);
    }
}

static int copy_piece(struct shard_op *op, const struct copy_file_range_args *in, uint32_t done)
{
    const struct readv_args from = {
        .fd = in->in,
        .offset = in->in_offset + done,
        .size = MIN(in->size - done, (uint32_t)BUF_BYTES_MAX),
    };
    struct writev_args to = { .fd = in->out, .offset = in->out_offset + done, .xdata = in->xdata };
    struct readv_reply read = { 0 };
    struct writev_reply written = { 0 };
    struct call unstamped = call_clone(op->caller);

    unstamped.times = 0;
    struct shard_op reader = shard_op_of(op->xl, &unstamped);
    int ret = serve_contents(&reader, FOP_READV, &from, &read);
    to.payload = read.payload;
    if (ret > 0)
        ret = serve_contents(op, FOP_WRITEV, &to, &written);
    readv_reply_fini(&read);
    writev_reply_fini(&written);
    return ret;
}

/* Passes down a copy from one block of the source, which shares the data if the destination's
 * block is on the same bricks. 0: the source has a hole here, or it is not worth it.
 * *refused_until: the end of the latest piece that the bricks cannot copy. */
static int clone_piece(struct shard_op *op, const struct copy_file_range_args *in, uint32_t done,
                       uint32_t *refused_until)
{
    struct shard_op reader = shard_op_of(op->xl, op->caller);
    const uint64_t offset = in->in_offset + done;
    struct fstat_args find = { .fd = in->in };
    struct fstat_reply found = { 0 };
    struct copy_file_range_reply out = { 0 };

    if (done < *refused_until)
        return 0;
    if (in->size - done <= BUF_BYTES_MAX || in->in->inode == in->out->inode ||
        in->out->inode->was_locked || (in->out->flags & O_DSYNC) ||
        (in->in->flags & O_ACCMODE) == O_WRONLY || shard_op_open(&reader, in->in->inode) <= 0 ||
        shard_op_open(op, in->out->inode) <= 0)
        return 0;
    const uint64_t index = offset / reader.file->block_size;
    const uint64_t inside = offset % reader.file->block_size;
    int ret = shard_block_call(&reader, &(struct shard_request){ FOP_FSTAT, index, &find, &find.fd,
                                                                 &found, false });
    const struct iatt block = found.stat;
    fstat_reply_fini(&found);
    AUTO(inode) inode = ret < 0 ? NULL : inode_get(op->xl->graph->inodes, &block.gfid);
    AUTO(fd) fd = !inode ? NULL : index == 0 ? fd_ref(in->in) : fd_anonymous(inode);
    if (!fd || block.size <= inside)
        return 0;
    const struct copy_file_range_args piece = {
        .in = fd,
        .out = in->out,
        .in_offset = inside,
        .out_offset = in->out_offset + done,
        .size = (uint32_t)MIN(shard_piece(reader.file, offset, in->size - done),
                              block.size - inside),
        .xdata = in->xdata,
    };
    ret = shard_write(op, FOP_COPY_FILE_RANGE, &piece, &out);
    copy_file_range_reply_fini(&out);
    if (ret == -EXDEV)
        *refused_until = done + (uint32_t)shard_piece(op->file, piece.out_offset, piece.size);
    return MAX(ret, 0); /* an ordinary write shows any lasting error */
}

/* Leaves a hole of the source a hole. Its last byte is copied, so the destination gets its size.
 * 0: there is data here, or soon. */
static int hole_piece(struct shard_op *op, const struct copy_file_range_args *in, uint32_t done,
                      uint64_t out_size)
{
    struct shard_op reader = shard_op_of(op->xl, op->caller);
    struct copy_file_range_args last = *in;

    if (in->size - done < HOLE_BYTES_MIN || shard_op_open(&reader, in->in->inode) <= 0)
        return 0;
    const uint32_t bytes = shard_hole_bytes(&reader, in->in, in->in_offset + done,
                                            MIN(in->size - done, (uint32_t)HOLE_BYTES_MAX));
    if (bytes < HOLE_BYTES_MIN)
        return 0;
    const struct discard_args old = { .fd = in->out,
                                      .offset = in->out_offset + done,
                                      .size = bytes };
    struct discard_reply discarded = { 0 };
    int ret = old.offset < out_size ? serve_contents(op, FOP_DISCARD, &old, &discarded) : 0;
    discard_reply_fini(&discarded);
    last.size = done + bytes;
    if (ret >= 0 && old.offset + bytes > out_size)
        ret = copy_piece(op, &last, last.size - 1) - 1;
    return ret < 0 ? 0 : (int)bytes; /* an ordinary write shows any lasting error */
}

static int next_piece(struct shard_op *op, const struct copy_file_range_args *in, uint32_t done,
                      uint64_t out_size, uint32_t *refused_until)
{
    int ret = hole_piece(op, in, done, out_size) ?: clone_piece(op, in, done, refused_until);

    return ret ?: copy_piece(op, in, done);
}

static int serve_copy(struct shard_op *op, const struct copy_file_range_args *in,
                      struct copy_file_range_reply *out)
{
    uint64_t distance = MAX(in->in_offset, in->out_offset) - MIN(in->in_offset, in->out_offset);
    int ret = shard_stat_fetch(op, in->in->inode, &out->stat);
    struct copy_file_range_args args = *in;
    uint32_t done = 0, refused_until = 0;

    if (ret == 0)
        ret = shard_stat_fetch(op, in->out->inode, &out->preparent);
    if (ret < 0)
        return ret;
    args.size = (uint32_t)MIN(in->size, out->stat.size - MIN(out->stat.size, in->in_offset));
    if (in->out->flags & O_APPEND)
        return -EBADF;
    if (in->flags || (in->in->inode == in->out->inode && distance < args.size))
        return -EINVAL;
    while (done < MIN(args.size, (uint32_t)COPY_BYTES_MAX) &&
           (ret = next_piece(op, &args, done, out->preparent.size, &refused_until)) > 0)
        done += (uint32_t)ret;
    if (ret >= 0 || done > 0)
        ret = shard_stat_fetch(op, in->out->inode, &out->postparent);
    return ret < 0 ? ret : (int)done;
}

/* Close publishes the mtime, and a delayed one must not overwrite what utimes sets. */
static void store_delayed(struct shard_op *op, struct inode *inode)
{
    op->file = slot_get(&inode->slots, op->xl);
    if (op->file)
        shard_store_attributes(op);
}

static int serve_open(struct shard_op *op, const struct open_args *in, struct open_reply *out)
{
    int is_cut = in->flags & O_TRUNC ? shard_op_open(op, in->inode) : 0;
    struct open_args args = *in;

    if (is_cut)
        args.flags &= ~(uint32_t)O_TRUNC;
    int ret = is_cut < 0 ? is_cut : shard_forward(op, FOP_OPEN, &args, out);
    return ret < 0 || !is_cut ? ret : shard_truncate_opened(op, in->fd);
}

static bool is_layout_key(const char *key)
{
    return key && strncmp(key, SHARD_XATTR_PREFIX, strlen(SHARD_XATTR_PREFIX)) == 0;
}

static bool has_layout_key(const struct dict *dict)
{
    return dict_get(dict, SHARD_BLOCK_SIZE_KEY) || dict_get(dict, SHARD_FILE_SIZE_KEY);
}

static bool changes_layout(enum fop fop, const void *args)
{
    switch (fop) {
    case FOP_SETXATTR:
        return has_layout_key(((const struct setxattr_args *)args)->dict);
    case FOP_FSETXATTR:
        return has_layout_key(((const struct fsetxattr_args *)args)->dict);
    case FOP_REMOVEXATTR:
        return is_layout_key(((const struct removexattr_args *)args)->name);
    case FOP_FREMOVEXATTR:
        return is_layout_key(((const struct fremovexattr_args *)args)->name);
    default:
        return false;
    }
}

/* `cp -a` would copy the layout to another file. */
static int layout_hide(const char *name, struct dict **dict, int ret)
{
    if (ret < 0 || !*dict)
        return ret;
    dict_remove(*dict, SHARD_BLOCK_SIZE_KEY);
    dict_remove(*dict, SHARD_FILE_SIZE_KEY);
    return is_layout_key(name) ? -ENODATA : ret;
}

static int block_size_tell(struct xlator *xl, struct call *call, struct inode *inode,
                           struct getxattr_reply *out)
{
    const struct getxattr_args in = { .inode = inode, .name = SHARD_BLOCK_SIZE_KEY };
    const int ret = fop_getxattr(first_child(xl), call, &in, out);
    char text[24];
    uint64_t word = 0;

    if (ret < 0 && ret != -ENODATA)
        return ret;
    const struct dict_value *value = ret < 0 ? NULL : dict_get(out->dict, SHARD_BLOCK_SIZE_KEY);
    if (value && value->bytes != sizeof(word))
        return -EIO;
    if (value)
        memcpy(&word, value->data, sizeof(word));
    const int bytes = snprintf(text, sizeof(text), "%llu", (unsigned long long)be64toh(word));
    out->dict = out->dict ?: dict_new();
    return out->dict ? dict_set_bytes(out->dict, SHARD_BLOCK_QUERY, text, (uint32_t)bytes)
                     : -ENOMEM;
}

static int shard_getxattr(struct xlator *xl, struct call *call, const struct getxattr_args *in,
                          struct getxattr_reply *out)
{
    if (in->name && strcmp(in->name, SHARD_BLOCK_QUERY) == 0)
        return layout_hide(NULL, &out->dict, block_size_tell(xl, call, in->inode, out));
    return layout_hide(in->name, &out->dict, fop_getxattr(first_child(xl), call, in, out));
}

static int shard_fgetxattr(struct xlator *xl, struct call *call, const struct fgetxattr_args *in,
                           struct fgetxattr_reply *out)
{
    return layout_hide(in->name, &out->dict, fop_fgetxattr(first_child(xl), call, in, out));
}

/* The bricks would not notice: blocks are reached through anonymous descriptors. */
static bool is_void(const struct fd *fd)
{
    return fd && fd->is_void;
}

/* The bricks' stamps say nothing of the file's other blocks. */
static int serve_stat(struct shard_op *op, enum fop fop, const void *args, void *reply)
{
    struct content_stamps *stamps = op->caller->cover ? op->caller->cover->stamps : NULL;
    const int ret = shard_with_stat(op, fop, args, reply);
    struct inode *inode = ret >= 0 && stamps ? fop_subject(fop, args) : NULL;
    const struct shard_file *file = inode ? slot_get(&inode->slots, op->xl) : NULL;

    if (file && file->block_size && fop_reply_stat(fop, reply)->size > file->block_size)
        stamps->has_gap = true;
    return ret;
}

static int shard_any(struct xlator *xl, struct call *call, enum fop fop, const void *args,
                     void *reply)
{
    struct shard_op op = shard_op_of(xl, call);

    if (!op.shard->has_served && !atomic_exchange(&op.shard->has_served, true))
        shard_worker_wake(&op.shard->deleter); /* for markers that other clients have left */
    if (fop == FOP_FLUSH || fop == FOP_SETATTR || fop == FOP_FSETATTR)
        store_delayed(&op, fop_subject(fop, args));
    if (fop_info[fop].class_ == CLASS_ENTRY)
        return shard_entry(&op, fop, args, reply);
    switch (fop) {
    case FOP_READV:
    case FOP_WRITEV:
    case FOP_SEEK:
    case FOP_FSYNC:
    case FOP_TRUNCATE:
    case FOP_FTRUNCATE:
    case FOP_FALLOCATE:
    case FOP_DISCARD:
    case FOP_ZEROFILL:
    case FOP_RCHECKSUM:
        return is_void(fop_subject_fd(fop, args)) ? -EBADFD : serve_contents(&op, fop, args, reply);
    case FOP_COPY_FILE_RANGE:
        return is_void(((const struct copy_file_range_args *)args)->out)
                   ? -EBADFD
                   : serve_copy(&op, args, reply);
    case FOP_STAT:
    case FOP_FSTAT:
        return serve_stat(&op, fop, args, reply);
    case FOP_SETATTR:
    case FOP_FSETATTR:
        return shard_with_stat(&op, fop, args, reply);
    case FOP_OPEN:
        return serve_open(&op, args, reply);
    default:
        return changes_layout(fop, args) ? -EPERM : shard_forward(&op, fop, args, reply);
    }
}

static unsigned shard_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    const struct shard_file *file = slot_get(&inode->slots, xl);

    (void)child;
    return file && !file->block_size ? BYPASS_ALL : 0;
}

static int shard_init(struct xlator *xl)
{
    struct shard *shard = xl->state;
    AUTO(dict) layout = shard_layout_request(NULL);
    AUTO(dict) atomic = dict_new();

    if (!layout || !atomic || dict_set_uint(atomic, SHARD_WRITE_KEY, 4) < 0 ||
        dict_set_uint(atomic, SHARD_REPEATS_KEY, 1) < 0)
        return -ENOMEM;
    AUTO(dict) commit = dict_copy(atomic);
    AUTO(dict) synced = dict_new();
    if (!commit || !synced || dict_set_int(commit, SYNC_KEY, SYNC_DATA) < 0 ||
        dict_set_int(synced, SYNC_KEY, 1) < 0)
        return -ENOMEM;
    shard->commit_request = TAKE(commit);
    shard->synced_notice = TAKE(synced);
    shard->layout_request = TAKE(layout);
    shard->atomic_request = TAKE(atomic);
    fmutex_init(&shard->listing);
    shard->owners = map_of(0);
    pthread_mutex_init(&shard->mutex, NULL);
    fcond_init(&shard->changed);
    TAILQ_INIT(&shard->lru);
    TAILQ_INIT(&shard->queue);
    shard->storer = (struct shard_worker){
        .xl = xl,
        .name = "shard-attributes",
        .run = shard_store_queued,
        .delay_ns = NS_PER_S,
    };
    shard->deleter = (struct shard_worker){ .xl = xl,
                                            .name = "shard-delete",
                                            .run = shard_delete_marked };
    shard->protector = (struct shard_worker){ .xl = xl,
                                              .name = "shard-protect",
                                              .run = shard_protect };
    shard->opener = (struct shard_worker){ .xl = xl,
                                           .name = "shard-ahead",
                                           .run = shard_open_ahead };
    return 0;
}

static void shard_stop(struct xlator *xl)
{
    struct call call = { .fail_fast = true };
    struct shard_op op = shard_op_of(xl, &call);

    shard_workers_stop(op.shard);
    shard_store_queued(&op);
    shard_blocks_forget(op.shard, NULL, 0);
    for (unsigned i = 0; i < SHARD_DIRS; i++)
        inode_unref(atomic_exchange(&op.shard->dirs[i], NULL));
}

static void shard_fini(struct xlator *xl)
{
    struct shard *shard = xl->state;

    dict_unref(shard->layout_request);
    dict_unref(shard->atomic_request);
    dict_unref(shard->commit_request);
    dict_unref(shard->synced_notice);
    map_clear(&shard->owners, NULL);
    fmutex_fini(&shard->listing);
    pthread_mutex_destroy(&shard->mutex);
}

static int shard_detach(struct xlator *xl)
{
    log_error(xl, 0, "cannot be removed from a running client: large files would look truncated");
    return -EOPNOTSUPP;
}

static void shard_dump(struct xlator *xl, struct dump *dump)
{
    struct shard *shard = xl->state;

    dump_value(dump, "shard-block-size", "%" PRIu64, (uint64_t)shard->block_size);
    dump_value(dump, "lru-max-limit", "%" PRId64, (int64_t)shard->lru_limit);
    HOLD(&shard->mutex);
    dump_value(dump, "inode-count", "%" PRId64, shard->block_count);
}

static const struct option shard_options[] = {
    OPTION_NONE(OPT_BOOL, "shard", .help = "The translator is on when it is in the graph."),
    OPTION_SIZE(struct shard, block_size, "shard-block-size", .fallback = "64MB",
                .min = SHARD_BLOCK_BYTES_MIN, .max = 4398046511104, .flags = OPTION_LIVE,
                .help = "Block size of new files."),
    OPTION_INT(struct shard, lru_limit, "shard-lru-limit", .fallback = "16384", .min = 20,
               .max = INT32_MAX, .flags = OPTION_LIVE, .help = "Resolved blocks that are cached."),
    OPTION_INT(struct shard, deletion_rate, "shard-deletion-rate", .fallback = "100", .min = 100,
               .max = INT32_MAX, .flags = OPTION_LIVE,
               .help = "Blocks that are removed in parallel; at most 256 are."),
    OPTION_BOOL(struct shard, has_lost_blocks, "shard-lost-blocks", .fallback = "off",
                .flags = OPTION_LIVE, .help = "A missing block is an I/O error, not a hole."),
    OPTION_END,
};

/* Another client may have changed the mode. */
static void shard_event(struct xlator *xl, struct xlator *child, enum xlator_event event,
                        void *data)
{
    const struct cache_notice *notice = event == EVENT_CACHE_RECALL ? data : NULL;
    AUTO(inode) inode = notice ? inode_find(xl->graph->inodes, &notice->change->gfid) : NULL;
    struct shard_file *file = inode ? slot_get(&inode->slots, xl) : NULL;

    (void)child;
    if (file) {
        file->recalls++;
        file->check_due_ns = 0;
    }
    xlator_notify(xl, event, data);
}

const struct xlator_type xlator_features_shard = {
    .name = "features/shard",
    .state_size = sizeof(struct shard),
    .options = shard_options,
    .children_min = 1,
    .children_max = 1,
    .splits_files = true,
    .init = shard_init,
    .stop = shard_stop,
    .fini = shard_fini,
    .detach = shard_detach,
    .event = shard_event,
    .forget = shard_forget,
    .release = shard_release,
    .bypass = shard_bypass,
    .lease_ops = &shard_lease_ops,
    .ask = shard_ask,
    .dump = shard_dump,
    .fops = {
        .lk = shard_lk,
        .finodelk = shard_finodelk,
        .readdir = shard_readdir,
        .readdirp = shard_readdirp,
        .getxattr = shard_getxattr,
        .fgetxattr = shard_fgetxattr,
    },
    .any = shard_any,
};
