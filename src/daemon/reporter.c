/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: the state is read on a fiber of its own, so a disk that hangs costs a report only the
 *           parts that need the disk, and never the reply.
 * Keeps:    each part as it was read last, and the revision in which it changed.
 * Locks:    service->work for a round, then reporter->lending, then reporter->mutex. */
#include "daemon/reporter.h"

#include <stdlib.h>

#include "core/env.h"
#include "daemon/service.h"
#include "graph/graph.h"
#include "rpc/brick_report.h"

enum {
    LIMIT_MAX_MS = 10000
};

struct part {
    json_t *value; /* others get copies, as they run on other lanes; null: the brick cannot tell */
    uint64_t revision, read_ns;
};

struct reporter {
    struct service *service;
    _Atomic bool must_test;
    struct fmutex lending;
    const struct graph *graph; /* while a round holds service->work; under `lending` */
    pthread_mutex_t mutex;     /* what follows */
    struct fcond round_ended;
    bool is_reading;
    uint64_t rounds, revision;
    struct part parts[REPORT_PARTS];
};

/* The counters of the pool's own daemons would make a change of every report. */
static void daemons_drop(json_t *clients)
{
    for (size_t i = json_array_size(clients); i-- > 0;)
        if (report_omits_client(json_array_get(clients, i)))
            json_array_remove(clients, i);
}

static json_t *part_read(const struct graph *graph, enum report_part part, bool must_test)
{
    json_auto_t *request = report_question(part, must_test), *answer = json_object();

    if (!request || !answer || graph_ask(graph, report_part_name(part), request, answer) < 0)
        return json_null();
    if (part == REPORT_CLIENTS)
        daemons_drop(json_object_get(answer, "clients"));
    return TAKE(answer);
}

/* Takes the value, which was read from began_ns on. */
static void part_note(struct reporter *reporter, struct part *part, uint64_t began_ns,
                      json_t *value)
{
    json_auto_t *owned = value;
    HOLD(&reporter->mutex);

    if (began_ns < part->read_ns)
        return;
    part->read_ns = began_ns;
    if (json_equal(part->value, owned))
        return;
    json_decref(part->value);
    part->value = TAKE(owned);
    part->revision = ++reporter->revision;
}

/* Those before `end`, unless the disk hangs: a question that waits for it blocks other commands. */
static void parts_read(struct reporter *reporter, const struct graph *graph, enum report_part end)
{
    const bool must_test = atomic_exchange(&reporter->must_test, false);
    bool is_hung = false;

    for (enum report_part i = 0; i < end && !is_hung; i++) {
        const uint64_t began_ns = env_now_ns();
        json_t *value = part_read(graph, i, must_test);
        is_hung = field_is_known(value, "hung-ms");
        part_note(reporter, &reporter->parts[i], began_ns, value);
    }
}

/* --- rounds ----------------------------------------------------------------------------------- */

static void graph_lend(struct reporter *reporter, const struct graph *graph)
{
    FLOCK(&reporter->lending);

    reporter->graph = graph;
}

static void round_run(void *arg)
{
    struct reporter *reporter = arg;
    struct service *service = reporter->service;

    fmutex_lock(&service->work);
    if (service->is_running) {
        graph_lend(reporter, service->graph);
        parts_read(reporter, service->graph, REPORT_PARTS);
        graph_lend(reporter, NULL);
    }
    fmutex_unlock(&service->work);
    HOLD(&reporter->mutex);
    reporter->is_reading = false;
    fcond_wake_all(&reporter->round_ended);
}

/* Returns whether a whole round has run meanwhile. Requests during one round share the next. */
static bool round_await(struct reporter *reporter, uint64_t until_ns)
{
    HOLD(&reporter->mutex);
    const uint64_t wanted = reporter->rounds + 1;

    while (reporter->rounds - reporter->is_reading < wanted) {
        if (!reporter->is_reading) {
            if (fiber_start("report", round_run, reporter) < 0)
                return false;
            reporter->is_reading = true;
            reporter->rounds++;
        }
        if (fcond_wait_until(&reporter->round_ended, &reporter->mutex, "the brick's state",
                             until_ns) < 0)
            return false;
    }
    return true;
}

/* A round that waits for the disk must not hide that the disk hangs. */
static void round_overtake(struct reporter *reporter)
{
    FLOCK(&reporter->lending);

    if (reporter->graph)
        parts_read(reporter, reporter->graph, REPORT_PENDING);
}

json_t *reporter_changes(struct reporter *reporter, const json_t *request)
{
    const uint64_t limit_ms = MIN((uint64_t)field_number(request, "limit-ms"), LIMIT_MAX_MS);
    const uint64_t since = (uint64_t)field_number(request, "since"), began_ns = env_now_ns();

    if (command_truth(request, "test"))
        reporter->must_test = true;
    if (!round_await(reporter, began_ns + limit_ms * NS_PER_MS))
        round_overtake(reporter);
    HOLD(&reporter->mutex);
    json_t *report = json_pack("{s:I}", "revision", (json_int_t)reporter->revision);
    for (enum report_part i = 0; i < REPORT_PARTS; i++) {
        const struct part *part = &reporter->parts[i];
        const bool is_known = part->revision <= since && since <= reporter->revision;
        if (part->value && part->read_ns >= began_ns)
            field_put(report, report_part_name(i),
                      is_known ? json_true() : json_deep_copy(part->value));
    }
    return report;
}

/* --- life ------------------------------------------------------------------------------------- */

struct reporter *reporter_new(struct service *service)
{
    struct reporter *reporter = calloc(1, sizeof(*reporter));

    if (!reporter)
        return NULL;
    reporter->service = service;
    reporter->revision = env_now_ns(); /* above those of the brick's earlier processes */
    fmutex_init(&reporter->lending);
    pthread_mutex_init(&reporter->mutex, NULL);
    fcond_init(&reporter->round_ended);
    return reporter;
}

static void reading_await(struct reporter *reporter)
{
    HOLD(&reporter->mutex);

    while (reporter->is_reading)
        fcond_wait(&reporter->round_ended, &reporter->mutex, "the last report");
}

void reporter_free(struct reporter *reporter)
{
    if (!reporter)
        return;
    reading_await(reporter);
    for (enum report_part i = 0; i < REPORT_PARTS; i++)
        json_decref(reporter->parts[i].value);
    fmutex_fini(&reporter->lending);
    pthread_mutex_destroy(&reporter->mutex);
    free(reporter);
}
