/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume add-brick` of whole subvolumes. */
#include <string.h>

#include "mgmt/command/brick_steps.h"
#include "mgmt/features/recovery/reuse.h"
#include "mgmt/volume/bricks/brick_room.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "mgmt/volume/bricks/replica_standing.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/lifecycle/brick_list.h"
#include "mgmt/volume/options/virt_blocks.h"

enum {
    START_LIMIT_S = 100
};

static int check_request(struct change *change, size_t count)
{
    const struct volume *volume = change->volume;

    if (!volume) {
        change->error = 0;
        return refuse(change, "Unable to get volinfo for volume name %s", change->name);
    }
    unsigned set_size = volume_set_size(volume);
    if (count == 0 || count % set_size != 0)
        return refuse(change, "Incorrect number of bricks supplied %zu with count %u", count,
                      set_size);
    if (command_number(change->request, "arbiter", 0) > volume->arbiter)
        return refuse(change, "Cannot convert replica 3 volume to arbiter volume.");
    int ret = task_check_no_removal(change);
    if (ret == 0 && task_status(change->glusterd, volume) == REBALANCE_RUNNING)
        return refuse(change,
                      "Volume name %s rebalance is in progress. Please retry after completion",
                      change->name);
    return ret;
}

static int add_prepare(struct change *change)
{
    const json_t *names = json_object_get(change->request, "bricks");
    struct volume *volume = change->volume;

    int ret = check_request(change, json_array_size(names));
    if (ret < 0)
        return ret;
    unsigned first = volume->brick_count;
    task_clear(volume);
    for (size_t i = 0; i < json_array_size(names) && ret == 0; i++)
        ret = brick_list_append(change, volume, json_string_value(json_array_get(names, i)));
    if (ret == 0)
        ret = brick_list_check_spread(change, volume, first);
    if (ret == 0)
        ret = reuse_prepare(change, volume, first);
    if (ret == 0)
        ret = virt_blocks_follow_growth(change, first);
    for (unsigned i = first; i < volume->brick_count && ret == 0; i++)
        ret = brick_room_check_start(change, &volume->bricks[i]);
    return ret < 0 ? ret : standings_found_sets(change, volume, first);
}

json_t *volume_add_bricks(const json_t *request, void *arg)
{
    char error[BRICKS_ERROR_SIZE] = "";

    if (replica_count_changes(request, arg))
        return replica_count_raise(request, arg);
    CHANGE change = change_of(arg, request, "add-brick");
    int ret = change_run(&change, add_prepare);
    if (ret < 0)
        return change_answer(&change, ret);
    ret = servers_wait_volume(change.glusterd, change.volume, false,
                              env_now_ns() + START_LIMIT_S * NS_PER_S, error);
    if (ret < 0)
        ret = refuse(&change, "The bricks were added, but not all bricks are running: %s",
                     error[0] ? error : strerror(-ret));
    return change_answer(&change, ret);
}
