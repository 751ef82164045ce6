/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot create and clone. A clone is a snapshot of an activated snapshot, which becomes a volume
 * at its last commit. Changes are never held across a commit.
 *
 *     probe, commit "creating", prepare, hold, release, commit the basis, finish, commit "ready"
 *
 * With the basis, the leader can do the rest if this server fails. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "core/log.h"
#include "mgmt/command/recall.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/records/georep.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/topology.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/hold.h"
#include "mgmt/features/snapshots/inventory.h"
#include "mgmt/features/snapshots/marks.h"
#include "mgmt/features/snapshots/slot.h"
#include "mgmt/store/store.h"
#include "mgmt/volume/bricks/rebalance.h"

enum {
    PROBE_LIMIT_S = 30,
    HOLD_LIMIT_S = 15,
    SYNC_LIMIT_S = 300,
    CLEANUP_LIMIT_S = 30,
    MOVE_LIMIT_S = 25,
    ATTEMPTS_MAX = 8, /* of a snapshot whose replicas differ by a rename */
    PAUSE_STEP_MS = 40,
    BASIS_SIZE = 64,
    DESCRIPTION_BYTES_MAX = 1024,
    STAMP_BYTES = sizeof("_GMT-2000.01.01-00.00.00") - 1,
};

struct creation {
    struct operation operation;
    gfid_t id;
    char name[SNAPSHOT_NAME_MAX + 1];
    char basis[BASIS_SIZE];
    int64_t pause_us;
    uint64_t awaits_move_until_ns;
    bool may_repeat, must_repeat;
};

#define creation_in(change_) container_of(operation_in(change_), struct creation, operation)

/* --- the first commit ------------------------------------------------------------------------- */

static bool is_down(const json_t *reply)
{
    return command_number(reply, "errno", 0) == ENOTCONN;
}

/* For a clone: an empty brick beside the volume's present one. Without one the clone has fewer
 * replicas, like the volume, or else uses the old disk. */
static int entry_blank(struct change *change, struct snapshot *record,
                       const struct snapshot *source, size_t index, const json_t *reply)
{
    const struct volume *volume = config_volume(change->next, record->volume);
    AUTO(inventory) inventory = inventory_take(change->next, volume, source, NULL);
    const bool is_unreachable = command_truth(reply, "unreachable");

    if (!inventory)
        return -ENOMEM;
    const struct copy *copy = &inventory->copies[index];
    if (is_unreachable && !copy->is_stranded)
        return step_refuse(change, &record->entries[index], reply);
    struct snapshot_entry blank = copy->home
                                      ? inventory_entry_at_home(inventory, index, record, index + 1)
                                      : record->entries[index];
    blank.method = METHOD_BLANK;
    blank.absence = is_unreachable ? "its copy is on a server that does not respond"
                                   : "its copy is missing or not running";
    blank.dropped = answer_of(!copy->home &&
                              (is_unreachable || volume_set_size(volume) < inventory->set));
    return snapshot_entry_put(record, index, &blank, NULL);
}

static int entry_fill(struct change *change, struct snapshot *record, const json_t *replies,
                      size_t index)
{
    const json_t *reply = json_array_get(replies, index);
    struct snapshot_entry *entry = snapshot_entry(record, index);
    const int64_t error = command_number(reply, "errno", 0);
    AUTO(snapshot) source = snapshot_get(change->next, record->source);
    const struct snapshot_entry *original = snapshot_entry(source, index);

    if (original && original->stage == STAGE_FILLING)
        return entry_blank(change, record, source, index, reply);
    if (original && original->whole == ANSWER_YES)
        entry->whole = ANSWER_YES;
    if (!step_succeeded(reply) && !is_down(reply))
        return refuse_as(change,
                         error == EMEDIUMTYPE || error == EXDEV ? ERROR_NO_METHOD
                                                                : ERROR_MANAGEMENT,
                         step_refuse(change, entry, reply));
    if (quorum_has_vote(record, replies, index))
        return field_is_known(reply, "entry")
                   ? snapshot_entry_put(record, index, entry, json_object_get(reply, "entry"))
                   : -ENOMEM;
    if (source)
        return entry_blank(change, record, source, index, reply);
    entry->absence = is_down(reply) ? "it is not running" : "self-heal has not filled it yet";
    return 0;
}

