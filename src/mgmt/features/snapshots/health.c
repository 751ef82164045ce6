/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/snapshots/health.h"

#include "core/age.h"
#include "mgmt/config/records/spread.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/repair/repair.h"
#include "mgmt/features/snapshots/schedule.h"
#include "rpc/human.h"

enum {
    RECENT_MAX = 10,
    NAMED_MAX = 5,
    CLEANUP_S = 600, /* that a server which is up gets for its work */
    LATE_S = 5,      /* added to a schedule's interval */
};

/* In the form of copies_survey. */
static json_t *copies_in(json_t *surveys, const struct volume *volume)
{
    json_t *found = json_object();

    for (void *at = json_object_iter(surveys); at; at = json_object_iter_next(surveys, at)) {
        const json_t *survey = json_object_iter_value(at);
        json_t *copies = json_object_get(json_object_get(survey, "copies"), volume->name);
        if (copies || field_is(survey, "state", "unreachable"))
            field_put(found, json_object_iter_key(at), json_incref(copies));
    }
    return found;
}

/* A server or disk that is down has a finding of its own. */
static const char *state_of(const struct inventory *inventory)
{
    bool is_degraded = false, is_stranded = false, is_partial = false, is_unknown = false;

    if (inventory_spare(inventory, COPIES_POSSIBLE) < 0 && !inventory->record->repair.is_queued)
        return inventory_has_data(inventory, COPIES_POSSIBLE) ? "doubtful" : "lost";
    for_each_entry(entry, inventory->record) {
        const struct copy *copy = &inventory->copies[entry_index];
        const bool is_rebuilt = plan_rebuilds(inventory, entry_index);
        is_degraded |= (is_rebuilt && entry_has_copy(entry)) || copy->state == COPY_FILLING;
        is_partial |= is_rebuilt || entry->whole == ANSWER_NO;
        is_stranded |= copy->is_stranded;
        is_unknown |= copy->state != COPY_PRESENT;
    }
    if (inventory->record->repair.is_queued)
        return "repairing";
    if (is_degraded || plan_surplus(inventory) > 0)
        return "degraded";
    if (is_partial && plan_has_work(inventory))
        return "partial";
    return is_stranded ? "stranded" : is_unknown ? "unknown" : "healthy";
}

static void spreads_report(const struct disk_list *disks, const struct inventory *inventory,
                           json_t *row)
{
    for (size_t first = 0; first < inventory->width; first += inventory->set) {
        struct spread spread = spread_empty(0);
        for (size_t i = first; i < first + inventory->set; i++) {
            const struct snapshot_entry *entry = &inventory->record->entries[i];
            if (inventory->copies[i].state == COPY_PRESENT &&
                !snapshot_is_arbiter(inventory->record, i))
                spread_add(&spread,
                           location_of(disks, &entry->node, entry->path, (uint64_t)entry->fsid));
        }
        spread_report(&spread, inventory_set_spare(inventory, first, COPIES_CERTAIN), row);
    }
}

static json_t *redundancy_rows(const struct config *config, const struct volume *volume,
                               struct snapshot *records, json_t *surveys)
{
    json_auto_t *found = copies_in(surveys, volume);
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    json_t *rows = json_array();

    for_each_snapshot(record, records) {
        AUTO(inventory) inventory = inventory_take(config, volume, record, found);
        int present = 0;
        if (!inventory || !disks)
            continue;
        for (size_t j = 0; j < inventory->width; j++)
            present += inventory->copies[j].state == COPY_PRESENT;
        json_t *row = json_pack("{s:s, s:s, s:i, s:i, s:i}", "name", record->name, "state",
                                state_of(inventory), "copies", present, "bricks",
                                (int)inventory->width, "redundancy",
                                inventory_spare(inventory, COPIES_CERTAIN));
        spreads_report(disks, inventory, row);
        json_array_append_new(rows, row);
    }
    return rows;
}

