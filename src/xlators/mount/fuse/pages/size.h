/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The one record of the size that the kernel has for a file, and the decisions that follow from it.
 *
 * The kernel ignores a reply that another change has overtaken, and does not say so. The record is
 * therefore a range, beside the sizes that were sent. Nothing here waits or calls the kernel. */
#pragma once

#include "xlators/mount/fuse/state/pages.h"

/* A reply with an entry: the kernel may take this size. */
void size_note_entry(struct kernel_size *size, uint64_t bytes);
/* A reply with the file's attributes, which programs may see as well. */
void size_note_attributes(struct kernel_size *size, uint64_t bytes);
/* The only open of the file has found this size. is_settled: nobody is changing it. */
void size_note_open(struct kernel_size *size, uint64_t bytes, bool is_settled);
/* A check (watch.h) or the first reader has found this size, and the kernel will come to it. */
void size_note_check(struct kernel_size *size, uint64_t bytes);
/* The kernel may take this size if it is smaller than its own. */
void size_note_end(struct kernel_size *size, uint64_t bytes);
/* It takes this size, if that is smaller than its own: nothing overtakes the reply. */
void size_note_taken(struct kernel_size *size, uint64_t bytes);
/* The next two need the kernel to hold the inode's lock. After this mount's change the file has at
 * least file_bytes, and the kernel at least kernel_bytes. */
void size_note_change(struct kernel_size *size, uint64_t file_bytes, uint64_t kernel_bytes);
void size_note_truncated(struct kernel_size *size, uint64_t bytes);

/* After either: the kernel takes this size when that thread runs again. 0 is no thread. */
void size_note_extender(struct kernel_size *size, uint64_t bytes, uint32_t thread);

/* What must happen before stat shows this size to a thread, so that a mapping reaches it. */
enum size_step {
    SIZE_KEEP,
    SIZE_RAISE,   /* this mount's own change, which the kernel may not have completed */
    SIZE_REFRESH, /* the last page may be outdated too */
};
enum size_step size_step_for_stat(struct kernel_size *size, uint64_t bytes, uint32_t thread);

/* Around a raise and the request that verifies its size. The file may shrink meanwhile, so readers
 * must expect the kernel to get this size at any time. */
void size_plan_begin(struct kernel_size *size, uint64_t bytes);
void size_plan_end(struct kernel_size *size);
/* Around a message that raises the kernel's size, which must not undo a truncation. The count is
 * the record's from before the size was read. false: that size may be too large now. */
bool size_raise_begin(struct kernel_size *size, uint64_t bytes, unsigned truncations_ended);
void size_raise_end(struct kernel_size *size, uint64_t bytes);

/* The kernel has at least this size, or will have after this mount's own changes. */
uint64_t size_known(const struct kernel_size *size);
bool size_may_be(const struct kernel_size *size, uint64_t bytes);
/* Whether a READ that met the file's end must be repeated, because the kernel has been given a
 * larger size meanwhile and would show zeros up to there. */
bool size_outdates_read(const struct kernel_size *size, uint64_t end, uint64_t given_before);
