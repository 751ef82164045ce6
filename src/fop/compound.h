/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The COMPOUND_ keys make a brick run an internal lock and an XATTROP together with a request
 * (docs/spec/mortar-compounds.md). */
#pragma once

#include "fop/keys.h"

enum {
    COMPOUND_LEVEL_TWO_LOCKS = 2, /* below it, the brick ignores a second lock */
    /* Below it, the brick runs a SETATTR without its lock, and cannot suspend a lock. */
    COMPOUND_LEVEL_SUSPEND = 3,
    COMPOUND_LEVEL_WARM = 4,  /* it knows WARM_RENEW and COMMIT_MARKS */
    COMPOUND_LEVEL_BATCH = 5, /* it locks with an MKNOD, and takes batches of writes */
    COMPOUND_LEVEL_LENGTH = 6 /* it knows NEW_LENGTH_KEY */
};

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
