/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Remembers for a day that a GlusterFS writer (fop/glusterfs_writers.h) has changed a sharded
 * file, and protects the words of a file's size that those clients do not know. */
#pragma once

#include "brick/evidence.h"
#include "core/sync.h"
#include "core/uuid.h"

struct call;
struct dict;
struct inode;
struct posix;

struct glusterfs_writers {
    struct fmutex mutex;             /* held to change the two below */
    _Atomic uint64_t known_until_ns; /* when the latest write is forgotten */
    _Atomic uint64_t held_until_ns;
};

/* At the start, inside hop, and before foreign_stay_note. */
void glusterfs_writers_load(struct posix *posix, const struct brick_evidence *evidence);
/* Before a change of a file's data. It may wait. */
void glusterfs_writers_note(struct posix *posix, const struct dict *xdata);
must_check int glusterfs_writers_hold(struct posix *posix);
/* Before an XATTROP replaces SHARD_FILE_SIZE_KEY. It may correct `wanted`. is_set: the request
 * gives the whole value. -EBUSY: it would extend the file over data that a truncate has left. */
must_check int glusterfs_writers_check_size(const struct posix *posix, const gfid_t *gfid,
                                            const uint8_t *stored, uint8_t *wanted, bool is_set);
/* Before a file is opened for writing, or synced. A GlusterFS writer acknowledges writes below the
 * size that it has cached, which may be the old or a refused one. So its requests wait for a
 * running truncate, and give -EBUSY if that does not end. */
must_check int glusterfs_writers_await_truncate(struct posix *posix, const struct call *call,
                                                struct inode *inode);
