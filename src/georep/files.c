/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/files.h"

#include <fcntl.h>
#include <jansson.h>

#include "core/sync.h"
#include "fop/cluster_keys.h"
#include "fop/space_limits.h"
#include "fop/standing.h"
#include "fop/topology_wire.h"
#include "georep/message.h"
#include "graph/gate.h"
#include "graph/graph.h"

enum {
    SECTOR_BYTES = 512
};

struct fd *geo_file_of(struct graph *graph, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(graph->inodes, gfid);

    return inode ? fd_anonymous(inode) : NULL;
}

int geo_file_open(struct graph *graph, const gfid_t *gfid, struct fd **ret_fd)
{
    AUTO(inode) inode = inode_get(graph->inodes, gfid);
    AUTO(fd) fd = inode ? fd_new(inode, O_RDONLY, PID_GSYNCD) : NULL;
    const struct open_args in = { .inode = inode, .fd = fd, .flags = O_RDONLY };
    const int ret = fd ? tree_call(graph, FOP_OPEN, &in, NULL) : -ENOMEM;

    if (ret >= 0)
        *ret_fd = TAKE(fd);
    return MIN(ret, 0);
}

int geo_hashed_set(struct graph *graph, const struct tree_entry *entry)
{
    char parent[UUID_TEXT_SIZE];
    json_auto_t *answer = json_object();
    json_auto_t *request = json_pack("{s:s, s:o}", "parent", gfid_format(&entry->parent, parent),
                                     "name", json_string_nocheck(entry->name));

    graph_enter(graph);
    const int ret = graph_ask(graph, HASHED_SUBVOLUME_REQUEST, request, answer);
    graph_leave(graph);
    return ret ?: (int)json_integer_value(json_object_get(answer, "index"));
}

int geo_file_read(struct fd *fd, struct graph *graph, uint64_t offset, void *data, uint32_t bytes)
{
    uint32_t done = 0;
    int ret = 1;

    while (ret > 0 && done < bytes) {
        const struct readv_args in = { .fd = fd, .offset = offset + done, .size = bytes - done };
        struct readv_reply out = { 0 };
        ret = tree_call(graph, FOP_READV, &in, &out);
        if (ret > 0 && out.payload.bytes > in.size)
            ret = -EIO;
        if (ret > 0) {
            payload_copy_out(&out.payload, (char *)data + done);
            done += out.payload.bytes;
            ret = out.payload.bytes > 0;
        }
        readv_reply_fini(&out);
    }
    return ret < 0 ? ret : (int)done;
}

uint64_t geo_file_seek(struct fd *fd, struct graph *graph, uint64_t offset, enum seek_what what,
                       uint64_t fallback)
{
    struct seek_reply out = { 0 };
    int ret = tree_call(graph, FOP_SEEK,
                        &(struct seek_args){ .fd = fd, .offset = offset, .what = what }, &out);
    const uint64_t found = out.offset;

    seek_reply_fini(&out);
    return ret == -ENXIO ? UINT64_MAX : ret < 0 || found < offset ? fallback : found;
}

int geo_file_xattrs(struct graph *graph, const gfid_t *gfid, const char *name,
                    struct dict **ret_xattrs)
{
    AUTO(inode) inode = inode_get(graph->inodes, gfid);
    struct getxattr_reply out = { 0 };
    int ret = inode ? tree_call(graph, FOP_GETXATTR,
                                &(struct getxattr_args){ .inode = inode, .name = name }, &out)
                    : -ENOMEM;

    *ret_xattrs = TAKE(out.dict);
    getxattr_reply_fini(&out);
    return ret == -ENODATA ? 0 : MIN(ret, 0);
}

int geo_file_xattrs_sum(struct graph *graph, const gfid_t *gfid, uint32_t flags, uint64_t *ret_sum)
{
    AUTO(dict) xattrs = NULL;
    const struct dict_value *value;
    const char *name;
    const int ret = geo_file_xattrs(graph, gfid, NULL, &xattrs);

    *ret_sum = 0;
    for (uint32_t i = 0; (name = dict_at(xattrs, i, &value)); i++) {
        const uint32_t bytes = value->data ? value->bytes : 0;
        if (geo_xattr_is_copied(name, flags))
            *ret_sum += geo_block_sum(value->data ?: "", bytes,
                                      geo_block_sum(name, strlen(name), bytes));
    }
    return ret;
}

int geo_file_set_xattr(struct graph *graph, const gfid_t *gfid, const char *name, const void *value,
                       uint32_t bytes)
{
    AUTO(inode) inode = inode_get(graph->inodes, gfid);
    AUTO(dict) dict = dict_new();
    int ret = inode && dict ? 0 : -ENOMEM;

    if (ret == 0 && value)
        ret = dict_set_bytes(dict, name, value, bytes)
                  ?: tree_call(graph, FOP_SETXATTR,
                               &(struct setxattr_args){ .inode = inode, .dict = dict }, NULL);
    else if (ret == 0)
        ret = tree_call(graph, FOP_REMOVEXATTR,
                        &(struct removexattr_args){ .inode = inode, .name = name }, NULL);
    return ret == -ENODATA && !value ? 0 : MIN(ret, 0);
}

