/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <stdlib.h>

#include "georep/points/tools.h"
#include "journal/client.h"
#include "mgmt/features/georep/georep.h"
#include "rpc/georep.h"
#include "rpc/json_fields.h"
#include "sites.h"

enum {
    CONNECT_MS = 300,
    ID_SIZE = 64,
};

bool has_sites;

/* --- glusterd's socket ------------------------------------------------------------------------ */

json_t *site_command(json_t *request)
{
    const unsigned host = field_is(request, "volume", NEIGHBOUR) ? SECOND_MANAGER : MANAGER;

    if (field_is(request, "command", "geo-enroll")) /* keys are not simulated */
        return command_ok();
    return server_command(host, request) ?: command_error(-1, ENOTCONN, "glusterd does not answer");
}

REPLACE(glusterd_ask);
json_t *__wrap_glusterd_ask(const char *socket, json_t *request)
{
    (void)socket;
    return site_command(request);
}

REPLACE(glusterd_await);
json_t *__wrap_glusterd_await(const char *socket, json_t *request)
{
    (void)socket;
    return site_command(request);
}

/* --- clients ---------------------------------------------------------------------------------- */

static struct site_client {
    struct program program;
    struct site_client *next;
} * site_clients;

void site_clients_notify(void)
{
    for (struct site_client *at = site_clients; at; at = at->next)
        run_later(chance(20 * NS_PER_MS), program_notify, &at->program);
}

REPLACE(volume_client_open);
int __wrap_volume_client_open(struct volume_client *client, char error[CLIENT_ERROR_SIZE])
{
    struct site_client *one = malloc(sizeof(*one));

    assert(one);
    *one = (struct site_client){
        { .host = sim_self(), .kind = client->kind, .config = &pool_config },
        site_clients,
    };
    site_clients = one;
    one->program.copies_volume = client->copies_volume;
    snprintf(one->program.volfile_id, PROGRAM_ID_SIZE, "%s", client->volume);
    program_start(&one->program);
    client->graph = program_await(&one->program);
    snprintf(error, CLIENT_ERROR_SIZE, "cannot use volume %s", client->volume);
    sleep_ms(CONNECT_MS);
    return client->graph ? 0 : -ENOENT;
}

REPLACE(volume_client_close);
void __wrap_volume_client_close(struct volume_client *client)
{
    for (struct site_client *at = site_clients; at && client->graph; at = at->next)
        if (program_graph(&at->program) == client->graph) {
            client->graph = NULL;
            program_stop(&at->program);
        }
}

/* --- ssh and gsyncd --------------------------------------------------------------------------- */

static const char *last_word(const json_t *words)
{
    return json_string_value(json_array_get(words, json_array_size(words) - 1));
}

static int authorize(const char *command, char line[GEO_LINE_SIZE])
{
    char volume[ID_SIZE], primary[ID_SIZE], id[UUID_TEXT_SIZE];

    if (sscanf(command, " authorize %63s %63s", volume, primary) != 2)
        wrong("cannot understand '%s'", command);
    json_auto_t *reply = site_command(json_pack("{s:s, s:s, s:s, s:s}", "command",
                                                "geo-replication", "verb", "allow", "volume",
                                                volume, "primary", primary));
    snprintf(line, GEO_LINE_SIZE, GEO_AUTHORIZED "%s",
             gfid_format(&config_volume(pool_config, volume)->id, id));
    return !geo_succeeded(reply);
}

/* Every key is accepted. */
REPLACE(geo_program_run);
int __wrap_geo_program_run(const json_t *words, const char *input, unsigned limit_s,
                           char line[GEO_LINE_SIZE])
{
    const char *command = strstr(last_word(words), " authorize ");

    (void)input, (void)limit_s;
    snprintf(line, GEO_LINE_SIZE, strstr(last_word(words), GEO_PROBE) ? GEO_PROBED : "a key");
    return command ? authorize(command, line) : 0;
}

struct tool_call {
    command_fn *tool;
    json_t *request, *reply;
};

static void tool_run(void *arg)
{
    struct tool_call *call = arg;

    call->reply = call->tool(call->request, NULL);
}

/* A tool leaves its cleanup to the end of its process. */
REPLACE(geo_program_ask);
json_t *__wrap_geo_program_ask(const json_t *words, const json_t *request, unsigned limit_s)
{
    (void)limit_s;
    if (strstr(last_word(words), "relay"))
        return site_command(json_deep_copy(request));
    struct tool_call *call = malloc(sizeof(*call)); /* outlives a caller that crashes */
    assert(call);
    *call = (struct tool_call){ tool_find(last_word(words)), json_deep_copy(request), NULL };
    host_boot(TOOL_HOST);
    host_call(TOOL_HOST, tool_run, call);
    host_crash(TOOL_HOST, false);
    tell("GEOREP: %s: %s", last_word(words), command_text(call->reply, "message", "done"));
    return call->reply ?: command_error(-1, EIO, "gsyncd ended without a reply");
}
