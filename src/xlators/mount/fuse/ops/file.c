/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Open files: OPEN, READ, WRITE, FLUSH, RELEASE, FSYNC, FALLOCATE, LSEEK, COPY_FILE_RANGE. */
#include "xlators/mount/fuse/ops/file.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <unistd.h>

#include "core/env.h"
#include "core/offload.h"
#include "fop/write_flags.h"
#include "xlators/mount/fuse/crash/lock_doubts.h"
#include "xlators/mount/fuse/crash/lock_ranges.h"
#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/crash/unsynced.h"
#include "xlators/mount/fuse/names/coherence.h"
#include "xlators/mount/fuse/names/replaced.h"
#include "xlators/mount/fuse/ops/attr.h"
#include "xlators/mount/fuse/ops/lock.h"
#include "xlators/mount/fuse/ops/ops.h"
#include "xlators/mount/fuse/ops/subjects.h"
#include "xlators/mount/fuse/pages/filling.h"
#include "xlators/mount/fuse/pages/long_read.h"
#include "xlators/mount/fuse/pages/lost.h"
#include "xlators/mount/fuse/pages/mode.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/second_walk.h"
#include "xlators/mount/fuse/pages/version.h"
#include "xlators/mount/fuse/pages/write_back.h"
#include "xlators/mount/fuse/state/inode_state.h"

enum {
    COPY_BYTES_MAX = 64
                     << 20, /* of one COPY_FILE_RANGE: it cannot be interrupted; short is allowed */
    SEEK_WHAT_DATA = 0,
    SEEK_WHAT_HOLE = 1,
};

/* --- OPEN, RELEASE ---------------------------------------------------------------------------- */
uint32_t fuse_child_flags(const struct fuse *fuse, uint32_t flags)
{
    if (!(fuse->flags & FUSE_WRITEBACK_CACHE))
        return flags;
    if ((flags & O_ACCMODE) == O_WRONLY)
        flags = (flags & ~(uint32_t)O_ACCMODE) |
                O_RDWR;                 /* a page that is written in part is read */
    return flags & ~(uint32_t)O_APPEND; /* the kernel knows where the end is */
}

int open_reply_fill(struct request *req, struct handle *handle, const struct opened_file *file,
                    struct fuse_open_out *ret_out)
{
    struct fuse *fuse = req->fuse;

    *ret_out = (struct fuse_open_out){ .fh = handle->id };
    int ret = pages_open_begin(req, handle, file, ret_out);
    if (ret < 0)
        return ret;
    ledger_note_open(handle, req->in.unique);
    if (req->in.opcode == FUSE_CREATE || (handle->fd->flags & O_TRUNC))
        ledger_note_creation(req, handle);
    if ((handle->fd->flags & O_TRUNC) || ((handle->fd->flags & O_CREAT) && file->size == 0))
        handle->inode_state->no_capability_until_ns =
            env_now_ns() + (uint64_t)(fuse->options.attribute_timeout * NS_PER_S);
    return 0;
}

/* may_keep: as far as this host knows. */
static int privileges_settle(struct request *req, struct fd *fd, bool may_keep, struct iatt *stat)
{
    return may_keep ? privileges_drop_if_squashed(req, fd->inode, fd, stat)
                    : privileges_drop(req, fd->inode, fd, stat);
}

/* After O_TRUNC. */
static int open_drop_privileges(struct request *req, struct fd *fd, bool may_keep,
                                struct kept_look *ret_look)
{
    struct iatt stat;

    pages_look_begin(req->fuse, fd->inode, &req->call, ret_look);
    const int ret = child_stat(req->fuse, &req->call, NULL, fd, &stat);
    kept_look_end(&req->call, ret_look, ret < 0 ? NULL : &stat);
    ret_look->bytes = 0; /* the kernel drops them all */
    return ret ?: privileges_settle(req, fd, may_keep, &stat);
}

static int open_file(struct request *req, struct fd *fd, struct kept_look *ret_look)
{
    const struct fuse_open_in *in = request_in(req);
    struct open_args args = { .inode = fd->inode, .fd = fd, .flags = fd->flags };
    struct open_reply out = {};
    int ret = fop_open(fuse_child(req->fuse), &req->call, &args, &out);

    open_reply_fini(&out);
    bool may_keep = !(in->open_flags & FUSE_OPEN_KILL_SUIDGID);
    if (ret >= 0 && (!may_keep || (in->flags & O_TRUNC)))
        ret = open_drop_privileges(req, fd, may_keep, ret_look);
    return ret;
}

