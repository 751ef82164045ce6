/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Sequentially written data on its way into the kernel's page cache. The kernel only accepts whole
 * pages and the file's last one, so the data is cut into batches at page boundaries.
 * The user provides the lock. */
#pragma once

#include "xlators/mount/fuse/request.h"

struct page_batch {
    struct page_batch *next;
    uint64_t offset;
    struct payload data;
    uint32_t spare_bytes; /* in the last buffer, if that gathers small writes */
};

struct page_queue {                  /* zero-initialised is empty */
    struct page_batch *first, *last; /* only the last one can end inside a page */
};

/* Appends a WRITE's data from byte `skipped` on. A full batch is closed only by the next WRITE,
 * because the kernel drops the pages of a direct write again after the reply.
 * false: the process has queued too much, and the queue must be cleared. */
must_check bool page_queue_add(struct page_queue *queue, const struct request *req,
                               uint32_t skipped) nowait;
struct page_batch *page_queue_take(struct page_queue *queue) nowait;
void page_queue_clear(struct page_queue *queue) nowait;
/* Overwrites the kernel's pages, raises its size of the file, and frees the batch. */
void page_batch_store(struct fuse *fuse, const struct inode *inode, struct page_batch *batch);
