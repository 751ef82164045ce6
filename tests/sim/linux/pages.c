/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The page cache, reads and writes. A page is locked while a READ fills it. */
#include "parts.h"

struct filling {
    struct exchange exchange; /* first, because it is freed as one */
    struct node *node;
    uint64_t first, count, asked_at; /* of pages */
    uint8_t data[];
};

static uint64_t pages_in(uint64_t bytes)
{
    return (bytes + LINUX_PAGE - 1) / LINUX_PAGE;
}

static void page_lock(struct linux_thread *thread, struct page *page)
{
    thread_await_clear(thread, &page->is_locked);
    page->is_present = page->is_locked = true;
}

static void page_unlock(struct linux_mount *mount, struct page *page)
{
    page->is_locked = false;
    mount_wake(mount);
}

/* --- dropping --------------------------------------------------------------------------------- */

/* Dirty pages are written back first. Pages that are filled behind it stay. */
void cache_drop(struct linux_thread *thread, struct node *node, uint64_t start, uint64_t end)
{
    thread_lag(thread);
    for (uint64_t i = start / LINUX_PAGE; i < pages_in(MIN(end, (uint64_t)LINUX_FILE_BYTES)); i++) {
        page_write_back(thread, node, i);
        node->pages[i].is_present = node->pages[i].is_filled = false;
        node->pages[i].dropped_at = thread->mount->clock;
    }
}

void cache_truncate(struct linux_thread *thread, struct node *node, uint64_t size)
{
    const size_t kept = size % LINUX_PAGE;

    if (kept > 0) {
        struct page *page = &node->pages[size / LINUX_PAGE];
        thread_await_clear(thread, &page->is_locked);
        memset(page->data + kept, 0, LINUX_PAGE - kept);
    }
    cache_drop(thread, node, pages_in(size) * LINUX_PAGE, UINT64_MAX);
}

void linux_evict(struct linux_file *file, unsigned index)
{
    struct page *page = &file->node->pages[index];

    if (!page->is_locked && !page->is_dirty)
        page->is_present = page->is_filled = false;
}

void note_written(struct linux_mount *mount, struct node *node, uint64_t end)
{
    node_note_change(mount, node, STALE_SIZE | STALE_TIMES);
    node->attr.size = MAX(node->attr.size, end);
}

/* It leaves an empty page. */
void cache_store_nothing(struct linux_thread *thread, struct node *node, uint64_t offset,
                         uint32_t bytes)
{
    if (offset + bytes > node->attr.size)
        note_written(thread->mount, node, offset + bytes);
    if (offset >= LINUX_FILE_BYTES)
        return;
    page_lock(thread, &node->pages[offset / LINUX_PAGE]);
    page_unlock(thread->mount, &node->pages[offset / LINUX_PAGE]);
}

/* --- reads ------------------------------------------------------------------------------------ */

static struct filling *filling_new(struct linux_mount *mount, const struct linux_file *file,
                                   uint64_t first, uint64_t count, struct fuse_read_in *ret_in)
{
    struct filling *filling = zeroed(sizeof(*filling) + count * LINUX_PAGE);
    const uint64_t offset = first * LINUX_PAGE, bytes = count * LINUX_PAGE;

    *filling = (struct filling){
        { .reply = filling->data, .room = bytes }, file->node, first, count, mount->clock
    };
    for (uint64_t i = first; i < first + count; i++)
        file->node->pages[i].is_present = file->node->pages[i].is_locked = true;
    *ret_in = (struct fuse_read_in){
        .fh = file->fh, .offset = offset, .size = (uint32_t)bytes, .flags = (uint32_t)file->flags
    };
    mount->fetched_bytes += bytes;
    return filling;
}

/* A short reply lowers the size, unless something has overtaken it. The rest is zeros anyway. */
static void filling_end(struct linux_mount *mount, struct exchange *exchange)
{
    const struct filling *filling = container_of(exchange, struct filling, exchange);
    struct node *node = filling->node;
    const uint64_t bytes = (uint64_t)exchange->ret, end = filling->first * LINUX_PAGE + bytes;

    if (exchange->ret >= 0 && bytes < exchange->room && end < node->attr.size &&
        node->changed_at <= filling->asked_at && !node->is_resizing) {
        node_note_change(mount, node, 0);
        node->attr.size = end;
    }
    for (uint64_t i = 0; i < filling->count; i++) {
        struct page *page = &node->pages[filling->first + i];
        memcpy(page->data, filling->data + i * LINUX_PAGE, LINUX_PAGE);
        page->is_filled = exchange->ret >= 0;
        page_unlock(mount, page);
    }
}