struct revalidation {
    struct fuse *fuse;
    struct inode *inode;
    struct call call;
    bool is_valid;
    struct kept_look *look;
    struct opened_file file;
};

static void revalidate_leg(void *arg)
{
    struct revalidation *leg = arg;
    struct stat_args args = { .inode = leg->inode };
    struct stat_reply out = {};

    pages_look_begin(leg->fuse, leg->inode, &leg->call, leg->look);
    const int ret = fop_stat(fuse_child(leg->fuse), &leg->call, &args, &out);
    kept_look_end(&leg->call, leg->look, ret < 0 ? NULL : &out.stat);
    if (ret >= 0) {
        leg->is_valid = attr_is_told(leg->fuse, &out.stat);
        leg->file = (struct opened_file){ .size = out.stat.size,
                                          .version = pages_version(&out) };
    }
    stat_reply_fini(&out);
}

/* Close-to-open: the kernel reads up to the size that it remembers, which another host may have
 * changed. The question travels beside the OPEN. Making the kernel forget each time would cost a
 * round trip, and void the answers that other openers are waiting for. */
static int open_revalidated(struct request *req, struct fd *fd, struct opened_file *ret_file,
                            struct kept_look *ret_look)
{
    struct revalidation leg = {
        .fuse = req->fuse, .inode = fd->inode, .call = req->call, .look = ret_look
    };
    struct kept_look unused;
    struct fgroup group;

    if (fd->flags & O_TRUNC)
        return open_file(req, fd, ret_look);
    const bool was_contended = coherence_is_contended(req->fuse, &fd->inode->gfid);
    fgroup_init(&group, 0);
    int ret = fgroup_start(&group, "fuse revalidate", revalidate_leg, &leg);
    if (ret == 0)
        ret = open_file(req, fd, &unused);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    *ret_file = leg.file;
    ret_file->is_contended = was_contended || coherence_is_contended(req->fuse, &fd->inode->gfid);
    if (ret >= 0 && !leg.is_valid)
        kernel_forget_attributes(req->fuse, fd->inode);
    return ret;
}

static int open_reply_send(struct request *req, struct handle *handle,
                           const struct opened_file *file)
{
    struct fuse_open_out out;
    int ret = open_reply_fill(req, handle, file, &out);

    if (ret == 0)
        ret = request_reply(req, &out, sizeof(out));
    if (ret < 0)
        handle_free(req->fuse, handle); /* nobody will release it */
    return ret;
}

static int open_new(struct request *req, uint32_t flags, struct fd **ret_fd,
                    struct opened_file *ret_file, struct kept_look *ret_look)
{
    AUTO(fd) fd = fd_new(request_inode(req), flags, req->call.pid);
    int ret = fd ? open_revalidated(req, fd, ret_file, ret_look) : -ENOMEM;

    if (ret == -ESTALE || ret == -ENOENT)
        replaced_note(req, flags);
    if (ret >= 0)
        *ret_fd = TAKE(fd);
    return MIN(ret, 0);
}

static int open_answer(struct request *req)
{
    const struct fuse_open_in *in = request_in(req);
    uint32_t flags = fuse_child_flags(req->fuse, in->flags);
    const bool is_by_descriptor = replaced_is_by_descriptor(req);
    struct opened_file file = {};
    struct kept_look look = {};
    AUTO(fd) found = replaced_peek(req, request_inode(req));
    AUTO(fd) fd = replaced_take(req, request_inode(req), flags);
    int ret = 0;

    if (!fd)
        ret = is_by_descriptor ? replaced_open_unlinked(req, flags, &fd)
                               : open_new(req, flags, &fd, &file, &look);
    if ((ret == -ESTALE || ret == -ENOENT) && found) /* it was opened with other flags */
        ret = replaced_open_again(req, found->inode, flags, &fd);
    /* After EACCES, the mount may vouch for the caller and run this again. */
    if (ret == (is_by_descriptor ? -EACCES : -ESTALE))
        replaced_note_refused(req, flags);
    if (ret == -EACCES && fuse_cannot_read(req->fuse, in->flags))
        ret = open_new(req, in->flags, &fd, &file, &look);
    if (ret < 0)
        return ret;
    struct handle *handle = handle_new(req->fuse, fd);
    if (!handle)
        return -ENOMEM;
    (void)TAKE(fd); /* the handle's now */
    handle->opener = (struct thread_ids){ req->in.uid, req->in.gid };
    file.is_for_root = req->in.uid == 0;
    file.look = &look;
    return open_reply_send(req, handle, &file);
}

