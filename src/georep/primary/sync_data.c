/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes one inode's data and attributes on the secondary equal to the primary's. */
#include "core/env.h"
#include "fop/bitrot.h"
#include "georep/files.h"
#include "georep/primary/sync.h"

enum {
    CHUNKS_AT_ONCE = 8,
    RANGES_AT_ONCE = 64,        /* of a file that has more: they are probably short */
    SENT_BLIND_MAX = 256 << 10, /* a longer range is compared first */
    READ_BLIND_MAX = 16 << 20,  /* a longer one may be reserved space, even in a dense file */
};

struct copy {
    struct sync *sync;
    struct fd *fd; /* anonymous */
    struct pin pin;
    struct iatt stat;
    uint64_t remote_size; /* beyond it the secondary has nothing that counts */
    uint64_t end;         /* of the file, as reads have found it */
    struct fgroup chunks;
    bool has_written, is_sharded;
    bool is_guarded; /* its zeros may be lost blocks, of which the secondary has the only copies */
    bool only_compares, differs;
    bool only_punches;
    int error;
};

struct chunk {
    struct copy *copy;
    uint64_t offset;
    uint32_t bytes;
    bool compares;
};

static int source_read(const struct copy *copy, uint64_t offset, void *data, uint32_t bytes)
{
    AUTO(fd) fd = fd_ref(copy->pin.fd ?: copy->fd);

    return geo_file_read(fd, copy->sync->graph, offset, data, bytes);
}

static uint64_t source_seek(const struct copy *copy, uint64_t offset, enum seek_what what,
                            uint64_t fallback)
{
    AUTO(fd) fd = fd_ref(copy->pin.fd ?: copy->fd);

    return geo_file_seek(fd, copy->sync->graph, offset, what, fallback);
}

/* Sends the whole block in which that offset lies. Zeros fill it beyond the end of the file, which
 * FINISH cuts off again. */
static int block_replace(struct copy *copy, uint64_t offset, uint32_t block_bytes)
{
    const uint64_t start = offset - offset % block_bytes;

    if (start == offset)
        return 0;
    AUTO_FREE uint8_t *data = calloc(1, block_bytes);
    const struct geo_message request = {
        .stat.gfid = copy->stat.gfid, .offset = start, .data = data, .bytes = block_bytes
    };
    const int ret = data ? source_read(copy, start, data, request.bytes) : -ENOMEM;
    copy->has_written = true;
    return ret < 0 ? ret : link_call(copy->sync->link, GEO_WRITE, &request, NULL);
}

/* The secondary refuses a change whose edge is inside a bad block. A dispersed one has a multiple
 * of the usual block size. */
static int change_send(struct copy *copy, enum geo_op op, struct geo_message *request,
                       struct extent edges)
{
    int ret = link_call(copy->sync->link, op, request, NULL);

    if (copy->is_guarded || !S_ISREG(copy->stat.mode))
        return ret;
    for (uint32_t bytes = SPAN_BYTES; ret == -EIO && bytes <= GEO_CHUNK_BYTES;
         bytes += SPAN_BYTES) {
        request->flags |= op == GEO_FINISH ? GEO_HAS_WRITTEN : 0;
        ret = block_replace(copy, edges.start, bytes) ?: block_replace(copy, edges.end, bytes)
                  ?: link_call(copy->sync->link, op, request, NULL);
    }
    return ret;
}

/* data NULL: a hole. */
static int range_send(struct copy *copy, uint64_t offset, const uint8_t *data, uint64_t bytes)
{
    if (!data)
        bytes = MIN(bytes, copy->remote_size - MIN(offset, copy->remote_size));
    if (bytes == 0)
        return 0;
    if (copy->only_compares) {
        uint64_t found = offset;
        if (!data &&
            secondary_data_find(copy->sync, &copy->stat.gfid, &found, offset + bytes) == 0 &&
            found >= offset + bytes)
            return 0;
        copy->differs = true;
        return -ECANCELED;
    }
    struct geo_message request = { .stat.gfid = copy->stat.gfid,
                                   .offset = offset,
                                   .count = data ? 0 : bytes,
                                   .data = data,
                                   .bytes = data ? (uint32_t)bytes : 0 };
    const struct extent overwritten = { offset, MIN(offset + bytes, copy->remote_size) };
    int ret = copy->is_sharded && !data ? journals_confirm(copy->sync) : 0;
    if (ret == 0 && (copy->is_guarded || (copy->is_sharded && copy->sync->gap == GAP_MEANWHILE)))
        ret = erasure_check(copy->sync, copy->fd, overwritten, data);
    if (ret < 0)
        return ret;
    copy->has_written = true;
    return change_send(copy, GEO_WRITE, &request, (struct extent){ offset, offset + bytes });
}

