/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster snapshot repair: shows the plan, asks, and follows the repair, which glusterd runs. */
#include <errno.h>

#include "cli/health/health.h"
#include "cli/health/terminal.h"
#include "cli/snapshot/snapshot.h"
#include "cli/table.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    REQUEST_LIMIT_S = 600,
    QUICK_POLLS = 10, /* a second apart; processes are still starting, which is no problem */
    POLL_S = 10,
};

static bool is_failure(const json_t *reply)
{
    return command_number(reply, "ret", -1) != 0;
}

static json_t *repair_ask(struct order *order, const char *action)
{
    order_set(order, "action", json_string(action));
    return reply_fetch(order, REQUEST_LIMIT_S);
}

static int outcome_show(const struct order *order, const json_t *reply)
{
    if (order->cli->is_json && reply_print_json(reply) != 0)
        return STATUS_FAILED;
    if (is_failure(reply) && !order->cli->is_json)
        complain("snapshot repair: failed: %s", field_text(reply, "message"));
    if (field_is_known(reply, "hint") && !order->cli->is_json)
        complain("Hint: %s", field_text(reply, "hint"));
    return is_failure(reply) ? STATUS_FAILED : 0;
}

/* --- the plan --------------------------------------------------------------------------------- */

static void needs_print(json_t *needs)
{
    struct grid grid = grid_begin("BRICK|COPIES>|NEEDS UP TO>|AVAILABLE>");
    bool may_not_fit = false;

    for (void *at = json_object_iter(needs); at; at = json_object_iter_next(needs, at)) {
        const json_t *need = json_object_iter_value(at);
        may_not_fit |= field_number(need, "bytes") > field_number(need, "free");
        grid_row(&grid, (const char *[]){ json_object_iter_key(at),
                                          human_count(field_number(need, "count"), "", "").text,
                                          human_bytes(field_number(need, "bytes")).text,
                                          human_bytes(field_number(need, "free")).text });
    }
    grid_end(&grid);
    if (json_object_size(needs) > 0)
        say("\nOn XFS and btrfs, each finished copy frees what it has in common with the volume.%s",
            may_not_fit ? "\nA snapshot that does not fit then is left as it is." : "");
}

static void needs_add(json_t *needs, const json_t *row)
{
    for_each_in(copy, row, "copies") {
        const char *brick = field_text(copy, "brick");
        if (!json_object_get(needs, brick))
            field_put(needs, brick, json_pack("{s:I}", "free", field_number(copy, "free")));
        field_add(json_object_get(needs, brick), "count", 1);
        field_add(json_object_get(needs, brick), "bytes", field_number(copy, "bytes"));
    }
}

/* Returns the names of those that can be repaired. */
static json_t *plan_print(const json_t *plan)
{
    json_auto_t *needs = json_object();
    json_t *names = json_array();

    for_each_in(row, plan, "snapshots") {
        const char *name = field_text(row, "name");
        const long long copies = (long long)field_count(row, "copies");
        const long long dropped = field_number(row, "dropped-replicas");
        if (field_is_known(row, "problem"))
            say("%s: cannot be repaired%s. %s.", name,
                command_truth(row, "repairable") ? " completely" : "", field_text(row, "problem"));
        if (!command_truth(row, "repairable"))
            continue;
        if (dropped > 0)
            say("%s: delete %s that the volume no longer has", name,
                human_count(dropped, "replica", "replicas").text);
        if (copies > 0)
            say("%s: rebuild %s", name, human_count(copies, "copy", "copies").text);
        else if (dropped == 0)
            say("%s: finish healing its copies", name);
        needs_add(needs, row);
        json_array_append(names, json_object_get(row, "name"));
    }
    needs_print(needs);
    return names;
}

static const json_t *problem_find(const json_t *reply)
{
    for_each_in(row, reply, "snapshots")
        if (field_is_known(row, "problem"))
            return row;
    return NULL;
}

/* --- progress --------------------------------------------------------------------------------- */

static json_t *status_line(const json_t *row, bool shows_waits)
{
    const char *name = field_text(row, "name");
    const char *problem = shows_waits ? field_text(row, "problem") : "";

    if (field_is(row, "state", "failed"))
        return json_sprintf("%s: failed. %s.", name, field_text(row, "problem"));
    if (field_is(row, "state", "idle"))
        return json_sprintf("%s: repaired", name);
    if (field_is(row, "state", "sharing"))
        return json_sprintf("%s: rebuilt, freeing space", name);
    json_auto_t *state = field_number(row, "bytes") == 0
                             ? json_string(field_text(row, "state"))
                             : json_sprintf("%s of %s copied",
                                            human_bytes(field_number(row, "bytes-done")).text,
                                            human_bytes(field_number(row, "bytes")).text);
    return json_sprintf("%s: %s%s%s", name, json_string_value(state) ?: "",
                        *problem ? "; waiting. " : "", problem);
}

