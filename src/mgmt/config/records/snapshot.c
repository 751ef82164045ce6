/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/snapshot.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"
#include "mgmt/config/records/bitrot.h"

#define LINE_PREFIX "mortar-snapshot-"

enum {
    RECORD_BYTES_MAX = 64 << 10, /* of a line in the log */
    LINES_MAX = 4000,
    KEY_SIZE = sizeof(LINE_PREFIX) + SNAPSHOT_ID_SIZE,
};

/* --- one record ------------------------------------------------------------------------------- */

char *snapshot_id_format(const gfid_t *id, char text[SNAPSHOT_ID_SIZE])
{
    for (size_t i = 0; i < sizeof(id->bytes); i++)
        snprintf(text + 2 * i, 3, "%02x", id->bytes[i]);
    return text;
}

gfid_t snapshot_volume_id(const struct snapshot *record)
{
    const char *text = record->id;
    gfid_t id;

    assert(snapshot_id_is_valid(text));
    for (size_t i = 0; i < sizeof(id.bytes); i++)
        id.bytes[i] = (uint8_t)strtoul((char[]){ text[2 * i], text[2 * i + 1], 0 }, NULL, 16);
    return id;
}

/* Only the timestamp that glusterd appends has dots. */
bool snapshot_name_is_valid(const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                  "0123456789-_.";

    return name[0] && name[0] != '.' && !name[strspn(name, allowed)] &&
           strlen(name) <= SNAPSHOT_NAME_MAX;
}

/* Copies lie beside the brick. Those of a brick that is a copy itself share its directory. */
size_t snapshot_store_offset(const char *brick)
{
    return (size_t)((strstr(brick, "/" SNAPSHOT_STORE "/") ?: strrchr(brick, '/')) - brick);
}

void snapshot_set_replicas(struct snapshot *record, size_t count)
{
    assert(count > 0 && record->type == VOLUME_REPLICATE);
    record->type = count > 1 ? VOLUME_REPLICATE : VOLUME_DISTRIBUTE;
    record->set = (int64_t)count;
    record->arbiter = 0;
}

json_t *snapshot_names_join(const json_t *names, size_t most)
{
    json_t *text = json_string("");

    for (size_t i = 0; text && i < json_array_size(names) && i <= most; i++) {
        json_auto_t *before = text;
        text = i == most ? json_sprintf("%s and %zu more", json_string_value(before),
                                        json_array_size(names) - most)
                         : json_sprintf("%s%s%s", json_string_value(before), i ? ", " : "",
                                        json_string_value(json_array_get(names, i)));
    }
    return text;
}

struct snapshot *snapshot_new(const struct volume *source, const char *volume, const char *name,
                              const gfid_t *id)
{
    AUTO(snapshot) draft = snapshot_of_json(NULL);
    json_auto_t *bitrot = bitrot_record(source);
    char text[SNAPSHOT_ID_SIZE], uuid_text[UUID_TEXT_SIZE];
    gfid_t uuid;

    if (!draft)
        return NULL;
    gfid_generate(&uuid);
    draft->id = snapshot_id_format(id, text);
    draft->uuid = gfid_format(&uuid, uuid_text);
    draft->name = name;
    draft->volume = volume;
    draft->state = SNAPSHOT_CREATING;
    draft->time = env_wallclock().tv_sec;
    draft->type = source->type;
    draft->set = volume_set_size(source);
    draft->arbiter = source->arbiter;
    draft->redundancy = source->redundancy;
    draft->shard = volume_option(source, "features.shard") ?: "";
    draft->bitrot = json_string_value(bitrot);
    for (unsigned i = 0; i < source->brick_count; i++) {
        struct snapshot_entry entry = snapshot_entry_new(draft, &source->bricks[i], i + 1);
        entry.id = snapshot_keep(draft, heal_brick_id(source, i));
        if (snapshot_entry_put(draft, i, &entry, NULL) < 0)
            return NULL;
    }
    return snapshot_copy(draft); /* which owns its texts */
}

/* --- finding them ----------------------------------------------------------------------------- */

static bool is_line(const char *key)
{
    return strncmp(key, LINE_PREFIX, strlen(LINE_PREFIX)) == 0;
}

static struct snapshot *line_parse(const struct volume *volume, const char *key, const char *text)
{
    AUTO(snapshot) record = text ? snapshot_parse(text) : NULL;

    if (!record || strcmp(record->volume, volume->name) != 0 ||
        strcmp(record->id, key + strlen(LINE_PREFIX)) != 0)
        return NULL;
    return TAKE(record);
}

bool snapshots_exist(const struct volume *volume)
{
    for (unsigned i = 0; i < volume->others.count; i++)
        if (is_line(volume->others.pairs[i].key))
            return true;
    return false;
}

