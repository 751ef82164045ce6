/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The data and attributes of a new file, which its CREATE may carry (mortar-compounds.md). */
#pragma once

#include "fop/call.h"
#include "fop/keys.h"

enum {
    CONTENT_BYTES_MAX = 64 << 10
};

struct content {
    struct iatt stat; /* of the finished file; `size` counts the data */
    int32_t valid;    /* the attributes to set after the data is written */
    const void *data; /* borrowed */
};

must_check int content_put(struct dict *xdata, const struct content *content) nowait;
/* -ENOENT: xdata has none. */
must_check int content_get(const struct dict *xdata, struct content *ret_content) nowait;

/* times: enum call_times. */
static inline void call_stamp(struct call *call, struct iatt_time time, uint32_t times)
{
    call->ctime_sec = (uint64_t)time.sec;
    call->ctime_nsec = time.nsec;
    call->times = times;
}
