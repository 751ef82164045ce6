/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "tolerance.h"

#include "faults.h"
#include "files.h"
#include "names.h"
#include "strikes.h"
#include "verify.h"
#include "workload.h"

enum {
    ROUNDS = 3,
    STEPS_MAX = 6,
    REWRITES = 12,
    POLL_MS = 200,
    HEAL_LIMIT_S = 150,
    SCRATCH_NAME = FILE_NAMES - 1,
};

static unsigned down; /* a host, or 0 */
static bool is_rewriting;

static bool is_connected(const struct client_host *client)
{
    const struct graph *graph = program_graph(&client->program);

    for (uint32_t i = 0; i < graph->count; i++)
        if (graph->xlators[i]->child_count == 0 && graph->xlators[i]->told != EVENT_CHILD_UP)
            return false;
    return true;
}

/* `heal info` says nothing about the clients' connections. */
static void redundancy_await(void)
{
    const uint64_t limit_ns = env_now_ns() + HEAL_LIMIT_S * NS_PER_S;

    for (; !is_connected(&clients[0]) || !is_connected(&clients[1]) || !admin_sees_healed();
         sleep_ms(POLL_MS))
        if (env_now_ns() > limit_ns)
            wrong("unavailable: heal does not end");
    world_note("nothing is left to heal");
}

/* The server that is down returns, or its brick is replaced. Otherwise any brick is. */
static void volume_repair(void)
{
    unsigned brick = chance(pool_volume()->brick_count);

    for (unsigned i = 0; i < pool_volume()->brick_count; i++)
        if (admin_server(i) == down)
            brick = i;
    sleep_ms(1500); /* `heal info` leaves out what a client still has marked */
    if (!down || chance(2))
        admin_replace_brick(brick);
    if (down)
        server_boot(down);
    down = 0;
    redundancy_await();
}

static void file_rewrite(void *file)
{
    for (unsigned i = 0; i < REWRITES; i++) {
        file_truncate(file, 0);
        file_write(file, 1);
        file_sync(file);
    }
    is_rewriting = false;
}

/* A new brick gets no copy of a deleted file, which then has none to spare. */
static void deleted_file_outlives_repair(void)
{
    struct app app = app_new(&clients[chance(client_count)]);

    name_remove(&app, ROOT, SCRATCH_NAME);
    struct file *file = file_create(&app, ROOT, SCRATCH_NAME);
    if (!file)
        wrong("unavailable: cannot create a file");
    file_write(file, 1);
    file_sync(file);
    name_remove(&app, ROOT, SCRATCH_NAME);
    world_note("#%u is deleted, and stays open", file->object);
    volume_repair();
    is_rewriting = true;
    run_later(0, file_rewrite, file);
    for (; is_rewriting; env_sleep(chance(400) * NS_PER_US))
        file_read(file, chance(4) ? OWNER : 1);
    file_close(file);
}

void tolerance_run(void)
{
    static const struct shape shapes[] = {
        { 1, 3, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 0, 0 },
        { 1, 3, 1, 0 }, { 2, 3, 0, 0 }, { 1, 3, 0, 1 },
    };

    run_begin(shapes[chance(ARRAY_SIZE(shapes))], false);
    workload_prepare();
    must_have_quorum = true;
    for (unsigned round = 0; round < ROUNDS; round++) {
        (chance(4) ? volume_repair : deleted_file_outlives_repair)();
        strike_arm(STRIKE_SERVER);
        workload_run(&clients[chance(client_count)], STEPS_MAX);
        down = strike_disarm();
        workload_run(&clients[chance(client_count)], chance(STEPS_MAX));
    }
    if (down)
        server_boot(down);
    run_verify();
}
