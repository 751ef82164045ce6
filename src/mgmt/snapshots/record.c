/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/snapshots/record.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"
#include "mgmt/data/bitrot/bitrot.h"
#include "mgmt/services/heal_service.h"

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

static bool is_id(const char *text)
{
    return strspn(text, "0123456789abcdef") == SNAPSHOT_ID_SIZE - 1 && !text[SNAPSHOT_ID_SIZE - 1];
}

gfid_t snapshot_volume_id(const json_t *record)
{
    const char *text = field(record, "id");
    gfid_t id;

    assert(is_id(text));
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

static bool entry_is_valid(const json_t *entry)
{
    gfid_t node;

    return *field(entry, "host") && *field(entry, "id") && field(entry, "path")[0] == '/' &&
           field(entry, "copy")[0] == '/' && gfid_parse(field(entry, "node"), &node) == 0;
}

static bool layout_is_valid(const json_t *record)
{
    const int64_t type = command_number(record, "type", -1);
    const int64_t set = command_number(record, "set", 0);

    if (type != VOLUME_DISTRIBUTE && type != VOLUME_REPLICATE && type != VOLUME_DISPERSE)
        return false;
    return set >= 1 && set <= BRICKS_MAX && snapshot_width(record) > 0 &&
           (field_is(record, "state", SNAPSHOT_DELETING) ||
            snapshot_width(record) % (size_t)set == 0);
}

json_t *snapshot_parse(const char *text)
{
    json_auto_t *record = NULL;

    if (command_parse(text, strlen(text), &record) < 0 || !is_id(field(record, "id")) ||
        !snapshot_name_is_valid(field(record, "name")) || !layout_is_valid(record))
        return NULL;
    for_each_in(entry, record, "bricks")
        if (!entry_is_valid(entry) ||
            (command_truth(entry, "filling") && field_is(record, "state", SNAPSHOT_READY) &&
             !entry_is_valid(json_object_get(entry, "former"))))
            return NULL;
    return TAKE(record);
}

/* Copies lie beside the brick. Those of a brick that is a copy itself share its directory. */
static size_t store_offset(const char *brick)
{
    return (size_t)((strstr(brick, "/" SNAPSHOT_STORE "/") ?: strrchr(brick, '/')) - brick);
}

static json_t *copy_path(const char *brick, const char *id, size_t number)
{
    return json_sprintf("%.*s/" SNAPSHOT_STORE "/%s-%zu/brick", (int)store_offset(brick), brick, id,
                        number);
}

bool snapshot_share_store(const char *brick, const char *other)
{
    return store_offset(brick) == store_offset(other) &&
           strncmp(brick, other, store_offset(brick)) == 0;
}

int snapshot_set_replicas(json_t *record, size_t count)
{
    json_t *layout = json_pack("{s:i, s:I, s:i}", "type",
                               count > 1 ? VOLUME_REPLICATE : VOLUME_DISTRIBUTE, "set",
                               (json_int_t)count, "arbiter", 0);

    assert(count > 0 && field_number(record, "type") == VOLUME_REPLICATE);
    return json_object_update_new(record, layout) < 0 ? -ENOMEM : 0;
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

json_t *snapshot_entry_new(const struct brick *brick, const char *id, size_t number)
{
    return json_pack("{s:s, s:s, s:o, s:s?, s:s*, s:I, s:o}", "host", brick->host, "path",
                     brick->path, "node", uuid_to_json(&brick->node), "id", brick->id, "mount-dir",
                     brick->mount_dir, "fsid", (json_int_t)brick->fsid, "copy",
                     copy_path(brick->path, id, number));
}

json_t *snapshot_new(const struct volume *source, const char *volume, const char *name,
                     const gfid_t *id)
{
    json_auto_t *bricks = json_array();
    char text[SNAPSHOT_ID_SIZE];
    gfid_t uuid;

    snapshot_id_format(id, text);
    gfid_generate(&uuid);
    for (unsigned i = 0; i < source->brick_count; i++) {
        json_t *entry = snapshot_entry_new(&source->bricks[i], text, i + 1);
        if (json_array_append_new(bricks, entry) < 0 ||
            json_object_set_new(entry, "id", heal_brick_id(source, i)) < 0)
            return NULL;
    }
    return json_pack("{s:s, s:o, s:s, s:s, s:s, s:I, s:i, s:i, s:i, s:i, s:s*, s:o*, s:O}", "id",
                     text, "uuid", uuid_to_json(&uuid), "name", name, "volume", volume, "state",
                     SNAPSHOT_CREATING, "time", (json_int_t)env_wallclock().tv_sec, "type",
                     source->type, "set", volume_set_size(source), "arbiter", source->arbiter,
                     "redundancy", source->redundancy, "shard",
                     volume_option(source, "features.shard"), "bitrot", bitrot_record(source),
                     "bricks", bricks);
}

/* --- finding them ----------------------------------------------------------------------------- */

static bool is_line(const char *key)
{
    return strncmp(key, LINE_PREFIX, strlen(LINE_PREFIX)) == 0;
}

static json_t *line_parse(const struct volume *volume, const char *key, const char *text)
{
    json_auto_t *record = text ? snapshot_parse(text) : NULL;

    if (!field_is(record, "volume", volume->name) ||
        !field_is(record, "id", key + strlen(LINE_PREFIX)))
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

json_t *snapshots_of(const struct volume *volume, const char *state)
{
    json_t *records = json_array();

    for (unsigned i = 0; i < volume->others.count; i++) {
        const struct option_pair *pair = &volume->others.pairs[i];
        json_auto_t *record = is_line(pair->key) ? line_parse(volume, pair->key, pair->value)
                                                 : NULL;
        if (record && (!state || field_is(record, "state", state)))
            json_array_append(records, record);
    }
    return records;
}

size_t snapshot_count(const struct volume *volume)
{
    json_auto_t *records = snapshots_of(volume, SNAPSHOT_READY);

    return json_array_size(records);
}

/* Each volume's own order stands, whatever the servers' clocks said. */
static void merge_by_time(json_t *all, const json_t *more)
{
    size_t at = 0;

    for (size_t i = 0; i < json_array_size(more); i++) {
        json_t *record = json_array_get(more, i);
        while (at < json_array_size(all) && command_number(json_array_get(all, at), "time", 0) <=
                                                command_number(record, "time", 0))
            at++;
        json_array_insert(all, at++, record);
    }
}

json_t *snapshots_all(const struct config *config, const char *state)
{
    json_t *all = json_array();

    for (unsigned i = 0; i < config->volume_count; i++) {
        if (!snapshots_exist(config->volumes[i]))
            continue;
        json_auto_t *records = snapshots_of(config->volumes[i], state);
        merge_by_time(all, records);
    }
    return all;
}

json_t *snapshot_named(const struct config *config, const char *name)
{
    json_auto_t *all = snapshots_all(config, SNAPSHOT_READY);

    for (size_t i = 0; i < json_array_size(all); i++)
        if (field_is(json_array_get(all, i), "name", name))
            return json_incref(json_array_get(all, i));
    return NULL;
}

static const char *key_of(const char *id, char key[KEY_SIZE])
{
    snprintf(key, KEY_SIZE, LINE_PREFIX "%s", id);
    return key;
}

json_t *snapshot_get(const struct config *config, const char *id)
{
    char key[KEY_SIZE];
    json_t *record = NULL;

    for (unsigned i = 0; is_id(id) && !record && i < config->volume_count; i++)
        record = line_parse(config->volumes[i], key_of(id, key),
                            option_set_get(&config->volumes[i]->others, key_of(id, key)));
    return record;
}

/* --- changing them ---------------------------------------------------------------------------- */

struct volume *config_edit_volume(struct config *next, const char *name)
{
    const struct volume *old = config_volume(next, name);
    struct volume *volume = old ? volume_copy(old) : NULL;

    return volume && config_put_volume(next, volume) == 0 ? volume : NULL;
}

int snapshot_put(struct config *next, const json_t *record)
{
    struct volume *volume = config_edit_volume(next, field(record, "volume"));
    AUTO_FREE char *text = json_dumps(record, JSON_COMPACT | JSON_ENSURE_ASCII);
    char key[KEY_SIZE];

    if (!volume || !text)
        return -ENOMEM;
    /* Later states add fields, so a new record must leave room. */
    if (field_is(record, "state", SNAPSHOT_CREATING)
            ? strlen(text) > RECORD_BYTES_MAX / 4 * 3 || volume->others.count >= LINES_MAX
            : strlen(text) > RECORD_BYTES_MAX)
        return -E2BIG;
    return option_set_put(&volume->others, key_of(field(record, "id"), key), text);
}

int snapshot_drop(struct config *next, const json_t *record)
{
    struct volume *volume = config_edit_volume(next, field(record, "volume"));
    char key[KEY_SIZE];

    if (!volume)
        return -ENOMEM;
    option_set_drop(&volume->others, key_of(field(record, "id"), key));
    return 0;
}

int snapshots_edit_entries(struct config *next, entry_edit_fn *edit, const void *arg)
{
    json_auto_t *records = snapshots_all(next, NULL);
    int ret = records ? 0 : -ENOMEM;

    for (size_t i = 0; i < json_array_size(records) && ret == 0; i++) {
        for_each_in(entry, json_array_get(records, i), "bricks") {
            edit(entry, arg);
            if (field_is_known(entry, "former"))
                edit(json_object_get(entry, "former"), arg);
        }
        ret = snapshot_put(next, json_array_get(records, i));
    }
    return ret;
}
