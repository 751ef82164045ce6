/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot delete. One commit turns the record into a list of work, which stays in the
 * configuration until every server has done its part. Nothing else makes a server remove a copy. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "brick/contents.h"
#include "core/log.h"
#include "mgmt/commands/undo.h"
#include "mgmt/snapshots/commands.h"
#include "mgmt/snapshots/repair/repair.h"
#include "mgmt/snapshots/snapshots.h"
#include "mgmt/topology.h"

enum {
    STEP_LIMIT_S = 120,
    AWAIT_LIMIT_S = 60, /* then the command returns, and the leader goes on */
    RETRY_MS = 100,
};

/* --- the work --------------------------------------------------------------------------------- */

struct round {
    struct operation operation; /* its record is the one that the steps were sent for */
    const json_t *replies;
};

static bool is_open(const json_t *entry)
{
    return !command_truth(entry, "done");
}

static bool has_left(const struct config *config, const json_t *entry)
{
    const gfid_t node = uuid_field(entry, "node");

    return !gfid_equal(&node, &config->node) && !members_find(&config->members, &node);
}

/* A restored entry has the old brick in its slot. That is removed only after this commit. */
static int progress_prepare(struct change *change)
{
    const struct round *round = container_of(operation_in(change), struct round, operation);
    json_auto_t *record = snapshot_get(change->next, field(round->operation.record, "id"));
    bool is_done = true;

    if (!record)
        return 0;
    assert(field_is(record, "state", SNAPSHOT_DELETING));
    for (size_t i = 0; i < snapshot_width(record); i++) {
        json_t *entry = snapshot_entry(record, i);
        const bool was_restore = command_truth(snapshot_entry(round->operation.record, i),
                                               "restore");
        const bool is_gone = has_left(change->next, entry);
        if (is_gone || step_succeeded(json_array_get(round->replies, i))) {
            json_object_del(entry, "restore");
            if (is_gone || !was_restore || *field(entry, "device"))
                json_object_set_new(entry, "done", json_true());
        }
        is_done &= !is_open(entry);
    }
    return is_done ? snapshot_drop(change->next, record) : snapshot_put(change->next, record);
}

/* -EAGAIN: another round can get further. */
static int round_run(struct glusterd *glusterd, const char *id, char **ret_problem)
{
    AUTO(config) config = pool_get(glusterd->pool);
    struct round round = { .operation = operation_of(glusterd, NULL) };
    const json_t *record = round.operation.record = snapshot_get(config, id);
    const bool has_work = field_is(record, "state", SNAPSHOT_DELETING);
    json_auto_t *replies = has_work ? steps_run(glusterd, record, "settle", is_open, STEP_LIMIT_S)
                                    : NULL;
    bool has_progress = false, is_busy = false;

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i), *entry = snapshot_entry(record, i);
        const int64_t error = command_number(reply, "errno", 0);
        has_progress |= step_succeeded(reply) || (is_open(entry) && has_left(config, entry));
        is_busy |= error == EAGAIN || error == ECANCELED;
    }
    round.replies = replies;
    int ret = has_progress ? change_run(&round.operation.change, progress_prepare) : 0;
    if (ret == 0 && has_work)
        ret = has_progress || is_busy ? -EAGAIN
                                      : steps_check(&round.operation.change, record, replies);
    if (ret < 0 && ret != -EAGAIN)
        *ret_problem = TAKE(round.operation.change.message) ?: strdup(strerror(-ret));
    operation_fini(&round.operation);
    return ret;
}

int snapshot_settle(struct glusterd *glusterd, const char *id, uint64_t until_ns,
                    char **ret_problem)
{
    int ret;

    for (unsigned rounds = 0; (ret = round_run(glusterd, id, ret_problem)) == -EAGAIN; rounds++) {
        if (env_now_ns() >= until_ns || snapshots_are_ending())
            break;
        if (rounds > 0)
            env_sleep(RETRY_MS * NS_PER_MS);
    }
    return ret;
}

/* --- the commands ----------------------------------------------------------------------------- */

