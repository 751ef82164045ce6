/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A drain moves a whole brick: the clients' pause during its last pass, and its list of changes. */
#include "capacity.h"
#include "life_cycle.h"
#include "mgmt/config/records/move.h"
#include "mgmt/features/placement/move/tree.h"
#include "pool.h"
#include "processes.h"
#include "rpc/json_fields.h"
#include "scenarios/bulk.h"

#define BLOCK_BYTES (UINT64_C(64) << 30)

enum {
    LAST_PASS_MS = 10000, /* after which the leader gives it up */
    IMAGES = 17,          /* their ranges exceed what a brick lists */
};

static struct file *written;
static unsigned last_passes, writes_ended;

static void move_prepare(void)
{
    servers_run_features = true;
    capacity_taken_percent = 1;
    client_count = 1;
    plugins_enable("write-through");
    begin(replica_3);
    demand(admin_run(json_pack("{s:s, s:s, s:s}", "command", "pool-manage", "volume", VOLUME,
                               "repair-after", "off")),
           "pool manage");
    written = open_file(&first, make_file(ROOT, NAME_A, 0));
    sleep_ms(5000);
}

static void drain_start(void)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(pool_config);
    const struct brick *brick = &pool_volume()->bricks[world_seed % 3];
    const struct pool_disk *disk = &disks->all[disk_list_locate(disks, &brick->node, brick->path)];

    demand(admin_run(json_pack("{s:s, s:s, s:o}", "command", "pool-balance", "verb", "start",
                               "disk", json_sprintf("%s:%s", disk->host, disk->path))),
           "pool balance start");
}

static void stage_await(enum move_stage stage)
{
    for (const uint64_t since_ns = env_now_ns(); move_stage_get(pool_volume()) != stage;
         sleep_ms(1))
        demand(env_now_ns() < since_ns + 600 * NS_PER_S, "the next stage of the move");
}

static void write_main(void *unused)
{
    (void)unused;
    must(file_write(written, 1), "write");
    writes_ended++;
}

/* The brick does not stop in time, so the pass is given up. */
static void last_pass_fail(void)
{
    processes_linger = true;
    stage_await(MOVE_CLOSING);
    run_later(0, write_main, NULL);
    sleep_ms(LAST_PASS_MS - 1000);
    demand(writes_ended == last_passes++, "the pause");
}

static void move_finish(void)
{
    const unsigned source = admin_server(world_seed % 3);

    processes_linger = false;
    processes_follow(source);
    stage_await(MOVE_NONE);
    demand(admin_server(world_seed % 3) != source, "the move");
    must(file_close(written), "close");
    run_verify();
}

/* Its volfile says the same before and after: that the brick moves, or that it does not. */
static void a_pause_ends_with_a_pass_that_is_given_up(void)
{
    const bool sees_first_pass = world_seed % 2;

    move_prepare();
    if (!sees_first_pass)
        client_lose_glusterd(&clients[0]);
    drain_start();
    for (unsigned pass = 0; pass < 2; pass++) {
        last_pass_fail();
        if (sees_first_pass && pass == 0)
            client_lose_glusterd(&clients[0]);
        stage_await(MOVE_COPYING);
        sleep_ms(200);
        demand(writes_ended == last_passes, "a write after the pass was given up");
    }
    client_regain_glusterd(&clients[0]);
    move_finish();
}

static void volfile_fetch_late(const struct config *next)
{
    if (move_stage_get(config_volume(next, VOLUME)) != MOVE_CLOSING)
        return;
    pool_changing = NULL;
    client_regain_glusterd(&clients[0]);
    run_later(0, write_main, NULL);
    sleep_ms(500);
    demand(writes_ended == last_passes, "the second pause");
}

/* The client has confirmed the second pause when its volfile ends the first. */
static void a_late_volfile_does_not_end_the_next_pause(void)
{
    move_prepare();
    drain_start();
    last_pass_fail();
    client_lose_glusterd(&clients[0]);
    stage_await(MOVE_COPYING);
    pool_changing = volfile_fetch_late;
    stage_await(MOVE_CLOSING);
    demand(!pool_changing, "the late volfile");
    move_finish();
}

static unsigned full_passes;

static void images_trim(void *unused)
{
    (void)unused;
    for (unsigned i = 0; i < IMAGES; i++) {
        struct lookup_args name = { .parent = app_inode(&first, ROOT) };
        union fop_reply reply;
        char text[32];
        snprintf(text, sizeof(text), "bulk%u", i);
        name.name = text;
        must(app_call(&first, FOP_LOOKUP, &name, &reply), "look up");
        struct fd *fd = fd_anonymous(
            inode_get(program_await(&clients[0].program)->inodes, &reply.lookup.stat.gfid));
        fop_reply_fini(FOP_LOOKUP, &reply);
        must(app_run(&first, FOP_DISCARD, &(struct discard_args){ .fd = fd, .size = BLOCK_BYTES }),
             "discard");
    }
    write_main(NULL);
}

static void full_pass_count(const json_t *request)
{
    json_auto_t *read = field_is(request, "command", "move-read")
                            ? tree_message_decode(json_object_get(request, "message"))
                            : NULL;

    if (!field_is(read, "op", "list") || !field_is(read, "path", "") ||
        field_number(read, "offset") > 0 || full_passes++ > 0)
        return;
    run_later(0, images_trim, NULL);
    while (writes_ended == 0)
        sleep_ms(10);
}

static void busy_images_cost_no_second_full_pass(void)
{
    move_prepare();
    bulk_create(0, IMAGES, 1);
    pool_stepping = full_pass_count;
    drain_start();
    stage_await(MOVE_COPYING);
    stage_await(MOVE_NONE);
    demand(full_passes > 0, "the first pass");
    at_most(full_passes, 1, "passes over everything");
    bulk_verify();
}

const struct scenario brick_move_scenarios[] = {
    { "pause-given-up", a_pause_ends_with_a_pass_that_is_given_up },
    { "pause-late-volfile", a_late_volfile_does_not_end_the_next_pause },
    { "move-busy-images", busy_images_cost_no_second_full_pass },
    { 0 },
};
