/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/events/events.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/features/events/config_events.h"
#include "mgmt/features/events/monitor.h"
#include "mgmt/features/events/webhooks.h"
#include "mgmt/health/event.h"
#include "mgmt/health/health.h"
#include "mgmt/pool/pool.h"
#include "rpc/json_fields.h"

enum {
    LIST_DEFAULT = 50,
    LIST_MAX = 20000, /* more than the history holds */
};

const char *events_server_name(struct glusterd *glusterd, char name[MEMBER_NAME_SIZE])
{
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *text = health_server_name(config, &config->node);

    snprintf(name, MEMBER_NAME_SIZE, "%s", json_string_value(text) ?: "localhost");
    return name;
}

void events_record(struct glusterd *glusterd, json_t *events)
{
    char server[MEMBER_NAME_SIZE];

    if (glusterd->events) {
        journal_add(glusterd->events->journal, events_server_name(glusterd, server), events);
        webhooks_wake(glusterd->events->webhooks);
    }
    json_decref(events);
}

void events_config_changed(struct glusterd *glusterd, const struct config *before,
                           const struct config *now)
{
    struct monitor *monitor = glusterd->events ? glusterd->events->monitor : NULL;

    events_record(glusterd,
                  config_events(before, now, monitor ? monitor_ended_tasks(monitor) : NULL));
    if (monitor)
        monitor_follow(monitor, before, now);
}

/* --- commands --------------------------------------------------------------------------------- */

static json_t *unavailable(void)
{
    return command_error(-1, EAGAIN, "glusterd is not keeping a history of events");
}

json_t *events_list(const json_t *request, void *arg)
{
    const struct events *events = ((struct glusterd *)arg)->events;
    const int64_t count = command_number(request, "last", LIST_DEFAULT);
    const int64_t age_s = command_number(request, "age-s", -1);
    struct timespec since = env_wallclock();
    char since_text[EVENT_TIME_SIZE];

    since.tv_sec -= MIN(MAX(age_s, 0), since.tv_sec);
    const bool has_date = field_is_known(request, "since-s");
    if (has_date)
        since = (struct timespec){ .tv_sec = field_number(request, "since-s") };
    const struct journal_query query = {
        .after = field_number(request, "after"),
        .since = has_date || age_s >= 0 ? event_time_format(since, since_text) : NULL,
        .volume = command_text(request, "volume", NULL),
        .severity = event_severity_rank(command_text(request, "severity", "info")),
        .count = (size_t)MIN(count, LIST_MAX),
    };
    if (!events)
        return unavailable();
    if (count < 1)
        return command_error(-1, EINVAL, "The number of events must be at least 1");
    if (query.severity < 0)
        return command_error(-1, EINVAL, "The severity must be info, notice, warning or critical");
    json_t *found = journal_read(events->journal, &query);
    if (!found)
        return command_error(-1, EIO, "The history cannot be read; see glusterd's log");
    return json_pack("{s:i, s:o, s:I}", "ret", 0, "events", found, "last-id",
                     (json_int_t)journal_last_id(events->journal));
}

json_t *events_webhook(const json_t *request, void *arg)
{
    const struct events *events = ((struct glusterd *)arg)->events;

    return events ? webhooks_command(events->webhooks, request) : unavailable();
}

json_t *events_wake_here(const json_t *request, void *arg)
{
    const struct events *events = ((struct glusterd *)arg)->events;

    if (!events || !events->monitor)
        return command_ok();
    if (field_count(request, "volumes") == 0)
        monitor_wake(events->monitor);
    for_each_in(name, request, "volumes")
        monitor_wake_for(events->monitor, json_string_value(name) ?: "");
    return command_ok();
}

/* --- starting and stopping -------------------------------------------------------------------- */

static void daemon_event_record(struct glusterd *glusterd, const char *code, const char *what)
{
    char server[MEMBER_NAME_SIZE];

    events_server_name(glusterd, server);
    events_record(glusterd, json_pack("[o]", event_new(code, NULL, server, "glusterd %s on %s.",
                                                       what, server)));
}

int events_open(struct glusterd *glusterd)
{
    AUTO_FREE struct events *events = calloc(1, sizeof(*events));

    int ret = events ? journal_open(glusterd->paths.work_dir, &events->journal) : -ENOMEM;
    if (ret < 0)
        return ret;
    glusterd->events = TAKE(events);
    ret = webhooks_new(glusterd, glusterd->events->journal, &glusterd->events->webhooks);
    if (ret < 0)
        return ret;
    daemon_event_record(glusterd, "GLUSTERD_STARTED", "started");
    return monitor_new(glusterd, &glusterd->events->monitor);
}

void events_stop(struct glusterd *glusterd)
{
    if (!glusterd->events)
        return;
    monitor_stop(glusterd->events->monitor);
    daemon_event_record(glusterd, "GLUSTERD_STOPPED", "was stopped");
}

void events_close(struct glusterd *glusterd)
{
    AUTO_FREE struct events *events = TAKE(glusterd->events);

    if (!events)
        return;
    webhooks_free(events->webhooks);
    monitor_free(events->monitor);
    journal_close(events->journal);
}
