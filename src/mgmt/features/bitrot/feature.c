/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of bitrot detection. */
#include "mgmt/feature.h"

#include "mgmt/features/bitrot/bitrot.h"
#include "mgmt/health/job_rows.h"

static const struct command commands[] = {
    { "volume-bitrot", volume_bitrot, COMMAND_NOTED },
    { 0 },
};

static const struct job_control job_controls[] = {
    { "scrub", "gluster volume bitrot %v scrub pause", NULL },
    { 0 },
};

static bool review(struct glusterd *glusterd, const json_t *report)
{
    bitrot_neighbours_scrub(glusterd, report);
    return bitrot_default_review(glusterd, report);
}

const struct feature bitrot_feature = {
    .commands = commands,
    .check = bitrot_default_check,
    .ask_volume = bitrot_health_ask,
    .is_asked = bitrot_is_on,
    .conclude = bitrot_conclude,
    .findings = { bitrot_findings },
    .review = review,
    .metrics = bitrot_metrics_print,
    .job_controls = job_controls,
};
