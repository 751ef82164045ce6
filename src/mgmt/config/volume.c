/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/volume.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "core/env.h"

bool volume_has(const struct volume *volume, const char *option)
{
    const char *text = volume ? volume_option(volume, option) : NULL;
    bool is_on = false;

    return text && option_parse_bool(text, &is_on) == 0 && is_on;
}

int brick_at(const struct volume *volume, const gfid_t *node, const char *path)
{
    for (unsigned i = 0; volume && i < volume->brick_count; i++)
        if (strcmp(path, volume->bricks[i].path) == 0 && gfid_equal(&volume->bricks[i].node, node))
            return (int)i;
    return -ENOENT;
}

json_t *heal_brick_id(const struct volume *volume, unsigned index)
{
    const char *id = volume->bricks[index].id;

    return id ? json_string(id) : json_sprintf("%s-client-%u", volume->name, index);
}

struct volume *config_edit_volume(struct config *next, const char *name)
{
    const struct volume *old = config_volume(next, name);
    struct volume *volume = old ? volume_copy(old) : NULL;

    return volume && config_put_volume(next, volume) == 0 ? volume : NULL;
}

uint64_t generation_get(const struct volume *volume, const char *line)
{
    const char *text = option_set_get(&volume->others, line);
    int64_t generation = 0;

    return text && option_parse_int(text, &generation) == 0 && generation > 0 ? (uint64_t)generation
                                                                              : 0;
}

/* At random, because a clone's bricks have the files of another volume's generations. */
int generation_renew(struct volume *volume, const char *line)
{
    char text[24];
    uint32_t random;

    env_random(&random, sizeof(random));
    snprintf(text, sizeof(text), "%u", random / 4 + 1);
    return option_set_put(&volume->others, line, text);
}

bool path_holds(const char *outer, const char *inner)
{
    size_t bytes = strcmp(outer, "/") == 0 ? 0 : strlen(outer);
    return strncmp(inner, outer, bytes) == 0 && (inner[bytes] == '/' || inner[bytes] == '\0');
}
