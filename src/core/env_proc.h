/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What /proc shows of other processes. Nothing here sends a request to a file system that they use,
 * but a call may wait for a process that is in execve. So all but env_status_* run inside hop. */
#pragma once

#include <stdint.h>
#include <sys/types.h>

#include "core/auto.h"

/* /proc/PID/status, for the caller to free. -ENOENT or -ESRCH: the thread is gone. */
must_check int env_status_read(pid_t thread, char **ret_status);
/* The value of a field and all that follows it, or NULL. */
const char *env_status_field(const char *status, const char *key) nowait;
/* 0: there is no such field. */
uint64_t env_status_number(const char *status, const char *key, int base) nowait;
/* Whether a set of signals, such as SigPnd, contains SIGKILL. */
bool env_status_has_kill(const char *status, const char *key) nowait;

struct env_lineage {
    pid_t process, parent; /* parent 0: there is none, or it is in an outer PID namespace */
};
must_check int env_thread_lineage(pid_t thread, struct env_lineage *ret_lineage);

/* Returns whether to stop. */
typedef bool env_open_file_fn(int fd, uint64_t inode_number, void *arg);
/* Returns the descriptor at which fn has stopped, or -ENOENT. It needs Linux 5.14. */
must_check int env_open_files_each(pid_t process, env_open_file_fn *fn, void *arg);
/* The path of that descriptor, or "". */
void env_open_file_path(pid_t process, int fd, char *ret_path, size_t size);

enum {
    ENV_KEEPS_FILE_ATIME = 1,
    ENV_KEEPS_DIR_ATIME = 2
};
/* Which access times all mounts of that device keep, by their flags, in the thread's namespace; 0
 * stands for this process. -ENOENT: it has no such mount. */
must_check int env_mounts_keep_atime(pid_t thread, dev_t device);