static int deleting_set(struct change *change, json_t *record)
{
    if (json_object_set_new(record, "state", json_string(SNAPSHOT_DELETING)) < 0 ||
        json_object_set_new(record, "since", json_integer(env_wallclock().tv_sec)) < 0)
        return -ENOMEM;
    for (size_t i = 0; i < snapshot_width(record); i++)
        if (!entry_has_copy(snapshot_entry(record, i)))
            json_object_set_new(snapshot_entry(record, i), "done", json_true());
    return repair_forget(change->next, record) ?: snapshot_put(change->next, record);
}

static int abort_prepare(struct change *change)
{
    json_auto_t *record = snapshot_get(change->next, field(operation_in(change)->request, "id"));

    if (!field_is(record, "state", SNAPSHOT_CREATING))
        return 0;
    json_object_set_new(record, "aborted", json_true());
    return deleting_set(change, record);
}

int snapshot_abort(struct glusterd *glusterd, const char *id)
{
    json_auto_t *request = json_pack("{s:s}", "id", id);
    OPERATION operation = operation_of(glusterd, request);

    return change_run(&operation.change, abort_prepare);
}

/* Leaves the list of records in `record`. */
static int delete_prepare(struct change *change)
{
    struct operation *operation = operation_in(change);
    const char *name = command_text(operation->request, "volume", NULL);
    const struct volume *volume = name ? config_volume(change->next, name) : NULL;
    int ret = 0;

    if (name && !volume)
        return refuse(change, "Volume (%s) does not exist", name);
    if (name || command_truth(operation->request, "all")) {
        json_decref(operation->record);
        operation->record = volume ? snapshots_of(volume, SNAPSHOT_READY)
                                   : snapshots_all(change->next, SNAPSHOT_READY);
    } else if ((ret = operation_find(operation, "")) == 0) {
        operation->record = json_pack("[o]", operation->record);
    }
    for (size_t i = 0; i < json_array_size(operation->record) && ret == 0; i++)
        ret = deleting_set(change, json_array_get(operation->record, i));
    return ret;
}

json_t *snapshot_delete(const json_t *request, void *arg)
{
    const uint64_t until_ns = env_now_ns() + AWAIT_LIMIT_S * NS_PER_S;
    OPERATION operation = operation_of(arg, request);
    int ret = change_run(&operation.change, delete_prepare);

    if (ret < 0)
        return operation_answer(&operation, ret);
    json_t *names = json_array(), *details = json_array(), *notes = NULL;
    for (size_t i = 0; i < json_array_size(operation.record); i++) {
        const json_t *record = json_array_get(operation.record, i);
        AUTO_FREE char *problem = NULL;
        if (env_now_ns() < until_ns &&
            snapshot_settle(arg, field(record, "id"), until_ns, &problem) < 0 && problem && !notes)
            notes = json_sprintf("Some space will be freed later. %s", problem);
        json_array_append(names, json_object_get(record, "name"));
        json_array_append_new(details, json_pack("{s:s, s:s}", "name", field(record, "name"),
                                                 "uuid", field(record, "uuid")));
    }
    return json_pack("{s:i, s:o, s:o, s:o*}", "ret", 0, "snapshots", names, "deleted", details,
                     "notes", notes);
}

void snapshots_trim(struct glusterd *glusterd, const char *name, const char *schedule, size_t keep)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    json_auto_t *records = volume ? snapshots_of(volume, SNAPSHOT_READY) : NULL;
    size_t newer = 0;

    assert(keep > 0);
    for (size_t i = json_array_size(records); i-- > 0;) {
        const json_t *record = json_array_get(records, i);
        if ((schedule && !field_is(record, "schedule", schedule)) || ++newer <= keep)
            continue;
        json_auto_t *request = json_pack("{s:s}", "name", field(record, "name"));
        json_auto_t *reply = snapshot_delete(request, glusterd);
        log_info("snapshot", 0, "deleting %s, because %zu newer ones are kept: %s",
                 field(record, "name"), keep, command_text(reply, "message", "done"));
    }
}

/* --- what other commands must not do ---------------------------------------------------------- */

int snapshots_check_none_taken(struct change *change)
{
    json_auto_t *creating = snapshots_of(change->volume, SNAPSHOT_CREATING);

    return json_array_size(creating) > 0
               ? refuse(change, "A snapshot of volume %s is being taken. Try again", change->name)
               : 0;
}

