/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "journal/client.h"

#include <errno.h>
#include <stdarg.h>

#include "core/env.h"
#include "graph/gate.h"
#include "rpc/command.h"
#include "rpc/mgmt.h"
#include "volume/manager.h"

enum {
    BRICKS_WAIT_S = 10,
    BRICKS_POLL_MS = 2,
    ASK_LIMIT_S = 120,
    AWAIT_LIMIT_S = 7 * 86400,
};

static const struct graph_config config = { 0 };

static void volfile_changed(void *arg)
{
    follow_changed(&((struct volume_client *)arg)->follow);
}

static int volfile_fetch(struct volume_client *client, char **ret_text,
                         struct volfile **ret_volfile, char error[CLIENT_ERROR_SIZE])
{
    size_t bytes = 0;

    return manager_fetch(client->manager, ret_text, &bytes, error, CLIENT_ERROR_SIZE)
               ?: volfile_parse(*ret_text, bytes, error, ret_volfile);
}

static int renew(void *arg)
{
    struct volume_client *client = arg;
    char error[CLIENT_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;
    AUTO_FREE char *text = NULL;

    if (volfile_fetch(client, &text, &volfile, error) < 0 || strcmp(text, client->volfile) == 0)
        return 0;
    int ret = graph_edit(client->graph, volfile, &config);
    if (ret == 0) {
        free(client->volfile);
        client->volfile = TAKE(text);
    }
    return ret;
}

static bool bricks_are_known(const struct graph *graph)
{
    for (uint32_t i = 0; i < graph->count; i++)
        if (graph->xlators[i]->child_count != 1 && !graph->xlators[i]->told)
            return false;
    return true;
}

static int graph_begin(struct volume_client *client, struct volfile *volfile)
{
    const uint64_t until_ns = env_now_ns() + BRICKS_WAIT_S * NS_PER_S;
    int ret = graph_new(volfile, &config, &client->graph);

    if (ret < 0)
        return ret;
    client->graph->client_kind = client->kind;
    client->graph->copies_volume = client->copies_volume;
    client->graph->topology.refresh = volfile_changed;
    client->graph->topology.refresh_arg = client;
    ret = graph_init(client->graph) ?: graph_start(client->graph);
    while (ret == 0 && !bricks_are_known(client->graph) && env_now_ns() < until_ns)
        env_sleep(BRICKS_POLL_MS * NS_PER_MS);
    return ret;
}

int volume_client_open(struct volume_client *client, char error[CLIENT_ERROR_SIZE])
{
    const struct manager_config manager = { .name = client->kind,
                                            .volfile_id = client->volfile_id,
                                            .is_client = true,
                                            .changed = volfile_changed,
                                            .arg = client };
    AUTO(volfile) volfile = NULL;

    *error = '\0';
    snprintf(client->volfile_id, sizeof(client->volfile_id), OWN_CLIENT_PREFIX "%s",
             client->volume);
    follow_init(&client->follow, client->kind, renew, client);
    int ret = manager_new(&manager, &client->manager);
    if (ret == 0) {
        manager_add_server(client->manager, client->server ?: client->socket,
                           client->server ? GLUSTERD_PORT : 0);
        ret = volfile_fetch(client, &client->volfile, &volfile, error)
                  ?: graph_begin(client, volfile);
    }
    if (ret == 0)
        follow_begin(&client->follow);
    else if (!*error)
        snprintf(error, CLIENT_ERROR_SIZE, "cannot use volume %s: %s", client->volume,
                 strerror(-ret));
    return ret;
}

/* The graph's memory is left to the end of the process. */
void volume_client_close(struct volume_client *client)
{
    if (!client->manager)
        return;
    follow_end(&client->follow);
    if (client->graph)
        graph_ending(client->graph);
    manager_end(client->manager);
    follow_wait(&client->follow);
    if (client->graph)
        graph_stop(client->graph);
    manager_free(TAKE(client->manager));
    free(TAKE(client->volfile));
}

static json_t *glusterd_call(const char *socket, json_t *request, unsigned limit_s)
{
    const uint64_t until_ns = env_now_ns() + limit_s * NS_PER_S;
    json_auto_t *taken = request;
    AUTO(rpc_client) client = NULL;
    struct env_address address;
    json_t *reply = NULL;
    int ret = taken ? env_address_unix(socket, &address) : -ENOMEM;

    ret = ret ?: rpc_client_new(&(struct rpc_client_config){ .name = "glusterd" }, &client)
              ?: rpc_client_connect(client, &address, RPC_BIND_ANY, until_ns)
              ?: command_call(client, taken, until_ns, &reply);
    return ret < 0 ? command_error(-1, -ret, "glusterd does not answer: %s", strerror(-ret))
                   : reply;
}

json_t *glusterd_ask(const char *socket, json_t *request)
{
    return glusterd_call(socket, request, ASK_LIMIT_S);
}

json_t *glusterd_await(const char *socket, json_t *request)
{
    return glusterd_call(socket, request, AWAIT_LIMIT_S);
}

int fail_with(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    return 1;
}
