/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The files of web/, which glusterd carries unchanged. */
#pragma once

#include <stddef.h>

#include "core/auto.h"

struct asset {
    const char *path, *type;
    const unsigned char *body;
    size_t bytes;
};

/* By the path of its URL; NULL if there is none. */
const struct asset *asset_find(const char *path) nowait;