int snapshots_check_volume_delete(struct change *change)
{
    json_auto_t *creating = snapshots_of(change->volume, SNAPSHOT_CREATING);
    const size_t count = snapshot_count(change->volume) + json_array_size(creating);

    if (count == 0)
        return 0;
    return refuse(change,
                  "Cannot delete Volume %s ,as it has %zu snapshots. To delete the volume, first "
                  "delete all the snapshots under it.",
                  change->name, count);
}

/* Returns whether the record had any. */
static bool copies_forget(json_t *record, const gfid_t *node)
{
    bool had_any = false;

    for (size_t i = 0; i < snapshot_width(record); i++) {
        json_t *entry = snapshot_entry(record, i);
        const gfid_t its = uuid_field(entry, "node");
        if (!entry_has_copy(entry) || !gfid_equal(&its, node))
            continue;
        json_object_del(entry, "method");
        json_object_del(entry, "device");
        had_any = true;
    }
    return had_any;
}

static bool has_enough_copies(struct change *change, const json_t *record)
{
    const struct volume *volume = config_volume(change->next, field(record, "volume"));
    json_auto_t *found = copies_survey(change->glusterd, volume, field(record, "id"));
    AUTO(inventory) inventory = inventory_take(volume, record, found);

    return inventory && inventory_spare(inventory, COPIES_LIKELY) >= 0;
}

int snapshots_detach(struct change *change, const gfid_t *node, const char *host)
{
    json_auto_t *records = snapshots_all(change->next, SNAPSHOT_READY);
    int ret = 0;

    for (size_t i = 0; i < json_array_size(records) && ret == 0; i++) {
        json_t *record = json_array_get(records, i);
        if (!copies_forget(record, node))
            continue;
        if (!command_truth(change->request, "force"))
            return refuse(change,
                          "%s is part of existing snapshot. Remove those snapshots before "
                          "proceeding, or move their copies with 'gluster snapshot repair'",
                          host);
        if (!has_enough_copies(change, record))
            return refuse(change,
                          "Snapshot %s cannot do without its copy on %s. Move that with "
                          "'gluster snapshot repair', or delete the snapshot",
                          field(record, "name"), host);
        ret = snapshot_put(change->next, record);
    }
    return ret;
}

static bool has_copy_below(const struct config *config, const char *top)
{
    json_auto_t *records = snapshots_all(config, NULL);
    const size_t bytes = strlen(top);

    for (size_t i = 0; i < json_array_size(records); i++)
        for (size_t j = 0; j < snapshot_width(json_array_get(records, i)); j++) {
            const json_t *entry = snapshot_entry(json_array_get(records, i), j);
            const gfid_t node = uuid_field(entry, "node");
            if (entry_has_copy(entry) && gfid_equal(&node, &config->node) &&
                strncmp(field(entry, "copy"), top, bytes) == 0 &&
                field(entry, "copy")[bytes] == '/')
                return true;
        }
    return false;
}

/* A clone's brick lies among the copies, and may be reset. */
int snapshots_check_brick(struct change *change, const struct brick *brick, const char *real)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const char *store = strstr(real, "/" SNAPSHOT_STORE);
    const char *after = store ? store + strlen("/" SNAPSHOT_STORE) : "x";
    gfid_t label;

    for (unsigned i = 0; i < config->volume_count; i++)
        if (gfid_equal(&config->volumes[i]->id, &change->id) &&
            brick_at(config->volumes[i], &config->node, brick->path) >= 0)
            return 0;
    if (*after == '/' || *after == '\0')
        return refuse(change, "Brick %s:%s is in " SNAPSHOT_STORE ", which is for snapshots only",
                      brick->host, brick->path);
    if (has_copy_below(config, real) || has_copy_below(config, brick->path))
        return refuse(change, "Brick %s:%s would contain snapshots of another brick", brick->host,
                      brick->path);
    AUTO_FD root = brick_dir_open(brick->path);
    if (root < 0 || brick_dir_label(root, &label) < 0 || !gfid_equal(&label, &change->id))
        return 0;
    for (unsigned i = 0; i < config->volume_count; i++)
        if (gfid_equal(&config->volumes[i]->id, &label) &&
            volume_restored_epoch(config->volumes[i]) > 0 && brick_has_contents(root) > 0)
            return refuse(change,
                          "Brick %s:%s has files from before the volume was restored from a "
                          "snapshot. Empty it first",
                          brick->host, brick->path);
    return 0;
}
