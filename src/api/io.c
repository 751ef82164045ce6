/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Data of open files, asked for and waited for by the program's thread. */
#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>

#include "api/data.h"
#include "api/image_guard.h"
#include "api/leased.h"
#include "core/env.h"
#include "graph/fanout.h"
#include "graph/gate.h"

enum { COPY_BYTES_MAX = 64 << 20 }; /* of one request: short is allowed */
enum { LANE_BYTES_MAX = 64 << 10 };
#define NEXT_CALL_NS (50 * NS_PER_US) /* for which the lane polls, as a mount does */

/* What a program wants to know of before and after; may be NULL. */
struct wish {
    struct glfs_stat *pre, *post;
};

struct lane_deed {
    struct guest *guest;
    struct deed *deed;
    long ret;
};

/* Requests to several bricks run on the lane. One hand-off for the whole operation is cheaper than
 * one for each of them. A buffered write needs none, and a large one has bytes to copy. */
static bool belongs_on_lane(const struct file *file, const struct deed *deed)
{
    const bool is_small_direct = deed->op == FOP_WRITEV && deed->iov_count == 1 &&
                                 deed->iov[0].iov_len <= LANE_BYTES_MAX &&
                                 ((file->fd->flags | deed->flags) & (O_DIRECT | O_DSYNC));

    return (is_small_direct || deed->op == FOP_FSYNC) && file_has_sets(file);
}

static void lane_deed_run(void *arg)
{
    struct lane_deed *job = arg;
    struct guest *guest = job->guest;

    graph_enter(guest->volume->graph);
    job->ret = deed_do(guest->file, &guest->call, job->deed);
    graph_leave(guest->volume->graph);
    lane_expect_event(NEXT_CALL_NS);
}

static long deed_run(struct guest *guest, struct deed *deed, struct wish wish)
{
    struct lane_deed job = { guest, deed, 0 };

    graph_enter(guest->volume->graph);
    const bool is_here = !belongs_on_lane(guest->file, deed);
    if (is_here &&
        (wish.pre || wish.post || !leased_transfer(guest->file, &guest->call, deed, &job.ret)))
        job.ret = deed_do(guest->file, &guest->call, deed);
    graph_leave(guest->volume->graph);
    if (!is_here && runtime_errand(lane_deed_run, &job) < 0)
        lane_deed_run(&job);
    return job.ret;
}

/* At the file's own offset where is_here. */
static long do_here(glfs_fd_t *fd, struct deed *deed, bool is_here, struct wish wish)
{
    struct guest guest;
    long ret = guest_enter_file(&guest, fd);

    if (ret == 0) {
        deed->offset = is_here ? guest.file->offset : deed->offset;
        ret = deed_check(guest.file, deed);
    }
    if (ret == 0 && image_guard_is_due(guest.file, deed))
        ret = image_guard_pass(guest.file);
    if (ret == 0) {
        caller_fill_file(guest.file, &guest.call);
        caller_set_owner(&guest.call, guest.file->owner);
        ret = deed_run(&guest, deed, wish);
    }
    if (ret >= 0) {
        image_guard_note(guest.file, deed, ret);
        glfs_stat_fill(guest.volume, &deed->pre, wish.pre);
        glfs_stat_fill(guest.volume, &deed->post, wish.post);
    }
    return guest_answer(&guest, ret);
}

static const struct wish no_wish;

/* --- reading and writing ---------------------------------------------------------------------- */

/* Of flags only O_SYNC and O_DSYNC mean something, and only for writes. */
static ssize_t transfer(glfs_fd_t *fd, enum fop op, const struct iovec *iov, int count,
                        off_t offset, int flags, struct wish wish)
{
    struct deed deed = { .op = op, .iov = iov, .iov_count = count, .offset = (uint64_t)offset,
                         .flags = (uint32_t)flags & O_SYNC };

    return do_here(fd, &deed, false, wish);
}

static ssize_t transfer_here(glfs_fd_t *fd, enum fop op, const struct iovec *iov, int count,
                             int flags)
{
    struct deed deed = { .op = op, .iov = iov, .iov_count = count,
                         .flags = (uint32_t)flags & O_SYNC };

    return do_here(fd, &deed, true, no_wish);
}

ssize_t glfs_readv(glfs_fd_t *fd, const struct iovec *iov, int iovcnt, int flags)
{
    return transfer_here(fd, FOP_READV, iov, iovcnt, flags);
}

ssize_t glfs_writev(glfs_fd_t *fd, const struct iovec *iov, int iovcnt, int flags)
{
    return transfer_here(fd, FOP_WRITEV, iov, iovcnt, flags);
}

ssize_t glfs_read(glfs_fd_t *fd, void *buf, size_t count, int flags)
{
    return glfs_readv(fd, &(struct iovec){ buf, count }, 1, flags);
}