/* The replies are not of one instant, so a late one can have a floor above an early one's stamp. */
static json_t *bricks_probe(struct glusterd *glusterd, const struct snapshot *record)
{
    json_auto_t *replies = steps_run(glusterd, record, "probe", NULL, PROBE_LIMIT_S);

    for (size_t i = 0; i < json_array_size(replies); i++)
        if (step_succeeded(json_array_get(replies, i)) && !quorum_has_vote(record, replies, i))
            return steps_run(glusterd, record, "probe", NULL, PROBE_LIMIT_S);
    return TAKE(replies);
}

/* A moving brick is offline for a few seconds, and the snapshot would lack its copy. */
static bool awaits_move(struct creation *creation, const struct volume *volume,
                        const json_t *replies)
{
    if (!creation->awaits_move_until_ns && move_stage_get(volume) >= MOVE_NEXT)
        creation->awaits_move_until_ns = env_now_ns() + MOVE_LIMIT_S * NS_PER_S;
    for (size_t i = 0; i < json_array_size(replies); i++)
        if (is_down(json_array_get(replies, i)))
            return env_now_ns() < creation->awaits_move_until_ns;
    return false;
}

/* original: the snapshot that is being cloned and served as `source`, or NULL. */
static int record_begin(struct creation *creation, const struct volume *source,
                        const struct snapshot *original)
{
    struct operation *operation = &creation->operation;
    struct change *change = &operation->change;
    const char *volume = original ? original->volume : source->name;
    struct snapshot *record = snapshot_new(source, volume, creation->name, &creation->id);

    snapshot_free(operation->record);
    operation->record = record;
    if (!record || !(record->owner = snapshot_keep(record, uuid_to_json(&change->next->node))) ||
        (original && !(record->source = snapshot_keep(record, json_string(original->id)))))
        return -ENOMEM;
    if (original) {
        record->forced = answer_of(original->forced == ANSWER_YES || original->slots > 0);
    } else {
        record->forced = answer_of(command_truth(operation->request, "force"));
        record->description = command_text(operation->request, "description", NULL);
        record->schedule = command_text(operation->request, "schedule", NULL);
    }
    int ret = 0;
    json_auto_t *replies = bricks_probe(change->glusterd, record);
    if (!original && awaits_move(creation, source, replies))
        return -ESTALE;
    for (size_t i = 0; i < record->width && ret == 0; i++)
        ret = replies ? entry_fill(change, record, replies, i) : -ENOMEM;
    ret = ret ?: quorum_check(change, record) ?: quorum_narrow(change, record);
    for (size_t i = record->width; ret == 0 && i-- > 0;)
        if (record->entries[i].dropped == ANSWER_YES)
            snapshot_entry_remove(record, i);
    return ret ?: snapshot_put(change->next, record);
}

/* A brick takes one snapshot at a time. -ESTALE makes the command wait and try again. */
static int check_idle(const struct config *config, const char *volume, const char *source,
                      const char *name)
{
    AUTO(snapshot) records = snapshots_all(config, SNAPSHOT_CREATING);

    for_each_snapshot(record, records)
        if (strcmp(record->name, name) == 0 ||
            (strcmp(record->volume, volume) == 0 && strcmp(record->source, source) == 0))
            return -ESTALE;
    return 0;
}

static int volume_check(struct change *change, const struct volume *volume, const char *name)
{
    if (!volume)
        return refuse_as(change, ERROR_NO_VOLUME,
                         refuse(change, "Volume (%s) does not exist ", name));
    if (volume->status != VOLUME_STARTED)
        return refuse_as(change, ERROR_NOT_STARTED,
                         refuse(change, "volume %s is not started", name));
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (volume->bricks[i].is_decommissioned)
            return refuse_as(change, ERROR_REBALANCING,
                             refuse(change, "Bricks are being removed from volume %s", name));
    if (task_status(change->glusterd, volume) == REBALANCE_RUNNING)
        return refuse_as(change, ERROR_REBALANCING,
                         refuse(change, "rebalance process is running for the volume %s", name));
    const int64_t limit = limit_hard(change->next, volume);
    const bool replaces = (limit_is_enabled(change->next, AUTO_DELETE) &&
                           holds_count(volume, NULL) < limit) ||
                          command_truth(operation_in(change)->request, "replaces");
    if ((int64_t)snapshot_count(volume) >= limit && !replaces) /* the oldest goes afterwards */
        return refuse_as(change, ERROR_HARD_LIMIT,
                         refuse(change,
                                "The number of existing snaps has reached the effective maximum "
                                "limit of %lld, for the volume (%s). Please delete few snapshots "
                                "before taking further snapshots.",
                                (long long)limit, name));
    return 0;
}

