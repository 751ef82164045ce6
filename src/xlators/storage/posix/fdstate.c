/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/fdstate.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "fop/cluster_keys.h"
#include "fop/write_flags.h"
#include "xlators/storage/posix/appends.h"
#include "xlators/storage/posix/compat/hooks.h"
#include "xlators/storage/posix/evict.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/migration/space.h"
#include "xlators/storage/posix/ranges/regions.h"
#include "xlators/storage/posix/unlinked.h"

enum { CLOSING_MAX = 64 }; /* more have to be waited for */

int open_flags(uint32_t flags)
{
    if (flags & O_DSYNC) /* the wire has one bit for both: the safe reading (spec/wire.md 4.1) */
        flags |= O_SYNC;
    /* creation is over, terminals and signals are no business of a brick */
    return (int)(flags & (O_ACCMODE | O_TRUNC | O_APPEND | O_SYNC | O_DIRECT | O_NOATIME)) |
           O_CLOEXEC | O_LARGEFILE;
}

int open_file_bind(struct posix *posix, struct fd *fd, struct node *node, int backend,
                   uint32_t flags)
{
    struct open_file *file = malloc(sizeof(*file));
    if (!file) {
        env_close(backend);
        return -ENOMEM;
    }
    *file = (struct open_file){
        .fd = backend, .other_fd = { -1, -1, -1, -1 }, .is_direct = flags & O_DIRECT,
        .flags = flags, .node = node, .posix = posix,
    };
    node_opened(node, backend, flags);
    unlinked_stay(posix);
    node->opens++;
    posix->fds_open++;
    struct open_file *stored = slot_add(&fd->slots, posix->xl, file);
    if (stored == file)
        return 0;
    open_file_release(posix, fd, file); /* another opened it first, or there is no memory */
    return stored ? 0 : -ENOMEM;
}

static void close_all(struct open_file *file)
{
    if (file->fd >= 0)
        env_close(file->fd);
    for (unsigned i = 0; i < SWITCHED_END; i++)
        if (file->other_fd[i] >= 0)
            env_close(file->other_fd[i]);
    listing_free(file->posix, file->listing);
    free(file);
}

static void forget_hop(void *arg)
{
    struct open_file *file = arg;
    unlinked_forget(file->posix, file->node);
}

static void close_hop(void *arg)
{
    close_all(arg);
}

static void closing_end(struct posix *posix)
{
    HOLD(&posix->mutex);
    posix->closing--;
    fcond_wake_all(&posix->wake);
}

static void closing_fiber(void *arg)
{
    struct open_file *file = arg;
    struct posix *posix = file->posix;

    hop(pool_closing(), close_hop, file);
    closing_end(posix);
}

static bool closing_begin(struct posix *posix)
{
    HOLD(&posix->mutex);
    if (posix->stopping || posix->closing >= CLOSING_MAX)
        return false;
    posix->closing++;
    return true;
}

/* What waits for the disk: XFS and ext4 write now what was truncated before, and free the blocks of
 * what has no name. The client's next connection would wait for it, too. */
static void close_slowly(struct posix *posix, struct open_file *file)
{
    if (fiber_self() && closing_begin(posix)) {
        if (fiber_start("posix-close", closing_fiber, file) == 0)
            return;
        closing_end(posix);
    }
    hop(pool_closing(), close_hop, file);
}

/* The closes of small files share a hand-off. Large ones have much preallocated space to return. */
static bool close_in_batch(struct posix *posix, struct open_file *file)
{
    for (unsigned i = 0; i < SWITCHED_END; i++)
        if (file->other_fd[i] >= 0)
            return false;
    if (file->is_large || posix->is_short || posix->is_full || !evict_enqueue(posix, file->fd))
        return false;
    file->fd = -1;
    return true;
}

void open_file_release(struct posix *posix, struct fd *fd, struct open_file *file)
{
    (void)fd;
    struct node *node = file->node;

    compat_close(file);
    migration_space_release(file);
    if (posix->xl->graph->is_stopping || posix->is_leaving)
        node->is_awaited = true; /* its client will open it again from the next process */
    else
        posix->fds_open--;
    bool is_gone = opens_end(node);
    if (node->opens == 0)
        regions_note_closed(node);
    if (is_gone)
        hop(pool_default(), forget_hop, file);
    /* XFS frees preallocated blocks at close, which blocks while it is frozen. */
    bool may_trim = posix->fs_kind == ENV_FS_XFS && (file->flags & O_ACCMODE) != O_RDONLY;
    if (is_gone || node->is_cut || (may_trim && !close_in_batch(posix, file)))
        close_slowly(posix, file);
    else
        close_all(file);
}

