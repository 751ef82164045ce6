/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Records as JSON. Only these tables name the stored keys. A record is written by changing a copy
 * of the JSON that it was read from, so whatever this release does not understand stays. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/config/records/snapshot.h"

enum key_type {
    TEXT,
    OPTIONAL_TEXT,
    NUMBER,
    OPTIONAL_NUMBER,
    UUID,
    FLAG,   /* stored only if true */
    CHOICE, /* a flag that stands for one value of an enum; the last one that is set counts */
    ANSWER,
    STATE,
};

struct key {
    const char *name;
    enum key_type type;
    size_t offset;
    unsigned choice;
};

#define KEY(name, type, member, ...)                                                               \
    {                                                                                              \
        name, type, offsetof(OBJECT, member), __VA_ARGS__ + 0                                      \
    }

#define OBJECT struct snapshot
static const struct key record_keys[] = {
    KEY("id", TEXT, id),
    KEY("uuid", TEXT, uuid),
    KEY("name", TEXT, name),
    KEY("volume", TEXT, volume),
    KEY("state", STATE, state),
    KEY("time", NUMBER, time),
    KEY("type", NUMBER, type),
    KEY("set", NUMBER, set),
    KEY("arbiter", NUMBER, arbiter),
    KEY("redundancy", NUMBER, redundancy),
    KEY("shard", TEXT, shard),
    KEY("bitrot", OPTIONAL_TEXT, bitrot),
    KEY("description", OPTIONAL_TEXT, description),
    KEY("schedule", OPTIONAL_TEXT, schedule),
    KEY("source", TEXT, source),
    KEY("force", ANSWER, forced),
    KEY("owner", TEXT, owner),
    KEY("basis", TEXT, basis),
    KEY("pause-us", OPTIONAL_NUMBER, pause_us),
    KEY("active", ANSWER, active),
    KEY("reading", OPTIONAL_NUMBER, reading),
    KEY("slots", OPTIONAL_NUMBER, slots),
    KEY("repair-error", OPTIONAL_TEXT, repair_error),
    KEY("lacked-space", FLAG, lacked_space),
    KEY("part-of", OPTIONAL_TEXT, part_of),
    KEY("aborted", FLAG, is_aborted),
    KEY("gave-way", OPTIONAL_TEXT, gave_way),
    KEY("held", FLAG, is_held),
    KEY("since", OPTIONAL_NUMBER, since),
    KEY("stamp", OPTIONAL_NUMBER, stamp),
    { 0 },
};

static const struct key repair_keys[] = {
    KEY("force", FLAG, repair.is_forced),
    KEY("running", FLAG, repair.is_running),
    { 0 },
};

#undef OBJECT
#define OBJECT struct snapshot_entry
static const struct key entry_keys[] = {
    KEY("host", TEXT, host),
    KEY("path", TEXT, path),
    KEY("node", UUID, node),
    KEY("id", TEXT, id),
    KEY("mount-dir", TEXT, mount_dir),
    KEY("fsid", NUMBER, fsid),
    KEY("copy", TEXT, copy),
    KEY("method", TEXT, method),
    KEY("device", TEXT, device),
    KEY("subdir", TEXT, subdir),
    KEY("absence", OPTIONAL_TEXT, absence),
    KEY("whole", ANSWER, whole),
    KEY("dropped", ANSWER, dropped),
    KEY("lost", FLAG, is_lost),
    KEY("bytes", OPTIONAL_NUMBER, bytes),
    KEY("shared-bytes", OPTIONAL_NUMBER, shared_bytes),
    KEY("unshared", CHOICE, stage, STAGE_UNSHARED),
    KEY("filling", CHOICE, stage, STAGE_FILLING),
    KEY("restore", CHOICE, work, WORK_RESTORE),
    KEY("done", CHOICE, work, WORK_DONE),
    { 0 },
};

static const char *const states[] = {
    [SNAPSHOT_CREATING] = "creating", [SNAPSHOT_READY] = "ready", [SNAPSHOT_DELETING] = "deleting"
};

const char *snapshot_state_name(enum snapshot_state state)
{
    return state == SNAPSHOT_ANY ? "" : states[state];
}

/* --- reading ---------------------------------------------------------------------------------- */

