/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks: none. glusterd has one lane, and only this fiber changes the waits. */
#include "mgmt/features/placement/leader.h"

#include <stdarg.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/base/alarm.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/features/placement/disk_worker.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/pool/peers.h"

enum {
    BUSY_ROUND_S = 1,
    IDLE_ROUND_S = 5,
    UNUSED_ROUND_S = 86400,
    BACKOFF_DOUBLINGS_MAX = 8,
};

static struct {
    struct alarm alarm;
    bool is_started;
    struct leader_wait *waits;
} leader;

/* --- waits ------------------------------------------------------------------------------------ */

struct leader_wait *leader_wait_for(const char *subject)
{
    struct leader_wait *wait = leader.waits;

    while (wait && strcmp(wait->subject, subject) != 0)
        wait = wait->next;
    if (!wait) {
        AUTO_FREE char *copy = strdup(subject);
        wait = copy ? malloc(sizeof(*wait)) : NULL;
        if (!wait)
            return NULL;
        *wait = (struct leader_wait){ leader.waits, TAKE(copy), .since_ns = env_now_ns() };
        leader.waits = wait;
    }
    wait->is_current = true;
    return wait;
}

void leader_wait_explain(struct leader_wait *wait, const char *format, ...)
{
    va_list args;

    wait->cause = NULL;
    free(wait->reason);
    va_start(args, format);
    const int length = vasprintf(&wait->reason, format, args);
    va_end(args);
    if (length < 0)
        wait->reason = NULL;
    else if (length > 0 && wait->reason[length - 1] == '.')
        wait->reason[length - 1] = '\0';
}

void leader_wait_fail(struct leader_wait *wait, const char *reason)
{
    const unsigned delay_s = 1U << MIN(wait->failures, (unsigned)BACKOFF_DOUBLINGS_MAX);

    log_warn("placement", 0, "%s: next attempt in %u s: %s", wait->subject, delay_s, reason);
    leader_wait_explain(wait, "%s", reason);
    wait->failures++;
    wait->retry_ns = env_now_ns() + delay_s * NS_PER_S;
}

json_t *leader_notes(void)
{
    json_t *notes = leader.waits ? json_object() : NULL;

    for (const struct leader_wait *wait = leader.waits; wait; wait = wait->next)
        if (wait->reason)
            json_object_set_new(notes, wait->subject, json_string(wait->reason));
    return notes;
}

json_t *leader_causes(void)
{
    json_t *causes = leader.waits ? json_object() : NULL;

    for (const struct leader_wait *wait = leader.waits; wait; wait = wait->next)
        if (wait->cause)
            json_object_set_new(causes, wait->subject, json_string(wait->cause));
    return causes;
}

static void waits_expire(void)
{
    for (struct leader_wait **link = &leader.waits, *wait; (wait = *link);) {
        if (wait->is_current) {
            wait->is_current = false;
            link = &wait->next;
            continue;
        }
        *link = wait->next;
        free(wait->subject);
        free(wait->reason);
        free(wait);
    }
}

/* --- rounds ----------------------------------------------------------------------------------- */

/* Returns the seconds until the next one. */
static unsigned round_run(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);
    bool repairs = false;

    if (!pool_has_disks(config))
        return UNUSED_ROUND_S;
    if (!peers_is_leader(glusterd, config))
        return BUSY_ROUND_S;
    for (unsigned i = 0; i < config->volume_count; i++)
        repairs |= repair_is_enabled(config->volumes[i]);
    if (repairs)
        repair_round(glusterd, config);
    for (unsigned i = 0; i < config->volume_count && !leader.alarm.is_stopped; i++)
        if (plan_stage_get(config->volumes[i]) >= PLAN_QUEUED)
            plan_step_run(glusterd, config->volumes[i]);
    shared_trash_round(glusterd, config);
    return leader.waits ? BUSY_ROUND_S : IDLE_ROUND_S;
}

static void leader_run(void *arg)
{
    for (unsigned pause_s = BUSY_ROUND_S;
         alarm_wait(&leader.alarm, env_now_ns() + pause_s * NS_PER_S); waits_expire())
        pause_s = round_run(arg);
    waits_expire();
}

int placement_start(struct glusterd *glusterd)
{
    int ret = disk_worker_start(glusterd);

    ret = receiver_start(glusterd) ?: ret;
    leader.is_started = true;
    return alarm_start(&leader.alarm, "placement", leader_run, glusterd) ?: ret;
}

void placement_wake(void)
{
    if (!leader.is_started)
        return;
    alarm_ring(&leader.alarm);
    receiver_wake();
    disk_worker_wake();
}

void placement_stop(void)
{
    if (!leader.is_started)
        return;
    leader.is_started = false;
    alarm_stop(&leader.alarm);
    receiver_stop();
    disk_worker_stop();
}