ssize_t glfs_write(glfs_fd_t *fd, const void *buf, size_t count, int flags)
{
    return glfs_writev(fd, &(struct iovec){ (void *)(uintptr_t)buf, count }, 1, flags);
}

ssize_t glfs_preadv(glfs_fd_t *fd, const struct iovec *iov, int iovcnt, off_t offset, int flags)
{
    return transfer(fd, FOP_READV, iov, iovcnt, offset, flags, no_wish);
}

ssize_t glfs_pwritev(glfs_fd_t *fd, const struct iovec *iov, int iovcnt, off_t offset, int flags)
{
    return transfer(fd, FOP_WRITEV, iov, iovcnt, offset, flags, no_wish);
}

ssize_t glfs_pread(glfs_fd_t *fd, void *buf, size_t count, off_t offset, int flags,
                   struct glfs_stat *poststat)
{
    const struct iovec iov = { buf, count };

    return transfer(fd, FOP_READV, &iov, 1, offset, flags, (struct wish){ .post = poststat });
}

ssize_t glfs_pwrite(glfs_fd_t *fd, const void *buf, size_t count, off_t offset, int flags,
                    struct glfs_stat *prestat, struct glfs_stat *poststat)
{
    const struct iovec iov = { (void *)(uintptr_t)buf, count };

    return transfer(fd, FOP_WRITEV, &iov, 1, offset, flags, (struct wish){ prestat, poststat });
}

/* --- what is on disk, and how much room it has ------------------------------------------------ */

int glfs_fsync(glfs_fd_t *fd, struct glfs_stat *prestat, struct glfs_stat *poststat)
{
    struct deed deed = { .op = FOP_FSYNC };

    return (int)do_here(fd, &deed, false, (struct wish){ prestat, poststat });
}

int glfs_fdatasync(glfs_fd_t *fd, struct glfs_stat *prestat, struct glfs_stat *poststat)
{
    struct deed deed = { .op = FOP_FSYNC, .flags = 1 };

    return (int)do_here(fd, &deed, false, (struct wish){ prestat, poststat });
}

int glfs_ftruncate(glfs_fd_t *fd, off_t length, struct glfs_stat *prestat,
                   struct glfs_stat *poststat)
{
    struct deed deed = { .op = FOP_FTRUNCATE, .size = (uint64_t)length };

    return (int)do_here(fd, &deed, false, (struct wish){ prestat, poststat });
}

int glfs_fallocate(glfs_fd_t *fd, int keep_size, off_t offset, size_t len)
{
    struct deed deed = { .op = FOP_FALLOCATE, .offset = (uint64_t)offset, .size = len,
                         .flags = keep_size ? FALLOC_FL_KEEP_SIZE : 0 };

    return (int)do_here(fd, &deed, false, no_wish);
}

int glfs_discard(glfs_fd_t *fd, off_t offset, size_t len)
{
    struct deed deed = { .op = FOP_DISCARD, .offset = (uint64_t)offset, .size = len };

    return (int)do_here(fd, &deed, false, no_wish);
}

int glfs_zerofill(glfs_fd_t *fd, off_t offset, off_t len)
{
    struct deed deed = { .op = FOP_ZEROFILL, .offset = (uint64_t)offset, .size = (uint64_t)len };

    return (int)do_here(fd, &deed, false, no_wish);
}

/* --- from one file to another ----------------------------------------------------------------- */

struct copy {
    struct file *in, *out;
    uint64_t in_offset, out_offset;
    size_t bytes;
    struct iatt stat, pre, post;
};

/* Copies one buffer where the bricks cannot, as Linux does for a mount. */
static long copy_through_client(struct guest *guest, const struct copy *copy,
                                const struct copy_file_range_args *in,
                                struct copy_file_range_reply *out)
{
    const struct readv_args from = { .fd = in->in, .offset = in->in_offset,
                                     .size = MIN(in->size, (uint32_t)BUF_BYTES_MAX) };
    struct writev_args to = { .fd = in->out, .offset = in->out_offset };
    struct readv_reply read = { 0 };
    struct writev_reply written = { 0 };

    if (in->out->flags & O_APPEND)
        return -EBADF;
    if (in->in->inode == in->out->inode && in->in_offset < in->out_offset + in->size &&
        in->out_offset < in->in_offset + in->size)
        return -EINVAL;
    struct call reader = call_clone(&guest->call);
    long ret = fop_readv(guest_top(guest), &reader, &from, &read);
    to.payload = read.payload;
    caller_fill_file(copy->out, &guest->call);
    if (ret > 0)
        ret = fop_writev(guest_top(guest), &guest->call, &to, &written);
    out->stat = read.stat;
    out->preparent = written.prestat;
    out->postparent = written.poststat;
    readv_reply_fini(&read);
    writev_reply_fini(&written);
    return ret;
}

