/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks: none. glusterd has one lane, and only this fiber changes the waits. */
#include "mgmt/features/placement/leader.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/features/placement/disk_worker.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/placement/space_watch.h"
#include "mgmt/features/placement/work.h"
#include "mgmt/pool/peers.h"

enum {
    BUSY_ROUND_S = 1,
    IDLE_ROUND_S = 5,
    UNUSED_ROUND_S = 86400,
    BACKOFF_DOUBLINGS_MAX = 8,
};

/* --- waits ------------------------------------------------------------------------------------ */

struct leader_wait *leader_wait_for(struct glusterd *glusterd, const char *subject)
{
    struct placement_work *work = glusterd->placement;
    if (!work)
        return NULL;
    struct leader_wait *wait = work->waits;

    while (wait && strcmp(wait->subject, subject) != 0)
        wait = wait->next;
    if (!wait) {
        AUTO_FREE char *copy = strdup(subject);
        wait = copy ? malloc(sizeof(*wait)) : NULL;
        if (!wait)
            return NULL;
        *wait = (struct leader_wait){ work->waits, TAKE(copy), .since_ns = env_now_ns() };
        work->waits = wait;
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

static const struct leader_wait *waits_of(const struct glusterd *glusterd)
{
    return glusterd->placement ? glusterd->placement->waits : NULL;
}

json_t *leader_notes(const struct glusterd *glusterd)
{
    json_t *notes = waits_of(glusterd) ? json_object() : NULL;

    for (const struct leader_wait *wait = waits_of(glusterd); wait; wait = wait->next)
        if (wait->reason)
            json_object_set_new(notes, wait->subject, json_string(wait->reason));
    return notes;
}

json_t *leader_causes(const struct glusterd *glusterd)
{
    json_t *causes = waits_of(glusterd) ? json_object() : NULL;

    for (const struct leader_wait *wait = waits_of(glusterd); wait; wait = wait->next)
        if (wait->cause)
            json_object_set_new(causes, wait->subject, json_string(wait->cause));
    return causes;
}

static void waits_expire(struct placement_work *work)
{
    for (struct leader_wait **link = &work->waits, *wait; (wait = *link);) {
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
    for (unsigned i = 0; i < config->volume_count && !glusterd->placement->leader.is_stopped; i++)
        if (plan_stage_get(config->volumes[i]) >= PLAN_QUEUED)
            plan_step_run(glusterd, config->volumes[i]);
    shared_trash_round(glusterd, config);
    return waits_of(glusterd) ? BUSY_ROUND_S : IDLE_ROUND_S;
}

static void leader_run(void *arg)
{
    struct glusterd *glusterd = arg;
    struct placement_work *work = glusterd->placement;

    for (unsigned pause_s = BUSY_ROUND_S;
         alarm_wait(&work->leader, env_now_ns() + pause_s * NS_PER_S); waits_expire(work))
        pause_s = round_run(glusterd);
    waits_expire(work);
}

int placement_start(struct glusterd *glusterd)
{
    glusterd->placement = calloc(1, sizeof(*glusterd->placement));
    if (!glusterd->placement)
        return -ENOMEM;
    int ret = disk_worker_start(glusterd);
    ret = receiver_start(glusterd) ?: ret;
    ret = space_watch_start(glusterd) ?: ret;
    return alarm_start(&glusterd->placement->leader, "placement", leader_run, glusterd) ?: ret;
}

void placement_wake(struct glusterd *glusterd)
{
    struct placement_work *work = glusterd->placement;

    if (!work)
        return;
    alarm_ring(&work->leader);
    alarm_ring(&work->receiver);
    alarm_ring(&work->disk_worker);
    alarm_ring(&work->space_watch);
}

void placement_stop(struct glusterd *glusterd)
{
    struct placement_work *work = glusterd->placement;

    if (!work)
        return;
    alarm_stop(&work->leader);
    alarm_stop(&work->receiver);
    alarm_stop(&work->disk_worker);
    alarm_stop(&work->space_watch);
    free(TAKE(glusterd->placement));
}
