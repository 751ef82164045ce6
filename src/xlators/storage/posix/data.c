/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* READ, WRITE and what else works on an open file's bytes. READ and WRITE run on the fiber: one
 * call of env for the data, one fstat; the stats before a write are those that the latest
 * operation on the inode left, unless a descriptor of it is lent for writing. READs that came
 * together share an fstat, and so do direct WRITEs that end together. */
#include <errno.h>
#include <linux/falloc.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <xxhash.h>
#include <zlib.h>

#include "core/env_extents.h"
#include "fop/bitrot.h"
#include "fop/allocation.h"
#include "fop/call_write_step.h"
#include "fop/checksum.h"
#include "fop/cluster_keys.h"
#include "fop/glusterfs_writers.h"
#include "fop/open_flags.h"
#include "fop/same_as.h"
#include "xlators/storage/posix/appends.h"
#include "xlators/storage/posix/compat/hooks.h"
#include "xlators/storage/posix/fdstate.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/health.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/migration/migration.h"
#include "xlators/storage/posix/migration/space.h"
#include "xlators/storage/posix/quarantine/quarantine.h"
#include "xlators/storage/posix/ranges/regions.h"
#include "xlators/storage/posix/snapshot/sharing.h"
#include "xlators/storage/posix/speculation.h"
#include "xlators/storage/posix/unlinked.h"
#include "xlators/storage/posix/write_edges.h"
#include "xlators/storage/posix/write_run.h"
#include "xlators/storage/posix/writeback.h"
#include "xlators/storage/posix/xattr.h"
#include "xlators/storage/posix/xattrop.h"

#define IS_APPEND_KEY "glusterfs.write-is-append"

enum {
    SECTOR_BYTES = 512,
    PAGE_BYTES = 4096,
    SMALL_FILE_BYTES = 64 * 1024,
    WORKER_SYNCS_MAX = 4, /* further ones go to the ring, and leave the workers to writes */
};

static bool may_read(const struct io *io)
{
    return (io->flags & O_ACCMODE) != O_WRONLY;
}

static bool may_write(const struct io *io)
{
    return (io->flags & O_ACCMODE) != O_RDONLY;
}

/* Clients align O_DIRECT to 512 bytes and cannot know that the brick's disk needs more. */
static bool needs_page_cache(const struct io *io, ssize_t ret, uint64_t offset, uint32_t bytes)
{
    return ret == -EINVAL && io->is_direct && (offset | bytes) % SECTOR_BYTES == 0;
}

static uint32_t buffered_flags(uint32_t call_flags)
{
    return (call_flags & ~(uint32_t)O_DIRECT) | FLAGS_GIVEN;
}

static int io_begin_read(struct posix *posix, struct fd *fd, uint32_t call_flags, struct io *ret_io)
{
    if (env_direct_reads_are_stale(posix->fs_kind))
        call_flags = buffered_flags(call_flags ?: fd->flags);
    return io_begin(posix, fd, call_flags, ret_io);
}

/* turn: in which they were asked for. */
static void remember(struct node *node, const struct iatt *iatt, uint64_t turn)
{
    HOLD(&node->mutex);
    node->last = *iatt;
    node->last_valid = true;
    node->last_turn = turn;
}

static bool recall(struct node *node, struct iatt *ret_iatt)
{
    if (node->write_leases)
        return false;
    HOLD(&node->mutex);
    if (node->last_valid)
        *ret_iatt = node->last;
    return node->last_valid;
}

/* What another has asked for in this turn: a READ that is served in a turn came before it began, so
 * nothing that its client knows of is newer. */
static bool recall_shared(struct node *node, uint64_t end, struct iatt *ret_iatt)
{
    uint64_t turn = fiber_turn();

    HOLD(&node->mutex);
    bool is_shared = turn && node->last_turn == turn && node->last_valid && node->last.size >= end;
    if (is_shared)
        *ret_iatt = node->last;
    return is_shared;
}

/* Where the times are those that we keep, the file's own are not asked for. */
static int stat_raw(struct posix *posix, const struct io *io, struct iatt *ret_iatt)
{
    struct object object = object_fd(io->fd);
    struct mdata times;
    struct stat st;

    if (!io->node->write_leases && mdata_get(posix, io->node, &times) &&
        env_fstat_timeless(io->fd, &st) == 0) {
        st.st_atim = (struct timespec){ times.atime.sec, times.atime.nsec };
        st.st_mtim = (struct timespec){ times.mtime.sec, times.mtime.nsec };
        st.st_ctim = (struct timespec){ times.ctime.sec, times.ctime.nsec };
        iatt_fill(posix, io->node, &st, ret_iatt);
        return 0;
    }
    return stat_iatt(posix, io->node, &object, ret_iatt);
}

static int stat_io(struct posix *posix, const struct io *io, struct iatt *ret_iatt)
{
    const int ret = stat_raw(posix, io, ret_iatt);

    if (ret == 0)
        speculation_hide(io->node, io->fd, ret_iatt);
    return ret;
}

static void sectors_note(struct node *node, uint64_t blocks, uint64_t ticket)
{
    HOLD(&node->mutex);
    if (ticket < node->sectors.ticket)
        return;
    node->sectors.newest = blocks;
    node->sectors.ticket = ticket;
}

/* Before: what is remembered; else asked. */
static int stat_before(struct posix *posix, const struct io *io, struct iatt *ret_iatt)
{
    return recall(io->node, ret_iatt) ? 0 : stat_io(posix, io, ret_iatt);
}

static int stat_after(struct posix *posix, const struct io *io, struct iatt *ret_iatt)
{
    const uint64_t turn = fiber_turn(), ticket = ++io->node->sectors.tickets;
    int ret = stat_io(posix, io, ret_iatt);

    if (ret < 0)
        return ret;
    remember(io->node, ret_iatt, turn);
    sectors_note(io->node, ret_iatt->blocks, ticket);
    return 0;
}

/* stat_after for a change. `sum` applies unless the change is marked as shard's. */
static int stat_changed(struct posix *posix, const struct io *io, const struct dict *xdata,
                        enum block_sum sum, struct iatt *pre, struct iatt *ret_post)
{
    const int ret = stat_after(posix, io, ret_post);

    if (ret == 0 && dict_get(xdata, SHARD_WRITE_KEY))
        speculation_settle(io->node);
    if (ret < 0 || !posix->estimates)
        return ret;
    if (dict_get(xdata, SHARD_WRITE_KEY))
        sum = BLOCK_SUM_BEGIN;
    pre->blocks = block_estimates_report(posix->estimates, sum, pre->blocks, ret_post);
    return 0;
}

