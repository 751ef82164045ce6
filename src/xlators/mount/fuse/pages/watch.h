/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the pages and the size of open files current.
 *
 * read(2) notices new attributes and drops old pages. sendfile(2), splice(2) and mappings never ask
 * for attributes. So the mount examines an open file itself: after each recall, which also renews
 * the lease, and periodically in case there is no lease. While the bricks withhold the lease, it
 * does so continually if the kernel has pages of the file. */
#pragma once

#include "xlators/mount/fuse/pages/pages.h"

struct watch {                         /* in struct pages */
    _Atomic uint64_t version;          /* of the pages (version.h); 0: unknown */
    transient _Atomic uint64_t due_ns; /* of the next periodic check */
    transient _Atomic uint64_t
        dropped_for; /* the attributes for which a GETATTR has last dropped them */
    transient _Atomic uint64_t wary_ns; /* until then, the file may well shrink again */
    /* Until then, a writer that has closed the file may have overtaken a GETATTR. */
    transient _Atomic uint64_t writer_ns;
    transient _Atomic unsigned stats;   /* counts GETATTRs */
    transient _Atomic unsigned readers; /* handles that may use the pages */
    transient _Atomic unsigned wanted;  /* checks; while nonzero, a fiber is making them */
    transient _Atomic unsigned notices; /* counts the invalidations that recalls and checks send */
    transient _Atomic unsigned idle_checks; /* in a row, that have kept pages */
    _Atomic bool has_pages; /* perhaps: some were filled since a check has dropped them */
    transient _Atomic bool was_written; /* by this mount, since the latest periodic check */
    _Atomic bool owes_size;             /* a lock was granted, and the size could not be raised */
    _Atomic bool has_false_pages;       /* whatever the file's version is */
    _Atomic bool has_shrunk;            /* by another client's change, while it had readers */
};

/* For a handle that is not served by passthrough. */
void watch_open(const struct fuse *fuse, struct handle *handle, const struct opened_file *file)
    nowait;
/* Before the reply to an OPEN of a file that others are changing. The kernel ignores attributes
 * that an invalidation has overtaken, and would then end reads at the size that it had before. */
void watch_raise_size(struct fuse *fuse, struct call *call, const struct handle *handle,
                      uint64_t size);
/* And before the reply to the next GETATTR, if that or pages_raise_at_lock has failed. */
void watch_raise_if_owed(struct fuse *fuse, const struct handle *handle, uint64_t size);
/* Gives the kernel the file's present size, if that is more than it knows. Returns it, or 0. */
uint64_t watch_send_size(struct request *req, const struct handle *handle);
/* If the look keeps some pages, this drops the others, raises the size and returns true. */
bool watch_keep(struct fuse *fuse, struct inode *inode, const struct kept_look *look);
/* Before the reply to a GETATTR. If the kernel may ignore the reply, this drops old pages and
 * raises the size, so that the next read sees the change. look is NULL after watch_keep. */
void watch_catch_up(const struct request *req, const struct handle *handle, struct pages_stat begun,
                    const struct kept_look *look, const struct iatt *stat);
/* The kernel takes a smaller size from the first of several READs to end early. If that one lies
 * beyond the end, the size is too large and the last page supplies zeros, until it is dropped. */
void watch_note_empty_read(struct fuse *fuse, const struct handle *handle) nowait;
/* Whether the attributes in the reply must get no timeout. */
bool watch_may_hide_change(const struct request *req, const struct watch *watch) nowait;
/* The kernel has filled pages of the file, or has kept them across an open. */
void watch_note_pages(struct fuse *fuse, const struct handle *handle) nowait;
/* The next check, which starts now, drops the pages. */
void watch_note_false_pages(struct fuse *fuse, const struct handle *handle) nowait;
void watch_release(struct handle *handle) nowait;
