/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Checks a change of the options of `.snaps`. Unlike the volfile generator, it asks the pool. */
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/features/snapshots/steps.h"
#include "mgmt/volgen/browse.h"

static const char *changed_value(const struct change *change, const char *key)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *before = config_volume(config, change->name);
    const char *value = change->volume ? volume_option(change->volume, key) : NULL;

    return before && value && strcmp(value, volume_option(before, key) ?: "") != 0 ? value : NULL;
}

int browse_check(struct change *change)
{
    const char *directory = changed_value(change, BROWSE_DIRECTORY_OPTION);
    bool is_on = false;

    if (directory && !browse_name_is_valid(directory))
        return refuse(change,
                      "%s must be a dot followed by up to 254 letters, digits, \"-\" and "
                      "\"_\"",
                      BROWSE_DIRECTORY_OPTION);
    if (option_parse_bool(changed_value(change, BROWSE_OPTION) ?: "off", &is_on) < 0 || !is_on)
        return 0;
    return steps_check_support(change);
}
