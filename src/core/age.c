/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A reboot or a step of the clock begins a new span, and the time between spans does not count:
 *
 *     wall clock    |--- 0 ---|  off  |-- 1 --|-- 3 --|      wrong     |- 2 -|
 *
 * A stamp's age is the rest of the latest span that can have made it, and all later spans. That is
 * never more than its true age, whatever the clock has shown. */
#include "core/age.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"

#define TIME_MAX ((int64_t)1 << 40) /* so that sums cannot overflow */

enum {
    STEP_S = 2, /* rounding, or a leap second */
    SAVE_S_MIN = 60,
    SAVE_S_MAX = 600,
};

static int64_t clamp(int64_t value, int64_t low, int64_t high)
{
    return value < low ? low : MIN(value, high);
}

struct age_reading age_read(const gfid_t *boot)
{
    return (struct age_reading){ *boot, clamp(env_wallclock().tv_sec, 0, TIME_MAX),
                                 (int64_t)(env_now_ns() / NS_PER_S) };
}

int64_t age_distance(int64_t stamp_s, int64_t now_s)
{
    return llabs(clamp(now_s, 0, TIME_MAX) - clamp(stamp_s, 0, TIME_MAX));
}

/* --- making room ------------------------------------------------------------------------------ */

/* The later span takes the earlier one's stamps. It can take its counted time only if they are
 * neighbours, and only so much that none of its own stamps gets older. */
static struct age_span spans_join(const struct age_span *earlier, const struct age_span *later)
{
    const int64_t kept_s = clamp(later->low_s - earlier->low_s, 0,
                                 earlier + 1 == later ? earlier->counted_s : 0);

    return (struct age_span){ MIN(earlier->low_s, later->low_s),
                              MAX(earlier->high_s, later->high_s), kept_s + later->counted_s };
}

/* By how much some stamps get younger. */
static int64_t join_loss(const struct age_span *earlier, const struct age_span *later)
{
    const struct age_span both = spans_join(earlier, later);

    return (both.high_s - both.low_s - both.counted_s) +
           (earlier->counted_s + later->counted_s - both.counted_s);
}

/* Joins the pair that loses least for its age, so that expiry is never late by a large factor. */
static void spans_shrink(struct age_log *log)
{
    struct age_span *const end = log->spans + log->count, *from = log->spans, *to = from + 1;
    double least = (double)INT64_MAX, since_s = 1;

    for (struct age_span *later = end - 1; later > log->spans; later--) {
        for (struct age_span *earlier = log->spans; earlier < later; earlier++) {
            const double cost = (double)join_loss(earlier, later) / since_s;
            if (cost >= least)
                continue;
            least = cost;
            from = earlier;
            to = later;
        }
        since_s += (double)later->counted_s;
    }
    *to = spans_join(from, to);
    memmove(from, from + 1, (size_t)(end - from - 1) * sizeof(*from));
    log->count--;
}

/* --- counting --------------------------------------------------------------------------------- */

static void span_add(struct age_log *log, const struct age_reading *now)
{
    if (log->count == AGE_SPANS_MAX)
        spans_shrink(log);
    log->spans[log->count++] = (struct age_span){ now->wall_s, now->wall_s, 0 };
    log->boot = now->boot;
    log->offset_s = now->wall_s - now->steady_s;
    log->saved_s = -1;
}

void age_log_begin(struct age_log *log, int64_t trusted_s, const struct age_reading *now)
{
    const bool is_current = age_distance(trusted_s, now->wall_s) <= AGE_SKEW_S;
    const int64_t high_s = is_current ? now->wall_s : clamp(trusted_s, 0, TIME_MAX);

    *log = (struct age_log){ .count = !is_current };
    span_add(log, now);
    log->spans[0] = (struct age_span){ 0, high_s, high_s };
}

void age_log_advance(struct age_log *log, const struct age_reading *now)
{
    if (log->count == 0 || !gfid_equal(&log->boot, &now->boot)) {
        span_add(log, now);
        return;
    }
    struct age_span *last = &log->spans[log->count - 1];
    const int64_t expected_s = now->steady_s + log->offset_s;
    const bool has_stepped = llabs(now->wall_s - expected_s) > STEP_S;
    const int64_t high_s = clamp(has_stepped ? expected_s : now->wall_s, last->high_s, TIME_MAX);

    last->counted_s += high_s - last->high_s;
    last->high_s = high_s;
    if (has_stepped)
        span_add(log, now);
}

