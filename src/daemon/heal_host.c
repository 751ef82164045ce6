/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The heal daemon's commands and signals. heal_graphs.c keeps its volumes. */
#include "daemon/heal_host.h"

#include <errno.h>
#include <signal.h>
#include <string.h>

#include "core/env.h"
#include "core/process.h"
#include "daemon/control.h"
#include "daemon/heal_graphs.h"
#include "daemon/metrics.h"
#include "graph/page.h"
#include "graph/statedump.h"
#include "job/job.h"
#include "rpc/heal_host.h"

enum {
    STOP_LIMIT_S = 60
};

/* --- commands --------------------------------------------------------------------------------- */

static const char *volume_of(const json_t *request)
{
    return command_text(request, "volume", "");
}

static json_t *outcome(int ret)
{
    return ret < 0 ? command_error(-1, -ret, "%s; see glustershd.log", strerror(-ret))
                   : command_ok();
}

static json_t *ping(const json_t *request, void *graphs)
{
    (void)request, (void)graphs;
    return command_ok();
}

static json_t *attach(const json_t *request, void *graphs)
{
    const int64_t sets = command_number(request, "sets", -1);

    if (sets < 0)
        return outcome(-EINVAL);
    return outcome(
        heal_graphs_attach(graphs, volume_of(request), sets, command_truth(request, "may-start")));
}

static json_t *detach(const json_t *request, void *graphs)
{
    heal_graphs_detach(graphs, volume_of(request));
    return command_ok();
}

static json_t *ask(const json_t *request, void *graphs)
{
    AUTO(heal_graph) graph = NULL;

    if (command_truth(request, "all-sets"))
        graph = heal_graph_get_whole(graphs, volume_of(request));
    else
        graph = heal_graph_get(graphs, volume_of(request), HEAL_ROLE_HEALER);
    if (!graph)
        return command_error(-1, ENOTCONN,
                             "Self-heal daemon is not running. Check self-heal daemon log file.");
    return control_ask(heal_graph_service(graph), request);
}

static json_t *refresh(const json_t *request, void *graphs)
{
    const uint64_t until_ns = env_now_ns() + COMMAND_REFRESH_LIMIT_S * NS_PER_S;
    int ret = 0;

    for (enum heal_role role = 0; role < HEAL_ROLES && ret == 0; role++) {
        AUTO(heal_graph) graph = heal_graph_get(graphs, volume_of(request), role);
        if (graph)
            ret = service_refresh(heal_graph_service(graph), until_ns);
    }
    return outcome(ret);
}

static const struct command commands[] = {
    { "ping", ping, COMMAND_READS },
    { "jobs", jobs_serve, COMMAND_READS },
    { "attach", attach, 0 },
    { "detach", detach, 0 },
    { "ask", ask, 0 },
    { "refresh", refresh, 0 },
    { 0 },
};

/* --- signals ---------------------------------------------------------------------------------- */

typedef void visit_fn(struct service *service, const char *volume, void *arg);

static void healers_visit(struct heal_graphs *graphs, visit_fn *visit, void *arg)
{
    json_auto_t *volumes = heal_graphs_list(graphs);

    for (size_t i = 0; i < json_array_size(volumes); i++) {
        const char *volume = json_string_value(json_array_get(volumes, i));
        AUTO(heal_graph) graph = heal_graph_get(graphs, volume, HEAL_ROLE_HEALER);
        if (graph)
            visit(heal_graph_service(graph), volume, arg);
    }
}

static void volfile_check(struct service *service, const char *volume, void *unused)
{
    (void)volume, (void)unused;
    follow_changed(&service->follow);
}

static void state_dump(struct service *service, const char *volume, void *unused)
{
    json_auto_t *name = json_sprintf("glusterdump-%s", volume);
    FLOCK(&service->work);

    (void)unused;
    if (service->is_running)
        statedump_write(service->graph, NULL, json_string_value(name), STATEDUMP_ALL, NULL);
}

static void states_dump(void *graphs)
{
    healers_visit(graphs, state_dump, NULL);
}

static void source_add(struct service *service, const char *volume, void *sources)
{
    json_auto_t *figures = json_object();

    if (service_figures(service, figures) == 0)
        json_array_append_new(sources, json_pack("{s:{s:s}, s:O}", "labels", "volume", volume,
                                                 "figures", figures));
}

static void page_write(FILE *out, void *graphs)
{
    json_auto_t *sources = json_array();

    healers_visit(graphs, source_add, sources);
    graph_page(out, "", sources);
}

static void metrics_dump(void *graphs)
{
    page_save(page_write, graphs);
}

/* Returns the signal that ends the process. */
static int signals_serve(int signal_fd, struct heal_graphs *graphs)
{
    for (;;) {
        const int number = env_signal_wait(signal_fd);
        if (number == SIGHUP) {
            process_log_rotated();
            healers_visit(graphs, volfile_check, NULL);
        } else if (number != SIGUSR1 && number != SIGUSR2) {
            return number;
        } else if (fiber_start("dump", number == SIGUSR1 ? states_dump : metrics_dump, graphs) <
                   0) {
            log_error("glusterfsd", -ENOMEM, "cannot write a dump");
        }
    }
}

/* --- the process ------------------------------------------------------------------------------ */

bool heal_host_is_named(const struct args *args)
{
    return args->server_count > 0 && args->socket_file && !args->mount_point &&
           strcmp(args->volfile_id, HEAL_HOST_ID) == 0;
}

void heal_host_main(void *arg)
{
    static struct heal_graphs *graphs; /* a dump may outlast this fiber */
    struct service *process = arg;
    const struct args *args = process->args;

    graphs = heal_graphs_new(args);
    int ret = graphs ? process_log_watch() : -ENOMEM;
    if (ret == 0)
        ret = control_new_with(commands, graphs, args->socket_file, &process->control);
    log_to_stderr(LOG_NONE);
    if (ret == 0 && process_ready()) {
        const int number = signals_serve(process->signal_fd, graphs);
        log_info(args->name, 0, "received signum (%d), shutting down", number);
    }
    process_end_within(STOP_LIMIT_S);
    if (graphs)
        heal_graphs_detach(graphs, NULL);
    control_free(process->control);
    process->status = ret < 0;
    log_info(args->name, 0, "ended with status %d", process->status);
    lanes_stop();
}
