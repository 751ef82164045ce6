/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The secondary's data and attributes. The worker sends one file's FINISH after all its writes. */
#include "georep/secondary/agent.h"

#include "fop/bitrot.h"
#include "georep/files.h"

enum {
    SUMS_BLOCKS_MAX = GEO_CHUNK_BYTES / GEO_BLOCK_BYTES,
    TIMES = VALID_ATIME | VALID_MTIME,
    OWNER = VALID_UID | VALID_GID,
};

static bool is_range(uint64_t offset, uint64_t bytes)
{
    return offset <= INT64_MAX && bytes <= INT64_MAX - offset;
}

/* What cannot be read counts as data. */
static int data_find(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    const uint64_t end = in->offset + in->count;
    AUTO(fd) fd = geo_file_of(agent->graph, &in->stat.gfid);

    budget_take(&agent->reading, GEO_BLOCK_BYTES);
    AUTO_FREE char *data = malloc(GEO_BLOCK_BYTES);
    out->flags = GEO_FINDS_DATA;
    for (out->offset = in->offset; fd && data && out->offset < end && !agent->is_over;) {
        out->offset = MIN(geo_file_seek(fd, agent->graph, out->offset, SEEK_FOR_DATA, out->offset),
                          end);
        const uint32_t bytes = (uint32_t)MIN(end - out->offset,
                                             GEO_BLOCK_BYTES - out->offset % GEO_BLOCK_BYTES);
        const int ret = geo_file_read(fd, agent->graph, out->offset, data, bytes);
        if (ret < 0 || without_trailing_zeros(data, (size_t)ret) > 0)
            break;
        out->offset = (uint32_t)ret < bytes ? end : out->offset + bytes;
    }
    budget_give(&agent->reading, GEO_BLOCK_BYTES);
    return fd && data ? 0 : -ENOMEM;
}

/* Of `count` bytes from `offset`, in blocks. The seed is stat.rdev. */
int agent_sums(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    if (in->flags & GEO_FINDS_DATA)
        return is_range(in->offset, in->count) ? data_find(agent, in, out) : -EINVAL;
    if (in->count > GEO_CHUNK_BYTES || !is_range(in->offset, in->count))
        return -EINVAL;
    AUTO(fd) fd = geo_file_of(agent->graph, &in->stat.gfid);
    out->data = out->body = malloc(SUMS_BLOCKS_MAX * sizeof(uint64_t));
    struct writer w = writer_into(out->body, SUMS_BLOCKS_MAX * sizeof(uint64_t));

    budget_take(&agent->reading, in->count);
    AUTO_FREE char *data = malloc(in->count + 1);
    int ret = fd && data && out->body
                  ? geo_file_read(fd, agent->graph, in->offset, data, (uint32_t)in->count)
                  : -ENOMEM;
    for (size_t at = 0; ret >= 0 && at < in->count; at += GEO_BLOCK_BYTES) {
        const size_t start = MIN(at, (size_t)ret);
        writer_u64(&w, geo_block_sum(data + start, MIN((size_t)ret - start, GEO_BLOCK_BYTES),
                                     in->stat.rdev));
    }
    out->bytes = (uint32_t)w.used;
    budget_give(&agent->reading, in->count);
    return MIN(ret, 0);
}

static int hole_punch(struct agent *agent, struct fd *fd, uint64_t offset, uint64_t bytes)
{
    assert(agent->permit_until_ns && is_range(offset, bytes));
    int ret = agent_change(agent, FOP_DISCARD,
                           &(struct discard_args){ .fd = fd, .offset = offset, .size = bytes });

    if (ret != -EOPNOTSUPP)
        return ret;
    return agent_change(agent, FOP_ZEROFILL,
                        &(struct zerofill_args){ .fd = fd, .offset = offset, .size = bytes });
}

/* The data, or else a hole of `count` bytes. */
int agent_write(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    AUTO(fd) fd = geo_file_of(agent->graph, &in->stat.gfid);
    int ret = fd ? 1 : -ENOMEM;

    (void)out;
    if (!is_range(in->offset, in->bytes ?: in->count))
        return -EINVAL;
    if (fd && in->bytes == 0)
        return hole_punch(agent, fd, in->offset, in->count);
    for (uint32_t done = 0; ret > 0 && done < in->bytes; done += (uint32_t)MAX(ret, 0)) {
        struct writev_args args = { .fd = fd, .offset = in->offset + done };
        payload_add_borrowed(&args.payload, (void *)(uintptr_t)(in->data + done), in->bytes - done);
        ret = agent_change(agent, FOP_WRITEV, &args) ?: -ENOSPC;
    }
    return MIN(ret, 0);
}

