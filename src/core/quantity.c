/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/quantity.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "core/env.h"
#include "core/option.h"

#define DIGITS "0123456789"
#define SIZE_PREFIXES "KMGTP"

enum {
    MINUTE_S = 60,
    HOUR_S = 60 * MINUTE_S,
    DAY_S = 24 * HOUR_S,
};

/* Takes an unsigned decimal number, and the blanks around it. */
static bool number_take(const char **at, long double *ret_value)
{
    const char *start = *at + strspn(*at, " ");
    char *end;

    if (strspn(start, DIGITS ".") == 0 || strncasecmp(start, "0x", 2) == 0)
        return false;
    *ret_value = strtold(start, &end);
    *at = end + strspn(end, " ");
    return end != start;
}

int quantity_size(const char *text, uint64_t *ret_bytes)
{
    long double value;

    if (!number_take(&text, &value))
        return -EINVAL;
    const char *prefixes = SIZE_PREFIXES;
    const char *prefix = *text ? strchr(prefixes, toupper((unsigned char)*text)) : NULL;
    if (prefix) {
        value = ldexpl(value, 10 * (int)(prefix - prefixes + 1));
        text += tolower((unsigned char)text[1]) == 'i' ? 2 : 1;
    }
    if (*text && strcasecmp(text, "B") != 0 && strcasecmp(text, "Bytes") != 0)
        return -EINVAL;
    if (value >= 0x1p63L)
        return -ERANGE;
    *ret_bytes = (uint64_t)value;
    return 0;
}

int quantity_percent(const char *text, double *ret_percent)
{
    long double value;

    if (!number_take(&text, &value) || (*text && strcmp(text, "%") != 0))
        return -EINVAL;
    if (value > INT32_MAX)
        return -ERANGE;
    *ret_percent = (double)value;
    return 0;
}

int quantity_whole_percent(const char *text, uint64_t *ret_percent)
{
    double percent = 0;
    const int ret = quantity_percent(text, &percent);

    if (ret < 0 || percent != floor(percent))
        return ret ?: -EINVAL;
    *ret_percent = (uint64_t)percent;
    return 0;
}

/* --- durations -------------------------------------------------------------------------------- */

static const struct {
    uint64_t ns;
    const char *names[6];
    const char *alone[2]; /* words that mean one of it */
} time_units[] = {
    { 1000, { "us", "usec" }, { 0 } },
    { NS_PER_MS, { "ms", "msec" }, { 0 } },
    { NS_PER_S, { "s", "sec", "secs", "second", "seconds" }, { 0 } },
    { NS_PER_S * MINUTE_S, { "m", "min", "mins", "minute", "minutes" }, { "minute" } },
    { NS_PER_S * HOUR_S, { "h", "hr", "hrs", "hour", "hours" }, { "hour", "hourly" } },
    { NS_PER_S * DAY_S, { "d", "day", "days" }, { "day", "daily" } },
    { NS_PER_S * DAY_S * 7, { "w", "wk", "week", "weeks" }, { "week", "weekly" } },
};

/* 0: it is none. A capital M may mean months. */
static uint64_t time_unit_take(const char **at)
{
    const char *word = *at;
    const size_t bytes = strcspn(word, DIGITS ". ");

    *at += bytes;
    for (size_t i = 0; i < ARRAY_SIZE(time_units) && !(bytes == 1 && *word == 'M'); i++)
        for (const char *const *name = time_units[i].names; *name; name++)
            if (strlen(*name) == bytes && strncasecmp(*name, word, bytes) == 0)
                return time_units[i].ns;
    return 0;
}

static uint64_t period_named(const char *text)
{
    for (size_t i = 0; i < ARRAY_SIZE(time_units); i++)
        for (size_t j = 0; j < ARRAY_SIZE(time_units[i].alone) && time_units[i].alone[j]; j++)
            if (strcasecmp(time_units[i].alone[j], text) == 0)
                return time_units[i].ns;
    return 0;
}

int quantity_duration(const char *text, uint64_t bare_ns, uint64_t *ret_ns)
{
    long double sum = (long double)period_named(text), value;
    uint64_t previous_ns = UINT64_MAX;

    for (bool is_done = sum > 0; !is_done; is_done = !*text) {
        if (!number_take(&text, &value))
            return -EINVAL;
        const bool is_bare = !*text && previous_ns == UINT64_MAX;
        const uint64_t unit_ns = is_bare ? bare_ns : time_unit_take(&text);
        if (unit_ns == 0 || unit_ns >= previous_ns)
            return -EINVAL;
        sum += value * (long double)unit_ns;
        previous_ns = unit_ns;
    }
    if (sum >= 0x1p63L)
        return -ERANGE;
    *ret_ns = (uint64_t)roundl(sum);
    return 0;
}

int quantity_duration_in(const char *text, uint64_t unit_ns, uint64_t *ret_count)
{
    uint64_t ns = 0;
    const int ret = quantity_duration(text, unit_ns, &ns);

    if (ret < 0 || ns % unit_ns != 0)
        return ret ?: -EINVAL;
    *ret_count = ns / unit_ns;
    return 0;
}

/* --- dates ------------------------------------------------------------------------------------ */

static bool letter_take(const char **at, const char *choices)
{
    const bool is_there = **at && strchr(choices, **at);

    *at += is_there;
    return is_there;
}

static bool digits_take(const char **at, size_t count, int max, int *ret_value)
{
    if (strspn(*at, DIGITS) < count)
        return false;
    for (*ret_value = 0; count > 0; count--)
        *ret_value = *ret_value * 10 + *(*at)++ - '0';
    return *ret_value <= max;
}

