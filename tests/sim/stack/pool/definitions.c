/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What `volume recover` would find on the bricks. */
#include <fcntl.h>

#include "brick/contents.h"
#include "mgmt/features/recovery/definition.h"
#include "mgmt/pool/change.h"
#include "pool.h"

enum {
    LIMIT_S = 25 /* glusterd repeats a failed write after 20 s */
};

static bool is_current(const struct volume *volume, unsigned index)
{
    AUTO_FD root = must(open(volume->bricks[index].path, O_RDONLY | O_DIRECTORY | O_CLOEXEC),
                        "open a brick");
    AUTO(volume) expected = definition_of(volume);
    AUTO(volume) stored = NULL;

    if (definition_load(root, &stored) != (int)index)
        return brick_is_unused(root) > 0;
    stored->version = expected->version;
    return volume_equal(stored, expected);
}

/* Returns a brick whose definition is not current, or NULL. */
static const struct brick *stale_find(void)
{
    for (unsigned i = 0; i < pool_config->volume_count; i++)
        for (unsigned j = 0; j < pool_config->volumes[i]->brick_count; j++)
            if (!is_current(pool_config->volumes[i], j))
                return &pool_config->volumes[i]->bricks[j];
    return NULL;
}

void definitions_verify(void)
{
    const struct brick *brick;

    for (unsigned waited_s = 0; (brick = stale_find()); waited_s++, sleep_ms(1000))
        if (waited_s == LIMIT_S)
            wrong("HEALTHY, but %s on host %u lacks its volume's definition",
                  strrchr(brick->path, '/') + 1, server_of_brick(brick));
}