int open_run(struct request *req)
{
    const struct fuse_open_in *in = request_in(req);

    second_walk_end(req);
    if (!(in->flags & O_TRUNC))
        return open_answer(req);
    struct pages *pages = pages_truncate_begin(req);
    const int ret = open_answer(req);
    pages_truncate_end(req, pages);
    return ret;
}

int release_run(struct request *req)
{
    const struct fuse_release_in *in = request_in(req);

    handle_release(req->fuse, handle_of(in->fh));
    return request_reply(req, NULL, 0);
}

struct reply_job {
    struct request *req;
    const struct payload *data;
    int ret;
};

static void reply_job(void *arg)
{
    struct reply_job *job = arg;

    job->ret = request_reply_iov(job->req, job->data->iov, (int)job->data->segs);
}

/* A short reply tells the kernel where the file ends, so no other reply may overtake it. */
static int reply_data(struct request *req, const struct payload *data, bool is_short)
{
    struct reply_job job = { req, data, 0 };

    offload(OFFLOAD_FUSE_REPLY, is_short ? 0 : data->bytes, reply_job, &job);
    return job.ret;
}

/* --- READ, WRITE ---------------------------------------------------------------------------------
 * The flags are those of now, which fcntl(F_SETFL) may have changed since the open. */
int read_run(struct request *req)
{
    const struct fuse_read_in *in = request_in(req);
    struct fd *fd = handle_of(in->fh)->fd;
    struct readv_args args = { .fd = fd,
                               .offset = in->offset,
                               .flags = fuse_child_flags(req->fuse, in->flags),
                               .size = MIN(in->size, (uint32_t)FUSE_REQUEST_BYTES_MAX) };
    struct readv_reply out = {};
    struct pages_read read;
    int ret;

    if (in->read_flags & FUSE_READ_LOCKOWNER)
        request_owner(req, in->lock_owner);
    pages_read_begin(req, &read);
    while ((ret = long_read_run(req, &args, &out)) >= 0 &&
           pages_read_is_outdated(req, &read, out.payload.bytes))
        readv_reply_fini(&out);
    ret = pages_read_end(req, &read, ret < 0 ? ret : (int)MIN(out.payload.bytes, args.size));
    if (ret >= 0) {
        payload_truncate(&out.payload, MIN(out.payload.bytes, args.size));
        count_add(&req->fuse->bytes_read, out.payload.bytes);
        filling_note_read(req, &out.payload);
        ret = reply_data(req, &out.payload, out.payload.bytes < args.size);
    }
    readv_reply_fini(&out);
    return ret;
}

/* Pages of a mapping are written back through whichever open file of the inode the kernel finds:
 * that this one appends, or is O_DIRECT, is not meant for them. */
static struct fd *write_fd(const struct fuse_write_in *in, struct fd *fd, uint32_t *flags)
{
    enum {
        OWN_WAYS = O_APPEND | O_DIRECT
    };

    if (!(in->write_flags & FUSE_WRITE_CACHE) || !((fd->flags | *flags) & OWN_WAYS))
        return fd_ref(fd);
    *flags &= ~(uint32_t)OWN_WAYS;
    return fd_anonymous(fd->inode);
}

/* What is left after the first `done` bytes. */
static int write_rest(struct request *req, struct fd *fd, uint32_t flags, uint32_t done,
                      struct iatt *ret_stat)
{
    const struct fuse_write_in *in = request_in(req);
    struct writev_args args = { .fd = fd, .offset = in->offset + done, .flags = flags };
    struct writev_reply out = {};

    if (req->landed)
        payload_add(&args.payload, buf_ref(req->landed), done, in->size - done);
    else
        payload_add_borrowed(&args.payload, (char *)req->landed_data + done, in->size - done);
    int ret = fop_writev(fuse_child(req->fuse), &req->call, &args, &out);
    *ret_stat = out.poststat;
    payload_fini(&args.payload);
    writev_reply_fini(&out);
    return ret;
}

/* A program hears that only a part was written, and goes on. When the kernel writes pages back it
 * looks at nothing but the error: the rest would be lost without a word. */