static int resize(struct agent *agent, struct fd *fd, uint64_t size)
{
    return MIN(agent_change(agent, FOP_FTRUNCATE,
                            &(struct ftruncate_args){ .fd = fd, .offset = size }),
               0);
}

/* Whether the file can grow to use so many bytes. */
static int space_check(struct agent *agent, const struct iatt *wanted)
{
    struct iatt stat;
    const int ret = tree_stat(agent->graph, &wanted->gfid, &stat);

    if (ret < 0 || geo_used_bytes(&stat) >= wanted->size)
        return ret;
    return wanted->size - geo_used_bytes(&stat) > geo_volume_free(agent->graph) ? -ENOSPC : 0;
}

int agent_begin(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    (void)out;
    const int ret = in->stat.size ? space_check(agent, &in->stat) : 0;
    return ret ?: agent_set_xattr(agent, &in->stat.gfid, PARTIAL_XATTR, "1", 1);
}

/* --- FINISH ----------------------------------------------------------------------------------- */

static bool is_same_value(const struct dict_value *a, const struct dict_value *b)
{
    return a && b && a->bytes == b->bytes &&
           (a->bytes == 0 || (a->data && b->data && memcmp(a->data, b->data, a->bytes) == 0));
}

static int xattrs_apply(struct agent *agent, const struct geo_message *in,
                        const struct dict *wanted)
{
    AUTO(dict) present = NULL;
    const struct dict_value *value;
    const char *name;
    int ret = geo_file_xattrs(agent->graph, &in->stat.gfid, NULL, &present);

    for (uint32_t i = 0; ret == 0 && (name = dict_at(present, i, &value)); i++)
        if (geo_xattr_is_copied(name, in->flags) && !dict_get(wanted, name))
            ret = agent_set_xattr(agent, &in->stat.gfid, name, NULL, 0);
    for (uint32_t i = 0; ret == 0 && (name = dict_at(wanted, i, &value)); i++)
        if (!is_same_value(value, dict_get(present, name)))
            ret = agent_set_xattr(agent, &in->stat.gfid, name, value->data ?: "", value->bytes);
    if (ret == 0 && dict_get(present, PARTIAL_XATTR))
        ret = agent_set_xattr(agent, &in->stat.gfid, PARTIAL_XATTR, NULL, 0);
    return ret;
}

static int data_finish(struct agent *agent, struct fd *fd, const struct geo_message *in,
                       const struct iatt *now)
{
    assert(agent->permit_until_ns && S_ISREG(now->mode) && S_ISREG(in->stat.mode));
    int ret = now->size != in->stat.size ? resize(agent, fd, in->stat.size) : 0;

    if (ret >= 0 && (in->flags & GEO_HAS_WRITTEN))
        ret = agent_change(agent, FOP_FSYNC, &(struct fsync_args){ .fd = fd });
    return MIN(ret, 0);
}

/* The data is on disk before the file gets the mtime by which a comparison knows it to be done. A
 * new owner would remove the capabilities, so the xattrs come last. */
int agent_finish(struct agent *agent, const struct geo_message *in, struct geo_message *out)
{
    AUTO(fd) fd = geo_file_of(agent->graph, &in->stat.gfid);
    AUTO(dict) wanted = dict_new();
    struct iatt now;
    int ret = fd && wanted ? geo_xattrs_decode(in, wanted) : -ENOMEM;

    (void)out;
    ret = ret ?: tree_stat(agent->graph, &in->stat.gfid, &now);
    if (ret != 0 || (now.mode ^ in->stat.mode) & S_IFMT)
        return ret ?: -ENOTUNIQ;
    struct setattr_args attributes = { .inode = fd->inode, .stat = in->stat, .valid = TIMES };
    if (now.uid != in->stat.uid || now.gid != in->stat.gid)
        attributes.valid |= OWNER;
    if (!S_ISLNK(now.mode))
        attributes.valid |= VALID_MODE;
    if (S_ISREG(now.mode))
        ret = data_finish(agent, fd, in, &now) ?: agent_file_receive(agent, &in->stat.gfid);
    const uint64_t stamp = S_ISDIR(now.mode) ? tree_reach_stamp(agent->graph) : 0;
    ret = ret ?: MIN(agent_change(agent, FOP_SETATTR, &attributes), 0)
              ?: xattrs_apply(agent, in, wanted);
    if (ret == 0 && S_ISDIR(now.mode) && (!stamp || stamp != tree_reach_stamp(agent->graph)))
        return -ENOTCONN; /* a set that has missed it would show its own later mtime */
    return ret;
}
