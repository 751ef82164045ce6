/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/placement/formers.h"

#include "mgmt/health/redundancy.h"
#include "rpc/json_fields.h"

int formers_follow(struct change *change, const struct volume *before)
{
    const json_t *request = change->request;
    const bool is_removal = field_is(request, "command", "volume-remove-brick");
    const bool is_replaced = field_is(request, "command", "volume-replace-brick") &&
                             !brick_is_quorum_alone(before, 0);

    if (is_removal && field_is(request, "verb", "force")) /* the volume may lose files */
        formers_clear(change->volume);
    return formers_update(change->next, before, change->volume,
                          is_replaced || (is_removal && field_is(request, "verb", "commit")));
}

static int forget_prepare(struct change *change)
{
    if (change->volume)
        formers_clear(change->volume);
    return 0;
}

int formers_forget(struct glusterd *glusterd, const struct volume *volume)
{
    json_auto_t *request = json_pack("{s:s}", "volume", volume->name);
    CHANGE change = change_of(glusterd, request, NULL);

    return formers_exist(volume) ? change_run(&change, forget_prepare) : 0;
}

static bool is_whole(const json_t *volume)
{
    for_each_in(set, volume, "sets")
        for_each_in(brick, set, "bricks")
            if (!field_is(brick, "state", "up") || !command_truth(brick, "filled") ||
                field_number(brick, "pending") > 0 ||
                (!field_is(volume, "type", "distribute") && !brick_has_heal_figures(brick)))
                return false;
    return field_count(volume, "sets") > 0;
}

bool report_shows_whole(const json_t *report, const char *name)
{
    for_each_in(volume, report, "volumes")
        if (field_is(volume, "name", name))
            return command_truth(report, "quorum") && is_whole(volume);
    return false;
}

bool former_is_removable(const json_t *former, const json_t *report)
{
    return report_shows_whole(report, field_text(former, "volume"));
}
