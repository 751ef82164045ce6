/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Compares and copies one object between two volumes. Its attributes are the owner, group, mode,
 * mtime, ACLs, and the xattrs that programs have set. */
#pragma once

#include "restore/snapshot/place.h"

/* Whether the times and the size show two states of one object to be the same. */
bool state_is_same(const struct stat *one, const struct stat *other, bool with_ctime);
/* 1: they are equal. 0: they differ. A directory's mtime is not compared. */
must_check int contents_compare(const struct place *one, const struct place *other);
must_check int attributes_compare(const struct place *one, const struct place *other);

must_check int attributes_copy(const struct place *from, const struct place *to);
must_check int times_copy(const struct place *from, const struct place *to);
/* Creates the name `to` as a synced copy. A directory is empty. After a failure, `to` has an
 * object only if this has made one, and a file's data is freed. snapshot: the ID of `from`'s. */
must_check int object_copy(const struct place *from, const gfid_t *snapshot, struct place *to);

/* Locks a regular file in both ways, until *ret_fd is closed. -EAGAIN: somebody holds a lock. */
must_check int file_lock(const struct place *place, glfs_fd_t **ret_fd);
void file_close(glfs_fd_t **fd);
#define OPEN_FILE __attribute__((cleanup(file_close))) glfs_fd_t *
