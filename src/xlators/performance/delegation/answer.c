/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The operations that are answered without the bricks. Only those that are certain to be permitted
 * qualify; the bricks judge all others. */
#include <stdlib.h>

#include "fop/fop_codec.h"
#include "fop/open_flags.h"
#include "fop/rename_flags.h"
#include "fop/write_flags.h"
#include "xlators/performance/delegation/state.h"

enum {
    SET_ID = S_ISUID | S_ISGID,
    TARGET_BYTES_MAX = 1000, /* XFS refuses longer links */
    SECTOR_BYTES = 512,
};

static struct known *usable(struct delegation *state, struct known *node)
{
    return node && !node->is_closed && grant_is_valid_locked(state, node->grant) ? node : NULL;
}

/* rights: bits of S_IRWXU. */
static bool owner_may(const struct call *call, const struct known *node, uint32_t rights)
{
    return call->uid == 0 || (call->uid == node->stat.uid && (node->stat.mode & rights) == rights);
}

/* The job that a further change of the node by this caller can join. */
static struct job *open_job(const struct call *call, const struct known *node)
{
    struct job *job = node->latest;

    return job && job->call.uid == call->uid ? job : NULL;
}

/* --- new entries ------------------------------------------------------------------------------ */

/* A deferred change can only raise the directory's times. */
static bool may_add_name(struct delegation *state, const struct call *call, const struct known *dir,
                         const char *name)
{
    return S_ISDIR(dir->stat.mode) && owner_may(call, dir, S_IWUSR | S_IXUSR) &&
           iatt_time_compare(dir->stat.mtime, delegation_now()) <= 0 &&
           known_is_absent_locked(state, &dir->stat.gfid, name);
}

static struct iatt stat_of_new(const struct call *call, const struct iatt *dir, const gfid_t *gfid,
                               uint32_t mode)
{
    const struct iatt_time now = delegation_now();
    struct iatt stat = { .gfid = *gfid,
                         .flags = IATT_BRICK,
                         .ino = gfid_ino(gfid),
                         .dev = dir->dev,
                         .atime = now,
                         .mtime = now,
                         .ctime = now,
                         .nlink = 1,
                         .uid = call->uid,
                         .gid = dir->mode & S_ISGID ? dir->gid : call->gid,
                         .blksize = dir->blksize,
                         .mode = mode };

    if (S_ISDIR(mode)) {
        stat.mode |= dir->mode & S_ISGID;
        stat.nlink = MIN(dir->nlink, 2U); /* btrfs does not count */
        stat.size = dir->size;
        stat.blocks = dir->blocks;
    }
    return stat;
}

static struct job *add_entry(struct delegation *state, const struct call *call, struct known *dir,
                             enum fop op, const void *args, uint32_t mode)
{
    struct dict *xdata = *fop_args_xdata(op, args);
    const char *name = fop_subject_name(op, args);
    gfid_t gfid;

    if ((mode & SET_ID) || !may_add_name(state, call, dir, name) || dict_count(xdata) != 1 ||
        dict_get_gfid(xdata, "gfid-req", &gfid) < 0)
        return NULL;
    delegation_tag(&dir->grant->id, &gfid);
    const struct iatt stat = stat_of_new(call, &dir->stat, &gfid, mode);
    struct known *node = known_add_locked(state, dir->grant, &dir->stat.gfid, dir->path, name,
                                          &stat);
    struct job *job = node && dict_set_gfid(xdata, "gfid-req", &gfid) == 0
                          ? job_add_locked(state, call, op, node, dir)
                          : NULL;
    if (!job) {
        known_close_locked(state, node);
        return NULL;
    }
    dir->stat.mtime = dir->stat.ctime = stat.ctime;
    dir->stat.nlink += S_ISDIR(mode) && dir->stat.nlink > 1;
    return job;
}

static int create(struct delegation *state, const struct call *call, struct known *dir,
                  const struct create_args *in, struct create_reply *out)
{
    if (in->flags & (O_APPEND | O_DIRECT | O_DSYNC))
        return NOT_ANSWERED;
    struct job *job = add_entry(state, call, dir, FOP_CREATE, in,
                                S_IFREG | (in->mode & 07777 & ~in->umask));
    if (!job)
        return NOT_ANSWERED;
    fd_bind(in->fd, job->node->inode);
    job->fd = fd_ref(in->fd);
    out->stat = job->node->stat;
    return 0;
}

static int make_directory(struct delegation *state, const struct call *call, struct known *dir,
                          const struct mkdir_args *in, struct mkdir_reply *out)
{
    const struct job *job = add_entry(state, call, dir, FOP_MKDIR, in,
                                      S_IFDIR | (in->mode & 01777 & ~in->umask));

    if (!job)
        return NOT_ANSWERED;
    out->stat = job->node->stat;
    return 0;
}