/* --- READ ------------------------------------------------------------------------------------- */
/* Linux refuses a read that reaches beyond the last possible offset, as a rounded one may. */
static uint32_t readable_bytes(uint64_t offset, uint32_t bytes)
{
    return offset > INT64_MAX ? bytes : (uint32_t)MIN((uint64_t)bytes, INT64_MAX - offset);
}

/* Clients take a short read for the end of the file, so it must be that. */
static ssize_t read_and_stat(struct posix *posix, const struct io *io, uint64_t offset,
                             struct readv_reply *out)
{
    const struct payload *to = &out->payload;
    const int flags = io->is_direct ? ENV_DIRECT : 0;
    ssize_t bytes = env_readv_file(io->fd, to->iov, (int)to->segs, offset, flags);

    if (bytes < 0)
        return bytes;
    const uint64_t end = offset + (uint64_t)bytes;
    int ret = recall_shared(io->node, end, &out->stat) ? 0 : stat_after(posix, io, &out->stat);
    if (ret < 0 || (size_t)bytes == to->bytes || end >= out->stat.size)
        return ret ?: bytes;
    bytes = env_readv_rest(io->fd, to->iov, (int)to->segs, offset, (size_t)bytes, flags);
    return bytes < 0 ? bytes : stat_after(posix, io, &out->stat) ?: bytes;
}

static ssize_t read_bytes(struct posix *posix, const struct io *io, const struct readv_args *in,
                          struct readv_reply *out)
{
    IO buffered = {};

    ssize_t ret = read_and_stat(posix, io, in->offset, out);
    if (!needs_page_cache(io, ret, in->offset, out->payload.bytes))
        return ret;
    ret = io_begin(posix, in->fd, buffered_flags(in->flags), &buffered);
    return ret < 0 ? ret : read_and_stat(posix, &buffered, in->offset, out);
}

int brick_readv(struct xlator *xl, struct call *call, const struct readv_args *in,
                struct readv_reply *out)
{
    struct posix *posix = xl->state;
    uint32_t size = MIN(in->size, (uint32_t)PAYLOAD_BYTES_MAX);
    IO io = {};

    int ret = io_begin_read(posix, in->fd, in->flags, &io);
    if (ret < 0)
        return ret;
    if (!may_read(&io))
        return -EBADF;
    if (in->offset > INT64_MAX)
        return -EINVAL;
    size = readable_bytes(in->offset, size);
    ret = payload_alloc(&out->payload, size);
    if (ret < 0)
        return ret;
    ssize_t bytes = read_bytes(posix, &io, in, out);
    if (bytes < 0)
        return (int)bytes;
    payload_truncate(&out->payload, (uint32_t)bytes);
    if (!io.is_direct)
        read_stream_follow(posix, io.node, io.fd,
                           (struct extent){ in->offset, in->offset + (uint64_t)bytes },
                           out->stat.size);
    if (call->times)
        mdata_touch(posix, io.node, call, in->xdata, TIMES_ATIME);
    out->eof = (uint64_t)bytes < size || in->offset + (uint64_t)bytes >= out->stat.size;
    return (int)bytes;
}

/* --- WRITE ------------------------------------------------------------------------------------ */
static bool is_aligned(const struct payload *payload)
{
    size_t unit = payload->bytes % PAGE_BYTES ? SECTOR_BYTES : PAGE_BYTES; /* ZFS needs pages */

    for (uint32_t i = 0; i < payload->segs; i++)
        if ((uintptr_t)payload->iov[i].iov_base % unit || payload->iov[i].iov_len % unit)
            return false;
    return true;
}

static void payload_gather(struct payload *to, const struct payload *from)
{
    uint32_t seg = 0;
    size_t done = 0;

    for (uint32_t i = 0; i < from->segs; i++) {
        for (size_t at = 0; at < from->iov[i].iov_len;) {
            size_t room = to->iov[seg].iov_len - done;
            size_t count = MIN(room, from->iov[i].iov_len - at);
            memcpy((char *)to->iov[seg].iov_base + done, (char *)from->iov[i].iov_base + at, count);
            at += count;
            done += count;
            if (done == to->iov[seg].iov_len) {
                seg++;
                done = 0;
            }
        }
    }
}

/* An O_DIRECT write's memory must be aligned; its offset and length are the caller's to align, and
 * refused by the kernel otherwise, as they would be on a local disk. */
static ssize_t write_direct(const struct io *io, const struct writev_args *in)
{
    struct payload aligned = {};

    if (in->payload.bytes % SECTOR_BYTES || is_aligned(&in->payload))
        return env_writev_file(io->fd, in->payload.iov, (int)in->payload.segs, in->offset,
                               ENV_DIRECT);
    int ret = payload_alloc(&aligned, in->payload.bytes);
    if (ret < 0)
        return ret;
    payload_gather(&aligned, &in->payload); /* copy: the sender's buffers are unaligned */
    ssize_t bytes = env_writev_file(io->fd, aligned.iov, (int)aligned.segs, in->offset, ENV_DIRECT);
    payload_fini(&aligned);
    return bytes;
}

/* Any buffered write can block (fsfreeze, dirty-page throttling), so it goes to a worker. Only XFS
 * can try one without blocking, except near the end of a quota or of the disk: before it returns
 * ENOSPC, it writes out all that is dirty there. */
static ssize_t write_once(struct posix *posix, const struct io *io, const struct writev_args *in)
{
    const struct payload *payload = &in->payload;
    struct iatt last;
    /* A file's first write has to allocate, which XFS does not try without blocking. */
    bool tries_ring = posix->fs_kind == ENV_FS_XFS && !(io->flags & O_APPEND) &&
                      (in->offset > 0 || (recall(io->node, &last) && last.size > 0));
    int flags = tries_ring ? 0 : ENV_NO_RING;
    bool may_wait = io->flags & O_DSYNC || io->node->is_limited || posix->is_short;

    if (io->is_direct)
        return write_direct(io, in);
    ssize_t bytes = env_writev_file(io->fd, payload->iov, (int)payload->segs, in->offset,
                                    may_wait ? ENV_MAY_WAIT : flags);
    if (bytes == -ENOSPC)
        posix->is_short = true; /* until the next look */
    return bytes;
}

static bool room_make(struct posix *posix, uint64_t bytes)
{
    return quarantine_make_room(posix, bytes) || unlinked_make_room(posix);
}