/* --- opening at first use --------------------------------------------------------------------- */
struct first_use {
    struct posix *posix;
    struct inode *inode;
    int flags;
    int fd;
    struct node *node;
};

static int open_located(struct located *located, int flags)
{
    mode_t type = located->st.st_mode & S_IFMT;

    if (type == S_IFDIR) /* also by OPEN, as Samba does with GlusterFS's libgfapi */
        return flags & (O_ACCMODE | O_TRUNC)
                   ? -EISDIR
                   : env_openat(located->desc->fd, ".", flags | O_DIRECTORY, 0);
    if (flags & O_DIRECTORY)
        return -ENOTDIR;
    if (type == S_IFLNK)
        return -ELOOP;
    if (type != S_IFREG)
        return -ENXIO; /* a device of this host is no client's business */
    int fd = object_open(&located->object, flags);
    if (fd == -EAGAIN) /* it met env_file_has_writers */
        fd = object_open(&located->object, flags & ~O_NONBLOCK);
    return fd;
}

int open_inode(struct posix *posix, struct inode *inode, int flags, struct node **ret_node)
{
    LOCATED located = {};
    int ret = locate(posix, inode, &located);
    if (ret < 0)
        return ret;
    inode->type = located.st.st_mode & S_IFMT;
    *ret_node = located.node;
    return open_located(&located, flags);
}

/* For an open file of a client: between finding the file and having it open, it must not go. */
static int open_for(struct posix *posix, struct fd *fd, struct inode *inode, int flags,
                    uint32_t fd_flags)
{
    struct node *node = node_get(posix, inode);
    if (!node)
        return -ENOMEM;
    opens_add(posix, node);
    int ret = open_inode(posix, inode, flags, &node);
    if (ret >= 0)
        ret = open_file_bind(posix, fd, node, ret, fd_flags);
    opens_drop(posix, node);
    return ret;
}

/* With stored times only a client's stamp changes the access time, and reading ahead has none. */
static void first_use_hop(void *arg)
{
    struct first_use *frame = arg;
    const int no_atime = frame->posix->ctime ? O_NOATIME : 0;

    frame->fd = open_inode(frame->posix, frame->inode, frame->flags | no_atime, &frame->node);
    if (frame->fd == -EPERM && no_atime)
        frame->fd = open_inode(frame->posix, frame->inode, frame->flags, &frame->node);
    if (frame->fd >= 0)
        node_opened(frame->node, frame->fd, (uint32_t)frame->flags);
}

/* See locate_for. */
static bool is_gone_for(const struct node *node, const struct client *client)
{
    return node->is_unlinked && client && !inode_is_open_by(node->inode, client);
}

static int begin_anonymous(struct posix *posix, struct inode *inode, const struct client *client,
                           uint32_t call_flags, int access, struct io *io)
{
    bool is_direct = call_flags & O_DIRECT;
    enum node_desc which = (access == O_RDONLY ? NODE_READ : NODE_WRITE) + is_direct;
    struct node *node = node_get(posix, inode);
    if (!node)
        return -ENOMEM;
    if (is_gone_for(node, client))
        return -ESTALE;
    *io = (struct io){ .is_direct = is_direct, .flags = (uint32_t)access, .node = node };
    if ((io->desc = node_desc(node, which))) {
        node->is_recent = true;
        io->fd = io->desc->fd;
        return 0;
    }
    struct first_use frame = {
        .posix = posix, .inode = inode,
        .flags = access | O_CLOEXEC | O_NONBLOCK | (is_direct ? O_DIRECT : 0),
    };
    hop(pool_default(), first_use_hop, &frame);
    if (frame.fd < 0)
        return frame.fd;
    if (is_gone_for(node, client)) { /* a new node learns that only from the open */
        env_close(frame.fd);
        return -ESTALE;
    }
    /* A directory's descriptor has a position, so each request gets its own. */
    io->desc = inode->type == S_IFDIR ? desc_new(frame.fd)
                                      : node_set_desc(posix, node, which, frame.fd);
    if (!io->desc)
        return -ENOMEM;
    io->fd = io->desc->fd;
    struct stat st;
    if (env_fstat(io->fd, &st) == 0 && st.st_nlink == 0) /* removed since it was opened: nobody */
        node_reset(posix, node);                         /* else would let its blocks go */
    return 0;
}

