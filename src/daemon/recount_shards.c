/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "daemon/recount_shards.h"

#include <errno.h>

#include "core/env.h"
#include "core/process.h"
#include "graph/gate.h"
#include "journal/client.h"
#include "journal/tree.h"

enum {
    WALKS_MAX = 5 /* a brick that connects or leaves interrupts one */
};

struct recount {
    struct volume_client client;
    uint64_t since_ns;
    unsigned long corrected;
    char error[CLIENT_ERROR_SIZE];
};

/* One damaged file must not keep the others from being corrected. */
static int file_visit(void *arg, const char *path, const struct iatt *stat)
{
    struct recount *recount = arg;
    struct graph *graph = recount->client.graph;
    char gfid[UUID_TEXT_SIZE];

    if (!S_ISREG(stat->mode))
        return 0;
    json_auto_t *answer = json_object();
    json_auto_t *request = json_pack("{s:s, s:I}", "gfid", gfid_format(&stat->gfid, gfid),
                                     "since-ns", (json_int_t)recount->since_ns);
    graph_enter(graph);
    const int ret = graph_ask(graph, "shard-recount", request, answer);
    graph_leave(graph);
    if (ret == -ENOTCONN || ret == -ETIME || ret == -FOP_OUTDATED)
        return -ENOTCONN;
    if (ret < 0)
        snprintf(recount->error, sizeof(recount->error), "/%.200s: %s", path, strerror(-ret));
    recount->corrected += json_is_true(json_object_get(answer, "corrected"));
    return 0;
}

static int volume_walk(struct recount *recount)
{
    for (unsigned walks = 1;; walks++) {
        const int ret = tree_walk(recount->client.graph, &gfid_root, "", file_visit, recount);
        if (ret != -ENOTCONN || walks == WALKS_MAX)
            return ret;
        env_sleep(walks * NS_PER_S);
    }
}

static void recount_fiber(void *arg)
{
    struct recount *recount = arg;

    recount->since_ns = env_now_ns();
    const int ret = volume_client_open(&recount->client, recount->error) ?: volume_walk(recount);
    volume_client_close(&recount->client);
    if (ret < 0 || *recount->error)
        printf("%s\n", *recount->error ? recount->error : strerror(-ret));
    else
        printf("%lu\n", recount->corrected);
    _exit(fflush(stdout) != 0);
}

int recount_shards_main(int argc, char **argv)
{
    static struct recount recount = { .client.kind = RECOUNT_SHARDS_VERB };

    if (argc != 3)
        return fail_with("Usage: glusterfsd " RECOUNT_SHARDS_VERB " SOCKET VOLUME");
    recount.client.socket = argv[1];
    recount.client.volume = argv[2];
    log_fix_level(LOG_NONE);
    process_prepare(RECOUNT_SHARDS_VERB);
    int ret = daemon(true, true) < 0 ? -errno : env_init(NULL, 0);
    ret = ret ?: lanes_run(recount_fiber, &recount);
    return fail_with("cannot start: %s", strerror(-ret));
}