static bool is_plain_write(const struct io *io, const struct writev_args *in)
{
    return !io->is_direct && !((in->flags | io->flags) & (O_APPEND | O_DSYNC));
}

struct stepped_write {
    struct posix *posix;
    struct call_write_step *step;
    const struct io *io;
    const struct writev_args *in;
    int step_ret;
    ssize_t bytes;
};

static void stepped_write_hop(void *arg)
{
    struct stepped_write *write = arg;

    assert(!write->step->has_run);
    write->step->has_run = true;
    write->step_ret = write->step->run(write->step, write->io->fd);
    if (write->step_ret < 0)
        return;
    count_add(&write->posix->carried_write_steps, 1);
    write->bytes = write_once(write->posix, write->io, write->in);
}

static ssize_t write_bytes(struct posix *posix, struct call_write_step *step, const struct io *io,
                           const struct writev_args *in)
{
    struct stepped_write first = { .posix = posix, .step = step, .io = io, .in = in };

    quarantine_before_write(posix, in->payload.bytes);
    if (step)
        hop(in->payload.bytes > SMALL_FILE_BYTES ? pool_data() : pool_small(), stepped_write_hop,
            &first);
    if (first.step_ret < 0)
        return first.step_ret;
    ssize_t bytes = step ? first.bytes : write_once(posix, io, in);
    if (bytes >= 0 && bytes < (ssize_t)in->payload.bytes && !(io->flags & O_APPEND) &&
        room_make(posix, in->payload.bytes))
        bytes = write_once(posix, io, in);
    if (bytes == -ENOSPC && !(io->flags & O_DSYNC) && /* which may fail when all is written */
        room_make(posix, in->payload.bytes))
        bytes = write_once(posix, io, in);
    bool is_sync = in->flags & (O_SYNC | O_DSYNC) & ~io->flags;
    if (bytes < 0 && bytes != -EINVAL && (io->flags & O_DSYNC))
        writeback_note_failure(io->node, io->fd);
    if (bytes > 0 && is_sync) {
        int ret = writeback_sync_data(io->node, io->fd, !(in->flags & (O_SYNC & ~O_DSYNC)));
        if (ret < 0)
            return ret;
    }
    return bytes;
}

static int answer_write(struct posix *posix, struct call *call, const struct io *io,
                        const struct writev_args *in, struct writev_reply *out)
{
    const struct object object = object_fd(io->fd);

    int ret = xattr_answer(posix, call, io->node, &object, in->xdata, &out->xdata);
    if (ret < 0 || !dict_get(in->xdata, IS_APPEND_KEY))
        return ret;
    return dict_set_uint(out->xdata, IS_APPEND_KEY,
                         (io->flags & O_APPEND) || out->prestat.size == in->offset);
}

/* Direct writes that end together share an fstat: they have ended before the turn in which their
 * fibers go on. Only the times that we keep have changed since. */
static bool recall_written(struct posix *posix, const struct io *io, uint64_t began_turn,
                           uint64_t end, struct iatt *ret_iatt)
{
    struct mdata times;

    if (!io->is_direct || fiber_turn() == began_turn || posix->estimates ||
        io->node->write_leases || !recall_shared(io->node, end, ret_iatt) ||
        !mdata_get(posix, io->node, &times))
        return false;
    mdata_show(posix, io->node, ret_iatt);
    remember(io->node, ret_iatt, fiber_turn());
    count_add(&posix->shared_write_stats, 1);
    return true;
}

/* is_alone: under the exclusive content lock, because the size and blocks must be exact. */
static int write_and_stat(struct posix *posix, struct call *call, const struct io *io,
                          const struct writev_args *in, bool is_alone, struct writev_reply *out)
{
    int ret = appends_sound(posix);
    if (ret == 0)
        ret = stat_before(posix, io, &out->prestat)
                  ?: compat_check_write(posix, io, in, out->prestat.size);
    if (ret < 0)
        return ret;
    const uint64_t offset = io->flags & O_APPEND ? out->prestat.size : in->offset;
    RUNNING_WRITE running = { 0 };
    const struct write_edges edges = write_edges_find(posix, io->node, &out->prestat, offset,
                                                      in->payload.bytes, &running);
    const uint64_t turn = fiber_turn();
    ssize_t bytes = is_plain_write(io, in) && sharing_replace_write(posix, call, io->fd, in)
                        ? (ssize_t)in->payload.bytes
                        : write_bytes(posix, call->write_step, io, in);
    if (bytes < 0)
        return (int)bytes;
    mdata_touch(posix, io->node, call, in->xdata, TIMES_CTIME | TIMES_MTIME);
    block_estimates_write(posix->estimates, &out->prestat, offset, (uint64_t)bytes, edges);
    if (offset > out->prestat.size || (offset + (uint64_t)bytes > out->prestat.size &&
                                       out->prestat.blocks * SECTOR_BYTES < out->prestat.size))
        speculation_suspect(io->node);
    if (is_alone || !recall_written(posix, io, turn, offset + (uint64_t)bytes, &out->poststat))
        ret = stat_changed(posix, io, in->xdata, BLOCK_SUM_END, &out->prestat, &out->poststat);
    if (io->file && !io->file->is_large && out->poststat.size > SMALL_FILE_BYTES)
        io->file->is_large = true;
    return ret < 0 ? ret : (int)bytes;
}

/* --- appends with an id ----------------------------------------------------------------------- */
/* What was answered before, and the file as it is now. */
static int answer_again(struct posix *posix, struct call *call, const struct io *io,
                        const struct writev_args *in, int answer, struct writev_reply *out)
{
    if (answer < 0)
        return answer;
    /* the process that wrote it may have ended before it was on disk */
    int ret = (in->flags | io->flags) & O_DSYNC ? writeback_sync_data(io->node, io->fd, false) : 0;
    if (ret < 0)
        return ret;
    mdata_touch(posix, io->node, call, in->xdata, TIMES_CTIME | TIMES_MTIME);
    ret = stat_after(posix, io, &out->poststat);
    out->prestat = out->poststat;
    return ret < 0 ? ret : answer;
}

static bool has_grown(struct posix *posix, const struct io *io, uint64_t end)
{
    struct iatt now;
    return stat_io(posix, io, &now) < 0 || now.size != end;
}

/* The file's changes are ours alone: its end stays where it is found. */
static int append_once(struct posix *posix, struct call *call, const struct io *io,
                       const struct writev_args *in, const struct append_id *id,
                       struct writev_reply *out)
{
    const gfid_t *gfid = &io->node->inode->gfid;
    uint32_t slot;
    int answer;

