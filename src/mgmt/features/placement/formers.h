/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When former bricks are recorded (config/records/formers.h), forgotten, and ready to go. */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/config/records/formers.h"

/* formers_update before any commit of change->volume, by the kind of its command. */
must_check int formers_follow(struct change *change, const struct volume *before) nowait;
/* Before a decision that gives up changes, which a former brick may still have. */
must_check int formers_forget(struct glusterd *glusterd, const struct volume *volume);
/* Whether a health report shows that the volume has all its redundancy. */
bool report_shows_whole(const json_t *report, const char *name) nowait;
/* The same of the volume of a row of formers_list, which may then go. */
bool former_is_removable(const json_t *former, const json_t *report) nowait;
