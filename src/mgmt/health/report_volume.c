/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/report_volume.h"

#include <stdio.h>

#include "mgmt/command/servers.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/records/sideline.h"
#include "mgmt/config/records/spread.h"
#include "mgmt/config/task.h"
#include "mgmt/config/volume.h"
#include "mgmt/health/file_system.h"
#include "mgmt/health/redundancy.h"
#include "mgmt/health/survey.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/store/store_text.h"
#include "mgmt/volume/view.h"
#include "rpc/json_fields.h"

struct join {
    const struct config *config;
    const struct volume *volume;
    json_t *report, *surveys;
};

static json_t *part_in(const struct join *join, const json_t *survey)
{
    return json_object_get(json_object_get(survey, "volumes"), join->volume->name);
}

static json_t *get_below(const json_t *object, const char *first, const char *second,
                         const char *third)
{
    return json_object_get(json_object_get(json_object_get(object, first), second), third);
}

/* Whether this server's heal daemon reaches a brick, or else any of those that heal its set: true,
 * false, or NULL if none has said. */
static json_t *seen_by_healers(const struct join *join, const char *id)
{
    const json_t *here = part_in(join, survey_of(join->surveys, &join->config->node));
    json_t *seen = get_below(here, "standings", "connected", id);

    if (seen)
        return seen;
    for (void *at = json_object_iter(join->surveys); at && !json_is_true(seen);
         at = json_object_iter_next(join->surveys, at)) {
        const json_t *part = part_in(join, json_object_iter_value(at));
        seen = get_below(part, "standings", "connected", id) ?: seen;
    }
    return seen;
}

/* The name of a server whose heal daemon has long been without the brick, or NULL. */
static json_t *server_cut_off_from(const struct join *join, const char *id)
{
    for (void *at = json_object_iter(join->surveys); at;
         at = json_object_iter_next(join->surveys, at)) {
        const json_t *survey = json_object_iter_value(at), *part = part_in(join, survey);
        if (json_is_false(get_below(part, "standings", "connected", id)) &&
            json_integer_value(get_below(part, "standings", "lost-ms", id)) > RECONNECT_LIMIT_MS)
            return json_object_get(survey, "name");
    }
    return NULL;
}

/* --- bricks ----------------------------------------------------------------------------------- */

static const char *brick_state_of(const struct join *join, const json_t *survey,
                                  const json_t *process, const char *id)
{
    if (join->volume->status != VOLUME_STARTED)
        return "stopped";
    if (!field_is(survey, "state", "up")) /* bricks outlive their glusterd */
        return json_is_true(seen_by_healers(join, id)) ? "up" : "unknown";
    if (command_truth(json_object_get(process, "watch"), "failed")) /* it ends later */
        return "down";
    if (field_is_known(json_object_get(process, "watch"), "hung-ms"))
        return "unresponsive";
    if (command_truth(process, "online") || field_is_known(process, "clients"))
        return "up";
    return field_number(process, "pid") > 0 ? "unresponsive" : "down";
}

/* The brick's own heal daemon fills it, and knows best. */
static json_t *fill_of(const struct join *join, const json_t *own, const char *id)
{
    if (json_is_true(get_below(own, "standings", "connected", id)))
        return get_below(own, "standings", "unfilled", id);
    for (void *at = json_object_iter(join->surveys); at;
         at = json_object_iter_next(join->surveys, at)) {
        json_t *fill = get_below(part_in(join, json_object_iter_value(at)), "standings", "unfilled",
                                 id);
        if (fill)
            return fill;
    }
    return NULL;
}

/* The longer of what the entries need at the rate so far, and the large files in progress. */
static long long heal_seconds_left(const json_t *figures, const json_t *pending)
{
    const double rate = json_number_value(json_object_get(figures, "rate"));
    const double entries_s = rate > 0 ? json_number_value(pending) / rate + 1 : -1;

    if (pending && json_integer_value(pending) == 0)
        return 0;
    return MAX((long long)MIN(entries_s, INT32_MAX), command_number(figures, "seconds-left", -1));
}

