/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Each server's one heal daemon. daemon/heal_graphs.c keeps its healers and inspectors; here each
 * of them is a program. */
#include <stdlib.h>

#define program daemon_program /* its enum has the name of our struct */
#include "daemon/heal_graphs.h"
#undef program
#include "mgmt/config/records/served.h"
#include "mgmt/process/services/heal_service.h"
#include "processes.h"
#include "rpc/json_fields.h"

struct graph_program {
    struct program program;
    const struct service *service; /* NULL: it has ended */
    struct graph_program *next;
};

static struct daemon {
    unsigned life;
    char node[UUID_TEXT_SIZE]; /* when it was started */
    struct args args;
    struct heal_graphs *graphs;
    struct graph_program *programs;
    struct fmutex following;
    const struct config *followed;
    struct config *served;
} daemons[MANAGER + 1];

static struct daemon *daemon_get(void)
{
    struct daemon *daemon = &daemons[sim_self()];

    if (daemon->life == host_life(sim_self()))
        return daemon;
    memset(daemon, 0, sizeof(*daemon));
    daemon->life = host_life(sim_self());
    gfid_format(server_node(sim_self()), daemon->node);
    daemon->args.overrides[0] = (struct graph_override){ "*-replicate-*", "node-uuid",
                                                         daemon->node };
    daemon->args.overrides[1] = (struct graph_override){ "*-disperse-*", "node-uuid",
                                                         daemon->node };
    daemon->args.override_count = 2;
    daemon->graphs = heal_graphs_new(&daemon->args);
    fmutex_init(&daemon->following);
    return daemon;
}

static struct graph_program *program_of(const struct service *service)
{
    struct graph_program *at = daemon_get()->programs;

    while (at->service != service)
        at = at->next;
    return at;
}

/* --- in place of daemon/service.c ------------------------------------------------------------- */

int service_open(struct service *service)
{
    struct graph_program *one = malloc(sizeof(*one));
    const struct graph_override *overrides = service->args->overrides;

    assert(one);
    *one = (struct graph_program){
        { .host = sim_self(), .kind = "glustershd", .config = server_config(sim_self()) },
        service,
        daemon_get()->programs,
    };
    daemon_get()->programs = one;
    snprintf(one->program.volfile_id, PROGRAM_ID_SIZE, "%s", service->volfile_id);
    for (unsigned i = 0; i < service->args->override_count; i++)
        program_override(&one->program, overrides[i].glob, overrides[i].key, overrides[i].value);
    fmutex_init(&service->work);
    program_start(&one->program);
    service->graph = program_await(&one->program);
    return service->graph ? 0 : -ENOENT;
}

void service_close(struct service *service)
{
    struct graph_program *one = program_of(service);

    one->service = NULL;
    program_stop(&one->program);
}

/* --- in place of glusterd's supervisor -------------------------------------------------------- */

static bool is_wanted(const struct config *served, const char *name)
{
    const struct volume *volume = config_volume(served, name);

    return volume && heal_service_is_wanted(served, volume);
}

void heal_daemon_follow(void)
{
    struct daemon *daemon = daemon_get();
    FLOCK(&daemon->following);

    if (daemon->followed == *server_config(sim_self()))
        return;
    daemon->followed = *server_config(sim_self());
    AUTO(config) before = daemon->served;
    const struct config *served = daemon->served = served_config(daemon->followed);
    for (unsigned i = 0; before && i < before->volume_count; i++)
        if (!is_wanted(served, before->volumes[i]->name))
            heal_graphs_detach(daemon->graphs, before->volumes[i]->name);
    for (unsigned i = 0; i < served->volume_count; i++)
        if (is_wanted(served, served->volumes[i]->name) &&
            heal_graphs_attach(daemon->graphs, served->volumes[i]->name,
                               heal_service_sets(served, served->volumes[i]), true) < 0)
            daemon->followed = NULL; /* the configuration has changed meanwhile */
    for (struct graph_program *at = daemon->programs; at; at = at->next)
        if (at->service)
            program_notify(&at->program);
}

static int graph_send(struct heal_graph *graph, const json_t *request, json_t **ret_reply)
{
    json_decref(TAKE(*ret_reply));
    return program_ask(&program_of(heal_graph_service(graph))->program, request, ret_reply);
}

static int graphs_refresh(struct heal_graphs *graphs, const char *volume, const json_t *request,
                          json_t **ret_reply)
{
    int ret = 0;

    *ret_reply = command_ok();
    for (enum heal_role role = 0; role < HEAL_ROLES && ret == 0; role++) {
        AUTO(heal_graph) graph = heal_graph_get(graphs, volume, role);
        ret = graph ? graph_send(graph, request, ret_reply) : 0;
    }
    return ret;
}

int heal_daemon_ask(const struct volume *volume, const json_t *request, json_t **ret_reply)
{
    struct daemon *daemon = daemon_get();

    heal_daemon_follow();
    *ret_reply = NULL;
    if (!is_wanted(daemon->served, volume->name))
        return -ENOTCONN;
    if (field_is(request, "command", "refresh"))
        return graphs_refresh(daemon->graphs, volume->name, request, ret_reply);
    AUTO(heal_graph)
    graph = command_truth(request, "all-sets")
                ? heal_graph_get_whole(daemon->graphs, volume->name)
                : heal_graph_get(daemon->graphs, volume->name, HEAL_ROLE_HEALER);
    return graph ? graph_send(graph, request, ret_reply) : -ENOTCONN;
}
