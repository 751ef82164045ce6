/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether a volume is a secondary of geo-replication, and of which primary. */
#pragma once

#include "mgmt/config/volume.h"

#define GEO_GRANT_LINE "mortar-geo-grant"
#define GEO_PRIMARY_LINE "mortar-geo-primary"
#define GEO_OWN_ID_LINE "mortar-geo-secondary"
#define READ_ONLY_OPTION "features.read-only"

bool geo_is_secondary(const struct volume *volume) nowait;
/* The id of the volume's primary, or NULL. */
const char *geo_primary_of(const struct volume *volume) nowait;
