/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The trash's layers. Stored volfiles have neither, because GlusterFS could not load them. */
#include <errno.h>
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

static void keeper_add(struct volgen *gen)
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

int trash_volfile(const struct config *config, const char *id, bool is_trusted, char **ret_text)
{
    const size_t prefix = strlen(TRASH_VOLFILE_PREFIX);
    const struct volume *volume = strncmp(id, TRASH_VOLFILE_PREFIX, prefix) == 0
                                      ? config_volume(config, id + prefix)
                                      : NULL;
    struct volgen gen;

    if (!volume || !trash_is_on(volume))
        return -ENOENT;
    if (!is_trusted)
        return -EPERM;
    volgen_init(&gen, config, volume);
    volgen_add_volume(&gen);
    keeper_add(&gen);
    volgen_layer_over(&gen, volgen_count(&gen) - 1, 1, "debug/io-stats", "%s", volume->name);
    volgen_put_logging(&gen, "client");
    volgen_apply_table(&gen);
    volgen_put_each(&gen, "features/quota", "deem-statfs", "on"); /* to free a full quota */
    return volgen_text(&gen, ret_text);
}
