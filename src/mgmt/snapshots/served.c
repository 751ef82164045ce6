/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/snapshots/served.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/data/bitrot/bitrot.h"
#include "mgmt/store_text.h"

#define ORIGIN_LINE "snapshot-origin"
#define PARKING_LINE "mortar-parking-id"
#define MOUNT_PREFIX "snaps/"
#define HEALER_PREFIX "shd/"

bool volume_is_snapshot(const struct volume *volume)
{
    return option_set_get(&volume->others, ORIGIN_LINE);
}

const char *volume_origin_name(const struct volume *volume)
{
    return option_set_get(&volume->others, ORIGIN_LINE) ?: volume->name;
}

const char *volume_parking_id(const struct volume *volume, const char *own_id)
{
    return option_set_get(&volume->others, PARKING_LINE) ?: own_id;
}

int volume_take_parking(struct volume *volume, const struct volume *origin)
{
    char id[UUID_TEXT_SIZE];

    return option_set_put(&volume->others, PARKING_LINE,
                          volume_parking_id(origin, gfid_format(&origin->id, id)));
}

/* --- from a record to a volume ---------------------------------------------------------------- */

const char *brick_line(const struct volume *volume, unsigned index, const char *key)
{
    char name[STORE_KEY_SIZE];

    snprintf(name, sizeof(name), "%s/%s", volume->bricks[index].id ?: "", key);
    return option_set_get(&volume->others, name);
}

static int brick_line_put(struct volume *volume, const json_t *entry, const char *key,
                          const char *value)
{
    char name[STORE_KEY_SIZE];

    snprintf(name, sizeof(name), "%s/%s", field(entry, "id"), key);
    return *value ? option_set_put(&volume->others, name, value) : 0;
}

static int device_take(struct volume *volume, const json_t *entry)
{
    return brick_line_put(volume, entry, BRICK_DEVICE, field(entry, "device"))
               ?: brick_line_put(volume, entry, BRICK_METHOD, field(entry, "method"));
}

int volume_take_brick(struct volume *volume, const json_t *entry, bool is_copy)
{
    const bool has_device = is_copy && *field(entry, "device");
    const char *mount_dir = field(entry, has_device ? "subdir" : is_copy ? "" : "mount-dir");
    struct brick *brick = volume_add_brick(volume, field(entry, "host"),
                                           field(entry, is_copy ? "copy" : "path"));

    if (!brick || !(brick->id = strdup(field(entry, "id"))) ||
        (*mount_dir && !(brick->mount_dir = strdup(mount_dir))))
        return -ENOMEM;
    brick->node = uuid_field(entry, "node");
    brick->fsid = has_device ? 0 : (uint64_t)command_number(entry, "fsid", 0);
    return has_device ? device_take(volume, entry) : 0;
}

int volume_take_layout(struct volume *volume, const json_t *record)
{
    const unsigned set = (unsigned)command_number(record, "set", 1);
    const unsigned replica = volume->replica;

    volume->type = (enum volume_type)command_number(record, "type", 0);
    volume->replica = volume->type == VOLUME_REPLICATE ? set : 1;
    volume->disperse = volume->type == VOLUME_DISPERSE ? set : 0;
    volume->arbiter = command_number(record, "arbiter", 0) == 1;
    volume->redundancy = (unsigned)command_number(record, "redundancy", 0);
    if (volume->replica != replica) {
        volume_drop_option(volume, "cluster.quorum-type");
        volume_drop_option(volume, "cluster.quorum-count");
    }
    bool is_sharded = false;
    if (option_parse_bool(field(record, "shard"), &is_sharded) == 0 && is_sharded)
        return volume_set_option(volume, "features.shard", "on");
    return 0;
}

void volume_drop_origin_options(struct volume *volume)
{
    static const char *const prefixes[] = {
        "features.quota", "features.inode-quota", "features.barrier", "features.bitrot",
        "features.scrub", "geo-replication.",     "changelog.",       "storage.owner-",
    };

    volume->thin_arbiter = 0;
    for (unsigned i = volume->options.count; i-- > 0;)
        for (size_t j = 0; j < ARRAY_SIZE(prefixes); j++)
            if (strncmp(volume->options.pairs[i].key, prefixes[j], strlen(prefixes[j])) == 0) {
                volume_drop_option(volume, volume->options.pairs[i].key);
                break;
            }
}

static int settings_take(struct volume *volume, const struct volume *origin)
{
    const char *login = option_set_get(&origin->others, "mortar-login");

    volume->replica = origin->replica;
    volume->transport = origin->transport;
    if ((origin->username && !(volume->username = strdup(origin->username))) ||
        (origin->password && !(volume->password = strdup(origin->password))) ||
        (login && option_set_put(&volume->others, "mortar-login", login) < 0) ||
        option_set_put(&volume->others, ORIGIN_LINE, origin->name) < 0 ||
        volume_take_parking(volume, origin) < 0 ||
        option_set_add(&volume->options, &origin->options) < 0)
        return -ENOMEM;
    volume_drop_origin_options(volume);
    volume_drop_option(volume, "features.uss");
    volume_drop_option(volume, "features.worm");
    volume_drop_option(volume, "cluster.self-heal-daemon");
    volume_drop_option(volume, "cluster.disperse-self-heal-daemon");
    return volume_set_option(volume, "nfs.disable", "on")
               ?: volume_set_option(volume, "features.read-only", "on");
}

static bool is_active(const json_t *record)
{
    return field_is(record, "state", SNAPSHOT_READY) && command_truth(record, "active");
}

