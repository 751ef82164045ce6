/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume remove-brick` of whole subvolumes. */
#include <errno.h>
#include <string.h>

#include "mgmt/command/brick_name.h"
#include "mgmt/config/lost_blocks.h"
#include "mgmt/features/journal/journal.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "mgmt/volume/commands.h"

struct selection {
    bool has[BRICKS_MAX];
    unsigned count;
};

static int check_whole_sets(struct change *change, const struct selection *named)
{
    const struct volume *volume = change->volume;
    unsigned set_size = volume_set_size(volume);

    if (named->count == volume->brick_count)
        return refuse(change, "Deleting all the bricks of the volume is not allowed");
    for (unsigned i = 0; i < volume->brick_count && volume->type == VOLUME_DISPERSE; i++)
        if (named->has[i] != named->has[i - i % set_size])
            return refuse(change,
                          "A dispersed volume can only lose whole sets of %u bricks. To "
                          "exchange one brick, use replace-brick.",
                          set_size);
    if (set_size > 1 && volume->brick_count == set_size)
        return refuse(change, "Removing bricks from replicate configuration is not allowed without "
                              "reducing replica count explicitly.");
    if (named->count == 0 || named->count % set_size != 0)
        return refuse(change, "Remove brick incorrect brick count of %u for replica %u",
                      named->count, set_size);
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (named->has[i] != named->has[i - i % set_size])
            return refuse(change, "Bricks not from same subvol for replica");
    /* Each set's marks on the thin arbiter are named by its position. */
    for (unsigned i = 1; i < volume->brick_count && volume->thin_arbiter; i++)
        if (named->has[i - 1] && !named->has[i])
            return refuse(change,
                          "Only the last replica sets of a thin-arbiter volume can be removed");
    return 0;
}

static int select_bricks(struct change *change, struct selection *named)
{
    const json_t *names = json_object_get(change->request, "bricks");

    if (!change->volume) {
        change->error = 0;
        return refuse(change, "Volume %s does not exist", change->name);
    }
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        int index = name ? brick_name_find(change->glusterd, change->volume, name) : -ENOENT;
        if (index < 0) {
            change->error = 0;
            return refuse(change, "Incorrect brick %s for volume %s", name ? name : "",
                          change->name);
        }
        named->count += !named->has[index];
        named->has[index] = true;
    }
    /* Ansible asks for the status of one brick of a set. */
    bool is_status = strcmp(command_text(change->request, "verb", ""), "status") == 0;
    return is_status && named->count > 0 ? 0 : check_whole_sets(change, named);
}

static bool is_removing(const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (volume->bricks[i].is_decommissioned)
            return true;
    return false;
}

static int start_prepare(struct change *change)
{
    struct volume *volume = change->volume;
    struct selection named = { 0 };

    int ret = select_bricks(change, &named);
    if (ret < 0)
        return ret;
    if (volume->status != VOLUME_STARTED)
        return refuse(change,
                      "Volume %s needs to be started before remove-brick (you can use 'force' "
                      "or 'commit' to override this behavior)",
                      change->name);
    if (is_removing(volume))
        return refuse(change,
                      "An earlier remove-brick task exists for volume %s. Either commit it or "
                      "stop it before starting a new task.",
                      change->name);
    if (task_status(change->glusterd, volume) == REBALANCE_RUNNING)
        return refuse(change, "Rebalance is in progress. Please retry after completion");
    for (unsigned i = 0; i < volume->brick_count; i++)
        volume->bricks[i].is_decommissioned = named.has[i];
    return task_begin(change, REBALANCE_REMOVE);
}

static int check_removing(struct change *change)
{
    struct selection named = { 0 };
    int ret = change->volume ? task_check_volume(change) : 0;

    if (ret == 0)
        ret = select_bricks(change, &named);
    if (ret == 0 && !is_removing(change->volume))
        return refuse(change, "remove-brick not started for volume %s.", change->name);
    return ret;
}

static int stop_prepare(struct change *change)
{
    int ret = check_removing(change);

    for (unsigned i = 0; ret == 0 && i < change->volume->brick_count; i++)
        change->volume->bricks[i].is_decommissioned = false;
    return ret < 0 ? ret : task_stop(change->volume);
}

static int check_commit(struct change *change, const struct selection *named)
{
    const struct volume *volume = change->volume;

    for (unsigned i = 0; i < volume->brick_count; i++)
        if (named->has[i] && !volume->bricks[i].is_decommissioned)
            return refuse(change, "Brick %s:%s is not decommissioned. Use start or force option",
                          volume->bricks[i].host, volume->bricks[i].path);
    int status = task_status(change->glusterd, volume);
    if (status == REBALANCE_RUNNING)
        return refuse(change, "use 'force' option as migration is in progress");
    if (status == REBALANCE_FAILED)
        return refuse(change, "use 'force' option as migration has failed. That drops the files "
                              "that were not migrated; to keep them, run 'stop' and 'start' again");
    return change_is_checked(change) ? 0 : bricks_check_emptied(change, named->has);
}

/* If the journals take long, the bricks may have got files again. */
static int commit_prepare(struct change *change, const struct selection *named)
{
    int ret = check_commit(change, named);
    const uint64_t checked_ns = env_now_ns();

    ret = ret ?: journals_bequeath(change, named->has);
    return ret < 0 || env_now_ns() - checked_ns < NS_PER_S ? ret : check_commit(change, named);
}

static int check_force(struct change *change, const struct selection *named)
{
    if (!lost_blocks_would_hide(change->volume) || change->volume->status == VOLUME_CREATED ||
        check_commit(change, named) == 0)
        return 0;
    return refuse(change,
                  "Empty the subvolume with remove-brick 'start'. Otherwise " LOST_BLOCKS_ADVICE,
                  change->name);
}

static bool has_verb(const json_t *request, const char *verb)
{
    return strcmp(command_text(request, "verb", ""), verb) == 0;
}

static int drop_prepare(struct change *change)
{
    struct volume *volume = change->volume;
    struct selection named = { 0 };
    bool any_stays = false;

    int ret = select_bricks(change, &named);
    if (ret == 0)
        ret = (has_verb(change->request, "force") ? check_force : commit_prepare)(change, &named);
    if (ret < 0)
        return ret;
    for (unsigned i = volume->brick_count; i-- > 0;) {
        any_stays |= !named.has[i] && !volume->bricks[i].is_decommissioned;
        if (named.has[i])
            volume_drop_brick(volume, i);
    }
    if (!any_stays)
        return task_check_no_removal(change);
    if (!is_removing(volume))
        task_clear(volume);
    return 0;
}

static json_t *drop(struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *before = config_volume(config, change->name);
    json_t *answer = task_change(change, drop_prepare);
    struct volume_task task;
    char id[UUID_TEXT_SIZE];

    if (before && task_get(before, &task))
        json_object_set_new(answer, "task", json_string(gfid_format(&task.id, id)));
    return answer;
}

json_t *volume_remove_bricks(const json_t *request, void *arg)
{
    if (replica_count_changes(request, arg))
        return replica_count_lower(request, arg);
    CHANGE change = change_of(arg, request, has_verb(request, "stop") ? NULL : "remove-brick");
    if (has_verb(request, "status"))
        return task_show(&change, check_removing);
    if (has_verb(request, "stop"))
        return task_change(&change, stop_prepare);
    return has_verb(request, "start") ? task_change(&change, start_prepare) : drop(&change);
}
