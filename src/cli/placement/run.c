/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster pool disks, pool balance and pool drain. */
#include "cli/health/health.h"
#include "cli/health/terminal.h"
#include "cli/placement/placement.h"
#include "cli/table.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

/* A value that is null gives an empty cell. */
static struct human cell(const json_t *row, const char *key, struct human (*format)(long long))
{
    return field_is_known(row, key) ? format(field_number(row, key)) : (struct human){ "" };
}

static struct human plain(long long number)
{
    struct human result;

    snprintf(result.text, sizeof(result.text), "%lld", number);
    return result;
}

static int usage(const struct order *order)
{
    usage_print(order->kind);
    return STATUS_FAILED;
}

/* --- state ------------------------------------------------------------------------------------ */

void placement_tables_print(const json_t *placement)
{
    struct grid grid = grid_begin("DISK|STATE*|ZONE|CLASS|SIZE>|USED>|BRICKS>");

    for_each_in(disk, placement, "disks")
        grid_row(&grid, (const char *[]){ field_text(disk, "name"), field_text(disk, "state"),
                                          field_text(disk, "zone"), field_text(disk, "class"),
                                          cell(disk, "size", human_bytes).text,
                                          cell(disk, "used", human_bytes).text,
                                          cell(disk, "bricks", plain).text });
    grid_end(&grid);
    grid = grid_begin("MANAGED VOLUME|SIZE>|CLASS|REPAIR AFTER>|PLAN|PERCENT>");
    for_each_in(row, placement, "managed") {
        const struct human after = cell(row, "repair-after", human_seconds);
        grid_row(&grid,
                 (const char *[]){ field_text(row, "volume"), cell(row, "size", human_bytes).text,
                                   field_text(row, "class"), after.text[0] ? after.text : "off",
                                   field_text(row, "plan"), cell(row, "percent", plain).text });
    }
    grid_end(&grid);
    if (field_number(placement, "hold-seconds") > 0)
        say("\nRepairs are suspended for %s.", cell(placement, "hold-seconds", human_seconds).text);
}

static void space_rows_add(struct grid *grid, const json_t *disk)
{
    const json_t *space = json_object_get(disk, "space");

    for (size_t i = 0; json_is_object(space) && i < (field_count(space, "volumes") ?: 1); i++) {
        const json_t *row = json_array_get(json_object_get(space, "volumes"), i);
        grid_row(grid,
                 (const char *[]){ i ? "" : field_text(disk, "name"), field_text(row, "volume"),
                                   cell(row, "files", human_bytes).text,
                                   cell(row, "snapshots", human_bytes).text,
                                   cell(row, "trash", human_bytes).text,
                                   cell(i ? NULL : space, "former", human_bytes).text,
                                   cell(i ? NULL : space, "other", human_bytes).text });
    }
}

static void space_print(const json_t *reply)
{
    struct grid grid = grid_begin("OTHER FILE SYSTEM WITH BRICKS|SIZE>|USED>");

    for_each_in(fs, reply, "file-systems")
        grid_row(&grid,
                 (const char *[]){ field_text(fs, "name"), cell(fs, "size", human_bytes).text,
                                   cell(fs, "used", human_bytes).text });
    grid_end(&grid);
    grid = grid_begin("SPACE ON|VOLUME|FILES>|SNAPSHOTS>|TRASH>|FORMER BRICKS>|OTHER>");
    for_each_in(disk, reply, "disks")
        space_rows_add(&grid, disk);
    for_each_in(fs, reply, "file-systems")
        space_rows_add(&grid, fs);
    grid_end(&grid);
    grid = grid_begin("RESERVED FOR|BRICK|SIZE>|UNUSED>");
    for_each_in(row, reply, "reservations")
        grid_row(&grid, (const char *[]){ field_text(row, "volume"), field_text(row, "brick"),
                                          cell(row, "size", human_bytes).text,
                                          cell(row, "unused", human_bytes).text });
    grid_end(&grid);
    for_each_in(row, reply, "managed")
        if (field_number(row, "hard-linked") > 0)
            say("\nVolume %s has %s in files with hard links, which a balance does not move.",
                field_text(row, "volume"), cell(row, "hard-linked", human_bytes).text);
}

