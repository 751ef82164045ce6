/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Remembers for a day that an older writer (fop/older_writers.h) has changed a sharded file. */
#pragma once

#include "core/sync.h"

struct dict;
struct posix;

struct older_writers {
    struct fmutex mutex;             /* held to change the two below */
    _Atomic uint64_t known_until_ns; /* when the latest write is forgotten */
    _Atomic uint64_t held_until_ns;
};

/* At the start, inside hop, and before foreign_stay_note. */
void older_writers_load(struct posix *posix);
/* Before a change of a file's data. It may wait. */
void older_writers_note(struct posix *posix, const struct dict *xdata);
must_check int older_writers_hold(struct posix *posix);
