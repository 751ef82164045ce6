/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Files that translators keep for themselves in a brick's .glusterfs/mortar. The functions block,
 * so call them inside hop. */
#pragma once

#include "core/env.h"

/* Opens that directory of .glusterfs/mortar, and creates it if necessary. root: the brick's. */
must_check int own_dir_open(int root, const char *name);
/* The same without creating it. */
must_check int own_dir_find(int root, const char *name);
/* Removes, as far as it can, the directories there whose names have the prefix, except one. */
void own_dirs_remove(int root, const char *prefix, const char *except);

/* Calls fn on each name but "." and "..", until it fails. */
must_check int dir_names_each(int dir, int (*fn)(const char *name, void *arg), void *arg);
/* Fewer bytes only at the end of the file. */
ssize_t file_read_at(int fd, void *data, size_t bytes, uint64_t offset);
must_check int file_write_at(int fd, const void *data, size_t bytes, uint64_t offset);
/* *ret_data is the caller's. */
must_check int file_read_all(int fd, uint8_t **ret_data, size_t *ret_bytes);

static inline uint64_t wallclock_ns(void)
{
    const struct timespec now = env_wallclock();

    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}