enum block_kind {
    BLOCK_SAME,
    BLOCK_DATA,
    BLOCK_ZEROS,
};

static enum block_kind kind_of(const uint8_t *data, size_t bytes, struct reader *sums,
                               uint64_t seed)
{
    uint64_t sum;

    if (reader_u64(sums, &sum) == 0 && sum == geo_block_sum(data, bytes, seed))
        return BLOCK_SAME;
    return without_trailing_zeros(data, bytes) > 0 ? BLOCK_DATA : BLOCK_ZEROS;
}

/* A block that is the same may be from an attempt that never synced it. */
static int chunk_copy(const struct chunk *chunk)
{
    struct copy *copy = chunk->copy;
    struct geo_message request = { .stat.gfid = copy->stat.gfid,
                                   .offset = chunk->offset,
                                   .count = chunk->bytes };
    GEO_MESSAGE reply = { 0 };
    AUTO_FREE uint8_t *data = calloc(1, chunk->bytes);

    env_random(&request.stat.rdev, sizeof(request.stat.rdev));
    copy->has_written = true;
    int ret = !data             ? -ENOMEM
              : chunk->compares ? link_call(copy->sync->link, GEO_SUMS, &request, &reply)
                                : 0;
    if (ret == -EIO) /* the secondary's copy is damaged, and is overwritten */
        ret = 0;
    ret = ret ?: source_read(copy, chunk->offset, data, chunk->bytes);
    if (ret >= 0 &&
        (uint32_t)ret < chunk->bytes) /* it has shrunk, or a damaged replica was asked */
        copy->end = MIN(copy->end, chunk->offset + (uint64_t)ret);
    ret = MIN(ret, 0);
    /* A sum past the secondary's end does not show what will be there when the file has grown. */
    const uint64_t stored = copy->remote_size - MIN(copy->remote_size, chunk->offset);
    struct reader sums = reader_of((void *)(uintptr_t)reply.data,
                                   stored >= chunk->bytes
                                       ? reply.bytes
                                       : MIN(reply.bytes,
                                             stored / GEO_BLOCK_BYTES * sizeof(uint64_t)));
    enum block_kind run = BLOCK_SAME;
    for (size_t at = 0, start = 0; ret == 0 && start < chunk->bytes;
         at = MIN(at + GEO_BLOCK_BYTES, chunk->bytes)) {
        const enum block_kind kind = at == chunk->bytes
                                         ? BLOCK_SAME
                                         : kind_of(data + at,
                                                   MIN(chunk->bytes - at, GEO_BLOCK_BYTES), &sums,
                                                   request.stat.rdev);
        if (kind == run && at < chunk->bytes)
            continue;
        if (run != BLOCK_SAME)
            ret = range_send(copy, chunk->offset + start, run == BLOCK_DATA ? data + start : NULL,
                             at - start);
        run = kind;
        start = at;
    }
    return ret;
}

static void chunk_run(void *arg)
{
    AUTO_FREE struct chunk *chunk = arg;
    int ret = chunk_copy(chunk);

    chunk->copy->error = chunk->copy->error ?: ret;
    budget_give(&chunk->copy->sync->bytes, chunk->bytes);
}

static void data_copy(struct copy *copy, uint64_t offset, uint64_t end, bool compares)
{
    while (copy->error == 0 && offset < end) {
        const uint32_t bytes = (uint32_t)MIN(end - offset,
                                             GEO_CHUNK_BYTES - offset % GEO_CHUNK_BYTES);
        struct chunk *chunk = malloc(sizeof(*chunk));
        if (!chunk) {
            copy->error = -ENOMEM;
            return;
        }
        *chunk = (struct chunk){ copy, offset, bytes, compares && offset < copy->remote_size };
        crawl_pace(copy->sync, bytes);
        budget_take(&copy->sync->bytes, bytes);
        if (copy->stat.size <= GEO_CHUNK_BYTES ||
            fgroup_start(&copy->chunks, "chunk", chunk_run, chunk) < 0)
            chunk_run(chunk);
        offset += bytes;
    }
}

