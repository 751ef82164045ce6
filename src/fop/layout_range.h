/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The value of LAYOUT_XATTR: the name hashes that one subvolume owns in a directory. */
#pragma once

#include "core/dict.h"

enum {
    LAYOUT_BYTES = 16,
    LAYOUT_TYPE_FIXED = 1,
};

enum range_state {
    RANGE_UNKNOWN, /* the subvolume did not reply */
    RANGE_MISSING, /* it does not have the directory */
    RANGE_UNSET,   /* the directory has no layout there */
    RANGE_SET,
};

struct range {
    uint32_t commit, type, start, stop; /* stop is inclusive; 0-0 owns nothing */
    uint8_t state;
};

/* An absent or malformed value gives RANGE_UNSET. */
struct range range_decode(const struct dict_value *value) nowait;
must_check int range_put(struct dict *dict, const char *key, const struct range *range) nowait;
uint64_t range_size(const struct range *range) nowait;
bool range_has(const struct range *range, uint32_t hash) nowait;
bool range_equal(const struct range *a, const struct range *b) nowait;
