/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The leader's part of a repair. Each round looks at the disks and heal daemons, and commits at
 * most one change, provided that no command has changed the record meanwhile. */
#include <errno.h>

#include "core/log.h"
#include "mgmt/features/snapshots/repair/repair.h"

enum {
    STEP_LIMIT_S = 30,
    ROUNDS_MAX = 8, /* in a row, before schedules and deletions are run */
};

struct round {
    struct operation operation; /* its record is the next version */
    const struct snapshot *before;
    struct snapshot *discards;
};

/* --- records ---------------------------------------------------------------------------------- */

struct snapshot *discards_new(void)
{
    json_auto_t *json = json_pack("{s:i}", "type", VOLUME_DISTRIBUTE);

    return json ? snapshot_of_json(json) : NULL;
}

static int discards_put(struct config *next, const struct snapshot *record,
                        const struct snapshot *discards)
{
    struct snapshot work = *discards; /* borrows its entries */
    char text[SNAPSHOT_ID_SIZE];
    gfid_t id;

    if (work.width == 0)
        return 0;
    for_each_entry(gone, discards)
        for_each_entry(kept, record)
            assert(!gfid_equal(&gone->node, &kept->node) || strcmp(gone->copy, kept->copy) != 0);
    gfid_generate(&id);
    work.id = snapshot_id_format(&id, text);
    work.part_of = record->id;
    work.name = record->name;
    work.volume = record->volume;
    work.state = SNAPSHOT_DELETING;
    work.since = env_wallclock().tv_sec;
    work.set = 1;
    return snapshot_put(next, &work);
}

int repair_put(struct config *next, const struct snapshot *record, struct snapshot *discards)
{
    return snapshot_put(next, record) ?: discards_put(next, record, discards);
}

int repair_forget(struct config *next, struct snapshot *record)
{
    AUTO(snapshot) discards = discards_new();

    if (!discards)
        return -ENOMEM;
    record->repair = (struct snapshot_repair){ 0 };
    for_each_entry(entry, record) {
        if (plan_discard(discards, entry->former) < 0)
            return -ENOMEM;
        free(TAKE(entry->former));
    }
    return discards_put(next, record, discards);
}

void repair_estimate(const struct snapshot *record, const json_t *sizes, size_t index,
                     struct snapshot_entry *entry)
{
    const size_t set = (size_t)record->set, first = index - index % set;
    const bool is_arbiter = snapshot_is_arbiter(record, index);

    entry->bytes = entry->shared_bytes = 0;
    for (size_t i = first; i < first + set; i++) {
        const json_t *size = json_array_get(sizes, i);
        entry->bytes = MAX(entry->bytes, field_number(size, is_arbiter ? "inode-bytes" : "bytes"));
        if (!is_arbiter)
            entry->shared_bytes = MAX(entry->shared_bytes, field_number(size, "shared-bytes"));
    }
}

/* --- one round -------------------------------------------------------------------------------- */

static json_t *steps(const struct round *round, const char *verb, entry_filter *filter)
{
    return steps_run(round->operation.change.glusterd, round->before, verb, filter, STEP_LIMIT_S);
}

/* Takes the reason. */
static int give_up(struct round *round, json_t *reason)
{
    log_warn("snapshot", 0, "cannot repair %s: %s", round->before->name,
             json_string_value(reason) ?: "");
    round->operation.record->repair_error = snapshot_keep(round->operation.record, reason);
    return plan_abandon(round->operation.record, round->discards);
}

static int give_up_at(struct round *round, const struct snapshot_entry *entry, const json_t *reply)
{
    round->operation.record->lacked_space = field_number(reply, "errno") == ENOSPC;
    return give_up(round, json_sprintf("Brick %s:%s: %s", entry->host, entry->path,
                                       field(reply, "message")));
}

static bool is_unmade(const struct snapshot_entry *entry)
{
    return entry->stage == STAGE_FILLING && entry->is_lost;
}

static bool is_unshared(const struct snapshot_entry *entry)
{
    return entry->stage == STAGE_UNSHARED;
}

static bool any_entry(const struct snapshot *record, entry_filter *filter)
{
    for_each_entry(entry, record)
        if (filter(entry))
            return true;
    return false;
}