/* It changes when files may have moved between the bricks. */
static char *basis_format(const struct volume *volume, char text[BASIS_SIZE])
{
    char id[UUID_TEXT_SIZE] = "";
    struct volume_task task;

    if (task_get(volume, &task))
        gfid_format(&task.id, id);
    snprintf(text, BASIS_SIZE, "%lld/%s", (long long)volume_topology_epoch(volume), id);
    return text;
}

static int create_prepare(struct change *change)
{
    struct creation *creation = creation_in(change);
    const char *name = field(creation->operation.request, "volume");
    const struct volume *volume = config_volume(change->next, name);
    AUTO(snapshot) existing = snapshot_named(change->next, creation->name);

    if (existing)
        return refuse_as(change, ERROR_SNAPSHOT_EXISTS,
                         refuse(change, "Snapshot %s already exists", creation->name));
    int ret = check_idle(change->next, name, "", creation->name)
                  ?: volume_check(change, volume, name);
    if (ret < 0)
        return ret;
    basis_format(volume, creation->basis);
    return record_begin(creation, volume, NULL);
}

/* --- the copies ------------------------------------------------------------------------------- */

static int phase_run(struct operation *operation, const char *verb, entry_filter *filter,
                     unsigned limit_s, json_t **ret_replies)
{
    json_decref(*ret_replies);
    *ret_replies = steps_run(operation->change.glusterd, operation->record, verb, filter, limit_s);
    return steps_check(&operation->change, operation->record, *ret_replies);
}

/* A file system takes its snapshot at one instant, so one brick alone needs no recall. */
static int writers_recall(struct operation *operation)
{
    const struct snapshot *record = operation->record;
    const struct snapshot_entry *first = &record->entries[0];

    if (*record->source ||
        (record->width == 1 && (*first->device || entry_uses(first, METHOD_BTRFS))))
        return 0;
    operation->change.name = record->volume;
    int ret = leases_recall(&operation->change, RECALL_WRITERS);
    operation->change.name = "";
    return ret;
}

static bool has_renames_of(const json_t *reply, const json_t *other)
{
    const json_t *own = json_object_get(reply, "renames"), *its = json_object_get(other, "renames");

    for (size_t i = 0; own && i < (size_t)command_number(other, "recent", 0); i++) {
        size_t at = 0;
        while (at < json_array_size(own) &&
               !json_equal(json_array_get(own, at), json_array_get(its, i)))
            at++;
        if (at == json_array_size(own))
            return false;
    }
    return true;
}

/* Heal treats each directory alone, and would leave the file with both names. */
static bool splits_rename(const struct snapshot *record, const json_t *held)
{
    const size_t set = (size_t)record->set;

    for (size_t i = 0; i < record->width; i++)
        for (size_t j = i - i % set; j < i - i % set + set; j++)
            if (!has_renames_of(json_array_get(held, i), json_array_get(held, j)))
                return true;
    return false;
}

/* The bricks reply one after another, so a late one may know of a stamp that an early one did not
 * have yet. If the loss is real, the next attempt does without that brick. */
static int vote_miss(struct creation *creation, const struct snapshot_entry *entry)
{
    creation->must_repeat = creation->may_repeat;
    return creation->must_repeat
               ? -EAGAIN
               : refuse(&creation->operation.change, "Brick %s:%s has lost its vote meanwhile",
                        entry->host, entry->path);
}

/* All bricks are held before the first is released, so the copies are of one instant. */
static int capture(struct creation *creation)
{
    struct operation *operation = &creation->operation;
    const struct snapshot *record = operation->record;
    json_auto_t *held = NULL;
    int ret = phase_run(operation, "hold", entry_is_captured, HOLD_LIMIT_S, &held);
    json_auto_t *released = steps_run(operation->change.glusterd, record, "release",
                                      entry_is_captured, HOLD_LIMIT_S);

    for (size_t i = 0; i < record->width && ret == 0; i++) {
        const struct snapshot_entry *entry = snapshot_entry(record, i);
        if (entry_is_captured(entry) && !quorum_has_vote(record, held, i))
            ret = vote_miss(creation, entry);
        creation->pause_us = MAX(creation->pause_us,
                                 command_number(json_array_get(released, i), "pause-us", 0));
    }
    ret = ret ?: steps_check(&operation->change, record, released);
    if (ret < 0 || !splits_rename(record, held))
        return ret;
    creation->must_repeat = creation->may_repeat;
    return creation->must_repeat ? -EAGAIN
                                 : refuse(&operation->change,
                                          "At each of %d attempts, a rename had reached only some "
                                          "replicas. Try again",
                                          ATTEMPTS_MAX);
}