static void extent_copy(struct copy *copy, struct extent extent)
{
    const uint64_t end = MIN(extent.end, copy->stat.size);
    const bool is_long = end > extent.start && end - extent.start > SENT_BLIND_MAX;
    const bool may_have_gaps = geo_used_bytes(&copy->stat) < copy->stat.size ||
                               (is_long && end - extent.start > READ_BLIND_MAX);
    const bool seeks = may_have_gaps && (is_long || extent.end > end || copy->only_punches);

    for (uint64_t offset = extent.start; copy->error == 0 && offset < end;) {
        uint64_t data = offset, hole = end;
        if (seeks)
            data = MIN(source_seek(copy, offset, SEEK_FOR_DATA, offset), end);
        if (seeks && data < end)
            hole = MIN(source_seek(copy, data, SEEK_FOR_HOLE, end), end);
        int ret = range_send(copy, offset, NULL, data - offset);
        copy->error = copy->error ?: ret;
        offset = hole > data ? hole : end;
        if (!copy->only_punches)
            data_copy(copy, data, offset, is_long || extent.end > end);
    }
}

static void extents_copy(struct copy *copy, struct extents *extents)
{
    extents_sort(extents);
    fgroup_init(&copy->chunks, extents->count > RANGES_AT_ONCE ? RANGES_AT_ONCE : CHUNKS_AT_ONCE);
    if (extents->is_all)
        extent_copy(copy, (struct extent){ 0, UINT64_MAX });
    for (uint32_t i = 0; i < extents->count; i++)
        extent_copy(copy, extents->list[i]);
    fgroup_wait(&copy->chunks, NULL, NULL);
    fgroup_fini(&copy->chunks);
}

/* Holes and a cut behind the data that did not fit may free the room for the next attempt. */
static void room_make(struct copy *copy, struct extents *extents)
{
    const int error = copy->error;

    copy->sync->lacks_space = true;
    copy->error = 0;
    copy->only_punches = true;
    extents_copy(copy, extents);
    if (copy->stat.size < copy->remote_size) /* the next attempt shows whether it has helped */
        (void)range_send(copy, copy->stat.size, NULL, copy->remote_size - copy->stat.size);
    copy->error = error;
}

/* A disk that cuts a file short or adds to it damages the block in which the file ends, or in which
 * it should end. With bitrot detection a read there fails, before the secondary's size changes. */
static int size_check(const struct copy *copy, const struct extents *written)
{
    const uint64_t size = copy->stat.size, former = copy->remote_size;
    const bool has_left_block = former % SPAN_BYTES != 0 &&
                                size > former - former % SPAN_BYTES + SPAN_BYTES;
    bool may_have_changed = size != former;
    uint8_t byte;

    for (uint32_t i = 0; i < written->count; i++)
        may_have_changed |= written->list[i].end > size;
    if (!may_have_changed || size == 0 || former == 0)
        return 0;
    int ret = source_read(copy, size - 1, &byte, 1);
    if (ret >= 0 && has_left_block)
        ret = source_read(copy, former - 1, &byte, 1);
    return MIN(ret, 0);
}

/* Whether the file may have writes whose records have not been read yet. Size and mtime do not show
 * those if they were copied after them, in this round or in one of the same backlog. */
static bool may_lag(const struct copy *copy, const struct iatt *remote)
{
    const struct sync *sync = copy->sync;
    const struct iatt *stat = &copy->stat;

    return stat->size != remote->size || iatt_time_compare(stat->mtime, remote->mtime) != 0 ||
           sync->phase != SYNC_CURRENT || has_failed(sync, &stat->gfid) ||
           map_get(&sync->copied, &stat->gfid, sizeof(gfid_t));
}

static int begin_send(const struct copy *copy, const struct work *work)
{
    const uint64_t needed = work->must_fit ? geo_used_bytes(&copy->stat) : 0;
    const struct geo_message request = { .stat = { .gfid = copy->stat.gfid, .size = needed } };

    return link_call(copy->sync->link, GEO_BEGIN, &request, NULL);
}

