/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The system call that has caused a request, from /proc/PID/syscall. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

enum caller_syscall {
    CALLER_HIDDEN, /* the process cannot be examined */
    CALLER_OTHER,  /* another call, or work of io_uring */
    CALLER_RENAMES,
    CALLER_SEEKS,
    CALLER_STATS_DESCRIPTOR,
    CALLER_SYNCS_HOST,
    CALLER_TRUNCATES,
    CALLER_WRITES,
};

enum caller_syscall caller_syscall(const struct request *req);
/* Whether the call is mkdir, mknod, symlink or link, and its new path ends with this name. */
bool caller_creates_name(const struct request *req, const char *name);
/* Whether the call opens, creates, removes or renames, so that it needs only the permissions of
 * directories. false if that cannot be told at once. */
bool caller_only_walks(const struct request *req);
/* Whether the call opens a path or tests access to it. Linux repeats those once after ESTALE. */
bool caller_checks_path(const struct request *req);
/* Whether the call is read or pread, and then the file's bytes that it asks for. false if that
 * cannot be told at once. */
bool caller_reads_range(const struct request *req, uint64_t *ret_start, uint64_t *ret_end);
/* The file's group in the host's IDs, as the caller's mount maps it. That is known if the call's
 * first argument is a descriptor of the file; otherwise the result is stat->gid. */
uint32_t caller_mapped_group(const struct request *req, const struct iatt *stat);
/* Waits until a thread that a reply has woken sleeps again, or has had some CPU time. */
void caller_await_progress(uint32_t pid, uint64_t until_ns);
/* Whether it runs or waits for a CPU, as far as /proc shows. */
bool thread_is_runnable(uint32_t pid);
