/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Sizes, durations, percentages and dates as people write them (docs/reference/values.md).
 * The parsers return -EINVAL for another form, and -ERANGE for a value that is too large. */
#pragma once

#include <stdint.h>

#include "core/auto.h"

struct option;

#define SIZE_FORMS "a size such as 4096, 512K, 10GB or 1.5TiB"
#define DURATION_FORMS "a duration such as 90s, 30min, 1h30m or 7d"
#define PERCENT_FORMS "a percentage such as 80 or 80%"
#define DATE_FORMS "a date such as 2026-03-01, '2026-03-01 14:30' or 2026-03-01T14:30:00+01:00"

enum {
    QUANTITY_TEXT_SIZE = 40
};

/* Of a date that names none. */
enum default_zone {
    ZONE_UTC,
    ZONE_LOCAL
};

must_check int quantity_size(const char *text, uint64_t *ret_bytes) nowait;
/* A bare number counts in bare_ns. With 0, it is refused. */
must_check int quantity_duration(const char *text, uint64_t bare_ns, uint64_t *ret_ns) nowait;
/* A whole number of such units, in which a bare number counts too. */
must_check int quantity_duration_in(const char *text, uint64_t unit_ns, uint64_t *ret_count) nowait;
/* It may be above 100. */
must_check int quantity_percent(const char *text, double *ret_percent) nowait;
must_check int quantity_whole_percent(const char *text, uint64_t *ret_percent) nowait;
/* ISO 8601, as seconds since 1970. */
must_check int quantity_date(const char *text, enum default_zone zone, int64_t *ret_s) nowait;
/* HH:MM[:SS][ZONE], as seconds after midnight in UTC. */
must_check int quantity_time_of_day(const char *text, int64_t *ret_s) nowait;

/* An option's value in the narrower grammar of volfiles, which GlusterFS and earlier releases read
 * too. Returns `text` itself if that is valid as it is, or cannot be read. unit_ns: what an integer
 * option counts, if it is a duration; otherwise 0. */
const char *quantity_respell(const struct option *row, uint64_t unit_ns, const char *text,
                             char buffer[QUANTITY_TEXT_SIZE]) nowait;