bool snapshot_is_served(const json_t *record)
{
    return is_active(record) ||
           (field_is(record, "state", SNAPSHOT_READY) && snapshot_is_in_repair(record));
}

static bool is_absent(const json_t *entry)
{
    return !*field(entry, "method") || command_truth(entry, "lost");
}

/* reset-brick must leave no process on the disk. */
static bool is_being_reset(const struct volume *origin, const json_t *entry)
{
    const gfid_t node = uuid_field(entry, "node");

    for (unsigned i = 0; i < origin->brick_count; i++)
        if (origin->bricks[i].is_out && gfid_equal(&origin->bricks[i].node, &node) &&
            field_is(entry, "path", origin->bricks[i].path))
            return true;
    return false;
}

/* Whole copies of a snapshot need no majority. An arbiter always enforces one. */
static int quorum_waive(struct volume *volume, const json_t *record)
{
    bool lacks_majority = false;
    unsigned absent = 0;

    for_each_in(entry, record, "bricks") {
        const bool is_out = volume->bricks[entry_index].is_out;
        absent = (entry_index % volume->replica ? absent : 0) + is_out;
        lacks_majority |= 2 * absent >= volume->replica;
        if (!is_out && (!command_truth(entry, "whole") || snapshot_is_arbiter(record, entry_index)))
            return 0;
    }
    if (!lacks_majority)
        return 0;
    volume->arbiter = 0;
    return volume_set_option(volume, "cluster.quorum-type", "none");
}

struct volume *snapshot_volume(const struct config *config, const json_t *record)
{
    const struct volume *origin = config_volume(config, field(record, "volume"));
    AUTO(volume) volume = origin ? volume_new(field(record, "id")) : NULL;

    if (!volume || settings_take(volume, origin) < 0 || volume_take_layout(volume, record) < 0 ||
        bitrot_inherit(volume, json_object_get(record, "bitrot"), "pause") < 0)
        return NULL;
    volume->id = snapshot_volume_id(record);
    volume->status = snapshot_is_served(record) ? VOLUME_STARTED : VOLUME_STOPPED;
    for (size_t i = 0; i < snapshot_width(record); i++) {
        if (volume_take_brick(volume, snapshot_entry(record, i), true) < 0)
            return NULL;
        volume->bricks[i].is_out = is_absent(snapshot_entry(record, i)) ||
                                   is_being_reset(origin, snapshot_entry(record, i));
    }
    if (volume->type == VOLUME_REPLICATE && quorum_waive(volume, record) < 0)
        return NULL;
    return TAKE(volume);
}

/* --- for those who serve it ------------------------------------------------------------------- */

struct volume *served_volume(const struct config *config, const char *name)
{
    const struct volume *volume = config_volume(config, name);
    json_auto_t *record = volume ? NULL : snapshot_get(config, name);

    if (volume)
        return volume_ref(volume);
    return record ? snapshot_volume(config, record) : NULL;
}

static int served_add(struct config *served, const json_t *record)
{
    struct volume *volume = snapshot_volume(served, record);

    return volume ? config_put_volume(served, volume) : -ENOMEM;
}

/* One that was deactivated is listed too, so that a restarted glusterd ends its leftovers. */
struct config *served_config(const struct config *config)
{
    json_auto_t *records = snapshots_all(config, NULL);
    AUTO(config) served = json_array_size(records) > 0 ? config_copy(config) : NULL;

    for (size_t i = 0; served && i < json_array_size(records); i++) {
        const json_t *record = json_array_get(records, i);
        if (json_object_get(record, "active") && !config_volume(config, field(record, "id")))
            (void)served_add(served, record); /* without memory, it is not served */
    }
    return served ? TAKE(served) : config_ref(config);
}

/* "snaps/NAME/VOLUME", where VOLUME is the origin or the ID. *ret_rest: a transport, or "". */
static json_t *record_of_mount(const struct config *config, const char *id, const char **ret_rest)
{
    const char *slash = strchr(id, '/');
    AUTO_FREE char *name = slash ? strndup(id, (size_t)(slash - id)) : NULL;
    AUTO_FREE char *volume = slash ? strndup(slash + 1, strcspn(slash + 1, ".")) : NULL;
    json_auto_t *record = name && volume ? snapshot_named(config, name) : NULL;

    if (!record || (!field_is(record, "volume", volume) && !field_is(record, "id", volume)))
        return NULL;
    *ret_rest = slash + 1 + strlen(volume);
    return TAKE(record);
}

struct config *served_config_for(const struct config *config, const char *id, char **ret_id)
{
    const bool is_mount = strncmp(id, MOUNT_PREFIX, strlen(MOUNT_PREFIX)) == 0;
    const char *rest = id;
    char name[SNAPSHOT_ID_SIZE + 1];

    if (strncmp(id, HEALER_PREFIX, strlen(HEALER_PREFIX)) == 0)
        rest += strlen(HEALER_PREFIX);
    snprintf(name, sizeof(name), "%.*s", (int)strcspn(rest, "."), rest);
    json_auto_t *record = is_mount ? record_of_mount(config, id + strlen(MOUNT_PREFIX), &rest)
                                   : snapshot_get(config, name);
    AUTO(config)
    served = (is_mount ? is_active : snapshot_is_served)(record) ? config_copy(config) : NULL;
    if (!served || served_add(served, record) < 0 ||
        asprintf(ret_id, "%s%s", is_mount ? field(record, "id") : "", is_mount ? rest : id) < 0)
        return NULL;
    return TAKE(served);
}