static bool clock_take(const char **at, struct tm *tm)
{
    if (!digits_take(at, strspn(*at, DIGITS) == 1 ? 1 : 2, 23, &tm->tm_hour) ||
        !letter_take(at, ":") || !digits_take(at, 2, 59, &tm->tm_min))
        return false;
    if (!letter_take(at, ":"))
        return true;
    if (!digits_take(at, 2, 59, &tm->tm_sec))
        return false;
    if (letter_take(at, ".,"))
        *at += strspn(*at, DIGITS);
    return true;
}

/* Seconds east of UTC. An empty text counts as UTC. */
static bool zone_parse(const char *text, int *ret_s)
{
    int hours = 0, minutes = 0;

    *ret_s = 0;
    if (!*text)
        return true;
    text += strspn(text, " ");
    if (strcasecmp(text, "Z") == 0 || strcasecmp(text, "UTC") == 0 || strcasecmp(text, "GMT") == 0)
        return true;
    const int sign = *text == '-' ? -1 : 1;
    if (!letter_take(&text, "+-") || !digits_take(&text, 2, 14, &hours) ||
        ((letter_take(&text, ":") || *text) && !digits_take(&text, 2, 59, &minutes)))
        return false;
    *ret_s = sign * (hours * HOUR_S + minutes * MINUTE_S);
    return !*text;
}

int quantity_date(const char *text, enum default_zone zone, int64_t *ret_s)
{
    struct tm tm = { .tm_isdst = -1 };
    int year, month, east_s;

    if (!digits_take(&text, 4, 9999, &year) || !letter_take(&text, "-") ||
        !digits_take(&text, 2, 12, &month) || !letter_take(&text, "-") ||
        !digits_take(&text, 2, 31, &tm.tm_mday) ||
        (*text && (!letter_take(&text, "Tt ") || !clock_take(&text, &tm))) ||
        !zone_parse(text, &east_s))
        return -EINVAL;
    tm.tm_year = year - 1900;
    tm.tm_mon = month - 1;
    const int64_t time_s = zone == ZONE_LOCAL && !*text ? mktime(&tm) : timegm(&tm) - east_s;
    if (tm.tm_mon != month - 1 || year < 1970) /* a day that the month does not have moves it */
        return -EINVAL;
    *ret_s = MAX(time_s, 0);
    return 0;
}

int quantity_time_of_day(const char *text, int64_t *ret_s)
{
    struct tm tm = { 0 };
    int east_s;

    if (!clock_take(&text, &tm) || !zone_parse(text, &east_s))
        return -EINVAL;
    *ret_s = (tm.tm_hour * HOUR_S + tm.tm_min * MINUTE_S + tm.tm_sec - east_s + DAY_S) % DAY_S;
    return 0;
}

/* --- options ---------------------------------------------------------------------------------- */

static const char *size_respell(const char *text, uint64_t least, char *buffer)
{
    static const char *const units[] = { "", "KB", "MB", "GB", "TB", "PB" };
    uint64_t count = 0;
    size_t unit = 0;

    if (quantity_size(text, &count) < 0 || (count > 0 && count < least) ||
        !strpbrk(text, "BKMGTPbkmgtp"))
        return NULL;
    for (; count > 0 && count % 1024 == 0 && unit + 1 < ARRAY_SIZE(units); unit++)
        count /= 1024;
    snprintf(buffer, QUANTITY_TEXT_SIZE, "%llu%s", (unsigned long long)count, units[unit]);
    return buffer;
}

static const char *percent_respell(const char *text, char *buffer)
{
    double percent = 0;

    if (!strstr(text, " %") || quantity_percent(text, &percent) < 0)
        return NULL;
    snprintf(buffer, QUANTITY_TEXT_SIZE, "%g%%", percent);
    return buffer;
}

/* A bare number is left alone: volfiles read a leading zero as octal. */
static const char *duration_respell(const char *text, uint64_t unit_ns, char *buffer)
{
    uint64_t ns = 0;

    if (unit_ns == 0 || quantity_duration(text, 0, &ns) < 0 || ns % unit_ns != 0)
        return NULL;
    snprintf(buffer, QUANTITY_TEXT_SIZE, "%llu", (unsigned long long)(ns / unit_ns));
    return buffer;
}

static const char *choice_respell(const char *const *choices, const char *text)
{
    for (; choices && *choices; choices++)
        if (strcasecmp(*choices, text) == 0)
            return *choices;
    return NULL;
}

const char *quantity_respell(const struct option *row, uint64_t unit_ns, const char *text,
                             char buffer[QUANTITY_TEXT_SIZE])
{
    const struct option unbounded = { .type = row->type, .values = row->values };
    char error[OPTION_ERROR_SIZE];

    if (row->type > OPT_STR || option_validate(&unbounded, "", text, error) == 0)
        return text;
    switch (row->type) {
    case OPT_SIZE:
        return size_respell(text, 0, buffer) ?: text;
    case OPT_PERCENT:
        return percent_respell(text, buffer) ?: text;
    case OPT_PERCENT_OR_SIZE: /* a bare number up to 100 would be a percentage */
        return percent_respell(text, buffer) ?: size_respell(text, 101, buffer) ?: text;
    case OPT_TIME:
        return duration_respell(text, NS_PER_S, buffer) ?: text;
    case OPT_INT:
        return duration_respell(text, unit_ns, buffer) ?: text;
    default:
        return choice_respell(row->values, text) ?: text;
    }
}
