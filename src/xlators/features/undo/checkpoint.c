/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The two steps that end a log. After PREPARE a fragment can go back to the old version or on to
 * the next one, also after a power loss. The client commits when enough bricks are prepared. */
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/bitrot.h"
#include "fop/cluster_keys.h"
#include "xlators/features/undo/undo.h"

#define LOG __attribute__((cleanup(undo_log_fini))) struct undo_log

/* After a reboot any change may be incomplete, unless a PREPARE has synced it. */
static struct undo_report report_of(const struct fragment *fragment, const struct undo_log *log)
{
    const bool is_live = boot_is_exact(fragment->xl->state, log->begin.boot);

    return (struct undo_report){
        .has_log = log->end > 0,
        .is_live = log->end > 0 && is_live,
        .base_size = log->begin.size,
        .intact = is_live || log->prepared.kind ? log->complete : 0,
        .next_version = log->prepared.version,
        .next_size = log->prepared.size,
    };
}

int checkpoint_query(struct fragment *fragment, struct undo_report *ret_report)
{
    LOG log = { 0 };
    const int ret = fragment->is_loaded && !fragment->end ? 0 : fragment_load(fragment, &log);

    *ret_report = report_of(fragment, &log);
    return ret;
}

/* --- rolling back ----------------------------------------------------------------------------- */

struct reading {
    const struct fragment *fragment;
    const struct undo_change *change;
    void *buffer;
    int ret;
};

static void read_work(void *arg)
{
    struct reading *reading = arg;
    AUTO_FD fd = fragment_open_log(reading->fragment, O_RDONLY);

    reading->ret = fd < 0 ? fd : undo_log_read_kept(fd, reading->change, reading->buffer);
}

static int write_bytes(const struct fragment *fragment, struct fd *fd, uint64_t offset, void *data,
                       uint64_t bytes)
{
    struct writev_args in = { .fd = fd, .offset = offset };

    payload_add_borrowed(&in.payload, data, (uint32_t)bytes);
    const int ret = fragment_run(fragment, FOP_WRITEV, &in);
    return ret < 0 ? ret : (uint64_t)ret == bytes ? 0 : -ENOSPC;
}

/* -EBADMSG: the old bytes are damaged, and nothing was changed. */
static int restore(const struct fragment *fragment, struct fd *fd, const struct undo_change *change)
{
    const struct undo_record *record = &change->record;
    const struct discard_args rest = { .fd = fd,
                                       .offset = record->offset + record->kept,
                                       .size = record->bytes - record->kept };
    AUTO(buf) buf = buf_get(MAX(record->bytes, 1));
    struct reading reading = { fragment, change, buf->data, 0 };

    assert(fragment->is_sealed);
    if (record->kept > 0)
        hop(pool_data(), read_work, &reading);
    int ret = reading.ret;
    if (ret == 0 && record->kept > 0)
        ret = write_bytes(fragment, fd, record->offset, buf->data, record->kept);
    if (ret == 0 && rest.size > 0)
        ret = fragment_run(fragment, FOP_DISCARD, &rest);
    if (ret == -EOPNOTSUPP)
        ret = write_bytes(fragment, fd, rest.offset, memset(buf->data, 0, rest.size), rest.size);
    return MIN(ret, 0);
}

/* A change to committed bytes starts only when a record of them is on disk. */
static bool may_be_unsynced(const struct undo_change *change)
{
    return !change->is_done || change->is_redundant;
}

/* It may be interrupted and repeated. What lies beyond the file's end is left to the commit. */
static int roll_back(struct fragment *fragment, const struct undo_request *request,
                     const struct undo_log *log, struct fd *fd, uint64_t *ret_size)
{
    const struct undo_record limit = { .kind = RECORD_LIMIT, .number = request->number };
    bool is_needed = false;

    assert(fragment->lock.writer && fragment->is_loaded);
    assert(request->step == UNDO_PREPARE);
    *ret_size = log->end ? log->begin.size : request->base_size;
    for (size_t i = 0; i < log->count; i++) {
        is_needed |= log->changes[i].record.number > request->number;
        if (log->changes[i].record.number == request->number)
            *ret_size = log->changes[i].record.size;
    }
    const uint64_t length = MAX(fragment_length(*ret_size, request->data_bricks),
                                log->begin.length);
    int ret = is_needed ? fragment_append(fragment, request, limit, NULL, true) : 0;
    for (size_t i = log->count; i-- > 0 && ret == 0;) {
        const struct undo_change *change = &log->changes[i];
        if (change->record.number <= request->number || change->record.offset >= length)
            continue;
        ret = restore(fragment, fd, change)
                  ?: spoiled_restore(fragment, log, change->record.number);
        if (ret == -EBADMSG && may_be_unsynced(change) && request->number == 0)
            ret = 0;
    }
    return ret;
}

