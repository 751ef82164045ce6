/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How a file's retention travels with a copy to another brick (docs/translators/features-worm.md).
 * Its dates are in the source's clock, which may have been wrong. */
#pragma once

#include <errno.h>

#include "core/dict.h"
#include "fop/keys.h"

/* RETENTION_LEFT_KEY, as big-endian words. */
struct retention_left {
    uint64_t left_s;  /* that the source has yet to count */
    uint64_t until_s; /* the end that the file's own dates give */
};

/* The xdata for the SETATTR that copies a file's attributes, from the source's reply to LOOKUP.
 * *ret_xdata stays NULL if the file has no retention. */
static inline int retention_left_pass(const struct dict *looked_up, struct dict **ret_xdata)
{
    const struct dict_value *value = dict_get(looked_up, RETENTION_LEFT_KEY);

    if (!value || !value->data)
        return 0;
    *ret_xdata = dict_new();
    return *ret_xdata ? dict_set_bytes(*ret_xdata, RETENTION_LEFT_KEY, value->data, value->bytes)
                      : -ENOMEM;
}