static void heal_add(const struct join *join, const json_t *part, const json_t *process,
                     const char *id, json_t *row)
{
    /* A daemon that connected between its two replies has not told the brick's standing. */
    const bool is_sound = !json_is_false(get_below(part, "standings", "connected", id));
    const json_t *figures = is_sound ? get_below(part, "progress", "bricks", id) : NULL;
    const json_t *fill = fill_of(join, part, id);
    json_t *pending = json_object_get(field_is_known(process, "pending") ? process : figures,
                                      "pending");
    const long long left_s = heal_seconds_left(figures, pending);
    const json_t *stuck = json_array_get(json_object_get(figures, "stuck"), 0);

    json_object_update_new(
        row, json_pack("{s:b, s:O?, s:O?, s:o?, s:O?, s:o?}", "filled", !fill, "pending", pending,
                       "split-brain", json_object_get(figures, "split-brain"), "seconds-left",
                       left_s < 0 ? NULL : json_integer(left_s), "heal-error",
                       json_object_get(stuck, "reason"), "fill",
                       fill ? json_pack("{s:s, s:o?, s:b}", "state", field_text(fill, "state"),
                                        "missing",
                                        field_number(fill, "missing") < 0
                                            ? NULL
                                            : json_integer(field_number(fill, "missing")),
                                        "has-changes", command_truth(fill, "has-changes"))
                            : NULL));
    field_put(row, "heal-stalled",
              json_incref(json_object_get(json_object_get(part, "stalled"), id)));
    field_put(row, "lacks-source", json_boolean(command_truth(figures, "lacks-source")));
}

static void process_add(const json_t *process, json_t *row)
{
    static const char *const keys[] = { "pid", "port", "uptime-ms", "clients", "quarantine" };
    static const char *const disk_keys[][2] = { { "size", "size-total" },
                                                { "free", "size-free" },
                                                { "inodes", "inodes-total" },
                                                { "inodes-free", "inodes-free" } };
    const bool runs = field_number(process, "pid") > 0;

    for (unsigned i = 0; i < ARRAY_SIZE(keys); i++)
        field_put(row, keys[i], runs ? json_incref(json_object_get(process, keys[i])) : NULL);
    /* Without its process, the directory may be the empty mount point of a missing disk. */
    for (unsigned i = 0; i < ARRAY_SIZE(disk_keys); i++)
        field_put(row, disk_keys[i][0],
                  runs ? json_incref(
                             json_object_get(json_object_get(process, "disk"), disk_keys[i][1]))
                       : NULL);
    const json_t *watch = json_object_get(process, "watch");
    field_put(row, "disk-hung-ms", json_incref(json_object_get(watch, "hung-ms")));
    field_put(row, "disk-latency-ms", json_incref(json_object_get(watch, "latency-ms")));
    field_put(row, "sync-us", json_incref(json_object_get(watch, "sync-us")));
    field_put(row, "sync-slow-ms", json_incref(json_object_get(watch, "slow-ms")));
    field_put(row, "sync-fast-ms", json_incref(json_object_get(watch, "fast-ms")));
    field_put(row, "mistaken-client", json_incref(json_object_get(watch, "mistaken-client")));
    field_put(row, "barred-files", json_incref(json_object_get(watch, "barred-files")));
    field_put(row, "file-system", runs ? file_system_row(process) : NULL);
    field_put(row, "outdated", json_boolean(command_truth(process, "outdated")));
    field_put(row, "error", json_incref(json_object_get(process, "error")));
}

static void gaps_note(const struct join *join, const json_t *survey, const json_t *row)
{
    const char *gap = NULL;

    if (!field_is(row, "state", "up") || !field_is(survey, "state", "up"))
        return;
    if (field_is_known(survey, "version") && !field_is_known(row, "clients"))
        gap = "did not reply in time";
    else if (field_is_known(survey, "version") && !field_is_known(row, "size"))
        gap = "did not report its free space in time";
    else if (join->volume->type != VOLUME_DISTRIBUTE && command_truth(row, "filled") &&
             !brick_has_heal_figures(row))
        gap = "has incomplete heal figures";
    else if (file_system_is_unchecked(row))
        gap = "has ZFS settings that could not be read yet";
    if (gap)
        field_append(join->report, "incomplete",
                     json_sprintf("Brick %s %s.", field_text(row, "name"), gap));
}

