/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: each graph starts, follows its volfile and ends on a fiber of its own, so no volume
 *           waits for another. A volume never has two running healers.
 * Locks:    graphs->mutex protects the list, and all of a graph but its service. */
#include "daemon/heal_graphs.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "rpc/heal_host.h"

#define INSPECTOR_IDLE_NS (30 * NS_PER_S)
#define NO_SERVER "ffffffff-ffff-ffff-ffff-ffffffffffff" /* the null UUID would own every brick */

enum {
    NAME_SIZE = 257
};

struct heal_graph {
    TAILQ_ENTRY(heal_graph) link;
    struct heal_graphs *graphs;
    char volume[NAME_SIZE], volfile_id[NAME_SIZE + sizeof("shd/" HEAL_OWN_SUFFIX)];
    enum heal_role role;
    int64_t sets;
    struct service service;
    struct fcond changed;
    unsigned refs;
    uint64_t used_ns;
    bool is_open, is_ending;
    int error; /* of its start */
};

struct heal_graphs {
    const struct args *args;
    struct args inspector_args;
    pthread_mutex_t mutex;
    struct fcond removed;
    TAILQ_HEAD(, heal_graph) list; /* the oldest first */
    bool is_ending;
};

#define for_each_graph(graph, graphs)                                                              \
    for (struct heal_graph *graph = TAILQ_FIRST(&(graphs)->list); graph;                           \
         graph = TAILQ_NEXT(graph, link))

static bool is_of(const struct heal_graph *graph, const char *volume)
{
    return !volume || strcmp(graph->volume, volume) == 0;
}

static struct heal_graph *find_locked(struct heal_graphs *graphs, const char *volume,
                                      enum heal_role role)
{
    for_each_graph(graph, graphs) if (graph->role == role && !graph->is_ending &&
                                      is_of(graph, volume)) return graph;
    return NULL;
}

/* Among the graphs that are older than `end`, or among all. */
static bool has_ending_locked(struct heal_graphs *graphs, const char *volume,
                              const struct heal_graph *end)
{
    for_each_graph(graph, graphs)
    {
        if (graph == end)
            break;
        if (graph->is_ending && is_of(graph, volume))
            return true;
    }
    return false;
}

static void end_locked(struct heal_graph *graph)
{
    graph->is_ending = true;
    fcond_wake_all(&graph->changed);
}

/* --- a graph's life --------------------------------------------------------------------------- */

static void predecessors_await(struct heal_graph *graph)
{
    struct heal_graphs *graphs = graph->graphs;
    HOLD(&graphs->mutex);

    while (graph->role == HEAL_ROLE_HEALER && has_ending_locked(graphs, graph->volume, graph))
        fcond_wait(&graphs->removed, &graphs->mutex, "the previous healer");
}

/* A new inspector must not report bricks as down. This request waits for them. */
static void connections_await(struct service *service)
{
    json_auto_t *ignored = json_object();
    FLOCK(&service->work);

    (void)graph_ask(service->graph, "heal-progress", NULL, ignored);
}

static void serve_until_end(struct heal_graph *graph, int error)
{
    pthread_mutex_t *mutex = &graph->graphs->mutex;
    HOLD(mutex);

    graph->error = error;
    graph->is_open = error == 0;
    graph->is_ending |= error < 0;
    fcond_wake_all(&graph->changed);
    while (!graph->is_ending) {
        const uint64_t idle_ns = graph->used_ns + INSPECTOR_IDLE_NS;
        if (graph->role == HEAL_ROLE_HEALER || graph->refs > 0)
            fcond_wait(&graph->changed, mutex, "the volume's end");
        else if (env_now_ns() < idle_ns) /* late or woken, the same is checked */
            (void)fcond_wait_until(&graph->changed, mutex, "the next command", idle_ns);
        else
            graph->is_ending = true;
    }
}

static void remove_when_unused(struct heal_graph *graph)
{
    struct heal_graphs *graphs = graph->graphs;
    HOLD(&graphs->mutex);

    assert(graph->is_ending);
    while (graph->refs > 0)
        fcond_wait(&graph->changed, &graphs->mutex, "the last request");
    TAILQ_REMOVE(&graphs->list, graph, link);
    fcond_wake_all(&graphs->removed);
}

static void heal_graph_run(void *arg)
{
    AUTO_FREE struct heal_graph *graph = arg;

    predecessors_await(graph);
    const int ret = service_open(&graph->service);
    if (ret == 0 && graph->role == HEAL_ROLE_INSPECTOR)
        connections_await(&graph->service);
    serve_until_end(graph, ret);
    service_close(&graph->service);
    remove_when_unused(graph);
}

static struct heal_graph *start_locked(struct heal_graphs *graphs, const char *volume,
                                       enum heal_role role, int64_t sets)
{
    AUTO_FREE struct heal_graph *graph = calloc(1, sizeof(*graph));

