/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which ranges of a file hold data, and which are only reserved. For whatever copies files:
 *
 *     for (uint64_t at = 0; at < size;) {
 *         AUTO_FREE struct allocation *map = NULL;
 *         ret = allocation_fetch(send_seek, arg, fd, at, size, &map);
 *         for (uint64_t end; at < map->end; at = end)
 *             switch (allocation_at(map, at, &end)) ...     write, reserve or punch
 *     }
 *
 * Data may be zeros, and a reservation may count as data once it has been read. The rest always
 * reads as zeros. A map is no snapshot: lock the file, or track what changes meanwhile. */
#pragma once

#include "fop/extents.h"
#include "fop/fop_types.h"

enum {
    ALLOCATION_RANGES_MAX = 512,
};

enum allocation_kind {
    ALLOCATION_HOLE,
    ALLOCATION_RESERVED,
    ALLOCATION_DATA,
};

struct allocation_list { /* sorted, and no two ranges touch */
    uint32_t count;
    struct extent ranges[ALLOCATION_RANGES_MAX];
};

struct allocation {
    uint64_t start, end;     /* what it describes: at least one byte, perhaps less than was asked */
    bool knows_reservations; /* if not, as with ZFS or GlusterFS, a hole may be reserved */
    struct allocation_list data, allocated;
};

/* Sends one SEEK to a brick, or to any translator above one. */
typedef int allocation_seek_fn(void *arg, const struct seek_args *in, struct seek_reply *out);

/* The caller frees *ret_map. `end` may lie beyond the end of the file, where space can be reserved
 * too. If the peer cannot even seek, everything is data. */
must_check int allocation_fetch(allocation_seek_fn *seek, void *arg, struct fd *fd, uint64_t start,
                                uint64_t end, struct allocation **ret_map);
/* The same for a local file. It blocks. */
must_check int allocation_read(int fd, uint64_t start, uint64_t end, struct allocation **ret_map);
/* What is at an offset within the map, and up to where. */
enum allocation_kind allocation_at(const struct allocation *map, uint64_t offset, uint64_t *ret_end)
    nowait;

/* A brick's reply to a SEEK with ALLOCATED_KEY. */
must_check int allocation_reply(int fd, const struct seek_args *in, struct seek_reply *out);
