/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A watched command is limited by silence, and not by its total time. */
#include "rpc/command_watch.h"

#include <errno.h>

#include "../core/backends.h"

#define SILENCE_NS (60 * NS_PER_S)
#define WORK_NS (4000 * NS_PER_S) /* above the limit of an ordinary call */

static uint64_t progress_until_ns;
static bool knows_probe;

static json_t *work(const json_t *request, void *arg)
{
    (void)request, (void)arg;
    env_sleep(WORK_NS);
    return command_ok();
}

static json_t *probe(const json_t *request, void *arg)
{
    (void)request, (void)arg;
    if (!knows_probe)
        return command_error(-1, EOPNOTSUPP, "unknown command");
    return json_pack("{s:i, s:b}", "ret", 0, "moves", env_now_ns() < progress_until_ns);
}

static void run(struct rpc_request *req)
{
    static const struct command commands[] = { { "work", work, 0 }, { "probe", probe, 0 }, { 0 } };

    command_serve(req, commands, NULL, false);
}

static bool moves(const json_t *reply, void *arg)
{
    (void)arg;
    return command_truth(reply, "moves");
}

static void call_expect(uint64_t progress_ns, int expected, uint64_t after_ns)
{
    static const struct rpc_procedure procedures[] = {
        [COMMAND_RUN] = { .name = "RUN", .handler = run },
    };
    static const struct rpc_program program = { .number = COMMAND_PROGRAM,
                                                .version = COMMAND_VERSION,
                                                .name = "commands",
                                                .procedures = procedures,
                                                .count = ARRAY_SIZE(procedures) };
    const struct command_watch watch = { "probe", SILENCE_NS, moves, NULL };
    json_auto_t *request = json_pack("{s:s}", "command", "work");
    json_auto_t *reply = NULL;
    struct env_address address;
    struct rpc_server *server;
    struct rpc_client *client;

    check_equal(env_resolve("127.0.0.1", 0, AF_INET, &address, 1), 1);
    check_equal(rpc_server_new(&(struct rpc_server_config){ .name = "server" }, &server), 0);
    check_equal(rpc_server_register(server, &program), 0);
    check_equal(rpc_server_listen(server, &address), 0);
    check_equal(rpc_server_address(server, &address), 0);
    check_equal(rpc_client_new(&(struct rpc_client_config){ .name = "client" }, &client), 0);
    check_equal(rpc_client_connect(client, &address, RPC_BIND_ANY, env_now_ns() + NS_PER_S), 0);
    const uint64_t start_ns = env_now_ns();
    progress_until_ns = start_ns + progress_ns;
    check_equal(command_call_watched(client, request, &watch, &reply), expected);
    check(env_now_ns() >= start_ns + after_ns);
    check(env_now_ns() < start_ns + after_ns + 10 * NS_PER_S);
    rpc_client_free(client);
    rpc_server_stop(server);
    rpc_server_free(server);
}

static void progress_keeps_a_command_going(void)
{
    knows_probe = true;
    call_expect(WORK_NS, 0, WORK_NS);
}

static void silence_ends_it(void)
{
    knows_probe = true;
    call_expect(200 * NS_PER_S, -ETIMEDOUT, 200 * NS_PER_S + SILENCE_NS);
}

static void a_server_without_the_probe_gets_the_time_of_one_silence(void)
{
    knows_probe = false;
    call_expect(WORK_NS, -ETIMEDOUT, SILENCE_NS);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(progress_keeps_a_command_going, SIM_ONLY),
    FIBER_CASE(silence_ends_it, SIM_ONLY),
    FIBER_CASE(a_server_without_the_probe_gets_the_time_of_one_silence, SIM_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
