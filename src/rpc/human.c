/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/human.h"

#include <stdio.h>
#include <string.h>

#include "core/env.h"

enum {
    MINUTE_S = 60,
    HOUR_S = 60 * MINUTE_S,
    DAY_S = 24 * HOUR_S
};

struct human human_bytes(long long bytes)
{
    static const char *const units[] = { "B", "KiB", "MiB", "GiB", "TiB", "PiB" };
    double size = (double)bytes;
    struct human human;
    unsigned unit = 0;

    for (; size >= 1024 && unit + 1 < ARRAY_SIZE(units); unit++)
        size /= 1024;
    snprintf(human.text, sizeof(human.text), "%.*f %s", unit > 0 && size < 100, size, units[unit]);
    return human;
}

struct human human_seconds(long long seconds)
{
    static const struct {
        long long seconds;
        const char *name;
    } units[] = { { 1, "s" }, { MINUTE_S, "min" }, { HOUR_S, "h" }, { DAY_S, "days" } };
    struct human human;
    unsigned unit = 0;

    while (unit + 1 < ARRAY_SIZE(units) && seconds >= 2 * units[unit + 1].seconds)
        unit++;
    snprintf(human.text, sizeof(human.text), "%.0f %s",
             (double)seconds / (double)units[unit].seconds, units[unit].name);
    return human;
}

struct human human_duration(unsigned long long ns)
{
    static const struct {
        unsigned long long ns;
        const char *one, *many;
    } units[] = {
        { DAY_S * NS_PER_S, "day", "days" },
        { HOUR_S * NS_PER_S, "h", "h" },
        { MINUTE_S * NS_PER_S, "min", "min" },
        { NS_PER_S, "s", "s" },
        { NS_PER_MS, "ms", "ms" },
        { NS_PER_US, "us", "us" },
        { 1, "ns", "ns" },
    };
    unsigned unit = 0;

    if (ns == 0)
        return human_seconds(0);
    while (ns % units[unit].ns != 0)
        unit++;
    return human_count((long long)(ns / units[unit].ns), units[unit].one, units[unit].many);
}

struct human human_count(long long count, const char *one, const char *many)
{
    char digits[24];
    const int length = snprintf(digits, sizeof(digits), "%lld", MAX(count, 0));
    struct human human;
    size_t used = 0;

    for (int i = 0; i < length; i++) {
        if (i > 0 && (length - i) % 3 == 0)
            human.text[used++] = ',';
        human.text[used++] = digits[i];
    }
    snprintf(human.text + used, sizeof(human.text) - used, "%s%s", *many ? " " : "",
             count == 1 ? one : many);
    return human;
}

struct human human_bit_rate(long long bits_per_s)
{
    const bool is_giga = bits_per_s >= 1000000000;
    const double value = (double)bits_per_s / (is_giga ? 1e9 : 1e6);
    struct human human;

    snprintf(human.text, sizeof(human.text), "%.*f %cbit/s", value < 10, value,
             is_giga ? 'G' : 'M');
    return human;
}
