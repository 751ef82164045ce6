/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Replies about snapshots, as text. */
#include <string.h>
#include <time.h>

#include "cli/snapshot/snapshot.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

static const char *text_of(const json_t *object, const char *key)
{
    return command_text(object, key, "");
}

static const char *time_text(time_t time, char text[SNAPSHOT_TEXT_SIZE])
{
    struct tm tm = { 0 };

    gmtime_r(&time, &tm);
    strftime(text, SNAPSHOT_TEXT_SIZE, "%Y-%m-%d %H:%M:%S +0000", &tm);
    return text;
}

const char *snapshot_created(const json_t *snapshot, char text[SNAPSHOT_TEXT_SIZE])
{
    return time_text(number_of(snapshot, "time"), text);
}

const char *snapshot_state(const json_t *snapshot)
{
    return command_truth(snapshot, "active") ? "Started" : "Stopped";
}

const char *snapshot_brick_group(const json_t *snapshot, const json_t *brick)
{
    if (!*text_of(brick, "method"))
        return "Pending Snapshot";
    return command_truth(snapshot, "active") ? command_text(brick, "group", "N/A")
                                             : "N/A (Deactivated Snapshot)";
}

const char *snapshot_brick_pid(const json_t *brick, char text[SNAPSHOT_TEXT_SIZE])
{
    snprintf(text, SNAPSHOT_TEXT_SIZE, "%lld", number_of(brick, "pid"));
    return number_of(brick, "pid") > 0 ? text : "N/A";
}

/* --- changes ---------------------------------------------------------------------------------- */

static int notes_show(const struct order *order)
{
    if (*text_of(order->reply, "notes"))
        complain("%s", text_of(order->reply, "notes"));
    return 0;
}

int snapshot_done_show(const struct order *order)
{
    const char *verb = order_text(order, "verb"), *name = text_of(order->reply, "name");

    if (strcmp(verb, "restore-path") == 0)
        return snapshot_restore_path_show(order);
    if (strcmp(verb, "create") == 0)
        say("snapshot create: success: Snap %s created successfully", name);
    else if (strcmp(verb, "clone") == 0)
        say("snapshot clone: success: Clone %s created successfully", name);
    else if (strcmp(verb, "hold") == 0)
        say("Snapshot hold: %s: Snap held successfully", name);
    else
        say("Snapshot %s: %s: Snap %sd successfully", verb, name, verb);
    if (command_truth(order->reply, "soft-limit"))
        say("Warning: Soft-limit of volume (%s) is reached. Snapshot creation is not possible once "
            "hard-limit is reached.",
            order_text(order, "volume"));
    return notes_show(order);
}

/* Says so if there are none. */
static const json_t *listed(const struct order *order, const char *key)
{
    const json_t *list = json_object_get(order->reply, key);

    if (json_array_size(list) == 0)
        say("No snapshots present");
    return list;
}

int snapshot_delete_show(const struct order *order)
{
    const json_t *deleted = listed(order, "deleted");

    for (size_t i = 0; i < json_array_size(deleted); i++)
        say("snapshot delete: %s: snap removed successfully",
            text_of(json_array_get(deleted, i), "name"));
    return notes_show(order);
}

int snapshot_configure_show(const struct order *order)
{
    const json_t *request = order->request;
    const bool is_hard = json_object_get(request, "snap-max-hard-limit");
    const bool is_soft = json_object_get(request, "snap-max-soft-limit");

    if (!command_truth(request, "set"))
        return snapshot_config_show(order);
    if (is_hard || is_soft)
        say("snapshot config: %s%s%s for %s set successfully", is_hard ? "snap-max-hard-limit" : "",
            is_hard && is_soft ? " & " : "", is_soft ? "snap-max-soft-limit" : "",
            command_text(request, "volume", "System"));
    else
        say("snapshot config: %s successfully set", order->args[0]);
    return 0;
}

/* --- lists ------------------------------------------------------------------------------------ */

int snapshot_list_show(const struct order *order)
{
    const json_t *details = listed(order, "details");

    for (size_t i = 0; i < json_array_size(details); i++)
        say("%s", text_of(json_array_get(details, i), "name"));
    return 0;
}

static void info_head_show(const char *indent, const json_t *snapshot)
{
    char created[SNAPSHOT_TEXT_SIZE];

    say("%s%-25s : %s", indent, "Snapshot", text_of(snapshot, "name"));
    say("%s%-25s : %s", indent, "Snap UUID", text_of(snapshot, "uuid"));
    if (json_object_get(snapshot, "description"))
        say("%s%-25s : %s", indent, "Description", text_of(snapshot, "description"));
    say("%s%-25s : %s", indent, "Created", snapshot_created(snapshot, created));
    if (command_truth(snapshot, "held"))
        say("%s%-25s : %s", indent, "Held", "Yes");
}

