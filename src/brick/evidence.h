/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Evidence that a brick was copied, emptied, restored or served by GlusterFS. These functions only
 * read. Each feature keeps its own file and draws its own conclusion, as listed in
 * docs/spec/mortar.md. They block, so call them inside hop. root: the brick's directory. */
#pragma once

#include <stdint.h>
#include <sys/stat.h>

#include "core/auto.h"

/* What has happened since the previous start. A start renews the seals from which this is read, so
 * it is gathered before that. */
struct brick_evidence {
    bool has_seal;             /* FOREIGN_STAY_SEAL */
    bool had_older_server;     /* GlusterFS, or a release without that seal, may have served it */
    bool had_glusterfs;        /* the append journal's seal is gone too */
    bool geo_mark_is_doubtful; /* the root has one, but the files may not be those it stands for */
};

struct brick_evidence brick_evidence_gather(int root);

/* Its names were deleted or its files replaced, but not its handles. 1, 0 or -errno. */
must_check int brick_has_lost_files(int root);
/* For a file that the brick only ever writes, which sets both times alike. A copy sets the mtime
 * back, also if it keeps the inode. */
bool brick_file_was_restored(const struct stat *st) nowait;

/* A file that stores this about itself can be told from a copy. */
struct file_identity {
    uint64_t inode, birth_ns; /* birth_ns is 0 where the file system does not record it */
};

must_check int file_identity_of(int fd, struct file_identity *ret_identity);