static int make_link(struct delegation *state, const struct call *call, struct known *dir,
                     const struct symlink_args *in, struct symlink_reply *out)
{
    const size_t bytes = strlen(in->target);
    AUTO_FREE char *target = bytes && bytes <= TARGET_BYTES_MAX ? strdup(in->target) : NULL;
    struct job *job = target ? add_entry(state, call, dir, FOP_SYMLINK, in, S_IFLNK | 0777) : NULL;

    if (!job)
        return NOT_ANSWERED;
    job->data = TAKE(target);
    job->node->stat.size = bytes;
    job_touch_locked(job, (uint32_t)bytes);
    out->stat = job->node->stat;
    return 0;
}

/* The bricks never see the old name: the entry is created at the time of the rename. */
static int rename_queued(struct delegation *state, const struct call *call, struct known *dir,
                         const struct rename_args *in, struct rename_reply *out)
{
    struct known *node = usable(state, known_by_name_locked(state, &dir->stat.gfid, in->oldname));
    struct job *job = node && !S_ISDIR(node->stat.mode) ? open_job(call, node) : NULL;

    if (!job || in->newparent != in->oldparent || (rename_flags(in) & ~RENAME_NOREPLACE) ||
        dir->changed_by > job->number || !may_add_name(state, call, dir, in->newname) ||
        known_rename_locked(state, node, dir->path, in->newname) < 0)
        return NOT_ANSWERED;
    const struct iatt_time now = delegation_now();
    job->before.atime = job->before.mtime = job->before.ctime = now;
    node->stat.ctime = dir->stat.mtime = dir->stat.ctime = now;
    job_touch_locked(job, 0);
    out->stat = node->stat;
    return 0;
}

/* --- changes of an inode ---------------------------------------------------------------------- */

static int append(struct delegation *state, const struct call *call, struct known *node,
                  const struct writev_args *in, struct writev_reply *out)
{
    struct job *job = open_job(call, node);
    const uint32_t bytes = in->payload.bytes;

    if (!job || job->fd != in->fd || in->offset != node->stat.size || bytes == 0 || in->xdata ||
        (in->flags & (O_APPEND | O_DIRECT | O_DSYNC | WRITE_THROUGH)) ||
        in->offset + bytes > FILE_BYTES_MAX || state->bytes + bytes > DELEGATION_QUEUE_BYTES)
        return NOT_ANSWERED;
    char *data = realloc(job->data, in->offset + bytes);
    if (!data)
        return NOT_ANSWERED;
    job->data = data;
    data += in->offset;
    for (uint32_t i = 0; i < in->payload.segs; i++)
        data = mempcpy(data, in->payload.iov[i].iov_base, in->payload.iov[i].iov_len);
    out->prestat = node->stat;
    node->stat.size += bytes;
    node->stat.blocks = (node->stat.size + SECTOR_BYTES - 1) / SECTOR_BYTES;
    node->stat.mtime = node->stat.ctime = delegation_now();
    job_touch_locked(job, bytes);
    out->poststat = node->stat;
    return (int)bytes;
}

static struct iatt with_attributes(struct iatt stat, const struct iatt *set, int32_t valid)
{
    stat.mode = valid & VALID_MODE ? (stat.mode & S_IFMT) | (set->mode & 07777) : stat.mode;
    stat.uid = valid & VALID_UID ? set->uid : stat.uid;
    stat.gid = valid & VALID_GID ? set->gid : stat.gid;
    stat.atime = valid & VALID_ATIME ? set->atime : stat.atime;
    stat.mtime = valid & VALID_MTIME ? set->mtime : stat.mtime;
    stat.ctime = delegation_now();
    return stat;
}

static bool may_change(const struct call *call, const struct iatt *from, const struct iatt *to)
{
    if ((!S_ISDIR(to->mode) && (to->mode & SET_ID)) ||
        (S_ISLNK(to->mode) && to->mode != from->mode))
        return false;
    if (call->uid == 0)
        return true;
    if (call->uid != from->uid || to->uid != from->uid)
        return false;
    /* A request carries only some of a user's groups, so only the first one is certain. */
    return (to->mode & S_ISGID) ? call->gid == from->gid && call->gid == to->gid
                                : to->gid == from->gid || to->gid == call->gid;
}

static int set_attributes(struct delegation *state, const struct call *call, struct known *node,
                          const struct iatt *set, int32_t valid, struct iatt *ret_stat)
{
    const struct iatt stat = with_attributes(node->stat, set, valid);
    struct job *job = open_job(call, node);

    if ((valid & (VALID_SIZE | VALID_CTIME)) || !may_change(call, &node->stat, &stat) ||
        (job && job->call.gid != call->gid))
        return NOT_ANSWERED;
    if (!job && S_ISDIR(stat.mode))
        job = job_add_locked(state, call, FOP_SETATTR, node, NULL);
    if (!job)
        return NOT_ANSWERED;
    *ret_stat = node->stat = stat;
    job_touch_locked(job, 0);
    return 0;
}