    if (appends_find(posix, id, gfid, &answer))
        return answer_again(posix, call, io, in, answer, out);
    int ret = posix_room(posix, call, in->xdata);
    if (ret == 0)
        ret = stat_io(posix, io, &out->prestat);
    if (ret < 0)
        return ret;
    struct writev_args at_end = *in;
    at_end.offset = out->prestat.size;
    ret = appends_begin(posix, id, gfid, at_end.offset, in->payload.bytes, &slot);
    if (ret < 0)
        return ret;
    ret = write_and_stat(posix, call, io, &at_end, true, out);
    appends_end(posix, slot, ret, ret > 0 || has_grown(posix, io, at_end.offset));
    return ret;
}

struct append {
    struct posix *posix;
    struct call *call;
    const struct io *io;
    const struct writev_args *in;
    const struct append_id *id;
    struct writev_reply *out;
    int ret;
};

/* On a worker: writing the journal can block, and a write in a ring could outlive this process. */
static void append_hop(void *arg)
{
    struct append *append = arg;
    append->ret = append_once(append->posix, append->call, append->io, append->in, append->id,
                              append->out);
}

struct hole {
    int fd;
    int64_t offset;
};

/* On a worker: for a dirty file ZFS syncs the pool first. */
static void hole_hop(void *arg)
{
    struct hole *hole = arg;
    hole->offset = env_lseek(hole->fd, hole->offset, SEEK_HOLE);
}

/* What has blocks of its own can be written over, however full the disk is: machines that renew
 * their leases that way would end otherwise. */
static bool has_blocks(const struct io *io, const struct writev_args *in)
{
    uint64_t end = in->offset + in->payload.bytes;
    struct stat st;

    if ((in->flags | io->flags) & O_APPEND || env_fstat(io->fd, &st) < 0 ||
        end > (uint64_t)st.st_size)
        return false;
    if ((uint64_t)st.st_blocks * 512 >= (uint64_t)st.st_size)
        return true;
    struct hole hole = { io->fd, (int64_t)in->offset };
    hop(pool_default(), hole_hop, &hole);
    return hole.offset >= (int64_t)end;
}

struct reservation {
    int fd;
    uint64_t start, end;
    bool is_whole;
};

static void reservation_hop(void *arg)
{
    struct reservation *range = arg;
    range->is_whole = env_allocated_bytes(range->fd, range->start, range->end) ==
                      (int64_t)(range->end - range->start);
}

/* SEEK_HOLE takes space that fallocate has reserved for a hole. */
static bool is_preallocated(const struct io *io, const struct writev_args *in)
{
    struct reservation range = { io->fd, in->offset, in->offset + in->payload.bytes, false };
    struct stat st;

    if (!((in->flags | io->flags) & O_APPEND) && env_fstat(io->fd, &st) == 0 &&
        range.end <= (uint64_t)st.st_size)
        hop(pool_default(), reservation_hop, &range);
    return range.is_whole;
}

/* Replicate and shard need the size exactly as the write found it, so only writes inside the file
 * run in parallel. The caller shares the content lock. ret_now is set for a write of shard. */
static bool may_share_lock(struct posix *posix, const struct io *io, const struct writev_args *in,
                           struct iatt *ret_now)
{
    bool counts_blocks = dict_get(in->xdata, SHARD_WRITE_KEY) != NULL;

    /* A page that becomes dirty while a direct write to it is in flight undoes that write. */
    if (io->is_direct != io->node->has_direct_writes)
        return false;
    if (!counts_blocks && !dict_get(in->xdata, IS_APPEND_KEY))
        return true;
    return !(io->flags & O_APPEND) && stat_before(posix, io, ret_now) == 0 &&
           in->offset + in->payload.bytes <= ret_now->size;
}

/* Returns whether other writes are running. */
static bool sectors_begin(struct node *node, const struct iatt *now)
{
    HOLD(&node->mutex);
    if (node->sectors.writes++ > 0)
        return true;
    node->sectors.reported = node->last_valid && !node->write_leases ? node->sectors.newest
                                                                     : now->blocks;
    return false;
}

/* out is NULL if the write has failed, or if the estimates have done the same for it. */
static void sectors_end(struct node *node, struct writev_reply *out)
{
    HOLD(&node->mutex);
    assert(node->sectors.writes > 0);
    node->sectors.writes--;
    if (!out)
        return;
    out->prestat.blocks = node->sectors.reported;
    out->poststat.blocks = node->sectors.reported = node->sectors.newest;
}

static int write_shared(struct posix *posix, struct call *call, const struct io *io,
                        const struct writev_args *in, const struct iatt *now,
                        struct writev_reply *out)
{
    if (!dict_get(in->xdata, SHARD_WRITE_KEY))
        return write_and_stat(posix, call, io, in, false, out);
    const bool is_parallel = sectors_begin(io->node, now);
    const int ret = write_and_stat(posix, call, io, in, false, out);
    sectors_end(io->node, ret < 0 || posix->estimates ? NULL : out);
    if (is_parallel && now->blocks * SECTOR_BYTES < now->size)
        count_add(&posix->parallel_sparse_writes, 1);
    return ret;
}

/* The file system runs such a direct write alone, so it might as well wait here. */
static bool begins_beyond_end(struct posix *posix, const struct io *io,
                              const struct writev_args *in)
{
    struct iatt now;

    return stat_before(posix, io, &now) == 0 && in->offset > now.size;
}

/* Under the exclusive content lock. Returns 0 if the write is still to be done by itself. */
static int write_with_successors(struct posix *posix, struct waiting_write *write)
{
    const struct io *io = write->io;
    struct write_run run;
    struct iatt before, after;

    write_run_gather(write, &run);
    if (run.count == 1 || appends_sound(posix) < 0 || stat_before(posix, io, &before) < 0 ||
        write->in->offset + write->in->payload.bytes < before.size)
        return 0;
    for (unsigned i = 0; i < run.count; i++)
        quarantine_before_write(posix, run.write[i]->in->payload.bytes);
    const bool is_written = write_run_write(&run);
    for (unsigned i = 0; i < run.count; i++) /* a failure may have changed the file too */
        mdata_touch(posix, io->node, run.write[i]->call, run.write[i]->in->xdata,
                    TIMES_CTIME | TIMES_MTIME);
    speculation_suspect(io->node);
    if (stat_after(posix, io, &after) < 0 || !is_written) {
        node_changed(io->node);
        return 0;
    }
    if (io->file)
        io->file->is_large = true;
    write_run_finish(&run, &before, &after);
    count_add(&posix->joined_writes, run.count - 1);
    return write->result;
}