static json_t *brick_row(const struct join *join, unsigned index)
{
    const struct volume *volume = join->volume;
    const struct brick *brick = &volume->bricks[index];
    const json_t *survey = survey_of(join->surveys, &brick->node), *part = part_in(join, survey);
    const json_t *process = json_object_get(json_object_get(part, "bricks"), brick->path);
    json_auto_t *id_text = heal_brick_id(volume, index);
    const char *id = id_text ? json_string_value(id_text) : "";
    json_t *row = json_pack("{s:o, s:s, s:o, s:s, s:s}", "name", brick_name_view(brick), "server",
                            command_text(survey, "name", brick->host), "path",
                            json_string(brick->path), "role",
                            volume->arbiter && (index + 1) % volume->replica == 0 ? "arbiter"
                                                                                  : "data",
                            "state", brick_state_of(join, survey, process, id));

    process_add(process, row);
    field_put(row, "cut-off-server", json_incref(server_cut_off_from(join, id)));
    heal_add(join, part, process, id, row);
    if (sideline_choice(volume, index) != (int)index)
        gaps_note(join, survey, row);
    return row;
}

/* --- sets ------------------------------------------------------------------------------------- */

static json_t *thin_arbiter_row(const struct join *join, unsigned set)
{
    const struct volume *volume = join->volume;
    char id[VOLUME_NAME_MAX + 32];

    if (!volume->thin_arbiter)
        return NULL;
    snprintf(id, sizeof(id), "%s-ta-%u", volume->name, (set + 1) * (volume->replica + 1) - 1);
    return json_pack("{s:s?, s:O?}", "host",
                     option_set_get(&volume->others, STORE_THIN_ARBITER "/hostname"), "connected",
                     seen_by_healers(join, id));
}

/* A late reply says nothing about a brick; a server that cannot be reached does. */
static bool is_in_doubt(const struct join *join, unsigned first, const json_t *set)
{
    const json_t *thin_arbiter = json_object_get(set, "thin-arbiter");

    for_each_in(brick, set, "bricks") {
        const gfid_t *node = &join->volume->bricks[first + brick_index].node;
        if (field_is(brick, "state", "unknown") &&
            field_is(survey_of(join->surveys, node), "state", "slow"))
            return true;
    }
    return json_is_object(thin_arbiter) && !field_is_known(thin_arbiter, "connected");
}

static bool has_glusterfs_clients(const struct join *join, unsigned index)
{
    const struct brick *brick = &join->volume->bricks[index];
    const json_t *part = part_in(join, survey_of(join->surveys, &brick->node));

    return field_number(get_below(part, "bricks", brick->path, "watch"), "older-clients") > 0;
}

/* Clients omit a sidelined brick only if it agrees, and all bricks of its set are up and filled. */
static void sideline_mark(const struct join *join, unsigned first, const json_t *set)
{
    const int choice = sideline_choice(join->volume, first);

    for_each_in(brick, set, "bricks")
        if (choice < 0 || !field_is(brick, "state", "up") || !command_truth(brick, "filled"))
            return;
    if (!has_glusterfs_clients(join, (unsigned)choice))
        field_put(json_array_get(json_object_get(set, "bricks"), (unsigned)choice - first), "state",
                  json_string("sidelined"));
}

static json_t *set_row(const struct join *join, unsigned first, unsigned size)
{
    json_t *set = json_pack("{s:n, s:n, s:o?, s:[]}", "available", "redundancy", "thin-arbiter",
                            thin_arbiter_row(join, first / size), "bricks");

    for (unsigned i = first; i < MIN(first + size, join->volume->brick_count); i++)
        field_append(set, "bricks", brick_row(join, i));
    if (join->volume->status != VOLUME_STARTED)
        return set;
    sideline_mark(join, first, set);
    const int least = set_redundancy(join->volume, set, ASSUME_NOTHING, NULL);
    if (is_in_doubt(join, first, set) &&
        least != set_redundancy(join->volume, set, ASSUME_UNKNOWN_UP, NULL))
        return set;
    field_put(set, "available", json_boolean(least >= 0));
    field_put(set, "redundancy", json_integer(least));
    return set;
}

/* --- sums over the sets ----------------------------------------------------------------------- */

