/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What bricks and glusterd exchange for `volume du`. A brick reports its part of a tree as a stream
 * of events, depth first and with the names in byte order:
 *
 *     directory := { enter(name) directory } leave(usage)
 *
 * All streams have the same order, so glusterd adds them up without storing the tree. A listing,
 * for `snapshot diff`, has no usage. Instead each directory begins with its entries, in any order:
 *
 *     directory := { entry } { enter(name) directory } leave */
#pragma once

#include <limits.h>
#include <stdint.h>

#include "core/auto.h"
#include "core/uuid.h"

#define DU_REQUEST "du"
#define DU_ROOT_NAME "." /* of the entry for the volume's root, in the root itself */

struct json_t;

enum {
    DU_DEPTH_MAX = 4096, /* of open directories in a stream, the top included */
    DU_MEMORY_MIN = 1 << 10,
    DU_MEMORY_MAX = 64 << 20, /* for a walk's hard links; a quarter as much for its names */
    DU_PAGE_MAX = 256 << 10,  /* of events that wait on a brick */
    DU_ABANDONED_S = 30,      /* a walk ends if it is not polled for so long */
};

/* Of everything but directories. */
struct du_usage {
    uint64_t bytes, unchanged_bytes, files;
};

enum { /* the lowest bits of an entry's data */
    DU_DATA_KNOWN = 1,
    DU_DATA_EXACT = 2,   /* without it, different digests prove nothing */
    DU_DATA_SHARDED = 4, /* further blocks have entries of their own */
    DU_DATA_FLAGS = 7,
};

struct du_entry {
    gfid_t gfid;
    uint32_t mode, uid;
    uint64_t version; /* a digest that is the same on every brick, and differs after a change */
    uint64_t data;    /* if it was asked for, one of the contents and xattrs; else 0 */
};

struct du_event {
    char name[NAME_MAX + 1]; /* empty: leave */
    bool is_entry;
    struct du_usage usage;
    struct du_entry entry;
};

/* Owned. NULL: no memory. */
struct json_t *du_enter_to_json(const char *name) nowait;
struct json_t *du_entry_to_json(const char *name, const struct du_entry *entry) nowait;
struct json_t *du_leave_to_json(const struct du_usage *usage) nowait;
/* -EBADMSG */
must_check int du_event_parse(const struct json_t *json, struct du_event *ret_event) nowait;

/* From an escaped path (rpc/json_name.h) to "/a/b", or "" for the root. -EINVAL: it is relative, or
 * has ".." or a NUL. -ENAMETOOLONG. */
must_check int du_path_parse(const char *text, char path[PATH_MAX]) nowait;