/* Chunks arrive in any order, so a file that grows by several is marked until it is complete. */
static int file_copy(struct copy *copy, const struct work *work, const struct geo_message *remote)
{
    struct extents extents = { .is_large = true };

    copy->remote_size = remote->stat.size;
    copy->end = copy->stat.size;
    copy->error = size_check(copy, &work->extents);
    if (copy->error < 0)
        return copy->error;
    const bool lags = may_lag(copy, &remote->stat);
    if (lags && copy->sync->phase == SYNC_CURRENT &&
        !map_put(&copy->sync->copied, &copy->stat.gfid, sizeof(gfid_t)))
        return -ENOMEM;
    bool is_doubtful = work->is_doubtful || (remote->flags & GEO_IS_PARTIAL) ||
                       (work->gets_name && lags);
    const int guards = image_judge(copy->sync, &copy->stat, copy->remote_size, &is_doubtful);
    if (guards < 0)
        return guards;
    copy->is_guarded = guards;
    copy->is_sharded = may_have_blocks(copy->sync, &copy->stat, copy->remote_size);
    if (is_doubtful)
        extents_add(&extents, 0, UINT64_MAX);
    extents_merge(&extents, &work->extents);
    if (copy->stat.size > copy->remote_size)
        extents_add(&extents, copy->remote_size, UINT64_MAX);
    if (copy->stat.size > copy->remote_size + GEO_CHUNK_BYTES || (remote->flags & GEO_IS_PARTIAL))
        copy->error = begin_send(copy, work);
    extents_copy(copy, &extents);
    if (copy->error == -ENOSPC || copy->error == -EDQUOT)
        room_make(copy, &extents);
    extents_clear(&extents);
    copy->stat.size = copy->end;
    return copy->error;
}

int file_differs(struct sync *sync, const struct iatt *stat)
{
    AUTO(fd) fd = geo_file_of(sync->graph, &stat->gfid);
    struct copy copy = {
        .sync = sync, .fd = fd, .stat = *stat, .remote_size = stat->size, .only_compares = true
    };

    if (!fd)
        return -ENOMEM;
    extents_copy(&copy, &(struct extents){ .is_all = true });
    return copy.differs ? 1 : copy.error;
}

static int attributes_copy(struct copy *copy)
{
    struct sync *sync = copy->sync;
    AUTO(dict) xattrs = NULL;
    struct writer w = { 0 };
    int ret = geo_file_xattrs(sync->graph, &copy->stat.gfid, NULL, &xattrs);

    geo_xattrs_encode(&w, xattrs, sync->settings.keeps);
    struct geo_message request = {
        .flags = sync->settings.keeps | (copy->has_written ? GEO_HAS_WRITTEN : 0),
        .stat = copy->stat,
        .data = w.data,
        .bytes = (uint32_t)w.used,
    };
    ret = ret
              ?: writer_ok(&w)
                 ? change_send(copy, GEO_FINISH, &request, (struct extent){ 0, copy->stat.size })
                 : -ENOMEM;
    writer_fini(&w);
    return ret;
}

/* --- one job for an inode at a time ----------------------------------------------------------- */

bool sync_claim(struct sync *sync, const void *key, size_t bytes)
{
    HOLD(&sync->busy_mutex);
    bool has_waited = false;

    for (; map_get(&sync->busy, key, bytes); has_waited = true)
        fcond_wait(&sync->idle, &sync->busy_mutex, "another job on the inode or name");
    if (!map_put(&sync->busy, key, bytes))
        sync->error = -ENOMEM;
    return has_waited;
}

void sync_release(struct sync *sync, const void *key, size_t bytes)
{
    HOLD(&sync->busy_mutex);
    void *claim = map_get(&sync->busy, key, bytes);

    if (claim)
        map_remove(&sync->busy, claim);
    fcond_wake_all(&sync->idle);
}

/* 1: the secondary lacks that regular file. */
static int remote_stat(struct sync *sync, const struct iatt *stat, struct geo_message *remote)
{
    const struct geo_message request = { .stat.gfid = stat->gfid };
    int ret = link_call(sync->link, GEO_STAT, &request, remote);

    if (ret != -ENOENT)
        return ret;
    if (S_ISREG(stat->mode))
        return 1;
    return names_place(sync, stat) ?: link_call(sync->link, GEO_STAT, &request, remote);
}