/* Bricks that share a file system share its size, as in `df` on a mount. */
static double brick_sharers(const struct volume *volume, const struct brick *brick)
{
    const unsigned share_ppm = brick_share_ppm(volume, (unsigned)(brick - volume->bricks));
    unsigned count = 0;

    if (share_ppm)
        return (double)SHARE_WHOLE_PPM / share_ppm;
    for (unsigned i = 0; brick->fsid && i < volume->brick_count; i++)
        count += volume->bricks[i].fsid == brick->fsid &&
                 gfid_equal(&volume->bricks[i].node, &brick->node);
    return MAX(count, 1);
}

/* The fullest data brick stands for its set. */
static void capacity_add(const struct volume *volume, json_t *row)
{
    const struct brick *configured = volume->bricks;
    const unsigned shares = volume->disperse ? volume->disperse - volume->redundancy : 1;
    long long size = 0, used = 0;

    for_each_in(set, row, "sets") {
        long long set_size = 0, set_free = 0;
        for_each_in(brick, set, "bricks") {
            const double sharers = brick_sharers(volume, configured++);
            const long long brick_free = field_number(brick, "free") / sharers;
            if (!field_is(brick, "role", "data") || !field_is_known(brick, "size") ||
                (set_size && brick_free >= set_free))
                continue;
            set_size = field_number(brick, "size") / sharers;
            set_free = brick_free;
        }
        if (set_size == 0)
            return;
        size += shares * set_size;
        used += shares * (set_size - set_free);
    }
    field_put(row, "size", json_integer(size));
    field_put(row, "used", json_integer(used));
}

static json_t *least_redundancy(const json_t *row)
{
    json_t *least = NULL;

    for_each_in(set, row, "sets") {
        json_t *own = json_object_get(set, "redundancy");
        if (json_is_null(own))
            return NULL;
        if (!least || json_integer_value(own) < json_integer_value(least))
            least = own;
    }
    return json_incref(least);
}

static void spreads_report(const struct join *join, json_t *row)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(join->config);
    const struct brick *configured = join->volume->bricks;

    if (!disks || !field_is_known(row, "redundancy"))
        return;
    for_each_in(set, row, "sets") {
        struct spread spread = spread_empty(0);
        for_each_in(brick, set, "bricks") {
            if (field_is(brick, "state", "up") && command_truth(brick, "filled"))
                spread_add(&spread, location_of_brick(disks, configured));
            configured++;
        }
        spread_report(&spread, (int)field_number(set, "redundancy"), set);
        spread_report(&spread, (int)field_number(set, "redundancy"), row);
    }
}

static json_t *heal_sum(const json_t *row)
{
    long long pending = 0, split = 0, left_s = -1;

    for_each_in(set, row, "sets") {
        long long set_split = 0;
        for_each_in(brick, set, "bricks") {
            set_split = MAX(set_split, field_number(brick, "split-brain"));
            if (field_number(brick, "pending") > 0)
                left_s = MAX(left_s, command_number(brick, "seconds-left", -1));
        }
        pending += set_pending(set);
        split += set_split;
    }
    return json_pack("{s:I, s:I, s:o?}", "pending", pending, "split-brain", split, "seconds-left",
                     pending > 0 && left_s < 0 ? NULL : json_integer(MAX(left_s, 0)));
}

/* --- sums over the servers -------------------------------------------------------------------- */

static json_t *clients_sum(const struct join *join)
{
    json_auto_t *table = json_object();
    json_t *rows = json_array();

    for (void *server = json_object_iter(join->surveys); server;
         server = json_object_iter_next(join->surveys, server)) {
        json_t *own = json_object_get(part_in(join, json_object_iter_value(server)), "clients");
        for (void *at = json_object_iter(own); at; at = json_object_iter_next(own, at))
            survey_add_client(table, json_object_iter_key(at), json_object_iter_value(at));
    }
    for (void *at = json_object_iter(table); at; at = json_object_iter_next(table, at))
        json_array_append(rows, json_object_iter_value(at));
    return rows;
}

