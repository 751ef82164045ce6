/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/page.h"

#include <stdbool.h>
#include <string.h>

#include "core/metrics.h"

enum {
    TIME_CLASS_SHIFT = 10, /* bounds of times: 2^10 ns, 2^11 ns, ... */
    NAME_SIZE = 64,
};

struct page {
    FILE *out;
    const char *prefix;
    const json_t *sources;
};

/* Whose value it is: the last ones may be NULL. */
struct owner {
    const json_t *source, *statistics, *fop;
    const char *guard;
};

static json_int_t integer(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static const json_t *figures_of(const json_t *source, const char *part)
{
    return json_object_get(json_object_get(source, "figures"), part);
}

/* --- lines ------------------------------------------------------------------------------------ */

static void family(const struct page *page, const char *name, const char *type, const char *help)
{
    char whole[NAME_SIZE];

    snprintf(whole, sizeof(whole), "%s%s", page->prefix, name);
    metrics_family(page->out, whole, type, help);
}

static void label(FILE *out, char *separator, const char *key, const char *value)
{
    fprintf(out, "%c%s=\"", *separator, key);
    metrics_label(out, value);
    fputc('"', out);
    *separator = ',';
}

/* All of a line but its value. below: the upper bound of a histogram's class; NULL: none. */
static void line_begin(const struct page *page, const char *name, const struct owner *owner,
                       const char *below)
{
    json_t *labels = json_object_get(owner->source, "labels"), *value;
    char separator = '{';
    const char *key;

    fprintf(page->out, "mortar_%s%s", page->prefix, name);
    json_object_foreach(labels, key, value)
        label(page->out, &separator, key, json_string_value(value));
    if (owner->statistics)
        label(page->out, &separator, "name",
              json_string_value(json_object_get(owner->statistics, "name")));
    if (owner->fop)
        label(page->out, &separator, "fop", json_string_value(json_object_get(owner->fop, "name")));
    if (owner->guard)
        label(page->out, &separator, "guard", owner->guard);
    if (below)
        label(page->out, &separator, "le", below);
    fputs(separator == ',' ? "} " : " ", page->out);
}

/* --- statistics of operations ----------------------------------------------------------------- */

typedef void each_fn(const struct page *page, const struct owner *owner, const char *name,
                     const char *key);

static void one_integer(const struct page *page, const struct owner *owner, const char *name,
                        const char *key)
{
    line_begin(page, name, owner, NULL);
    fprintf(page->out, "%lld\n",
            (long long)integer(owner->fop ? owner->fop : owner->statistics, key));
}

static void one_histogram(const struct page *page, const struct owner *owner, const char *name,
                          const char *key)
{
    const json_t *times = json_object_get(owner->fop, key), *time;
    size_t last = json_array_size(times) - 1, i;
    long long below = 0;
    char bound[32];

    (void)name;
    if (integer(owner->fop, "timed") == 0)
        return;
    json_array_foreach(times, i, time) {
        below += (long long)json_integer_value(time);
        snprintf(bound, sizeof(bound), "%.9g", (double)(1ull << (i + TIME_CLASS_SHIFT)) / 1e9);
        line_begin(page, "fop_seconds_bucket", owner, i < last ? bound : "+Inf");
        fprintf(page->out, "%lld\n", below);
    }
    line_begin(page, "fop_seconds_sum", owner, NULL);
    fprintf(page->out, "%.9f\n", (double)integer(owner->fop, "total-ns") / 1e9);
    line_begin(page, "fop_seconds_count", owner, NULL);
    fprintf(page->out, "%lld\n", below);
}

/* Of each set of statistics, or of each operation in them. */
static void each(const struct page *page, const char *name, const char *key, bool is_of_fops,
                 each_fn *show)
{
    struct owner owner = { 0 };
    size_t i, n, m;

    json_array_foreach(page->sources, i, owner.source)
        json_array_foreach(figures_of(owner.source, "statistics"), n, owner.statistics) {
            owner.fop = NULL;
            if (!is_of_fops)
                show(page, &owner, name, key);
            else
                json_array_foreach(json_object_get(owner.statistics, "fops"), m, owner.fop)
                    show(page, &owner, name, key);
        }
}

static void page_operations(const struct page *page)
{
    static const struct {
        const char *name, *key, *type, *help;
        bool is_of_fops;
        each_fn *show;
    } rows[] = {
        { "fops_total", "calls", "counter", "Operations.", true, one_integer },
        { "fop_failures_total", "failures", "counter", "Operations that failed.", true,
          one_integer },
        { "fop_seconds", "times", "histogram", "Latency of operations.", true,
          one_histogram },
        { "read_bytes_total", "read", "counter", "Bytes read.", false, one_integer },
        { "written_bytes_total", "written", "counter", "Bytes written.", false, one_integer },
        { "open_files", "open", "gauge", "Open files.", false, one_integer },
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        family(page, rows[i].name, rows[i].type, rows[i].help);
        each(page, rows[i].name, rows[i].key, rows[i].is_of_fops, rows[i].show);
    }
}

/* --- one number a process --------------------------------------------------------------------- */

static void page_numbers(const struct page *page)
{
    static const struct {
        const char *part, *key, *name, *help;
    } rows[] = {
        { "graph", "inodes", "inodes", "Files and directories in memory." },
        { "graph", "leases", "leases", "Leases held by clients." },
        { "server", "connections", "connections", "Client connections." },
        { "server", "running", "requests_running", "Requests in progress." },
        { "server", "blocking", "locks_waiting", "Requests blocked on a lock." },
        { "server", "held", "request_memory_bytes", "Memory used by requests and replies." },
    };
    struct owner owner = { 0 };
    size_t n;

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        bool is_there = false;
        json_array_foreach(page->sources, n, owner.source) {
            const json_t *part = figures_of(owner.source, rows[i].part);
            if (!part)
                continue;
            if (!is_there)
                family(page, rows[i].name, strstr(rows[i].name, "_total") ? "counter" : "gauge",
                       rows[i].help);
            is_there = true;
            line_begin(page, rows[i].name, &owner, NULL);
            fprintf(page->out, "%lld\n", (long long)integer(part, rows[i].key));
        }
    }
}

static void page_guards(const struct page *page)
{
    struct owner owner = { 0 };
    json_t *count;
    size_t n;

    family(page, "guards_fired_total", "counter",
           "Times that something was refused, fenced or disconnected on suspicion.");
    json_array_foreach(page->sources, n, owner.source)
        json_object_foreach((json_t *)figures_of(owner.source, "guards"), owner.guard, count) {
            line_begin(page, "guards_fired_total", &owner, NULL);
            fprintf(page->out, "%lld\n", (long long)json_integer_value(count));
        }
}

void graph_page(FILE *out, const char *prefix, const json_t *sources)
{
    const struct page page = { .out = out, .prefix = prefix, .sources = sources };

    page_operations(&page);
    page_numbers(&page);
    page_guards(&page);
}
