/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/compat/size_guard.h"

#include <endian.h>
#include <errno.h>

#include "core/guards.h"
#include "fop/glusterfs_writers.h"
#include "fop/shard_names.h"
#include "xlators/storage/posix/handle.h"

enum {
    CLOSE_WAIT_MS = 3000, /* a replica set's client releases a file a second after its close */
    CLOSE_POLL_MS = 20,
};

enum {
    OVERWRITES = 1,
    APPENDS = 2,
};

static uint64_t process_of(const struct call *call)
{
    return call->client ? call->client->glusterfs_process : 0;
}

static struct open_file *file_of(const struct posix *posix, struct fd *fd)
{
    return slot_get(&fd->slots, posix->xl);
}

bool size_guard_applies_to(const struct call *call)
{
    return process_of(call) && call->pid != PID_SELF_HEAL && call->pid != PID_GLFS_HEAL &&
           call->pid != PID_REBALANCE;
}

void size_guard_open(struct posix *posix, const struct call *call, struct fd *fd)
{
    struct open_file *file = size_guard_applies_to(call) ? file_of(posix, fd) : NULL;

    if (!file || file->glusterfs_process || (file->flags & O_ACCMODE) == O_RDONLY)
        return;
    HOLD(&file->node->mutex);
    file->glusterfs_process = process_of(call);
    LIST_INSERT_HEAD(&file->node->glusterfs_writers, file, writer_link);
}

void size_guard_close(struct open_file *file)
{
    if (!file->glusterfs_process)
        return;
    HOLD(&file->node->mutex);
    assert(!LIST_EMPTY(&file->node->glusterfs_writers));
    LIST_REMOVE(file, writer_link);
}

void size_guard_note_refused(struct posix *posix, struct fd *fd)
{
    struct open_file *file = file_of(posix, fd);

    if (file && file->glusterfs_process)
        file->was_refused = true;
}

int size_guard_check_sync(const struct posix *posix, struct fd *fd)
{
    const struct open_file *file = file_of(posix, fd);

    return file && file->was_refused ? -ETXTBSY : 0;
}

static unsigned other_writers(struct node *node, const struct call *call)
{
    const struct open_file *file;
    unsigned kinds = 0;

    HOLD(&node->mutex);
    LIST_FOREACH(file, &node->glusterfs_writers, writer_link)
    if (file->glusterfs_process != process_of(call))
        kinds |= file->flags & O_APPEND ? APPENDS : OVERWRITES;
    return kinds;
}

/* 0: it is not sharded. */
static int64_t block_size_of(const struct object *object)
{
    uint64_t stored;

    return object_getxattr(object, SHARD_BLOCK_SIZE_KEY, &stored, sizeof(stored)) == sizeof(stored)
               ? (int64_t)be64toh(stored)
               : 0;
}

struct probe {
    struct posix *posix;
    struct inode *inode;
    struct sharded_size size;
};

static void probe_hop(void *arg)
{
    struct probe *probe = arg;
    LOCATED located = {};
    uint64_t words[SHARD_WORDS];

    if (locate(probe->posix, probe->inode, &located) == 0 &&
        object_getxattr(&located.object, SHARD_FILE_SIZE_KEY, words, sizeof(words)) ==
            sizeof(words))
        probe->size = (struct sharded_size){
            .bytes = (int64_t)be64toh(words[SHARD_WORD_SIZE]),
            .block_size = block_size_of(&located.object),
            .is_truncating = be64toh(words[SHARD_WORD_CUT]) & SHARD_TRUNCATING,
        };
}

struct sharded_size size_guard_probe(struct posix *posix, struct inode *inode)
{
    struct probe probe = { .posix = posix, .inode = inode };

    hop(pool_default(), probe_hop, &probe);
    return probe.size;
}

static int64_t size_after(int64_t before, enum size_change change, uint64_t value)
{
    if (change == SIZE_ADD)
        return (int64_t)((uint64_t)before + value);
    return change == SIZE_SET ? (int64_t)value : MAX(before, (int64_t)value);
}