/* The slowest server decides how far the task is. One that has not replied counts as running. */
static json_t *task_sum(const struct join *join)
{
    static const char *const sums[][2] = { { "files", "files" },
                                           { "bytes", "size" },
                                           { "failures", "failures" } };
    long long percent = 100, left_s = 0;
    bool is_running = false, has_failed = false;
    struct volume_task task;

    if (!task_get(join->volume, &task))
        return NULL;
    json_t *row = json_pack("{s:s, s:i, s:i, s:i, s:n}", "kind",
                            task.kind == REBALANCE_REMOVE   ? "remove-brick"
                            : task.kind == REBALANCE_LAYOUT ? "fix-layout"
                                                            : "rebalance",
                            "files", 0, "bytes", 0, "failures", 0, "error");
    for (void *at = json_object_iter(join->surveys); at;
         at = json_object_iter_next(join->surveys, at)) {
        const json_t *own = json_object_get(part_in(join, json_object_iter_value(at)), "task");
        const long long status = field_number(own, "status");
        gfid_t node;
        if (!status) {
            is_running |= gfid_parse(json_object_iter_key(at), &node) == 0 &&
                          server_has_brick(&node, join->volume);
            continue;
        }
        for (unsigned i = 0; i < ARRAY_SIZE(sums); i++)
            field_add(row, sums[i][0], field_number(own, sums[i][1]));
        if (*field_text(own, "note"))
            field_put(row, "error", json_string(field_text(own, "note")));
        has_failed |= status == REBALANCE_FAILED;
        is_running |= status == REBALANCE_RUNNING;
        percent = MIN(percent, status == REBALANCE_COMPLETE ? 100 : field_number(own, "percent"));
        left_s = MAX(left_s, status == REBALANCE_RUNNING ? field_number(own, "left-s") : 0);
    }
    field_put(row, "state",
              json_string(task.is_stopped ? "stopped"
                          : is_running    ? "running"
                          : has_failed    ? "failed"
                                          : "completed"));
    field_put(row, "percent", json_integer(is_running ? MIN(percent, 99) : percent));
    field_put(row, "seconds-left", left_s ? json_integer(left_s) : NULL);
    return row;
}

/* --- the volume ------------------------------------------------------------------------------- */

static json_t *layout_text(const struct volume *volume, unsigned sets)
{
    char prefix[16] = "";

    if (volume->type == VOLUME_DISTRIBUTE)
        return sets == 1 ? json_string("single brick") : json_sprintf("distribute %u", sets);
    if (sets > 1)
        snprintf(prefix, sizeof(prefix), "%u x ", sets);
    if (volume->type == VOLUME_DISPERSE)
        return json_sprintf("%sdisperse %u redundancy %u", prefix, volume->disperse,
                            volume->redundancy);
    return json_sprintf("%sreplica %u%s", prefix, volume->replica,
                        volume->arbiter        ? " arbiter 1"
                        : volume->thin_arbiter ? " thin-arbiter 1"
                                               : "");
}

void report_add_volume(json_t *report, const struct config *config, const struct volume *volume,
                       json_t *surveys)
{
    static const char *const states[] = { "created", "started", "stopped" };
    const struct join join = { config, volume, report, surveys };
    const unsigned size = MAX(volume_set_size(volume), 1);
    json_t *row = json_pack("{s:s, s:o, s:s, s:s, s:s, s:o, s:n, s:n, s:n, s:n, s:o?, s:o, s:[]}",
                            "name", volume->name, "id", uuid_to_json(&volume->id), "state",
                            states[volume->status], "status", "healthy", "type",
                            volume->type == VOLUME_REPLICATE  ? "replicate"
                            : volume->type == VOLUME_DISPERSE ? "disperse"
                                                              : "distribute",
                            "layout", layout_text(volume, volume->brick_count / size), "redundancy",
                            "size", "used", "heal", "rebalance", task_sum(&join), "clients",
                            clients_sum(&join), "sets");

    for (unsigned first = 0; first < volume->brick_count; first += size)
        field_append(row, "sets", set_row(&join, first, size));
    field_put(row, "redundancy", least_redundancy(row));
    spreads_report(&join, row);
    capacity_add(volume, row);
    if (volume->type != VOLUME_DISTRIBUTE)
        field_put(row, "heal", heal_sum(row));
    field_append(report, "volumes", row);
}
