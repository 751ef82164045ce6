/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/compat/hooks.h"

#include <endian.h>
#include <errno.h>

#include "fop/cluster_keys.h"
#include "fop/fragments.h"
#include "fop/glusterfs_writers.h"
#include "fop/shard_names.h"
#include "xlators/storage/posix/compat/size_guard.h"

/* --- open and close --- */

int compat_before_open(struct posix *posix, const struct call *call, const struct open_args *in,
                       bool is_reopen)
{
    if (!(in->flags & O_ACCMODE))
        return 0;
    const int ret = glusterfs_writers_await_truncate(posix, call, in->inode);
    return ret < 0 || is_reopen ? ret : size_guard_check_open(posix, call, in);
}

void compat_after_open(struct posix *posix, const struct call *call, struct fd *fd)
{
    size_guard_open(posix, call, fd);
}

void compat_close(struct open_file *file)
{
    size_guard_close(file);
}

/* --- data changes and syncs --- */

int compat_before_write(struct posix *posix, const struct call *call, const struct writev_args *in)
{
    if (!dict_get(in->xdata, SHARD_WRITE_KEY))
        return 0;
    glusterfs_writers_note(posix, in->xdata);
    if (!in->fd->inode)
        return 0;
    /* If only the size were refused, the appender's next write would land behind this data. */
    const int ret = size_guard_check(posix, call, in->fd->inode, SIZE_RAISE,
                                     in->offset + in->payload.bytes);
    if (ret < 0)
        size_guard_note_refused(posix, in->fd);
    return ret;
}

int compat_check_write(const struct posix *posix, const struct io *io, const struct writev_args *in,
                       uint64_t length)
{
    return size_guard_check_append(posix, io, in, length);
}

void compat_before_space_change(struct posix *posix, const struct dict *xdata)
{
    glusterfs_writers_note(posix, xdata);
}

int compat_before_sync(struct posix *posix, const struct call *call, const struct fsync_args *in)
{
    const int ret = glusterfs_writers_await_truncate(posix, call, in->fd->inode);

    return ret < 0 || posix_is_internal(in->xdata) ? ret : size_guard_check_sync(posix, in->fd);
}

/* --- size changes --- */

static int64_t size_in(const uint8_t *words)
{
    uint64_t word;

    memcpy(&word, words, sizeof(word));
    return (int64_t)be64toh(word);
}

static unsigned news_of(const uint8_t *before, const uint8_t *after)
{
    if (size_in(after) > size_in(before))
        return SIZE_GREW;
    return size_in(before) < SHARD_BLOCK_BYTES_MIN ? SIZE_SHRANK : SIZE_SHRANK | SIZE_WAS_LARGE;
}

int compat_before_truncate(struct posix *posix, const struct call *call, struct inode *inode,
                           uint64_t size)
{
    /* GlusterFS's client truncates the blocks of a sharded file before it changes the size. */
    return inode && size_guard_applies_to(call)
               ? size_guard_check(posix, call, inode, SIZE_SET, size)
               : 0;
}

int compat_before_xattrop(struct posix *posix, const struct call *call, struct inode *inode,
                          struct fd *fd, uint32_t type, const struct dict *dict)
{
    const struct dict_value *words = dict_get(dict, SHARD_FILE_SIZE_KEY);
    uint64_t value;
    int ret = 0;

    if (!inode || !words || !words->data || words->bytes < sizeof(value))
        return 0;
    value = (uint64_t)size_in(words->data);
    if (type == XATTROP_ADD_64)
        ret = size_guard_check(posix, call, inode, SIZE_ADD, value);
    else if (type == XATTROP_GET_AND_SET)
        ret = size_guard_check(posix, call, inode, SIZE_SET, value);
    else if (type == XATTROP_RAISE_AND_ADD)
        ret = size_guard_check(posix, call, inode, SIZE_RAISE, value);
    if (ret < 0 && fd)
        size_guard_note_refused(posix, fd);
    return ret;
}

int compat_check_size(const struct posix *posix, const struct call *call, struct node *node,
                      uint32_t type, const struct dict *xdata, const uint8_t *before,
                      uint8_t *wanted)
{
    if (dict_get(xdata, SHARD_REPEATS_KEY))
        return 0;
    const int ret = size_in(wanted) < size_in(before)
                        ? size_guard_check_shrink(posix, call, node, xdata, size_in(wanted))
                        : 0;
    return ret
               ?: glusterfs_writers_check_size(posix, &node->inode->gfid, before, wanted,
                                               type == XATTROP_GET_AND_SET);
}

void compat_after_size_change(const struct call *call, struct node *node, const uint8_t *before,
                              const uint8_t *after)
{
    if (size_in(after) != size_in(before))
        size_readers_note_change(node, call, news_of(before, after));
}

/* --- size reads --- */

void compat_note_xattr_read(const struct call *call, struct node *node, const struct dict *asked)
{
    if (node && dict_get(asked, SHARD_FILE_SIZE_KEY))
        size_readers_note_read(node, call);
}

void compat_note_listing(const struct call *call)
{
    size_readers_note_listing(call);
}

/* --- names and times --- */

int compat_check_linkto_unlink(const struct call *call, const struct object *linkto)
{
    /* GlusterFS's client unlinks without a lock, and the other copy would keep the name. */
    return client_is_glusterfs(call->client) &&
                   object_getxattr(linkto, MIGRATION_XATTR, NULL, 0) > 0
               ? -ESTALE
               : 0;
}

bool compat_times_match_peers(const struct posix *posix, const struct call *call)
{
    return posix->has_peers && client_is_glusterfs(call->client);
}
