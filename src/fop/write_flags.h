/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* fcntl(F_SETFL) switches O_APPEND of an open file on and off. A WRITE tells: one whose flags name
 * an access mode, as a kernel's do, says how the file is open now; others only add to the open's.
 */
#pragma once

#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>

#include "fop/keys.h"

/* In a WRITE's flags: write-behind must not hold it. The bit means nothing to a write otherwise. */
#define WRITE_THROUGH O_NOCTTY

static inline bool write_appends(uint32_t opened, uint32_t said)
{
    return (said & O_ACCMODE ? said : opened | said) & O_APPEND;
}
