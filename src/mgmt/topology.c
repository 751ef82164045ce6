/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/topology.h"

#include <stdio.h>
#include <string.h>

#define EPOCH_LINE "mortar-topology" /* of the volume's info file */

int64_t volume_topology_epoch(const struct volume *volume)
{
    const char *text = option_set_get(&volume->others, EPOCH_LINE);
    int64_t epoch = 0;

    return text && option_parse_int(text, &epoch) == 0 && epoch > 0 && epoch < INT32_MAX ? epoch
                                                                                         : 0;
}

int volume_topology_raise(struct volume *volume)
{
    char text[24];

    snprintf(text, sizeof(text), "%lld", (long long)volume_topology_epoch(volume) + 1);
    return option_set_put(&volume->others, EPOCH_LINE, text);
}

bool volume_topology_equal(const struct volume *a, const struct volume *b)
{
    if (a->brick_count != b->brick_count || a->replica != b->replica || a->arbiter != b->arbiter)
        return false;
    for (unsigned i = 0; i < a->brick_count; i++)
        if (strcmp(a->bricks[i].host, b->bricks[i].host) != 0 ||
            strcmp(a->bricks[i].path, b->bricks[i].path) != 0)
            return false;
    return true;
}
