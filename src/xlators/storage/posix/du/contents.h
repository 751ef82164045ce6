/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The digest of a file's data for a listing, made piece by piece. It runs inside hop.
 *
 *     int ret = du_contents_begin(contents, &object, &st, &gfid);
 *     while (ret > 0)
 *         ret = du_contents_advance(contents); */
#pragma once

#include "brick/sums_format.h"
#include "xlators/storage/posix/object.h"

struct du_contents {
    struct posix *posix;
    int64_t generation; /* of the volume's checksums; negative: it has none */
    bool must_be_exact;
    uint64_t read_bytes; /* in all */

    /* The result. An exact digest is that of the blocks' checksums, and 0 for zeros. Any other is
     * equal only for files that share all their blocks. */
    uint64_t digest;
    bool is_exact;

    bool has_looked_for_sums, has_synced;
    int home; /* the directory of the checksums, or negative */
    uint64_t salt, disk_id;
    enum {
        FROM_SUMS,
        FROM_EXTENTS,
        FROM_BYTES
    } source;
    int fd, table;
    uint64_t offset, size;
    struct sums_anchor anchor;
    union {
        uint8_t bytes[SPAN_BYTES];
        uint32_t sums[SPAN_BYTES / sizeof(uint32_t)];
    } piece;
};

/* NULL: no memory. */
struct du_contents *du_contents_new(struct posix *posix, int64_t generation, bool must_be_exact)
    nowait;
void du_contents_free(struct du_contents *contents);
/* 1: there is more to do. 0: the result is there. */
must_check int du_contents_begin(struct du_contents *contents, const struct object *object,
                                 const struct stat *st, const gfid_t *gfid);
must_check int du_contents_advance(struct du_contents *contents);