/* Puts the bytes that the change has replaced into a range that was read. */
static int overlay(const struct fragment *fragment, const struct undo_change *change,
                   uint64_t offset, uint8_t *data, uint64_t bytes)
{
    const struct undo_record *record = &change->record;
    const uint64_t start = MAX(offset, record->offset);
    const uint64_t end = MIN(offset + bytes, record->offset + record->bytes);

    if (start >= end)
        return 0;
    AUTO_FREE uint8_t *old = calloc(1, record->bytes);
    struct reading reading = { fragment, change, old, old ? 0 : -ENOMEM };
    if (old && record->kept > 0)
        hop(pool_data(), read_work, &reading);
    if (reading.ret == 0)
        memcpy(data + (start - offset), old + (start - record->offset), end - start);
    return reading.ret == -EBADMSG && may_be_unsynced(change) ? 0 : reading.ret;
}

int checkpoint_read_base(struct xlator *xl, struct call *call, const struct readv_args *in,
                         struct readv_reply *out)
{
    struct fragment *fragment = fragment_of(xl, in->fd->inode);
    struct call reader = *call;
    LOG log = { 0 };

    if (!fragment || in->size > SPAN_BYTES)
        return fragment ? -EINVAL : -ENOMEM;
    reader.landing = NULL;
    frwlock_write(&fragment->lock);
    const int bytes = fragment_load(fragment, &log) ?: fop_readv(first_child(xl), &reader, in, out);
    int ret = bytes > 0 && out->payload.segs != 1 ? -EIO : MIN(bytes, 0);
    for (size_t i = log.count; i-- > 0 && ret == 0 && bytes > 0;)
        ret = overlay(fragment, &log.changes[i], in->offset, out->payload.iov[0].iov_base,
                      (uint64_t)bytes);
    frwlock_unlock(&fragment->lock);
    return ret ?: bytes;
}

/* --- the two steps ---------------------------------------------------------------------------- */

static int return_to_number(struct fragment *fragment, const struct undo_request *request,
                            struct fd *fd, uint64_t *ret_size)
{
    LOG log = { 0 };
    uint64_t version, size;

    if (fragment->is_loaded && fragment->end && !fragment->is_sealed &&
        fragment->last.number == request->number && fragment->begun == request->number &&
        fragment->done == request->number && request->number > 0) {
        *ret_size = fragment->last.size;
        return 0;
    }
    int ret = fragment_load(fragment, &log);
    if (ret == 0)
        ret = fragment_read_marks(fragment, &version, &size);
    if (ret < 0)
        return ret;
    if ((version & ~VERSION_HEALING) != request->version ||
        report_of(fragment, &log).intact < request->number)
        return -EUCLEAN;
    return roll_back(fragment, request, &log, fd, ret_size);
}

/* Requests that meet share one. After a failure, storage/posix refuses until it restarts. */
static bool sync_file_system(const struct fragment *fragment)
{
    return !fragment->sync_error &&
           fragment_run(fragment, FOP_IPC, &(struct ipc_args){ .op = SYNC_ALL }) == 0;
}

static int checkpoint_prepare(struct fragment *fragment, const struct undo_request *request,
                              bool may_share, struct fsync_reply *out)
{
    AUTO(fd) fd = fd_anonymous(fragment->inode);
    struct undo_record prepared = { .kind = RECORD_PREPARED,
                                    .number = request->number,
                                    .version = request->next_version };

    if (request->next_version == 0 || request->next_version == request->version)
        return -EINVAL;
    int ret = fd ? return_to_number(fragment, request, fd, &prepared.size) : -ENOMEM;
    if (ret < 0)
        return ret;
    const bool shares = may_share && sync_file_system(fragment);
    ret = shares ? 0 : fragment_call(fragment, FOP_FSYNC, &(struct fsync_args){ .fd = fd }, out);
    if (ret < 0) { /* the kernel has dropped the pages, and the next sync would succeed */
        (void)fragment_append(fragment, request, (struct undo_record){ .kind = RECORD_LIMIT }, NULL,
                              true);
        fragment->is_loaded = false;
        return ret;
    }
    ret = fragment_append(fragment, request, prepared, NULL, !shares);
    if (ret == 0 && shares && !sync_file_system(fragment))
        ret = fragment_sync_log(fragment);
    count_add(&((struct undo *)fragment->xl->state)->shared_prepares, shares);
    fragment->prepared = prepared;
    fragment->is_loaded = ret == 0;
    const struct undo_report report = { .has_log = 1,
                                        .intact = prepared.number,
                                        .next_version = prepared.version,
                                        .next_size = prepared.size };
    return ret < 0 ? ret : words_put(&out->xdata, UNDO_KEY, &report, sizeof(report));
}

