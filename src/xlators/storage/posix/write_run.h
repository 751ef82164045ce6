/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Direct writes that extend a file take turns, on the brick and in XFS. The one whose turn it is
 * takes along those that wait directly behind its end, so that the run waits for the disk once.
 *
 *     waiting_write_list(&write);
 *     CHANGES_ALONE(io->node);
 *     waiting_write_end(&write);
 *     if (!write.result)
 *         write_run_gather(&write, &run); */
#pragma once

#include "xlators/storage/posix/fdstate.h"

enum {
    WRITE_RUN_MAX = 16
};

struct waiting_write {
    LIST_ENTRY(waiting_write) link;
    struct call *call;
    const struct io *io;
    const struct writev_args *in;
    struct writev_reply *out;
    bool is_listed; /* only its own fiber uses this */
    int result;     /* under its content lock; 0: no other write has done this one */
};

struct write_run {
    unsigned count;
    struct waiting_write *write[WRITE_RUN_MAX];
};

/* Whether the write may be part of a run. */
bool waiting_write_fits(const struct waiting_write *write) nowait;
void waiting_write_list(struct waiting_write *write) nowait;
/* Under the content lock, so that no run has the write. It need not be listed. */
void waiting_write_end(struct waiting_write *write) nowait;

/* The caller has the content lock alone, which keeps the others waiting. */
void write_run_gather(struct waiting_write *first, struct write_run *ret_run) nowait;
/* Whether all of it was written. If not, each write is still to be done by itself. */
must_check bool write_run_write(const struct write_run *run);
/* Replies as if they had run in turn. The first one accounts for all new blocks. */
void write_run_finish(const struct write_run *run, const struct iatt *before,
                      const struct iatt *after) nowait;