static long copy_do(struct guest *guest, struct copy *copy)
{
    const struct copy_file_range_args args = {
        .in = copy->in->fd, .out = copy->out->fd,
        .in_offset = copy->in_offset, .out_offset = copy->out_offset,
        .size = (uint32_t)MIN(copy->bytes, (size_t)COPY_BYTES_MAX),
    };
    struct copy_file_range_reply out = { 0 };
    long ret;

    copy->out->is_dirty = true;
    caller_fill_file(copy->in, &guest->call);
    graph_enter(guest->volume->graph);
    ret = fop_copy_file_range(guest_top(guest), &guest->call, &args, &out);
    if (ret == -EXDEV)
        ret = copy_through_client(guest, copy, &args, &out);
    if (ret > 0) {
        caller_fill_file(copy->out, &guest->call);
        ret = caller_clear_set_id(copy->out, &guest->call, &out.postparent) ?: ret;
    }
    graph_leave(guest->volume->graph);
    copy->stat = out.stat;
    copy->pre = out.preparent; /* of the second file, before and after */
    copy->post = out.postparent;
    copy_file_range_reply_fini(&out);
    return ret;
}

static int copy_check(const struct copy *copy, unsigned flags)
{
    if (copy->in->top != copy->out->top) /* of another volume, or below .meta */
        return -EXDEV;
    if (flags || (int64_t)copy->in_offset < 0 || (int64_t)copy->out_offset < 0)
        return -EINVAL;
    return (copy->in->fd->flags & O_ACCMODE) == O_WRONLY ||
                   (copy->out->fd->flags & O_ACCMODE) == O_RDONLY
               ? -EBADF
               : 0;
}

/* The program's own offsets move, or the files'. */
static void copy_move(struct copy *copy, off_t *off_in, off_t *off_out, long bytes)
{
    if (off_in)
        *off_in += bytes;
    else
        copy->in->offset = copy->in_offset + (uint64_t)bytes;
    if (off_out)
        *off_out += bytes;
    else
        copy->out->offset = copy->out_offset + (uint64_t)bytes;
}

ssize_t glfs_copy_file_range(glfs_fd_t *glfd_in, off_t *off_in, glfs_fd_t *glfd_out, off_t *off_out,
                             size_t len, unsigned int flags, struct glfs_stat *statbuf,
                             struct glfs_stat *prestat, struct glfs_stat *poststat)
{
    struct guest guest, second;
    struct copy copy = { .bytes = len };
    long ret = guest_enter_file(&guest, glfd_in), other = guest_enter_file(&second, glfd_out);

    ret = ret < 0 ? ret : other;
    if (ret == 0) {
        copy.in = guest.file;
        copy.out = second.file;
        copy.in_offset = off_in ? (uint64_t)*off_in : copy.in->offset;
        copy.out_offset = off_out ? (uint64_t)*off_out : copy.out->offset;
        ret = copy_check(&copy, flags);
    }
    if (ret == 0)
        ret = copy_do(&guest, &copy);
    if (ret >= 0) {
        copy_move(&copy, off_in, off_out, ret);
        glfs_stat_fill(guest.volume, &copy.stat, statbuf);
        glfs_stat_fill(guest.volume, &copy.pre, prestat);
        glfs_stat_fill(guest.volume, &copy.post, poststat);
    }
    (void)guest_answer(&second, 0);
    return guest_answer(&guest, ret);
}

/* --- earlier versions, which told nothing of before and after --------------------------------- */

OLD_VERSION(glfs_pread, GFAPI_3.4.0);
ssize_t glfs_pread_old(glfs_fd_t *fd, void *buf, size_t count, off_t offset, int flags)
{
    return glfs_pread(fd, buf, count, offset, flags, NULL);
}

OLD_VERSION(glfs_pwrite, GFAPI_3.4.0);
ssize_t glfs_pwrite_old(glfs_fd_t *fd, const void *buf, size_t count, off_t offset, int flags)
{
    return glfs_pwrite(fd, buf, count, offset, flags, NULL, NULL);
}

OLD_VERSION(glfs_fsync, GFAPI_3.4.0);
int glfs_fsync_old(glfs_fd_t *fd)
{
    return glfs_fsync(fd, NULL, NULL);
}

OLD_VERSION(glfs_fdatasync, GFAPI_3.4.0);
int glfs_fdatasync_old(glfs_fd_t *fd)
{
    return glfs_fdatasync(fd, NULL, NULL);
}

OLD_VERSION(glfs_ftruncate, GFAPI_3.4.0);
int glfs_ftruncate_old(glfs_fd_t *fd, off_t length)
{
    return glfs_ftruncate(fd, length, NULL, NULL);
}
