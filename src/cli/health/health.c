/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster health: fetches the report, once or again and again, and turns it into an exit status. */
#include "cli/health/health.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#include "cli/health/terminal.h"
#include "cli/json.h"
#include "cli/quota/quota.h"
#include "cli/server.h"
#include "cli/table.h"
#include "core/env.h"
#include "rpc/json_fields.h"

enum {
    HEALTH_LIMIT_S = 10,
    WATCH_PERIOD_S = 2
};

json_t *reply_fetch(const struct order *order, unsigned limit_s)
{
    const struct cli *cli = order->cli;
    json_t *reply = NULL;

    int ret = server_ask(cli, order->request, cli->timeout_s ? cli->timeout_s : limit_s, &reply);
    if (ret == -ENOENT || ret == -ECONNREFUSED)
        return command_error(-1, -ret, "glusterd is not running on %s",
                             cli->host ? cli->host : "this server");
    if (ret < 0)
        return command_error(-1, -ret, "glusterd did not reply: %s", strerror(-ret));
    return reply;
}

static char *camel_case(const char *key)
{
    char *name = strdup(key), *end = name;

    for (; name && *key; key++)
        *end++ = *key == '-' && key[1] ? (char)toupper((unsigned char)*++key) : *key;
    if (name)
        *end = '\0';
    return name;
}

/* The depth of a reply is bounded by COMMAND_DEPTH_MAX. */
static json_t *keys_convert(json_t *value)
{
    if (!json_is_array(value) && !json_is_object(value))
        return json_incref(value);
    json_t *copy = json_is_array(value) ? json_array() : json_object();
    for (size_t i = 0; i < json_array_size(value); i++)
        json_array_append_new(copy, keys_convert(json_array_get(value, i)));
    for (void *at = json_object_iter(value); at; at = json_object_iter_next(value, at)) {
        AUTO_FREE char *name = camel_case(json_object_iter_key(at));
        json_object_set_new(copy, name, keys_convert(json_object_iter_value(at)));
    }
    return copy;
}

int reply_print_json(const json_t *reply)
{
    if (command_number(reply, "ret", -1) != 0)
        return cli_json_print(json_pack("{s:b, s:{s:I, s:s}}", "success", false, "error", "errno",
                                        field_number(reply, "errno"), "message",
                                        field_text(reply, "message")));
    json_t *document = json_pack("{s:b}", "success", true);
    json_object_update_new(document, keys_convert((json_t *)reply));
    json_object_del(document, "ret");
    return cli_json_print(document);
}

bool reply_has_failed(const json_t *reply)
{
    return command_number(reply, "ret", -1) != 0;
}

int pool_outcome_show(const struct order *order, const json_t *reply, const char *command)
{
    if (order->cli->is_json && reply_print_json(reply) != 0)
        return STATUS_FAILED;
    if (reply_has_failed(reply) && !order->cli->is_json)
        complain("pool %s: failed: %s", command, field_text(reply, "message"));
    return reply_has_failed(reply) ? STATUS_FAILED : 0;
}

static int status_of(const json_t *report)
{
    static const char *const statuses[] = { "healthy", "degraded", "critical" };

    for (unsigned i = 0; i < ARRAY_SIZE(statuses); i++)
        if (field_is(report, "status", statuses[i]))
            return (int)i;
    return STATUS_UNKNOWN;
}

/* Returns whether it was written. */
static bool report_show(const struct order *order, const json_t *report)
{
    if (order->cli->is_json)
        return reply_print_json(report) == 0;
    if (order->cli->watches && terminal_is_present())
        fputs("\033[H\033[2J", stdout);
    if (command_number(report, "ret", -1) == 0) {
        health_screen_print(report, order->count > 0);
    } else {
        styled_print(STYLE_WARNING, "UNKNOWN");
        fputs(": ", stdout);
        styled_print(STYLE_PLAIN, field_text(report, "message"));
        putchar('\n');
        if (field_is_known(report, "hint"))
            complain("Hint: %s", field_text(report, "hint"));
    }
    if (order->cli->watches && !terminal_is_present())
        putchar('\n');
    return fflush(stdout) == 0;
}

static void pause_fiber(void *arg)
{
    env_sleep(*(const unsigned *)arg * NS_PER_S);
    lanes_stop();
}

void pause_for(unsigned seconds)
{
    (void)lanes_run(pause_fiber, &seconds); /* the next request fails in the same way */
}

int health_run(struct order *order)
{
    if (order->count > 1 || order->cli->is_xml) {
        usage_print(order->kind);
        return STATUS_UNKNOWN;
    }
    if (order->count == 1)
        order_set(order, "volume", json_string(order->args[0]));
    for (;; pause_for(WATCH_PERIOD_S)) {
        json_auto_t *report = reply_fetch(order, HEALTH_LIMIT_S);
        quota_findings_name(order->cli, report);
        if (!report_show(order, report))
            return STATUS_UNKNOWN;
        if (!order->cli->watches)
            return status_of(report);
    }
}
