/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick has reported of itself. Each ping brings the changes since the last one.
 * Keeps: the latest report in the keeper, but only while that one was complete. */
#include "rpc/brick_report.h"

#include <errno.h>

#include "mgmt/process/bricks/brick_keeper.h"

static json_t *part_of(const json_t *report, enum report_part part)
{
    return json_object_get(report, report_part_name(part));
}

/* Whoever needs REPORT_DATA asks for it if it is missing. */
static bool is_complete(const json_t *report)
{
    for (enum report_part i = 0; i < REPORT_DATA; i++)
        if (!part_of(report, i))
            return false;
    return true;
}

static bool shows_trouble(const json_t *report)
{
    const json_t *watch = part_of(report, REPORT_WATCH);

    return field_number(part_of(report, REPORT_PENDING), "count") > 0 ||
           field_is_known(watch, "hung-ms") || command_truth(watch, "failed") ||
           field_number(watch, "slow-ms") > 0 || field_is_known(watch, "mistaken-client") ||
           field_is_known(watch, "barred-files");
}

/* A part that is `true` has not changed. One that is missing was not read in time. */
static json_t *changes_apply(const json_t *before, const json_t *changes)
{
    json_t *report = json_pack("{s:I}", "revision", (json_int_t)field_number(changes, "revision"));

    for (enum report_part i = 0; i < REPORT_PARTS; i++) {
        json_t *part = part_of(json_is_true(part_of(changes, i)) ? before : changes, i);
        if (part)
            json_object_set(report, report_part_name(i), part);
    }
    return report;
}

static json_t *report_recall(struct keeper *keeper)
{
    HOLD(&keeper->bricks->mutex);

    return json_incref(keeper->report);
}

/* Trouble ends only with a complete report that shows none. */
static void report_keep(struct keeper *keeper, pid_t pid, uint64_t asked_ns, json_t *report)
{
    HOLD(&keeper->bricks->mutex);

    if (keeper->process.pid != pid || asked_ns < keeper->report_ns)
        return;
    json_decref(keeper->report);
    keeper->report = is_complete(report) ? json_incref(report) : NULL;
    keeper->report_ns = asked_ns;
    keeper->has_trouble = shows_trouble(report) || (keeper->has_trouble && !keeper->report);
}

int keeper_ask_changes(struct keeper *keeper, const struct brick_process *process,
                       const struct report_request *wanted, json_t **ret_report)
{
    const uint64_t asked_ns = env_now_ns();
    json_auto_t *before = report_recall(keeper), *reply = NULL, *report = NULL;
    json_auto_t *request = json_pack("{s:s, s:{s:I, s:I, s:b}}", "command", "ping", "report",
                                     "since", (json_int_t)field_number(before, "revision"),
                                     "limit-ms", (json_int_t)wanted->limit_ms, "test",
                                     wanted->must_test);
    int ret = request ? brick_socket_ask(process->socket, request, wanted->until_ns, &reply)
                      : -ENOMEM;

    if (ret == 0 && command_number(reply, "ret", -1) != 0)
        ret = -EAGAIN; /* it is starting, which may yet fail, or ending */
    if (ret == 0 && field_is_known(reply, "report"))
        report = changes_apply(before, json_object_get(reply, "report"));
    report_keep(keeper, process->pid, asked_ns, report);
    *ret_report = TAKE(report);
    return ret;
}

json_t *keeper_report(struct keeper *keeper, bool must_test, uint64_t until_ns)
{
    /* The rest of the time is for a reply with the parts that are ready. */
    const uint64_t limit_ms = (until_ns - MIN(until_ns, env_now_ns())) / NS_PER_MS * 7 / 8;
    const struct report_request wanted = { must_test, limit_ms, until_ns };
    struct brick_process process;
    json_t *report = NULL;

    keeper_process(keeper, &process);
    if (process.socket) /* a failure leaves no report */
        (void)keeper_ask_changes(keeper, &process, &wanted, &report);
    brick_process_fini(&process);
    return report;
}

json_t *keeper_calm_report_locked(const struct keeper *keeper)
{
    const bool is_recent = env_now_ns() - keeper->report_ns < BRICK_REPORT_AGE_MAX_MS * NS_PER_MS;

    return is_recent && keeper_is_online_locked(keeper) && !keeper->has_trouble
               ? json_incref(keeper->report)
               : NULL;
}