static int write_all(struct request *req, struct fd *fd, uint32_t flags, struct iatt *ret_stat)
{
    const struct fuse_write_in *in = request_in(req);
    uint32_t done = 0;
    int ret;

    do {
        ret = write_rest(req, fd, flags, done, ret_stat);
        if (ret < 0)
            return ret;
        done += (uint32_t)ret;
    } while (in->write_flags & FUSE_WRITE_CACHE && ret > 0 && done < in->size);
    return in->write_flags & FUSE_WRITE_CACHE && done < in->size ? -EIO : (int)done;
}

static int write_data(struct request *req, struct fd *fd, bool is_merged, struct iatt *ret_stat)
{
    const struct fuse_write_in *in = request_in(req);
    uint32_t flags = pages_write_is_direct(req) ? in->flags
                                                : fuse_child_flags(req->fuse, in->flags);
    AUTO(fd) through = write_fd(in, fd, &flags);

    if (!through)
        return -ENOMEM;
    /* Written-back pages may have no close after them, and passthrough reads do not pass us. */
    if ((in->write_flags & FUSE_WRITE_CACHE) || handle_of(in->fh)->inode_state->pages.backing_id)
        flags |= WRITE_THROUGH;
    return is_merged ? write_back_merge(req, through, flags, ret_stat)
                     : write_all(req, through, flags, ret_stat);
}

/* The count of bytes. */
static int write_do(struct request *req, struct handle *handle, bool is_merged)
{
    const struct fuse_write_in *in = request_in(req);
    struct iatt stat = { 0 };
    int ret = write_data(req, handle->fd, is_merged, &stat);

    if (ret < 0)
        return ret;
    count_add(&req->fuse->bytes_written, (uint64_t)ret);
    /* A write-back is nobody's write, but it may carry the data of a squashed root. */
    bool may_keep = !(in->write_flags & FUSE_WRITE_KILL_SUIDGID) ||
                    (in->write_flags & FUSE_WRITE_CACHE);
    int dropped = privileges_settle(req, handle->fd, may_keep, &stat);
    return dropped < 0 ? dropped : ret;
}

int write_run(struct request *req)
{
    const struct fuse_write_in *in = request_in(req);
    struct handle *handle = handle_of(in->fh);
    struct guarded_write write;

    if ((!req->landed && !req->landed_data) || in->size != req->landed_bytes)
        return -EINVAL;
    if (in->write_flags & FUSE_WRITE_LOCKOWNER)
        request_owner(req, in->lock_owner);
    pages_write_begin(req, &write);
    const bool takes_turn = pages_write_takes_turn(req);
    int ret = write_do(req, handle, takes_turn && write_back_begin(req->fuse, handle));
    handle->changes++;
    pages_write_end(req, &write, ret);
    if (ret > 0 && (in->write_flags & FUSE_WRITE_CACHE))
        lock_mark_if_mapped(req->fuse, handle);
    struct fuse_write_out out = { .size = (uint32_t)ret };
    ret = ret < 0 ? ret : request_reply(req, &out, sizeof(out));
    if (takes_turn) /* the kernel need not wait for that */
        write_back_end(req->fuse, handle);
    return ret;
}

/* --- FLUSH, FSYNC ----------------------------------------------------------------------------- */
/* close(2). The graph hears of it where it means something: after writes, and when the closing
 * process may hold locks. */
static int flush_do(struct request *req, struct handle *handle)
{
    const struct fuse_flush_in *in = request_in(req);
    struct flush_args args = { .fd = handle->fd };
    struct flush_reply out = {};

    bool had_locks = handle_owner_remove(handle, in->lock_owner);
    uint64_t changes = handle->changes;
    if (handle->inode_state)
        handle->inode_state->no_capability_until_ns = handle->inode_state->no_acl_until_ns = 0;
    if (!had_locks && changes == handle->flushed && !inode_was_locked(req->fuse, handle->fd->inode))
        return 0;
    if (had_locks)
        lock_doubts_settle_unlock(req->fuse, handle);
    lock_ranges_note_flush(req->fuse, handle, in->lock_owner);
    request_owner(req, in->lock_owner);
    int ret = fop_flush(fuse_child(req->fuse), &req->call, &args, &out);
    flush_reply_fini(&out);
    if (ret >= 0)
        handle->flushed = changes;
    else
        version_note_failed_write(req->fuse, handle);
    return ret;
}

/* A file that has failed in a crash still releases its locks. */
int flush_run(struct request *req)
{
    const struct fuse_flush_in *in = request_in(req);
    struct handle *handle = handle_of(in->fh);
    const int ret = flush_do(req, handle);

    return handle->crash.is_lost ? -EIO : ret < 0 ? ret : request_reply(req, NULL, 0);
}