static json_t *snapshots_summary(const struct config *config, const struct volume *volume,
                                 json_t *surveys)
{
    AUTO(snapshot) records = snapshots_reverse(snapshots_of(volume, SNAPSHOT_READY));
    const size_t count = snapshots_length(records);
    json_t *recent = json_array();

    for_each_snapshot(record, records)
        if (json_array_size(recent) < RECENT_MAX)
            json_array_append_new(recent, json_pack("{s:s, s:I, s:b}", "name", record->name, "time",
                                                    (json_int_t)record->time, "active",
                                                    record->active == ANSWER_YES));
    return json_pack("{s:I, s:I, s:O?, s:o, s:o}", "count", (json_int_t)count, "limit",
                     (json_int_t)limit_hard(config, volume), "latest",
                     json_object_get(json_array_get(recent, 0), "time"), "recent", recent, "all",
                     redundancy_rows(config, volume, records, surveys));
}

/* Geo-replication deletes such a snapshot once it is sent, so it is not worth a repair. */
static bool is_being_sent(struct snapshot *records, const json_t *row)
{
    for_each_snapshot(record, records)
        if (field_is(row, "name", record->name))
            return strncmp(record->schedule ?: "", SNAPSHOT_GEO_SOURCE,
                           strlen(SNAPSHOT_GEO_SOURCE)) == 0;
    return false;
}

/* Reports the snapshots in that state, if there are any. */
static bool state_report(struct finding *f, const char *state, const char *what)
{
    json_auto_t *names = json_array();
    AUTO(snapshot) records = NULL;

    for_each_in(row, json_object_get(f->volume, "snapshots"), "all") {
        if (!field_is(row, "state", state))
            continue;
        records = records ?: snapshots_of(f->configured, SNAPSHOT_READY);
        if (strcmp(state, "partial") != 0 || !is_being_sent(records, row))
            json_array_append(names, json_object_get(row, "name"));
    }
    json_auto_t *list = snapshot_names_join(names, NAMED_MAX);
    if (json_array_size(names) > 0)
        finding_text(f, "Snapshots of volume %s %s: %s.", f->name, what,
                     json_string_value(list) ?: "");
    return json_array_size(names) > 0;
}

static void copies_lost(struct finding *f)
{
    if (state_report(f, "lost", "have too few copies left to be read")) {
        finding_fix(f, NULL, "gluster snapshot delete <SNAPSHOT>");
    } else if (state_report(f, "doubtful", "have only a copy left that may be out of date")) {
        finding_fix(f, NULL, "gluster snapshot repair volume %s force", f->name);
        finding_advice(f, "Files that waited for self-heal when the snapshot was taken then "
                          "keep their older state. To avoid that, put an old disk back.");
    }
}

static void space_advise(struct finding *f)
{
    AUTO(snapshot) records = snapshots_of(f->configured, SNAPSHOT_READY);

    for_each_snapshot(record, records)
        if (record->repair_error && record->lacked_space)
            finding_advice(
                f,
                "The latest repair lacked space. %s. First free some, move that brick to "
                "a larger disk, or delete the snapshot.",
                record->repair_error);
}

static void copies_missing(struct finding *f)
{
    bool has_loss = false;

    for_each_in(row, json_object_get(f->volume, "snapshots"), "all")
        has_loss |= field_is(row, "state", "degraded") &&
                    field_number(row, "copies") < field_number(row, "bricks");
    if (state_report(f, "degraded",
                     has_loss ? "have lost copies to disks that were replaced or removed"
                              : "have copies on disks that have left the volume") ||
        state_report(f, "repairing", "are being repaired"))
        finding_fix(f, NULL, "gluster snapshot repair volume %s", f->name);
    if (f->row)
        space_advise(f);
}

static void copies_partial(struct finding *f)
{
    if (state_report(f, "partial", "have less redundancy, because a brick was down or behind"))
        finding_fix(f, NULL, "gluster snapshot repair volume %s", f->name);
}

static void copies_stranded(struct finding *f)
{
    if (state_report(f, "stranded", "depend on disks that have left the volume"))
        finding_fix(f, NULL, "gluster snapshot delete <SNAPSHOT>");
}

static void schedule_overdue(struct finding *f)
{
    json_auto_t *schedules = schedules_of(f->configured);

    for (size_t i = 0; f->configured->status == VOLUME_STARTED && i < json_array_size(schedules);
         i++) {
        const json_t *schedule = json_array_get(schedules, i);
        const int64_t age_s = age_distance(field_number(schedule, "last"), env_wallclock().tv_sec);
        if (age_s <= 2 * command_number(schedule, "every-s", 0) + LATE_S)
            continue;
        finding_text(f, "Schedule %s of volume %s has missed a snapshot.", field(schedule, "name"),
                     f->name);
        finding_fix(f, NULL, "gluster snapshot create manual %s", f->name);
        return;
    }
}

