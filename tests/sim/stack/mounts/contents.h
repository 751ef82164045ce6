/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One shared file, the versions that it has had, and what programs may see of them.
 *
 * One program changes it at a time. A change is due on its own mount once it has returned, and on
 * the others after contents_publish. A read may mix the versions from the one that was due at its
 * start to the latest that has begun at its end. */
#pragma once

#include "machine.h"

#define SHARED_NAME "f"

struct user { /* a thread, with the file open */
    struct machine *machine;
    struct linux_thread *thread;
    struct linux_file *file;
    int flags;
};

/* Whether a read may end in zeros if another mount shortens the file meanwhile. */
extern bool contents_tolerate_zeros;

/* With O_TRUNC, that is a change. `file` is NULL if the machine may fail, and has. */
struct user user_open(struct machine *machine, int flags);
void user_close(struct user *user);

uint64_t contents_size(void);
/* With O_APPEND the offset does not count. */
void contents_write(struct user *user, uint64_t offset, uint32_t bytes);
void contents_truncate(struct user *user, uint64_t size);
void contents_chmod(struct user *user, uint32_t mode);
/* Overwrites, restores the mtime, and waits until open files must have followed. */
void contents_rewrite_quietly(struct user *user, uint64_t offset, uint32_t bytes);
void contents_publish(struct user *user);

void contents_check_read(struct user *user, uint64_t offset, uint32_t bytes);
/* Also that a mapping reaches the size that it shows. */
void contents_check_stat(struct user *user, bool is_by_name);
/* Only after contents_settle, which waits until mappings must have followed. */
void contents_check_splice(struct user *user);
void contents_settle(void);
