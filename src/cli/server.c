/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/server.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "core/env.h"
#include "rpc/command_watch.h"
#include "rpc/mgmt.h"
#include "rpc/secure/identity.h"

enum {
    CONNECT_LIMIT_S = 20, /* a host that is silent */
    AGAIN_MS = 200,
    ADDRESSES_MAX = 8,
};

/* The lanes run for one question only: the rest of the program waits for its user, plainly. */
struct question {
    const struct cli *cli;
    const json_t *request; /* NULL: only whether somebody listens */
    unsigned limit_s;
    bool is_patient; /* the limit is on the time without progress */
    int64_t steps;   /* of progress */
    bool has_shown;
    json_t *reply;
    int ret;
};

static int addresses_find(const struct cli *cli, struct env_address *addresses)
{
    if (cli->host)
        return env_resolve(cli->host, GLUSTERD_PORT, cli->family, addresses, ADDRESSES_MAX);
    int ret = env_address_unix(cli->socket, addresses);
    return ret < 0 ? ret : 1;
}

static int server_connect(const struct cli *cli, struct rpc_client *client)
{
    struct env_address addresses[ADDRESSES_MAX];
    AUTO(tls_config) tls = NULL;

    AUTO(identity_dir) identities = cli->host ? identities_list() : NULL;
    struct glusterd_dial dial = { cli->host, GLUSTERD_PORT, cli->family, RPC_BIND_LOW,
                                  .limit_ns = CONNECT_LIMIT_S * NS_PER_S };
    if (identities)
        return identity_connect(client, &dial);
    int ret = cli->host ? tls_management_config(&tls) : 0;
    if (ret < 0)
        return ret;
    rpc_client_set_tls(client, tls);
    int count = addresses_find(cli, addresses);
    ret = count < 0 ? count : -ENOENT;
    for (int i = 0; i < count; i++) {
        ret = rpc_client_connect(client, &addresses[i], RPC_BIND_LOW,
                                 env_now_ns() + CONNECT_LIMIT_S * NS_PER_S);
        if (ret == 0)
            break;
    }
    return ret;
}

static void fault_complain(const struct cli *cli, struct rpc_client *client)
{
    char why[TLS_WHY_SIZE];

    rpc_client_why(client, why);
    if (why[0])
        complain("gluster: cannot connect to glusterd at %s: %s",
                 cli->host ? cli->host : cli->socket, why);
}

/* Only a terminal shows it, on one line that the reply replaces. */
static bool progress_show(const json_t *reply, void *arg)
{
    struct question *question = arg;
    const int64_t steps = command_number(reply, "steps", 0);

    if (steps <= question->steps)
        return false;
    question->steps = steps;
    if (isatty(STDERR_FILENO)) {
        fprintf(stderr, "\r%.79s\033[K", command_text(reply, "text", ""));
        question->has_shown = true;
    }
    return true;
}

static int question_watch(struct question *question, struct rpc_client *client)
{
    const struct command_watch watch = { "command-progress", question->limit_s * NS_PER_S,
                                         progress_show, question };
    const int ret = command_call_watched(client, question->request, &watch, &question->reply);

    if (question->has_shown)
        fputs("\r\033[K", stderr);
    return ret;
}

static int question_run(struct question *question)
{
    AUTO(rpc_client) client = NULL;
    uint64_t until_ns = env_now_ns() + question->limit_s * NS_PER_S;

    int ret = rpc_client_new(&(struct rpc_client_config){ .name = "cli" }, &client);
    if (ret < 0)
        return ret;
    ret = server_connect(question->cli, client);
    while (ret < 0 && !question->request && env_now_ns() < until_ns) {
        env_sleep(AGAIN_MS * NS_PER_MS);
        ret = server_connect(question->cli, client);
    }
    if (ret == 0 && question->is_patient)
        ret = question_watch(question, client);
    else if (ret == 0 && question->request)
        ret = command_call(client, question->request, until_ns, &question->reply);
    if (ret < 0)
        fault_complain(question->cli, client);
    return ret;
}

static void question_fiber(void *arg)
{
    struct question *question = arg;

    question->ret = question_run(question);
    lanes_stop();
}

int server_reach(const struct cli *cli, unsigned wait_s)
{
    struct question question = { .cli = cli, .limit_s = wait_s };

    int ret = lanes_run(question_fiber, &question);
    return ret < 0 ? ret : question.ret;
}

static int question_ask(struct question question, json_t **ret_reply)
{
    int ret = lanes_run(question_fiber, &question);
    if (ret == 0)
        ret = question.ret;
    if (ret == 0)
        *ret_reply = question.reply;
    return ret;
}

int server_ask(const struct cli *cli, const json_t *request, unsigned limit_s, json_t **ret_reply)
{
    return question_ask((struct question){ .cli = cli, .request = request, .limit_s = limit_s },
                        ret_reply);
}

/* Another host's glusterd runs no long commands for us. */
int server_await(const struct cli *cli, const json_t *request, unsigned limit_s, json_t **ret_reply)
{
    return question_ask(
        (struct question){
            .cli = cli, .request = request, .limit_s = limit_s, .is_patient = !cli->host },
        ret_reply);
}
