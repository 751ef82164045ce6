/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A closed window as the reply to TOP_REQUEST. */
#include <stdlib.h>

#include "fop/lock_waits.h"
#include "graph/client_label.h"
#include "graph/graph.h"
#include "job/job.h"
#include "rpc/json_fields.h"
#include "xlators/protocol/server/top/meter.h"
#include "xlators/protocol/server/top/records.h"

enum {
    SEARCH_LIMIT_MS = 400
};

static gfid_t gfid_of(const json_t *lock)
{
    gfid_t gfid;

    return gfid_parse(field_text(lock, "gfid"), &gfid) == 0 ? gfid : (gfid_t){ 0 };
}

static json_t *row_json(const struct top_record *record, const json_t *clients,
                        struct top_paths *paths)
{
    json_t *counters = json_array();

    for (unsigned i = 0; i < TOP_COUNTERS; i++)
        json_array_append_new(counters, json_integer((json_int_t)record->counters[i]));
    return json_pack("{s:O*, s:I, s:I, s:o*, s:[i, i, i, i], s:o}", "client",
                     json_array_get(clients, (size_t)record->key.client), "uid",
                     (json_int_t)record->key.uid, "pid", (json_int_t)record->key.pid, "directory",
                     top_paths_directory(paths, &record->key.place), "spans",
                     (int)record->span.first_ms, (int)record->span.last_ms,
                     (int)record->at_place.first_ms, (int)record->at_place.last_ms, "counters",
                     counters);
}

json_t *top_window_report(const struct top_window *window, uint64_t ended_ns, size_t rows_max,
                          struct top_paths *paths)
{
    size_t count;
    AUTO_FREE struct top_record *records = top_window_fold(window, rows_max, &count);
    json_auto_t *question = json_pack("{s:i}", "count", (int)MIN(rows_max, TOP_LOCKS_MAX));
    json_auto_t *clients = json_array();
    json_auto_t *report = json_pack("{s:I, s:[], s:o}", "ms",
                                    (json_int_t)((ended_ns - window->began_ns) / NS_PER_MS), "rows",
                                    "jobs", jobs_list());
    const int64_t *number;

    if (!records || !report)
        return NULL;
    map_each(&window->clients, number)
        if (json_array_append_new(clients, client_label_json(map_key(&window->clients, number))) <
            0)
            return NULL;
    /* A brick without features/locks has no waits. */
    (void)graph_ask(paths->server->graph, LOCK_WAITS_REQUEST, question, report);

    top_paths_forget(paths); /* of a search that outlasted its deadline */
    for_each_in(lock, report, "locks") {
        const gfid_t gfid = gfid_of(lock);
        top_paths_want(paths, &gfid, false);
    }
    for (size_t i = 0; i < count; i++)
        top_paths_want(paths, &records[i].key.place, records[i].is_directory);
    top_paths_find(paths, env_now_ns() + SEARCH_LIMIT_MS * NS_PER_MS);
    for_each_in(lock, report, "locks") {
        const gfid_t gfid = gfid_of(lock);
        field_put(lock, "path", top_paths_file(paths, &gfid));
    }
    for (size_t i = 0; i < count; i++)
        field_append(report, "rows", row_json(&records[i], clients, paths));
    top_paths_forget(paths);
    return TAKE(report);
}