/* The version comes last, because storing it ends the log. Adding the difference keeps the version
 * of the metadata and VERSION_HEALING. Returns the length of the fragment. */
static int64_t store_marks(const struct fragment *fragment, bool is_durable)
{
    const uint64_t steps[2] = { fragment->prepared.version - fragment->begin.version, 0 };
    AUTO(dict) deltas = NULL;
    AUTO(dict) xdata = dict_new();
    struct xattrop_reply out = { 0 };
    uint64_t version, size;

    int ret = xdata ? fragment_read_marks(fragment, &version, &size) : -ENOMEM;
    if (ret < 0)
        return ret;
    if ((version & ~VERSION_HEALING) != fragment->begin.version)
        return -EUCLEAN;
    size = fragment->prepared.size - size;
    if (words_put(&deltas, FRAGMENT_SIZE_XATTR, &size, sizeof(size)) < 0 ||
        words_put(&deltas, FRAGMENT_VERSION_XATTR, steps, sizeof(steps)) < 0 ||
        (is_durable && dict_set_int(xdata, DURABLE_KEY, 1) < 0))
        return -ENOMEM;
    const struct xattrop_args in = {
        .inode = fragment->inode, .op = XATTROP_ADD_64, .dict = deltas, .xdata = xdata
    };
    ret = fragment_call(fragment, FOP_XATTROP, &in, &out);
    const uint64_t length = out.poststat.size;
    xattrop_reply_fini(&out);
    return ret < 0 ? ret : (int64_t)length;
}

/* Bytes beyond the end are freed only when the old version, which needs them, is gone for good. */
static int trim(const struct fragment *fragment, uint64_t length, bool is_synced)
{
    AUTO(fd) fd = fd_anonymous(fragment->inode);
    const struct fsync_args sync = { .fd = fd };

    assert(fragment->lock.writer && fragment->end == 0);
    int ret = !fd ? -ENOMEM : is_synced ? 0 : fragment_run(fragment, FOP_FSYNC, &sync);
    if (ret >= 0)
        ret = fragment_run(fragment, FOP_FTRUNCATE,
                           &(struct ftruncate_args){ .fd = fd, .offset = length });
    return MIN(ret, 0);
}

static int checkpoint_commit(struct fragment *fragment, const struct undo_request *request,
                             bool is_durable)
{
    LOG log = { 0 };

    int ret = fragment->is_loaded ? 0 : fragment_load(fragment, &log);
    if (ret < 0)
        return ret;
    if (!fragment->prepared.kind || fragment->prepared.version != request->next_version)
        return -EUCLEAN;
    const uint64_t length = fragment_length(fragment->prepared.size, request->data_bricks);
    const int64_t stored = store_marks(fragment, is_durable);
    if (stored < 0) {
        fragment->is_loaded = false;
        return (int)stored;
    }
    ret = fragment_drop_log(fragment);
    return ret == 0 && (uint64_t)stored > length ? trim(fragment, length, is_durable) : ret;
}

int checkpoint_step(struct xlator *xl, struct inode *inode, const struct undo_request *request,
                    const struct dict *xdata, void *result)
{
    struct fragment *fragment = fragment_of(xl, inode);
    const bool may_share = dict_get(xdata, SHARED_SYNC_KEY);
    const bool is_durable = dict_get(xdata, DURABLE_KEY);

    if (!fragment)
        return -ENOMEM;
    frwlock_write(&fragment->lock);
    const int ret = request->step == UNDO_QUERY ? checkpoint_query(fragment, result)
                    : request->step == UNDO_PREPARE
                        ? checkpoint_prepare(fragment, request, may_share, result)
                        : checkpoint_commit(fragment, request, is_durable);
    if (ret == -ENOENT || ret == -ESTALE)
        (void)fragment_drop_log(fragment); /* the file is deleted; or at the next start */
    frwlock_unlock(&fragment->lock);
    return ret;
}
