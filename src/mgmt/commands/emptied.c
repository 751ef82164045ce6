/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The check of `remove-brick commit`. The counters of the task are not trusted: all bricks are
 * searched side by side, in parts, until each has been found empty in the same round. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/commands/progress.h"
#include "mgmt/commands/rebalance.h"
#include "mgmt/commands/servers.h"
#include "rpc/human.h"

enum {
    PART_LIMIT_S = 100,
    CLOSE_LIMIT_S = 20, /* servers such as NFS keep a deleted file open for a few seconds */
    BEGINNINGS_MAX = 3,
};

struct leg {
    struct change *change;
    const struct brick *brick;
    json_t *reply, *position;
    unsigned beginnings;
    uint64_t closed_by_ns;
    uint64_t first_ns; /* of the first reply, which may have resumed an earlier search */
    int64_t first_passed;
};

static void leg_run(void *arg)
{
    struct leg *leg = arg;
    struct volume_task task;

    if (command_number(leg->reply, "ret", -1) == 0 && !json_object_get(leg->reply, "file") &&
        !json_object_get(leg->reply, "unfinished"))
        return; /* an earlier release would search it again */
    json_t *id = task_get(leg->change->volume, &task) ? uuid_to_json(&task.id) : NULL;
    json_t *request = json_pack("{s:s, s:s, s:s, s:o*, s:O*}", "command", "brick-leftover",
                                "volume", leg->change->name, "path", leg->brick->path, "task", id,
                                "position", leg->position);
    json_decref(leg->reply);
    leg->reply = server_call(leg->change->glusterd, &leg->brick->node, request,
                             env_now_ns() + PART_LIMIT_S * NS_PER_S);
    if (json_object_get(leg->reply, "position")) {
        json_decref(leg->position);
        leg->position = json_incref(json_object_get(leg->reply, "position"));
    }
    leg->beginnings += command_truth(leg->reply, "has-begun");
    if (!leg->first_ns || command_truth(leg->reply, "has-begun")) {
        leg->first_ns = env_now_ns();
        leg->first_passed = command_number(leg->reply, "passed", 0);
    }
}

/* Returns 1 if it needs another round. */
static int leg_check(struct leg *leg)
{
    const struct brick *brick = leg->brick;
    const char *file = command_text(leg->reply, "file", NULL);

    if (command_number(leg->reply, "ret", -1) != 0)
        return refuse(leg->change, "Cannot verify that brick %s:%s is empty: %s", brick->host,
                      brick->path, command_text(leg->reply, "message", "no reply"));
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
    return command_truth(leg->reply, "unfinished");
}

/* The slowest brick decides. */
static int legs_report(const struct leg *legs, unsigned count)
{
    double left_s = 0, share = 0;

    for (const struct leg *leg = legs; leg < legs + count; leg++) {
        const double passed = (double)command_number(leg->reply, "passed", 0);
        const double total = (double)command_number(leg->reply, "total", 0);
        if (!command_truth(leg->reply, "unfinished") || passed <= (double)leg->first_passed)
            continue;
        const double own_s = (double)(env_now_ns() - leg->first_ns) / NS_PER_S * (total - passed) /
                             (passed - (double)leg->first_passed);
        share = own_s > left_s ? passed / total : share;
        left_s = MAX(left_s, own_s);
    }
    if (left_s <= 0)
        return progress_note("Checking that the bricks are empty");
    return progress_note("Checking that the bricks are empty: %d%%, about %s left",
                         (int)(100 * share),
                         human_seconds(1 + (long long)MIN(left_s, (double)INT32_MAX)).text);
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
        is_searching |= command_truth(legs[i].reply, "unfinished");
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