static int write_in_turn(struct posix *posix, struct call *call, const struct io *io,
                         const struct writev_args *in, struct writev_reply *out)
{
    struct append_id id;

    const bool appends = (in->flags | io->flags) & O_APPEND;
    int ret = room_admit(posix, call, (struct room_claim){
        io->fd, appends ? INT64_MAX / 4 : in->offset, in->payload.bytes, true, in->xdata });
    if (ret < 0)
        return ret;
    ret = appends ? append_id_get(in->xdata, &id) : 0;
    if (ret > 0) {
        struct append append = { posix, call, io, in, &id, out, 0 };
        CHANGES_ALONE(io->node);
        hop(pool_small(), append_hop, &append);
        return append.ret;
    }
    if (ret == 0)
        ret = posix_room_for_data(posix, call, in->xdata, in->payload.bytes);
    if (ret < 0 && !(ret == -ENOSPC && (has_blocks(io, in) || is_preallocated(io, in))))
        return ret;
    speculation_begin(posix, io->node, in->xdata);
    struct waiting_write write = { .call = call, .io = io, .in = in, .out = out };
    const bool may_join = !posix->estimates && waiting_write_fits(&write);
    if (may_join)
        waiting_write_list(&write);
    if (!migration_is_guarded(in->xdata)) {
        struct iatt now = { 0 };
        CHANGES(io->node);
        if (write.result || (!(may_join && begins_beyond_end(posix, io, in)) &&
                             may_share_lock(posix, io, in, &now))) {
            waiting_write_end(&write);
            return write.result ?: write_shared(posix, call, io, in, &now, out);
        }
    }
    CHANGES_ALONE(io->node); /* the size before and the write are one step */
    waiting_write_end(&write);
    if (io->is_direct)
        io->node->has_direct_writes = true;
    if (write.result || (may_join && write_with_successors(posix, &write) > 0))
        return write.result;
    ret = migration_guard(io->fd, in->xdata);
    return ret < 0 ? ret : write_and_stat(posix, call, io, in, true, out);
}

static int write_partial_sector(struct posix *posix, struct call *call,
                                const struct writev_args *in, struct writev_reply *out)
{
    IO io = {};

    int ret = io_begin_write(posix, in->fd, buffered_flags(in->flags), &io);
    return ret < 0 ? ret : write_in_turn(posix, call, &io, in, out);
}

struct times_frame {
    struct posix *posix;
    struct node *node;
};

static void times_hop(void *arg)
{
    struct times_frame *frame = arg;
    mdata_store(frame->posix, frame->node);
}

static void store_times(struct posix *posix, struct node *node)
{
    struct times_frame frame = { posix, node };
    if (mdata_is_dirty(node))
        hop(pool_default(), times_hop, &frame);
}

/* A crash must not leave new data with an mtime that a backup has seen. */
static bool must_store_mtime(const struct io *io, const struct fd *fd, const struct dict *xdata)
{
    /* An image would pay on each of its blocks, whose mtimes nobody sees. They are never opened. */
    const bool is_images_block = io->is_direct && fd->anonymous && dict_get(xdata, SHARD_WRITE_KEY);

    return io->node->has_old_mtime && !is_images_block;
}

int brick_writev(struct xlator *xl, struct call *call, const struct writev_args *in,
                 struct writev_reply *out)
{
    struct posix *posix = xl->state;
    IO io = {};

    int ret = compat_before_write(posix, call, in) ?: io_begin_write(posix, in->fd, in->flags, &io);
    if (ret < 0)
        return ret;
    if (!may_write(&io))
        return -EBADF;
    if (in->offset > INT64_MAX)
        return -EINVAL;
    if (call->write_step &&
        (!is_plain_write(&io, in) || same_as_get(in->xdata, &(struct same_as){ 0 })))
        return -FOP_DECLINED;
    ret = write_in_turn(posix, call, &io, in, out);
    assert(ret <= 0 || !call->write_step || call->write_step->has_run);
    if (needs_page_cache(&io, ret, in->offset, in->payload.bytes))
        ret = write_partial_sector(posix, call, in, out);
    if (ret > 0 && must_store_mtime(&io, in->fd, in->xdata))
        store_times(posix, io.node);
    if (ret > 0 && !io.is_direct)
        writeback_follow_stream(posix, io.fd, in->offset, (uint64_t)ret, out->prestat.size);
    if (ret < 0 || !in->xdata)
        return ret;
    int answer = answer_write(posix, call, &io, in, out);
    return answer < 0 ? answer : ret;
}

/* --- FSYNC ------------------------------------------------------------------------------------ */
struct file_sync {
    struct posix *posix;
    const struct io *io;
    const struct fsync_args *in;
    int ret;
};

static void sync_work(void *arg)
{
    struct file_sync *sync = arg;
    const struct io *io = sync->io;

    if (!sync->in->datasync)
        store_times(sync->posix, io->node);
    sync->ret = dict_get(sync->in->xdata, DURABLE_KEY)
                    ? writeback_sync_metadata(io->node, io->fd)
                    : writeback_sync_data(io->node, io->fd, sync->in->datasync != 0);
}

/* The worker that stores the times goes on to sync, which saves a hand-off. */
static int sync_file(struct posix *posix, const struct io *io, const struct fsync_args *in)
{
    struct file_sync sync = { posix, io, in, 0 };

    if (in->datasync || !mdata_is_dirty(io->node) || posix->worker_syncs >= WORKER_SYNCS_MAX) {
        sync_work(&sync);
        return sync.ret;
    }
    posix->worker_syncs++;
    hop(pool_small(), sync_work, &sync);
    posix->worker_syncs--;
    return sync.ret;
}

int brick_fsync(struct xlator *xl, struct call *call, const struct fsync_args *in,
                struct fsync_reply *out)
{
    struct posix *posix = xl->state;
    IO io = {};

    quarantine_copy(posix, call, in->xdata, in->fd->inode);
    int ret = compat_before_sync(posix, call, in) ?: io_begin_sync(posix, in->fd, &io);
    if (ret < 0)
        return ret;
    ret = stat_before(posix, &io, &out->prestat); /* also notices leased writes */
    if (ret < 0)
        return ret;
    ranges_cut(posix, &io.node->inode->gfid, in->xdata, out->prestat.size);
    if (dict_get(in->xdata, RANGES_CUT_KEY))
        regions_trim(posix, io.node, io.fd);
    ret = sync_file(posix, &io, in);
    return ret < 0 ? ret : stat_after(posix, &io, &out->poststat);
}

