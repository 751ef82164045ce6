/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A stored line of a disk, policy or share is either ignored, or survives being written back. */
#include <stdlib.h>

#include "mgmt/placement/records.h"
#include "mgmt/placement/shares.h"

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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *line = strndup((const char *)data, size);
    AUTO(volume) volume = volume_new("v");
    struct placement_policy policy, again;

    disk_check(line);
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
