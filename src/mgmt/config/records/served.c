/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/served.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/records/move.h"

#define ORIGIN_LINE "snapshot-origin"
#define READING_LINE "snapshot-reading"
#define PARKING_LINE "mortar-parking-id"
#define MOUNT_PREFIX "snaps/"
#define HEALER_PREFIX "shd/"

bool volume_is_snapshot(const struct volume *volume)
{
    return option_set_get(&volume->others, ORIGIN_LINE);
}

bool volume_is_only_read(const struct volume *volume)
{
    return option_set_get(&volume->others, READING_LINE);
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

static int brick_line_put(struct volume *volume, const struct snapshot_entry *entry,
                          const char *key, const char *value)
{
    char name[STORE_KEY_SIZE];

    snprintf(name, sizeof(name), "%s/%s", entry->id, key);
    return *value ? option_set_put(&volume->others, name, value) : 0;
}

static int device_take(struct volume *volume, const struct snapshot_entry *entry)
{
    return brick_line_put(volume, entry, BRICK_DEVICE, entry->device)
               ?: brick_line_put(volume, entry, BRICK_METHOD, entry->method);
}

int volume_take_brick(struct volume *volume, const struct snapshot_entry *entry, bool is_copy)
{
    const bool has_device = is_copy && *entry->device;
    const char *mount_dir = has_device ? entry->subdir : is_copy ? "" : entry->mount_dir;
    struct brick *brick = volume_add_brick(volume, entry->host,
                                           is_copy ? entry->copy : entry->path);

    if (!brick || !(brick->id = strdup(entry->id)) ||
        (*mount_dir && !(brick->mount_dir = strdup(mount_dir))))
        return -ENOMEM;
    brick->node = entry->node;
    brick->fsid = has_device ? 0 : (uint64_t)entry->fsid;
    return has_device ? device_take(volume, entry) : 0;
}

int volume_take_layout(struct volume *volume, const struct snapshot *record)
{
    const unsigned set = (unsigned)record->set;
    const unsigned replica = volume->replica;

    volume->type = (enum volume_type)record->type;
    volume->replica = volume->type == VOLUME_REPLICATE ? set : 1;
    volume->disperse = volume->type == VOLUME_DISPERSE ? set : 0;
    volume->arbiter = record->arbiter == 1;
    volume->redundancy = (unsigned)record->redundancy;
    if (volume->replica != replica) {
        volume_drop_option(volume, "cluster.quorum-type");
        volume_drop_option(volume, "cluster.quorum-count");
    }
    bool is_sharded = false;
    if (option_parse_bool(record->shard, &is_sharded) == 0 && is_sharded)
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

static bool is_active(const struct snapshot *record)
{
    return snapshot_is(record, SNAPSHOT_READY) && record->active == ANSWER_YES;
}

bool snapshot_is_served(const struct snapshot *record)
{
    return is_active(record) || (snapshot_is(record, SNAPSHOT_READY) && record->repair.is_running);
}

/* reset-brick must leave no process on the disk. */
static bool is_being_reset(const struct volume *origin, const struct snapshot_entry *entry)
{
    for (unsigned i = 0; i < origin->brick_count; i++)
        if (origin->bricks[i].is_out && gfid_equal(&origin->bricks[i].node, &entry->node) &&
            strcmp(entry->path, origin->bricks[i].path) == 0)
            return !move_is_closing(origin, origin->bricks[i].id, entry->path);
    return false;
}

/* Whole copies of a snapshot need no majority. An arbiter always enforces one. */
static int quorum_waive(struct volume *volume, const struct snapshot *record)
{
    bool lacks_majority = false;
    unsigned absent = 0;

    for_each_entry(entry, record) {
        const bool is_out = volume->bricks[entry_index].is_out;
        absent = (entry_index % volume->replica ? absent : 0) + is_out;
        lacks_majority |= 2 * absent >= volume->replica;
        if (!is_out && (entry->whole != ANSWER_YES || snapshot_is_arbiter(record, entry_index)))
            return 0;
    }
    if (!lacks_majority)
        return 0;
    volume->arbiter = 0;
    return volume_set_option(volume, "cluster.quorum-type", "none");
}

struct volume *snapshot_volume(const struct config *config, const struct snapshot *record)
{
    const struct volume *origin = config_volume(config, record->volume);
    AUTO(volume) volume = origin ? volume_new(record->id) : NULL;

    if (!volume || settings_take(volume, origin) < 0 || volume_take_layout(volume, record) < 0 ||
        bitrot_inherit(volume, record->bitrot, "pause") < 0)
        return NULL;
    if (snapshot_is_only_read(record) && !record->repair.is_running &&
        option_set_put(&volume->others, READING_LINE, "1") < 0)
        return NULL;
    volume->id = snapshot_volume_id(record);
    volume->status = snapshot_is_served(record) ? VOLUME_STARTED : VOLUME_STOPPED;
    for_each_entry(entry, record) {
        if (volume_take_brick(volume, entry, true) < 0 ||
            (entry->stage == STAGE_FILLING &&
             brick_line_put(volume, entry, BRICK_SHARE_WITH, entry->path) < 0))
            return NULL;
        volume->bricks[entry_index].is_out = !entry_has_copy(entry) || entry->is_lost ||
                                             is_being_reset(origin, entry) ||
                                             move_is_closing(origin, record->id, entry->copy);
    }
    if (volume->type == VOLUME_REPLICATE && quorum_waive(volume, record) < 0)
        return NULL;
    return TAKE(volume);
}

/* --- for those who serve it ------------------------------------------------------------------- */

struct volume *served_volume(const struct config *config, const char *name)
{
    const struct volume *volume = config_volume(config, name);
    AUTO(snapshot) record = volume ? NULL : snapshot_get(config, name);

    if (volume)
        return volume_ref(volume);
    return record ? snapshot_volume(config, record) : NULL;
}

static int served_add(struct config *served, const struct snapshot *record)
{
    struct volume *volume = snapshot_volume(served, record);

    return volume ? config_put_volume(served, volume) : -ENOMEM;
}

/* One that was deactivated is listed too, so that a restarted glusterd ends its leftovers. */
struct config *served_config(const struct config *config)
{
    AUTO(config) served = NULL;

    for (unsigned i = 0; i < config->volume_count; i++) {
        AUTO(snapshot) records = snapshots_mentioning(config->volumes[i], "active");
        if (records && !served)
            served = config_copy(config);
        for_each_snapshot(record, records)
            if (served && record->active != ANSWER_NONE && !config_volume(config, record->id))
                (void)served_add(served, record); /* without memory, it is not served */
    }
    return served ? TAKE(served) : config_ref(config);
}

/* "snaps/NAME/VOLUME", where VOLUME is the origin or the ID. *ret_rest: a transport, or "". */
static struct snapshot *record_of_mount(const struct config *config, const char *id,
                                        const char **ret_rest)
{
    const char *slash = strchr(id, '/');
    AUTO_FREE char *name = slash ? strndup(id, (size_t)(slash - id)) : NULL;
    AUTO_FREE char *volume = slash ? strndup(slash + 1, strcspn(slash + 1, ".")) : NULL;
    AUTO(snapshot) record = name && volume ? snapshot_named(config, name) : NULL;

    if (!record || (strcmp(record->volume, volume) != 0 && strcmp(record->id, volume) != 0))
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
    AUTO(snapshot)
    record = is_mount ? record_of_mount(config, id + strlen(MOUNT_PREFIX), &rest)
                      : snapshot_get(config, name);
    AUTO(config)
    served = (is_mount ? is_active : snapshot_is_served)(record) ? config_copy(config) : NULL;
    if (!served || served_add(served, record) < 0 ||
        asprintf(ret_id, "%s%s", is_mount ? record->id : "", is_mount ? rest : id) < 0)
        return NULL;
    return TAKE(served);
}