    if (!graph || graphs->is_ending || strlen(volume) >= NAME_SIZE)
        return NULL;
    graph->graphs = graphs;
    graph->role = role;
    graph->sets = sets;
    snprintf(graph->volume, sizeof(graph->volume), "%s", volume);
    snprintf(graph->volfile_id, sizeof(graph->volfile_id), "shd/%s%s", volume,
             sets == HEAL_ALL_SETS ? "" : HEAL_OWN_SUFFIX);
    graph->service.volfile_id = graph->volfile_id;
    graph->service.args = role == HEAL_ROLE_HEALER ? graphs->args : &graphs->inspector_args;
    fcond_init(&graph->changed);
    if (fiber_start("heal graph", heal_graph_run, graph) < 0)
        return NULL;
    TAILQ_INSERT_TAIL(&graphs->list, graph, link);
    return TAKE(graph);
}

/* --- references ------------------------------------------------------------------------------- */

static void unref_locked(struct heal_graph *graph)
{
    assert(graph->refs > 0);
    graph->refs--;
    graph->used_ns = env_now_ns();
    fcond_wake_all(&graph->changed);
}

/* Waits for its start. Only success leaves a reference. */
static int ref_locked(struct heal_graph *graph)
{
    graph->refs++;
    while (!graph->is_open && !graph->is_ending)
        fcond_wait(&graph->changed, &graph->graphs->mutex, "the graph's start");
    if (!graph->is_ending)
        return 0;
    unref_locked(graph);
    return graph->error ?: -ECANCELED;
}

void heal_graph_unref(struct heal_graph *graph)
{
    if (!graph)
        return;
    HOLD(&graph->graphs->mutex);
    unref_locked(graph);
}

struct heal_graph *heal_graph_get(struct heal_graphs *graphs, const char *volume,
                                  enum heal_role role)
{
    HOLD(&graphs->mutex);
    struct heal_graph *graph = find_locked(graphs, volume, role);

    return graph && ref_locked(graph) == 0 ? graph : NULL;
}

struct heal_graph *heal_graph_get_whole(struct heal_graphs *graphs, const char *volume)
{
    HOLD(&graphs->mutex);
    struct heal_graph *graph = find_locked(graphs, volume, HEAL_ROLE_HEALER);

    if (!graph || graph->sets != HEAL_ALL_SETS)
        graph = find_locked(graphs, volume, HEAL_ROLE_INSPECTOR);
    if (!graph)
        graph = start_locked(graphs, volume, HEAL_ROLE_INSPECTOR, HEAL_ALL_SETS);
    return graph && ref_locked(graph) == 0 ? graph : NULL;
}

struct service *heal_graph_service(struct heal_graph *graph)
{
    return &graph->service;
}

/* --- volumes ---------------------------------------------------------------------------------- */

int heal_graphs_attach(struct heal_graphs *graphs, const char *volume, int64_t sets, bool may_start)
{
    HOLD(&graphs->mutex);
    struct heal_graph *graph = find_locked(graphs, volume, HEAL_ROLE_HEALER);

    /* An edit would wait for every brick of a new set, and one of them may be dead. */
    if (graph && graph->sets != sets)
        end_locked(TAKE(graph));
    if (sets == HEAL_NO_SETS)
        return 0;
    if (!graph && !may_start)
        return -EAGAIN;
    if (!graph)
        graph = start_locked(graphs, volume, HEAL_ROLE_HEALER, sets);
    const int ret = graph ? ref_locked(graph) : -ENOMEM;
    if (ret == 0)
        unref_locked(graph);
    return ret;
}

void heal_graphs_detach(struct heal_graphs *graphs, const char *volume)
{
    HOLD(&graphs->mutex);

    graphs->is_ending |= !volume;
    for_each_graph(graph, graphs) if (is_of(graph, volume)) end_locked(graph);
    while (has_ending_locked(graphs, volume, NULL))
        fcond_wait(&graphs->removed, &graphs->mutex, "the end of healing");
}

json_t *heal_graphs_list(struct heal_graphs *graphs)
{
    json_t *names = json_array();
    HOLD(&graphs->mutex);

    for_each_graph(graph, graphs) if (graph->role == HEAL_ROLE_HEALER && graph->is_open &&
                                      !graph->is_ending)
        json_array_append_new(names, json_string(graph->volume));
    return names;
}

struct heal_graphs *heal_graphs_new(const struct args *args)
{
    struct heal_graphs *graphs = calloc(1, sizeof(*graphs));

    if (!graphs)
        return NULL;
    graphs->args = args;
    graphs->inspector_args = *args;
    struct args *own = &graphs->inspector_args;
    for (unsigned i = 0; i < args->override_count; i++) {
        if (strcmp(args->overrides[i].key, "node-uuid") != 0)
            continue;
        own->overrides[i].value = NO_SERVER;
        if (own->override_count < ARGS_OVERRIDES_MAX)
            own->overrides[own->override_count++] = (struct graph_override){
                args->overrides[i].glob, "own-bricks", ","
            };
    }
    pthread_mutex_init(&graphs->mutex, NULL);
    fcond_init(&graphs->removed);
    TAILQ_INIT(&graphs->list);
    return graphs;
}
