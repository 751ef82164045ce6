/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What events and the console decode: their files, peers' counters and a browser's headers. One
 * input goes to each decoder. */
#include <stdlib.h>
#include <string.h>

#include "mgmt/features/console/access.h"
#include "mgmt/features/console/traffic.h"
#include "mgmt/features/events/health_events.h"
#include "mgmt/features/events/webhooks.h"
#include "mgmt/features/top/file_users.h"
#include "mgmt/features/top/top.h"
#include "mgmt/health/event.h"
#include "small_stack.h"

#define TOKEN "0123456789abcdef0123456789abcdef01234567"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void as_header(const char *text)
{
    assert(!access_has_token(TOKEN, text) || strstr(text, TOKEN));
}

static void as_url(const char *text)
{
    if (!delivery_url_is_valid(text))
        return;
    json_auto_t *host = delivery_url_host(text);
    assert(json_string_length(host) > 0 && !strpbrk(json_string_value(host), "/?#@ \n"));
}

/* Whatever text an event gets, its line can be read back. */
static void as_event_text(const char *text)
{
    json_auto_t *event = event_new("CODE", NULL, text, "%s", text), *again = NULL;

    json_object_set_new(event, "id", json_integer(1));
    AUTO_FREE char *line = json_dumps(event, JSON_COMPACT);
    assert(line && !strchr(line, '\n'));
    assert(event_decode(line, strlen(line), &again) == 0 && json_equal(event, again));
}

/* Any stored state meets any report. */
static void as_health_state(const json_t *known, const json_t *report)
{
    struct health_state state = { .known = json_is_object(known) ? json_deep_copy(known)
                                                                 : json_object() };

    for (int64_t round = 0; round < 3; round++) {
        json_auto_t *events = health_events(&state, report, round * FINDING_SETTLE_MS);
        assert(json_is_array(events));
    }
    json_decref(state.known);
    json_decref(state.unsettled);
}

static void as_traffic(const json_t *before, const json_t *now)
{
    double sums[TRAFFIC_COUNTERS] = { 0 };

    const bool is_known = traffic_between(before, now, "v", sums);
    for (unsigned i = 0; i < TRAFFIC_COUNTERS; i++)
        assert(is_known ? sums[i] >= 0 : sums[i] == 0);
}

static void as_top_sources(const json_t *sources)
{
    json_auto_t *report = top_merge(sources);

    assert(report && command_number(json_object_get(report, "total"), "load", -1) >= 0);
}

static void as_file_users(const json_t *replies)
{
    json_auto_t *rows = file_users_merge(replies, "", NULL);

    assert(json_is_array(rows));
}

static int one_input(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup(size ? (const char *)data : "", size);
    json_auto_t *json = NULL, *event = NULL;
    struct webhook_settings settings;

    as_header(text);
    as_url(text);
    as_event_text(text);
    if (event_decode((const char *)data, size, &event) == 0)
        assert(command_number(event, "id", 0) > 0 && command_text(event, "text", NULL));
    if (command_parse((const char *)data, size, &json) < 0)
        return 0;
    if (webhook_settings_decode(json, &settings) == 0)
        assert(settings.delivered >= 0 && delivery_secret_is_valid(settings.receiver.secret));
    as_health_state(json_array_get(json, 0), json_array_get(json, 1));
    as_traffic(json_array_get(json, 0), json_array_get(json, 1));
    as_top_sources(json);
    as_file_users(json);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    return on_small_stack(one_input, data, size);
}
