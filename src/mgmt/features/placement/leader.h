/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The work of the pool's leader. What must outlive it is in the configuration; a new leader only
 * starts its timers again. */
#pragma once

#include "mgmt/command/change.h"

/* Causes of a wait, by which health chooses its fix. */
#define WAIT_FOR_DISK "needs-disk"
#define WAIT_FOR_DELAY "repair-after"

/* Follows a brick's name in the subject of a wait. If the brick dies, its time starts again. */
#define SLOW_DISK_SUBJECT " (slow)"

/* Something that the leader waits for: a volume's plan, or the repair of one of its bricks. */
struct leader_wait {
    struct leader_wait *next;
    char *subject, *reason;
    const char *cause; /* or NULL; each new reason resets it */
    uint64_t since_ns, retry_ns;
    unsigned failures, failed_tasks, full_targets;
    bool is_current;
};

/* Finds or begins the wait for a volume's or brick's name. One that a round does not ask for ends
 * with that round. NULL: no memory. */
struct leader_wait *leader_wait_for(struct glusterd *glusterd, const char *subject) nowait;
void leader_wait_explain(struct leader_wait *wait, const char *format, ...) printf_like(2, 3)
    nowait;
/* Logs the reason, and delays the next attempt by more each time. */
void leader_wait_fail(struct leader_wait *wait, const char *reason);
/* {SUBJECT: REASON}, owned. NULL: there are none. */
json_t *leader_notes(const struct glusterd *glusterd) nowait;
/* Likewise {SUBJECT: CAUSE}. */
json_t *leader_causes(const struct glusterd *glusterd) nowait;

/* plan_steps.c */
void plan_step_run(struct glusterd *glusterd, const struct volume *volume);
must_check int plan_stop(const struct config *config, struct volume *volume) nowait;
/* Refuses unless the volume is started, and no files are being moved. */
must_check int plan_check_idle(struct change *change, const struct volume *volume);

/* repair.c */
bool repair_is_enabled(const struct volume *volume) nowait;
void repair_round(struct glusterd *glusterd, const struct config *config);

/* shared_trash.c */
void shared_trash_round(struct glusterd *glusterd, const struct config *config);
