/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/events.h"

#include <ctype.h>

#include "cli/health/terminal.h"
#include "cli/json.h"
#include "cli/keywords.h"
#include "cli/server.h"
#include "core/env.h"
#include "core/option.h"
#include "core/quantity.h"
#include "rpc/json_fields.h"

enum {
    ALL_EVENTS = 1000000,
    WATCH_LIMIT_S = 10,
};

/* --- events ----------------------------------------------------------------------------------- */

static void severity_lower(struct order *order)
{
    char word[16];

    snprintf(word, sizeof(word), "%s", order_text(order, "severity"));
    for (char *at = word; *at; at++)
        *at = isalpha((unsigned char)*at) ? (char)tolower((unsigned char)*at) : '?';
    if (*word)
        order_set(order, "severity", json_string(word));
}

static bool since_take(struct order *order)
{
    const char *text = order_text(order, "since");
    uint64_t age_s;
    int64_t since_s;

    if (quantity_date(text, ZONE_UTC, &since_s) == 0) {
        order_set(order, "since-s", json_integer(since_s));
        return true;
    }
    if (option_parse_time(text, &age_s) < 0 && quantity_duration_in(text, NS_PER_S, &age_s) < 0)
        return false;
    order_repeat_seconds(order, "since", age_s);
    order_set(order, "age-s", json_integer((json_int_t)age_s));
    return true;
}

enum order_next events_parse(struct order *order)
{
    static const char *const keywords[] = { "volume", "severity", "since", "last", NULL };
    int64_t count;

    if (!keywords_take(order, 0, keywords))
        return ORDER_USAGE;
    severity_lower(order);
    if (order->cli->watches && order->cli->is_json)
        return WRONG("--watch cannot be combined with --json; a webhook delivers events as JSON");
    if (json_object_get(order->request, "last")) {
        if (option_parse_int(order_text(order, "last"), &count) < 0 || count < 1)
            return WRONG("'last' needs a number of at least 1");
        order_set(order, "last", json_integer(count));
    }
    if (json_object_get(order->request, "since")) {
        if (!since_take(order))
            return WRONG("'since' needs an age such as 90s, 30m, 12h or 7d, or " DATE_FORMS);
        if (!json_object_get(order->request, "last"))
            order_set(order, "last", json_integer(ALL_EVENTS));
    }
    return ORDER_SEND;
}

/* Returns the id of the last event, or last_id if there is none. */
static long long events_print(const json_t *reply, long long last_id)
{
    for_each_in(event, reply, "events") {
        const char *stamp = field_text(event, "time");
        const bool is_cleared = field_is(event, "type", "cleared");
        const char *severity = is_cleared ? "resolved" : field_text(event, "severity");
        printf("%.10s %-8.8s  ", stamp, stamp + MIN(strlen(stamp), 11));
        styled_print(is_cleared ? STYLE_GOOD : style_of(severity), severity);
        printf("%*s%-21s  ", 10 - (int)strlen(severity), "", field_text(event, "code"));
        styled_print(STYLE_PLAIN, field_text(event, "text"));
        putchar('\n');
        last_id = field_number(event, "id");
    }
    return last_id;
}

/* Goes on while glusterd restarts, and ends only with a signal or a closed stdout. */
static int events_watch(const struct order *order, long long last_id)
{
    json_object_set_new(order->request, "last", json_integer(ALL_EVENTS));
    for (bool was_connected = true; fflush(stdout) == 0;) {
        json_auto_t *reply = NULL;
        env_sleep(NS_PER_S);
        json_object_set_new(order->request, "after", json_integer(last_id));
        const bool is_connected = server_reach(order->cli, 0) == 0 &&
                                  server_ask(order->cli, order->request, WATCH_LIMIT_S, &reply) ==
                                      0;
        if (was_connected && !is_connected)
            complain("gluster: glusterd is not responding; trying again");
        was_connected = is_connected;
        last_id = events_print(reply, last_id);
        if (command_number(reply, "last-id", last_id) < last_id) {
            complain("gluster: the history was lost, and has started again");
            last_id = 0;
        }
    }
    return STATUS_FAILED;
}

int events_show(const struct order *order)
{
    if (order->cli->is_json)
        return cli_json_print(json_pack("{s:b, s:O}", "success", true, "events",
                                        json_object_get(order->reply, "events")));
    if (field_count(order->reply, "events") == 0 && !order->cli->watches) {
        say("No events");
        return 0;
    }
    say("%-19s  %-8s  %-21s  %s", "TIME (UTC)", "SEVERITY", "CODE", "EVENT");
    const long long last_id = events_print(order->reply, 0);
    return order->cli->watches ? events_watch(order, last_id) : 0;
}

/* --- webhooks --------------------------------------------------------------------------------- */

enum order_next webhook_parse(struct order *order)
{
    static const char *const keywords[] = { "severity", "ca", "token", NULL };
    const char *verb = order->kind->element;
    const bool is_add = strcmp(verb, "add") == 0;

    order_set(order, "verb", json_string(verb));
    if (strcmp(verb, "list") == 0)
        return nothing_parse(order);
    if (order->count < 1 || (!is_add && order->count > 1) || !keywords_take(order, 1, keywords))
        return ORDER_USAGE;
    order_set(order, "url", json_string(order->args[0]));
    severity_lower(order);
    keyword_make_absolute(order, "ca");
    return ORDER_SEND;
}

static void webhooks_print(const json_t *reply)
{
    if (field_count(reply, "webhooks") == 0)
        say("This server has no webhooks");
    for_each_in(hook, reply, "webhooks") {
        say("%s%s\n  Severity: %s and above", hook_index ? "\n" : "", field_text(hook, "url"),
            field_text(hook, "severity"));
        if (field_is_known(hook, "caFile"))
            say("  CA file:  %s", field_text(hook, "caFile"));
        say("  Backlog:  %lld", field_number(hook, "backlog"));
        if (field_is_known(hook, "error"))
            say("  Failing:  %s", field_text(hook, "error"));
    }
}

int webhook_show(const struct order *order)
{
    const json_t *reply = order->reply;

    if (order->cli->is_json)
        return cli_json_print(json_pack("{s:b, s:O*, s:O*}", "success", true, "secret",
                                        json_object_get(reply, "secret"), "webhooks",
                                        json_object_get(reply, "webhooks")));
    if (field_is_known(reply, "webhooks"))
        webhooks_print(reply);
    else
        say("webhook %s: success", order->kind->element);
    if (field_is_known(reply, "secret"))
        say("Secret: %s\nThe receiver needs it to verify signatures. It is not shown again.",
            field_text(reply, "secret"));
    return 0;
}