/* The first block has a descriptor that appends, so others may extend the file within it. */
static unsigned endangered_writers(struct sharded_size size, int64_t after)
{
    if (after == size.bytes)
        return 0;
    if (after < size.bytes)
        return OVERWRITES | APPENDS;
    return after >= size.block_size ? APPENDS : 0;
}

static int refuse_outdated(const struct posix *posix, const struct call *call,
                           const struct inode *inode)
{
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_OLDER_CLIENT);
    log_warn(posix->xl, -ESTALE,
             "GlusterFS client %s has an outdated size of gfid %s, and would lose data. Open the "
             "file again there after a second",
             call->client->address, gfid_format(&inode->gfid, gfid));
    return -ESTALE;
}

int size_guard_check(struct posix *posix, const struct call *call, struct inode *inode,
                     enum size_change change, uint64_t value)
{
    struct node *node = node_find(posix, inode);
    const bool is_outdated = node && change == SIZE_SET && value > 0 &&
                             (size_readers_missed(node, call) & SIZE_SHRANK);
    char gfid[UUID_TEXT_SIZE];

    if (!node || (!is_outdated && !other_writers(node, call)))
        return 0;
    const struct sharded_size size = size_guard_probe(posix, inode);
    const int64_t after = size_after(size.bytes, change, value);
    if (!size.block_size)
        return 0;
    if (is_outdated)
        return refuse_outdated(posix, call, inode);
    const unsigned endangered = endangered_writers(size, after);
    for (unsigned waited_ms = 0; waited_ms < CLOSE_WAIT_MS; waited_ms += CLOSE_POLL_MS) {
        if (!(other_writers(node, call) & endangered))
            return 0;
        env_sleep(CLOSE_POLL_MS * NS_PER_MS);
    }
    guards_count(GUARD_OLDER_CLIENT);
    log_error(posix->xl, -ETXTBSY,
              "the size of gfid %s cannot be changed while a GlusterFS client has it open for "
              "writing, because that client would lose data. Close it there, or upgrade the client",
              gfid_format(&inode->gfid, gfid));
    return -ETXTBSY;
}

/* From an outdated size, only a truncate to 0 can end right. */
int size_guard_check_shrink(const struct posix *posix, const struct call *call, struct node *node,
                            const struct dict *xdata, int64_t after)
{
    if (after <= 0 && dict_get(xdata, SHARD_EMPTIED_KEY)) {
        size_readers_note_read(node, call);
        return 0;
    }
    return size_readers_missed(node, call) & SIZE_SHRANK ? refuse_outdated(posix, call, node->inode)
                                                         : 0;
}

int size_guard_check_open(struct posix *posix, const struct call *call, const struct open_args *in)
{
    struct node *node = node_find(posix, in->inode);
    const unsigned missed = node ? size_readers_missed(node, call) : 0;

    /* In the first block an append finds the end by itself. */
    if (missed & (in->flags & O_APPEND ? SIZE_WAS_LARGE : SIZE_SHRANK))
        return refuse_outdated(posix, call, in->inode);
    if (!missed || !(in->flags & O_APPEND))
        return 0;
    const struct sharded_size size = size_guard_probe(posix, in->inode);
    return size.bytes < size.block_size ? 0 : refuse_outdated(posix, call, in->inode);
}

int size_guard_check_append(const struct posix *posix, const struct io *io,
                            const struct writev_args *in, uint64_t length)
{
    const struct object object = object_fd(io->fd);
    char gfid[UUID_TEXT_SIZE];

    if (!io->file || !io->file->glusterfs_process || !(io->flags & O_APPEND) ||
        in->offset == length || !dict_get(in->xdata, SHARD_WRITE_KEY))
        return 0;
    const uint64_t block_size = (uint64_t)block_size_of(&object);
    if (!block_size || length + in->payload.bytes <= block_size)
        return 0;
    guards_count(GUARD_OLDER_CLIENT);
    log_error(posix->xl, -ETXTBSY,
              "an append of a GlusterFS client does not fit into the first block of gfid %s. Open "
              "the file again there. If that does not help, a failed write has left data past its "
              "end: run 'truncate -s +0 FILE' on a mount of this release",
              gfid_format(&io->node->inode->gfid, gfid));
    return -ETXTBSY;
}
