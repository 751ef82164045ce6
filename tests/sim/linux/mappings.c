/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Shared mappings. The server hears nothing of mmap or of a store. A dirty page is written back
 * whole, at an fsync, at a close and before it is dropped. */
#include "parts.h"

void linux_mmap(struct linux_file *file)
{
    assert(!file->is_direct && !file->backing && (file->flags & O_ACCMODE) == O_RDWR);
    file->is_mapped = true;
    file->node->mapped = file;
}

uint64_t linux_mapped_inode_number(const struct linux_thread *thread)
{
    for (const struct linux_file *at = LIST_FIRST(&thread->mount->files); at;
         at = LIST_NEXT(at, link))
        if (at->opener == thread && at->is_mapped)
            return at->node->attr.ino;
    return 0;
}

int linux_store(struct linux_thread *thread, struct linux_file *file, const void *bytes,
                size_t count, uint64_t offset)
{
    assert(file->is_mapped && offset + count <= file->node->attr.size);
    thread->syscall = -1;
    for (size_t done = 0; done < count;) {
        const uint64_t index = (offset + done) / LINUX_PAGE, skip = (offset + done) % LINUX_PAGE;
        const size_t part = MIN(count - done, LINUX_PAGE - skip);
        struct page *page = &file->node->pages[index];
        const int ret = page_fill(thread, file, index, index + 1);
        if (ret < 0)
            return ret;
        thread_await_clear(thread, &page->is_locked);
        if (!page->is_filled)
            continue;
        memcpy(page->data + skip, (const uint8_t *)bytes + done, part);
        page->is_dirty = true;
        done += part;
    }
    return (int)count;
}

static int page_send(struct linux_thread *thread, struct node *node, uint64_t index)
{
    const uint64_t offset = index * LINUX_PAGE;
    struct fuse_write_in in = { .fh = node->mapped->fh,
                                .offset = offset,
                                .size = (uint32_t)MIN(node->attr.size - offset,
                                                      (uint64_t)LINUX_PAGE),
                                .write_flags = FUSE_WRITE_CACHE };
    const struct question question = { FUSE_WRITE,
                                       node->id,
                                       { PART(in), { node->pages[index].data, in.size } } };
    struct fuse_write_out out;

    return MIN(ask(thread, &question, &out, sizeof(out)), 0);
}

int page_write_back(struct linux_thread *thread, struct node *node, uint64_t index)
{
    struct page *page = &node->pages[index];
    int ret = 0;

    thread_await_clear(thread, &page->is_locked);
    if (!page->is_dirty)
        return 0;
    page->is_locked = true;
    if (index * LINUX_PAGE < node->attr.size)
        ret = page_send(thread, node, index);
    node_note_change(thread->mount, node, STALE_SIZE | STALE_TIMES);
    page->is_locked = page->is_dirty = false;
    mount_wake(thread->mount);
    return ret;
}

int cache_write_back(struct linux_thread *thread, struct node *node)
{
    int error = 0;

    for (uint64_t i = 0; i < LINUX_FILE_PAGES; i++)
        if (node->pages[i].is_dirty)
            error = page_write_back(thread, node, i) ?: error;
    return error;
}
