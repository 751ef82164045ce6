/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/job_rows.h"

#include "rpc/json_fields.h"

void job_row_add(json_t *list, struct job_report row)
{
    if (row.state == JOB_IDLE)
        row.state = row.waits_for ? JOB_WAITING : JOB_RUNNING;
    if (row.state != JOB_RUNNING)
        row.left_s = 0;
    field_append(list, "jobs", job_report_row(&row));
}

bool job_row_is_listed(const json_t *list, const char *kind, const char *volume)
{
    for_each_in(row, list, "jobs")
        if (field_is(row, "kind", kind) && field_is(row, "volume", volume))
            return true;
    return false;
}