/* The leader ends a snapshot when it loses touch with the server that takes it. */
static int record_reload(struct operation *operation, struct snapshot **ret_record)
{
    *ret_record = snapshot_get(operation->change.next, operation->record->id);
    if (!snapshot_is(*ret_record, SNAPSHOT_CREATING))
        return refuse(&operation->change, "The pool gave it up, because this server did not reply");
    return 0;
}

static int basis_prepare(struct change *change)
{
    struct creation *creation = creation_in(change);
    AUTO(snapshot) record = NULL;
    const int ret = record_reload(&creation->operation, &record);

    if (ret < 0)
        return ret;
    record->basis = creation->basis;
    record->pause_us = creation->pause_us;
    return snapshot_put(change->next, record);
}

static int ready_prepare(struct change *change)
{
    struct creation *creation = creation_in(change);
    char basis[BASIS_SIZE];
    AUTO(snapshot) record = NULL;
    int ret = record_reload(&creation->operation, &record);

    if (ret < 0)
        return ret;
    const struct volume *volume = config_volume(change->next, record->volume);
    basis_format(volume, basis);
    if (strncmp(basis, record->basis, strlen(basis)) != 0) /* an old task may have been cleared */
        return refuse(change, "The volume's bricks were changed or rebalanced meanwhile");
    for_each_entry(entry, record)
        if (entry_has_copy(entry))
            entry->whole = quorum_is_whole(creation->operation.record, entry_index);
    record->owner = record->basis = "";
    record->state = SNAPSHOT_READY;
    return snapshot_put(change->next, record);
}

/* The leader may have done the same work, and ended first. */
static int creation_finish(struct creation *creation, change_fn *end)
{
    struct operation *operation = &creation->operation;
    const int ret = copies_finish(operation) ?: change_run(&operation->change, end);
    AUTO(config) config = pool_get(operation->change.glusterd->pool);
    AUTO(snapshot) record = snapshot_get(config, operation->record->id);
    const struct volume *clone = config_volume(config, creation->name);

    return snapshot_is(record, SNAPSHOT_READY) || (clone && gfid_equal(&clone->id, &creation->id))
               ? 0
               : ret;
}

static int attempt_run(struct creation *creation, change_fn *begin, change_fn *end)
{
    struct operation *operation = &creation->operation;
    struct glusterd *glusterd = operation->change.glusterd;
    json_auto_t *replies = NULL;
    struct running running;

    gfid_generate(&creation->id);
    running_begin(glusterd, &running, &creation->id);
    int ret = change_run(&operation->change, begin);
    const bool has_begun = ret == 0;
    if (ret == 0)
        ret = phase_run(operation, "prepare", entry_has_copy, SYNC_LIMIT_S, &replies);
    if (ret == 0)
        ret = writers_recall(operation) ?: capture(creation);
    if (ret == 0)
        ret = change_run(&operation->change, basis_prepare);
    if (ret == 0)
        ret = creation_finish(creation, end);
    running_end(&running);
    if (ret < 0 && has_begun && !snapshots_are_ending() &&
        snapshot_abort(glusterd, running.id) == 0) {
        AUTO_FREE char *problem = NULL; /* the leader goes on with what is left */
        (void)snapshot_settle(glusterd, running.id, env_now_ns() + CLEANUP_LIMIT_S * NS_PER_S,
                              &problem);
    }
    return ret;
}

/* The pauses add up to more than the second for which a brick calls a rename recent. */
static int creation_run(struct creation *creation, change_fn *begin, change_fn *end)
{
    for (unsigned attempt = 1;; attempt++) {
        creation->may_repeat = attempt < ATTEMPTS_MAX;
        creation->must_repeat = false;
        const int ret = attempt_run(creation, begin, end);
        if (!creation->must_repeat)
            return ret;
        env_sleep(attempt * PAUSE_STEP_MS * NS_PER_MS);
    }
}