/* More often at first, so that an owner that never runs for long counts too. */
bool age_log_is_unsaved(const struct age_log *log)
{
    assert(log->count > 0);
    return log->saved_s < 0 || log->spans[log->count - 1].counted_s - log->saved_s >=
                                   clamp(log->saved_s, SAVE_S_MIN, SAVE_S_MAX);
}

void age_log_note_saved(struct age_log *log)
{
    assert(log->count > 0);
    log->saved_s = log->spans[log->count - 1].counted_s;
}

/* --- stamps ----------------------------------------------------------------------------------- */

/* A span may have gone on after it was last stored. A stamp from a gap is of another clock. */
static unsigned span_find(const struct age_log *log, int64_t stamp_s)
{
    for (unsigned i = log->count; i-- > 0;)
        if (stamp_s >= log->spans[i].low_s - AGE_SKEW_S &&
            stamp_s <= log->spans[i].high_s + SAVE_S_MAX + AGE_SKEW_S)
            return i;
    for (unsigned i = log->count; i-- > 0;)
        if (stamp_s >= log->spans[i].low_s)
            return i;
    return 0;
}

int64_t age_correct(const struct age_log *log, int64_t stamp_s)
{
    if (log->count == 0 || stamp_s < 0 || stamp_s > TIME_MAX)
        return stamp_s;
    const struct age_span *span = &log->spans[span_find(log, stamp_s)];
    const struct age_span *last = &log->spans[log->count - 1];

    if (span == last && stamp_s > last->high_s)
        return stamp_s;
    int64_t age_s = clamp(span->counted_s - (stamp_s - span->low_s), 0, span->counted_s);
    while (span++ < last)
        age_s += span->counted_s;
    return last->high_s - age_s;
}

/* --- text: "BOOT,OFFSET" and for each span ",LOW,HIGH,COUNTED" -------------------------------- */

void age_log_format(const struct age_log *log, char text[AGE_TEXT_SIZE])
{
    char boot[UUID_TEXT_SIZE];
    int used = snprintf(text, AGE_TEXT_SIZE, "%s,%" PRId64, gfid_format(&log->boot, boot),
                        log->offset_s);

    for (const struct age_span *span = log->spans; span < log->spans + log->count; span++) {
        used += snprintf(text + used, (size_t)(AGE_TEXT_SIZE - used),
                         ",%" PRId64 ",%" PRId64 ",%" PRId64, span->low_s, span->high_s,
                         span->counted_s);
        assert(used < AGE_TEXT_SIZE);
    }
}

static bool number_take(const char **text, int64_t low, int64_t high, int64_t *ret_number)
{
    char *end;

    if (**text != ',')
        return false;
    *ret_number = strtoll(*text + 1, &end, 10);
    const bool has_digits = end > *text + 1;
    *text = end;
    return has_digits && *ret_number >= low && *ret_number <= high;
}

static bool span_take(const char **text, struct age_span *span)
{
    return number_take(text, 0, TIME_MAX, &span->low_s) &&
           number_take(text, span->low_s, TIME_MAX, &span->high_s) &&
           number_take(text, 0, span->high_s - span->low_s, &span->counted_s);
}

int age_log_parse(const char *text, struct age_log *ret_log)
{
    char boot[UUID_TEXT_SIZE];
    struct age_log log = { 0 };

    *ret_log = log;
    snprintf(boot, sizeof(boot), "%s", text ?: "");
    if (!text || gfid_parse(boot, &log.boot) < 0)
        return -EBADMSG;
    text += strlen(boot);
    if (!number_take(&text, -TIME_MAX, TIME_MAX, &log.offset_s))
        return -EBADMSG;
    do {
        if (log.count == AGE_SPANS_MAX || !span_take(&text, &log.spans[log.count++]))
            return -EBADMSG;
    } while (*text);
    age_log_note_saved(&log);
    *ret_log = log;
    return 0;
}