/* 1: as from remote_stat. */
static int claimed_sync(struct copy *copy, const gfid_t *gfid, const struct work *work,
                        const struct geo_message *remote)
{
    struct sync *sync = copy->sync;
    GEO_MESSAGE asked = { 0 };
    int ret = sync->error ?: tree_stat(sync->graph, gfid, &copy->stat);

    if (ret == 0 && (copy->stat.flags & IATT_DISPUTED)) /* its size is that of any one copy */
        return -EIO;
    /* It is finished even if it is deleted: its successors may be just as short-lived. */
    if (ret == 0 && work->gets_name)
        ret = pin_take(sync, &copy->pin, &copy->stat);
    if (ret == 0 && !(copy->fd = geo_file_of(sync->graph, gfid)))
        ret = -ENOMEM;
    if (ret == 0 && !remote)
        ret = remote_stat(sync, &copy->stat, &asked);
    if (ret != 0)
        return ret;
    remote = remote ?: &asked;
    /* Records do not show what a change does to lost blocks, so that is left to the retry. */
    if (sync->holds_deletes && !work->is_doubtful && !work->gets_name && has_failed(sync, gfid) &&
        may_have_blocks(sync, &copy->stat, remote->stat.size))
        return 0;
    if (S_ISREG(copy->stat.mode) && remote->stat.size > 0)
        ret = failback_check_write(sync, &copy->stat);
    if (ret == 0 && S_ISREG(copy->stat.mode))
        ret = file_copy(copy, work, remote);
    /* Without the pin, the blocks of a deleted file may have been read as holes. */
    if (ret == 0 && work->gets_name && !copy->pin.fd)
        ret = tree_stat(sync->graph, gfid, &(struct iatt){ 0 });
    return ret < 0 ? ret : attributes_copy(copy);
}

static bool directory_is_gone(struct sync *sync, const gfid_t *gfid)
{
    struct tree_entry entry = { .parent = *gfid };
    int ret = 0;

    for (unsigned i = 0; ret == 0 && !gfid_is_root(&entry.parent) && i < TREE_DEPTH_MAX; i++) {
        const gfid_t at = entry.parent;
        ret = tree_place(sync->graph, &at, &entry);
    }
    return ret == -ENOENT;
}

bool inode_is_displaced(struct sync *sync, const struct iatt *stat)
{
    TREE_NAMES names = { 0 };
    struct iatt other;

    if (!sync->frozen.before || S_ISDIR(stat->mode) || stat->nlink != 1 ||
        tree_names(sync->graph, stat, &names) < 0 || names.count > 0)
        return false;
    AUTO_FREE char *path = tree_path(sync->graph, &stat->gfid);
    return path && tree_resolve(sync->graph, path, &other) == 0 &&
           !gfid_equal(&other.gfid, &stat->gfid);
}

bool inode_is_gone(struct sync *sync, const gfid_t *gfid)
{
    TREE_NAMES names = { 0 };
    struct iatt stat;
    int ret = tree_stat(sync->graph, gfid, &stat);

    if (ret < 0 || S_ISDIR(stat.mode))
        return ret < 0 ? ret == -ENOENT : directory_is_gone(sync, gfid);
    ret = tree_names(sync->graph, &stat, &names);
    if (ret < 0)
        return ret == -ENOENT;
    bool is_gone = names.is_complete || inode_is_displaced(sync, &stat);
    for (uint32_t i = 0; is_gone && i < names.count; i++)
        is_gone = directory_is_gone(sync, &names.list[i].parent);
    return is_gone;
}

/* The secondary's size must be known exactly, so a reply is not used after another job's writes. */
int inode_sync(struct sync *sync, const gfid_t *gfid, const struct work *work,
               const struct geo_message *remote)
{
    struct copy copy = { .sync = sync };

    sync->has_worked = true;
    const bool has_waited = sync_claim(sync, gfid, sizeof(*gfid));
    int ret = claimed_sync(&copy, gfid, work, has_waited ? NULL : remote);
    pin_release(sync, &copy.pin);
    if (copy.fd)
        fd_unref(copy.fd);
    sync_release(sync, gfid, sizeof(*gfid));
    if (ret > 0) {
        ret = work->gets_name ? -EAGAIN : names_place(sync, &copy.stat);
        ret = ret == -EALREADY ? 0 : ret;
    }
    if (ret != -ENOENT && ret != -ESTALE)
        return ret;
    if (!inode_is_gone(sync, gfid))
        return -EAGAIN;
    if (work->gets_name || work->extents.count > 0 || work->extents.is_all)
        vanished_note(sync, gfid);
    return work->gets_name ? -ESTALE : 0;
}