int brick_fsyncdir(struct xlator *xl, struct call *call, const struct fsyncdir_args *in,
                   struct fsyncdir_reply *out)
{
    struct posix *posix = xl->state;
    IO io = {};

    (void)call;
    (void)out;
    int ret = io_begin(posix, in->fd, 0, &io);
    if (ret < 0)
        return ret;
    store_times(posix, io.node);
    return env_fsync(io.fd, in->datasync != 0);
}

/* --- sizes and space: one hop each ------------------------------------------------------------ */
struct space {
    struct posix *posix;
    struct call *call;
    struct dict *xdata;
    struct fd *fd;
    struct io io;
    int mode; /* of fallocate(2); -1: truncate to offset */
    uint64_t offset, size;
    uint32_t times;
    struct iatt *ret_pre, *ret_post;
    struct dict **ret_xdata;
    int ret;
};

/* The holder of a write lease may extend the file at any time, so excess_release cannot truncate
 * it. An allocation that cannot fit must then not begin. */
static int leased_room_check(const struct space *space)
{
    const uint64_t end = space->offset + space->size;
    struct statvfs vfs;

    if (space->io.node->write_leases == 0 || (space->mode & FALLOC_FL_PUNCH_HOLE) ||
        end <= space->ret_pre->size || end > INT64_MAX || env_fstatvfs(space->io.fd, &vfs) < 0 ||
        space->size <= vfs.f_bavail * vfs.f_frsize)
        return 0;
    const int64_t held = env_allocated_bytes(space->io.fd, space->offset, end);
    return held >= 0 && space->size - (uint64_t)held > vfs.f_bavail * vfs.f_frsize ? -ENOSPC : 0;
}

/* A copy is right without its reservation, so self-heal does not fill the disk for one. */
static int heal_room_check(const struct space *space)
{
    const bool is_reservation = space->call->pid == PID_SELF_HEAL &&
                                space->mode == FALLOC_FL_KEEP_SIZE;

    return is_reservation && !reserve_is_spared(space->posix, space->size) ? -ENOSPC : 0;
}

/* ext4 extends the file as it allocates, so one that does not fit would leave each brick with
 * another size. Space that was only reserved lies past the end, where excess_release frees it. */
static int extension_reserve(const struct space *space)
{
    const uint64_t size = space->ret_pre->size, end = space->offset + space->size;
    const uint64_t from = MAX(space->offset, size);

    if (space->posix->fs_kind != ENV_FS_EXT4 || (space->mode & FALLOC_FL_KEEP_SIZE) || end <= size)
        return 0;
    return env_fallocate(space->io.fd, FALLOC_FL_KEEP_SIZE, from, end - from);
}

