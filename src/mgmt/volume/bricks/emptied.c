/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The check of `remove-brick commit`. The counters of the task are not trusted: all bricks are
 * searched side by side, in parts, until each has been found empty in the same round. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "job/report.h"
#include "mgmt/command/progress.h"
#include "mgmt/command/servers.h"
#include "mgmt/command/verdicts.h"
#include "mgmt/volume/bricks/rebalance.h"

enum {
    PART_LIMIT_S = 100,
    CLOSE_LIMIT_S = 20, /* servers such as NFS keep a deleted file open for a few seconds */
    BEGINNINGS_MAX = 3,
};

struct leg {
    struct change *change;
    const struct brick *brick;
    json_t *reply, *position;
    struct leftover_verdict verdict; /* of the reply */
    int ret;
    unsigned beginnings;
    uint64_t closed_by_ns;
    uint64_t first_ns; /* of the first reply, which may have resumed an earlier search */
    int64_t first_passed;
};

static void leg_run(void *arg)
{
    struct leg *leg = arg;
    struct volume_task task;
    json_t *id = task_get(leg->change->volume, &task) ? uuid_to_json(&task.id) : NULL;
    json_t *request = json_pack("{s:s, s:s, s:s, s:o*, s:O*}", "command", "brick-leftover",
                                "volume", leg->change->name, "path", leg->brick->path, "task", id,
                                "position", leg->position);
    json_decref(leg->reply);
    leg->reply = server_call(leg->change->glusterd, &leg->brick->node, request,
                             env_now_ns() + PART_LIMIT_S * NS_PER_S);
    leg->ret = leftover_verdict_parse(leg->reply, &leg->verdict);
    if (json_object_get(leg->reply, "position")) {
        json_decref(leg->position);
        leg->position = json_incref(json_object_get(leg->reply, "position"));
    }
    leg->beginnings += leg->verdict.has_begun;
    if (!leg->first_ns || leg->verdict.has_begun) {
        leg->first_ns = env_now_ns();
        leg->first_passed = leg->verdict.passed;
    }
}

/* Returns 1 if it needs another round. */
static int leg_check(struct leg *leg)
{
    const struct brick *brick = leg->brick;
    const char *file = leg->verdict.file;

    if (leg->ret < 0)
        return refuse(leg->change, "Cannot verify that brick %s:%s is empty: %s", brick->host,
                      brick->path, command_text(leg->reply, "message", "no complete reply"));
    if (file && strstr(file, "/.glusterfs/unlink/")) {
        leg->closed_by_ns = leg->closed_by_ns ?: env_now_ns() + CLOSE_LIMIT_S * NS_PER_S;
        if (env_now_ns() < leg->closed_by_ns)
            return 1;
        return refuse(leg->change,
                      "Brick %s:%s holds a deleted file that is still open. Retry once it is "
                      "closed, or use 'force'",
                      brick->host, brick->path);
    }
    if (file)
        return refuse(leg->change,
                      "Brick %s:%s still holds data, such as %s. Run remove-brick 'stop' and "
                      "'start' again, or use 'force' to drop the data",
                      brick->host, brick->path, file);
    if (leg->beginnings > BEGINNINGS_MAX)
        return refuse(leg->change,
                      "Brick %s:%s keeps getting new files. Mount clients of GlusterFS again, "
                      "then retry",
                      brick->host, brick->path);
    return leg->verdict.is_unfinished;
}

/* The slowest brick decides. */
static int legs_report(const struct leg *legs, unsigned count)
{
    uint64_t left_s = 0;
    double share = 0;

    for (const struct leg *leg = legs; leg < legs + count; leg++) {
        const int64_t passed = leg->verdict.passed, total = leg->verdict.total;
        if (!leg->verdict.is_unfinished || passed <= leg->first_passed || passed >= total)
            continue;
        const uint64_t own_s = job_estimate(leg->first_ns, (uint64_t)(passed - leg->first_passed),
                                            (uint64_t)(total - passed));
        share = own_s > left_s ? (double)passed / (double)total : share;
        left_s = MAX(left_s, own_s);
    }
    return progress_note_estimate("Checking that the bricks are empty", share, left_s);
}

/* Returns 1 if another is needed. */
static int round_run(struct change *change, struct leg *legs, unsigned count)
{
    struct fgroup group;
    bool is_searching = false;
    int ret = 0;

    fgroup_init(&group, 0);
    for (unsigned i = 0; i < count; i++)
        if (fgroup_start(&group, "search a brick", leg_run, &legs[i]) < 0)
            leg_run(&legs[i]);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (unsigned i = 0; i < count && ret >= 0; i++) {
        ret = leg_check(&legs[i]) ?: ret;
        is_searching |= legs[i].verdict.is_unfinished;
    }
    if (ret <= 0)
        return ret;
    if (is_searching)
        change_check_pause(change);
    else
        env_sleep(NS_PER_S);
    return legs_report(legs, count) ?: 1;
}

int bricks_check_emptied(struct change *change, const bool *is_named)
{
    AUTO_FREE struct leg *legs = calloc(change->volume->brick_count, sizeof(*legs));
    unsigned count = 0;
    int ret = legs ? 1 : -ENOMEM;

    for (unsigned i = 0; legs && i < change->volume->brick_count; i++)
        if (is_named[i])
            legs[count++] = (struct leg){ .change = change, .brick = &change->volume->bricks[i] };
    while (ret > 0)
        ret = round_run(change, legs, count);
    for (unsigned i = 0; i < count; i++) {
        json_decref(legs[i].reply);
        json_decref(legs[i].position);
    }
    return change_check_end(change, ret);
}
