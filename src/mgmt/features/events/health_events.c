/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/events/health_events.h"

#include <stdio.h>
#include <string.h>

#include "mgmt/health/event.h"
#include "mgmt/health/redundancy.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

struct comparison {
    const json_t *report;
    int64_t now_ms;
    json_t *findings;                  /* that were raised and not yet cleared */
    json_t *old_facts, *facts;         /* of the previous report and of this one */
    json_t *old_unsettled, *unsettled; /* as in struct health_state */
    json_t *hidden;                    /* the subjects that the report cannot see */
    json_t *events;
};

/* --- facts: restarted bricks, heals and finished tasks ---------------------------------------- */

static void brick_compare(struct comparison *comparison, const char *volume, const json_t *brick)
{
    const char *name = field_text(brick, "name");
    const int64_t old_pid = field_number(comparison->old_facts, name);
    const int64_t pid = field_is(brick, "state", "up") ? field_number(brick, "pid") : 0;

    if (field_is(brick, "state", "stopped"))
        return;
    if (pid > 0 && old_pid > 0 && pid != old_pid) {
        json_t *event = event_new("BRICK_RESTARTED", volume, name,
                                  "The process of brick %s was restarted.", name);
        json_array_append_new(comparison->events, event_with(event, "severity", "notice"));
    }
    json_object_set_new(comparison->facts, name, json_integer(pid > 0 ? pid : old_pid));
}

/* The fact is the ID of the volume's latest task that has ended. */
static void task_compare(struct comparison *comparison, const char *volume, const json_t *task)
{
    const char *id = command_text(task, "id", NULL), *kind = field_text(task, "kind");
    const char *ended = field_text(comparison->old_facts, volume);
    const bool has_failed = field_is(task, "state", "failed");
    const bool has_ended = id && (has_failed || field_is(task, "state", "completed"));

    json_object_set_new(comparison->facts, volume, json_string(has_ended ? id : ended));
    if (!has_ended || strcmp(id, ended) == 0)
        return;
    json_t *event = event_new(
        has_failed ? "TASK_FAILED" : "TASK_COMPLETED", volume, kind,
        "The %s of volume %s has %s: %s moved, %s.", kind, volume,
        has_failed ? "failed" : "completed",
        human_count(field_number(task, "files"), "file", "files").text,
        human_count(field_number(task, "failures"), "failure", "failures").text);
    json_array_append_new(comparison->events,
                          event_with(event, "severity", has_failed ? "warning" : "info"));
}

/* The fact is "owed" while a brick that is not up misses changes, and then "running". Entries that
 * come and go while all bricks are up are no heal. */
static void heal_compare(struct comparison *comparison, const json_t *volume, const json_t *bricks)
{
    const char *name = field_text(volume, "name");
    json_auto_t *key = json_sprintf("%s heal", name);
    const char *stage = field_text(comparison->old_facts, json_string_value(key) ?: "");
    const bool has_entries = field_number(json_object_get(volume, "heal"), "pending") > 0;
    bool is_whole = true, is_certain = true;

    for (size_t i = 0; i < json_array_size(bricks); i++) {
        const json_t *brick = json_array_get(bricks, i);
        is_whole &= field_is(brick, "state", "up");
        is_certain &= brick_has_heal_figures(brick) && command_truth(brick, "filled");
    }
    if (!is_whole && has_entries && !*stage)
        stage = "owed";
    if (is_whole && strcmp(stage, "owed") == 0) {
        stage = "running";
        json_array_append_new(comparison->events,
                              event_new("HEAL_STARTED", name, name,
                                        "The bricks of volume %s are back, and its heal has begun.",
                                        name));
    }
    if (is_whole && is_certain && !has_entries && *stage)
        json_array_append_new(comparison->events,
                              event_new("HEAL_COMPLETED", name, name,
                                        "The heal of volume %s has completed.", name));
    else if (*stage && key)
        json_object_set_new(comparison->facts, json_string_value(key), json_string(stage));
}

static void volume_compare(struct comparison *comparison, const json_t *volume)
{
    const char *name = field_text(volume, "name");
    json_auto_t *bricks = report_bricks(volume);

    for (size_t i = 0; i < json_array_size(bricks); i++) {
        const json_t *brick = json_array_get(bricks, i);
        brick_compare(comparison, name, brick);
        if (field_is(brick, "state", "up") || field_is(brick, "state", "stopped"))
            continue;
        json_object_set(comparison->hidden, field_text(brick, "name"), json_true());
        json_object_set(comparison->hidden, name, json_true());
    }
    heal_compare(comparison, volume, bricks);
    task_compare(comparison, name, json_object_get(volume, "rebalance"));
}

/* --- findings --------------------------------------------------------------------------------- */

/* Notes that the report differs from what is known, and returns whether it has for long enough. */
static bool has_settled(struct comparison *comparison, const char *key)
{
    const int64_t first_ms = command_number(comparison->old_unsettled, key, comparison->now_ms);

    if (comparison->now_ms - first_ms >= FINDING_SETTLE_MS)
        return true;
    json_object_set_new(comparison->unsettled, key, json_integer(first_ms));
    return false;
}

