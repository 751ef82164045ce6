/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The leader's part of a repair. Each round looks at the disks and heal daemons, and commits at
 * most one change, provided that no command has changed the record meanwhile. */
#include <errno.h>

#include "core/log.h"
#include "mgmt/snapshots/repair/repair.h"

enum {
    STEP_LIMIT_S = 30,
    ROUNDS_MAX = 8, /* in a row, before schedules and deletions get their turn */
};

struct round {
    struct operation operation; /* its record is the next version */
    const json_t *before;
    json_t *discards;
};

/* --- records ---------------------------------------------------------------------------------- */

static int discards_put(struct config *next, const json_t *record, json_t *discards)
{
    char text[SNAPSHOT_ID_SIZE];
    gfid_t id;

    if (json_array_size(discards) == 0)
        return 0;
    gfid_generate(&id);
    json_auto_t *work = json_pack("{s:s, s:s, s:s, s:s, s:s, s:I, s:i, s:i, s:O}", "id",
                                  snapshot_id_format(&id, text), "part-of", field(record, "id"),
                                  "name", field(record, "name"), "volume", field(record, "volume"),
                                  "state", SNAPSHOT_DELETING, "since",
                                  (json_int_t)env_wallclock().tv_sec, "type", VOLUME_DISTRIBUTE,
                                  "set", 1, "bricks", discards);
    for_each_in(gone, work, "bricks")
        for_each_in(kept, record, "bricks")
            assert(!field_is(gone, "node", field(kept, "node")) ||
                   !field_is(gone, "copy", field(kept, "copy")));
    return work ? snapshot_put(next, work) : -ENOMEM;
}

int repair_put(struct config *next, const json_t *record, json_t *discards)
{
    return snapshot_put(next, record) ?: discards_put(next, record, discards);
}

int repair_forget(struct config *next, json_t *record)
{
    json_auto_t *discards = json_array();

    json_object_del(record, "repair");
    for_each_in(entry, record, "bricks") {
        json_t *former = json_object_get(entry, "former");
        if (entry_has_copy(former) && json_array_append(discards, former) < 0)
            return -ENOMEM;
        json_object_del(entry, "former");
    }
    return discards_put(next, record, discards);
}

long long repair_bytes(const json_t *record, const json_t *sizes, size_t index)
{
    const size_t set = (size_t)command_number(record, "set", 1), first = index - index % set;
    const char *key = snapshot_is_arbiter(record, index) ? "inode-bytes" : "bytes";
    long long bytes = 0;

    for (size_t i = first; i < first + set; i++)
        bytes = MAX(bytes, field_number(json_array_get(sizes, i), key));
    return bytes;
}

/* --- one round -------------------------------------------------------------------------------- */

static json_t *steps(const struct round *round, const char *verb, entry_filter *filter)
{
    return steps_run(round->operation.change.glusterd, round->before, verb, filter, STEP_LIMIT_S);
}

/* Takes the reason. */
static int give_up(struct round *round, json_t *reason)
{
    log_warn("snapshot", 0, "cannot repair %s: %s", field(round->before, "name"),
             json_string_value(reason) ?: "");
    field_put(round->operation.record, "repair-error", reason);
    return plan_abandon(round->operation.record, round->discards);
}

static int give_up_at(struct round *round, const json_t *entry, const json_t *reply)
{
    return give_up(round, json_sprintf("Brick %s:%s: %s", field(entry, "host"),
                                       field(entry, "path"), field(reply, "message")));
}

static bool is_unmade(const json_t *entry)
{
    return command_truth(entry, "filling") && command_truth(entry, "lost");
}

static bool is_unshared(const json_t *entry)
{
    return command_truth(entry, "unshared");
}

static bool any_entry(const json_t *record, entry_filter *filter)
{
    for_each_in(entry, record, "bricks")
        if (filter(entry))
            return true;
    return false;
}

static int sizes_note(struct round *round)
{
    json_auto_t *sizes = steps(round, "measure", entry_has_copy);

    for_each_in(entry, round->operation.record, "bricks")
        if (is_unmade(entry) && !field_is_known(entry, "bytes"))
            field_put(entry, "bytes",
                      json_integer(repair_bytes(round->before, sizes, entry_index)));
    return 0;
}

static int blanks_make(struct round *round)
{
    json_auto_t *replies = steps(round, "make-blank", is_unmade);

    for_each_in(entry, round->operation.record, "bricks") {
        const json_t *reply = json_array_get(replies, entry_index);
        if (step_succeeded(reply))
            json_object_del(entry, "lost");
        else if (json_is_object(reply) && !command_truth(reply, "unreachable"))
            return give_up_at(round, entry, reply);
    }
    return 0;
}