/* The member is zero beforehand. A value of another type counts as absent. */
static void value_read(const struct key *key, const json_t *json, void *member)
{
    const json_t *value = json_object_get(json, key->name);

    if (key->type == TEXT || key->type == OPTIONAL_TEXT)
        *(const char **)member = json_string_value(value) ?: key->type == TEXT ? "" : NULL;
    else if (key->type == NUMBER || key->type == OPTIONAL_NUMBER)
        *(int64_t *)member = command_number(json, key->name,
                                            key->type == NUMBER ? 0 : NUMBER_ABSENT);
    else if (key->type == UUID)
        *(gfid_t *)member = uuid_field(json, key->name);
    else if (key->type == FLAG)
        *(bool *)member = json_is_true(value);
    else if (key->type == CHOICE && json_is_true(value))
        *(unsigned *)member = key->choice;
    else if (key->type == ANSWER && json_is_boolean(value))
        *(enum answer *)member = answer_of(json_is_true(value));
    for (unsigned i = SNAPSHOT_CREATING; key->type == STATE && i < ARRAY_SIZE(states); i++)
        if (field_is(json, key->name, states[i]))
            *(enum snapshot_state *)member = i;
}

static void object_read(const struct key *keys, const json_t *json, void *object)
{
    for (const struct key *key = keys; key->name; key++)
        value_read(key, json, (char *)object + key->offset);
}

static struct snapshot_entry entry_of(const json_t *json)
{
    struct snapshot_entry entry = { .stored = json };

    object_read(entry_keys, json, &entry);
    return entry;
}

/* The record must own the JSON. */
static int entry_read(struct snapshot *record, size_t index, const json_t *json)
{
    assert(index <= record->width);
    if (index == record->width) {
        void *entries = reallocarray(record->entries, index + 1, sizeof(*record->entries));
        if (!entries)
            return -ENOMEM;
        record->entries = entries;
        record->entries[record->width++].former = NULL;
    }
    struct snapshot_entry *entry = &record->entries[index];
    free(entry->former);
    *entry = entry_of(json);
    if (!field_is_known(json, "former"))
        return 0;
    if (!(entry->former = malloc(sizeof(*entry))))
        return -ENOMEM;
    *entry->former = entry_of(json_object_get(json, "former"));
    return 0;
}

struct snapshot *snapshot_of_json(json_t *json)
{
    AUTO(snapshot) record = calloc(1, sizeof(*record));

    if (!record || !(record->kept = json_pack("[O*]", json)))
        return NULL;
    record->stored = json;
    record->repair.is_queued = field_is_known(json, "repair");
    object_read(record_keys, json, record);
    object_read(repair_keys, json_object_get(json, "repair"), record);
    for_each_in(entry, json, "bricks")
        if (entry_read(record, entry_index, entry) < 0)
            return NULL;
    return TAKE(record);
}

bool snapshot_id_is_valid(const char *text)
{
    return strspn(text, "0123456789abcdef") == SNAPSHOT_ID_SIZE - 1 && !text[SNAPSHOT_ID_SIZE - 1];
}

static bool entry_is_valid(const struct snapshot_entry *entry)
{
    gfid_t node;

    return entry && *entry->host && *entry->id && entry->path[0] == '/' && entry->copy[0] == '/' &&
           gfid_parse(field(entry->stored, "node"), &node) == 0;
}

static bool layout_is_valid(const struct snapshot *record)
{
    const int64_t type = command_number(record->stored, "type", -1);

    return (type == VOLUME_DISTRIBUTE || type == VOLUME_REPLICATE || type == VOLUME_DISPERSE) &&
           record->set >= 1 && record->set <= BRICKS_MAX && record->width > 0 &&
           (record->state == SNAPSHOT_DELETING || record->width % (size_t)record->set == 0);
}

struct snapshot *snapshot_parse(const char *text)
{
    json_auto_t *json = NULL;
    AUTO(snapshot)
    record = command_parse(text, strlen(text), &json) < 0 ? NULL : snapshot_of_json(json);

    if (!record || !snapshot_id_is_valid(record->id) || !snapshot_name_is_valid(record->name) ||
        !layout_is_valid(record))
        return NULL;
    for_each_entry(entry, record)
        if (!entry_is_valid(entry) ||
            (entry->stage == STAGE_FILLING && record->state == SNAPSHOT_READY &&
             !entry_is_valid(entry->former)))
            return NULL;
    return TAKE(record);
}

/* --- writing ---------------------------------------------------------------------------------- */

/* JSON's null: the key is left out. */
static json_t *value_write(const struct key *key, const void *object)
{
    const void *member = (const char *)object + key->offset;
    const char *const *text = member;
    const int64_t *number = member;
    const unsigned *choice = member;

    switch (key->type) {
    case TEXT:
        return *text && !**text ? json_null() : json_string(*text);
    case OPTIONAL_TEXT:
        return *text ? json_string(*text) : json_null();
    case NUMBER:
        return json_integer(*number);
    case OPTIONAL_NUMBER:
        return *number == NUMBER_ABSENT ? json_null() : json_integer(*number);
    case UUID:
        return uuid_to_json(member);
    case FLAG:
        return *(const bool *)member ? json_true() : json_null();
    case CHOICE:
        return *choice == key->choice ? json_true() : json_null();
    case ANSWER:
        return *choice == ANSWER_NONE ? json_null() : json_boolean(*choice == ANSWER_YES);
    case STATE:
        return *choice == SNAPSHOT_ANY ? json_null() : json_string(states[*choice]);
    }
    abort();
}

