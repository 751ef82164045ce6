/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One volume of the health report, joined from the servers' surveys. */
#pragma once

#include "mgmt/config/config.h"

/* Appends it to report["volumes"], and what could not be seen to report["incomplete"]. */
void report_add_volume(json_t *report, const struct config *config, const struct volume *volume,
                       json_t *surveys) nowait;
