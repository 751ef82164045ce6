/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A fragment's log file and stored marks. */
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "xlators/features/undo/undo.h"

enum {
    PADDING_BYTES = 128 << 10,
    PADDED_CHANGE_BYTES_MAX = 16 << 10,
    PADDED_CHANGES_MIN = 4,
};

void undo_forget(struct xlator *xl, struct inode *inode, void *state)
{
    struct fragment *fragment = state;

    (void)inode;
    ((struct undo *)xl->state)->log_bytes -= fragment->end;
    frwlock_fini(&fragment->lock);
    fmutex_fini(&fragment->syncing);
    pthread_mutex_destroy(&fragment->appending);
    free(fragment);
}

struct fragment *fragment_of(struct xlator *xl, struct inode *inode)
{
    struct fragment *fragment = slot_get(&inode->slots, xl);
    struct fragment *fresh = fragment ? NULL : calloc(1, sizeof(*fresh));

    inode_retain(inode);
    if (!fresh)
        return fragment;
    fresh->xl = xl;
    fresh->inode = inode;
    frwlock_init(&fresh->lock);
    fmutex_init(&fresh->syncing);
    pthread_mutex_init(&fresh->appending, NULL);
    fragment = slot_add(&inode->slots, xl, fresh);
    if (fragment != fresh)
        undo_forget(xl, inode, fresh);
    return fragment;
}

int fragment_call(const struct fragment *fragment, enum fop op, const void *args, void *reply)
{
    return fop_call(first_child(fragment->xl), &(struct call){ .pid = PID_SELF_HEAL }, op, args,
                    reply);
}

int fragment_run(const struct fragment *fragment, enum fop op, const void *args)
{
    union fop_reply reply;

    memset(&reply, 0, fop_info[op].reply_size);
    const int ret = fragment_call(fragment, op, args, &reply);
    fop_reply_fini(op, &reply);
    return ret;
}

int fragment_read(const struct fragment *fragment, uint64_t offset, uint64_t bytes,
                  struct dict *xdata, struct readv_reply *out)
{
    AUTO(fd) fd = fd_anonymous(fragment->inode);
    const struct readv_args in = {
        .fd = fd, .offset = offset, .size = (uint32_t)bytes, .xdata = xdata
    };

    return fd ? fragment_call(fragment, FOP_READV, &in, out) : -ENOMEM;
}

int fragment_read_marks(const struct fragment *fragment, uint64_t *ret_version, uint64_t *ret_size)
{
    AUTO(dict) xdata = dict_new();
    const struct stat_args in = { .inode = fragment->inode, .xdata = xdata };
    struct stat_reply out = { 0 };
    uint64_t versions[2];

    if (!xdata || dict_set_uint(xdata, FRAGMENT_VERSION_XATTR, sizeof(versions)) < 0 ||
        dict_set_uint(xdata, FRAGMENT_SIZE_XATTR, sizeof(*ret_size)) < 0)
        return -ENOMEM;
    const int ret = fragment_call(fragment, FOP_STAT, &in, &out);
    words_get(out.xdata, FRAGMENT_VERSION_XATTR, versions, sizeof(versions));
    words_get(out.xdata, FRAGMENT_SIZE_XATTR, ret_size, sizeof(*ret_size));
    *ret_version = versions[0];
    stat_reply_fini(&out);
    return MIN(ret, 0);
}

int fragment_open_log(const struct fragment *fragment, int flags)
{
    const struct undo *undo = fragment->xl->state;
    char name[UUID_TEXT_SIZE];

    return env_openat(undo->dir, gfid_format(&fragment->inode->gfid, name),
                      flags | O_NOFOLLOW | O_CLOEXEC, 0600);
}

/* What one visit to a worker does. */
struct job {
    struct fragment *fragment;
    const struct undo_request *request;
    struct undo_record record;
    const struct payload *kept;
    struct undo_log *log;
    bool is_durable;
    uint64_t end; /* of the log, with the record */
    int ret;
};

/* --- loading and dropping --------------------------------------------------------------------- */

static void drop_work(void *arg)
{
    struct job *job = arg;
    struct undo *undo = job->fragment->xl->state;
    char name[UUID_TEXT_SIZE];

    job->ret = env_unlinkat(undo->dir, gfid_format(&job->fragment->inode->gfid, name), 0);
    if (job->ret == -ENOENT)
        job->ret = 0;
    if (!undo->is_frozen)
        (void)spare_take(undo); /* or before the next write */
}