static json_t *finding_event(const json_t *finding, const char *type, const char *prefix)
{
    const char *severity = field_text(finding, "severity");
    json_t *event = event_new(field_text(finding, "code"), command_text(finding, "volume", NULL),
                              field_text(finding, "subject"), "%s%s", prefix,
                              field_text(finding, "text"));

    if (event_severity_rank(severity) >= 0)
        event_with(event, "severity", severity);
    if (field_count(finding, "affects") > 0)
        json_object_set(event, "affects", json_object_get(finding, "affects"));
    return event_with(event, "type", type);
}

/* A finding whose severity changes is raised again. */
static void finding_raise(struct comparison *comparison, const char *key, const json_t *finding)
{
    const json_t *known = json_object_get(comparison->findings, key);
    const int64_t since = command_number(known, "since", field_number(comparison->report, "time"));

    if (known && field_is(known, "severity", field_text(finding, "severity")))
        return;
    if (!has_settled(comparison, key))
        return;
    json_t *kept = json_deep_copy(finding);
    json_object_set_new(kept, "since", json_integer(since));
    json_object_set_new(comparison->findings, key, kept);
    json_array_append_new(comparison->events, finding_event(finding, "raised", ""));
}

static void finding_clear(struct comparison *comparison, const char *key, const json_t *known)
{
    const double seconds = (double)field_number(comparison->report, "time") -
                           (double)field_number(known, "since");
    char prefix[64];

    if (json_object_get(comparison->hidden, field_text(known, "subject")) ||
        !has_settled(comparison, key))
        return;
    if (seconds < 120)
        snprintf(prefix, sizeof(prefix), "Resolved after %.0f s. It was: ", MAX(seconds, 0));
    else if (seconds < 7200)
        snprintf(prefix, sizeof(prefix), "Resolved after %.0f min. It was: ", seconds / 60);
    else
        snprintf(prefix, sizeof(prefix), "Resolved after %.0f h. It was: ", seconds / 3600);
    json_array_append_new(comparison->events, finding_event(known, "cleared", prefix));
    json_object_del(comparison->findings, key);
}

static void findings_compare(struct comparison *comparison)
{
    const json_t *findings = json_object_get(comparison->report, "findings");
    json_auto_t *gone = json_copy(comparison->findings);

    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *finding = json_array_get(findings, i);
        json_auto_t *key = json_sprintf("%s %s %s", field_text(finding, "code"),
                                        field_text(finding, "volume"),
                                        field_text(finding, "subject"));
        if (!key)
            return;
        finding_raise(comparison, json_string_value(key), finding);
        json_object_del(gone, json_string_value(key));
    }
    for (void *at = json_object_iter(gone); at; at = json_object_iter_next(gone, at))
        finding_clear(comparison, json_object_iter_key(at), json_object_iter_value(at));
}

json_t *health_events(struct health_state *state, const json_t *report, int64_t now_ms)
{
    const json_t *servers = json_object_get(report, "servers");
    const json_t *volumes = json_object_get(report, "volumes");
    json_auto_t *hidden = json_object();

    if (!json_is_object(json_object_get(state->known, "findings")))
        json_object_set_new(state->known, "findings", json_object());
    struct comparison comparison = { .report = report,
                                     .now_ms = now_ms,
                                     .findings = json_object_get(state->known, "findings"),
                                     .old_facts = json_object_get(state->known, "facts"),
                                     .facts = json_object(),
                                     .old_unsettled = state->unsettled,
                                     .unsettled = json_object(),
                                     .hidden = hidden,
                                     .events = json_array() };
    for (size_t i = 0; i < json_array_size(servers); i++)
        if (!field_is(json_array_get(servers, i), "state", "up"))
            json_object_set(hidden, field_text(json_array_get(servers, i), "name"), json_true());
    for (size_t i = 0; i < json_array_size(volumes); i++)
        volume_compare(&comparison, json_array_get(volumes, i));
    findings_compare(&comparison);
    json_object_set_new(state->known, "facts", comparison.facts);
    json_decref(state->unsettled);
    state->unsettled = comparison.unsettled;
    return comparison.events;
}

static void rows_replace(json_t *copy, const json_t *part, const char *list, const char *key,
                         const char *volume)
{
    json_t *rows = json_array();

    for_each_in(row, copy, list)
        if (!field_is(row, key, volume))
            json_array_append(rows, row);
    for_each_in(row, part, list)
        if (field_is(row, key, volume))
            json_array_append(rows, row);
    json_object_set_new(copy, list, rows);
}

void health_events_splice(json_t *copy, const char *volume, const json_t *part)
{
    rows_replace(copy, part, "volumes", "name", volume);
    rows_replace(copy, part, "findings", "volume", volume);
}
