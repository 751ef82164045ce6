/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The locks that this mount's programs hold, each with a record in the ledger, so that a successor
 * can inherit them. They follow the brick's rules: one owner's ranges do not overlap, and each ends
 * with the open file through which it was taken.
 *
 * Note a grant before its reply, and an unlock before it is sent. The ledger then never lacks a
 * lock that a program relies on. One that it has in excess makes the file fail. */
#pragma once

#include "graph/handover/codec.h"
#include "xlators/mount/fuse/state/state.h"

enum {
    RANGE_UNKNOWN = 3 /* beside F_RDLCK, F_WRLCK and F_UNLCK: from 0.7, through each hand-over */
};

struct range_lock {
    uint64_t owner, start, end; /* inclusive, at most INT64_MAX */
    uint32_t type;
    int32_t pid;
    bool is_flock;
};

bool range_lock_is_valid(const struct range_lock *lock) nowait;
/* A grant through the handle, or an unlock through any handle of its file. */
void lock_ranges_note(const struct fuse *fuse, struct handle *handle, const struct range_lock *lock)
    nowait;
void lock_ranges_note_flush(const struct fuse *fuse, struct handle *handle, uint64_t owner) nowait;
/* Of those that were taken through the handle. */
void lock_ranges_drop(const struct fuse *fuse, struct handle *handle) nowait;
/* Likewise. Owned, and ended by one of type F_UNLCK. NULL: no memory. */
struct range_lock *lock_ranges_copy(const struct fuse *fuse, const struct handle *handle) nowait;

void lock_ranges_transfer(struct handover *state, const struct fuse *fuse, struct handle *handle)
    nowait;