static void end_set(struct fragment *fragment, uint64_t end)
{
    struct undo *undo = fragment->xl->state;

    undo->log_bytes += end - fragment->end;
    undo->unseen_bytes += end - MIN(end, (uint64_t)fragment->end);
    fragment->end = end;
}

static void take_log(struct fragment *fragment, const struct undo_log *log)
{
    fragment->begin = log->begin;
    fragment->prepared = log->prepared;
    end_set(fragment, log->end);
    fragment->padded = 0;
    fragment->extent = 0;
    fragment->saved_from = UINT64_MAX;
    fragment->synced_end = 0;
    fragment->sync_error = 0;
    fragment->is_sealed = log->end > 0;
    fragment->begun = fragment->done = 0;
    fragment->last = (struct undo_record){ 0 };
    fragment->is_loaded = true;
}

int fragment_drop_log(struct fragment *fragment)
{
    struct job job = { .fragment = fragment };

    assert(fragment->lock.writer);
    hop(pool_default(), drop_work, &job);
    take_log(fragment, &(struct undo_log){ 0 });
    fragment->is_loaded = job.ret == 0;
    return job.ret;
}

/* A damaged end is cut off, or records that follow it could reappear behind new ones. */
static void load_work(void *arg)
{
    struct job *job = arg;
    AUTO_FD fd = fragment_open_log(job->fragment, O_RDWR);
    struct stat stat;

    job->ret = fd < 0 ? fd : undo_log_read(fd, job->log);
    if (job->ret == 0)
        job->ret = env_fstat(fd, &stat);
    if (job->ret == 0 && (uint64_t)stat.st_size > job->log->end)
        job->ret = env_ftruncate(fd, job->log->end);
}

int fragment_load(struct fragment *fragment, struct undo_log *ret_log)
{
    struct job job = { .fragment = fragment, .log = ret_log };
    uint64_t version = 0, size;

    assert(fragment->lock.writer);
    *ret_log = (struct undo_log){ 0 };
    fragment->is_loaded = false;
    hop(pool_default(), load_work, &job);
    int ret = job.ret == 0 ? fragment_read_marks(fragment, &version, &size) : job.ret;
    if (ret < 0 && job.ret != -ENOENT)
        return ret;
    if (ret < 0 || (ret_log->end && ret_log->begin.version == (version & ~VERSION_HEALING))) {
        take_log(fragment, ret_log);
        return 0;
    }
    /* A commit has stored the next version, or self-heal has reset the fragment. */
    undo_log_fini(ret_log);
    *ret_log = (struct undo_log){ 0 };
    return fragment_drop_log(fragment);
}

/* --- appending -------------------------------------------------------------------------------- */

static int begin_locked(struct fragment *fragment, const struct undo_request *request, int fd,
                        uint64_t *end)
{
    fragment->begin = (struct undo_record){
        .kind = RECORD_BEGIN,
        .size = request->base_size,
        .version = request->version,
        .length = fragment_length(request->base_size, request->data_bricks),
        .boot = ((const struct undo *)fragment->xl->state)->boots[0],
    };
    return undo_log_append(fd, end, fragment->begin, NULL);
}

static int append_locked(struct job *job, int fd)
{
    struct fragment *fragment = job->fragment;
    const struct undo_record *record = &job->record;
    uint64_t end = fragment->end;

    int ret = end ? 0 : begin_locked(fragment, job->request, fd, &end);
    if (ret == 0 && (fragment->begin.version != job->request->version ||
                     (fragment->is_sealed && record->kind == RECORD_CHANGE)))
        ret = -EUCLEAN;
    if (ret == 0)
        ret = undo_log_append(fd, &end, *record, job->kept);
    end_set(fragment, job->end = end);
    if (ret < 0)
        return ret;
    fragment->done += record->kind == RECORD_DONE;
    fragment->is_sealed |= record->kind == RECORD_LIMIT || record->kind == RECORD_PREPARED;
    if (record->kind != RECORD_CHANGE)
        return 0;
    fragment->begun++;
    fragment->extent = MAX(fragment->extent, record->offset + record->bytes);
    if (record->number > fragment->last.number)
        fragment->last = *record;
    return 0;
}

