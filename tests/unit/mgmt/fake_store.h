/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* mgmt/store/store.h with one file a volume, which fails when it is told to.
 *
 *     fake_store.writes_left = 1;         // the next file is written, the one after fails
 */
#pragma once

#include "mgmt/store/store.h"

extern struct fake_store {
    int writes_left; /* of files, until each fails with error; -1: for ever */
    int error;
    unsigned written; /* files */
} fake_store;
