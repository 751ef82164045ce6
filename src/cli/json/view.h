/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A view is a table that turns a reply of glusterd (docs/management.md) into the published JSON of
 * docs/schema/gluster.schema.json. The table alone decides the keys and their types: a value that
 * is missing or of another type becomes null, false or an empty list.
 *
 *     const struct view_field uuid_json[] = { FIELD(TEXT, "uuid", "uuid"), { 0 } }; */
#pragma once

#include <jansson.h>

#include "core/auto.h"

enum view_type {
    VIEW_TEXT,         /* empty: null */
    VIEW_STRING,       /* may be empty */
    VIEW_INTEGER,      /* may be negative */
    VIEW_COUNT,        /* negative: null */
    VIEW_TALLY,        /* missing: 0; null if the same object has an "error" */
    VIEW_POSITIVE,     /* null unless positive */
    VIEW_REAL,         /* any number */
    VIEW_BOOL,         /* missing: false */
    VIEW_TIME,         /* seconds since 1970 to RFC 3339; 0: null */
    VIEW_TEXTS,        /* a list of strings */
    VIEW_OBJECT,       /* of `fields` */
    VIEW_LIST,         /* of objects of `fields` */
    VIEW_LIST_OR_NULL, /* for a list that may be unknown, which is not the same as empty */
    VIEW_COMPUTED,
};

struct view_field {
    const char *name;   /* NULL ends a table */
    const char *source; /* the key in the reply, or the index in an array as a digit */
    enum view_type type;
    const struct view_field *fields;
    const char *item; /* for view_xml: the element of each item of a list */
    /* Takes the enclosing object. The result is owned; NULL: out of memory. */
    json_t *(*compute)(const json_t *object);
};

#define FIELD(kind, key, from)                                                                     \
    {                                                                                              \
        .name = (key), .source = (from), .type = VIEW_##kind                                       \
    }
#define NESTED(kind, key, from, table)                                                             \
    {                                                                                              \
        .name = (key), .source = (from), .type = VIEW_##kind, .fields = (table)                    \
    }
#define ITEMS(key, element, from, table)                                                           \
    {                                                                                              \
        .name = (key), .item = (element), .source = (from), .type = VIEW_LIST, .fields = (table)   \
    }
#define COMPUTED(key, function)                                                                    \
    {                                                                                              \
        .name = (key), .type = VIEW_COMPUTED, .compute = (function)                                \
    }

/* The results are the caller's. NULL: out of memory. */
json_t *view_apply(const struct view_field *fields, const json_t *object) nowait;
json_t *view_list(const struct view_field *fields, const json_t *items) nowait;
/* The same as XML elements, for commands that GlusterFS lacks. A list repeats its element, null is
 * an empty one, a truth value is 0 or 1, and a time is in seconds since 1970. */
struct xml;
void view_xml(struct xml *xml, const struct view_field *fields, const json_t *object);

/* volume.c */
extern const struct view_field volume_changed_json[], volume_list_json[], volume_info_json[],
    volume_get_json[], volume_options_json[], migration_json[];
/* status.c */
extern const struct view_field volume_status_json[];
/* profile.c */
extern const struct view_field volume_profile_json[], volume_top_json[];
/* heal.c */
extern const struct view_field unfilled_json[], heal_info_json[], heal_summary_json[],
    heal_split_brain_json[], heal_count_json[], heal_statistics_json[], heal_progress_json[],
    quarantine_json[];
/* pool.c */
extern const struct view_field peer_status_json[], pool_list_json[], uuid_json[],
    snapshot_config_json[];