static void limit_reached(struct finding *f)
{
    const json_t *summary = json_object_get(f->volume, "snapshots");
    const int64_t count = command_number(summary, "count", 0);

    if (count == 0 || count < command_number(summary, "limit", 0) ||
        limit_is_enabled(f->config, AUTO_DELETE))
        return;
    finding_text(f, "Volume %s has %s and can have no more.", f->name,
                 human_count(count, "snapshot", "snapshots").text);
    finding_fix(f, NULL, "gluster snapshot delete <SNAPSHOT>");
}

static bool is_unreachable(const struct finding *f, const struct snapshot_entry *entry)
{
    char node[UUID_TEXT_SIZE];

    for_each_in(server, f->report, "servers")
        if (field_is(server, "uuid", gfid_format(&entry->node, node)))
            return field_is(server, "state", "unreachable");
    return false;
}

static void cleanup_pending(struct finding *f)
{
    AUTO(snapshot) records = snapshots_of(f->configured, SNAPSHOT_DELETING);

    for_each_snapshot(record, records) {
        const bool is_late = age_distance(record->since, env_wallclock().tv_sec) > CLEANUP_S;
        for_each_entry(entry, record) {
            if (entry->work == WORK_DONE || !(is_late || is_unreachable(f, entry)))
                continue;
            finding_text(f, "Server %s has not yet %s snapshot %s of volume %s, in %s.",
                         entry->host, entry->work == WORK_RESTORE ? "restored" : "removed",
                         record->name, f->name, entry->copy);
            return;
        }
    }
}

const struct finding_kind snapshot_findings[] = {
    { "SNAPSHOT_LOST", SEVERITY_CRITICAL, SCOPE_VOLUME, copies_lost,
      "If you still have the old disks or servers, put them back instead." },
    { "SNAPSHOT_DEGRADED", SEVERITY_WARNING, SCOPE_VOLUME, copies_missing,
      "Self-heal does not rebuild snapshots. Let the repair finish before"
      " you replace another disk." },
    { "SNAPSHOT_PARTIAL", SEVERITY_NOTICE, SCOPE_VOLUME, copies_partial, NULL },
    { "SNAPSHOT_STRANDED", SEVERITY_NOTICE, SCOPE_VOLUME, copies_stranded,
      "Keep those disks for as long as you need the snapshots. 'gluster "
      "snapshot status' names them." },
    { "SNAPSHOT_OVERDUE", SEVERITY_WARNING, SCOPE_VOLUME, schedule_overdue,
      "Taking one by hand shows the reason. The schedule tries again each minute." },
    { "SNAPSHOT_LIMIT", SEVERITY_NOTICE, SCOPE_VOLUME, limit_reached,
      "`gluster snapshot config` changes the limit, or deletes the oldest automatically." },
    { "SNAPSHOT_CLEANUP", SEVERITY_NOTICE, SCOPE_VOLUME, cleanup_pending,
      "It does so by itself once it runs and the brick's disk is mounted." },
    { 0 },
};

/* --- the survey and the report ---------------------------------------------------------------- */

static void ask_copies(const struct survey_question *question)
{
    field_put(question->result, question->volume->name,
              copies_find(question->volume, &question->survey->config->node,
                          question->survey->until_ns));
}

void snapshots_survey(struct survey *survey, json_t *reply)
{
    field_put(reply, "copies", json_object());
    for (unsigned i = 0; i < survey->config->volume_count; i++) {
        const struct survey_question question = { .survey = survey,
                                                  .volume = survey->config->volumes[i],
                                                  .result = json_object_get(reply, "copies") };
        if (snapshots_exist(question.volume) &&
            (!survey->only || strcmp(survey->only, question.volume->name) == 0))
            survey_ask(&question, ask_copies);
    }
}

void snapshots_report(const struct inquiry *inquiry, json_t *surveys, json_t *report)
{
    for_each_in(row, report, "volumes") {
        const struct volume *volume = config_volume(inquiry->config, field_text(row, "name"));
        field_put(row, "snapshots", snapshots_summary(inquiry->config, volume, surveys));
    }
}
