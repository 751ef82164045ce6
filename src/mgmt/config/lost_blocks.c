/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/lost_blocks.h"

#include "core/option.h"

static bool is_on(const struct volume *volume, const char *key)
{
    const char *text = volume_option(volume, key);
    bool value = false;

    return text && option_parse_bool(text, &value) == 0 && value;
}

bool lost_blocks_are_declared(const struct volume *volume)
{
    return is_on(volume, "features.shard") && is_on(volume, LOST_BLOCKS_OPTION);
}

bool lost_blocks_would_hide(const struct volume *volume)
{
    return volume->brick_count > volume_set_size(volume) && is_on(volume, "features.shard") &&
           !is_on(volume, LOST_BLOCKS_OPTION);
}
