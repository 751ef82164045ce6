/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which cached pages survive a change of the file's attributes.
 *
 * The bricks' stamps (fop/content_stamp.h) from before the pages were last dropped are the basis. A
 * later look at the file shows whether other clients have left its data alone, or only appended.
 *
 *     kept_look_begin(pages, &call, &look);
 *     ret = child_stat(fuse, &call, ...);
 *     kept_look_end(&call, &look, &stat);
 *     ...                                    // drop the pages from look.bytes on
 *     kept_note_dropped(pages, &look);
 */
#pragma once

#include "fop/cache_lease.h"
#include "xlators/mount/fuse/state/state.h"

#define KEPT_ALL UINT64_MAX

struct kept_basis {
    struct content_stamps stamps; /* none: there is no basis */
    uint64_t size, mtime_ns;
    unsigned own_changes, doubts; /* the counts of struct kept, from before the stamps */
    bool is_tail_doubtful;        /* beyond `size` */
};

struct kept { /* in struct pages */
    pthread_mutex_t mutex;
    struct kept_basis basis, opened; /* the latter counts once the opener has dropped the pages */
    const struct handle *_Atomic opener;
    _Atomic unsigned own_changes, doubts;
    _Atomic uint64_t filled_bytes; /* roughly, since all were dropped */
};

struct kept_look {
    struct kept_basis before, now;
    uint64_t bytes;             /* the pages below are current; KEPT_ALL: all of them */
    unsigned truncations_ended; /* see size_raise_begin */
    struct kept *kept;
    struct cache_cover cover; /* for a call that has none */
};

static inline uint64_t mtime_ns_of(const struct iatt *stat)
{
    return (uint64_t)stat->mtime.sec * NS_PER_S + stat->mtime.nsec;
}

/* Around one STAT, FSTAT or CREATE. pages may be NULL, and so is stat after a failure. */
void kept_look_begin(struct pages *pages, struct call *call, struct kept_look *look) nowait;
void kept_look_end(struct call *call, struct kept_look *look, const struct iatt *stat) nowait;
/* Makes the look the basis. */
void kept_note_dropped(struct pages *pages, const struct kept_look *look) nowait;
/* The same for an open that drops all pages after its reply. look may be NULL. */
void kept_note_open(const struct handle *handle, const struct kept_look *look) nowait;
/* A READ or WRITE through the cache, which also proves that the handle's open is complete. */
void kept_note_fill(const struct handle *handle, uint64_t bytes) nowait;
void kept_note_release(const struct handle *handle) nowait;
/* Whether the kernel has pages that a look could keep, if the file has this size. */
bool kept_is_possible(struct pages *pages, uint64_t size) nowait;

/* The bricks do not count this mount's own changes, so these must. Around each change: */
void kept_note_change(struct pages *pages) nowait;
void kept_note_truncated(struct pages *pages, uint64_t size) nowait;
/* The pages from there on may differ from the file. */
void kept_doubt(struct pages *pages, uint64_t offset) nowait;
