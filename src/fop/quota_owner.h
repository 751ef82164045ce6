/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Users and groups in quota. Each has a gfid that no inode can have, so its limit, counter and
 * reservations are those of a directory (docs/spec/mortar-quota.md). */
#pragma once

#include "fop/quota.h"

enum quota_owner_type {
    QUOTA_USER,
    QUOTA_GROUP,
    QUOTA_OWNER_TYPES,
};

/* In a limit: everybody but root. In a request for usage: the caller. No file has this owner. */
#define QUOTA_ANY_ID UINT32_MAX

enum {
    QUOTA_OWNERS_MAX = 30000, /* of each type that a brick counts, beside those with own limits */
    QUOTA_OWNER_ROW_SIZE = 80,
};

struct quota_owner {
    enum quota_owner_type type;
    uint32_t id;
};

/* The values of QUOTA_OWNERS_KEY. */
enum quota_query {
    QUOTA_OF_DIRECTORIES, /* as without the key */
    QUOTA_OF_FILE,        /* and of the inode's owners, unless it is a directory */
    QUOTA_OF_CHILD,       /* and of those that a new inode of the caller would have there */
    QUOTA_OF_NAMED,       /* only of the owners in the request's QUOTA_BOUNDS_XATTR */
    QUOTA_OF_TRASHED,     /* as QUOTA_OF_FILE, but of its owners only if it is in the trash */
};

/* "user" and "group" */
extern const char *const quota_owner_names[QUOTA_OWNER_TYPES];
/* Stands above the root: all inodes that count for their owners. */
extern const gfid_t quota_whole_gfid;

gfid_t quota_owner_gfid(enum quota_owner_type type, uint32_t id) nowait;
/* false: it is no owner's. ret_owner may be NULL. */
bool quota_owner_of(const gfid_t *gfid, struct quota_owner *ret_owner) nowait;
/* Takes each kind that `own` does not limit from the default. Root has no limits. */
struct quota_limit quota_owner_limit(const struct quota_limit *own,
                                     const struct quota_limit *fallback) nowait;

/* A brick's figures for glusterd, as "ID:BYTES:FILES:DIRECTORIES,". */
struct quota_owner_row {
    uint32_t id;
    uint64_t bytes, files, dirs;
};
char *quota_owner_row_format(const struct quota_owner_row *row, char text[QUOTA_OWNER_ROW_SIZE])
    nowait;
/* Advances *at past one row. false: there is none. */
must_check bool quota_owner_row_take(const char **at, struct quota_owner_row *ret_row) nowait;
