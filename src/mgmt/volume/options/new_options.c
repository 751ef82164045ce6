/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/options/new_options.h"

#include "mgmt/command/older_servers.h"
#include "mgmt/command/support.h"
#include "mgmt/config/volume.h"

static const struct {
    const char *key, *step;
    bool needs_bricks; /* they are asked the same */
} options[] = {
    { "features.immutable-files", "retention-supported", true },
    { "features.worm-file-level", "retention-supported", true },
    { "network.compression", "inherited-options-supported", false },
    { "nfs.addr-namelookup", "inherited-options-supported", false },
    { "nfs.exports-auth-enable", "inherited-options-supported", false },
};

int new_options_check(struct change *change)
{
    int ret = 0;

    for (size_t i = 0; ret == 0 && i < ARRAY_SIZE(options); i++) {
        const char *key = options[i].key;
        if (!change_turns_on(change, key))
            continue;
        ret = servers_confirm_feature(change, options[i].step, key);
        if (ret == 0 && options[i].needs_bricks)
            ret = bricks_confirm_feature(change, options[i].step, key);
    }
    return ret;
}
