/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Watches the pool's health in the background and records what changes as events.
 *
 * A full report is made rarely. What this server knows without asking (its peers' connections and
 * its own bricks) is checked every second or so, and a change there brings the next report
 * forward. If it concerns a few of many volumes, only those are examined. */
#pragma once

#include "mgmt/glusterd.h"

struct monitor;

must_check int monitor_new(struct glusterd *glusterd, struct monitor **ret_monitor);
/* Stops recording. Reports can be requested until monitor_free. NULL is fine for both. */
void monitor_stop(struct monitor *monitor);
void monitor_free(struct monitor *monitor) nowait;
/* Something has changed: makes a report soon. */
void monitor_wake(struct monitor *monitor) nowait;
/* The same if only that volume has changed, or is gone. */
void monitor_wake_for(struct monitor *monitor, const char *volume) nowait;
/* One of those, for a change of the configuration. */
void monitor_follow(struct monitor *monitor, const struct config *before, const struct config *now)
    nowait;
/* A health report that is at most that old: a shared reference, which must not be changed. NULL:
 * out of memory. */
json_t *monitor_report(struct monitor *monitor, uint64_t age_max_ns);
/* The latest report shows a healthy pool with no running task, and no change is known since. */
bool monitor_is_quiet(const struct monitor *monitor) nowait;
/* As health_ended_tasks. */
const json_t *monitor_ended_tasks(const struct monitor *monitor) nowait;
