/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What no change of the configuration may do to snapshots, or to the options of `.snaps`. */
#include "mgmt/features/snapshots/hold.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/features/snapshots/steps.h"
#include "mgmt/volgen/browse.h"

static const char *changed_value(const struct change *change, const char *key)
{
    const struct volume *before = change_original(change);
    const char *value = before ? volume_option(change->volume, key) : NULL;

    return value && strcmp(value, volume_option(before, key) ?: "") != 0 ? value : NULL;
}

static int browse_check(struct change *change)
{
    const char *directory = changed_value(change, BROWSE_DIRECTORY_OPTION);

    if (directory && !browse_name_is_valid(directory))
        return refuse(change,
                      "%s must be a dot followed by up to 254 letters, digits, \"-\" and "
                      "\"_\"",
                      BROWSE_DIRECTORY_OPTION);
    return 0;
}

static int deletion_check(struct change *change, const struct volume *volume)
{
    AUTO(snapshot) creating = snapshots_of(volume, SNAPSHOT_CREATING);
    const size_t count = snapshot_count(volume) + snapshots_length(creating);

    if (count == 0)
        return 0;
    return refuse(change,
                  "Cannot delete Volume %s ,as it has %zu snapshots. To delete the volume, first "
                  "delete all the snapshots under it.",
                  volume->name, count);
}

int snapshots_check(struct change *change)
{
    int ret = 0;

    for_each_changed_volume(pair, change)
        if (ret == 0 && pair.before)
            ret = pair.after ? holds_check(change, pair.before)
                             : deletion_check(change, pair.before);
    return ret ?: browse_check(change);
}