static int space_stat_changed(const struct space *space)
{
    struct posix *posix = space->posix;

    if (space->mode < 0)
        block_estimates_truncate(posix->estimates, space->ret_pre, space->offset);
    else if (space->mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
        block_estimates_punch(posix->estimates, space->ret_pre, space->offset, space->size);
    return stat_changed(posix, &space->io, space->xdata, BLOCK_SUM_KEEP, space->ret_pre,
                        space->ret_post);
}

static void space_hop(void *arg)
{
    struct space *space = arg;
    int ret = appends_sound(space->posix);

    speculation_begin(space->posix, space->io.node, space->xdata);
    if (ret == 0)
        ret = stat_io(space->posix, &space->io, space->ret_pre);
    if (ret == 0 && space->mode < 0) {
        space->io.node->is_cut = true;
        ret = env_ftruncate(space->io.fd, space->offset);
    } else if (ret == 0) {
        ret = leased_room_check(space) ?: heal_room_check(space) ?: extension_reserve(space)
                  ?: env_fallocate(space->io.fd, space->mode, space->offset, space->size);
    }
    speculation_suspect(space->io.node);
    if (ret == 0) {
        mdata_touch(space->posix, space->io.node, space->call, space->xdata, space->times);
        if (must_store_mtime(&space->io, space->fd, space->xdata))
            mdata_store(space->posix, space->io.node);
        ret = space_stat_changed(space);
    }
    const struct object object = object_fd(space->io.fd);
    if (ret == 0)
        ret = xattr_answer(space->posix, space->call, space->io.node, &object, space->xdata,
                           space->ret_xdata);
    space->ret = ret;
}

static int space_change_open(struct space *space)
{
    if (!may_write(&space->io))
        return space->mode < 0 ? -EINVAL : -EBADF; /* as ftruncate(2), fallocate(2) */
    if (space->offset > INT64_MAX || space->size > INT64_MAX)
        return -EINVAL;
    if (space->mode >= 0 && !(space->mode & FALLOC_FL_PUNCH_HOLE) &&
        room_admit(space->posix, space->call,
                   (struct room_claim){ space->io.fd, space->offset, space->size, false,
                                        space->xdata }) < 0)
        return -ENOSPC;
    bool is_exclusive = dict_get(space->xdata, SHARD_WRITE_KEY) ||
                        migration_is_guarded(space->xdata);
    CHANGES_HELD((is_exclusive ? frwlock_write : frwlock_read), space->io.node);
    int ret = migration_guard(space->io.fd, space->xdata);
    if (ret < 0)
        return ret;
    hop(pool_default(), space_hop, space);
    if (space->ret == -ENOSPC && room_make(space->posix, space->size))
        hop(pool_default(), space_hop, space);
    return space->ret;
}

static void excess_release_hop(void *arg)
{
    const struct space *space = arg;
    struct stat st;

    if (env_fstat(space->io.fd, &st) == 0 && space->offset + space->size > (uint64_t)st.st_size &&
        (uint64_t)st.st_blocks > space->ret_pre->blocks)
        best_effort(env_ftruncate(space->io.fd, (uint64_t)st.st_size));
}

/* An allocation that does not fit keeps what it got. Beyond the end of the file, du would not show
 * that. Only a truncate frees it, and nobody may extend the file meanwhile. */
static void excess_release(struct space *space)
{
    CHANGES_ALONE(space->io.node);
    if (space->io.node->write_leases == 0)
        hop(pool_default(), excess_release_hop, space);
}

static int space_change(struct space *space)
{
    compat_before_space_change(space->posix, space->xdata);
    int ret = io_begin_write(space->posix, space->fd, 0, &space->io);
    if (ret < 0)
        return ret;
    ret = space_change_open(space);
    if ((ret == -ENOSPC || ret == -EDQUOT) && space->mode >= 0 &&
        !(space->mode & FALLOC_FL_PUNCH_HOLE))
        excess_release(space);
    if (ret == -ENOSPC && space->mode >= 0 && !(space->mode & FALLOC_FL_PUNCH_HOLE)) {
        const uint64_t held = space->ret_pre->blocks * 512;
        space->posix->refused_ns = env_now_ns();
        space->posix->refused_bytes = space->size -
                                      MIN(space->size, held - MIN(held, space->offset));
    }
    io_end(&space->io);
    return ret;
}

int brick_ftruncate(struct xlator *xl, struct call *call, const struct ftruncate_args *in,
                    struct ftruncate_reply *out)
{
    struct space space = {
        .posix = xl->state,
        .call = call,
        .xdata = in->xdata,
        .fd = in->fd,
        .mode = -1,
        .offset = in->offset,
        .times = TIMES_CTIME | TIMES_MTIME,
        .ret_pre = &out->prestat,
        .ret_post = &out->poststat,
        .ret_xdata = &out->xdata,
    };
    return compat_before_truncate(xl->state, call, in->fd->inode, in->offset)
               ?: space_change(&space);
}

int brick_fallocate(struct xlator *xl, struct call *call, const struct fallocate_args *in,
                    struct fallocate_reply *out)
{
    struct space space = {
        .posix = xl->state,
        .call = call,
        .xdata = in->xdata,
        .fd = in->fd,
        .mode = (int)(in->flags & FALLOC_FL_KEEP_SIZE),
        .offset = in->offset,
        .size = in->size,
        .times = TIMES_CTIME | TIMES_MTIME,
        .ret_pre = &out->prestat,
        .ret_post = &out->poststat,
        .ret_xdata = &out->xdata,
    };
    int ret = posix_room_for_data(xl->state, call, in->xdata, in->size);
    return ret < 0 ? ret : space_change(&space);
}

int brick_discard(struct xlator *xl, struct call *call, const struct discard_args *in,
                  struct discard_reply *out)
{
    struct space space = {
        .posix = xl->state,
        .call = call,
        .xdata = in->xdata,
        .fd = in->fd,
        .mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
        .offset = in->offset,
        .size = in->size,
        .times = TIMES_CTIME | TIMES_MTIME,
        .ret_pre = &out->prestat,
        .ret_post = &out->poststat,
        .ret_xdata = &out->xdata,
    };
    return space_change(&space);
}

int brick_zerofill(struct xlator *xl, struct call *call, const struct zerofill_args *in,
                   struct zerofill_reply *out)
{
    struct space space = {
        .posix = xl->state,
        .call = call,
        .xdata = in->xdata,
        .fd = in->fd,
        .mode = FALLOC_FL_ZERO_RANGE,
        .offset = in->offset,
        .size = in->size,
        .times = TIMES_CTIME | TIMES_MTIME,
        .ret_pre = &out->prestat,
        .ret_post = &out->poststat,
        .ret_xdata = &out->xdata,
    };
    int ret = posix_room(xl->state, call, in->xdata);
    return ret < 0 ? ret : space_change(&space);
}

/* By a name, as truncate(2): who still believes that it means a file that was replaced, or is gone,
 * must not empty that one for those who have it open. With ESTALE he looks again. */
static int truncate_work(struct posix *posix, struct call *call, const struct truncate_args *in,
                         struct truncate_reply *out)
{
    struct node *node;

    if (in->offset > INT64_MAX)
        return -EINVAL;
    AUTO_FD fd = open_inode(posix, in->inode, O_WRONLY | O_CLOEXEC | O_NONBLOCK, &node);
    if (fd < 0)
        return fd == -ENXIO || fd == -ELOOP ? -EINVAL : fd;
    if (node->is_unlinked && call->client)
        return -ESTALE;
    struct space space = {
        .posix = posix,
        .call = call,
        .xdata = in->xdata,
        .mode = -1,
        .offset = in->offset,
        .times = TIMES_CTIME | TIMES_MTIME,
        .io = { .fd = fd, .node = node },
        .ret_pre = &out->prestat,
        .ret_post = &out->poststat,
        .ret_xdata = &out->xdata,
    };
    space_hop(&space);
    if (space.ret == 0 && out->prestat.size == 0 && dict_get(in->xdata, RANGES_KEY))
        xattrop_follow_new_block(posix, node, fd, in->xdata, &out->poststat);
    return space.ret;
}
POSIX_HOPPED(truncate)

int brick_truncate(struct xlator *xl, struct call *call, const struct truncate_args *in,
                   struct truncate_reply *out)
{
    struct posix *posix = xl->state;
    struct node *node = node_get(posix, in->inode);
    if (!node)
        return -ENOMEM;
    int ret = compat_before_truncate(posix, call, in->inode, in->offset);
    if (ret < 0)
        return ret;
    CHANGES(node);
    return truncate_hopped(posix, call, in, out);
}

/* --- SEEK, COPY_FILE_RANGE -------------------------------------------------------------------- */
static int seek_work(struct posix *posix, struct call *call, const struct seek_args *in,
                     struct seek_reply *out)
{
    IO io = {};

    if (in->what != 0 && in->what != 1)
        return -EINVAL;
    int ret = io_begin(posix, in->fd, 0, &io);
    if (ret < 0)
        return ret;
    if (dict_get(in->xdata, ALLOCATED_KEY))
        return allocation_reply(io.fd, in, out);
    if (call->pid < 0 && in->what == 0)
        env_drop_reserved_pages(io.fd, in->offset);
    int64_t at = env_lseek(io.fd, (int64_t)in->offset, in->what == 0 ? SEEK_DATA : SEEK_HOLE);
    if (at < 0)
        return (int)at;
    out->offset = (uint64_t)at;
    return 0;
}
POSIX_HOP(seek)

/* XFS stops before a partial block where ext4 goes on, and replicas must agree on the count. */
static ssize_t copy_all(int from, int to, const struct copy_file_range_args *in)
{
    const size_t wanted = MIN(in->size, (uint32_t)INT32_MAX & ~UINT32_C(0xfff));
    size_t done = 0;
    ssize_t bytes;

    do {
        bytes = env_copy_file_range(from, in->in_offset + done, to, in->out_offset + done,
                                    wanted - done);
        done += (size_t)MAX(bytes, 0);
    } while (bytes > 0 && done < wanted);
    return done > 0 ? (ssize_t)done : bytes;
}

static int copy_file_range_work(struct posix *posix, struct call *call,
                                const struct copy_file_range_args *in,
                                struct copy_file_range_reply *out)
{
    IO from = {}, to = {};

    int ret = posix_room(posix, call, in->xdata);
    if (ret == 0)
        ret = io_begin_read(posix, in->in, 0, &from);
    if (ret == 0)
        ret = io_begin_write(posix, in->out, 0, &to);
    if (ret < 0)
        return ret;
    if (!may_read(&from) || !may_write(&to))
        return -EBADF;
    if (in->flags)
        return -EINVAL;
    ret = appends_sound(posix);
    if (ret == 0)
        ret = stat_io(posix, &to, &out->preparent);
    if (ret < 0)
        return ret;
    ssize_t bytes = copy_all(from.fd, to.fd, in);
    if (bytes < 0)
        return (int)bytes;
    mdata_touch(posix, to.node, call, in->xdata, TIMES_CTIME | TIMES_MTIME);
    if (must_store_mtime(&to, in->out, in->xdata))
        mdata_store(posix, to.node);
    block_estimates_write(posix->estimates, &out->preparent, in->out_offset, (uint64_t)bytes,
                          (struct write_edges){ 0 });
    ret = stat_io(posix, &from, &out->stat);
    if (ret == 0)
        ret = stat_changed(posix, &to, in->xdata, BLOCK_SUM_END, &out->preparent, &out->postparent);
    return ret < 0 ? ret : (int)bytes;
}
POSIX_HOPPED_TO(copy_file_range, pool_data)

int brick_copy_file_range(struct xlator *xl, struct call *call,
                          const struct copy_file_range_args *in, struct copy_file_range_reply *out)
{
    struct posix *posix = xl->state;
    struct node *node = in->out->inode ? node_get(posix, in->out->inode) : NULL;
    if (!node)
        return in->out->inode ? -ENOMEM : -EBADF;
    CHANGES(node);
    return copy_file_range_hopped(posix, call, in, out);
}

/* --- RCHECKSUM -------------------------------------------------------------------------------- */
static int strong_sum(bool is_sha256, const void *bytes, size_t count, struct fop_bytes *ret_sum)
{
    static_assert(sizeof(ret_sum->data) >= 32, "SHA-256 fits");
    unsigned length = 0;

    if (EVP_Digest(bytes, count, ret_sum->data, &length, is_sha256 ? EVP_sha256() : EVP_md5(),
                   NULL) != 1)
        return -EIO;
    ret_sum->bytes = length;
    return 0;
}

static bool is_all_zero(const char *bytes, size_t count)
{
    return count == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, count - 1) == 0);
}

