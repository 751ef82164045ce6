/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "damage_steps.h"

enum {
    TASK_S = 150,
};

unsigned count_bricks(void)
{
    return pool_volume()->brick_count;
}

unsigned count_data_bricks(void)
{
    return volume_set_size(pool_volume()) - pool_volume()->arbiter;
}

void guest_works(void)
{
    for (unsigned steps = 1 + chance(STEPS_MAX); steps > 0; steps--) {
        if (chance(4) == 0)
            must(sectors_read_page(chance(sectors_pages())), "read");
        else
            must(chance(4) ? sectors_write_anywhere() : sectors_sync(), "change the file");
    }
}

void pool_cut_power(void *unused)
{
    (void)unused;
    fault_crash(FIRST_CLIENT, true);
    for (unsigned brick = 0; brick < count_bricks(); brick++)
        fault_crash(admin_server(brick), true);
}

void pool_boot_again(void)
{
    sectors_lose_unsynced();
    for (unsigned brick = 0; brick < count_bricks(); brick++)
        server_boot(admin_server(brick));
    sleep_ms(BOOT_MS);
    sectors_reopen();
}

void heal_all(void)
{
    server_boot(HEALER);
    sleep_ms(IDLE_MS);
    run_settle();
}

void read_from_every_brick(void)
{
    must(sectors_read_all(), "read");
    for (unsigned brick = 0; brick < count_data_bricks(); brick++) {
        if (!image_is_dispersed())
            sectors_check_copy(brick);
        crash_brick(brick);
        must(sectors_read_all(), "read without one brick");
        boot_brick(brick);
    }
}

bool first_set_drain(void)
{
    for (uint64_t since_ns = env_now_ns(); !admin_remove_set(0, "start");)
        admin_wait_to_retry(since_ns, "remove-brick start");
    demand(admin_await_task(TASK_S), "the drain");
    return admin_remove_set(0, "commit");
}
