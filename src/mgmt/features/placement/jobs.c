/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Plans and repairs in `gluster jobs`. */
#include "mgmt/features/placement/placement.h"
#include "mgmt/health/job_rows.h"
#include "rpc/json_fields.h"

static void plans_add(json_t *list, const char *volume, const json_t *placement)
{
    for_each_in(plan, placement, "managed")
        if (field_is(plan, "volume", volume) && field_is_known(plan, "plan") &&
            !field_is(plan, "plan", "stopped"))
            job_row_add(list,
                        (struct job_report){ "plan", volume, .subject = field_text(plan, "plan"),
                                             .waits_for = command_text(plan, "waiting", NULL),
                                             .done = (uint64_t)field_number(plan, "percent"),
                                             .total = field_is_known(plan, "percent") ? 100 : 0 });
    for_each_in(repair, placement, "repairs")
        if (field_is(repair, "volume", volume))
            job_row_add(list, (struct job_report){
                                  "repair", volume, .subject = field_text(repair, "brick"),
                                  .waits_for = command_text(repair, "waiting", NULL) });
}

void placement_jobs_add(json_t *list, const struct config *config, const json_t *report)
{
    (void)config;
    for_each_in(row, report, "volumes")
        plans_add(list, field_text(row, "name"), json_object_get(report, "placement"));
}