static int sizes_note(struct round *round)
{
    json_auto_t *sizes = steps(round, "measure", entry_has_copy);

    for_each_entry(entry, round->operation.record)
        if (is_unmade(entry) && entry->bytes == NUMBER_ABSENT)
            repair_estimate(round->before, sizes, entry_index, entry);
    return 0;
}

static int blanks_make(struct round *round)
{
    json_auto_t *replies = steps(round, "make-blank", is_unmade);

    for_each_entry(entry, round->operation.record) {
        const json_t *reply = json_array_get(replies, entry_index);
        if (step_succeeded(reply))
            entry->is_lost = false;
        else if (json_is_object(reply) && !command_truth(reply, "unreachable"))
            return give_up_at(round, entry, reply);
    }
    return 0;
}

/* Sharing only saves space, so an error ends it. */
static int blocks_share(struct round *round)
{
    json_auto_t *replies = steps(round, "share", is_unshared);

    for_each_entry(entry, round->operation.record) {
        const json_t *reply = json_array_get(replies, entry_index);
        if (is_unshared(entry) && field_number(reply, "errno") != EAGAIN &&
            (!command_truth(reply, "unreachable") || entry->is_lost))
            entry->stage = STAGE_COMPLETE;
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

    for_each_entry(entry, round->before)
        if (field_number(json_array_get(first, entry_index), "errno") == ENOSPC)
            return give_up_at(round, entry, json_array_get(first, entry_index));
    if (!is_healed(inventory, first))
        return 0;
    json_auto_t *second = steps(round, "heal-state", entry_has_copy);
    return json_equal(first, second) ? plan_complete(inventory, round->discards) : 0;
}

static bool is_enough(const struct inventory *inventory, unsigned states)
{
    if (inventory->record->repair.is_forced)
        return inventory_has_data(inventory, states);
    return inventory_spare(inventory, states) >= 0;
}

static int round_decide(struct round *round, const struct config *config,
                        const struct volume *volume)
{
    struct snapshot *record = round->operation.record;
    json_auto_t *found = copies_survey(round->operation.change.glusterd, volume, record->id);
    AUTO(inventory) inventory = inventory_take(config, volume, record, found);

    if (!inventory)
        return -ENOMEM;
    inventory_note_losses(inventory);
    quorum_reinstate(round->operation.change.glusterd, inventory);
    if (!is_enough(inventory, COPIES_POSSIBLE))
        return give_up(round, json_string("The copies from which it was being rebuilt are gone"));
    record->repair.is_running = true;
    record->active = answer_of(record->active == ANSWER_YES);
    if (!is_enough(inventory, COPIES_CERTAIN))
        return 0;
    if (any_entry(record, is_unshared))
        return blocks_share(round);
    if (!plan_has_work(inventory)) {
        log_info("snapshot", 0, "%s is repaired", record->name);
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
    AUTO(snapshot) now = snapshot_get(change->next, round->before->id);

    if (!now || !snapshot_equal(now, round->before))
        return -ECANCELED;
    int ret = repair_put(change->next, round->operation.record, round->discards);
    if (ret != -E2BIG)
        return ret;
    snapshot_free(round->operation.record);
    round->operation.record = TAKE(now);
    while (round->discards->width > 0)
        snapshot_entry_remove(round->discards, 0);
    ret = give_up(round, json_string("The volume has too many bricks"));
    return ret ?: repair_put(change->next, round->operation.record, round->discards);
}

/* The one that has begun, or else the newest. */
static struct snapshot *repair_next(const struct volume *volume)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_READY);
    const struct snapshot *next = NULL;

    for_each_snapshot(record, records)
        if (record->repair.is_queued && !(next && next->repair.is_running))
            next = record;
    return snapshot_copy(next);
}

/* Returns whether it has changed a record. */
static bool round_run(struct glusterd *glusterd, const char *name)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    AUTO(snapshot) before = volume ? repair_next(volume) : NULL;
    AUTO(snapshot) discards = discards_new();
    struct round round = { operation_of(glusterd, NULL), before, discards };

    round.operation.record = discards ? snapshot_copy(before) : NULL;
    const bool has_changed = round.operation.record && round_decide(&round, config, volume) == 0 &&
                             !snapshot_equal(before, round.operation.record) &&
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
