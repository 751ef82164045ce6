/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/snapshots/hold.h"

#include <errno.h>

#include "mgmt/features/snapshots/commands.h"

#define HELD_WORD "\"held\"" /* in a stored record; the others need not be parsed */

static bool is_held(const struct snapshot *record)
{
    return snapshot_is(record, SNAPSHOT_READY) && record->is_held;
}

int hold_check(struct change *change, const struct snapshot *record)
{
    return is_held(record) ? refuse(change,
                                    "Snapshot %s is held, and this would delete it. To allow that, "
                                    "run 'gluster snapshot release %s'",
                                    record->name, record->name)
                           : 0;
}

int holds_check(struct change *change, const struct volume *before)
{
    AUTO(snapshot) records = snapshots_mentioning(before, HELD_WORD);

    for_each_snapshot(record, records) {
        AUTO(snapshot) after = snapshot_get(change->next, record->id);
        if (is_held(record) && !snapshot_is(after, SNAPSHOT_READY))
            return hold_check(change, record);
    }
    return 0;
}

int64_t holds_count(const struct volume *volume, const char *schedule)
{
    AUTO(snapshot) records = snapshots_mentioning(volume, HELD_WORD);
    int64_t count = 0;

    for_each_snapshot(record, records)
        count += is_held(record) && (!schedule || strcmp(record->schedule ?: "", schedule) == 0);
    return count;
}

/* --- the commands ----------------------------------------------------------------------------- */

/* A session cannot go on until it has deleted its source, or a draft of a recovery point. */
static bool is_temporary(const struct snapshot *record)
{
    const char *kind = record->schedule ?: "";

    return strncmp(kind, SNAPSHOT_GEO_SOURCE, strlen(SNAPSHOT_GEO_SOURCE)) == 0 ||
           snapshot_is_geo_draft(record);
}

static int hold_prepare(struct change *change)
{
    struct operation *operation = operation_in(change);
    int ret = operation_find(operation, "");

    if (ret < 0)
        return ret;
    if (is_temporary(operation->record))
        return refuse(change, "Snapshot %s is a temporary one of geo-replication. Take another",
                      operation->record->name);
    operation->record->is_held = true;
    return snapshot_put(change->next, operation->record);
}

static int release_prepare(struct change *change)
{
    struct operation *operation = operation_in(change);
    int ret = operation_find(operation, "");

    if (ret < 0)
        return ret;
    operation->record->is_held = false;
    return snapshot_put(change->next, operation->record);
}

json_t *snapshot_hold(const json_t *request, void *arg)
{
    OPERATION operation = operation_of(arg, request);

    return operation_answer(&operation, change_run(&operation.change, hold_prepare));
}

json_t *snapshot_release(const json_t *request, void *arg)
{
    OPERATION operation = operation_of(arg, request);

    return operation_answer(&operation, change_run(&operation.change, release_prepare));
}