/* Starts READs for the missing pages, and does not wait for them. */
static void read_ahead(struct linux_thread *thread, const struct linux_file *file, uint64_t first,
                       uint64_t wanted_end)
{
    const struct linux_config *config = &thread->mount->config;
    const struct node *node = file->node;
    const uint64_t end = MIN(wanted_end + config->ahead_pages, pages_in(node->attr.size));
    struct fuse_read_in in;

    for (uint64_t count; first < end; first += MAX(count, 1UL)) {
        for (count = 0; first + count < end && count < config->request_pages &&
                        !node->pages[first + count].is_present;)
            count++;
        if (count == 0)
            continue;
        struct filling *filling = filling_new(thread->mount, file, first, count, &in);
        filling->exchange.finish = filling_end;
        exchange_send(thread, &filling->exchange,
                      &(struct question){ FUSE_READ, node->id, { PART(in) } });
    }
}

/* Here the reader itself takes the reply, whenever it runs again. */
static int read_page(struct linux_thread *thread, const struct linux_file *file, uint64_t index)
{
    struct fuse_read_in in;
    AUTO_FREE struct filling *filling = filling_new(thread->mount, file, index, 1, &in);

    filling->exchange.ret = ask(thread,
                                &(struct question){ FUSE_READ, file->node->id, { PART(in) } },
                                filling->data, in.size);
    filling_end(thread->mount, &filling->exchange);
    return MIN(filling->exchange.ret, 0);
}

int page_fill(struct linux_thread *thread, const struct linux_file *file, uint64_t index,
              uint64_t wanted_end)
{
    const struct page *page = &file->node->pages[index];

    while (!page->is_filled) {
        if (!page->is_present)
            read_ahead(thread, file, index, wanted_end);
        if (!page->is_locked)
            return read_page(thread, file, index);
        thread_await_clear(thread, &page->is_locked);
    }
    return 0;
}

static int read_cached(struct linux_thread *thread, const struct linux_file *file, uint8_t *bytes,
                       size_t count, uint64_t offset)
{
    const struct node *node = file->node;
    uint64_t at = offset;

    while (at < MIN(offset + count, node->attr.size)) {
        const uint64_t index = at / LINUX_PAGE;
        const int ret = page_fill(thread, file, index, pages_in(offset + count));
        if (ret < 0)
            return at > offset ? (int)(at - offset) : ret;
        const uint64_t end = MIN(MIN(offset + count, node->attr.size), (index + 1) * LINUX_PAGE);
        if (end <= at)
            break;
        memcpy(bytes + (at - offset), node->pages[index].data + at % LINUX_PAGE, end - at);
        at = end;
    }
    return (int)(at - offset);
}

int linux_splice(struct linux_thread *thread, struct linux_file *file, void *bytes, size_t count,
                 uint64_t offset)
{
    assert(!file->is_direct && !file->backing);
    thread->syscall = SYS_splice;
    return read_cached(thread, file, bytes, count, offset);
}

/* It goes by neither the pages nor the size. */
static int read_directly(struct linux_thread *thread, const struct linux_file *file, void *bytes,
                         size_t count, uint64_t offset)
{
    struct fuse_read_in in = { .fh = file->fh,
                               .offset = offset,
                               .size = (uint32_t)count,
                               .read_flags = FUSE_READ_LOCKOWNER,
                               .lock_owner = thread->pid,
                               .flags = (uint32_t)file->flags };

    return ask(thread, &(struct question){ FUSE_READ, file->node->id, { PART(in) } }, bytes, count);
}

int linux_pread(struct linux_thread *thread, struct linux_file *file, void *bytes, size_t count,
                uint64_t offset)
{
    thread->syscall = SYS_pread64;
    if (file->backing)
        return passthrough_read(file, bytes, count, offset);
    if (file->is_direct)
        return read_directly(thread, file, bytes, count, offset);
    const int ret = node_refresh(thread, file->node, file, STALE_SIZE, NULL);
    return ret < 0 ? ret : read_cached(thread, file, bytes, count, offset);
}

/* --- writes ----------------------------------------------------------------------------------- */

static int write_send(struct linux_thread *thread, const struct linux_file *file, const void *bytes,
                      size_t count, uint64_t offset)
{
    struct fuse_write_in in = {
        .fh = file->fh, .offset = offset, .size = (uint32_t)count, .flags = (uint32_t)file->flags
    };
    struct fuse_write_out out;
    const struct question question = { FUSE_WRITE,
                                       file->node->id,
                                       { PART(in), { (void *)(uintptr_t)bytes, count } } };
    const int ret = ask(thread, &question, &out, sizeof(out));

    return ret < 0 ? ret : (int)out.size;
}

