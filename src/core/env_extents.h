/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The blocks of a range of a file. These functions block, so call them inside hop. */
#pragma once

#include "core/auto.h"

/* The bytes between two offsets that are written or reserved, also past the end of the file.
 * -EOPNOTSUPP: the file system does not tell. */
must_check int64_t env_allocated_bytes(int fd, uint64_t start, uint64_t end);

struct env_extent {
    uint64_t offset, bytes;
    uint64_t address; /* on the disk; 0: it has none yet */
    bool is_shared;
    bool is_written; /* if not, it may still have data in the page cache */
    bool is_delayed; /* the file system has yet to allocate it */
};

/* The first extents from that offset on, and their number. The errors are the same. */
must_check int env_extents(int fd, uint64_t offset, struct env_extent *extents, unsigned most);
/* Whether all blocks beyond the file's end are XFS's own guess, and none was reserved. */
bool env_only_speculates(int fd);
/* Frees those blocks of all files on an XFS. */
void env_drop_speculation(int fd);
/* Has btrfs free what was deleted now, instead of within 30 s. It may take several calls. */
void env_hasten_frees(int fd);
/* Reserved space counts as data for lseek once it is cached, so a copy that follows SEEK_DATA would
 * follow its own read-ahead to the end. This drops the clean pages of the next reservations. */
void env_drop_reserved_pages(int fd, uint64_t offset);
/* Starts to read exactly these bytes into the page cache, so that a read of them finds no reason to
 * read ahead. */
void env_prefetch(int fd, uint64_t offset, uint64_t bytes);
