/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What Mortar may do by itself: `volume create ... auto`, `pool manage` and `pool hold`. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/config/records/move.h"
#include "mgmt/features/placement/arguments.h"
#include "mgmt/features/placement/formers.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/placement/proposal.h"

static int policy_take(struct change *change, struct volume *volume)
{
    struct placement_policy policy = { .repair_after_s = REPAIR_AFTER_DEFAULT_S,
                                       .class = NO_LABEL };

    if (volume->thin_arbiter)
        return refuse(change, "A volume with a thin arbiter cannot be placed automatically");
    if (!pool_has_disks(change->next))
        return refuse(change, "The pool has no disks. Add them with 'gluster pool add-disk'");
    (void)policy_get(volume, &policy); /* without one, the defaults stay */
    int ret = argument_size(change, &policy.size) ?: argument_label(change, "class", policy.class);
    ret = ret ?: argument_seconds(change, "repair-after", &policy.repair_after_s);
    return ret ?: policy_put(volume, &policy);
}

int placement_fill(struct change *change, struct volume *volume)
{
    AUTO_FREE struct placement_proposal *proposal = NULL;

    int ret = policy_take(change, volume);
    if (ret < 0)
        return ret;
    AUTO(disk_survey)
    survey = disk_survey_take(change->glusterd, change->next, SURVEY_DISKS, SURVEY_LIMIT_MS);
    ret = survey ? proposal_make(change, survey, volume, &proposal) : -ENOMEM;
    return ret ?: proposal_apply(change, proposal, survey, volume);
}

int placement_follow(struct change *change)
{
    const struct volume *after = config_volume(change->next, change->name);

    if (!after || !pool_has_disks(change->next))
        return 0;
    const int ret = formers_note_reuse(change->next, after);
    const struct volume *before = change_original(change);
    if (ret < 0 || !before)
        return ret;
    return formers_follow(change, before) ?: move_follow(change->volume);
}

/* A size that does not fit would make every later balance fail. */
static int size_check(struct change *change, const struct volume *volume)
{
    AUTO_FREE struct placement_proposal *proposal = NULL;

    if (strcasecmp(command_text(change->request, "size", "none"), "none") == 0)
        return 0;
    AUTO(disk_survey)
    survey = disk_survey_take(change->glusterd, change->next, SURVEY_DISKS, SURVEY_LIMIT_MS);
    return survey ? proposal_make(change, survey, volume, &proposal) : -ENOMEM;
}

static int manage_prepare(struct change *change)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(change->next);
    struct volume *volume = change->volume;

    if (!volume || !disks)
        return disks ? refuse_unknown_volume(change) : -ENOMEM;
    if (command_truth(change->request, "off")) {
        if (plan_stage_get(volume) >= PLAN_QUEUED)
            return refuse(change, "A plan is running. Wait, or use 'gluster pool balance stop'");
        option_set_drop(&volume->others, PLACEMENT_KEY);
        return 0;
    }
    for (const struct brick *at = volume->bricks; at < volume->bricks + volume->brick_count; at++)
        if (disk_list_locate(disks, &at->node, at->path) < 0)
            return refuse_brick_off_disks(change, volume, at);
    return policy_take(change, volume) ?: size_check(change, volume);
}

json_t *pool_manage(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);

    return change_answer(&change, change_run(&change, manage_prepare));
}

static int hold_prepare(struct change *change)
{
    uint64_t seconds = 0;

    if (!pool_has_disks(change->next))
        return refuse(change, "The pool has no disks, so nothing is repaired automatically");
    return argument_seconds(change, "duration", &seconds)
               ?: repair_hold_put(change->next, (int64_t)seconds);
}

json_t *pool_hold(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);

    return change_answer(&change, change_run(&change, hold_prepare));
}
