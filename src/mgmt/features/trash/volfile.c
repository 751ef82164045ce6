/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The trash's layers. Stored volfiles have neither, because GlusterFS could not load them. */
#include <stdlib.h>

#include "mgmt/features/trash/trash.h"

static void option_pass(struct volgen *gen, const char *key)
{
    if (*volgen_value(gen, key))
        volgen_put(gen, strchr(key, '.') + 1, "%s", volgen_value(gen, key));
}

void trash_volgen_client(struct volgen *gen, bool is_trusted)
{
    static const char *const keys[] = {
        "features.trash-dir",
        "features.trash-eliminate-path",
        "features.trash-max-filesize",
        "features.trash-max-age",
        "server.root-squash",
        "server.all-squash",
        "server.anonuid",
    };

    if (!volume_has(gen->volume, "features.trash")) /* in a snapshot, it only hides the trash */
        return;
    volgen_layer(gen, "features/trash-client", "trash");
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        option_pass(gen, keys[i]);
    if (is_trusted)
        volgen_put(gen, "trusted", "on");
}

void trash_volgen_keeper(struct volgen *gen)
{
    const struct volume *volume = gen->volume;
    AUTO_FREE char *own = volgen_format(gen, ",");

    for (unsigned i = 0; own && i < volume->brick_count; i++) {
        const struct brick *brick = &volume->bricks[i];
        if (!gfid_equal(&brick->node, &gen->config->node))
            continue;
        AUTO_FREE char *earlier = TAKE(own);
        own = brick->id ? volgen_format(gen, "%s%s,", earlier, brick->id)
                        : volgen_format(gen, "%s%s-client-%u,", earlier, volume->name, i);
    }
    volgen_layer(gen, "features/trash-keeper", "trash-keeper");
    volgen_put(gen, "own-bricks", "%s", own ?: "");
    option_pass(gen, "features.trash-dir");
    option_pass(gen, "features.trash-max-age");
    option_pass(gen, "features.trash-max-size");
    const long long snapshot_s = trash_snapshot_time(volume);
    if (snapshot_s)
        volgen_put(gen, "snapshot-time", "%lld", snapshot_s);
    if (volume_has(volume, "features.read-only") || volume_has(volume, "features.worm"))
        volgen_put(gen, "read-only", "on");
}
