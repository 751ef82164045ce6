/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The attributes that a WRITE may carry, to be set after it (mortar-compounds.md). */
#pragma once

#include "fop/call.h"
#include "fop/keys.h"

struct content {
    struct iatt stat; /* its size is 0 */
    int32_t valid;    /* the attributes to set after the data is written */
};

must_check int content_put(struct dict *xdata, const struct content *content) nowait;
/* -ENOENT: xdata has none. */
must_check int content_get(const struct dict *xdata, struct content *ret_content) nowait;
