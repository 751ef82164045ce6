/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/trash/sets.h"

#include <endian.h>
#include <stdio.h>

#include "fop/cluster_keys.h"
#include "fop/migration.h"
#include "fop/shard_names.h"
#include "graph/gate.h"

#define OPEN_COUNT_KEY "glusterfs.open-fd-count"

enum {
    SHARDS_LOOKED_UP_MAX = 256,
    SETTLE_MS_MAX = 60000,
};

/* Returns the translator whose children are the sets. It is valid until sets_leave. */
static struct xlator *sets_enter(const struct trash_io *io)
{
    if (io->is_background)
        graph_enter(io->xl->graph);
    for (struct xlator *xl = io->xl; xl->child_count > 0; xl = xl->children[0])
        if (xl->type->spreads_files)
            return xl;
    return io->xl;
}

static void sets_leave(const struct trash_io *io)
{
    if (io->is_background)
        graph_leave(io->xl->graph);
}

uint32_t trash_sets_count(const struct trash_io *io)
{
    const uint32_t count = sets_enter(io)->child_count;

    sets_leave(io);
    return count;
}

int trash_sets_check_up(const struct trash_io *io)
{
    const struct xlator *xl = sets_enter(io);
    bool is_whole = true;

    for (uint32_t i = 0; xl->type->spreads_files && i < xl->child_count; i++)
        is_whole &= xl->children[i]->told == EVENT_CHILD_UP;
    sets_leave(io);
    return is_whole ? 0 : -ENOTCONN;
}

int trash_set_call(const struct trash_io *io, uint32_t set, enum fop op, const void *args,
                   void *reply)
{
    struct xlator *xl = sets_enter(io);
    struct call call = io->call;

    if (set != TRASH_ALL_SETS)
        xl = set < xl->child_count ? xl->children[set] : NULL;
    else if (xl == io->xl)
        xl = first_child(xl);
    const int ret = xl ? fop_call(xl, &call, op, args, reply) : -ENOTCONN;
    sets_leave(io);
    return MIN(ret, 0);
}

int trash_set_statfs(const struct trash_io *io, uint32_t set, struct fsstat *ret_stat)
{
    AUTO(inode) root = trash_inode(io, &gfid_root);
    const struct statfs_args in = { .inode = root };
    struct statfs_reply out = { 0 };
    const int ret = root ? trash_set_call(io, set, FOP_STATFS, &in, &out) : -ENOMEM;

    *ret_stat = out.statfs;
    statfs_reply_fini(&out);
    return ret;
}

uint64_t trash_set_settle(const struct trash_io *io, uint32_t set)
{
    AUTO(inode) root = trash_inode(io, &gfid_root);
    AUTO(dict) xdata = dict_new();
    const struct statfs_args in = { .inode = root, .xdata = xdata };
    struct statfs_reply out = { 0 };
    int64_t delay_ms = 0;

    if (root && xdata && dict_set_int(xdata, SETTLE_SPACE_KEY, 1) == 0 &&
        trash_set_call(io, set, FOP_STATFS, &in, &out) == 0)
        (void)dict_get_int(out.xdata, SETTLE_SPACE_KEY, &delay_ms); /* most bricks have none */
    statfs_reply_fini(&out);
    return MIN((uint64_t)delay_ms, (uint64_t)SETTLE_MS_MAX);
}

/* 0: the file is not sharded. */
static uint64_t shard_bytes_of(const struct dict *xdata)
{
    const struct dict_value *value = dict_get(xdata, SHARD_BLOCK_SIZE_KEY);
    uint64_t word = 0;

    if (value && value->data && value->bytes == sizeof(word))
        memcpy(&word, value->data, sizeof(word));
    return be64toh(word);
}

/* The bytes that an inode takes on the set, without shards. -ENOENT: it is elsewhere. name: as for
 * trash_lookup. *shard_bytes is set only for a sharded file. */