struct again {
    struct posix *posix;
    struct fd *fd;
    int ret;
};

static void again_hop(void *arg)
{
    struct again *again = arg;
    struct fd *fd = again->fd;
    int flags = open_flags(fd->flags) & ~O_TRUNC;

    if (fd->is_dir)
        flags = (flags & ~O_ACCMODE) | O_DIRECTORY;
    again->ret = open_for(again->posix, fd, fd->inode, flags, fd->flags);
}

/* An fd whose open went to another graph: opened again from what it keeps. */
static int open_again(struct posix *posix, struct fd *fd)
{
    struct again again = { .posix = posix, .fd = fd };
    hop(pool_default(), again_hop, &again);
    return again.ret;
}

struct reopen {
    struct open_file *file;
    unsigned switched;
    int fd;
};

static void reopen_hop(void *arg)
{
    struct reopen *reopen = arg;
    char path[32];

    snprintf(path, sizeof(path), "/proc/self/fd/%d", reopen->file->fd);
    int flags = open_flags(reopen->file->flags) & ~O_TRUNC;
    flags ^= reopen->switched & SWITCHED_DIRECT ? O_DIRECT : 0;
    flags ^= reopen->switched & SWITCHED_APPEND ? O_APPEND : 0;
    reopen->fd = env_openat(AT_FDCWD, path, flags, 0);
}

static unsigned switched_of(const struct open_file *file, uint32_t call_flags)
{
    unsigned switched = 0;

    if (call_flags && !(call_flags & O_DIRECT) == file->is_direct)
        switched |= SWITCHED_DIRECT;
    if (write_appends(file->flags, call_flags) != !!(file->flags & O_APPEND))
        switched |= SWITCHED_APPEND;
    return switched;
}

/* Another descriptor serves while the client has it so. */
static int use_other(struct io *io, unsigned switched)
{
    struct open_file *file = io->file;
    _Atomic int *other = &file->other_fd[switched];
    int none = -1;

    if (*other < 0) {
        struct reopen reopen = { .file = file, .switched = switched };
        hop(pool_default(), reopen_hop, &reopen);
        if (reopen.fd < 0)
            return reopen.fd;
        if (!atomic_compare_exchange_strong(other, &none, reopen.fd))
            env_close(reopen.fd); /* another was faster */
    }
    io->fd = *other;
    io->is_direct ^= (switched & SWITCHED_DIRECT) != 0;
    io->flags ^= switched & SWITCHED_APPEND ? O_APPEND : 0;
    return 0;
}

static int begin(struct posix *posix, struct fd *fd, uint32_t call_flags, int access,
                 struct io *ret_io)
{
    if (!fd->inode)
        return -EBADF;
    if (fd->anonymous)
        return begin_anonymous(posix, fd->inode, fd->client, call_flags, access, ret_io);

    struct open_file *file = slot_get(&fd->slots, posix->xl);
    if (!file) {
        int ret = open_again(posix, fd);
        if (ret < 0)
            return ret;
        file = slot_get(&fd->slots, posix->xl);
    }
    *ret_io = (struct io){ .fd = file->fd, .is_direct = file->is_direct, .flags = file->flags,
                           .node = file->node, .file = file };
    unsigned switched = switched_of(file, call_flags);
    return switched ? use_other(ret_io, switched) : 0;
}

int io_begin(struct posix *posix, struct fd *fd, uint32_t call_flags, struct io *ret_io)
{
    return begin(posix, fd, call_flags, O_RDONLY, ret_io);
}

int io_begin_write(struct posix *posix, struct fd *fd, uint32_t call_flags, struct io *ret_io)
{
    return begin(posix, fd, call_flags, O_RDWR, ret_io);
}