static int block_sums(const struct dict *asked, const char *data, size_t bytes,
                      struct dict **ret_xdata)
{
    int64_t block, seed;

    if (dict_get_int(asked, BLOCK_SUMS_KEY, &block) < 0 || block < BUF_BYTES_MIN ||
        block > PAYLOAD_BYTES_MAX || dict_get_int(asked, BLOCK_SEED_KEY, &seed) < 0)
        return -EINVAL;
    AUTO_FREE XXH64_canonical_t *sums = calloc(bytes / (size_t)block + 1, sizeof(*sums));
    uint32_t count = 0;
    if (!sums || !(*ret_xdata = dict_new()))
        return -ENOMEM;
    for (size_t at = 0; at < bytes; at += (size_t)block) {
        size_t part = MIN(bytes - at, (size_t)block);
        XXH64_canonicalFromHash(&sums[count++], checksum_of(data + at, part, (uint64_t)seed));
    }
    return dict_set_bytes(*ret_xdata, BLOCK_SUMS_KEY, sums, count * sizeof(*sums));
}

/* Spares features/bitrot-stub a second read. */
static int found_sums_put(const struct dict *asked, const char *data, size_t bytes,
                          struct dict *reply)
{
    const size_t count = blocks_up_to(bytes);

    if (!dict_get(asked, BITROT_FOUND_KEY))
        return 0;
    AUTO_FREE uint32_t *sums = calloc(count + 1, sizeof(*sums));
    if (!sums)
        return -ENOMEM;
    for (size_t at = 0; at < bytes; at += SUM_BLOCK_BYTES)
        sums[at / SUM_BLOCK_BYTES] = block_sum(data + at, MIN(bytes - at, SUM_BLOCK_BYTES));
    return dict_set_bytes(reply, BITROT_FOUND_KEY, sums, (uint32_t)(count * sizeof(*sums)));
}

static int rchecksum_work(struct posix *posix, struct call *call, const struct rchecksum_args *in,
                          struct rchecksum_reply *out)
{
    bool is_sha256 = posix->fips_rchecksum;
    IO io = {};

    (void)call;
    if (in->size > PAYLOAD_BYTES_MAX)
        return -EINVAL;
    int ret = io_begin_read(posix, in->fd, 0, &io);
    if (ret < 0)
        return ret;
    void *bytes = NULL;
    if (posix_memalign(&bytes, 4096, MAX(in->size, 1u)) != 0)
        return -ENOMEM;
    AUTO_FREE void *owned = bytes;
    struct iovec iov = { bytes, readable_bytes(in->offset, in->size) };
    writeback_drop_doubted(io.node, io.fd, in->offset, in->size);
    if (dict_get(in->xdata, RANGES_KEY))
        env_prefetch(io.fd, in->offset, in->size);
    ssize_t count = env_preadv(io.fd, &iov, 1, in->offset);
    if (count > 0)
        count = env_readv_rest(io.fd, &iov, 1, in->offset, (size_t)count, 0);
    if (count < 0)
        return (int)count;
    if (dict_get(in->xdata, BLOCK_SUMS_KEY))
        return block_sums(in->xdata, owned, (size_t)count, &out->xdata)
                   ?: found_sums_put(in->xdata, owned, (size_t)count, out->xdata);
    out->weak = (uint32_t)adler32(0, bytes, (uInt)count); /* from 0, not from adler32's own 1 */
    ret = strong_sum(is_sha256, owned, (size_t)count, &out->strong);
    if (ret < 0 || !(out->xdata = dict_new()))
        return ret < 0 ? ret : -ENOMEM;
    if (dict_get(in->xdata, "check-zero-filled")) /* heal keeps holes */
        ret = dict_set_uint(out->xdata, "buf-has-zeroes", is_all_zero(bytes, (size_t)count));
    out->flags = is_sha256;
    return ret < 0 || !is_sha256 ? ret : dict_set_int(out->xdata, "fips-mode-rchecksum", 1);
}
POSIX_HOP(rchecksum)
