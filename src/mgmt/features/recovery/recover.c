/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-recover: puts a volume back into the configuration, from the definitions on its bricks.
 * The volume and its bricks keep their ids, so all that the bricks record about each other stays
 * valid. The volume is left stopped. */
#include "mgmt/features/recovery/recover.h"

#include <errno.h>
#include <stdlib.h>

#include "mgmt/command/brick_dir.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/secure.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/task.h"
#include "mgmt/config/volume_login.h"
#include "mgmt/features/georep/georep.h"
#include "mgmt/features/recovery/search.h"
#include "mgmt/store/store_text.h"
#include "mgmt/volume/commands.h"

static int names_check(struct change *change, const struct volume *definition)
{
    const struct config *config = change->next;
    AUTO(snapshot) records = snapshots_of(definition, SNAPSHOT_ANY);

    for (unsigned i = 0; i < config->volume_count; i++)
        if (gfid_equal(&config->volumes[i]->id, &definition->id))
            return refuse(change, "Volume %s already exists", config->volumes[i]->name);
    if (config_volume(config, definition->name))
        return refuse(change, "The pool has another volume with the name %s", definition->name);
    for_each_snapshot(record, records) {
        AUTO(snapshot) other = snapshot_named(config, record->name);
        if (other)
            return refuse(change, "The pool has another snapshot with the name %s", record->name);
    }
    if (config->volume_count >= VOLUMES_MAX)
        return refuse(change, "The pool already has the maximum of %d volumes", VOLUMES_MAX);
    return 0;
}

/* --- bricks ----------------------------------------------------------------------------------- */

static int text_replace(char **text, const char *value)
{
    char *copy = strdup(value);

    if (!copy)
        return -ENOMEM;
    free(*text);
    *text = copy;
    return 0;
}

/* The server's name in the command, or else the recorded one if it still fits, or the pool's. */
static const char *host_choose(const struct brick_search *search, const struct brick *brick)
{
    const struct member *member = members_find(&search->change->next->members, &brick->node);
    gfid_t node;

    for (size_t i = 0; i < json_array_size(search->records); i++) {
        const json_t *record = json_array_get(search->records, i);
        node = uuid_field(record, "node");
        if (field_is_known(record, "named") && gfid_equal(&node, &brick->node))
            return field_text(record, "named");
    }
    if (!member || (server_of_host(search->change->glusterd, brick->host, &node) == 0 &&
                    gfid_equal(&node, &brick->node)))
        return brick->host;
    return member->names[0];
}

static int found_take(const struct brick_search *search, struct volume *volume, struct brick *brick,
                      const json_t *record)
{
    char line[STORE_KEY_SIZE];

    snprintf(line, sizeof(line), "%s/real_path", brick->id);
    if (!field_is(record, "path", brick->path))
        option_set_drop(&volume->others, line);
    brick->node = uuid_field(record, "node");
    brick->fsid = (uint64_t)field_number(record, "fsid");
    int ret = text_replace(&brick->host, host_choose(search, brick));
    ret = ret ?: text_replace(&brick->path, field_text(record, "path"));
    ret = ret ?: text_replace(&brick->mount_dir, command_text(record, "mount-dir", "/"));
    if (ret == 0 && command_truth(record, "has-blocks") && !volume_has(volume, "features.shard"))
        ret = volume_set_option(volume, "features.shard", "on");
    return ret ?: brick_dir_check(search->change, brick, true); /* restores a removed volume id */
}

/* It keeps its name, and starts if its disk is mounted there later. */
static int missing_take(const struct brick_search *search, struct brick *brick)
{
    struct change *change = search->change;
    gfid_t node;

    if (server_of_host(change->glusterd, brick->host, &node) == 0)
        brick->node = node;
    if (brick_search_at(search, &brick->node, brick->path))
        return refuse(change,
                      "Brick %s:%s was not found. The directory of that name is another brick of "
                      "the volume, or an outdated one: move it to another path",
                      brick->host, brick->path);
    if (!command_truth(change->request, "force"))
        return refuse(change,
                      "Brick %s:%s of volume %s was not found. Probe its server and mount its "
                      "disk, and name it too if its path has changed. If it is lost, add 'force'",
                      brick->host, brick->path, search->definition->name);
    change_note(change,
                "Warning: brick %s:%s is missing, and may have had a newer definition. Check "
                "'gluster volume info', start the volume with 'force', and replace the brick.",
                brick->host, brick->path);
    return 0;
}

static bool is_same_directory(const struct brick *brick, const gfid_t *node, const char *path)
{
    return gfid_equal(&brick->node, node) && strcmp(brick->path, path) == 0;
}

static int vacancy_check(struct change *change, const struct brick *brick)
{
    for (unsigned i = 0; i < change->next->volume_count; i++) {
        const struct volume *other = change->next->volumes[i];
        for (unsigned j = 0; j < other->brick_count; j++)
            if (is_same_directory(&other->bricks[j], &brick->node, brick->path))
                return refuse(change, "%s:%s is a brick of volume %s now", brick->host, brick->path,
                              other->name);
    }
    return 0;
}

