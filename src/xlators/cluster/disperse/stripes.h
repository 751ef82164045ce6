/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Between a file's bytes and its fragments. Offsets are the file's, and multiples of the stripe. */
#pragma once

#include "cluster/settle.h"
#include "fop/open_flags.h"
#include "xlators/cluster/disperse/burst.h"

enum {
    READ_FRAGMENT_BYTES = 128 * 1024, /* a size of the arena's buffers; larger READs share one */
};

/* The fragments of some stripes, in few buffers. Zero-initialized is empty. */
struct fragments {
    struct buf *buf[CLUSTER_BRICKS_MAX];
    uint8_t *of[CLUSTER_BRICKS_MAX];
    uint32_t bytes; /* of each */
};

void fragments_alloc(struct fragments *fragments, brick_set bricks, uint32_t bytes);
void fragments_fini(struct fragments *fragments) nowait;
#define FRAGMENTS __attribute__((cleanup(fragments_fini))) struct fragments
/* Encodes whole stripes into the fragments, from their stripe `first` on. May wait. */
void fragments_encode(const struct disperse *disperse, struct fragments *fragments,
                      brick_set bricks, size_t first, const uint8_t *data, size_t stripes);
/* Makes a brick's fragment the payload of a request. */
void fragments_lend(const struct fragments *fragments, unsigned brick, struct payload *ret_payload)
    nowait;

/* Where the byte at that position is, and how many follow it in the same segment. */
uint8_t *payload_at(const struct payload *payload, size_t position, size_t *ret_bytes) nowait;
void payload_read(const struct payload *payload, size_t position, uint8_t *to, size_t bytes) nowait;

struct stripe_read {
    struct call *call; /* NULL: the burst's own identity */
    struct fd *fd;     /* NULL: an anonymous one */
    uint64_t offset;   /* need not be aligned */
    const struct payload *to;
    bool shuns_stale; /* -EIO if only a stale fragment can replace a bad block */
    struct iatt stat; /* result: of a fragment */
};

/* The current bricks that a read asks only if others fail. */
brick_set stripes_spares(const struct disperse_burst *burst) nowait;
/* Fills the payload from any k current bricks. The range lies within the file's stripes, and the
 * caller has claimed it. */
must_check int stripes_read(struct disperse_burst *burst, struct stripe_read *read);
/* The same into memory, for this translator's own use. caller is tried if bricks refuse root. */
must_check int stripes_fetch(struct disperse_burst *burst, struct call *caller, uint64_t offset,
                             uint8_t *to, uint32_t bytes);
/* Likewise, and it succeeds only if the stale fragments are not needed. */
must_check int stripes_fetch_current(struct disperse_burst *burst, uint64_t offset, uint8_t *to,
                                     uint32_t bytes);
/* Fills in all that the settling of fragments needs but `read`. The view gets the stale bricks. */
void stripes_rank(const struct disperse_burst *burst, struct cluster_view *view,
                  struct settlement *span) nowait;
/* The xdata of a READ of fragments. NULL: no memory. */
struct dict *stripes_request(const struct disperse *disperse) nowait;
/* The first stripe at or after `offset` in which some fragment has data, or all have a hole. It
 * may lie beyond the end of the file. */
must_check int stripes_seek(struct disperse_burst *burst, bool wants_hole, uint64_t offset,
                            uint64_t *ret_offset);
