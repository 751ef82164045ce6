/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A stored line, or a message of a move, is either ignored or survives being written back. */
#include <stdlib.h>

#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/move/tree.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void disk_check(const char *line)
{
    AUTO(config) config = config_new();

    assert(option_set_put(&config->options, PLACEMENT_KEY "-disk-0123abcd", line) == 0);
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    if (disks->count == 0)
        return;
    assert(pool_disk_put(config, &disks->all[0]) == 0);
    AUTO_FREE struct disk_list *again = disk_list_load(config);
    assert(disk_list_locate(again, &config->node, disks->all[0].path) == 0);
}

static void move_check(const char *line)
{
    AUTO(volume) volume = volume_new("v");
    json_auto_t *json = json_loads(line, 0, NULL), *message = tree_message_decode(json);
    json_auto_t *encoded = tree_message_encode(message), *decoded = tree_message_decode(encoded);
    struct move move, again;

    assert(!message || json_equal(message, decoded));
    assert(option_set_put(&volume->others, PLACEMENT_KEY, "0 0 - 2 0") == 0);
    assert(option_set_put(&volume->others, "mortar-move", line) == 0);
    if (move_get(volume, &move) >= MOVE_COPYING && move_put(volume, &move) == 0)
        assert(move_get(volume, &again) == move.stage && strcmp(again.to, move.to) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *line = strndup((const char *)data, size);
    AUTO(volume) volume = volume_new("v");
    struct placement_policy policy, again;

    disk_check(line);
    move_check(line);
    volume_add_brick(volume, "host", "/disk/brick")->id = strdup("v-client-0");
    assert(option_set_put(&volume->others, "mortar-share-v-client-0", line) == 0);
    assert(brick_share_ppm(volume, 0) <= SHARE_WHOLE_PPM);
    const uint64_t bytes = share_get(volume, 0).bytes;
    assert(shares_settle(volume) == 0 && share_get(volume, 0).bytes == bytes);
    assert(option_set_put(&volume->others, PLACEMENT_KEY, line) == 0);
    if (!policy_get(volume, &policy))
        return 0;
    assert(policy_put(volume, &policy) == 0 && policy_get(volume, &again));
    assert(again.size == policy.size && again.stage == policy.stage);
    return 0;
}
