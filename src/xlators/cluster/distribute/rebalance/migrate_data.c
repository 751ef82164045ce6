/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copying a file's contents while clients go on writing to it. Holes stay holes. */
#include <endian.h>
#include <stdlib.h>

#include "fop/fragments.h"
#include "xlators/cluster/distribute/rebalance/migrate.h"

enum {
    CHUNK_BYTES = 1 << 20,
    FINAL_BYTES = 8 << 20, /* so much may be left to copy while the file is frozen */
    ROUNDS_MAX = 16,
    FREE_ROUNDS = 2, /* after these, the brick slows down writers that outrun the copy */
    FIND_DATA = 0,
    FIND_HOLE = 1,
};

struct fanout *migration_command(struct migration *migration, enum migration_command command,
                                 uint64_t dirty_limit)
{
    AUTO(dict) xdata = dht_migration_request(&migration->stat.gfid, NULL);
    const struct ipc_args args = { .op = (int32_t)command, .xdata = xdata };

    if (!xdata || (dirty_limit && dict_set_uint(xdata, MIGRATION_LIMIT_KEY, dirty_limit) < 0))
        return NULL;
    return subvol_bricks_call(migration->source, &migration->call, FOP_IPC, &args);
}

static int on_target(struct migration *migration, enum fop op, const void *args)
{
    return subvol_bricks_run(migration->target, &migration->call, op, args);
}

/* Copies are read from the first brick and written to all. Fragments go to their like. */
static uint32_t position_count(const struct migration *migration)
{
    return migration->has_fragments ? subvol_replicas(migration->source)->child_count : 1;
}

static struct xlator *source_brick(const struct migration *migration)
{
    return migration->has_fragments
               ? subvol_replicas(migration->source)->children[migration->position]
               : subvol_first_brick(migration->source);
}

static struct fanout *copy_call(struct migration *migration, enum fop op, const void *args)
{
    if (!migration->has_fragments)
        return subvol_bricks_call(migration->target, &migration->call, op, args);
    struct fanout *fan = fanout_new(&migration->call, 1);
    if (!fan)
        return NULL;
    fan->leg[0].call.fail_fast = true;
    fanout_start(fan, 0, subvol_replicas(migration->target)->children[migration->position], op,
                 args);
    fanout_wait(fan);
    return fan;
}

static int discard(struct migration *migration, const struct discard_args *hole)
{
    assert(migration->is_tracked && hole->fd == migration->target_fd);
    AUTO(fanout) fan = copy_call(migration, FOP_DISCARD, hole);

    return dht_first_error(fan);
}

static int resize_target(struct migration *migration, uint64_t size)
{
    assert(migration->is_tracked && migration->target_fd);
    const struct ftruncate_args args = { .fd = migration->target_fd, .offset = size };
    int ret = size == migration->target_size && !migration->has_fragments
                  ? 0
                  : on_target(migration, FOP_FTRUNCATE, &args);

    migration->target_size = size;
    return ret;
}

/* Returns the number of bytes; 0 if the file has been truncated meanwhile. */
static int copy_chunk(struct migration *migration, uint64_t offset, uint32_t size)
{
    const struct undo_request request = { .step = UNDO_READ, .data_bricks = 1 };
    AUTO(dict) xdata = NULL;
    DHT_REPLY(readv) data = { 0 };

    if (migration->has_fragments && words_put(&xdata, UNDO_KEY, &request, sizeof(request)) < 0)
        return -ENOMEM;
    const struct readv_args read = {
        .fd = migration->source_fd, .offset = offset, .size = size, .xdata = xdata
    };
    int bytes = fop_readv(source_brick(migration), &migration->call, &read, &data);
    if (bytes <= 0)
        return bytes;
    const struct writev_args write = { .fd = migration->target_fd,
                                       .offset = offset,
                                       .payload = data.payload };
    AUTO(fanout) fan = copy_call(migration, FOP_WRITEV, &write);
    if (!fan)
        return -ENOMEM;
    migration->target_size = MAX(migration->target_size, offset + (uint64_t)bytes);
    for (uint32_t i = 0; i < fan->count; i++)
        if (fan->leg[i].ret != bytes)
            return fan->leg[i].ret < 0 ? fan->leg[i].ret : -ENOSPC;
    const int ret = migration->pace && migration->is_first_pass
                        ? migration->pace(migration, (uint64_t)bytes)
                        : 0;
    if (ret < 0)
        return ret;
    return migration->goes_on(migration, (uint64_t)bytes) ? bytes : -ECANCELED;
}

static int copy_bytes(struct migration *migration, uint64_t start, uint64_t end)
{
    while (start < end) {
        int ret = copy_chunk(migration, start, (uint32_t)MIN(end - start, (uint64_t)CHUNK_BYTES));
        if (ret <= 0)
            return ret;
        start += (uint64_t)ret;
    }
    return 0;
}

