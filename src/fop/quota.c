/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/quota.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    REPORT_WORDS = sizeof(struct quota_report) / sizeof(uint64_t)
};

static_assert(sizeof(struct quota_bound) == 32, "wire format");
static_assert(sizeof(struct quota_report) == 72, "wire format");

char *quota_limit_format(const struct quota_limit *limit, char text[QUOTA_LIMIT_TEXT_SIZE])
{
    snprintf(text, QUOTA_LIMIT_TEXT_SIZE, "%" PRIu64 ":%d:%" PRIu64 ":%d", limit->hard[QUOTA_BYTES],
             limit->soft[QUOTA_BYTES], limit->hard[QUOTA_OBJECTS], limit->soft[QUOTA_OBJECTS]);
    return text;
}

static bool number_take(const char **at, bool is_last, long long min, long long max,
                        long long *ret_number)
{
    char *end;

    errno = 0;
    *ret_number = strtoll(*at, &end, 10);
    if (errno || end == *at || *ret_number < min || *ret_number > max || (!is_last && *end != ':'))
        return false;
    *at = is_last ? end : end + 1;
    return true;
}

int quota_limit_parse(const char *text, struct quota_limit *limit)
{
    const char *at = text;
    long long hard, soft;

    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        if (!number_take(&at, false, 0, INT64_MAX, &hard) ||
            !number_take(&at, kind == QUOTA_KINDS - 1, QUOTA_SOFT_DEFAULT, 100, &soft))
            return -EINVAL;
        limit->hard[kind] = (uint64_t)hard;
        limit->soft[kind] = (int)soft;
    }
    return (int)(at - text);
}

int quota_bounds_put(struct dict *dict, const char *key, const struct quota_bound *bounds,
                     size_t count)
{
    AUTO_FREE struct quota_bound *wire = calloc(count + 1, sizeof(*wire));

    if (!wire)
        return -ENOMEM;
    for (size_t i = 0; i < count; i++) {
        wire[i].gfid = bounds[i].gfid;
        for (int kind = 0; kind < QUOTA_KINDS; kind++)
            wire[i].amount[kind] = htobe64(bounds[i].amount[kind]);
    }
    return dict_set_bytes(dict, key, wire, (uint32_t)(count * sizeof(*wire)));
}

bool quota_bound_get(const struct dict *dict, const char *key, size_t index,
                     struct quota_bound *ret_bound)
{
    const struct dict_value *value = dict_get(dict, key);

    if (!value || value->type != DICT_PTR || index >= value->bytes / sizeof(*ret_bound))
        return false;
    memcpy(ret_bound, (const char *)value->data + index * sizeof(*ret_bound), sizeof(*ret_bound));
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        ret_bound->amount[kind] = be64toh(ret_bound->amount[kind]);
    return true;
}

/* The same in both directions. */
static void report_swap(void *to, const void *from)
{
    uint64_t words[REPORT_WORDS];

    memcpy(words, from, sizeof(words));
    for (size_t i = 0; i < REPORT_WORDS; i++)
        words[i] = htobe64(words[i]);
    memcpy(to, words, sizeof(words));
}

int quota_report_put(struct dict *dict, const struct quota_report *report)
{
    struct quota_report wire;

    report_swap(&wire, report);
    return dict_set_bytes(dict, QUOTA_RESERVE_XATTR, &wire, sizeof(wire));
}

bool quota_report_get(const struct dict *dict, struct quota_report *ret_report)
{
    const struct dict_value *value = dict_get(dict, QUOTA_RESERVE_XATTR);

    if (!value || value->type != DICT_PTR || value->bytes < sizeof(*ret_report))
        return false;
    report_swap(ret_report, value->data);
    return true;
}

uint16_t quota_replica_bit(const char *name)
{
    static const char infix[] = "-client-";
    const char *last = strrchr(name, '-');
    const size_t lead = strlen(infix) - 1;

    if (!last || (size_t)(last - name) < lead || strncmp(last - lead, infix, lead) != 0)
        return 0;
    return (uint16_t)(1u << strtoul(last + 1, NULL, 10) % QUOTA_BLAME_BITS);
}

uint16_t quota_mark_bit(const char *xattr)
{
    static const char prefix[] = "trusted.afr.";

    return strncmp(xattr, prefix, strlen(prefix)) == 0 ? quota_replica_bit(xattr) : 0;
}

