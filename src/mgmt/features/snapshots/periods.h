/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a schedule concludes from the times of its snapshots, any of which may be wrong. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "core/auto.h"

struct periods {
    int64_t every_s, at_s;
    int64_t since_s;        /* when the schedule was set */
    const int64_t *taken_s; /* in the order in which the snapshots were taken */
    size_t count;
};

/* The time of the latest snapshot, or since_s, as far as a clock that shows now_s can tell. */
int64_t periods_last(const struct periods *periods, int64_t now_s) nowait;
bool periods_is_due(const struct periods *periods, int64_t now_s) nowait;
/* How many of the newest snapshots stay: `keep`, and those that a wrong clock may have added. */
size_t periods_kept(const struct periods *periods, size_t keep) nowait;