/* Whether the record begins a change that does not make the file shorter. */
static bool adds_data_locked(const struct job *job)
{
    const struct undo_record *record = &job->record, *last = &job->fragment->last;

    return record->kind == RECORD_CHANGE && record->bytes > 0 &&
           (record->number < last->number ||
            record->size >= (last->kind ? last->size : job->request->base_size));
}

static int open_and_append_locked(struct job *job, int *fd)
{
    if (*fd < 0)
        *fd = fragment_open_log(job->fragment, O_WRONLY | (job->fragment->end ? 0 : O_CREAT));
    return *fd < 0 ? *fd : append_locked(job, *fd);
}

/* A sync that does not make the file longer needs no commit of the file system's metadata. */
static void pad_locked(const struct job *job, int fd)
{
    static const uint8_t zeros[PADDING_BYTES];
    struct fragment *fragment = job->fragment;
    const struct iovec iov = { (void *)(uintptr_t)zeros, sizeof(zeros) };

    if (!job->is_durable || job->record.bytes > PADDED_CHANGE_BYTES_MAX ||
        fragment->begun < PADDED_CHANGES_MIN || fragment->end < fragment->padded)
        return;
    (void)env_pwritev(fd, &iov, 1, fragment->end, 0); /* without them, syncs are only slower */
    fragment->padded = fragment->end + sizeof(zeros);
}

/* New data waits until the spare space is back, or it would use that up. */
static int append_or_use_spare(struct job *job, int *fd)
{
    struct undo *undo = job->fragment->xl->state;

    HOLD(&job->fragment->appending);
    const bool adds_data = adds_data_locked(job);
    const int ret = (adds_data ? spare_take(undo) : 0) ?: open_and_append_locked(job, fd);
    if (ret == 0 && adds_data)
        pad_locked(job, *fd);
    if (adds_data || !error_is_no_space(ret))
        return ret;
    HOLD(&undo->sparing);
    spare_release_locked(undo);
    return open_and_append_locked(job, fd);
}

static void append_work(void *arg)
{
    struct job *job = arg;
    AUTO_FD fd = -1;

    job->ret = append_or_use_spare(job, &fd);
    if (job->ret == -ENOENT)
        job->ret = -EUCLEAN; /* it is the log that is missing, not the file */
}

static void sync_log_work(void *arg)
{
    struct job *job = arg;
    AUTO_FD fd = fragment_open_log(job->fragment, O_WRONLY);

    job->ret = fd == -ENOENT ? -EUCLEAN : fd < 0 ? fd : env_fsync(fd, true);
}

static void sync_name_leg(void *arg)
{
    struct job *job = arg;

    sums_open(job->fragment);
    job->ret = env_fsync(((const struct undo *)job->fragment->xl->state)->dir, false);
}

static int sync_log(struct fragment *fragment, bool with_name)
{
    struct job log = { .fragment = fragment }, name = log;
    struct fgroup group;

    fgroup_init(&group, 0);
    if (with_name && fgroup_start(&group, "undo log's name", sync_name_leg, &name) < 0)
        sync_name_leg(&name);
    hop(pool_data(), sync_log_work, &log);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    return log.ret ?: name.ret;
}

/* One sync serves all records that have been appended meanwhile. A sync for each would keep the
 * log's last page under write-back, so that every append would wait for the disk in turn. */
static int sync_up_to(struct fragment *fragment, uint64_t end)
{
    FLOCK(&fragment->syncing);
    if (fragment->synced_end < end && !fragment->sync_error) {
        const uint64_t appended = fragment->end;
        assert(appended >= end);
        fragment->sync_error = sync_log(fragment, fragment->synced_end == 0);
        if (!fragment->sync_error)
            fragment->synced_end = appended;
    }
    return fragment->synced_end < end ? fragment->sync_error : 0;
}

int fragment_sync_log(struct fragment *fragment)
{
    return sync_up_to(fragment, fragment->end);
}

int fragment_append(struct fragment *fragment, const struct undo_request *request,
                    struct undo_record record, const struct payload *kept, bool is_durable)
{
    struct job job = { fragment, request, record, kept, .is_durable = is_durable };

    assert(fragment->is_loaded);
    hop(is_durable ? pool_data() : pool_small(), append_work, &job);
    return job.ret == 0 && is_durable ? sync_up_to(fragment, job.end) : job.ret;
}
