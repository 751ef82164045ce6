/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/delegation.h"

#include <stdlib.h>
#include <string.h>

#include "core/option.h"
#include "mgmt/config/records/served.h"

static bool is_set_to(const struct volume *volume, const char *key, bool wanted)
{
    const char *text = volume_option(volume, key);
    bool value = false;

    return text && option_parse_bool(text, &value) == 0 && value == wanted;
}

/* With these options a mount cannot tell by itself what the bricks will answer. */
const char *delegation_obstacle(const struct volume *volume)
{
    static const char *const switches[] = {
        "features.quota",           "features.read-only", "features.worm",
        "features.worm-file-level", "server.root-squash", "server.all-squash",
        "server.manage-gids",       "features.trash",     "features.immutable-files",
    };
    static const struct {
        const char *key;
        long neutral;
    } modes[] = {
        { "storage.create-mask", 0777 },
        { "storage.create-directory-mask", 0777 },
        { "storage.force-create-mode", 0 },
        { "storage.force-directory-mode", 0 },
    };

    if (!is_set_to(volume, DELEGATION_OPTION, true))
        return NULL;
    for (size_t i = 0; i < ARRAY_SIZE(switches); i++)
        if (is_set_to(volume, switches[i], true))
            return switches[i];
    for (size_t i = 0; i < ARRAY_SIZE(modes); i++) {
        const char *text = volume_option(volume, modes[i].key);
        if (text && strtol(text, NULL, 0) != modes[i].neutral)
            return modes[i].key;
    }
    return is_set_to(volume, "features.ctime", false) ? "features.ctime" : NULL;
}

const char *delegation_warning(const struct volume *volume, const char *key)
{
    if (!volume || strcmp(key, DELEGATION_OPTION) != 0 || !is_set_to(volume, key, true))
        return NULL;
    return "with directory delegation, a client that crashes or is cut off loses files that were "
           "already closed, even after mv has deleted the originals. During a cut, two mounts can "
           "both create one file with O_EXCL.";
}

bool delegation_is_on(const struct volume *volume)
{
    return is_set_to(volume, DELEGATION_OPTION, true) && !delegation_obstacle(volume) &&
           !volume_is_snapshot(volume);
}
