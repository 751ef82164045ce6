/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copies single inodes into a new brick, and fills its heal index from their marks. A directory is
 * copied without its entries, to STAGING/GFID. Everything here runs inside hop. */
#pragma once

#include "xlators/storage/posix/handle.h"

#define STAGING "staging"

enum {
    COPY_PATH_SIZE = sizeof(STAGING "/") + UUID_TEXT_SIZE
};

struct new_brick {
    int root, store;          /* its directory, and .glusterfs in it */
    bool is_full;             /* data is copied, not shared */
    const _Atomic int *error; /* ends a long copy */
    int source;               /* the directory of the brick that is copied */
};

#define CLONE_REGION_BYTES ((uint64_t)64 << 20)
#define PARTIAL_BYTES_MAX ((uint64_t)1 << 50)

/* As it was at the instant. */
struct partial_file {
    uint64_t size;
    struct timespec times[2];
};

static inline uint64_t partial_last_region(const struct partial_file *file)
{
    return (file->size - 1) / CLONE_REGION_BYTES;
}

must_check int new_brick_open(struct new_brick *brick, const char *path);
must_check int new_brick_reopen(struct new_brick *brick, const char *path);
void new_brick_close(struct new_brick *brick);

/* Both are relative to `store`. */
void new_handle_path(const gfid_t *gfid, char path[COPY_PATH_SIZE]) nowait;
void new_directory_path(const gfid_t *gfid, char path[COPY_PATH_SIZE]) nowait;
/* Makes the folders for all gfids that begin so. Otherwise each is made when it is needed. */
must_check int new_handle_folders_make(const struct new_brick *brick, uint8_t first_byte);
/* -EEXIST: the gfid has a handle already. */
must_check int new_handle_symlink(const struct new_brick *brick, const gfid_t *gfid,
                                  const char *text);
/* The original must be unchanged since the instant. A file's copy with a name is kept; any other
 * may be incomplete, and is made again. -ENOSPC: less than 1% of the disk is free.
 * 1: a large file has got only its first region, so that its writers wait for no more than one. */
must_check int new_inode_copy(const struct new_brick *brick, const gfid_t *gfid,
                              const struct object *from, struct partial_file *ret_partial);
/* Gives such a file a further region, which must be unchanged; the last one also in its length.
 * skips_holes: if the region is a hole, *region becomes the last of that run of holes instead. */
must_check int new_region_clone(const struct new_brick *brick, const gfid_t *gfid,
                                const struct object *from, const struct partial_file *file,
                                bool skips_holes, uint64_t *region);
/* capture_sums.c, for the entry `name` of the quarantine. root: the brick's. */
must_check int kept_sums_copy(int root, const struct stat *st, int dir, const char *name);
/* st: of the original. to: the copy, with its xattrs. */
must_check int new_sums_copy(const struct new_brick *brick, const gfid_t *gfid,
                             const struct stat *st, int to);
/* Removes the copy of a file that has no name. */
must_check int new_inode_prune(const struct new_brick *brick, const gfid_t *gfid);