/* Filled pages are unlocked before the WRITE is sent. One that is not ends the request. The pages
 * keep the bytes of a write that fails. */
static int write_once(struct linux_thread *thread, const struct linux_file *file,
                      const uint8_t *bytes, size_t count, uint64_t offset)
{
    struct page *pages = file->node->pages, *locked = NULL;
    const uint64_t copied_at = ++thread->mount->clock;
    size_t done = 0;

    while (done < count && !locked) {
        struct page *page = &pages[(offset + done) / LINUX_PAGE];
        const size_t skip = (offset + done) % LINUX_PAGE;
        const size_t part = MIN(count - done, LINUX_PAGE - skip);
        page_lock(thread, page);
        memcpy(page->data + skip, bytes + done, part);
        page->is_filled |= part == LINUX_PAGE;
        if (page->is_filled)
            page_unlock(thread->mount, page);
        else
            locked = page;
        done += part;
    }
    thread_lag(thread);
    const int ret = write_send(thread, file, bytes, done, offset);
    if (locked)
        page_unlock(thread->mount, locked);
    for (uint64_t i = offset / LINUX_PAGE; i < pages_in(offset + done); i++)
        if (thread->mount->config.drops_refilled && pages[i].dropped_at >= copied_at)
            cache_drop(thread, file->node, i * LINUX_PAGE, (i + 1) * LINUX_PAGE);
    return ret;
}

static int write_cached(struct linux_thread *thread, const struct linux_file *file,
                        const uint8_t *bytes, size_t count, uint64_t offset)
{
    size_t done = 0;
    int ret = 1;

    file->node->is_resizing = offset + count > file->node->attr.size;
    while (done < count && ret > 0) {
        ret = write_once(thread, file, bytes + done, count - done, offset + done);
        done += (size_t)MAX(ret, 0);
    }
    return done > 0 ? (int)done : ret;
}

static bool writes_in_parallel(const struct linux_file *file, uint64_t end)
{
    return file->is_direct && file->has_parallel_writes && !(file->flags & O_APPEND) &&
           file->node->cached_opens == 0 && end <= file->node->attr.size;
}

int linux_pwrite(struct linux_thread *thread, struct linux_file *file, const void *bytes,
                 size_t count, uint64_t offset)
{
    struct node *node = file->node;

    thread->syscall = SYS_pwrite64;
    if (file->backing)
        return passthrough_write(thread, file, bytes, count, offset);
    lock_take(thread, &node->lock, !writes_in_parallel(file, offset + count));
    if (file->flags & O_APPEND)
        offset = node->attr.size;
    assert(file->is_direct || offset + count <= LINUX_FILE_BYTES);
    if (file->is_direct)
        cache_drop(thread, node, offset, offset + count);
    const int ret = file->is_direct ? write_send(thread, file, bytes, count, offset)
                                    : write_cached(thread, file, bytes, count, offset);
    note_written(thread->mount, node, ret > 0 ? offset + (uint64_t)ret : 0);
    node->is_resizing = false;
    lock_drop(thread, &node->lock);
    return ret;
}

int linux_punch(struct linux_thread *thread, struct linux_file *file, uint64_t offset,
                uint64_t bytes)
{
    struct fuse_fallocate_in in = { .fh = file->fh,
                                    .offset = offset,
                                    .length = bytes,
                                    .mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE };
    struct node *node = file->node;

    assert(offset % LINUX_PAGE == 0 && bytes % LINUX_PAGE == 0);
    thread->syscall = SYS_fallocate;
    lock_take(thread, &node->lock, true);
    const int ret = ask(thread, &(struct question){ FUSE_FALLOCATE, node->id, { PART(in) } }, NULL,
                        0);
    if (ret == 0) {
        cache_drop(thread, node, offset, offset + bytes);
        node->stale |= STALE_SIZE | STALE_TIMES;
    }
    lock_drop(thread, &node->lock);
    return ret;
}

int linux_fsync(struct linux_thread *thread, struct linux_file *file)
{
    struct fuse_fsync_in in = { .fh = file->fh };

    thread->syscall = SYS_fsync;
    lock_take(thread, &file->node->lock, true);
    const int ret = cache_write_back(thread, file->node)
                        ?: ask(thread,
                               &(struct question){ FUSE_FSYNC, file->node->id, { PART(in) } }, NULL,
                               0);
    lock_drop(thread, &file->node->lock);
    return ret;
}
