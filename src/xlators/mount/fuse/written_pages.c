/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/written_pages.h"

#include <fcntl.h>
#include <unistd.h>

#include "graph/lease_breaks.h"
#include "xlators/mount/fuse/file.h"
#include "xlators/mount/fuse/notify.h"
#include "xlators/mount/fuse/page_cache.h"
#include "xlators/mount/fuse/self_setattr.h"

#define KEEP_NS (30 * NS_PER_S) /* nothing recalls a change that is made directly on a brick */
#define RETRY_NS (60 * NS_PER_S)

enum {
    SMALL_BYTES = 64 << 10, /* protocol/client caches such files */
    DEBT_BYTES_MAX = 1 << 30,
    DEBT_NS_PER_BYTE = 60, /* 16 MiB/s */
    /* Each read through the writer's handle costs a GETATTR, so small ones are cheaper uncached. */
    WRITER_READS_FREE = 8,
    WRITER_READ_BYTES = 64 << 10,
};

/* NULL if nothing is kept. */
static struct inode_state *active_state(const struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    return state && state->written.phase != WRITTEN_NONE ? state : NULL;
}

static bool is_valid_locked(const struct written_pages *pages, const struct inode *inode)
{
    return pages->phase != WRITTEN_NONE && env_now_ns() < pages->written_ns + KEEP_NS &&
           lease_has_lasted(&inode->gfid, pages->leased_since);
}

static bool is_current_locked(const struct written_pages *pages, const struct inode *inode,
                              uint64_t size)
{
    return size == pages->size && size > SMALL_BYTES && !pages->is_writing &&
           is_valid_locked(pages, inode);
}

bool written_pages_are_current(const struct fuse *fuse, struct inode *inode, uint64_t size)
{
    struct inode_state *state = active_state(fuse, inode);

    if (!state)
        return false;
    HOLD(&state->written.mutex);
    return is_current_locked(&state->written, inode, size);
}

static bool writer_can_read_locked(const struct written_pages *pages)
{
    return pages->writer && (pages->writer->fd->flags & O_ACCMODE) == O_RDWR;
}

/* --- the budget ---------------------------------------------------------------------------------
 * A store costs an allocation and a copy, which a backup or a recording would pay for nothing. So
 * stored bytes are a debt that time and readers pay off. A lost update is harmless. */

static bool budget_charge(struct fuse *fuse, uint32_t bytes)
{
    const uint64_t now_ns = env_now_ns(), until_ns = fuse->store_debt_until_ns;

    if (bytes > 0 && until_ns > now_ns + (uint64_t)DEBT_BYTES_MAX * DEBT_NS_PER_BYTE)
        return false;
    fuse->store_debt_until_ns = MAX(until_ns, now_ns) + (uint64_t)bytes * DEBT_NS_PER_BYTE;
    return true;
}

/* Reading from the bricks costs about twice as much as storing. */
static void budget_refund(struct fuse *fuse, uint64_t size)
{
    const uint64_t until_ns = fuse->store_debt_until_ns;

    if (size <= DEBT_BYTES_MAX)
        fuse->store_debt_until_ns = until_ns - MIN(until_ns, 2 * size * DEBT_NS_PER_BYTE);
}

/* --- abandoning ------------------------------------------------------------------------------- */

static void abandon_locked(struct fuse *fuse, struct inode *inode, struct inode_state *state)
{
    struct written_pages *pages = &state->written;

    page_queue_clear(&pages->queue);
    if (pages->was_served && state->watch.readers > 0) {
        state->has_unstored_pages = true;
        watch_recall(fuse, inode);
    }
    pages->was_served = false;
    pages->writer = NULL;
    pages->phase = WRITTEN_NONE;
}

static void await_stores_locked(struct written_pages *pages)
{
    while (pages->is_storing)
        fcond_wait(&pages->stored, &pages->mutex, "written pages");
}

void written_pages_abandon(struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    if (!state)
        return;
    HOLD(&state->written.mutex);
    abandon_locked(fuse, inode, state);
    await_stores_locked(&state->written);
}

void written_pages_note_truncate(struct fuse *fuse, struct inode *inode, uint64_t size)
{
    struct inode_state *state = active_state(fuse, inode);

    if (state) {
        HOLD(&state->written.mutex);
        if (size == state->written.size)
            return;
    }
    written_pages_abandon(fuse, inode);
}

void written_pages_note_read(struct fuse *fuse, const struct handle *handle)
{
    struct inode_state *state = handle->inode_state;

    if (state->written.phase != WRITTEN_GROWING)
        return;
    HOLD(&state->written.mutex);
    abandon_locked(fuse, handle->fd->inode, state);
}

void written_pages_expire(struct fuse *fuse)
{
    HOLD(&fuse->handles_mutex);
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link)) {
        struct inode_state *state = at->inode_state;
        if (!state || state->written.phase != WRITTEN_GROWING)
            continue;
        HOLD(&state->written.mutex);
        if (state->written.queue.first && !is_valid_locked(&state->written, at->fd->inode))
            abandon_locked(fuse, at->fd->inode, state);
    }
}