void quota_replies_add(struct quota_replies *replies, const char *brick_id,
                       const struct quota_report *report)
{
    if (replies->count == QUOTA_REPLICAS_MAX)
        return;
    replies->bits[replies->count] = quota_replica_bit(brick_id);
    replies->reports[replies->count++] = *report;
}

static uint64_t objects_of(const struct quota_report *report)
{
    return quota_add(report->files, report->dirs);
}

/* The largest of each figure, among the data bricks without those flags and bits. `reserved` is how
 * much more they have in all. Returns their number. */
static size_t replies_merge(const struct quota_replies *replies, uint64_t without_flags,
                            uint16_t without_bits, struct quota_report *ret_usage)
{
    struct quota_report usage = { 0 };
    uint64_t bytes = 0, objects = 0;
    size_t count = 0;

    for (size_t i = 0; i < replies->count; i++) {
        const struct quota_report *report = &replies->reports[i];
        if ((report->flags & (without_flags | QUOTA_ARBITER)) || (replies->bits[i] & without_bits))
            continue;
        usage.bytes = MAX(usage.bytes, report->bytes);
        usage.files = MAX(usage.files, report->files);
        usage.dirs = MAX(usage.dirs, report->dirs);
        usage.held = MAX(usage.held, report->held);
        usage.flags |= report->flags & QUOTA_SETTLING;
        bytes = quota_add(bytes, report->bytes);
        objects = quota_add(objects, objects_of(report));
        count++;
    }
    usage.reserved[QUOTA_BYTES] = quota_subtract(bytes, usage.bytes);
    usage.reserved[QUOTA_OBJECTS] = quota_subtract(objects, objects_of(&usage));
    *ret_usage = usage;
    return count;
}

static int figure_compare(const void *one, const void *other)
{
    const uint64_t a = *(const uint64_t *)one, b = *(const uint64_t *)other;

    return (a > b) - (a < b);
}

/* Fragments blame nobody, but k bricks have each change, and fewer than k can be stale. So if k are
 * current, the k-th smallest figure is theirs. With fewer replies it is the largest. */
static uint64_t current_figure(const struct quota_replies *replies, uint64_t unfit, size_t offset)
{
    uint64_t figures[QUOTA_REPLICAS_MAX];
    size_t count = 0;

    for (size_t i = 0; i < replies->count; i++)
        if (!(replies->reports[i].flags & unfit))
            memcpy(&figures[count++], (const char *)&replies->reports[i] + offset,
                   sizeof(figures[0]));
    assert(count > 0);
    qsort(figures, count, sizeof(figures[0]), figure_compare);
    return figures[MIN(count, replies->data_bricks) - 1];
}

/* A majority includes a brick of every quorum, so it knows who has missed what. Bricks with one
 * of the `unsure` flags are left out. Returns whether the others tell. */
static bool usage_without(const struct quota_replies *replies, uint64_t unsure,
                          struct quota_report *ret_usage)
{
    const uint64_t unfit = unsure | QUOTA_UNFILLED;
    size_t uncounted = 0;
    uint16_t blamed = 0;

    for (size_t i = 0; i < replies->count; i++) {
        const uint64_t flags = replies->reports[i].flags;
        uncounted += (flags & unsure) && !(flags & QUOTA_UNFILLED);
        if (!(flags & unfit))
            blamed |= (uint16_t)(flags >> QUOTA_BLAMES_SHIFT) & (uint16_t)~replies->bits[i];
    }
    const bool has_witnesses = !uncounted || 2 * (replies->count - uncounted) > replies->set_size;
    if (has_witnesses && replies_merge(replies, unfit, blamed, ret_usage) > 0) {
        memset(ret_usage->reserved, 0, sizeof(ret_usage->reserved));
        if (replies->data_bricks > 1) {
            ret_usage->bytes = current_figure(replies, unfit, offsetof(struct quota_report, bytes));
            ret_usage->files = current_figure(replies, unfit, offsetof(struct quota_report, files));
            ret_usage->dirs = current_figure(replies, unfit, offsetof(struct quota_report, dirs));
        }
        return true;
    }
    /* If only the arbiter is current, the stale figure must do: a limit that is passed a little
     * does less harm than a set that has a quorum and stops. */
    return !uncounted && replies_merge(replies, unfit, 0, ret_usage) > 0;
}

bool quota_replies_usage(const struct quota_replies *replies, struct quota_report *ret_usage)
{
    return usage_without(replies, QUOTA_ESTIMATED, ret_usage) ||
           usage_without(replies, 0, ret_usage);
}
