/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Sessions in `gluster jobs`. */
#include "mgmt/features/georep/georep.h"
#include "mgmt/health/job_rows.h"
#include "rpc/json_fields.h"

static void sessions_add(json_t *list, const json_t *volume)
{
    for_each_in(session, volume, "geo-replication") {
        struct job_report row = { "geo-replication", field_text(volume, "name"),
                                  .subject = field_text(session, "secondary") };
        if (field_is(session, "state", "Created") || field_is(session, "state", "Stopped"))
            continue;
        if (field_is(session, "state", "Paused"))
            row.state = JOB_PAUSED;
        else if (!field_is(session, "state", "Active"))
            row.waits_for = *field_text(session, "problem") ? field_text(session, "problem")
                                                            : "a worker";
        job_row_add(list, row);
    }
}

void geo_jobs_add(json_t *list, const struct config *config, const json_t *report)
{
    (void)config;
    for_each_in(row, report, "volumes")
        sessions_add(list, row);
}