/* --- storing ---------------------------------------------------------------------------------- */

struct store_job {
    struct fuse *fuse;
    struct inode *inode;
    struct written_pages *pages;
};

static bool can_store_locked(const struct written_pages *pages)
{
    return pages->queue.first && !writer_can_read_locked(pages) &&
           (pages->queue.first->next || pages->phase == WRITTEN_COMPLETE);
}

static struct page_batch *next_batch(struct written_pages *pages)
{
    HOLD(&pages->mutex);
    pages->is_storing = can_store_locked(pages);
    assert(!pages->is_storing || !pages->was_served);
    fcond_wake_all(&pages->stored);
    return pages->is_storing ? page_queue_take(&pages->queue) : NULL;
}

static void store_run(void *arg)
{
    AUTO_FREE struct store_job *job = arg;

    for (struct page_batch *batch; (batch = next_batch(job->pages));)
        page_batch_store(job->fuse, job->inode, batch);
    inode_unref(job->inode);
    fuse_fiber_leave(job->fuse);
}

static void store_start_locked(struct fuse *fuse, struct inode *inode, struct inode_state *state)
{
    if (state->written.is_storing || !can_store_locked(&state->written))
        return;
    struct store_job *job = fuse->stopping ? NULL : malloc(sizeof(*job));
    if (!job || fiber_start("fuse store", store_run, job) < 0) { /* runs once we wait */
        free(job);
        abandon_locked(fuse, inode, state);
        return;
    }
    *job = (struct store_job){ fuse, inode_ref(inode), &state->written };
    state->written.is_storing = true;
    fuse_fiber_enter(fuse);
}

/* --- writing ---------------------------------------------------------------------------------- */

void written_pages_write_begin(const struct request *req, const struct handle *handle)
{
    const struct fuse_write_in *in = request_in(req);
    struct written_pages *pages = &handle->inode_state->written;

    HOLD(&pages->mutex);
    while (pages->phase == WRITTEN_GROWING && pages->is_storing && can_store_locked(pages))
        fcond_wait(&pages->stored, &pages->mutex, "written pages");
    if (pages->phase == WRITTEN_GROWING && pages->writer == handle && !pages->is_writing &&
        in->offset == pages->size && !(in->flags & O_DIRECT) &&
        !(in->write_flags & FUSE_WRITE_CACHE) && is_valid_locked(pages, handle->fd->inode)) {
        pages->is_writing = true;
        return;
    }
    abandon_locked(req->fuse, handle->fd->inode, handle->inode_state);
    await_stores_locked(pages);
}

void written_pages_write_end(const struct request *req, const struct handle *handle)
{
    const struct fuse_write_in *in = request_in(req);
    struct written_pages *pages = &handle->inode_state->written;

    HOLD(&pages->mutex);
    if (pages->phase != WRITTEN_GROWING)
        return;
    assert(pages->is_writing && pages->size == in->offset);
    pages->is_writing = pages->is_mtime_told = false;
    pages->size += in->size;
    pages->written_ns = env_now_ns();
    /* The kernel caches the pages that a single write fills. */
    const bool is_cached = !handle->is_direct && !pages->queue.first;
    const uint32_t skipped = is_cached ? in->size - in->size % (uint32_t)getpagesize() : 0;
    if (budget_charge(req->fuse, in->size - skipped) && page_queue_add(&pages->queue, req, skipped))
        store_start_locked(req->fuse, handle->fd->inode, handle->inode_state);
    else
        abandon_locked(req->fuse, handle->fd->inode, handle->inode_state);
}

/* --- attributes ------------------------------------------------------------------------------- */

static void note_permissions_locked(struct written_pages *pages, const struct iatt *stat)
{
    pages->mode = stat->mode;
    pages->uid = stat->uid;
    pages->gid = stat->gid;
}

static bool must_hide_mtime(struct fuse *fuse, struct inode *inode, struct inode_state *state,
                            const struct handle *handle, const struct iatt *stat)
{
    struct written_pages *pages = &state->written;

    HOLD(&pages->mutex);
    const bool is_for_writer = handle && handle == pages->writer;
    const bool may_race_writes = pages->phase == WRITTEN_GROWING && !is_for_writer;
    pages->writer_reads += is_for_writer;
    if (!is_valid_locked(pages, inode) || (stat->size != pages->size && !may_race_writes) ||
        stat->mode != pages->mode || stat->uid != pages->uid || stat->gid != pages->gid ||
        pages->writer_reads > WRITER_READS_FREE + pages->size / WRITER_READ_BYTES) {
        abandon_locked(fuse, inode, state);
        return false;
    }
    return pages->size > SMALL_BYTES && !pages->is_mtime_told;
}

/* The kernel does not cache attributes that an invalidation has overtaken. */
void written_pages_note_stat(struct fuse *fuse, struct inode *inode, const struct handle *handle,
                             const struct iatt *stat)
{
    struct inode_state *state = active_state(fuse, inode);

    if (state && must_hide_mtime(fuse, inode, state, handle, stat))
        kernel_forget_attributes(fuse, inode);
}

