/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of floating addresses. */
#include "mgmt/feature.h"

#include "mgmt/features/floating/floating.h"
#include "mgmt/health/inquiry.h"
#include "rpc/json_fields.h"

static void survey_add(struct survey *survey, json_t *reply)
{
    (void)survey;
    field_put(reply, "addresses", floating_survey());
}

static void report_add(const struct inquiry *inquiry, json_t *surveys, json_t *report)
{
    if (!inquiry->only)
        floating_report_add(report, inquiry->config, surveys);
}

static void quiesce(struct glusterd *glusterd)
{
    (void)glusterd;
    floating_stop();
}

static const struct command commands[] = {
    { "pool-add-address", pool_add_address, COMMAND_NOTED },
    { "pool-remove-address", pool_remove_address, COMMAND_NOTED },
    { 0 },
};

static const struct command steps[] = {
    { "address-check", address_check_here, COMMAND_READS },
    { "address-vote", address_vote_here, COMMAND_READS },
    { 0 },
};

const struct feature floating_feature = {
    .commands = commands,
    .steps = steps,
    .survey = survey_add,
    .report = report_add,
    .findings = { floating_findings },
    .events = floating_events_add,
    .wake = floating_follow,
    .quiesce = quiesce,
};