int fsync_run(struct request *req)
{
    const struct fuse_fsync_in *in = request_in(req);
    struct fsync_args args = { .fd = handle_of(in->fh)->fd,
                               .datasync = in->fsync_flags & FUSE_FSYNC_FDATASYNC };
    struct fsync_reply out = {};

    unsynced_verify(req->fuse, args.fd->inode);
    int ret = lost_pages_check(req->fuse, handle_of(in->fh))
                  ?: fop_fsync(fuse_child(req->fuse), &req->call, &args, &out);
    fsync_reply_fini(&out);
    if (ret >= 0)
        unsynced_settle(req->fuse, args.fd->inode);
    ret = ret < 0 ? ret : fd_take_loss(args.fd); /* if no translator has looked */
    pages_sync_end(req->fuse, handle_of(in->fh), ret);
    return ret < 0 ? ret : request_reply(req, NULL, 0);
}

/* --- FALLOCATE -------------------------------------------------------------------------------- */
static int space_allocate(struct request *req, struct fd *fd, uint32_t keep_size, uint64_t offset,
                          uint64_t size, struct iatt *ret_stat)
{
    struct fallocate_args args = { .fd = fd, .flags = keep_size, .offset = offset, .size = size };
    struct fallocate_reply out = {};
    int ret = fop_fallocate(fuse_child(req->fuse), &req->call, &args, &out);

    *ret_stat = out.poststat;
    fallocate_reply_fini(&out);
    return ret;
}

static int hole_punch(struct request *req, struct fd *fd, uint64_t offset, uint64_t size,
                      struct iatt *ret_stat)
{
    struct discard_args args = { .fd = fd, .offset = offset, .size = size };
    struct discard_reply out = {};
    int ret = fop_discard(fuse_child(req->fuse), &req->call, &args, &out);

    *ret_stat = out.poststat;
    discard_reply_fini(&out);
    return ret;
}

static int zero_fill(struct request *req, struct fd *fd, uint64_t offset, uint64_t size,
                     struct iatt *ret_stat)
{
    struct zerofill_args args = { .fd = fd, .offset = offset, .size = size };
    struct zerofill_reply out = {};
    int ret = fop_zerofill(fuse_child(req->fuse), &req->call, &args, &out);

    *ret_stat = out.poststat;
    zerofill_reply_fini(&out);
    return ret;
}

/* ZERO_RANGE|KEEP_SIZE: zerofill would grow the file, so what lies beyond its end is allocated. */
static int zero_range_keep_size(struct request *req, struct fd *fd, uint64_t offset, uint64_t size,
                                struct iatt *ret_stat)
{
    int ret = child_stat(req->fuse, &req->call, NULL, fd, ret_stat);
    uint64_t end = offset + size, inside = MIN(MAX(ret_stat->size, offset), end);

    if (ret == 0 && inside > offset)
        ret = zero_fill(req, fd, offset, inside - offset, ret_stat);
    if (ret >= 0 && end > inside)
        ret = space_allocate(req, fd, FALLOC_FL_KEEP_SIZE, inside, end - inside, ret_stat);
    return ret;
}

static int fallocate_mode(struct request *req, struct fd *fd, struct iatt *ret_stat)
{
    const struct fuse_fallocate_in *in = request_in(req);

    switch (in->mode) {
    case 0:
    case FALLOC_FL_KEEP_SIZE:
        return space_allocate(req, fd, in->mode, in->offset, in->length, ret_stat);
    case FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE:
        return hole_punch(req, fd, in->offset, in->length, ret_stat);
    case FALLOC_FL_ZERO_RANGE:
        return zero_fill(req, fd, in->offset, in->length, ret_stat);
    case FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE:
        return zero_range_keep_size(req, fd, in->offset, in->length, ret_stat);
    default:
        return -EOPNOTSUPP;
    }
}

int fallocate_run(struct request *req)
{
    const struct fuse_fallocate_in *in = request_in(req);
    struct handle *handle = handle_of(in->fh);
    struct iatt stat;
    uint64_t end;

    if (ckd_add(&end, in->offset, in->length) || end > INT64_MAX)
        return -EFBIG;
    handle->changes++;
    int ret = fallocate_mode(req, handle->fd, &stat);
    if (ret >= 0 && (in->mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)))
        filling_note_zeros(handle->pages.file, in->offset, end);
    if (ret >= 0)
        pages_note_change(req, handle, stat.size,
                          in->mode & FALLOC_FL_KEEP_SIZE ? 0 : end);
    else if (ret != -EOPNOTSUPP && (in->mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)))
        pages_note_failed_change(req->fuse, handle);
    if (ret >= 0) /* no flag tells whether the caller might keep them */
        ret = privileges_settle(req, handle->fd, req->in.uid == 0, &stat);
    return ret < 0 ? ret : request_reply(req, NULL, 0);
}

