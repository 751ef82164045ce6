/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What is done to an open file's data, by the thread that asks or by a fiber for it.
 *
 *     struct deed deed = { .op = FOP_READV, .iov = iov, .iov_count = count, .offset = offset };
 *     ret = deed_do(file, &call, &deed);              // inside the gate
 */
#pragma once

#include "api/api.h"

struct deed {
    enum fop op;              /* READV, WRITEV, FSYNC, FTRUNCATE, FALLOCATE, DISCARD, ZEROFILL */
    const struct iovec *iov;
    int iov_count;
    uint64_t offset, size;    /* size: of what has no iov; of ftruncate: the new one */
    uint32_t flags;           /* fsync: datasync; fallocate: FALLOC_FL_*; WRITEV: O_SYNC, O_DSYNC */
                              /* ZEROFILL: FALLOC_FL_PUNCH_HOLE if a thin image may stay thin */
    struct iatt pre, post;    /* after a success; READV has no pre */
    bool is_at_end;           /* READV: nothing follows what was read */
};

/* Whether it can be asked for at all. */
must_check int deed_check(const struct file *file, const struct deed *deed) nowait;
/* A count of bytes, or 0; or -errno. */
must_check long deed_do(struct file *file, struct call *call, struct deed *deed);
/* Inside the gate: whether it is a write whose memory must be read only once. */
bool deed_needs_copy(const struct file *file, const struct deed *deed) nowait;
/* Whether a buffer is NULL that has a length. */
bool deed_lacks_memory(const struct deed *deed) nowait;
/* Whether its changes go to several bricks, as copies or fragments. Inside the gate. */
bool file_has_sets(const struct file *file) nowait;
