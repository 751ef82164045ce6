/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/schedules.h"

#include <stdio.h>

static bool schedule_exists(const struct volume *volume, const char *name)
{
    char key[sizeof(SCHEDULE_PREFIX) + SNAPSHOT_NAME_MAX + 1];

    snprintf(key, sizeof(key), SCHEDULE_PREFIX "%s", name);
    return option_set_get(&volume->others, key);
}

bool schedules_exist(const struct volume *volume)
{
    for (unsigned i = 0; i < volume->others.count; i++)
        if (strncmp(volume->others.pairs[i].key, SCHEDULE_PREFIX, strlen(SCHEDULE_PREFIX)) == 0)
            return true;
    return false;
}

/* The newest of each schedule stays, because the schedule would take it again at once. */
void snapshots_note_yielding(const struct volume *volume, json_t *ids)
{
    AUTO(snapshot)
    records = schedules_exist(volume) ? snapshots_reverse(snapshots_of(volume, SNAPSHOT_READY))
                                      : NULL;
    json_auto_t *seen = json_object();

    for_each_snapshot(record, records) {
        if (!record->schedule || snapshot_is_geo(record) ||
            !schedule_exists(volume, record->schedule))
            continue;
        if (json_object_get(seen, record->schedule) && !record->is_held)
            field_put(ids, record->id, json_true());
        field_put(seen, record->schedule, json_true());
    }
}