/* --- LSEEK, COPY_FILE_RANGE ------------------------------------------------------------------- */

/* -ENXIO: none follows; the hole at the end of the file is one. */
static int seek(struct request *req, struct fd *fd, uint64_t offset, uint32_t what,
                uint64_t *ret_offset)
{
    const struct seek_args args = { .fd = fd, .offset = offset, .what = what };
    struct seek_reply reply = {};
    int ret = fop_seek(fuse_child(req->fuse), &req->call, &args, &reply);

    *ret_offset = reply.offset;
    seek_reply_fini(&reply);
    return ret;
}

/* The kernel may have pages of a mapping where the brick finds a hole: they are written back.
 * false: there is none where it would matter. */
static bool fill_hole(struct request *req, struct fd *fd, uint32_t what, int ret, uint64_t found)
{
    const struct fuse_lseek_in *in = request_in(req);
    uint64_t begin = what == SEEK_WHAT_DATA ? in->offset : found, end = found;

    if (what == SEEK_WHAT_HOLE && ret >= 0)
        ret = seek(req, fd, begin, SEEK_WHAT_DATA, &end);
    else if (what == SEEK_WHAT_HOLE)
        return false;
    if (ret == -ENXIO)
        end = 0; /* to the end of the file */
    else if (ret < 0 || end <= begin)
        return false;
    kernel_forget_range(req->fuse, fd->inode, begin, end ? end - begin : 0);
    return true;
}

int lseek_run(struct request *req)
{
    const struct fuse_lseek_in *in = request_in(req);
    struct fd *fd = handle_of(in->fh)->fd;
    uint32_t what = in->whence == SEEK_DATA ? SEEK_WHAT_DATA : SEEK_WHAT_HOLE;
    struct fuse_lseek_out out = {};

    if (in->whence != SEEK_DATA && in->whence != SEEK_HOLE)
        return -EINVAL;
    if (req->fuse->flags & FUSE_WRITEBACK_CACHE)
        return -ENOSYS; /* the kernel has data that no brick knows of: no holes, then */
    int ret = seek(req, fd, in->offset, what, &out.offset);
    if (in->offset <= INT64_MAX && may_be_mapped(fd->inode) &&
        fill_hole(req, fd, what, ret, out.offset))
        ret = seek(req, fd, in->offset, what, &out.offset);
    return ret < 0 ? ret : request_reply(req, &out, sizeof(out));
}

static int copy_range(struct request *req)
{
    const struct fuse_copy_file_range_in *in = request_in(req);
    if (nodeid_is_tree(in->nodeid_out))
        return -EXDEV;
    struct handle *to = handle_of(in->fh_out);
    struct copy_file_range_args args = {
        .in = handle_of(in->fh_in)->fd,
        .out = to->fd,
        .in_offset = in->off_in,
        .out_offset = in->off_out,
        .size = (uint32_t)MIN(in->len, (uint64_t)COPY_BYTES_MAX),
        .flags = (uint32_t)in->flags,
    };
    struct copy_file_range_reply out = {};

    to->changes++;
    int ret = fop_copy_file_range(fuse_child(req->fuse), &req->call, &args, &out);
    struct iatt stat = out.postparent; /* the destination's, afterwards (spec/wire.md 4) */
    copy_file_range_reply_fini(&out);
    pages_note_change(req, to, stat.size, ret > 0 ? in->off_out + (uint64_t)ret : 0);
    if (ret > 0) { /* no flag tells whether the caller might keep them */
        int dropped = privileges_settle(req, to->fd, req->in.uid == 0, &stat);
        ret = dropped < 0 ? dropped : ret;
    }
    return ret;
}

int copy_file_range_run(struct request *req)
{
    int ret = copy_range(req);
    struct fuse_write_out out = { .size = (uint32_t)ret };
    struct wire_copy_file_range_out wide = { .bytes_copied = (uint64_t)ret };

    if (ret >= 0 && req->in.opcode == WIRE_COPY_FILE_RANGE_64)
        return request_reply(req, &wide, sizeof(wide));
    return ret < 0 ? ret : request_reply(req, &out, sizeof(out));
}
