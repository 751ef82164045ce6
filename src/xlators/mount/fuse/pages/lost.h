/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Shared mappings whose changes were lost.
 *
 * Databases use a mapped file as shared memory, guard it with locks, and never sync it. If its
 * write-back fails, or a power cut takes it back, no call reports that, and the memory later goes
 * back in time. So the handles that were open at that moment fail, and nobody on this mount gets a
 * lock on the file until they are closed. Its next user then rebuilds it, as after a crash. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

struct lost_pages {             /* in struct pages */
    _Atomic uint32_t stored_at; /* 1 + brick_reboots at the oldest unverified write-back; or 0 */
    _Atomic bool has_happened;
    transient struct fmutex verifying;
};

/* Around the write-back of mapped pages. */
void lost_pages_write_begin(const struct fuse *fuse, const struct handle *handle) nowait;
void lost_pages_write_failed(struct fuse *fuse, const struct handle *handle) nowait;
/* -EIO if this handle may have seen changes that are lost. */
must_check int lost_pages_check(struct fuse *fuse, const struct handle *handle);
