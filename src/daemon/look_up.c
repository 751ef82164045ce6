/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "daemon/look_up.h"

#include <errno.h>

#include "core/child.h"
#include "core/env.h"
#include "core/process.h"
#include "graph/subdir.h"
#include "journal/client.h"
#include "journal/tree.h"
#include "rpc/mgmt.h"

#define POLL_NS (10 * NS_PER_MS)
#define SUBVOLUMES_WAIT_NS (3 * NS_PER_S) /* new bricks do not all start at once */
#define LIMIT_NS (15 * NS_PER_S)          /* less than a client waits for its handshake */

enum {
    RUNNING_MAX = 4
};

/* --- in the brick ----------------------------------------------------------------------------- */

static char server[300], volume[256];
static _Atomic unsigned running;

static int program_run(const char *path, uint64_t until_ns)
{
    char self[] = "/proc/self/exe", verb[] = LOOK_UP_VERB;
    char *const words[] = { self, verb, server, volume, (char *)(uintptr_t)path, NULL };
    pid_t pid;

    const int ret = process_spawn(&(struct process_program){ .words = words, .output = -1 }, &pid);
    if (ret < 0)
        return ret;
    return child_await(pid, until_ns) == 0 ? 0 : -ENOENT;
}

static int fetch(const char *path)
{
    const uint64_t until_ns = env_now_ns() + LIMIT_NS;

    while (running++ >= RUNNING_MAX) {
        running--;
        if (env_now_ns() >= until_ns)
            return -EBUSY;
        env_sleep(POLL_NS);
    }
    const int ret = program_run(path, until_ns);
    running--;
    return ret;
}

void look_up_enable(const struct args *args)
{
    const char *host = env_variable(MANAGER_VARIABLE), *id = args->volfile_id;

    if (!args->brick_name || !host || !id)
        return;
    snprintf(server, sizeof(server), strchr(host, ':') ? "[%s]:%u" : "%s:%u", host,
             args->server_port);
    snprintf(volume, sizeof(volume), "%.*s", (int)strcspn(id, "."), id);
    subdir_set_fetcher(fetch);
}

/* --- the program ------------------------------------------------------------------------------ */

static int path_look_up(struct graph *graph, const char *path)
{
    const uint64_t until_ns = env_now_ns() + SUBVOLUMES_WAIT_NS;
    struct iatt stat;
    gfid_t gfid;

    while (!tree_reach_stamp(graph) && env_now_ns() < until_ns)
        env_sleep(POLL_NS);
    return tree_stat(graph, &gfid_root, &stat)
               ?: gfid_parse(path, &gfid) == 0 ? tree_stat(graph, &gfid, &stat)
                                               : tree_resolve(graph, path, &stat);
}

static void look_up_fiber(void *arg)
{
    static struct volume_client client;
    char **argv = arg, error[CLIENT_ERROR_SIZE];

    client = (struct volume_client){ .server = argv[1], .volume = argv[2], .kind = LOOK_UP_VERB };
    const int ret = volume_client_open(&client, error) ?: path_look_up(client.graph, argv[3]);
    volume_client_close(&client);
    _exit(ret < 0 ? fail_with("%s", *error ? error : strerror(-ret)) : 0);
}

int look_up_main(int argc, char **argv)
{
    if (argc != 4)
        return fail_with("Usage: glusterfsd look-up SERVER:PORT VOLUME PATH");
    log_fix_level(LOG_NONE);
    process_prepare(LOOK_UP_VERB);
    const int ret = env_init(NULL, 0) ?: lanes_run(look_up_fiber, argv);
    return fail_with("look-up cannot start its event loop: %s", strerror(-ret));
}