/* --- create ----------------------------------------------------------------------------------- */

static int name_make(struct creation *creation, bool has_stamp)
{
    struct change *change = &creation->operation.change;
    const char *name = field(creation->operation.request, "name");
    const time_t now = env_wallclock().tv_sec;
    struct tm tm;

    if (strlen(name) + (has_stamp ? STAMP_BYTES : 0) > SNAPSHOT_NAME_MAX)
        return refuse(change, "snapname cannot exceed %d characters.", SNAPSHOT_NAME_MAX);
    if (!snapshot_name_is_valid(name) || strchr(name, '.'))
        return refuse(change, "Snapname can contain only alphanumeric, \"-\" and \"_\" characters");
    if (!has_stamp && (strcmp(name, "all") == 0 || strcmp(name, "volume") == 0))
        return refuse(change, "\"%s\" is a word of the commands, and cannot be a name", name);
    char *end = stpcpy(creation->name, name);
    if (has_stamp)
        strftime(end, STAMP_BYTES + 1, "_GMT-%Y.%m.%d-%H.%M.%S", gmtime_r(&now, &tm));
    return 0;
}

static size_t soft_limit_count(const struct config *config, const struct volume *volume,
                               const char *schedule)
{
    const int64_t left = limit_soft(config, volume) - holds_count(volume, NULL);

    (void)schedule;
    return limit_is_enabled(config, AUTO_DELETE) ? (size_t)MAX(left, 1) : KEEP_ALL;
}

static void limits_apply(struct glusterd *glusterd, json_t *reply)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field(reply, "volume"));

    if (volume && limit_is_enabled(config, AUTO_DELETE))
        snapshots_trim(glusterd, volume->name, NULL, soft_limit_count);
    else if (volume && (int64_t)snapshot_count(volume) > limit_soft(config, volume))
        json_object_set_new(reply, "soft-limit", json_true());
    if (!limit_is_enabled(config, ACTIVATE_ON_CREATE))
        return;
    json_auto_t *request = json_pack("{s:s}", "name", field(reply, "name"));
    json_auto_t *activated = snapshot_activate(request, glusterd);
    if (!step_succeeded(activated))
        json_object_set_new(reply, "notes",
                            json_sprintf("The snapshot could not be activated: %s",
                                         field(activated, "message")));
}

json_t *snapshot_create(const json_t *request, void *arg)
{
    struct creation creation = { .operation = operation_of(arg, request) };
    int ret = name_make(&creation, !command_truth(request, "no-timestamp"));

    if (ret == 0 && strlen(field(request, "description")) > DESCRIPTION_BYTES_MAX)
        ret = refuse(&creation.operation.change, "The description cannot exceed %d bytes",
                     DESCRIPTION_BYTES_MAX);
    ret = ret ?: creation_run(&creation, create_prepare, ready_prepare);
    json_t *reply = operation_answer(&creation.operation, ret);
    if (ret == 0) {
        log_info("snapshot", 0, "created %s of volume %s; changes were held for %lld ms",
                 creation.name, field(request, "volume"), (long long)creation.pause_us / 1000);
        limits_apply(arg, reply);
    }
    operation_fini(&creation.operation);
    return reply;
}

/* --- clone ------------------------------------------------------------------------------------ */

static int clone_name_check(struct change *change, const char *name)
{
    if (config_volume(change->next, name))
        return refuse_as(change, ERROR_VOLUME_EXISTS,
                         refuse(change, "Volume with name:%s already exists", name));
    if (name[0] == '-')
        return refuse(change, "\"%s\" cannot be the name of a volume.", name);
    if (change->next->volume_count >= VOLUMES_MAX)
        return refuse(change, "The pool already has the maximum of %d volumes", VOLUMES_MAX);
    return 0;
}

static int clone_prepare(struct change *change)
{
    struct creation *creation = creation_in(change);
    const char *name = field(creation->operation.request, "snapshot");
    AUTO(snapshot) source = snapshot_named(change->next, name);

    if (!source)
        return refuse(change, "Failed to find :%s snap", name);
    int ret = clone_name_check(change, creation->name);
    if (ret == 0 && source->active != ANSWER_YES)
        ret = refuse(change, "Snapshot %s is not activated", name);
    if (ret == 0)
        ret = check_idle(change->next, source->volume, source->id, creation->name);
    AUTO(volume) volume = ret < 0 ? NULL : snapshot_volume(change->next, source);
    if (!volume)
        return ret ?: -ENOMEM;
    basis_format(volume, creation->basis);
    return record_begin(creation, volume, source);
}

