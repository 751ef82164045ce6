/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For a read that was widened to whole blocks. */
#pragma once

#include "core/buf.h"

/* Keeps at most so many bytes after the first `skip`. */
static inline void payload_cut(struct payload *payload, size_t skip, size_t bytes)
{
    struct payload whole = *payload, slice = { 0 };

    payload_slice(&slice, &whole, skip, bytes);
    *payload = (struct payload){ 0 };
    payload_ref(payload, &slice);
    payload_fini(&whole);
}
