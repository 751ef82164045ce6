/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A block in /.shard is named GFID.NUMBER, after its file and its position in it. */
#pragma once

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/uuid.h"

static inline bool shard_block_name_parse(const char *name, gfid_t *ret_file, uint64_t *ret_number)
{
    char text[UUID_TEXT_SIZE];

    if (strlen(name) <= UUID_TEXT_SIZE)
        return false;
    snprintf(text, sizeof(text), "%.*s", UUID_TEXT_SIZE - 1, name);
    *ret_number = strtoull(name + UUID_TEXT_SIZE, NULL, 10);
    return gfid_parse(text, ret_file) == 0;
}