/* Advances *offset to the next data or hole, at most to end. */
static int seek(struct migration *migration, int32_t what, uint64_t *offset, uint64_t end)
{
    const struct seek_args args = { .fd = migration->source_fd, .offset = *offset, .what = what };
    DHT_REPLY(seek) reply = { 0 };

    int ret = *offset < end ? fop_seek(source_brick(migration), &migration->call, &args, &reply)
                            : -ENXIO;
    *offset = ret < 0 ? end : MIN(reply.offset, end);
    return ret == -ENXIO ? 0 : MIN(ret, 0);
}

/* Below stale_end the target may have old data where the source now has a hole. */
static int copy_range(struct migration *migration, uint64_t start, uint64_t end, uint64_t stale_end)
{
    int ret = 0;

    if (end - start <= BUF_BYTES_MIN)
        return copy_bytes(migration, start, end);
    while (start < end && ret == 0) {
        uint64_t data = start;
        ret = seek(migration, FIND_DATA, &data, end);
        const struct discard_args hole = { .fd = migration->target_fd,
                                           .offset = start,
                                           .size = data - start };
        if (ret == 0 && data > start && start < stale_end && discard(migration, &hole) < 0)
            ret = copy_bytes(migration, start, data);
        start = data;
        if (ret == 0)
            ret = seek(migration, FIND_HOLE, &start, end);
        if (ret == 0)
            ret = copy_bytes(migration, data, start);
    }
    return ret;
}

/* The ranges that count are those of the brick that is read. */
static int64_t copy_changed_ranges(struct migration *migration, const struct fanout *replies,
                                   uint64_t old_size)
{
    const struct dict_value *value = dict_get(replies->leg[migration->position].reply.ipc.xdata,
                                              MIGRATION_RANGES_KEY);
    uint64_t size = migration->stat.size;
    uint64_t bytes = size - old_size;
    struct migration_range range;
    int ret = 0;

    for (size_t at = 0; ret == 0 && value && value->data && at + sizeof(range) <= value->bytes;
         at += sizeof(range)) {
        memcpy(&range, (const char *)value->data + at, sizeof(range));
        uint64_t start = be64toh(range.start), end = be64toh(range.end);
        end = MIN(end, old_size);
        if (start < end) {
            ret = copy_range(migration, start, end, old_size);
            bytes += end - start;
        }
    }
    if (ret == 0)
        ret = copy_range(migration, old_size, size, 0);
    return ret < 0 ? ret : (int64_t)bytes;
}

int64_t migration_copy_changes(struct migration *migration, const struct fanout *replies)
{
    const uint64_t old_size = MIN(migration->stat.size, migration->target_size);
    int64_t bytes = 0;

    for (uint32_t i = 0; i < position_count(migration); i++) {
        migration->position = i;
        int64_t copied = copy_changed_ranges(migration, replies, old_size);
        if (copied < 0)
            return copied;
        bytes += copied;
    }
    return resize_target(migration, migration->stat.size) ?: bytes;
}

static int64_t copy_round(struct migration *migration, uint64_t dirty_limit)
{
    const struct fsync_args sync = { .fd = migration->target_fd, .datasync = 1 };
    const struct fstat_args args = { .fd = migration->source_fd };
    DHT_REPLY(fstat) now = { 0 };

    /* Otherwise the whole file would be written out while it is frozen. */
    int ret = on_target(migration, FOP_FSYNC, &sync);
    if (ret < 0)
        return ret;
    AUTO(fanout) changes = migration_command(migration, MIGRATION_CHANGES, dirty_limit);
    ret = dht_first_error(changes);
    if (ret == 0)
        ret = fop_fstat(subvol_first_brick(migration->source), &migration->call, &args, &now);
    if (ret < 0 || now.stat.nlink == 0)
        return ret < 0 ? ret : -ENOENT;
    migration->stat = now.stat;
    return migration_copy_changes(migration, changes);
}

/* The size in migration->stat predates the tracking. If the file has shrunk since, the excess
 * stays a hole, which is right wherever no tracked write has gone. */
int migration_copy(struct migration *migration)
{
    uint64_t size = migration->stat.size;
    const struct fallocate_args space = { .fd = migration->target_fd, .size = size };
    bool is_dense = migration->stat.blocks * 512 >= size;

    int ret = resize_target(migration, 0);
    if (ret == 0 && is_dense && size > CHUNK_BYTES) { /* a preallocated file stays so */
        ret = on_target(migration, FOP_FALLOCATE, &space);
        ret = ret == -EOPNOTSUPP ? 0 : ret;
    }
    migration->is_first_pass = true;
    for (uint32_t i = 0; i < position_count(migration) && ret == 0; i++) {
        migration->position = i;
        ret = is_dense && size <= CHUNK_BYTES ? copy_bytes(migration, 0, size)
                                              : copy_range(migration, 0, size, 0);
    }
    migration->is_first_pass = false;
    if (ret == 0 && migration->target_size != size) /* fragments are resized again at the end */
        ret = resize_target(migration, size);
    int64_t left = ret < 0 ? ret : (int64_t)size;
    for (unsigned round = 0; left > FINAL_BYTES; round++) {
        if (round == ROUNDS_MAX)
            return -EBUSY;
        left = copy_round(migration, round < FREE_ROUNDS ? 0 : (uint64_t)left / 4);
    }
    return (int)MIN(left, 0);
}
