/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The COMPOUND_ keys make a brick run an internal lock and an XATTROP together with a request
 * (docs/spec/mortar-compounds.md). */
#pragma once

#include "fop/keys.h"

/* The values of SYNC_KEY in a WRITE. */
enum sync_mode {
    SYNC_NONE,
    SYNC_FULL,
    SYNC_DATA
};

/* The values of SUSPEND_KEY. */
enum suspend_mode {
    SUSPEND_NONE,
    SUSPEND_PASS,
    SUSPEND_TOGGLE,
    SUSPEND_PART
};
