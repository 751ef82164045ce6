/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Built-in timeouts that a test can shorten. Most timeouts are options and do not need this. */
#pragma once

#include <stdlib.h>

#include "core/env.h"

/* Returns `seconds`, or $MORTAR_TIMEOUT_MAX if that is a smaller positive number. */
static inline int timeout_seconds(int seconds)
{
    const char *text = env_variable("MORTAR_TIMEOUT_MAX");
    long limit = text ? strtol(text, NULL, 10) : 0;

    return limit > 0 && limit < seconds ? (int)limit : seconds;
}