static void info_volume_show(const json_t *snapshot)
{
    const json_t *origin = json_object_get(snapshot, "origin");
    const char *name = text_of(origin, "name");

    say("Snap Volumes:\n\n\t%-25s : %s", "Snap Volume Name", text_of(snapshot, "id"));
    say("\t%-25s : %s", "Origin Volume name", name);
    say("\tSnaps taken for %s      : %lld", name, number_of(origin, "count"));
    say("\tSnaps available for %s  : %lld", name, number_of(origin, "available"));
}

int snapshot_info_show(const struct order *order)
{
    const json_t *origin = json_object_get(order->reply, "origin");
    const json_t *details = origin ? json_object_get(order->reply, "details")
                                   : listed(order, "details");

    if (origin)
        say("%-25s : %s\n%-25s : %lld\n%-25s : %lld", "Volume Name", text_of(origin, "name"),
            "Snaps Taken", number_of(origin, "count"), "Snaps Available",
            number_of(origin, "available"));
    for (size_t i = 0; i < json_array_size(details); i++) {
        const json_t *snapshot = json_array_get(details, i);
        info_head_show(origin ? "\t" : "", snapshot);
        if (!origin)
            info_volume_show(snapshot);
        say("\t%-25s : %s\n ", "Status", snapshot_state(snapshot));
    }
    return 0;
}

static void brick_status_show(const json_t *snapshot, const json_t *brick)
{
    char pid[SNAPSHOT_TEXT_SIZE];

    say("\n\t%-17s :   %s", "Brick Path", text_of(brick, "name"));
    say("\t%-17s :   %s", "Volume Group", snapshot_brick_group(snapshot, brick));
    say("\t%-17s :   %s", "Brick Running", number_of(brick, "pid") > 0 ? "Yes" : "No");
    say("\t%-17s :   %s", "Brick PID", snapshot_brick_pid(brick, pid));
    say("\t%-17s :   %s", "Data Percentage", command_text(brick, "percent", "N/A"));
    say("\t%-17s :   %s%s", "LV Size", command_text(brick, "size", "N/A"),
        json_object_get(brick, "size") ? "\n" : "");
}

int snapshot_status_show(const struct order *order)
{
    const json_t *details = listed(order, "details");

    for (size_t i = 0; i < json_array_size(details); i++) {
        const json_t *snapshot = json_array_get(details, i);
        const json_t *bricks = json_object_get(snapshot, "bricks");
        say("\nSnap Name : %s\nSnap UUID : %s", text_of(snapshot, "name"),
            text_of(snapshot, "uuid"));
        if (field_is_known(snapshot, "frees"))
            say("Deleting Frees : %s%s", command_truth(snapshot, "estimated") ? "about " : "",
                human_bytes(field_number(snapshot, "frees")).text);
        else
            say("Deleting Frees : N/A");
        for (size_t j = 0; j < json_array_size(bricks); j++)
            brick_status_show(snapshot, json_array_get(bricks, j));
    }
    return 0;
}

static const char *interval_text(long long seconds, char text[SNAPSHOT_TEXT_SIZE])
{
    static const long long lengths[] = { 604800, 86400, 3600, 60, 1 };
    size_t unit = 0;

    while (seconds % lengths[unit] != 0)
        unit++;
    snprintf(text, SNAPSHOT_TEXT_SIZE, "%lld%c", seconds / lengths[unit], "wdhms"[unit]);
    return text;
}

int snapshot_schedule_show(const struct order *order)
{
    const json_t *schedules = json_object_get(order->reply, "schedules");
    char every[SNAPSHOT_TEXT_SIZE], last[SNAPSHOT_TEXT_SIZE];

    if (*order_text(order, "name")) {
        say("snapshot schedule: success");
        return 0;
    }
    if (json_array_size(schedules) == 0)
        say("No schedules present");
    else
        say("%-20s %-12s %6s %5s %6s  %s", "Volume", "Schedule", "Every", "Keep", "Taken",
            "Latest");
    for (size_t i = 0; i < json_array_size(schedules); i++) {
        const json_t *one = json_array_get(schedules, i);
        const long long at_s = number_of(one, "at-s");
        char at[64] = "";
        if (at_s > 0)
            snprintf(at, sizeof(at), "  (at %02lld:%02lld UTC)", at_s / 3600, at_s / 60 % 60);
        say("%-20s %-12s %6s %5lld %6lld  %s%s", text_of(one, "volume"), text_of(one, "name"),
            interval_text(number_of(one, "every-s"), every), number_of(one, "keep"),
            number_of(one, "count"),
            number_of(one, "count") > 0 ? time_text(number_of(one, "last"), last) : "-", at);
    }
    return 0;
}
