/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/size_guard.h"

#include <endian.h>
#include <errno.h>

#include "fop/older_writers.h"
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

struct probe {
    struct posix *posix;
    struct inode *inode;
    uint64_t words[SHARD_WORDS], block_size;
    bool is_sharded;
};

/* The operation that follows reports a file that cannot be found or read. */
static void probe_hop(void *arg)
{
    struct probe *probe = arg;
    LOCATED located = {};

    probe->is_sharded = locate(probe->posix, probe->inode, &located) == 0 &&
                        object_getxattr(&located.object, SHARD_FILE_SIZE_KEY, probe->words,
                                        sizeof(probe->words)) == sizeof(probe->words) &&
                        object_getxattr(&located.object, SHARD_BLOCK_SIZE_KEY, &probe->block_size,
                                        sizeof(probe->block_size)) == sizeof(probe->block_size);
}

/* The first block has a descriptor that appends, so others may extend the file within it. */
static unsigned endangered_writers(const struct probe *probe, enum size_change change,
                                   uint64_t value)
{
    const int64_t before = (int64_t)be64toh(probe->words[SHARD_WORD_SIZE]);
    const int64_t after = change == SIZE_SET     ? (int64_t)value
                          : change == SIZE_RAISE ? MAX(before, (int64_t)value)
                                                 : (int64_t)((uint64_t)before + value);

    if (!probe->is_sharded || after == before)
        return 0;
    if (after < before)
        return OVERWRITES | APPENDS;
    return after >= (int64_t)be64toh(probe->block_size) ? APPENDS : 0;
}

int size_guard_check(struct posix *posix, const struct call *call, struct inode *inode,
                     enum size_change change, uint64_t value)
{
    struct node *node = node_find(posix, inode);
    struct probe probe = { .posix = posix, .inode = inode };
    char gfid[UUID_TEXT_SIZE];

    if (!node || !other_writers(node, call))
        return 0;
    hop(pool_default(), probe_hop, &probe);
    const unsigned endangered = endangered_writers(&probe, change, value);
    for (unsigned waited_ms = 0; waited_ms < CLOSE_WAIT_MS; waited_ms += CLOSE_POLL_MS) {
        if (!(other_writers(node, call) & endangered))
            return 0;
        env_sleep(CLOSE_POLL_MS * NS_PER_MS);
    }
    log_error(posix->xl, -ETXTBSY,
              "the size of gfid %s cannot be changed while a GlusterFS client has it open for "
              "writing, because that client would lose data. Close it there, or upgrade the client",
              gfid_format(&inode->gfid, gfid));
    return -ETXTBSY;
}

int size_guard_check_append(const struct posix *posix, const struct io *io,
                            const struct writev_args *in, uint64_t length)
{
    const struct object object = object_fd(io->fd);
    char gfid[UUID_TEXT_SIZE];
    uint64_t block_size;

    if (!io->file || !io->file->glusterfs_process || !(io->flags & O_APPEND) ||
        in->offset == length || !dict_get(in->xdata, SHARD_WRITE_KEY) ||
        object_getxattr(&object, SHARD_BLOCK_SIZE_KEY, &block_size, sizeof(block_size)) !=
            sizeof(block_size) ||
        length + in->payload.bytes <= be64toh(block_size))
        return 0;
    log_error(posix->xl, -ETXTBSY,
              "an append of a GlusterFS client does not fit into the first block of gfid %s. Open "
              "the file again there. If that does not help, a failed write has left data past its "
              "end: run 'truncate -s +0 FILE' on a mount of this release",
              gfid_format(&io->node->inode->gfid, gfid));
    return -ETXTBSY;
}
