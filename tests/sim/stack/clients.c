/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "clients.h"

#include <stdarg.h>

#include "graph/gate.h"
#include "mgmt/volgen/volgen.h"
#include "objects.h"
#include "servers.h"

struct client_host clients[CLIENTS];
struct lineage client_lineages[CLIENTS];
unsigned client_count = 2;
const char *clients_volume = VOLUME;
bool clients_trash, must_succeed, must_have_quorum;

void clients_notify(void)
{
    for (unsigned i = 0; i < CLIENTS; i++)
        run_later(chance(20 * NS_PER_MS), program_notify, &clients[i].program);
}

void client_mount(struct client_host *client)
{
    static unsigned mounts;
    unsigned host = FIRST_CLIENT + (unsigned)(client - clients), outages = client->program.outages;

    if (host_life(host))
        return;
    *client = (struct client_host){
        .program = { .host = host, .config = &pool_config },
        .mount = ++mounts,
    };
    client->program.outages = outages;
    client->program.lineage = &client_lineages[client - clients];
    snprintf(client->program.volfile_id, PROGRAM_ID_SIZE, "%s%s", clients_volume,
             clients_trash ? MORTAR_SUFFIX : "");
    program_find_bricks(&client->program);
    host_boot(host);
    program_start(&client->program);
    program_await(&client->program);
}

void client_await_bricks(const struct client_host *client)
{
    const struct graph *graph = program_await(&client->program);
    uint64_t limit_ns = env_now_ns() + 200 * NS_PER_S, pause_ns = NS_PER_MS;

    if (!graph)
        wrong("the client does not start");
    for (uint32_t i = 0; i < graph->count;) {
        struct xlator *xl = graph->xlators[i];
        if (xl->told == EVENT_CHILD_UP || xl->child_count == 1) {
            i++;
            continue;
        }
        if (env_now_ns() > limit_ns)
            wrong("host %u does not connect to %s", client->program.host, xl->name);
        env_sleep(pause_ns);
        pause_ns = MIN(2 * pause_ns, 200 * NS_PER_MS);
    }
}

void client_lose_glusterd(struct client_host *client)
{
    client->program.outages++;
}

void client_regain_glusterd(void *arg)
{
    struct client_host *client = arg;

    if (--client->program.outages == 0)
        program_notify(&client->program);
}

/* --- applications ----------------------------------------------------------------------------- */

struct app app_new(struct client_host *client)
{
    static int32_t pids = 100;
    struct app app = { .client = client, .call = { .pid = ++pids, .owner.bytes = 8 } };

    env_random(app.call.owner.data, 8);
    return app;
}

struct inode *app_inode(struct app *app, unsigned object)
{
    struct graph *graph = program_graph(&app->client->program);
    struct inode **inode = &app->client->inodes[object];

    if (graph && !*inode) {
        *inode = inode_get(graph->inodes, &objects[object].gfid);
        (*inode)->type = objects[object].is_dir ? S_IFDIR : S_IFREG;
    }
    return graph ? *inode : NULL;
}

struct operation {
    struct graph *graph;
    struct call call;
    enum fop op;
    const void *args;
    union fop_reply *reply;
    int ret;
};

static void operate(void *arg)
{
    struct operation *operation = arg;

    operation->ret = graph_call(operation->graph, &operation->graph->top, &operation->call,
                                operation->op, operation->args, operation->reply);
}

static uint64_t connections_of(const struct graph *graph)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < graph->count; i++)
        sum += graph->xlators[i]->child_count ? 0 : xlator_link(graph->xlators[i]).connection;
    return sum;
}

int app_call(struct app *app, enum fop op, const void *args, union fop_reply *reply)
{
    const struct program *program = &app->client->program;
    struct operation operation = { program_graph(program), app->call, op, args, reply, 0 };
    const uint64_t connections = operation.graph ? connections_of(operation.graph) : 0;
    const bool is_replicated = volume_set_size(pool_volume()) > 1;

    memset(reply, 0, sizeof(*reply));
    if (operation.graph && host_call(program->host, operate, &operation)) {
        app->has_lost_only_brick = !is_replicated && connections_of(operation.graph) != connections;
        return operation.ret;
    }
    memset(reply, 0, sizeof(*reply));
    return -ENOTCONN;
}

int app_run(struct app *app, enum fop op, const void *args)
{
    union fop_reply reply;
    int ret = app_call(app, op, args, &reply);

    fop_reply_fini(op, &reply);
    return MIN(ret, 0);
}

static void release(void *fd)
{
    fd_unref(fd);
}

void app_release(struct app *app, struct fd *fd, unsigned mount)
{
    if (app->client->mount == mount)
        host_call(app->client->program.host, release, fd);
}

int app_tell(const struct app *app, int ret, const char *format, ...)
{
    const bool is_wrong = (must_succeed && ret < 0 && ret != -ENOENT) ||
                          (must_have_quorum && (outcome_of(ret) == OUTCOME_OPEN || ret == -EROFS));
    char text[128];
    va_list args;

    if (!world_is_loud && !is_wrong)
        return ret;
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    tell("APP %d on host %u: %s: %s", app->call.pid, app->client->program.host, text,
         ret < 0 ? strerror(-ret) : "done");
    if (is_wrong)
        wrong("unavailable: %s: %s", text, strerror(-ret));
    return ret;
}

enum outcome outcome_of(int ret)
{
    if (ret >= 0)
        return OUTCOME_APPLIED;
    return ret == -ENOTCONN || ret == -EIO || ret == -ETIMEDOUT ? OUTCOME_OPEN : OUTCOME_REFUSED;
}