uint64_t geo_used_bytes(const struct iatt *stat)
{
    return MIN(stat->blocks * SECTOR_BYTES, stat->size);
}

/* Its children are the sets, if it has several. */
static struct xlator *distributor_of(const struct graph *graph)
{
    struct xlator *xl = graph->top;

    while (xl->child_count > 0 && !xl->type->spreads_files)
        xl = xl->children[0];
    return xl;
}

static uint64_t bytes_until(struct xlator *xl, unsigned full_percent)
{
    AUTO(inode) root = inode_get(xl->graph->inodes, &gfid_root);
    struct call call = { .pid = PID_GSYNCD, .fail_fast = true };
    const struct statfs_args in = { .inode = root };
    struct statfs_reply out = { 0 };
    const int ret = root ? fop_statfs(xl, &call, &in, &out) : -ENOMEM;
    const uint64_t kept = out.statfs.blocks / 100 * (100 - full_percent);
    const uint64_t bytes = (out.statfs.bavail - MIN(kept, out.statfs.bavail)) * out.statfs.frsize;

    statfs_reply_fini(&out);
    return ret < 0 ? UINT64_MAX : bytes;
}

uint64_t geo_volume_free(struct graph *graph)
{
    graph_enter(graph);
    const uint64_t bytes = bytes_until(graph->top, 100);
    graph_leave(graph);
    return bytes;
}

static uint64_t room_of(struct graph *graph, bool counts_quota)
{
    graph_enter(graph);
    struct xlator *xl = distributor_of(graph);
    uint64_t room = bytes_until(counts_quota ? graph->top : xl, SPACE_TRASH_NONE_PERCENT);
    for (uint32_t i = 0; xl->child_count > 1 && i < xl->child_count; i++) {
        const uint64_t bytes = bytes_until(xl->children[i], SPACE_TRASH_NONE_PERCENT);
        room = MIN(room, bytes);
    }
    graph_leave(graph);
    return room;
}

uint64_t geo_sets_room(struct graph *graph)
{
    return room_of(graph, false);
}

uint64_t geo_volume_room(struct graph *graph)
{
    return room_of(graph, true);
}

static uint64_t epoch_find(struct graph *graph)
{
    HOLD(&graph->shown);

    for (uint32_t i = 0; i < graph->count; i++) {
        const char *text = option_set_get(&graph->xlators[i]->options, TOPOLOGY_OPTION);
        if (text)
            return strtoull(text, NULL, 10);
    }
    return 0;
}

uint64_t geo_volume_epoch(struct graph *graph)
{
    graph_enter(graph);
    const uint64_t epoch = epoch_find(graph);
    graph_leave(graph);
    return epoch;
}

static int set_ask(struct xlator *set, const char *name, geo_value_fn *fn, void *arg)
{
    AUTO(inode) root = inode_get(set->graph->inodes, &gfid_root);
    struct call call = { .pid = PID_GSYNCD, .fail_fast = true };
    struct getxattr_reply out = { 0 };
    const int ret = root
                        ? fop_getxattr(set, &call,
                                       &(struct getxattr_args){ .inode = root, .name = name }, &out)
                        : -ENOMEM;

    if (ret >= 0 || ret == -ENODATA)
        fn(arg, dict_get(out.dict, name));
    getxattr_reply_fini(&out);
    return ret == -ENODATA ? 0 : MIN(ret, 0);
}

int geo_root_xattr_each(struct graph *graph, const char *name, geo_value_fn *fn, void *arg)
{
    int ret = 0;

    graph_enter(graph);
    const struct xlator *xl = distributor_of(graph);
    for (uint32_t i = 0; ret == 0 && xl->child_count > 1 && i < xl->child_count; i++)
        ret = set_ask(xl->children[i], name, fn, arg);
    graph_leave(graph);
    return ret;
}

static bool is_filled(struct xlator *brick)
{
    struct call call = { .pid = PID_GSYNCD, .fail_fast = true };
    struct ipc_reply out = { 0 };
    struct standing standing;
    const bool has_standing = fop_ipc(brick, &call, &(struct ipc_args){ .op = STANDING_GET },
                                      &out) >= 0 &&
                              standing_from_dict(out.xdata, &standing) == 0;

    ipc_reply_fini(&out);
    return has_standing && standing.state == STANDING_FILLED;
}

void geo_root_xattr_of_replicas(struct graph *graph, const char *name, geo_value_fn *fn, void *arg)
{
    graph_enter(graph);
    for (uint32_t i = 0; i < graph->count; i++) {
        const struct xlator *set = graph->xlators[i];
        for (uint32_t j = 0;
             set->type->children_hold == CHILDREN_HOLD_COPIES && j < set->child_count; j++)
            if (is_filled(set->children[j]))
                (void)set_ask(set->children[j], name, fn, arg);
    }
    graph_leave(graph);
}
