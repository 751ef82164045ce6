/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/georep.h"

#include <string.h>

bool geo_is_secondary(const struct volume *volume)
{
    return option_set_get(&volume->others, GEO_GRANT_LINE) != NULL;
}

const char *geo_primary_of(const struct volume *volume)
{
    char id[UUID_TEXT_SIZE];

    if (!volume_has(volume, READ_ONLY_OPTION) ||
        strcmp(option_set_get(&volume->others, GEO_OWN_ID_LINE) ?: "",
               gfid_format(&volume->id, id)) != 0)
        return NULL;
    return option_set_get(&volume->others, GEO_PRIMARY_LINE);
}
