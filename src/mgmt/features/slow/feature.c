/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of slow disks and links. */
#include "mgmt/feature.h"

#include "mgmt/command/change.h"
#include "mgmt/features/slow/sideline.h"
#include "mgmt/features/slow/slow.h"
#include "mgmt/health/survey.h"
#include "rpc/json_fields.h"

/* A changed volume is the change's own copy. */
static int check(struct change *change)
{
    int ret = 0;

    for_each_changed_volume(pair, change)
        if (ret == 0 && pair.after)
            ret = sideline_option_follow(change->next->volumes[pair.after_index - 1], pair.before);
    return ret;
}

static void survey_add(struct survey *survey, json_t *reply)
{
    field_put(reply, "link", link_watch_report(survey->glusterd->link_watch));
}

static const struct command commands[] = {
    { "pool-check-network", pool_check_network, 0 },
    { 0 },
};

static const struct command steps[] = {
    { "path-measure", path_measure_here, COMMAND_READS },
    { 0 },
};

const struct feature slow_feature = {
    .commands = commands,
    .steps = steps,
    .check = check,
    .survey = survey_add,
    .findings = { slow_findings },
    .review = sidelines_round,
    .report_metrics = slow_metrics_print,
    .start = link_watch_start,
    .stop = link_watch_stop,
};
