/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "job/report.h"

#include "core/env.h"
#include "rpc/json_name.h"

static json_t *text_or_null(const char *text)
{
    return text && *text ? name_to_json(text) : json_null();
}

static json_t *number_if(bool is_known, uint64_t number)
{
    return is_known ? json_integer((json_int_t)MIN(number, (uint64_t)INT64_MAX)) : json_null();
}

/* Totals are estimates, and a job that is listed is not complete. */
static uint64_t percent_of(const struct job_report *report)
{
    if (report->done >= report->total)
        return 99;
    return (uint64_t)(100 * (double)report->done / (double)report->total);
}

json_t *job_report_row(const struct job_report *report)
{
    static const char *const states[] = { [JOB_RUNNING] = "running",
                                          [JOB_YIELDING] = "yielding",
                                          [JOB_WAITING] = "waiting",
                                          [JOB_PAUSED] = "paused" };
    const uint64_t pending = report->pending ?: report->total - MIN(report->done, report->total);

    assert(report->state >= JOB_RUNNING);
    return json_pack("{s:s, s:o, s:o, s:o, s:s, s:o, s:o, s:o, s:o, s:o, s:o}", "kind",
                     report->kind, "volume", text_or_null(report->volume), "server",
                     text_or_null(report->server), "subject", text_or_null(report->subject),
                     "state", states[report->state], "waits-for", text_or_null(report->waits_for),
                     "percent", number_if(report->total, percent_of(report)), "unit",
                     text_or_null(report->unit), "done",
                     number_if(report->unit && !report->pending, report->done), "pending",
                     number_if(report->unit && pending, pending), "seconds-left",
                     number_if(report->left_s, report->left_s));
}

uint64_t job_estimate(uint64_t since_ns, uint64_t done, uint64_t left)
{
    const double elapsed_s = (double)(env_now_ns() - since_ns) / NS_PER_S;

    if (done == 0)
        return 0;
    return 1 + (uint64_t)MIN(elapsed_s * (double)left / (double)done, (double)INT32_MAX);
}
