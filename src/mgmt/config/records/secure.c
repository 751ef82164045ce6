/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/secure.h"

#include "mgmt/config/records/access.h"
#include "mgmt/config/volume.h"

enum pool_state secure_state(const struct config *config)
{
    return pool_state_parse(option_set_get(&config->options, SECURE_STATE_LINE));
}

bool volume_is_open(const struct config *config, const struct volume *volume)
{
    return secure_state(config) != POOL_ENFORCED && !volume_has(volume, "server.ssl") &&
           host_list_is_open(volume_option(volume, "auth.allow"));
}
