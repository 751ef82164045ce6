/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Snapshots in the configuration. Each has a record, which is stored as JSON in a line of its
 * volume's `info` file. docs/spec/mortar-snapshots.md describes the fields.
 *
 *     AUTO(snapshot) record = snapshot_named(config, "monday");
 *     record->active = ANSWER_YES;
 *     ret = snapshot_put(next, record);
 *
 * Returned records are the caller's. A list is its first record, and NULL if it is empty. A text
 * that is absent is "", unless it is optional. One that is assigned must outlive the record. */
#pragma once

#include "brick/layout.h"
#include "mgmt/config/config.h"
#include "rpc/json_fields.h"

#define SNAPSHOT_STORE BRICK_SNAPSHOT_STORE
#define METHOD_FULL "copy"
#define SNAPSHOT_GEO_PREFIX "geo." /* of a `schedule`; no real one has a dot */
#define SNAPSHOT_GEO_POINT SNAPSHOT_GEO_PREFIX "point"
#define SNAPSHOT_GEO_SOURCE SNAPSHOT_GEO_PREFIX "source"

enum {
    SNAPSHOT_ID_SIZE = 33, /* 32 hex digits, which also name the snapshot's own volume */
    SNAPSHOT_NAME_MAX = 255,
    SNAPSHOTS_MAX = 256, /* of a volume */
    NUMBER_ABSENT = -1,
};

enum answer {
    ANSWER_NONE,
    ANSWER_NO,
    ANSWER_YES,
};

enum snapshot_state {
    SNAPSHOT_ANY, /* in a search; in a record, a state that this release does not know */
    SNAPSHOT_CREATING,
    SNAPSHOT_READY,
    SNAPSHOT_DELETING, /* also after a restore: the entries are a list of work */
};

enum copy_stage {
    STAGE_COMPLETE,
    STAGE_FILLING,  /* a repair is rebuilding it; it is lost until its directory is made */
    STAGE_UNSHARED, /* rebuilt, but its blocks are yet to be shared */
};

enum copy_work { /* while the record is SNAPSHOT_DELETING */
    WORK_REMOVE,
    WORK_RESTORE, /* the copy must first replace the brick */
    WORK_DONE,
};

/* A brick and its copy. */
struct snapshot_entry {
    const char *host, *path, *id, *mount_dir;
    gfid_t node;
    int64_t fsid;
    const char *copy, *method, *device, *subdir; /* no method: there is no copy */
    const char *absence;                         /* optional: why there is none */
    enum answer whole, dropped;
    enum copy_stage stage;
    enum copy_work work;
    bool is_lost;
    int64_t bytes;                 /* expected by a repair, or NUMBER_ABSENT */
    int64_t shared_bytes;          /* the part of them that the volume has too, or NUMBER_ABSENT */
    struct snapshot_entry *former; /* the one that it replaces; the record frees it */
    const json_t *stored;
    /* Not stored: what its server has found in the copy. See entry_note_findings. */
    bool is_examined;
    int64_t stale, root_version;
};

struct snapshot {
    const char *id, *uuid, *name, *volume, *shard, *source, *owner;
    const char *basis; /* once the instant is fixed: what must stay the same until it is ready */
    const char *description, *schedule, *bitrot, *part_of, *repair_error; /* optional */
    const char *gave_way; /* optional: it is being deleted to make room on that disk */
    bool lacked_space;    /* that is why the repair failed */
    enum snapshot_state state;
    enum answer active; /* none before the first activation */
    enum answer forced;
    bool is_aborted;
    bool is_held; /* it stays ready until it is released */
    int64_t time, type, set, arbiter, redundancy;
    int64_t pause_us, since, stamp, slots; /* or NUMBER_ABSENT */
    int64_t reading; /* above 0: it is active only for commands; each that begins changes it */
    struct snapshot_repair {
        bool is_queued, is_running, is_forced; /* the others only with the first */
    } repair;
    struct snapshot_entry *entries;
    size_t width;
    struct snapshot *next;
    const json_t *stored; /* what it was read from, so that unknown keys are written back */
    json_t *kept;         /* owns that, and the texts */
};

static inline bool snapshot_is_only_read(const struct snapshot *record)
{
    return record && record->state == SNAPSHOT_READY && record->active == ANSWER_YES &&
           record->reading > 0;
}

#define for_each_snapshot(record, list)                                                            \
    for (struct snapshot *record = (list); record; record = record->next)