/* --- questions -------------------------------------------------------------------------------- */

static int look_up(struct delegation *state, const struct call *call, const struct known *dir,
                   const struct lookup_args *in, struct lookup_reply *out)
{
    if (!in->name || !S_ISDIR(dir->stat.mode) || !owner_may(call, dir, S_IXUSR))
        return NOT_ANSWERED;
    const struct known *node = usable(state,
                                      known_by_name_locked(state, &dir->stat.gfid, in->name));
    if (!node)
        return known_is_absent_locked(state, &dir->stat.gfid, in->name) ? -ENOENT : NOT_ANSWERED;
    grant_use_locked(node->grant, call);
    out->stat = node->stat;
    out->postparent = dir->stat;
    return 0;
}

/* rsync opens a file again to set its mode. */
static int open_for_reading(const struct call *call, const struct known *node,
                            const struct open_args *in)
{
    struct job *job = open_job(call, node);

    if (!job || !job->fd || job->reader || !owner_may(call, node, S_IRUSR) ||
        (in->flags & (O_ACCMODE | O_TRUNC | O_DIRECT | OPEN_EXEC)) != O_RDONLY)
        return NOT_ANSWERED;
    job->reader = fd_ref(in->fd);
    job_touch_locked(job, 0);
    return 0;
}

/* The kernel asks for these by itself. Setting any xattr closes the node. */
static bool is_absent_xattr(const char *name)
{
    return name && (strcmp(name, "security.capability") == 0 ||
                    strcmp(name, "system.posix_acl_access") == 0 ||
                    strcmp(name, "system.posix_acl_default") == 0);
}

static int answer(struct delegation *state, const struct call *call, struct known *node,
                  enum fop op, const void *args, void *reply)
{
    const struct setattr_args *by_inode = args;
    const struct fsetattr_args *by_fd = args;

    switch (op) {
    case FOP_LOOKUP:
        return look_up(state, call, node, args, reply);
    case FOP_STAT:
    case FOP_FSTAT:
        *fop_reply_stat(op, reply) = node->stat;
        return 0;
    case FOP_GETXATTR:
        return is_absent_xattr(((const struct getxattr_args *)args)->name) ? -ENODATA
                                                                           : NOT_ANSWERED;
    case FOP_OPEN:
        return open_for_reading(call, node, args);
    case FOP_FLUSH: /* a lock would have closed the node */
        if (node->latest) {
            node->latest->is_flushed = true;
            job_touch_locked(node->latest, 0);
        }
        return 0;
    case FOP_CREATE:
        return create(state, call, node, args, reply);
    case FOP_MKDIR:
        return make_directory(state, call, node, args, reply);
    case FOP_SYMLINK:
        return make_link(state, call, node, args, reply);
    case FOP_RENAME:
        return rename_queued(state, call, node, args, reply);
    case FOP_WRITEV:
        return append(state, call, node, args, reply);
    case FOP_SETATTR:
        return set_attributes(state, call, node, &by_inode->stat, by_inode->valid,
                              fop_reply_poststat(op, reply));
    case FOP_FSETATTR:
        return set_attributes(state, call, node, &by_fd->stat, by_fd->valid,
                              fop_reply_poststat(op, reply));
    default:
        return NOT_ANSWERED;
    }
}

static bool may_add_job(enum fop op, const struct known *node)
{
    return S_ISDIR(node->stat.mode) && (op == FOP_CREATE || op == FOP_MKDIR || op == FOP_SYMLINK ||
                                        op == FOP_SETATTR || op == FOP_FSETATTR);
}

int delegation_answer(struct delegation *state, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    const struct inode *subject = op == FOP_LOOKUP ? ((const struct lookup_args *)args)->parent
                                                   : fop_subject(op, args);

    HOLD(&state->mutex);
    if (op == FOP_STAT && gfid_equal(&subject->gfid, &state->removed.gfid)) {
        *fop_reply_stat(op, reply) = state->removed;
        return 0;
    }
    struct known *node = usable(state, known_find_locked(state, subject));
    if (node && may_add_job(op, node)) {
        const int ret = jobs_await_room_locked(state, call);
        if (ret < 0)
            return ret;
        node = usable(state, known_find_locked(state, subject));
    }
    if (!node)
        return NOT_ANSWERED;
    const int ret = answer(state, call, node, op, args, reply);
    if (ret != NOT_ANSWERED)
        grant_use_locked(node->grant, call);
    return ret;
}
