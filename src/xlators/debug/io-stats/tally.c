/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/debug/io-stats/tally.h"

#include <string.h>

#include "core/env.h"

static unsigned class_of(uint64_t value, unsigned classes)
{
    unsigned n = value ? 63 - (unsigned)__builtin_clzll(value) : 0;
    return MIN(n, classes - 1u);
}

static void count_time(struct fop_tally *fop, uint64_t ns)
{
    fop->min_ns = fop->timed == 0 ? ns : MIN(fop->min_ns, ns);
    fop->max_ns = MAX(fop->max_ns, ns);
    fop->timed++;
    fop->total_ns += ns;
    uint64_t units = (ns - 1) >> TIME_CLASS_SHIFT; /* 0: up to the first bound */
    fop->times[units ? MIN(class_of(units, 64) + 1, TIME_CLASSES - 1u) : 0]++;
}

void tally_count(struct tally *tally, enum fop op, int ret, uint64_t ns)
{
    struct fop_tally *fop = &tally->fops[op];

    if (ret == -FOP_DECLINED) /* the server calls it again */
        return;
    fop->calls++;
    if (ret == -FOP_LATER || ret == -FOP_AGAIN)
        return;
    if (ns > 0)
        count_time(fop, ns);
    if (ret < 0) {
        fop->failures++;
    } else if (op == FOP_READV) {
        tally->read_bytes += (uint64_t)ret;
        tally->reads_of[class_of((uint64_t)ret, SIZE_CLASSES)]++;
    } else if (op == FOP_WRITEV) {
        tally->written_bytes += (uint64_t)ret;
        tally->writes_of[class_of((uint64_t)ret, SIZE_CLASSES)]++;
    }
}

static void fop_add(struct fop_tally *to, const struct fop_tally *more)
{
    if (more->timed > 0) {
        to->min_ns = to->timed == 0 ? more->min_ns : MIN(to->min_ns, more->min_ns);
        to->max_ns = MAX(to->max_ns, more->max_ns);
    }
    to->calls += more->calls;
    to->failures += more->failures;
    to->timed += more->timed;
    to->total_ns += more->total_ns;
    for (unsigned i = 0; i < TIME_CLASSES; i++)
        to->times[i] += more->times[i];
}

void tally_sum(struct tally *to, const struct tally *more, bool with_fops)
{
    to->read_bytes += more->read_bytes;
    to->written_bytes += more->written_bytes;
    to->releases += more->releases;
    to->dir_releases += more->dir_releases;
    for (unsigned i = 0; i < SIZE_CLASSES; i++) {
        to->reads_of[i] += more->reads_of[i];
        to->writes_of[i] += more->writes_of[i];
    }
    for (enum fop op = 0; op < FOP_COUNT && with_fops; op++)
        if (more->fops[op].calls > 0)
            fop_add(&to->fops[op], &more->fops[op]);
}

void tally_clear(struct tally *tally, uint64_t now_ns)
{
    *tally = (struct tally){ .since_ns = now_ns };
}

/* --- as JSON ---------------------------------------------------------------------------------- */
static json_t *blocks_json(const struct tally *tally)
{
    json_t *blocks = json_array();

    for (unsigned i = 0; i < SIZE_CLASSES; i++)
        if (json_array_append_new(blocks, json_pack("{s:I, s:I, s:I}", "size", (json_int_t)1 << i,
                                                    "reads", (json_int_t)tally->reads_of[i],
                                                    "writes",
                                                    (json_int_t)tally->writes_of[i])) < 0)
            break;
    return blocks;
}

static json_t *fop_json(const char *name, const struct fop_tally *fop, uint64_t all_ns)
{
    double average = fop->timed ? (double)fop->total_ns / (double)fop->timed : 0;
    double share = all_ns ? 100.0 * (double)fop->total_ns / (double)all_ns : 0;

    return json_pack("{s:s, s:I, s:f, s:I, s:I, s:f}", "name", name, "calls",
                     (json_int_t)fop->calls, "average", average, "minimum",
                     (json_int_t)fop->min_ns, "maximum", (json_int_t)fop->max_ns, "share", share);
}

static json_t *fops_json(const struct tally *tally)
{
    const struct fop_tally releases = { .calls = tally->releases };
    const struct fop_tally dir_releases = { .calls = tally->dir_releases };
    json_t *fops = json_array();
    uint64_t all_ns = 0;
    int ret = 0;

    for (enum fop op = 0; op < FOP_COUNT; op++)
        all_ns += tally->fops[op].total_ns;
    for (enum fop op = 0; op < FOP_COUNT && ret == 0; op++)
        if (tally->fops[op].calls > 0)
            ret = json_array_append_new(fops, fop_json(fop_info[op].title, &tally->fops[op],
                                                       all_ns));
    if (ret == 0 && releases.calls > 0)
        ret = json_array_append_new(fops, fop_json("RELEASE", &releases, all_ns));
    if (ret == 0 && dir_releases.calls > 0)
        ret = json_array_append_new(fops, fop_json("RELEASEDIR", &dir_releases, all_ns));
    if (ret == 0)
        return fops;
    json_decref(fops);
    return NULL;
}

json_t *tally_json(const struct tally *tally, json_t *label, uint64_t now_ns)
{
    return json_pack("{s:o, s:I, s:I, s:I, s:o, s:o}", "label", label, "duration",
                     (json_int_t)((now_ns - tally->since_ns) / NS_PER_S), "read",
                     (json_int_t)tally->read_bytes, "written", (json_int_t)tally->written_bytes,
                     "blocks", blocks_json(tally), "fops", fops_json(tally));
}

static json_t *times_json(const struct fop_tally *fop)
{
    json_t *times = json_array();

    for (unsigned i = 0; i < TIME_CLASSES; i++)
        if (json_array_append_new(times, json_integer((json_int_t)fop->times[i])) < 0)
            break;
    return times;
}

json_t *tally_metrics(const struct tally *tally)
{
    json_t *fops = json_array();

    for (enum fop op = 0; op < FOP_COUNT; op++) {
        const struct fop_tally *fop = &tally->fops[op];
        if (fop->calls > 0 &&
            json_array_append_new(fops, json_pack("{s:s, s:I, s:I, s:I, s:I, s:o}", "name",
                                                  fop_info[op].title, "calls",
                                                  (json_int_t)fop->calls, "failures",
                                                  (json_int_t)fop->failures, "timed",
                                                  (json_int_t)fop->timed, "total-ns",
                                                  (json_int_t)fop->total_ns, "times",
                                                  times_json(fop))) < 0)
            break;
    }
    return json_pack("{s:I, s:I, s:o}", "read", (json_int_t)tally->read_bytes, "written",
                     (json_int_t)tally->written_bytes, "fops", fops);
}