/* Declares `entry` and `entry_index`. */
#define for_each_entry(entry, record)                                                              \
    for (size_t entry##_index = 0, entry##_once = 1; entry##_once; entry##_once = 0)               \
        for (struct snapshot_entry * entry; (entry = snapshot_entry(record, entry##_index));       \
             entry##_index++)

/* --- record_format.c; NULL also means no memory --- */

/* NULL: the text is no valid record. */
struct snapshot *snapshot_parse(const char *text) nowait;
char *snapshot_format(const struct snapshot *record) nowait;
/* These check nothing. json NULL: a new record, without any field. */
struct snapshot *snapshot_of_json(json_t *json) nowait;
json_t *snapshot_to_json(const struct snapshot *record) nowait;
struct snapshot *snapshot_copy(const struct snapshot *record) nowait;
bool snapshot_equal(const struct snapshot *record, const struct snapshot *other) nowait;
/* With those that follow it. */
void snapshot_free(struct snapshot *record) nowait;
AUTO_DEFINE(snapshot, snapshot_free)
/* Takes a JSON string, and returns its text, which lasts as long as the record. */
const char *snapshot_keep(struct snapshot *record, json_t *text) nowait;
/* An entry without a copy, to be put into the record. `number` makes its place unique. */
struct snapshot_entry snapshot_entry_new(struct snapshot *record, const struct brick *brick,
                                         size_t number) nowait;
/* Stores a copy of `entry` and its texts, updated by a server's `fields` unless that is NULL. The
 * index `width` appends it, and moves the others. */
must_check int snapshot_entry_put(struct snapshot *record, size_t index,
                                  const struct snapshot_entry *entry, json_t *fields) nowait;
void snapshot_entry_remove(struct snapshot *record, size_t index) nowait;
bool snapshot_id_is_valid(const char *text) nowait;

/* --- record.c --- */

/* A new record in the state SNAPSHOT_CREATING, with the layout and the bricks of `source`. */
struct snapshot *snapshot_new(const struct volume *source, const char *volume, const char *name,
                              const gfid_t *id) nowait;
char *snapshot_id_format(const gfid_t *id, char text[SNAPSHOT_ID_SIZE]) nowait;
gfid_t snapshot_volume_id(const struct snapshot *record) nowait;
bool snapshot_name_is_valid(const char *name) nowait;
/* "a, b and 3 more", as a JSON string. */
json_t *snapshot_names_join(const json_t *names, size_t most) nowait;
/* The length of the directory in which that brick's SNAPSHOT_STORE is. */
size_t snapshot_store_offset(const char *brick) nowait;
/* Lowers the replica count, which drops an arbiter. The entries are left alone. */
void snapshot_set_replicas(struct snapshot *record, size_t count) nowait;

/* Oldest first. */
struct snapshot *snapshots_of(const struct volume *volume, enum snapshot_state state) nowait;
struct snapshot *snapshots_all(const struct config *config, enum snapshot_state state) nowait;
/* Both take the record or list. The first inserts by time, and returns the rest of the list. */
struct snapshot **snapshots_insert(struct snapshot **list, struct snapshot *record) nowait;
struct snapshot *snapshots_reverse(struct snapshot *list) nowait;
size_t snapshots_length(const struct snapshot *list) nowait;
/* Those of any state whose stored text has the word. The others cost almost nothing. */
struct snapshot *snapshots_mentioning(const struct volume *volume, const char *word) nowait;
/* The ready ones that another version of the volume lacks, or has in another form. */
struct snapshot *snapshots_differing(const struct volume *volume, const struct volume *other)
    nowait;
const char *snapshot_state_name(enum snapshot_state state) nowait; /* as stored; "" for any */
size_t snapshot_count(const struct volume *volume) nowait;         /* of those that are ready */
bool snapshots_exist(const struct volume *volume) nowait;          /* in any state */
/* NULL: there is none. By name, only one that is ready is found. */
struct snapshot *snapshot_named(const struct config *config, const char *name) nowait;
struct snapshot *snapshot_get(const struct config *config, const char *id) nowait;

/* These replace the record's volume in `next` by a changed copy. -E2BIG: too many bricks. */
must_check int snapshot_put(struct config *next, const struct snapshot *record) nowait;
must_check int snapshot_drop(struct config *next, const struct snapshot *record) nowait;
/* Keeps only the records of snapshots that are ready. */
void snapshots_drop_unfinished(struct volume *volume) nowait;
/* Edits each entry of each record, also those that a repair is replacing. */
typedef void entry_edit_fn(struct snapshot_entry *entry, const void *arg);
must_check int snapshots_edit_entries(struct config *next, entry_edit_fn *edit, const void *arg)
    nowait;

static inline const char *field(const json_t *object, const char *key)
{
    return command_text(object, key, "");
}

static inline enum answer answer_of(bool is_true)
{
    return is_true ? ANSWER_YES : ANSWER_NO;
}

/* Geo-replication takes and deletes it. */
static inline bool snapshot_is_geo(const struct snapshot *record)
{
    return strncmp(record->schedule ?: "", SNAPSHOT_GEO_PREFIX, strlen(SNAPSHOT_GEO_PREFIX)) == 0;
}

/* It is not a recovery point yet. */
static inline bool snapshot_is_geo_draft(const struct snapshot *record)
{
    return strcmp(record->schedule ?: "", SNAPSHOT_GEO_POINT) == 0 &&
           !json_object_get(record->stored, "point");
}

static inline bool snapshot_is_arbiter(const struct snapshot *record, size_t index)
{
    return record->arbiter && (index + 1) % (size_t)record->set == 0;
}

/* The record or entry of the following functions may be NULL. */
static inline bool snapshot_is(const struct snapshot *record, enum snapshot_state state)
{
    return record && (state == SNAPSHOT_ANY || record->state == state);
}

static inline struct snapshot_entry *snapshot_entry(const struct snapshot *record, size_t index)
{
    return record && index < record->width ? &record->entries[index] : NULL;
}

static inline bool entry_has_copy(const struct snapshot_entry *entry)
{
    return entry && *entry->method;
}
