/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lets the readers of a file that another client has shortened learn its size.
 *
 * Only a reply can lower the kernel's size: that to a reader's GETATTR, or else that to its READ.
 * The kernel ignores a reply that any notification has overtaken. If it ignores both, the reader
 * gets zeros up to the old size. So notifications wait until such readers have their data.
 *
 * Every wait is limited, because the other side may be held at the gate. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

struct pages;
struct shortened_reader;

struct shortened {         /* in struct pages */
    pthread_mutex_t mutex; /* before that of the fills */
    LIST_HEAD(, shortened_reader) readers;
    _Atomic unsigned reader_count;
    unsigned notifiers; /* while there are any, no reader is added */
};

void shortened_init(struct shortened *shortened) nowait;
void shortened_fini(struct shortened *shortened) nowait;

/* Before the reply to a thread's GETATTR whose size may be below the kernel's. */
void shortened_add_reader(struct pages *pages, uint32_t pid);
/* Before the reply to the open of a file that has shrunk. lseek(SEEK_END) sends no READ, so it has
 * only its GETATTR, which a notification overtakes even while it is in the kernel's queue. */
void shortened_add_opener(struct pages *pages, uint32_t pid);
/* Around a GETATTR. Its thread has finished any previous read, but an opener stays. */
void shortened_stat_begin(struct pages *pages, uint32_t pid) nowait;
void shortened_stat_end(struct pages *pages, uint32_t pid) nowait;
/* In a new process, which cannot know whose READs the kernel has queued. */
void shortened_add_unknown_readers(struct pages *pages) nowait;
/* A thread that takes a lock has finished its previous read. */
void shortened_remove_reader(struct pages *pages, uint32_t pid) nowait;
bool shortened_has_readers(const struct pages *pages) nowait;
/* As a READ for the page cache ends. Returns whether no notification can have overtaken it. */
bool shortened_note_read(struct pages *pages, uint32_t pid) nowait;
/* Before the reply to a READ beyond the end. The kernel takes its offset as the size, and then
 * ignores the true end in the READs that it has begun by then. */
void shortened_await_lower_reads(struct pages *pages, uint64_t offset);

/* Only for notice_begin and notice_end (notify.h). */
void shortened_notify_begin(struct pages *pages, uint64_t limit_ns);
void shortened_notify_end(struct pages *pages) nowait;
