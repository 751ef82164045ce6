/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Linux copies a write into its pages and unlocks them before it sends the WRITE. An open, a lock
 * or new attributes may drop those pages meanwhile, and a READ then fills them with the old data.
 * So a write ends by dropping those of its pages that have been read since the previous write. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

#define ANY_READER UINT32_MAX /* in the place of a thread */

enum {
    FILLED_RANGES_MAX = 6 /* more are merged */
};

struct byte_range {
    uint64_t start, end;
};

struct fill { /* a READ for the page cache */
    struct byte_range range;
    uint32_t pid;
    LIST_ENTRY(fill) link;
};

struct fills { /* in struct pages */
    transient pthread_mutex_t mutex;
    transient LIST_HEAD(, fill) running;
    struct byte_range ended[FILLED_RANGES_MAX];
    unsigned ended_count;
    uint32_t only_reader; /* the thread behind all ended ones, or 0 */
};

struct guarded_write {
    struct handle *handle;
    struct byte_range range;
    uint32_t pid;
    bool were_pages_read, was_last_page_read; /* before the WRITE arrived */
};

void refilled_pages_read_begin(struct fills *fills, struct fill *fill) nowait;
/* Before the reply. */
void refilled_pages_read_end(struct fills *fills, struct fill *fill) nowait;
/* Whether a READ of that thread is running that starts at the offset or later. */
bool refilled_pages_has_reader(struct fills *fills, uint32_t pid, uint64_t offset) nowait;
/* Waits until no READ is running that starts below the offset. One may be held at the gate. */
void refilled_pages_await_reads(struct fills *fills, uint64_t offset, uint64_t limit_ns);
void refilled_pages_write_begin(struct guarded_write *write) nowait;
/* Before the reply. */
void refilled_pages_write_end(struct fuse *fuse, const struct guarded_write *write);
