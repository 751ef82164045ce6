/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "quorum.h"

#include "faults.h"
#include "verify.h"
#include "workload.h"

enum {
    ROUNDS = 4,
    CHANGES_MAX = 6,
    QUIET_MS = 5000, /* until clients have removed their marks, or have reconnected */
    HEAL_MS = 15000,
};

/* A copy of the data, or enough fragments. */
static bool is_enough(unsigned good)
{
    const struct volume *volume = pool_volume();

    if (volume->disperse)
        return (unsigned)__builtin_popcount(good) >= volume->disperse - volume->redundancy;
    return good & ((1u << (volume->replica - volume->arbiter)) - 1);
}

static void await_unmarked(void)
{
    sleep_ms(QUIET_MS);
    run_await_cold();
}

static void read_on_new_mount(void)
{
    struct client_host *client = &clients[1];

    world_note("a new mount reads everything");
    host_crash(client->program.host, false);
    client_mount(client);
    sleep_ms(QUIET_MS);
    run_verify_tree(client);
}

void quorum_verify(void)
{
    const unsigned size = volume_set_size(pool_volume());

    if (size < 3)
        return;
    run_settle();
    read_on_new_mount(); /* a lookup makes the directories that a new set lacks */
    await_unmarked();
    const unsigned first = chance(admin_set_count()) * size;
    unsigned down = chance(size), good = (1u << size) - 1;
    fault_crash(admin_server(first + down), false);
    for (unsigned round = 0; round < ROUNDS; round++) {
        if (round == 0 || chance(4) == 0) {
            world_note("applications make changes");
            workload_run(&clients[0], 1 + chance(CHANGES_MAX));
            good &= ~(1u << down);
            await_unmarked();
        }
        const unsigned next = (down + 1 + chance(size - 1)) % size;
        fault_crash(admin_server(first + next), false);
        server_boot(admin_server(first + down));
        down = next;
        sleep_ms(chance(4) ? HEAL_MS : QUIET_MS);
        if (is_enough(good & ~(1u << down)))
            read_on_new_mount();
    }
    server_boot(admin_server(first + down));
    sleep_ms(QUIET_MS);
}