static int64_t part_find(const struct trash_io *io, uint32_t set, const gfid_t *dir,
                         const char *name, uint64_t *shard_bytes)
{
    AUTO(inode) inode = trash_inode(io, dir);
    AUTO(dict) xdata = dict_new();
    const struct lookup_args in = {
        .inode = *name ? NULL : inode, .parent = *name ? inode : NULL, .name = name, .xdata = xdata
    };
    struct lookup_reply out = { 0 };

    if (!inode || !xdata || dict_set_uint(xdata, SHARD_BLOCK_SIZE_KEY, sizeof(uint64_t)) < 0)
        return -ENOMEM;
    int ret = trash_set_call(io, set, FOP_LOOKUP, &in, &out);
    const int64_t bytes = (int64_t)(out.stat.blocks * 512 & INT64_MAX);
    *shard_bytes = shard_bytes_of(out.xdata) ?: *shard_bytes;
    if (trash_is_gone(ret) || ret == -EIO || (ret == 0 && out.stat.mode == LINKTO_MODE))
        ret = -ENOENT;
    lookup_reply_fini(&out);
    return ret ?: bytes;
}

static int64_t shards_sum(const struct trash_io *io, uint32_t set, const gfid_t *file,
                          unsigned last)
{
    char text[UUID_TEXT_SIZE], name[NAME_MAX + 1];
    gfid_t dir;
    int64_t sum = gfid_parse(SHARD_DIR_GFID, &dir);

    for (unsigned number = 1; number <= last; number++) {
        snprintf(name, sizeof(name), "%s.%u", gfid_format(file, text), number);
        const int64_t bytes = part_find(io, set, &dir, name, &(uint64_t){ 0 });
        if (bytes < 0 && bytes != -ENOENT)
            return bytes;
        sum += MAX(bytes, 0);
    }
    return sum;
}

int64_t trash_set_share(const struct trash_io *io, uint32_t set, const gfid_t *file, uint64_t bytes,
                        uint64_t size)
{
    const uint32_t count = trash_sets_count(io);
    uint64_t shard_bytes = UINT64_MAX;

    if (count <= 1)
        return (int64_t)bytes;
    for (uint32_t i = 0; i < (MAX(bytes, size) > SHARD_BLOCK_BYTES_MIN ? count : 1); i++) {
        const int64_t found = part_find(io, (set + i) % count, file, "", &shard_bytes);
        if (found == -ENOENT)
            continue;
        if (found < 0)
            return found;
        const int64_t base = (int64_t)MIN(bytes, size ? (uint64_t)found : shard_bytes);
        const int64_t shards = size && size / shard_bytes <= SHARDS_LOOKED_UP_MAX
                                   ? shards_sum(io, set, file, (unsigned)(size / shard_bytes))
                                   : ((int64_t)bytes - base) / count;
        return i == 0 && shards >= 0 ? base + shards : shards ?: -ENOENT;
    }
    return -ENOENT;
}

/* features/shard frees a file's blocks only when enough bricks confirm that it is gone. */
static bool can_confirm_deletions(const struct trash_io *io)
{
    gfid_t absent;

    trash_gfid_generate(&absent);
    AUTO(inode) inode = trash_inode(io, &absent);
    AUTO(dict) xdata = dict_new();
    const struct lookup_args in = { .inode = inode, .name = "", .xdata = xdata };
    struct lookup_reply out = { 0 };
    if (!inode || !xdata || dict_set_uint(xdata, UNLINKED_KEY, 1) < 0 ||
        dict_set_int(xdata, DISCARDED_KEY, 1) < 0)
        return false;
    const int ret = trash_set_call(io, TRASH_ALL_SETS, FOP_LOOKUP, &in, &out);
    lookup_reply_fini(&out);
    return trash_is_gone(ret);
}

bool trash_file_is_pinned(const struct trash_io *io, const gfid_t *file, uint64_t size,
                          bool counts_opens)
{
    AUTO(inode) inode = trash_inode(io, file);
    AUTO(dict) xdata = dict_new();
    const struct lookup_args in = { .inode = inode, .name = "", .xdata = xdata };
    struct lookup_reply out = { 0 };
    int64_t opens = 0;

    if (!inode || !xdata || dict_set_uint(xdata, OPEN_COUNT_KEY, 0) < 0 ||
        dict_set_uint(xdata, SHARD_BLOCK_SIZE_KEY, sizeof(uint64_t)) < 0)
        return false;
    const int ret = trash_set_call(io, TRASH_ALL_SETS, FOP_LOOKUP, &in, &out);
    const bool has_shards = size > (shard_bytes_of(out.xdata) ?: size);
    const bool is_open = dict_get_int(out.xdata, OPEN_COUNT_KEY, &opens) == 0 && opens > 0;
    lookup_reply_fini(&out);
    return ret == 0 && ((is_open && counts_opens) || (has_shards && !can_confirm_deletions(io)));
}