/* Sharing only saves space, so an error ends it. */
static int blocks_share(struct round *round)
{
    json_auto_t *replies = steps(round, "share", is_unshared);

    for_each_in(entry, round->operation.record, "bricks") {
        const json_t *reply = json_array_get(replies, entry_index);
        if (field_number(reply, "errno") != EAGAIN &&
            (!command_truth(reply, "unreachable") || command_truth(entry, "lost")))
            json_object_del(entry, "unshared");
    }
    return 0;
}

/* A new fragment brick is in no index until its root has been compared. */
static bool is_healed(const struct inventory *inventory, const json_t *replies)
{
    for (size_t i = 0; i < inventory->width; i++) {
        const json_t *reply = json_array_get(replies, i);
        const json_t *first = json_array_get(replies, i - i % inventory->set);
        if (plan_covers(inventory, i) &&
            (inventory->copies[i].state == COPY_MISSING || !command_truth(reply, "idle") ||
             field_number(reply, "root-version") != field_number(first, "root-version")))
            return false;
    }
    return true;
}

/* The heal of a directory adds entries behind a crawl. So the daemons are asked twice, and must
 * have healed nothing in between. */
static int heal_await(struct round *round, const struct inventory *inventory)
{
    json_auto_t *first = steps(round, "heal-state", entry_has_copy);

    for_each_in(entry, round->before, "bricks")
        if (field_number(json_array_get(first, entry_index), "errno") == ENOSPC)
            return give_up_at(round, entry, json_array_get(first, entry_index));
    if (!is_healed(inventory, first))
        return 0;
    json_auto_t *second = steps(round, "heal-state", entry_has_copy);
    return json_equal(first, second) ? plan_complete(inventory, round->discards) : 0;
}

static bool is_enough(const struct inventory *inventory, unsigned states)
{
    if (command_truth(json_object_get(inventory->record, "repair"), "force"))
        return inventory_has_data(inventory, states);
    return inventory_spare(inventory, states) >= 0;
}

static int round_decide(struct round *round, const struct volume *volume)
{
    json_t *record = round->operation.record;
    json_auto_t *found = copies_survey(round->operation.change.glusterd, volume,
                                       field(record, "id"));
    AUTO(inventory) inventory = inventory_take(volume, record, found);

    if (!inventory)
        return -ENOMEM;
    inventory_note_losses(inventory);
    quorum_reinstate(round->operation.change.glusterd, inventory);
    if (!is_enough(inventory, COPIES_POSSIBLE))
        return give_up(round, json_string("The copies from which it was being rebuilt are gone"));
    field_put(json_object_get(record, "repair"), "running", json_true());
    field_put(record, "active", json_boolean(command_truth(record, "active")));
    if (!is_enough(inventory, COPIES_CERTAIN))
        return 0;
    if (any_entry(record, is_unshared))
        return blocks_share(round);
    if (!plan_has_work(inventory)) {
        log_info("snapshot", 0, "%s is repaired", field(record, "name"));
        return plan_abandon(record, round->discards);
    }
    const int ret = plan_advance(inventory, record, round->discards);
    if (ret != 0)
        return ret < 0 ? ret : sizes_note(round);
    return any_entry(record, is_unmade) ? blanks_make(round) : heal_await(round, inventory);
}

static int round_prepare(struct change *change)
{
    struct round *round = container_of(operation_in(change), struct round, operation);
    json_auto_t *now = snapshot_get(change->next, field(round->before, "id"));

    if (!json_equal(now, round->before))
        return -ECANCELED;
    int ret = repair_put(change->next, round->operation.record, round->discards);
    if (ret != -E2BIG)
        return ret;
    json_decref(round->operation.record);
    round->operation.record = TAKE(now);
    json_array_clear(round->discards);
    ret = give_up(round, json_string("The volume has too many bricks"));
    return ret ?: repair_put(change->next, round->operation.record, round->discards);
}

/* The one that has begun, or else the newest. */
static json_t *repair_next(const struct volume *volume)
{
    json_auto_t *records = snapshots_of(volume, SNAPSHOT_READY);
    json_t *next = NULL;

    for (size_t i = 0; i < json_array_size(records) && !snapshot_is_in_repair(next); i++)
        if (field_is_known(json_array_get(records, i), "repair"))
            next = json_array_get(records, i);
    return json_incref(next);
}

/* Returns whether it has changed a record. */
static bool round_run(struct glusterd *glusterd, const char *name)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    json_auto_t *before = volume ? repair_next(volume) : NULL;
    json_auto_t *discards = json_array();
    struct round round = { operation_of(glusterd, NULL), before, discards };

    round.operation.record = json_deep_copy(before);
    const bool has_changed = round.operation.record && round_decide(&round, volume) == 0 &&
                             !json_equal(before, round.operation.record) &&
                             change_run(&round.operation.change, round_prepare) == 0;
    operation_fini(&round.operation);
    return has_changed;
}

void repairs_run(struct glusterd *glusterd, const struct volume *volume)
{
    for (unsigned i = 0; i < ROUNDS_MAX && !snapshots_are_ending(); i++)
        if (!round_run(glusterd, volume->name))
            break;
}