static void waits_print(const json_t *reply, const char *list, const char *key)
{
    for_each_in(row, reply, list) {
        json_auto_t *text = json_sprintf("%s: %s.", field_text(row, key),
                                         field_text(row, "waiting"));
        if (text && field_is_known(row, "waiting")) {
            putchar('\n');
            paragraph_print(0, STYLE_PLAIN, json_string_value(text));
        }
    }
}

static int state_show(struct order *order, const char *command)
{
    bool is_running = false;

    order_set(order, "command", json_string("pool-disks"));
    json_auto_t *reply = reply_fetch(order, TIMEOUT_S);
    if (!reply_has_failed(reply) && strcmp(command, "disks") == 0) {
        order_set(order, "command", json_string("pool-space"));
        json_auto_t *space = reply_fetch(order, TIMEOUT_S);
        if (!reply_has_failed(space)) /* it is only for the administrator */
            json_object_update(reply, space);
    }
    for_each_in(row, reply, "managed")
        is_running |= field_is_known(row, "plan") && !field_is(row, "plan", "stopped");
    if (!reply_has_failed(reply))
        say("The pool has %s. %s plan is running.",
            human_count(field_count(reply, "disks"), "disk", "disks").text,
            is_running ? "A" : "No");
    placement_tables_print(reply);
    space_print(reply);
    waits_print(reply, "managed", "volume");
    waits_print(reply, "repairs", "brick");
    return pool_outcome_show(order, reply, command);
}

int pool_disks_run(struct order *order)
{
    return order->count > 0 || order->cli->is_xml ? usage(order) : state_show(order, "disks");
}

/* --- plans ------------------------------------------------------------------------------------ */

static void plans_print(const json_t *reply)
{
    for_each_in(plan, reply, "plans")
        say("Volume %s: capacity %s -> %s, sets %lld -> %lld, about %s or more to move.",
            field_text(plan, "volume"), cell(plan, "size-before", human_bytes).text,
            cell(plan, "size-after", human_bytes).text, field_number(plan, "sets-before"),
            field_number(plan, "sets-after"), cell(plan, "bytes-to-move", human_bytes).text);
    if (field_count(reply, "plans") == 0 && !command_truth(reply, "resizes"))
        say("No volume needs to change.");
    for_each_in(note, reply, "notes")
        paragraph_print(0, STYLE_PLAIN, json_string_value(note) ?: "");
}

static json_t *verb_send(struct order *order, const char *verb)
{
    order_set(order, "verb", json_string(verb));
    return reply_fetch(order, TIMEOUT_S);
}

static int plan_run(struct order *order, const char *command, bool starts)
{
    json_auto_t *line = json_incref(json_object_get(order->request, "line"));

    json_object_del(order->request, "line"); /* only the start belongs in the history */
    json_auto_t *plan = verb_send(order, "plan");
    const bool moves = field_count(plan, "plans") > 0;
    if (!reply_has_failed(plan))
        plans_print(plan);
    if (reply_has_failed(plan) || !starts ||
        (!moves && !command_truth(plan, "resizes") && !field_is_known(order->request, "disk")))
        return pool_outcome_show(order, plan, command);
    if (moves &&
        !ask(order->cli, "No snapshot can be taken while files move. Do you want to start?"))
        return 0;
    order_set(order, "line", json_incref(line));
    json_auto_t *reply = verb_send(order, "start");
    if (!reply_has_failed(reply))
        say("pool %s: %s", command,
            moves ? "started. See 'gluster pool balance status'." : "success");
    return pool_outcome_show(order, reply, command);
}

int pool_balance_run(struct order *order)
{
    if (order->count > 1 || order->cli->is_xml)
        return usage(order);
    if (order->count == 0 || strcmp(order->args[0], "plan") == 0)
        return plan_run(order, "balance", order->count == 0);
    if (strcmp(order->args[0], "status") == 0)
        return state_show(order, "balance");
    if (strcmp(order->args[0], "stop") != 0)
        return usage(order);
    json_auto_t *reply = verb_send(order, "stop");
    if (!reply_has_failed(reply))
        say("pool balance: stopped");
    return pool_outcome_show(order, reply, "balance");
}

int pool_drain_run(struct order *order)
{
    const bool only_plans = order->count == 2 && strcmp(order->args[1], "plan") == 0;

    if ((order->count != 1 && !only_plans) || order->cli->is_xml)
        return usage(order);
    order_set(order, "disk", json_string(order->args[0]));
    return plan_run(order, "drain", !only_plans);
}
