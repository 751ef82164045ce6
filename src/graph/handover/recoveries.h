/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What translators have to do with the recovery of this process's mount from crashes. */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

struct recoveries { /* fixed before the first request */
    uint32_t count;
    uint64_t latest_ns;
};
extern struct recoveries recoveries;
