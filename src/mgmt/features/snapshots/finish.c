/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Waits until the bricks have made their copies, also across their restarts. Any server may do so,
 * and several at once. */
#include <errno.h>

#include "job/report.h"
#include "mgmt/command/progress.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/slot.h"

enum {
    STEP_LIMIT_S = 300,
    RETRY_MS = 500,
    /* In between, a brick is awaited for as long as a new snapshot would take to get this far. */
    ABSENCE_MIN_S = 30,
    ABSENCE_MAX_S = 900,
};

bool entry_is_captured(const struct snapshot_entry *entry)
{
    return entry_has_copy(entry) && !entry_uses(entry, METHOD_BLANK);
}

static bool is_unfinished(const struct snapshot_entry *entry)
{
    return entry_is_captured(entry) && !entry->is_examined;
}

/* Keeps the command's caller waiting. The snapshot goes on even if that has gone. */
static void copies_report(const json_t *replies, uint64_t began_ns)
{
    double least = 1; /* the share that the slowest brick has copied */
    uint64_t left_s = 0;

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        const uint64_t total = (uint64_t)command_number(reply, "total", 0);
        const uint64_t copied = (uint64_t)command_number(reply, "copied", 0);
        if (command_truth(reply, "done") || (double)copied >= least * (double)total)
            continue;
        least = (double)copied / (double)total;
        left_s = job_estimate(began_ns, copied, total - copied);
    }
    (void)progress_note_estimate("Copying the bricks", least, left_s);
}

static bool may_return(const json_t *reply)
{
    const int64_t error = command_number(reply, "errno", 0);

    return command_truth(reply, "unreachable") || error == ENOTCONN || error == EAGAIN;
}

/* Returns the number of unfinished copies. *ret_absent is one whose brick is down, or NULL. */
static int replies_note(struct operation *operation, const json_t *replies, bool may_wait,
                        const struct snapshot_entry **ret_absent)
{
    int unfinished = 0;

    *ret_absent = NULL;
    for_each_entry(entry, operation->record) {
        const json_t *reply = json_array_get(replies, entry_index);
        if (command_truth(reply, "done"))
            entry_note_findings(entry, reply);
        unfinished += is_unfinished(entry);
        if (!is_unfinished(entry) || step_succeeded(reply))
            continue;
        if (!may_wait || !may_return(reply))
            return step_refuse(&operation->change, entry, reply);
        *ret_absent = entry;
    }
    return unfinished;
}

static uint64_t absence_limit_ns(const struct snapshot *record)
{
    const int64_t age_s = env_wallclock().tv_sec - record->time;
    const int64_t limit_s = MIN(age_s, (int64_t)ABSENCE_MAX_S);

    return env_now_ns() + (uint64_t)MAX(limit_s, (int64_t)ABSENCE_MIN_S) * NS_PER_S;
}

int copies_finish(struct operation *operation)
{
    const uint64_t began_ns = env_now_ns();
    const struct snapshot *record = operation->record;
    const struct snapshot_entry *absent;
    uint64_t until_ns = UINT64_MAX;

    while (!snapshots_are_ending()) {
        const bool may_wait = env_now_ns() < until_ns;
        json_auto_t *replies = steps_run(operation->change.glusterd, record, "finish",
                                         is_unfinished, STEP_LIMIT_S);
        const int ret = replies ? replies_note(operation, replies, may_wait, &absent) : -ENOMEM;
        if (ret <= 0)
            return ret ?: quorum_check_sources(&operation->change, record);
        until_ns = absent ? MIN(until_ns, absence_limit_ns(record)) : UINT64_MAX;
        if (absent) {
            (void)progress_note("Waiting for brick %s:%s", absent->host, absent->path);
            env_sleep(RETRY_MS * NS_PER_MS);
        } else {
            copies_report(replies, began_ns);
        }
    }
    return refuse(&operation->change, "glusterd is stopping. The pool goes on with the snapshot");
}
