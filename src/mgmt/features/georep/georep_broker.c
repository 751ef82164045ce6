/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/georep/georep_broker.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>

#include "core/process.h"
#include "mgmt/features/georep/points/points.h"
#include "mgmt/process/handshake.h"
#include "mgmt/volume/commands.h"
#include "rpc/georep.h"
#include "rpc/json_fields.h"

enum {
    REQUEST_BYTES_MAX = 64 << 10,
    PASSWD_BYTES = 16 << 10,
    STRANGER_S = 120,
    STRANGERS_MAX = 256,
    MEMORY_MAX = 16 << 20,
};

static struct {
    const struct option_set *accounts;
    struct rpc_server *server;
    char path[PATH_MAX];
} broker;

/* --- who may ---------------------------------------------------------------------------------- */

struct question {
    uid_t uid;
    const char *volume;
    bool is_allowed;
};

static bool list_has(const char *list, const char *word)
{
    for (size_t length; *(list += strspn(list, ", ")); list += length)
        if ((length = strcspn(list, ", ")) == strlen(word) && memcmp(list, word, length) == 0)
            return true;
    return false;
}

/* The name service may be slow, and may know the account only some time after a boot. */
static void accounts_search(void *arg)
{
    struct question *question = arg;
    AUTO_FREE char *room = malloc(PASSWD_BYTES);

    for (unsigned i = 0; room && i < broker.accounts->count && !question->is_allowed; i++) {
        const struct option_pair *pair = &broker.accounts->pairs[i];
        struct passwd user, *found = NULL;
        if (list_has(pair->value, question->volume))
            getpwnam_r(pair->key + strlen(BROKER_OPTION_PREFIX), &user, room, PASSWD_BYTES, &found);
        question->is_allowed = found && found->pw_uid == question->uid;
    }
}

bool geo_broker_allows(struct rpc_conn *conn, const char *volume)
{
    struct env_creds creds;

    if (rpc_conn_server(conn) != broker.server || rpc_conn_creds(conn, &creds) < 0)
        return false;
    struct question question = { .uid = creds.uid, .volume = volume };
    hop(pool_default(), accounts_search, &question);
    return question.is_allowed;
}

/* --- what they may ---------------------------------------------------------------------------- */

static json_t *refusal(const json_t *request)
{
    return command_error(-1, EACCES,
                         "No option " BROKER_OPTION_PREFIX "USER in the secondary's glusterd.vol "
                         "lets this account use volume %.200s",
                         field_text(request, "volume"));
}

static json_t *secondary_command(const json_t *request, void *conn)
{
    if (!geo_broker_allows(conn, field_text(request, "volume")) ||
        (!field_is(request, "verb", "check") && !field_is(request, "verb", "allow")))
        return refusal(request);
    return geo_replication(request, rpc_server_arg(broker.server));
}

static json_t *point_command(const json_t *request, void *conn)
{
    if (!geo_broker_allows(conn, field_text(request, "volume")) || !geo_point_is_for_agent(request))
        return refusal(request);
    return geo_point(request, rpc_server_arg(broker.server));
}

static json_t *grant_tell(const json_t *request, void *conn)
{
    if (!geo_broker_allows(conn, field_text(request, "volume")))
        return refusal(request);
    json_t *reply = geo_settings(request, rpc_server_arg(broker.server));
    json_object_del(reply, "sessions");
    return reply;
}

static void command_take(struct rpc_request *req)
{
    static const struct command commands[] = { { "geo-replication", secondary_command, 0 },
                                               { "geo-settings", grant_tell, 0 },
                                               { GEO_POINT_COMMAND, point_command, 0 },
                                               { 0 } };

    command_serve(req, commands, req->conn, false);
}

/* --- the socket ------------------------------------------------------------------------------- */

int geo_broker_start(struct glusterd *glusterd, const struct option_set *accounts)
{
    static const struct rpc_procedure procedures[] = {
        [COMMAND_RUN] = { .name = "RUN", .handler = command_take },
    };
    static const struct rpc_program program = { COMMAND_PROGRAM, COMMAND_VERSION, "Mortar broker",
                                                procedures, ARRAY_SIZE(procedures) };
    const struct rpc_server_config config = { .name = "broker",
                                              .arg = glusterd,
                                              .disconnected = watcher_disconnected,
                                              .outstanding_max = RPC_OUTSTANDING_DEFAULT,
                                              .stranger_bytes_max = REQUEST_BYTES_MAX,
                                              .stranger_s = STRANGER_S,
                                              .strangers_max = STRANGERS_MAX,
                                              .memory_max = MEMORY_MAX };
    struct env_address address;

    if (accounts->count == 0)
        return 0;
    broker.accounts = accounts;
    snprintf(broker.path, sizeof(broker.path), "%s" GEO_BROKER_SUFFIX, glusterd->paths.socket);
    int ret = env_address_unix(broker.path, &address) ?: rpc_server_new(&config, &broker.server);
    ret = ret ?: rpc_server_register(broker.server, &program)
              ?: rpc_server_register(broker.server, &handshake_program)
              ?: process_socket_clear(broker.path) ?: rpc_server_listen(broker.server, &address)
              ?: env_fchmodat(AT_FDCWD, broker.path, 0666, 0);
    if (ret < 0)
        log_error("management", ret, "cannot listen on %s", broker.path);
    return ret;
}

void geo_broker_stop(void)
{
    if (!broker.server)
        return;
    (void)env_unlinkat(AT_FDCWD, broker.path, 0); /* the next start clears it */
    rpc_server_stop(broker.server);
    rpc_server_free(TAKE(broker.server));
}