/* Parsing is what costs, so it skips the lines that lack the word, and those that `other` has. */
static struct snapshot *lines_parse(const struct volume *volume, enum snapshot_state state,
                                    const char *word, const struct volume *other)
{
    struct snapshot *list = NULL;

    for (unsigned i = volume->others.count; i-- > 0;) {
        const struct option_pair *pair = &volume->others.pairs[i];
        if (!is_line(pair->key) || !strstr(pair->value, word) ||
            (other && strcmp(option_set_get(&other->others, pair->key) ?: "", pair->value) == 0))
            continue;
        AUTO(snapshot) record = line_parse(volume, pair->key, pair->value);
        if (snapshot_is(record, state)) {
            record->next = list;
            list = TAKE(record);
        }
    }
    return list;
}

struct snapshot *snapshots_of(const struct volume *volume, enum snapshot_state state)
{
    return lines_parse(volume, state, snapshot_state_name(state), NULL);
}

struct snapshot *snapshots_mentioning(const struct volume *volume, const char *word)
{
    return lines_parse(volume, SNAPSHOT_ANY, word, NULL);
}

struct snapshot *snapshots_differing(const struct volume *volume, const struct volume *other)
{
    return lines_parse(volume, SNAPSHOT_READY, "", other);
}

size_t snapshots_length(const struct snapshot *list)
{
    size_t count = 0;

    for (; list; list = list->next)
        count++;
    return count;
}

struct snapshot *snapshots_reverse(struct snapshot *list)
{
    struct snapshot *reversed = NULL;

    for (struct snapshot *record; (record = list); reversed = record) {
        list = record->next;
        record->next = reversed;
    }
    return reversed;
}

size_t snapshot_count(const struct volume *volume)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_READY);

    return snapshots_length(records);
}

struct snapshot **snapshots_insert(struct snapshot **list, struct snapshot *record)
{
    while (*list && (*list)->time <= record->time)
        list = &(*list)->next;
    record->next = *list;
    *list = record;
    return &record->next;
}

/* Each volume's own order stands, whatever the servers' clocks said. */
struct snapshot *snapshots_all(const struct config *config, enum snapshot_state state)
{
    struct snapshot *all = NULL;

    for (unsigned i = 0; i < config->volume_count; i++) {
        struct snapshot *list = snapshots_of(config->volumes[i], state), **rest = &all;
        for (struct snapshot *record; (record = list); rest = snapshots_insert(rest, record))
            list = record->next;
    }
    return all;
}

struct snapshot *snapshot_named(const struct config *config, const char *name)
{
    AUTO(snapshot) all = snapshots_all(config, SNAPSHOT_READY);

    for_each_snapshot(record, all)
        if (strcmp(record->name, name) == 0)
            return snapshot_of_json((json_t *)record->stored);
    return NULL;
}

static const char *key_of(const char *id, char key[KEY_SIZE])
{
    snprintf(key, KEY_SIZE, LINE_PREFIX "%s", id);
    return key;
}

struct snapshot *snapshot_get(const struct config *config, const char *id)
{
    char key[KEY_SIZE];
    struct snapshot *record = NULL;

    for (unsigned i = 0; snapshot_id_is_valid(id) && !record && i < config->volume_count; i++)
        record = line_parse(config->volumes[i], key_of(id, key),
                            option_set_get(&config->volumes[i]->others, key_of(id, key)));
    return record;
}

/* --- changing them ---------------------------------------------------------------------------- */

int snapshot_put(struct config *next, const struct snapshot *record)
{
    struct volume *volume = config_edit_volume(next, record->volume);
    AUTO_FREE char *text = snapshot_format(record);
    char key[KEY_SIZE];

    if (!volume || !text)
        return -ENOMEM;
    /* Later states add fields, so a new record must leave room. */
    if (snapshot_is(record, SNAPSHOT_CREATING)
            ? strlen(text) > RECORD_BYTES_MAX / 4 * 3 || volume->others.count >= LINES_MAX
            : strlen(text) > RECORD_BYTES_MAX)
        return -E2BIG;
    return option_set_put(&volume->others, key_of(record->id, key), text);
}

int snapshot_drop(struct config *next, const struct snapshot *record)
{
    struct volume *volume = config_edit_volume(next, record->volume);
    char key[KEY_SIZE];

    if (!volume)
        return -ENOMEM;
    option_set_drop(&volume->others, key_of(record->id, key));
    return 0;
}

void snapshots_drop_unfinished(struct volume *volume)
{
    for (unsigned i = volume->others.count; i-- > 0;) {
        const struct option_pair *pair = &volume->others.pairs[i];
        if (!is_line(pair->key) || strstr(pair->value, "\"state\":\"ready\""))
            continue; /* without the cost of parsing it */
        AUTO(snapshot) record = line_parse(volume, pair->key, pair->value);
        if (record && !snapshot_is(record, SNAPSHOT_READY))
            option_set_drop(&volume->others, pair->key);
    }
}

int snapshots_edit_entries(struct config *next, entry_edit_fn *edit, const void *arg)
{
    AUTO(snapshot) records = snapshots_all(next, SNAPSHOT_ANY);
    int ret = 0;

    for_each_snapshot(record, records) {
        for_each_entry(entry, record) {
            edit(entry, arg);
            if (entry->former)
                edit(entry->former, arg);
        }
        ret = ret ?: snapshot_put(next, record);
    }
    return ret;
}
