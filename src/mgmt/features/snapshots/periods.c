/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Only the two latest snapshots can satisfy a period. With one, leaders whose clocks differ would
 * take a snapshot at each election. With all, a clock that is set back would stop the schedule. */
#include "mgmt/features/snapshots/periods.h"

#include "core/age.h"

enum {
    RECENT_COUNT = 2,
    EXTRAS_MAX = 4,
};

static int64_t period_of(const struct periods *periods, int64_t time_s)
{
    return (time_s - periods->at_s) / periods->every_s;
}

static size_t first_recent(const struct periods *periods)
{
    return periods->count - MIN(periods->count, (size_t)RECENT_COUNT);
}

int64_t periods_last(const struct periods *periods, int64_t now_s)
{
    int64_t last_s = periods->since_s;

    for (size_t i = first_recent(periods); i < periods->count; i++)
        if (age_distance(periods->taken_s[i], now_s) <= age_distance(last_s, now_s))
            last_s = periods->taken_s[i];
    return last_s;
}

bool periods_is_due(const struct periods *periods, int64_t now_s)
{
    const int64_t period = period_of(periods, now_s);

    for (size_t i = first_recent(periods); i < periods->count; i++)
        if (period_of(periods, periods->taken_s[i]) == period)
            return false;
    return period_of(periods, periods->since_s) != period;
}

/* A leap forward looks like downtime, until the next snapshot shows whether the clock went back. */
static bool is_extra(const struct periods *periods, size_t index)
{
    const int64_t *taken_s = periods->taken_s;

    if (index + 1 < periods->count)
        return taken_s[index] > taken_s[index + 1];
    return index > 0 &&
           age_distance(taken_s[index - 1], taken_s[index]) >= 2 * periods->every_s + AGE_SKEW_S &&
           taken_s[index] > taken_s[index - 1];
}

/* Of two that are out of order, either may have the wrong time, so they go together. */
size_t periods_kept(const struct periods *periods, size_t keep)
{
    size_t extras = 0;

    for (size_t i = periods->count; i-- > 0 && periods->count - i <= keep + extras + 1;)
        extras += extras < EXTRAS_MAX && is_extra(periods, i);
    return keep + extras;
}
