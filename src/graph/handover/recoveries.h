/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What translators have to do with the recovery of this process's mount from crashes. */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

struct recoveries { /* fixed before the first request */
    uint32_t count;
    uint64_t latest_ns;
    _Atomic uint32_t *has_deferred; /* NULL, or to be set while a crash would lose closed files */
};
extern struct recoveries recoveries;
