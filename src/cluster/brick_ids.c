/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/brick_ids.h"

#include <stdlib.h>
#include <string.h>

char *brick_ids_text(const struct xlator *xl, brick_set bricks, const char *rest)
{
    size_t bytes = strlen(rest) + 1;

    for_each_brick(i, bricks)
        bytes += strlen(xl->children[i]->name) + 1;
    char *text = malloc(bytes), *end = text;
    if (!text)
        return NULL;
    for_each_brick(i, bricks)
        end = stpcpy(stpcpy(end, xl->children[i]->name), " ");
    memcpy(end, rest, strlen(rest) + 1);
    return text;
}
