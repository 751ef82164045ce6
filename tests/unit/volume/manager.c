/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The management daemon goes and comes back, answers late or not at all: a process follows its
 * volume all the same. */
#include "../core/backends.h"

#include <errno.h>
#include <unistd.h>

#include "rpc/mgmt.h"
#include "rpc/server.h"
#include "volume/manager.h"

enum { GETSPEC = 2, SIGNIN = 4, BRICK_PORT = 49152, SOON_S = 60 };
#define BRICK "/bricks/b1"

/* --- the daemon ------------------------------------------------------------------------------- */

static struct {
    struct rpc_server *server;
    char path[64];
    int signins;
    bool is_mute; /* the next SIGNIN is answered when nobody waits any more */
} daemon_;

static void serve_getspec(struct rpc_request *req)
{
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, 4);
    writer_u32(w, 0);
    writer_str(w, "text");
    writer_opaque(w, NULL, 0);
    rpc_reply_send(req, NULL);
}

static void serve_signin(struct rpc_request *req)
{
    bool is_mute = daemon_.is_mute;

    daemon_.is_mute = false;
    if (is_mute)
        env_sleep(40 * NS_PER_S);
    else
        daemon_.signins++;
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, 0);
    writer_u32(w, 0);
    rpc_reply_send(req, NULL);
}

static const struct rpc_procedure handshake[] = { [GETSPEC] = { "GETSPEC", serve_getspec } };
static const struct rpc_procedure portmap[] = { [SIGNIN] = { "SIGNIN", serve_signin } };
static const struct rpc_program programs[] = {
    { RPC_HANDSHAKE_PROGRAM, RPC_HANDSHAKE_VERSION, "Handshake", handshake, ARRAY_SIZE(handshake) },
    { RPC_PORTMAP_PROGRAM, RPC_PORTMAP_VERSION, "Portmap", portmap, ARRAY_SIZE(portmap) },
};

static void daemon_start(void)
{
    struct env_address address;

    snprintf(daemon_.path, sizeof(daemon_.path), "/tmp/mortar-manager-%d", getpid());
    unlink(daemon_.path);
    check_equal(env_address_unix(daemon_.path, &address), 0);
    check_equal(rpc_server_new(&(struct rpc_server_config){ .name = "glusterd" }, &daemon_.server),
                0);
    for (size_t i = 0; i < ARRAY_SIZE(programs); i++)
        check_equal(rpc_server_register(daemon_.server, &programs[i]), 0);
    check_equal(rpc_server_listen(daemon_.server, &address), 0);
}

static void daemon_stop(void)
{
    rpc_server_stop(daemon_.server);
    rpc_server_free(TAKE(daemon_.server));
    unlink(daemon_.path);
}

/* --- the process ------------------------------------------------------------------------------ */

static int changes;

static void changed(void *arg)
{
    (void)arg;
    changes++;
}

static struct manager *brick_new(void)
{
    const struct manager_config config = {
        .name = "brick", .volfile_id = "v", .brick_name = BRICK, .brick_port = BRICK_PORT,
        .secure_mgmt = TLS_BY_FILE, .changed = changed,
    };
    struct manager *manager;

    changes = daemon_.signins = 0;
    check_equal(manager_new(&config, &manager), 0);
    manager_add_server(manager, daemon_.path, 0);
    return manager;
}

static int fetch(struct manager *manager)
{
    AUTO_FREE char *text = NULL;
    char error[1024];
    size_t bytes;
    int ret = manager_fetch(manager, &text, &bytes, error, sizeof(error));

    check(ret < 0 || strcmp(text, "text") == 0);
    return ret;
}

static void await(const int *count, int expected)
{
    for (int i = 0; i < SOON_S * 100 && *count < expected; i++)
        env_sleep(10 * NS_PER_MS);
    check_equal(*count, expected);
}

/* Log rotation asks all processes to look at their volume file, whether the daemon is there or not.
 */
static void who_asks_while_the_daemon_is_away_is_told_when_it_is_back(void)
{
    daemon_start();
    struct manager *manager = brick_new();
    check_equal(fetch(manager), 0);
    check_equal(manager_serving(manager), 0);
    daemon_stop();
    for (int i = 0; i < 5; i++) {
        check_equal(fetch(manager), -ENOTCONN);
        env_sleep(NS_PER_S); /* in one of the pauses, and while it tries to connect */
    }
    check_equal(changes, 0);
    daemon_start();
    await(&changes, 1);
    check_equal(daemon_.signins, 2);
    check_equal(fetch(manager), 0);
    manager_free(manager);
    daemon_stop();
}

static void a_daemon_that_hangs_is_signed_in_at_later(void)
{
    daemon_start();
    struct manager *manager = brick_new();
    check_equal(fetch(manager), 0);
    check_equal(manager_serving(manager), 0);
    daemon_stop();
    daemon_.is_mute = true;
    daemon_start();
    await(&daemon_.signins, 2);
    await(&changes, 1);
    manager_free(manager);
    daemon_stop();
}

static void who_ends_while_the_daemon_is_away_ends_soon(void)
{
    daemon_start();
    struct manager *manager = brick_new();
    check_equal(fetch(manager), 0);
    daemon_stop();
    env_sleep(NS_PER_S);
    uint64_t begin_ns = env_now_ns();
    manager_free(manager);
    check_timed(env_now_ns() < begin_ns + 2 * NS_PER_S);
    check_equal(changes, 0);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(who_asks_while_the_daemon_is_away_is_told_when_it_is_back, ALL),
    FIBER_CASE(a_daemon_that_hangs_is_signed_in_at_later, SIM_ONLY), /* 40 seconds */
    FIBER_CASE(who_ends_while_the_daemon_is_away_ends_soon, ALL),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
