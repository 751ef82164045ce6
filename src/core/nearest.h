/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds the name that somebody meant.
 *
 *     struct nearest nearest = { .typed = word };
 *     nearest_offer(&nearest, name, strlen(name));    // for each name
 *     if (nearest.name[0]) ...
 */
#pragma once

#include <stddef.h>

#include "core/auto.h"

struct nearest {
    const char *typed;
    char name[512]; /* "": none is near */
    unsigned distance;
};

/* Of equally near names, the last wins. */
void nearest_offer(struct nearest *nearest, const char *name, size_t bytes) nowait;
