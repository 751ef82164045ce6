/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a worker on the primary and an agent on the secondary say to each other
 * (docs/spec/mortar-geo-replication.md). One struct serves all requests and replies. */
#pragma once

#include <jansson.h>

#include "fop/iatt.h"
#include "fop/journal.h"

enum {
    GEO_VERSION = 1,
    GEO_BLOCK_BYTES = 128 << 10,
    GEO_CHUNK_BYTES = 1 << 20,
    GEO_BODY_BYTES_MAX = GEO_CHUNK_BYTES + (16 << 10),
    GEO_REQUESTS_MAX = 320, /* in flight */
};

/* In the secondary's root while inodes are between two names. */
#define GEO_STAGING_NAME ".gsyncd-staging"
extern const gfid_t geo_staging;

enum geo_op {
    GEO_HELLO = 1,
    GEO_PING,
    GEO_COMMIT,
    GEO_STAT,
    GEO_LIST,
    GEO_PLACE,
    GEO_REMOVE,
    GEO_SUMS,
    GEO_WRITE,
    GEO_BEGIN,
    GEO_FINISH,
    GEO_POINT,
    GEO_CHANGES,
    GEO_JOIN,
    GEO_OPS_END,
};

enum geo_flags {
    GEO_MAY_ADOPT = 1,          /* HELLO: it may overwrite a volume that has other files */
    GEO_MAY_REPLACE = 4,        /* PLACE: also if another inode has the name */
    GEO_MAY_DESTROY = 8,        /* REMOVE: also the inode's last name */
    GEO_HAS_WRITTEN = 16,       /* FINISH: sync the data first */
    GEO_KEEPS_ACLS = 32,        /* FINISH: leave them. COMMIT, reply of HELLO: some were left */
    GEO_KEEPS_XATTRS = 64,      /* likewise */
    GEO_IS_PARTIAL = 128,       /* reply: the file may have gaps. FINISH: no longer */
    GEO_HAS_CHANGED = 256,      /* reply of PLACE and REMOVE */
    GEO_HAS_PARKED = 512,       /* reply of PLACE: another inode went to the staging directory */
    GEO_HOLDS_DELETES = 1024,   /* COMMIT, reply of HELLO */
    GEO_DOUBTS_DATA = 2048,     /* likewise: sizes and times do not show what the secondary lacks */
    GEO_MAY_BE_RESTORED = 4096, /* reply of HELLO: since the last COMMIT */
    GEO_MAY_FAIL_BACK = 8192,   /* HELLO: the secondary may be the former primary */
    GEO_IS_SENT = 16384, /* reply of STAT by gfid: the file has no change that was never sent */
    GEO_KNOWS_UNSENT = 32768,  /* in the mark: all files with such changes have an xattr */
    GEO_HAS_NO_UNSENT = 65536, /* likewise: there are none, or they have been given up */
    GEO_FINDS_DATA =
        131072, /* SUMS and its reply: only the offset of the first 128 KiB with data */
    GEO_ONLY_STAGES = 262144,  /* PLACE: add no name, but create a missing inode in staging */
    GEO_WAS_PROMOTED = 524288, /* reply of HELLO: applications may have written there */
    GEO_SUMS_XATTRS = 1048576, /* STAT by name and its reply: count is a sum of the xattrs */
    GEO_IS_OPEN = 2097152, /* reply of HELLO, PING and COMMIT: any host can mount the secondary */
};

struct geo_message {
    uint32_t flags;
    gfid_t parent;
    const char *name; /* NULL: none */
    struct iatt stat;
    uint64_t offset, count;
    const uint8_t *data;
    uint32_t bytes;
    void *body; /* owned; what a received one points into */
};

void geo_message_fini(struct geo_message *message) nowait;
#define GEO_MESSAGE __attribute__((cleanup(geo_message_fini))) struct geo_message
void geo_message_encode(struct writer *w, const struct geo_message *message) nowait;
/* Takes the body, also on failure. -EBADMSG. */
must_check int geo_message_decode(void *body, size_t bytes, struct geo_message *ret_message) nowait;

/* Whether an xattr is a user's, and wanted under those GEO_KEEPS_ flags. */
bool geo_xattr_is_copied(const char *name, uint32_t flags) nowait;
void geo_xattrs_encode(struct writer *w, const struct dict *xattrs, uint32_t flags) nowait;
/* -EBADMSG, also for one that is not copied. */
must_check int geo_xattrs_decode(const struct geo_message *message, struct dict *xattrs) nowait;

/* The data of HELLO and COMMIT: a position (journal/feed.h), without one field of each brick.
 * The text is the caller's; NULL: no memory. */
char *geo_position_encode(const json_t *position, const char *omitted) nowait;
/* NULL: it is none. */
json_t *geo_position_decode(const void *text, size_t bytes) nowait;

/* The sum of a block, whose trailing zeros do not count. */
uint64_t geo_block_sum(const void *data, size_t bytes, uint64_t seed) nowait;
