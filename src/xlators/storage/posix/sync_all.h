/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* SYNC_ALL (fop/keys.def): one syncfs for many small files. */
#pragma once

#include "core/sync.h"

struct posix;

struct sync_all {
    struct fmutex running;
    _Atomic uint64_t started; /* counts the syncs */
    bool has_failed;          /* under `running` */
};

must_check int brick_sync_all(struct posix *posix, bool is_best_effort);
