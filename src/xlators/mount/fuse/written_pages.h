/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps a file that was just written in the kernel's page cache, so that reading it needs no READ.
 *
 * The pages are the file's content if one handle has written it sequentially since it was empty,
 * nothing else has changed it, no write has failed, and its cache lease has lasted throughout.
 *
 * Filling. Writes take their usual path. What that leaves uncached is stored in the background
 * (page_queue.h), but only while no handle can read or map the file. Opens and other changes wait
 * for a store, so it never overwrites newer data.
 *
 * Keeping. The kernel drops the pages when it sees a new mtime, even that of its own writes. So it
 * is made to pass attributes on without caching them, until the first reader's open gives it the
 * mtime through self_setattr.h.
 *
 * These pages have no version (page_cache.h). Once they are abandoned, the next open, GETATTR or
 * check (watch.h) drops them. */
#pragma once

#include "xlators/mount/fuse/page_queue.h"

struct opened_file;

enum written_phase {
    WRITTEN_NONE,
    WRITTEN_GROWING,
    WRITTEN_COMPLETE, /* the writer has closed the file, or a reader has opened it */
};

struct written_pages { /* in an inode_state */
    pthread_mutex_t mutex;
    struct fcond stored;
    _Atomic enum written_phase phase;
    const struct handle *writer; /* NULL after its release */
    struct page_queue queue;
    uint64_t size, written_ns;
    uint64_t leased_since;   /* see lease_breaks.h */
    uint32_t mode, uid, gid; /* that the kernel has */
    uint32_t writer_reads;
    bool is_writing, is_storing;
    bool is_mtime_told;
    bool is_unread;  /* also after the pages were abandoned */
    bool was_served; /* an open has kept the pages */
};

/* For every open, once it is counted. Returns whether the kernel may keep the pages. */
bool written_pages_open(struct request *req, const struct handle *handle,
                        const struct opened_file *file);
void written_pages_release(struct fuse *fuse, const struct handle *handle) nowait;

/* Around a WRITE. */
void written_pages_write_begin(const struct request *req, const struct handle *handle);
void written_pages_write_end(const struct request *req, const struct handle *handle);
/* Before any other change of the data, and after a failed one. */
void written_pages_abandon(struct fuse *fuse, struct inode *inode);
void written_pages_note_truncate(struct fuse *fuse, struct inode *inode, uint64_t size);
void written_pages_note_read(struct fuse *fuse, const struct handle *handle) nowait;

/* Before a reply with attributes. `handle` is the request's, or NULL. */
void written_pages_note_stat(struct fuse *fuse, struct inode *inode, const struct handle *handle,
                             const struct iatt *stat);
void written_pages_note_setattr(const struct request *req, const struct iatt *stat) nowait;
/* The size must be fresh from the graph, which has then seen all recalls and failed writes. */
bool written_pages_are_current(const struct fuse *fuse, struct inode *inode, uint64_t size) nowait;
/* Frees the buffers of writers that have gone idle. */
void written_pages_expire(struct fuse *fuse) nowait;
