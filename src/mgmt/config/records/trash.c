/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/trash.h"

#include <string.h>

#include "mgmt/config/records/served.h"

bool trash_is_on(const struct volume *volume)
{
    return volume_has(volume, "features.trash") && !volume_is_snapshot(volume);
}

bool trash_service_is_wanted(const struct config *config, const struct volume *volume)
{
    (void)config;
    return volume->status == VOLUME_STARTED && trash_is_on(volume);
}

int64_t trash_snapshot_time(const struct volume *volume)
{
    AUTO(snapshot) all = snapshots_of(volume, SNAPSHOT_READY);
    int64_t time_s = 0;

    for_each_snapshot(record, all)
        for_each_entry(entry, record)
            if (entry_has_copy(entry) && strcmp(entry->method, METHOD_FULL) != 0)
                time_s = record->time; /* the last is the newest, whatever its clock said */
    return time_s;
}