static char *secret_make(void)
{
    char text[UUID_TEXT_SIZE];
    gfid_t secret;

    gfid_generate(&secret);
    return strdup(gfid_format(&secret, text));
}

static int clone_fill(struct volume *clone, const struct volume *origin, struct snapshot *record)
{
    clone->id = snapshot_volume_id(record);
    clone->transport = origin->transport;
    clone->replica = origin->replica;
    clone->username = secret_make();
    clone->password = secret_make();
    if (!clone->username || !clone->password || volume_take_parking(clone, origin) < 0 ||
        option_set_add(&clone->options, &origin->options) < 0)
        return -ENOMEM;
    volume_drop_origin_options(clone);
    if (geo_is_secondary(origin)) /* no session feeds the clone */
        volume_drop_option(clone, "features.read-only");
    const bool has_default = bitrot_is_on(origin) && !volume_has(origin, BITROT_OPTION);
    int ret = volume_take_layout(clone, record)
                  ?: bitrot_inherit(clone, record->bitrot, has_default ? NULL : "Active");
    for (size_t i = 0; i < record->width && ret == 0; i++) {
        struct snapshot_entry *entry = &record->entries[i];
        const char *suffix = marks_suffix(entry->id);
        if (!suffix ||
            !(entry->id = snapshot_keep(record, json_sprintf("%s%s", clone->name, suffix))))
            return -EINVAL;
        ret = volume_take_brick(clone, entry, true);
    }
    return ret ?: policy_inherit(clone, origin);
}

static int volume_prepare(struct change *change)
{
    struct creation *creation = creation_in(change);
    char error[STORE_ERROR_SIZE];
    AUTO(snapshot) record = NULL;
    int ret = record_reload(&creation->operation, &record)
                  ?: clone_name_check(change, creation->name);
    AUTO(volume) clone = ret < 0 ? NULL : volume_new(creation->name);

    if (!clone)
        return ret ?: -ENOMEM;
    ret = clone_fill(clone, config_volume(change->next, record->volume), record);
    if (ret == 0 && store_check(change->next, clone, error) < 0)
        ret = refuse(change, "%s", error);
    return ret ?: snapshot_drop(change->next, record)
                      ?: config_put_volume(change->next, TAKE(clone));
}

json_t *snapshot_clone(const json_t *request, void *arg)
{
    struct creation creation = { .operation = operation_of(arg, request) };
    int ret = name_make(&creation, false) ?: creation_run(&creation, clone_prepare, volume_prepare);
    json_t *reply = operation_answer(&creation.operation, ret);

    if (ret == 0)
        json_object_set_new(reply, "uuid", uuid_to_json(&creation.id));
    operation_fini(&creation.operation);
    return reply;
}

/* --- after the command's server has failed ---------------------------------------------------- */

void snapshot_resume(struct glusterd *glusterd, const char *id)
{
    AUTO(config) config = pool_get(glusterd->pool);
    struct creation creation = { .operation = operation_of(glusterd, NULL) };
    const struct snapshot *record = creation.operation.record = snapshot_get(config, id);

    if (snapshot_is(record, SNAPSHOT_CREATING)) {
        assert(*record->basis);
        creation.id = snapshot_volume_id(record);
        snprintf(creation.name, sizeof(creation.name), "%s", record->name);
        const int ret = creation_finish(&creation,
                                        *record->source ? volume_prepare : ready_prepare);
        json_auto_t *reply = ret < 0 ? operation_answer(&creation.operation, ret)
                                     : json_pack("{s:s, s:s}", "name", record->name, "volume",
                                                 record->volume);
        log_info("snapshot", 0, "resumed %s: %s", creation.name,
                 ret < 0 ? field(reply, "message") : "it is complete");
        if (ret == 0 && !*record->source)
            limits_apply(glusterd, reply);
        if (ret < 0 && !snapshots_are_ending())
            (void)snapshot_abort(glusterd, id); /* otherwise the next round tries again */
    }
    operation_fini(&creation.operation);
}