void written_pages_note_setattr(const struct request *req, const struct iatt *stat)
{
    struct inode_state *state = active_state(req->fuse, request_inode(req));

    if (!state)
        return;
    HOLD(&state->written.mutex);
    note_permissions_locked(&state->written, stat);
    state->written.is_mtime_told = true;
}

/* --- opening and closing ---------------------------------------------------------------------- */

static bool may_begin(const struct request *req, const struct handle *handle,
                      const struct opened_file *file)
{
    const struct fuse *fuse = req->fuse;
    const uint64_t needed = FUSE_AUTO_INVAL_DATA | WIRE_INIT_DIRECT_IO_ALLOW_MMAP;
    const uint64_t leased_until_ns = req->call.cover ? req->cover.attr_until_ns : 0;

    return S_ISREG(file->emptied.mode) && file->emptied.size == 0 && leased_until_ns != 0 &&
           leased_until_ns != CACHE_UNLEASED && handle->inode_state->opens == 1 &&
           !handle->inode_state->backing_id && !(handle->fd->flags & O_DIRECT) &&
           (fuse->flags & (needed | FUSE_WRITEBACK_CACHE)) == needed && fuse->options.keep_cache &&
           fuse->direct == DIRECT_AUTO && fuse->is_guarded &&
           env_now_ns() >= fuse->self_setattr_retry_ns;
}

static void open_writer(const struct request *req, const struct handle *handle,
                        const struct opened_file *file)
{
    struct written_pages *pages = &handle->inode_state->written;

    HOLD(&pages->mutex);
    abandon_locked(req->fuse, handle->fd->inode, handle->inode_state);
    await_stores_locked(pages);
    if (!may_begin(req, handle, file))
        return;
    page_cache_note_emptied(req->fuse, handle->inode_state);
    note_permissions_locked(pages, &file->emptied);
    pages->writer = handle;
    pages->size = pages->writer_reads = 0;
    pages->written_ns = env_now_ns();
    pages->leased_since = req->breaks_before;
    pages->is_writing = pages->is_mtime_told = false;
    pages->is_unread = true;
    pages->phase = WRITTEN_GROWING;
}

static void complete_locked(struct fuse *fuse, const struct handle *handle, uint64_t size)
{
    struct written_pages *pages = &handle->inode_state->written;
    const struct page_batch *batch = pages->queue.first;
    /* The kernel would read the gaps page by page. */
    const bool has_gaps = writer_can_read_locked(pages) && batch &&
                          batch->data.bytes >= (uint32_t)getpagesize();

    if (has_gaps || !is_current_locked(pages, handle->fd->inode, size)) {
        abandon_locked(fuse, handle->fd->inode, handle->inode_state);
        return;
    }
    if (writer_can_read_locked(pages))
        page_queue_clear(&pages->queue);
    pages->phase = WRITTEN_COMPLETE;
    store_start_locked(fuse, handle->fd->inode, handle->inode_state);
}

static void tell_mtime(struct request *req, const struct inode *inode)
{
    const int ret = self_setattr(req, inode);

    if (ret < 0 && ret != -ECANCELED) {
        log_debug(req->fuse->xl, ret, "cannot keep the pages of written files");
        req->fuse->self_setattr_retry_ns = env_now_ns() + RETRY_NS;
    }
}

static bool open_reader(struct request *req, const struct handle *handle, uint64_t size)
{
    struct written_pages *pages = &handle->inode_state->written;
    struct inode *inode = handle->fd->inode;
    bool needs_mtime;

    {
        HOLD(&pages->mutex);
        if (pages->is_unread && env_now_ns() < pages->written_ns + KEEP_NS)
            budget_refund(req->fuse, size);
        pages->is_unread = false;
        complete_locked(req->fuse, handle, size);
        needs_mtime = pages->phase == WRITTEN_COMPLETE && !pages->is_mtime_told;
    }
    if (needs_mtime)
        tell_mtime(req, inode);
    HOLD(&pages->mutex);
    await_stores_locked(pages);
    if (pages->is_mtime_told && is_current_locked(pages, inode, size))
        pages->was_served = true;
    else
        abandon_locked(req->fuse, inode, handle->inode_state);
    return pages->was_served;
}

bool written_pages_open(struct request *req, const struct handle *handle,
                        const struct opened_file *file)
{
    if ((handle->fd->flags & (O_ACCMODE | O_TRUNC | O_DIRECT)) == O_RDONLY &&
        req->in.opcode == FUSE_OPEN && !handle->inode_state->backing_id)
        return open_reader(req, handle, file->size);
    open_writer(req, handle, file);
    return false;
}

void written_pages_release(struct fuse *fuse, const struct handle *handle)
{
    if (!handle->inode_state)
        return;
    struct written_pages *pages = &handle->inode_state->written;

    HOLD(&pages->mutex);
    if (pages->writer != handle)
        return;
    pages->writer = NULL;
    complete_locked(fuse, handle, pages->size);
}