int io_begin_sync(struct posix *posix, struct fd *fd, struct io *ret_io)
{
    struct node *node = fd->anonymous && fd->inode ? node_find(posix, fd->inode) : NULL;
    struct desc *desc = NULL;

    for (enum node_desc which = NODE_READ; node && !desc && which <= NODE_WRITE_DIRECT; which++)
        desc = node_desc(node, which);
    if (!desc || is_gone_for(node, fd->client)) {
        desc_unref(desc);
        return io_begin(posix, fd, 0, ret_io);
    }
    node->is_recent = true;
    *ret_io = (struct io){ .fd = desc->fd, .flags = O_RDONLY, .node = node, .desc = desc };
    return 0;
}

void io_end(struct io *io)
{
    desc_unref(TAKE(io->desc));
}

/* --- OPEN, FLUSH ------------------------------------------------------------------------------ */
/* A client's own, in nobody's name, after a reconnect or for another graph: ours say so, genuine
 * ones are known by the call's pid. */
static bool is_again(const struct call *call, const struct dict *xdata)
{
    return !call->client || dict_get(xdata, OPEN_AGAIN_KEY) ||
           (client_is_glusterfs(call->client) && call->pid == 0);
}

/* Who opens a name has looked it up before, and may still believe in it when it has gone or stands
 * for another file: what he wrote into the old one would be lost. With ESTALE he looks again. */
static int check_name(struct posix *posix, const struct call *call, const struct open_args *in)
{
    struct node *node = node_get(posix, in->inode);
    LOCATED located = {};

    if (!node)
        return -ENOMEM;
    if (is_again(call, in->xdata) || (node_is_known(node) && !node->is_unlinked))
        return 0;
    int ret = locate(posix, in->inode, &located);
    return ret < 0 ? ret : located.is_unlinked ? -ESTALE : 0;
}

/* A READLINK reaches only one replica, so an OPEN carries a symlink's access time. */
static int symlink_touch(struct posix *posix, const struct call *call, const struct open_args *in)
{
    LOCATED located = {};

    if (!(call->times & TIMES_RELATIME) || S_ISREG(in->inode->type) ||
        locate(posix, in->inode, &located) < 0 || !S_ISLNK(located.st.st_mode))
        return 0;
    mdata_touch(posix, located.node, call, in->xdata, 0);
    node_keep(posix, located.node);
    return -ELOOP;
}

static int open_work(struct posix *posix, struct call *call, const struct open_args *in,
                     struct open_reply *out)
{
    (void)out;
    int ret = check_name(posix, call, in) ?: symlink_touch(posix, call, in);
    if (ret == 0 && in->flags & O_CREAT)
        ret = posix_room(posix, call, in->xdata);
    if (ret == 0)
        ret = open_for(posix, in->fd, in->inode, open_flags(in->flags), in->flags);
    if (ret == 0 && call->pid == PID_REBALANCE)
        ret = migration_space_hold(posix, slot_get(&in->fd->slots, posix->xl), in->xdata);
    if (ret < 0)
        return ret;
    struct node *node = node_find(posix, in->inode);
    if (in->flags & O_TRUNC) {
        node->is_cut = true;
        block_estimates_forget(posix->estimates, &in->inode->gfid);
        node_changed(node);
    }
    mdata_touch(posix, node, call, in->xdata,
                in->flags & O_TRUNC ? TIMES_CTIME | TIMES_MTIME : 0);
    node_keep(posix, node);
    compat_after_open(posix, call, in->fd);
    return 0;
}
POSIX_HOPPED(open)

int brick_open(struct xlator *xl, struct call *call, const struct open_args *in,
               struct open_reply *out)
{
    struct posix *posix = xl->state;
    int ret = compat_before_open(posix, call, in, is_again(call, in->xdata));

    if (ret < 0)
        return ret;
    if (!(in->flags & O_TRUNC))
        return open_hopped(posix, call, in, out);
    struct node *node = node_get(posix, in->inode);
    if (!node)
        return -ENOMEM;
    CHANGES(node);
    ret = appends_sound(posix);
    return ret < 0 ? ret : open_hopped(posix, call, in, out);
}

int brick_flush(struct xlator *xl, struct call *call, const struct flush_args *in,
                struct flush_reply *out)
{
    (void)xl;
    (void)call;
    (void)out;
    return in->fd->inode ? 0 : -EBADF; /* locks are features/locks' to drop */
}
