/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copying a file's contents while clients go on writing to it. Holes stay holes, and reserved
 * space stays reserved. */
#include <endian.h>
#include <linux/falloc.h>
#include <stdlib.h>

#include "fop/allocation.h"
#include "fop/fragments.h"
#include "fop/holes.h"
#include "xlators/cluster/distribute/rebalance/migrate.h"

#define BRIEF_PASS_NS (2 * NS_PER_S)

enum {
    CHUNK_BYTES = 1 << 20,
    SHORT_RANGE_BYTES = 64 << 10, /* it is read without asking what is there */
    XATTR_BYTES = 16 << 10,       /* that a small file may occupy beside its data */
    PAGE_BYTES = 4096,
    SMALL_PASS_BYTES = 8 << 20,
    RANGES_AT_ONCE = 16,
    PASSES_MAX = 32,
    FREE_PASSES = 2, /* after these, the brick slows down writers that outrun the copy */
    PAGES_MAX = 512, /* of a pass: more than one brick can have */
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

static int copy_run(struct migration *migration, enum fop op, const void *args)
{
    AUTO(fanout) fan = copy_call(migration, op, args);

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

/* --- one range --- */

static int chunk_read(struct migration *migration, uint64_t offset, uint32_t size,
                      struct readv_reply *ret_data)
{
    const struct undo_request request = { .step = UNDO_READ, .data_bricks = 1 };
    struct call call = migration->call;
    AUTO(dict) xdata = NULL;

    if (migration->has_fragments && words_put(&xdata, UNDO_KEY, &request, sizeof(request)) < 0)
        return -ENOMEM;
    const struct readv_args read = {
        .fd = migration->source_fd, .offset = offset, .size = size, .xdata = xdata
    };
    if (!migration->has_fragments && subvol_brick_count(migration->source) > 1)
        return migration_read_confirmed(migration, &read, ret_data);
    return fop_readv(source_brick(migration), &call, &read, ret_data);
}

static int chunk_write(struct migration *migration, uint64_t offset, const struct payload *payload)
{
    const struct writev_args write = { .fd = migration->target_fd,
                                       .offset = offset,
                                       .payload = *payload };
    AUTO(fanout) fan = copy_call(migration, FOP_WRITEV, &write);

    if (!fan)
        return -ENOMEM;
    migration->target_size = MAX(migration->target_size, offset + payload->bytes);
    for (uint32_t i = 0; i < fan->count; i++)
        if (fan->leg[i].ret != (int)payload->bytes)
            return fan->leg[i].ret < 0 ? fan->leg[i].ret : -ENOSPC;
    const int ret = migration->pace && migration->is_first_pass
                        ? migration->pace(migration, payload->bytes)
                        : 0;
    if (ret < 0)
        return ret;
    return migration->goes_on(migration, payload->bytes) ? 0 : -ECANCELED;
}

/* It ends early if the file has been truncated meanwhile. */
static int copy_bytes(struct migration *migration, uint64_t start, uint64_t end)
{
    while (start < end) {
        DHT_REPLY(readv) data = { 0 };
        int ret = chunk_read(migration, start, (uint32_t)MIN(end - start, (uint64_t)CHUNK_BYTES),
                             &data);
        if (ret <= 0)
            return ret;
        ret = chunk_write(migration, start, &data.payload);
        if (ret < 0)
            return ret;
        start += data.payload.bytes;
    }
    return 0;
}

static int source_seek(void *arg, const struct seek_args *in, struct seek_reply *out)
{
    const struct migration *migration = arg;
    struct call call = migration->call;

    return fop_seek(source_brick(migration), &call, in, out);
}

/* Where the target cannot punch a hole, it gets the zeros. */
static int punch(struct migration *migration, uint64_t start, uint64_t end)
{
    const struct discard_args hole = { .fd = migration->target_fd,
                                       .offset = start,
                                       .size = end - start };

    assert(migration->is_tracked);
    return copy_run(migration, FOP_DISCARD, &hole) < 0 ? copy_bytes(migration, start, end) : 0;
}

static int reserve(struct migration *migration, uint64_t start, uint64_t end)
{
    const struct fallocate_args space = { .fd = migration->target_fd,
                                          .flags = FALLOC_FL_KEEP_SIZE,
                                          .offset = start,
                                          .size = end - start };
    const int ret = copy_run(migration, FOP_FALLOCATE, &space);

    return ret == -EOPNOTSUPP ? 0 : ret;
}

static bool is_dense(const struct migration *migration)
{
    return migration->stat.blocks * 512 >= migration->stat.size;
}

/* Long ranges of data are reserved too, so that the copy is contiguous. */
static int reserve_allocated(struct migration *migration, const struct allocation *map)
{
    int ret = 0;

    if (!map->knows_reservations && migration->is_first_pass && is_dense(migration))
        return reserve(migration, map->start, map->end);
    for (uint32_t i = 0; ret == 0 && i < map->allocated.count; i++) {
        const uint64_t start = map->allocated.ranges[i].start;
        const uint64_t end = MIN(map->allocated.ranges[i].end, map->end);
        uint64_t data_end;
        if (start < end && (allocation_at(map, start, &data_end) != ALLOCATION_DATA ||
                            data_end < end || end - start > CHUNK_BYTES))
            ret = reserve(migration, start, end);
    }
    return ret;
}

/* Below stale_end the target may have old data where the source now has none. */
static int copy_mapped(struct migration *migration, const struct allocation *map,
                       uint64_t stale_end)
{
    int ret = 0;

    for (uint64_t at = map->start, end; ret == 0 && at < MIN(map->end, stale_end); at = end)
        if (allocation_at(map, at, &end) != ALLOCATION_DATA)
            ret = punch(migration, at, end);
    if (ret == 0)
        ret = reserve_allocated(migration, map);
    for (uint64_t at = map->start, end; ret == 0 && at < map->end; at = end)
        if (allocation_at(map, at, &end) == ALLOCATION_DATA)
            ret = copy_bytes(migration, at, end);
    return ret;
}

static int copy_range(struct migration *migration, uint64_t start, uint64_t end, uint64_t stale_end)
{
    int ret = 0;

    while (ret == 0 && start < end) {
        AUTO_FREE struct allocation *map = NULL;
        ret = allocation_fetch(source_seek, migration, migration->source_fd, start, end, &map);
        if (ret < 0)
            return ret;
        ret = copy_mapped(migration, map, stale_end);
        start = map->end;
    }
    return ret;
}

static bool has_empty_page(const struct payload *payload)
{
    for (uint32_t i = 0; i < payload->segs; i++) {
        const struct iovec *iov = &payload->iov[i];
        for (size_t at = 0; at < iov->iov_len; at += PAGE_BYTES)
            if (is_zeros((const char *)iov->iov_base + at, MIN(iov->iov_len - at, PAGE_BYTES)))
                return true;
    }
    return false;
}

/* For a range that is probably all data, which its bytes can prove. */
static int copy_short_range(struct migration *migration, uint64_t start, uint64_t end,
                            uint64_t stale_end)
{
    DHT_REPLY(readv) data = { 0 };

    assert(end - start <= CHUNK_BYTES);
    const int ret = start < end ? chunk_read(migration, start, (uint32_t)(end - start), &data) : 0;
    if (ret <= 0)
        return ret;
    if ((uint64_t)ret == end - start && !has_empty_page(&data.payload))
        return chunk_write(migration, start, &data.payload);
    return copy_range(migration, start, end, stale_end);
}

/* --- what has changed --- */

struct changes {
    struct migration *migration;
    const struct dict_value *ranges; /* disjoint, so their order does not matter */
    size_t next;
    uint64_t old_size, bytes;
    int error;
};

static bool change_next(struct changes *changes, struct migration_range *ret_range)
{
    const struct dict_value *ranges = changes->ranges;

    if (changes->error < 0 || !ranges || !ranges->data ||
        changes->next >= ranges->bytes / sizeof(*ret_range))
        return false;
    memcpy(ret_range, (const char *)ranges->data + changes->next++ * sizeof(*ret_range),
           sizeof(*ret_range));
    ret_range->end = MIN(be64toh(ret_range->end), changes->old_size);
    ret_range->start = MIN(be64toh(ret_range->start), ret_range->end);
    return true;
}

static void changes_copy(void *arg)
{
    struct changes *changes = arg;

    for (struct migration_range range; change_next(changes, &range);) {
        const uint64_t bytes = range.end - range.start;
        const int ret = (bytes <= SHORT_RANGE_BYTES ? copy_short_range
                                                    : copy_range)(changes->migration, range.start,
                                                                  range.end, changes->old_size);
        changes->error = changes->error ?: ret;
        changes->bytes += bytes;
    }
}

/* The ranges that count are those of the brick that is read. */
static int64_t copy_changed_ranges(struct migration *migration, const struct fanout *replies,
                                   uint64_t old_size)
{
    struct changes changes = {
        .migration = migration,
        .ranges = dict_get(replies->leg[migration->position].reply.ipc.xdata, MIGRATION_RANGES_KEY),
        .old_size = old_size,
    };
    const size_t count = changes.ranges ? changes.ranges->bytes / sizeof(struct migration_range)
                                        : 0;
    const uint64_t size = migration->stat.size;
    struct fgroup helpers;

    fgroup_init(&helpers, 0);
    for (size_t i = 1; i < MIN(count, (size_t)RANGES_AT_ONCE); i++)
        if (fgroup_start(&helpers, "migrate-ranges", changes_copy, &changes) < 0)
            break;
    changes_copy(&changes);
    fgroup_wait(&helpers, NULL, NULL);
    fgroup_fini(&helpers);
    const int ret = changes.error ?: copy_range(migration, old_size, size, 0);
    return ret < 0 ? ret : (int64_t)(changes.bytes + size - old_size);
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

int migration_copy_doubted(struct migration *migration)
{
    __attribute__((cleanup(range_map_clear))) struct range_map doubted = migration->doubted;
    const uint64_t size = migration->stat.size;
    int ret = 0;

    migration->doubted = (struct range_map){ 0 };
    range_map_sort(&doubted);
    for (uint64_t at = 0, end; ret == 0 && (at = range_map_next(&doubted, at)) < size; at = end) {
        end = MIN(range_map_next_gap(&doubted, at), size);
        ret = copy_range(migration, at, end, end);
    }
    return ret;
}

int migration_copy_excess(struct migration *migration)
{
    const uint64_t size = migration->stat.size;
    int ret = 0;

    if (size <= CHUNK_BYTES && migration->stat.blocks * 512 <= size + XATTR_BYTES)
        return 0;
    for (uint32_t i = 0; i < position_count(migration) && ret == 0; i++) {
        migration->position = i;
        for (uint64_t at = (size + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
             ret == 0 && at < INT64_MAX;) {
            AUTO_FREE struct allocation *map = NULL;
            ret = allocation_fetch(source_seek, migration, migration->source_fd, at, INT64_MAX,
                                   &map);
            if (ret < 0)
                return ret;
            ret = reserve_allocated(migration, map);
            at = map->end;
        }
    }
    return ret;
}

/* --- passes --- */

static int source_stat(struct migration *migration, struct iatt *ret_stat)
{
    const struct fstat_args args = { .fd = migration->source_fd };
    DHT_REPLY(fstat) now = { 0 };
    const int ret = fop_fstat(subvol_first_brick(migration->source), &migration->call, &args, &now);

    if (ret < 0 || now.stat.nlink == 0)
        return ret < 0 ? ret : -ENOENT;
    *ret_stat = now.stat;
    return 0;
}

/* The listing may be hours old, and counts all fragments. */
int64_t migration_measure(struct migration *migration)
{
    struct iatt stat = migration->stat;
    const int ret = stat.size > CHUNK_BYTES ? source_stat(migration, &stat) : 0;

    return ret < 0 ? ret : (int64_t)MIN(stat.blocks, (uint64_t)INT64_MAX / 512) * 512;
}

static bool pass_goes_on(const struct migration *migration, const struct fanout *replies)
{
    for (uint32_t i = 0; i < position_count(migration); i++)
        if (dict_get(replies->leg[i].reply.ipc.xdata, MIGRATION_MORE_KEY))
            return true;
    return false;
}

static int64_t copy_pass(struct migration *migration, uint64_t dirty_limit)
{
    const struct fsync_args sync = { .fd = migration->target_fd, .datasync = 1 };
    int64_t bytes = 0;

    /* Otherwise the whole file would be written out while it is frozen. */
    int ret = on_target(migration, FOP_FSYNC, &sync);
    for (unsigned page = 0; ret == 0 && page < PAGES_MAX; page++) {
        AUTO(fanout) changes = migration_command(migration, MIGRATION_CHANGES, dirty_limit);
        ret = dht_first_error(changes) ?: source_stat(migration, &migration->stat);
        const int64_t copied = ret ?: migration_copy_changes(migration, changes);
        if (copied < 0)
            return copied;
        bytes += copied;
        if (!pass_goes_on(migration, changes))
            return bytes;
    }
    return ret ?: -EBUSY;
}

/* Until a pass is small and brief. One of these suffices once the passes shrink no further: disks
 * can be slow, and writers can have more in flight than a small pass has. */
static int catch_up(struct migration *migration, uint64_t size)
{
    uint64_t previous = size;

    for (unsigned pass = 0; pass < PASSES_MAX; pass++) {
        const uint64_t began_ns = env_now_ns();
        /* Most doubts come from writes that were on their way, and need not prolong the freeze. */
        const int64_t copied = (pass < FREE_PASSES ? migration_copy_doubted(migration) : 0)
                                   ?: copy_pass(migration,
                                                pass < FREE_PASSES ? 0 : previous / 4 + 1);
        if (copied < 0)
            return (int)copied;
        const bool is_small = copied <= SMALL_PASS_BYTES;
        const bool is_brief = env_now_ns() - began_ns <= BRIEF_PASS_NS;
        const bool has_stalled = pass > FREE_PASSES && (uint64_t)copied >= previous / 2;
        if (has_stalled ? is_small || is_brief : is_small && is_brief)
            return 0;
        previous = (uint64_t)copied;
    }
    return -EBUSY;
}

/* The size in migration->stat predates the tracking. If the file has shrunk since, the excess
 * stays a hole, which is right wherever no tracked write has gone. */
int migration_copy(struct migration *migration)
{
    const uint64_t size = migration->stat.size;
    const bool is_short = size <= CHUNK_BYTES && is_dense(migration);

    int ret = resize_target(migration, 0);
    if (ret == 0 && !is_short) /* a full brick accepts writes to reserved space within the size */
        ret = resize_target(migration, size);
    migration->is_first_pass = true;
    for (uint32_t i = 0; i < position_count(migration) && ret == 0; i++) {
        migration->position = i;
        ret = (is_short ? copy_short_range : copy_range)(migration, 0, size, 0);
    }
    migration->is_first_pass = false;
    if (ret == 0 && migration->target_size != size) /* fragments are resized again at the end */
        ret = resize_target(migration, size);
    return ret < 0 || size <= SMALL_PASS_BYTES ? ret : catch_up(migration, size);
}
