/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Scenarios in which a snapshot captures an interrupted change. */
#include "../snapshots.h"
#include "steps.h"

static void create_second_file(void *unused)
{
    (void)unused;
    name_create(&first, ROOT, NAME_B, NULL);
}

/* The client loses the data bricks at some step of the create, and then dies. */
static void a_create_that_reached_only_the_arbiter_leaves_a_readable_snapshot(void)
{
    plugins_enable("snapshots");
    begin_without_heal((struct shape){ 1, 3, 1, 0 });
    make_file(ROOT, NAME_A, 0);
    demand(snapshots_plugin_take(), "snapshot create");
    sleep_ms(3000);
    run_later(0, create_second_file, NULL);
    env_sleep(chance(NS_PER_MS));
    network_cut(FIRST_CLIENT, admin_server(0));
    network_cut(FIRST_CLIENT, admin_server(1));
    sleep_ms(100);
    fault_crash(FIRST_CLIENT, false);
    const unsigned away = world_seed % 4;
    if (away < 2)
        crash_brick(away);
    sleep_ms(7000);
    demand(snapshots_plugin_take() || away < 2, "snapshot create");
    if (away < 2)
        boot_brick(away);
    network_mend(FIRST_CLIENT, admin_server(0));
    network_mend(FIRST_CLIENT, admin_server(1));
    server_boot(HEALER);
    run_verify();
}

const struct scenario snapshot_scenarios[] = {
    { "create-on-arbiter", a_create_that_reached_only_the_arbiter_leaves_a_readable_snapshot },
    { 0 },
};
