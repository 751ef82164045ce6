/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "daemon/metrics.h"

#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "core/guards.h"
#include "core/metrics.h"
#include "core/paths.h"
#include "core/process.h"
#include "daemon/service.h"
#include "graph/graph.h"
#include "graph/page.h"

static json_t *guard_figures(void)
{
    json_t *counts = json_object();

    for (enum guard_id guard = 0; guard < GUARD_COUNT; guard++)
        json_object_set_new(counts, guards_name(guard),
                            json_integer((json_int_t)guards_total(guard)));
    return counts;
}

int service_figures(struct service *service, json_t *figures)
{
    FLOCK(&service->work);

    if (!service->is_running)
        return -EAGAIN;
    json_t *part = json_pack("{s:I}", "inodes",
                             (json_int_t)inode_table_count(service->graph->inodes));
    if (json_object_set_new(figures, "graph", part) < 0 ||
        json_object_set_new(figures, "guards", guard_figures()) < 0)
        return -ENOMEM;
    int ret = graph_ask(service->graph, "leases", NULL, part);
    if (ret == 0 || ret == -EOPNOTSUPP)
        ret = graph_ask(service->graph, "metrics", NULL, figures);
    return ret == -EOPNOTSUPP ? 0 : ret; /* nothing in it counts */
}

void service_page(FILE *out, void *arg)
{
    json_t *figures = json_object();

    if (service_figures(arg, figures) == 0) {
        json_t *sources = json_pack("[{s:O}]", "figures", figures);
        graph_page(out, "", sources);
        json_decref(sources);
    }
    json_decref(figures);
}

struct saving {
    char path[64];
    char *text;
    size_t bytes;
    int ret;
};

static void saving_run(void *arg)
{
    struct saving *saving = arg;

    saving->ret = process_text_write(saving->path, saving->text, saving->bytes);
}

void page_save(void (*page)(FILE *out, void *arg), void *arg)
{
    struct saving saving = { .ret = -ENOMEM };

    snprintf(saving.path, sizeof(saving.path), METRICS_DIR "/gmetrics.%d", (int)env_pid());
    saving.text = metrics_text(page, arg, &saving.bytes);
    if (saving.text)
        hop(pool_default(), saving_run, &saving);
    if (saving.ret < 0)
        log_error("glusterfsd", saving.ret, "cannot write metrics to %s", saving.path);
    else
        log_info("glusterfsd", 0, "metrics written to %s", saving.path);
    free(saving.text);
}
