/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of the history of events, and of the monitor that makes health reports for it. */
#include "mgmt/feature.h"

#include "core/metrics.h"
#include "mgmt/features/events/command_events.h"
#include "mgmt/features/events/events.h"
#include "mgmt/features/events/journal.h"
#include "mgmt/features/events/monitor.h"
#include "mgmt/features/events/webhooks.h"
#include "mgmt/health/health_metrics.h"

enum {
    REPORT_AGE_MAX_S = 2
};

static void metrics(FILE *out, struct glusterd *glusterd, uint64_t until_ns)
{
    const struct events *events = glusterd->events;
    json_auto_t *report = monitor_report(events->monitor, REPORT_AGE_MAX_S * NS_PER_S);

    (void)until_ns;
    health_metrics_print(out, report);
    metrics_number(out, "events_total", "counter", "Events that this server has recorded.",
                   (uint64_t)journal_last_id(events->journal));
    metrics_number(out, "webhooks_failing", "gauge", "Webhooks whose latest delivery failed.",
                   webhooks_failing(events->webhooks));
}

static const struct command commands[] = {
    { "events", events_list, COMMAND_READS },
    { "webhook", events_webhook, 0 },
    { 0 },
};

static const struct command steps[] = {
    { "events-note", command_event_here, COMMAND_READS },
    { "events-wake", events_wake_here, COMMAND_READS },
    { 0 },
};

const struct feature events_feature = {
    .commands = commands,
    .steps = steps,
    .command_done = command_event_record,
    .metrics = metrics,
    .open = events_open,
    .changed = events_config_changed,
    .quiesce = events_stop,
    .close = events_close,
};