static int bricks_take(const struct brick_search *search, struct volume *volume)
{
    int ret = 0;

    for (unsigned i = 0; i < volume->brick_count && ret == 0; i++) {
        struct brick *brick = &volume->bricks[i];
        const json_t *record = NULL;
        ret = brick_search_choose(search, i, &record);
        if (ret == 0)
            ret = record ? found_take(search, volume, brick, record) : missing_take(search, brick);
        ret = ret ?: vacancy_check(search->change, brick);
    }
    return ret;
}

/* --- snapshots -------------------------------------------------------------------------------- */

struct move {
    const struct volume *before, *after;
};

/* A copy beside a brick has moved with it. Any other is taken to be on its former server. */
static int entry_move(struct snapshot *record, struct snapshot_entry *entry,
                      const struct move *move)
{
    const gfid_t node = entry->node;

    for (unsigned i = 0; i < move->before->brick_count; i++) {
        const struct brick *old = &move->before->bricks[i], *new = &move->after->bricks[i];
        if (!gfid_equal(&old->node, &node))
            continue;
        entry->node = new->node;
        entry->host = new->host;
        if (strcmp(old->path, entry->path) != 0)
            continue;
        const size_t offset = snapshot_store_offset(old->path);
        entry->path = new->path;
        entry->mount_dir = new->mount_dir ?: "";
        entry->fsid = (int64_t) new->fsid;
        if (!*entry->device && *entry->copy && strncmp(entry->copy, old->path, offset) == 0)
            entry->copy = snapshot_keep(record, json_sprintf("%.*s%s",
                                                             (int)snapshot_store_offset(new->path),
                                                             new->path, entry->copy + offset));
        break;
    }
    return entry->copy ? 0 : -ENOMEM;
}

static int snapshots_move(struct config *next, const struct move *move)
{
    AUTO(snapshot) records = snapshots_of(move->before, SNAPSHOT_ANY);
    int ret = 0;

    for_each_snapshot(record, records) {
        for_each_entry(entry, record)
            for (struct snapshot_entry *at = entry; at; at = at->former)
                ret = ret ?: entry_move(record, at, move);
        ret = ret ?: snapshot_put(next, record);
    }
    return ret;
}

/* --- what depended on the lost state ---------------------------------------------------------- */

static int sessions_stop(struct change *change, struct volume *volume)
{
    json_auto_t *sessions = geo_sessions(volume);
    int ret = sessions ? 0 : -ENOMEM;

    for (size_t i = 0; i < json_array_size(sessions) && ret == 0; i++) {
        json_t *session = json_array_get(sessions, i);
        if (field_is_known(session, "imported"))
            continue;
        field_put(session, "state", json_string("Stopped"));
        field_put(session, "lacks-keys", json_true());
        json_object_del(session, "halted");
        ret = geo_session_store(volume, session);
        change_note(change,
                    "Geo-replication to %s::%s is stopped. It needs new keys: run 'create "
                    "push-pem force' for it, then 'start'.",
                    field_text(session, "host"), field_text(session, "secondary"));
    }
    return ret;
}

/* Without its progress, even a finished rebalance would run again. A removal has to. */
static int rebalance_stop(struct volume *volume)
{
    struct volume_task task;

    for (unsigned i = 0; i < volume->brick_count; i++)
        if (volume->bricks[i].is_decommissioned)
            return 0;
    return task_get(volume, &task) ? task_stop(volume) : 0;
}

static void management_end(struct change *change, struct volume *volume)
{
    if (!option_set_get(&volume->others, PLACEMENT_KEY))
        return;
    option_set_drop(&volume->others, PLACEMENT_KEY);
    change_note(change,
                "The volume is no longer managed. Add its disks with 'gluster pool add-disk', then "
                "run 'gluster pool manage %s'.",
                volume->name);
}

/* --- the command ------------------------------------------------------------------------------ */

static int volume_rebuild(const struct brick_search *search)
{
    struct change *change = search->change;
    AUTO(volume) volume = volume_copy(search->definition);
    char error[STORE_ERROR_SIZE];

    if (!volume)
        return -ENOMEM;
    change->id = volume->id;
    volume->version++;
    volume->status = VOLUME_STOPPED;
    management_end(change, volume);
    if (secure_state(change->next) != POOL_ENFORCED)
        change_note(change, "This pool admits clients without a key. If the volume was secured, "
                            "run 'gluster pool secure' before you start it.");
    int ret = names_check(change, volume) ?: bricks_take(search, volume);
    ret = ret ?: volume_login_create(volume) ?: sessions_stop(change, volume);
    ret = ret ?: rebalance_stop(volume) ?: config_put_volume(change->next, volume_ref(volume));
    if (ret == 0 && store_check(change->next, volume, error) < 0)
        return refuse(change, "%s", error);
    return ret ?: snapshots_move(change->next, &(struct move){ search->definition, volume });
}

static int recover_prepare(struct change *change)
{
    struct brick_search search = { .change = change };

    const int ret = brick_search_run(&search) ?: volume_rebuild(&search);
    brick_search_fini(&search);
    return ret;
}

json_t *volume_recover(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);
    const int ret = change_run(&change, recover_prepare);
    json_t *reply = change_answer(&change, ret);

    for (unsigned i = 0; ret == 0 && i < change.next->volume_count; i++)
        if (gfid_equal(&change.next->volumes[i]->id, &change.id))
            field_put(reply, "volume", json_string(change.next->volumes[i]->name));
    return reply;
}