static void line_print(const json_t *line)
{
    styled_print(STYLE_PLAIN, json_string_value(line) ?: "");
    putchar('\n');
    fflush(stdout);
}

static int status_run(struct order *order)
{
    json_auto_t *reply = repair_ask(order, "status");
    bool has_any = is_failure(reply);

    for_each_in(row, reply, "snapshots") {
        json_auto_t *line = status_line(row, true);
        if (field_is(row, "state", "idle"))
            continue;
        has_any = true;
        line_print(line);
    }
    if (!has_any)
        say("No repair is under way.");
    return outcome_show(order, reply);
}

/* Returns the last status of the snapshots that were started. */
static json_t *progress_follow(struct order *order)
{
    json_auto_t *shown = json_object();

    for_each_in(name, order->request, "names")
        field_put(shown, json_string_value(name), NULL);
    for (unsigned polls = 0;; polls++) {
        pause_for(polls < QUICK_POLLS ? 1 : POLL_S);
        json_auto_t *reply = repair_ask(order, "status");
        json_t *rows = json_array();
        bool is_over = true;
        for_each_in(row, reply, "snapshots") {
            const json_t *last = json_object_get(shown, field_text(row, "name"));
            json_auto_t *line = status_line(row, polls >= QUICK_POLLS);
            if (!last)
                continue;
            json_array_append(rows, row);
            const bool has_ended = field_is(row, "state", "idle") ||
                                   field_is(row, "state", "failed");
            is_over &= has_ended;
            if (field_is(row, "state", "queued") || json_equal(last, line))
                continue;
            line_print(line);
            field_put(shown, field_text(row, "name"), TAKE(line));
            polls = has_ended ? 0 : polls;
        }
        field_put(reply, "snapshots", rows);
        if (is_over)
            return TAKE(reply);
    }
}

/* --- the command ------------------------------------------------------------------------------ */

static int end_show(const struct order *order, const json_t *plan, const json_t *last,
                    const char *success)
{
    const json_t *row = problem_find(last) ?: problem_find(plan);
    json_auto_t *error = row ? command_error(-1, EIO, "%s: %s", field_text(row, "name"),
                                             field_text(row, "problem"))
                             : NULL;

    if (!row && !is_failure(last))
        say("snapshot repair: %s", success);
    return outcome_show(order, error ?: last);
}

/* Otherwise health would go on advising this command alone. */
static void shortage_record(struct order *order, const json_t *plan)
{
    order_set(order, "postponed", json_array());
    for_each_in(row, plan, "snapshots")
        if (command_truth(row, "lacks-space"))
            field_append(order->request, "postponed", json_incref(row));
    if (field_count(order->request, "postponed") > 0)
        json_decref(repair_ask(order, "postpone"));
    json_object_del(order->request, "postponed");
}

/* Only the request that starts it carries the line for the command history. */
static int repair_run(struct order *order, json_t *line, bool is_dry)
{
    json_auto_t *plan = repair_ask(order, "plan");

    order_set(order, "names", plan_print(plan));
    if (!is_dry)
        shortage_record(order, plan);
    if (field_count(order->request, "names") == 0 && !(is_dry && problem_find(plan)))
        return end_show(order, plan, plan, "nothing needs repair");
    if (is_dry)
        return outcome_show(order, plan);
    if (!ask(order->cli, "Do you want to continue?"))
        return STATUS_FAILED;
    order_set(order, "line", json_incref(line));
    json_auto_t *started = repair_ask(order, "start");
    json_object_del(order->request, "line");
    if (is_failure(started))
        return outcome_show(order, started);
    say("The repair goes on if you interrupt this command.");
    fflush(stdout);
    json_auto_t *last = progress_follow(order);
    return end_show(order, plan, last, "success");
}

int snapshot_repair_run(struct order *order)
{
    const bool has_volume = order->count > 0 && strcmp(order->args[0], "volume") == 0;
    const unsigned used = has_volume ? 2 : MIN(order->count, 1);
    const char *action = order->count == used       ? "start"
                         : order->count == used + 1 ? order->args[used]
                                                    : "";
    json_auto_t *line = json_incref(json_object_get(order->request, "line"));

    order_set(order, "verb", json_string("repair"));
    order_set(order, "force", json_boolean(strcmp(action, "force") == 0));
    if (*action && used > 0 && strcmp(order->args[0], "all") != 0)
        order_set(order, has_volume ? "volume" : "name", json_string(order->args[used - 1]));
    if (strcmp(action, "stop") == 0) {
        json_auto_t *reply = repair_ask(order, action);
        return end_show(order, NULL, reply, "stopped");
    }
    json_object_del(order->request, "line");
    if (strcmp(action, "status") == 0)
        return status_run(order);
    if (strcmp(action, "start") == 0 || strcmp(action, "force") == 0 || strcmp(action, "plan") == 0)
        return repair_run(order, line, strcmp(action, "plan") == 0);
    usage_print(order->kind);
    return STATUS_FAILED;
}
