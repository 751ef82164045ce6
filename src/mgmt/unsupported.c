/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/unsupported.h"

#include <errno.h>
#include <stdio.h>

static bool option_is_on(const struct volume *volume, const char *key)
{
    const char *value = volume_option(volume, key);
    bool is_on = false;

    return value && option_parse_bool(value, &is_on) == 0 && is_on;
}

/* The description of the first row that applies, or NULL. */
static const char *unsupported_find(const struct volume *volume)
{
#define LAYOUT(field, key, max, description) { volume->field > (max), description },
#define FEATURE(key, description) { option_is_on(volume, key), description },
    const struct {
        bool applies;
        const char *description;
    } rows[] = {
#include "mgmt/unsupported.def"
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (rows[i].applies)
            return rows[i].description;
    return NULL;
}

int unsupported_check(const struct volume *volume, char *error, size_t size)
{
    const char *description = unsupported_find(volume);

    if (!description)
        return 0;
    snprintf(error, size,
             "this version cannot serve %s safely. The brick is unchanged. To go back, stop "
             "glusterd and install glusterfs-server and glusterfs-client",
             description);
    return -EOPNOTSUPP;
}
