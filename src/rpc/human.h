/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Quantities as people read them, for messages that glusterd or gluster composes. */
#pragma once

#include "core/auto.h"

struct human {
    char text[48];
};

/* "1.5 GiB" */
struct human human_bytes(long long bytes) nowait;
/* "40 s", "12 min", "3 h", "9 days" */
struct human human_seconds(long long seconds) nowait;
/* Without rounding: "150 s", "90 min", "1 day" */
struct human human_duration(unsigned long long ns) nowait;
/* "1 entry", "1,312 entries" */
struct human human_count(long long count, const char *one, const char *many) nowait;
/* "40 Mbit/s", "9.4 Gbit/s" */
struct human human_bit_rate(long long bits_per_s) nowait;