/* Takes the value. */
static bool value_put(json_t *json, const char *name, json_t *value)
{
    if (!json_is_null(value))
        return json_object_set_new(json, name, value) == 0;
    if (field_is_known(json, name))
        json_object_del(json, name);
    return true;
}

static json_t *object_write(const struct key *keys, const void *object, const json_t *stored)
{
    json_auto_t *json = stored ? json_copy((json_t *)stored) : json_object();
    union {
        struct snapshot record;
        struct snapshot_entry entry;
    } original;

    object_read(keys, stored, memset(&original, 0, sizeof(original)));
    for (const struct key *key = keys; key->name; key++) {
        json_auto_t *before = stored ? value_write(key, &original) : NULL;
        json_auto_t *now = value_write(key, object);
        if (!json_equal(before, now) && !value_put(json, key->name, json_incref(now)))
            return NULL;
    }
    return TAKE(json);
}

static json_t *entry_write(const struct snapshot_entry *entry)
{
    const struct snapshot_entry *former = entry->former;
    json_auto_t *json = object_write(entry_keys, entry, entry->stored);

    return value_put(json, "former",
                     former ? object_write(entry_keys, former, former->stored) : json_null())
               ? TAKE(json)
               : NULL;
}

json_t *snapshot_to_json(const struct snapshot *record)
{
    const json_t *repair = field_is_known(record->stored, "repair")
                               ? json_object_get(record->stored, "repair")
                               : NULL;
    json_auto_t *json = object_write(record_keys, record, record->stored);

    if (!value_put(json, "bricks", json_array()) ||
        !value_put(json, "repair",
                   record->repair.is_queued ? object_write(repair_keys, record, repair)
                                            : json_null()))
        return NULL;
    for_each_entry(entry, record)
        if (json_array_append_new(json_object_get(json, "bricks"), entry_write(entry)) < 0)
            return NULL;
    return TAKE(json);
}

char *snapshot_format(const struct snapshot *record)
{
    json_auto_t *json = snapshot_to_json(record);

    return json ? json_dumps(json, JSON_COMPACT | JSON_ENSURE_ASCII) : NULL;
}

/* --- ownership -------------------------------------------------------------------------------- */

struct snapshot *snapshot_copy(const struct snapshot *record)
{
    json_auto_t *json = record ? snapshot_to_json(record) : NULL;

    return json ? snapshot_of_json(json) : NULL;
}

bool snapshot_equal(const struct snapshot *record, const struct snapshot *other)
{
    json_auto_t *own = snapshot_to_json(record);
    json_auto_t *its = snapshot_to_json(other);

    return json_equal(own, its);
}

void snapshot_free(struct snapshot *record)
{
    while (record) {
        AUTO_FREE struct snapshot *first = record;
        record = first->next;
        for_each_entry(entry, first)
            free(entry->former);
        free(first->entries);
        json_decref(first->kept);
    }
}

const char *snapshot_keep(struct snapshot *record, json_t *text)
{
    return json_array_append_new(record->kept, text) < 0 ? NULL : json_string_value(text);
}

struct snapshot_entry snapshot_entry_new(struct snapshot *record, const struct brick *brick,
                                         size_t number)
{
    struct snapshot_entry entry = entry_of(NULL);

    entry.host = brick->host;
    entry.path = brick->path;
    entry.node = brick->node;
    entry.id = brick->id;
    entry.mount_dir = brick->mount_dir ?: "";
    entry.fsid = (int64_t)brick->fsid;
    entry.copy = snapshot_keep(record, json_sprintf("%.*s/" SNAPSHOT_STORE "/%s-%zu/brick",
                                                    (int)snapshot_store_offset(brick->path),
                                                    brick->path, record->id, number));
    return entry;
}

int snapshot_entry_put(struct snapshot *record, size_t index, const struct snapshot_entry *entry,
                       json_t *fields)
{
    json_t *json = entry_write(entry);

    if (json_array_append_new(record->kept, json) < 0 ||
        (fields && json_object_update(json, fields) < 0))
        return -ENOMEM;
    return entry_read(record, index, json);
}

void snapshot_entry_remove(struct snapshot *record, size_t index)
{
    assert(index < record->width);
    free(record->entries[index].former);
    memmove(&record->entries[index], &record->entries[index + 1],
            (--record->width - index) * sizeof(*record->entries));
}
