/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes of a volume's bricks (spec/cli.md 8). Each of them leads to a volume of several bricks,
 * or away from one, and this version cannot serve those: what is wrong with the command itself is
 * said first, then that. */
#include <string.h>

#include "mgmt/commands/brick_name.h"
#include "mgmt/commands/change.h"
#include "mgmt/commands/commands.h"

#define NOT_HERE ", which this version does not have"
#define REFUSE(...) command_error(-1, ERROR_MANAGEMENT, __VA_ARGS__)
#define WRONG(...) command_error(-1, 0, __VA_ARGS__) /* in the words: --xml shows no number */

json_t *volume_add_bricks(const json_t *request, void *arg)
{
    if (replica_count_changes(request, arg))
        return replica_count_raise(request, arg);

    const struct glusterd *glusterd = arg;
    const char *name = command_text(request, "volume", "");
    AUTO(config) config = pool_get(glusterd->pool);

    if (!config_volume(config, name))
        return WRONG("Unable to get volinfo for volume name %s", name);
    if (command_number(request, "replica", 1) > 1)
        return REFUSE("A replicated volume needs cluster/replicate" NOT_HERE);
    return REFUSE("A volume of several bricks needs cluster/distribute" NOT_HERE);
}

json_t *volume_remove_bricks(const json_t *request, void *arg)
{
    if (replica_count_changes(request, arg))
        return replica_count_lower(request, arg);

    const struct glusterd *glusterd = arg;
    const char *name = command_text(request, "volume", ""),
               *verb = command_text(request, "verb", "");
    const json_t *bricks = json_object_get(request, "bricks");
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    int64_t replica = command_number(request, "replica", 0);
    size_t i;
    json_t *brick;

    if (!volume)
        return WRONG("Volume %s does not exist", name);
    if (volume->brick_count == 1 && (strcmp(verb, "status") == 0 || strcmp(verb, "stop") == 0))
        return REFUSE("Volume %s is not a distribute volume or contains only 1 brick.\n"
                      "Not performing rebalance",
                      name);
    if (replica > 0 && volume->type != VOLUME_REPLICATE)
        return REFUSE("replica count (%d) option given for non replicate volume %s", (int)replica,
                      name);
    json_array_foreach(bricks, i, brick) if (!json_string_value(brick) ||
                                             brick_name_find(volume, json_string_value(brick)) <
                                                 0) return WRONG("Incorrect brick %s for volume %s",
                                                                 json_string_value(brick)
                                                                     ? json_string_value(brick)
                                                                     : "",
                                                                 name);
    if (json_array_size(bricks) >= volume->brick_count)
        return REFUSE("Deleting all the bricks of the volume is not allowed");
    return REFUSE("Taking bricks from a volume needs cluster/distribute" NOT_HERE);
}
