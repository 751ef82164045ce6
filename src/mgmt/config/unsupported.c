/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/unsupported.h"

#include <errno.h>
#include <stdio.h>

static bool option_is_on(const struct volume *volume, const char *key)
{
    const char *value = volume_option(volume, key);
    bool is_on = false;

    return value && option_parse_bool(value, &is_on) == 0 && is_on;
}

int unsupported_check(const struct volume *volume, char *error, size_t size)
{
    static const struct {
        const char *key, *description;
    } rows[] = {
#include "mgmt/unsupported_table.h"
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++) {
        if (!option_is_on(volume, rows[i].key))
            continue;
        snprintf(error, size,
                 "this version cannot serve %s (%s). The brick is unchanged. To go back, stop "
                 "glusterd and install glusterfs-server, glusterfs-client and libgfapi0",
                 rows[i].description, rows[i].key);
        return -EOPNOTSUPP;
    }
    return 0;
}
