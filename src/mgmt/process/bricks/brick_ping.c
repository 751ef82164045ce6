/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Requests over a brick's control socket, and the check that the brick responds. */
#include <errno.h>
#include <string.h>

#include "mgmt/process/bricks/brick_keeper.h"

enum {
    PING_LIMIT_S = 10,
    REPORT_LIMIT_MS = 1000, /* then the brick replies without the parts that wait for its disk */
};

int brick_socket_ask(const char *socket, const json_t *request, uint64_t until_ns,
                     json_t **ret_reply)
{
    const struct rpc_client_config config = { .name = "management" };
    AUTO(rpc_client) client = NULL;
    struct env_address address;
    int ret = env_address_unix(socket, &address);

    if (ret == 0)
        ret = rpc_client_new(&config, &client);
    if (ret == 0)
        ret = rpc_client_connect(client, &address, RPC_BIND_ANY, until_ns);
    if (ret == -ENOENT || ret == -ECONNREFUSED)
        return -ENOTCONN;
    return ret < 0 ? ret : command_call(client, request, until_ns, ret_reply);
}

/* pid 0: it is down. socket NULL: it has none. */
void keeper_process(struct keeper *keeper, struct brick_process *ret_process)
{
    HOLD(&keeper->bricks->mutex);
    const struct brick_process *process = &keeper->process;

    *ret_process = (struct brick_process){ .fd = -1 };
    if (process->pid == 0 || keeper->has_died)
        return;
    ret_process->pid = process->pid;
    ret_process->port = process->port;
    ret_process->socket = process->socket ? strdup(process->socket) : NULL;
}

/* A brick that does not know our commands answers as well; of one that somebody started without a
 * socket we can only see that it listens. */
static bool process_answers(struct keeper *keeper, const struct brick_process *process)
{
    const struct report_request wanted = { .limit_ms = REPORT_LIMIT_MS,
                                           .until_ns = env_now_ns() + PING_LIMIT_S * NS_PER_S };
    json_auto_t *report = NULL;

    if (!process->socket)
        return process->pid && !port_is_free(process->port);
    const int ret = keeper_ask_changes(keeper, process, &wanted, &report);
    return ret == 0 || ret == -EREMOTEIO;
}

static unsigned keeper_doubts(struct keeper *keeper)
{
    HOLD(&keeper->bricks->mutex);
    return keeper->doubts;
}

static bool socket_is_missing(const struct brick_process *process)
{
    struct stat st;

    return process->socket && env_fstatat(AT_FDCWD, process->socket, &st, 0) == -ENOENT;
}

static void ping_run(void *arg)
{
    AUTO(keeper) keeper = arg;
    struct brick_process process;
    unsigned doubts = keeper_doubts(keeper);

    keeper_process(keeper, &process);
    bool is_answering = process_answers(keeper, &process);
    bool is_lost = !is_answering && socket_is_missing(&process);
    pid_t pid = process.pid;
    brick_process_fini(&process);
    HOLD(&keeper->bricks->mutex);
    keeper->is_pinged = false;
    if (keeper->has_died || keeper->process.pid != pid)
        return;
    keeper->lost_ns = !is_lost ? 0 : keeper->lost_ns ? keeper->lost_ns : env_now_ns();
    if (is_answering && keeper->dispelled != keeper->doubts) {
        keeper->dispelled = doubts;
        keeper->ping_ns = doubts == keeper->doubts ? keeper->ping_ns : 0; /* or asked too early */
        keeper_wake_locked(keeper);
    }
    if (is_answering == keeper->is_answering)
        return;
    keeper->is_answering = is_answering;
    keeper->ping_ns = 0;
    if (is_answering)
        log_info("management", 0, "brick %s is responding", keeper->name);
    else
        log_warn("management", 0, "brick %s is not responding: leaving it running", keeper->name);
    keeper_wake_locked(keeper);
}

void keeper_ping_locked(struct keeper *keeper)
{
    if (keeper->is_pinged || keeper->has_died)
        return;
    keeper->is_pinged = fiber_start("ping", ping_run, keeper_ref(keeper)) == 0;
    if (!keeper->is_pinged)
        atomic_fetch_sub(&keeper->refs, 1); /* never the last one */
}
