/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Snapshots in the configuration. Each is one JSON object, its record, in a line of its volume's
 * `info` file. docs/spec/mortar-snapshots.md lists the fields.
 *
 *     json_auto_t *record = snapshot_named(config, "monday");
 *     json_object_set_new(record, "active", json_true());
 *     ret = snapshot_put(next, record);
 *
 * Records and lists that these functions return are the caller's own. */
#pragma once

#include "mgmt/config.h"
#include "rpc/json_fields.h"

#define SNAPSHOT_STORE ".mortar-snapshots"
#define SNAPSHOT_CREATING "creating"
#define SNAPSHOT_READY "ready"
#define SNAPSHOT_DELETING "deleting" /* also after a restore: the bricks are a list of work */

enum {
    SNAPSHOT_ID_SIZE = 33, /* 32 hex digits, which also name the snapshot's own volume */
    SNAPSHOT_NAME_MAX = 255,
    SNAPSHOTS_MAX = 256, /* of a volume */
};

/* NULL: the text is no valid record. */
json_t *snapshot_parse(const char *text) nowait;
/* A new record in the state "creating", with the layout and the bricks of `source`. */
json_t *snapshot_new(const struct volume *source, const char *volume, const char *name,
                     const gfid_t *id) nowait;
/* An entry of "bricks" that has no copy. `number` makes its place unique. */
json_t *snapshot_entry_new(const struct brick *brick, const char *id, size_t number) nowait;
char *snapshot_id_format(const gfid_t *id, char text[SNAPSHOT_ID_SIZE]) nowait;
gfid_t snapshot_volume_id(const json_t *record) nowait;
bool snapshot_name_is_valid(const char *name) nowait;
/* "a, b and 3 more", as a JSON string. */
json_t *snapshot_names_join(const json_t *names, size_t most) nowait;
/* Whether these bricks keep their copies in one directory. */
bool snapshot_share_store(const char *brick, const char *other) nowait;
/* Lowers the replica count, which drops an arbiter. The entries are left alone. */
must_check int snapshot_set_replicas(json_t *record, size_t count) nowait;

/* Oldest first. state NULL: all. */
json_t *snapshots_of(const struct volume *volume, const char *state) nowait;
json_t *snapshots_all(const struct config *config, const char *state) nowait;
size_t snapshot_count(const struct volume *volume) nowait; /* of those that are ready */
bool snapshots_exist(const struct volume *volume) nowait;  /* in any state */
/* NULL: there is none. By name, only one that is ready is found. */
json_t *snapshot_named(const struct config *config, const char *name) nowait;
json_t *snapshot_get(const struct config *config, const char *id) nowait;

/* These replace the record's volume in `next` by a changed copy. -E2BIG: too many bricks. */
must_check int snapshot_put(struct config *next, const json_t *record) nowait;
must_check int snapshot_drop(struct config *next, const json_t *record) nowait;
/* Edits each entry of each record, also those that a repair is replacing. */
typedef void entry_edit_fn(json_t *entry, const void *arg);
must_check int snapshots_edit_entries(struct config *next, entry_edit_fn *edit, const void *arg)
    nowait;
/* Returns the volume in `next`, as a copy that may be changed. NULL: none, or no memory. */
struct volume *config_edit_volume(struct config *next, const char *name) nowait;

static inline const char *field(const json_t *object, const char *key)
{
    return command_text(object, key, "");
}

static inline bool snapshot_is_arbiter(const json_t *record, size_t index)
{
    return field_number(record, "arbiter") &&
           (index + 1) % (size_t)command_number(record, "set", 1) == 0;
}

static inline bool snapshot_is_in_repair(const json_t *record)
{
    return command_truth(json_object_get(record, "repair"), "running");
}

static inline size_t snapshot_width(const json_t *record)
{
    return json_array_size(json_object_get(record, "bricks"));
}

static inline json_t *snapshot_entry(const json_t *record, size_t index)
{
    return json_array_get(json_object_get(record, "bricks"), index);
}
