/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster pool can-stop, and gluster pool restart. */
#include "cli/health/health.h"
#include "cli/health/terminal.h"
#include "cli/table.h"
#include "rpc/json_fields.h"

enum {
    CAN_STOP_LIMIT_S = 30,
    STEP_LIMIT_S = 600,
    POLL_S = 1,
    REPEAT_S = 5, /* between two lines about the same wait */
    INDENT = 2
};

static void sentences_print(const json_t *reply, const char *key, enum style style)
{
    for_each_in(sentence, reply, key)
        if (json_is_string(sentence))
            paragraph_print(INDENT, style, json_string_value(sentence));
}

/* --- can-stop --------------------------------------------------------------------------------- */

int pool_can_stop_run(struct order *order)
{
    order_set(order, "hosts", json_array());
    for (unsigned i = 0; i < order->count; i++)
        field_append(order->request, "hosts", json_string(order->args[i]));
    json_auto_t *reply = reply_fetch(order, CAN_STOP_LIMIT_S);
    const int status = field_count(reply, "outages") > 0     ? STATUS_CRITICAL
                       : field_count(reply, "obstacles") > 0 ? STATUS_WARNING
                                                             : 0;

    field_put(reply, "can-stop", json_boolean(status == 0));
    if (pool_outcome_show(order, reply, "can-stop") != 0)
        return STATUS_UNKNOWN;
    styled_print(status == 0                ? STYLE_GOOD
                 : status == STATUS_WARNING ? STYLE_WARNING
                                            : STYLE_BAD,
                 status == 0                ? "YES"
                 : status == STATUS_WARNING ? "NOT NOW"
                                            : "NO");
    fputs(status == 0 ? ": all volumes stay available without" : ": do not stop", stdout);
    for_each_in(server, reply, "servers") {
        fputs(server_index > 0 ? ", " : " ", stdout);
        styled_print(STYLE_PLAIN, json_is_string(server) ? json_string_value(server) : "");
    }
    say(status == STATUS_CRITICAL ? " unless these volumes may be unavailable" : "%s", "");
    sentences_print(reply, "outages", STYLE_PLAIN);
    sentences_print(reply, "obstacles", STYLE_PLAIN);
    sentences_print(reply, "notes", STYLE_DIM);
    return status;
}

/* --- restart ---------------------------------------------------------------------------------- */

static json_t *restart_ask(struct order *order, const char *verb)
{
    order_set(order, "verb", json_string(verb));
    return reply_fetch(order, STEP_LIMIT_S);
}

static size_t done_count(const json_t *reply)
{
    size_t count = 0;

    for_each_in(server, reply, "servers")
        count += command_truth(server, "done");
    return count;
}

static const char *next_name(const json_t *reply)
{
    for_each_in(server, reply, "servers")
        if (!command_truth(server, "done"))
            return field_text(server, "name");
    return NULL;
}

static void wait_print(const json_t *reply)
{
    const size_t count = field_count(reply, "obstacles");
    /* A volume's progress follows the reasons about its bricks, and says most. */
    const json_t *first = json_array_get(json_object_get(reply, "obstacles"), 0);
    const json_t *last = json_array_get(json_object_get(reply, "obstacles"), count - 1);

    if (next_name(reply))
        printf("[%zu/%zu] %s: waiting. ", done_count(reply) + 1, field_count(reply, "servers"),
               next_name(reply));
    else
        fputs("Waiting for the pool to settle. ", stdout);
    if (count > 1) { /* the first is often the cause of the last */
        styled_print(STYLE_PLAIN, json_is_string(first) ? json_string_value(first) : "");
        putchar(' ');
    }
    styled_print(STYLE_PLAIN, json_is_string(last) ? json_string_value(last) : "");
    if (count > 2)
        printf(" (%zu more)", count - 2);
    putchar('\n');
}

/* Returns the last reply. */
static json_t *steps_run(struct order *order)
{
    json_auto_t *shown = NULL;
    unsigned polls = 0;

    for (;; fflush(stdout)) {
        json_auto_t *reply = restart_ask(order, "step");
        json_t *obstacles = json_object_get(reply, "obstacles");
        if (reply_has_failed(reply) || !command_truth(reply, "active"))
            return TAKE(reply);
        if (!obstacles) {
            say("[%zu/%zu] %s: restarted.", done_count(reply), field_count(reply, "servers"),
                field_text(reply, "restarted"));
            polls = 0;
            continue;
        }
        if (polls++ % (REPEAT_S / POLL_S) == 0 && !json_equal(obstacles, shown)) {
            wait_print(reply);
            fflush(stdout);
            json_decref(shown);
            shown = json_incref(obstacles);
        }
        pause_for(POLL_S);
    }
}

static bool effects_are_accepted(const struct order *order, const json_t *plan)
{
    for_each_in(effect, plan, "effects")
        complain("%s", json_is_string(effect) ? json_string_value(effect) : "");
    return field_count(plan, "effects") == 0 || ask(order->cli, "Do you want to continue?");
}

static int restart_run(struct order *order, json_t *line)
{
    json_auto_t *plan = restart_ask(order, "status");

    if (reply_has_failed(plan))
        return pool_outcome_show(order, plan, "restart");
    if (!effects_are_accepted(order, plan))
        return 0;
    order_set(order, "line", json_incref(line));
    json_auto_t *begun = restart_ask(order, "begin");
    json_object_del(order->request, "line");
    if (reply_has_failed(begun))
        return pool_outcome_show(order, begun, "restart");
    if (command_truth(plan, "active"))
        say("Resuming: %zu of %zu servers are done.", done_count(begun),
            field_count(begun, "servers"));
    else
        say("Restarting bricks and daemons, one server at a time. If you interrupt this, the same "
            "command resumes it.");
    fflush(stdout);
    json_auto_t *last = steps_run(order);
    if (!reply_has_failed(last))
        say("pool restart: success");
    return pool_outcome_show(order, last, "restart");
}

static int status_run(struct order *order)
{
    json_auto_t *reply = restart_ask(order, "status");

    if (command_truth(reply, "active")) {
        struct grid grid = grid_begin("SERVER|RESTARTED");
        say("A rolling restart has finished %zu of %zu servers.", done_count(reply),
            field_count(reply, "servers"));
        for_each_in(server, reply, "servers")
            grid_row(&grid, (const char *[]){ field_text(server, "name"),
                                              command_truth(server, "done") ? "yes" : "no" });
        grid_end(&grid);
    } else if (!reply_has_failed(reply)) {
        say("No rolling restart is under way.");
    }
    return pool_outcome_show(order, reply, "restart");
}

/* Only the requests that begin and cancel it carry the line for cmd_history.log. */
int pool_restart_run(struct order *order)
{
    const char *verb = order->count == 1 ? order->args[0] : "";
    json_auto_t *line = json_incref(json_object_get(order->request, "line"));

    if (strcmp(verb, "cancel") == 0) {
        json_auto_t *reply = restart_ask(order, verb);
        if (!reply_has_failed(reply))
            say("pool restart: cancelled");
        return pool_outcome_show(order, reply, "restart");
    }
    json_object_del(order->request, "line");
    if (order->count == 0)
        return restart_run(order, line);
    if (strcmp(verb, "status") == 0)
        return status_run(order);
    usage_print(order->kind);
    return STATUS_FAILED;
}
