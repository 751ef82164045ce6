/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "expiry.h"

#include "capacity.h"
#include "faults.h"
#include "hazards.h"
#include "rpc/json_fields.h"
#include "scenarios/bulk.h"
#include "trash.h"
#include "verify.h"

#define MAX_AGE "120"

enum {
    MAX_AGE_S = 120,
    ROUNDING_S = 2, /* ages are whole seconds */
    ROUNDS = 6,
};

static struct deletion {
    int number;
    uint64_t began_ns;
} deletions[ROUNDS];
static unsigned deletion_count;

/* HEALER runs the trash daemon. */
static void clock_jumps(void)
{
    const unsigned hosts[] = { HEALER, HEALER, FIRST_CLIENT, admin_server(0) };

    hazard_set_clock(hosts[chance(ARRAY_SIZE(hosts))], chance(4) ? hazard_any_offset_s() : 0);
}

static void daemon_boots_with_another_clock(void)
{
    fault_crash(HEALER, true);
    hazard_set_clock(HEALER, chance(2) ? hazard_any_offset_s() : 0);
    sleep_ms(chance(5000));
    server_boot(HEALER);
}

/* No power cut may undo it. */
static void file_delete(void)
{
    struct app app = app_new(&clients[0]);
    struct deletion *deletion = &deletions[deletion_count++];

    client_await_bricks(&clients[0]);
    deletion->began_ns = env_now_ns();
    deletion->number = must(trash_discard(&app), "write and delete a file");
    world_note(JUNK_PREFIX "%d is deleted", deletion->number);
    sleep_ms(2000);
    for (unsigned i = 0; i < pool_volume()->brick_count; i++)
        sim_disk_sync(admin_server(i));
}

static json_t *trash_list(void)
{
    for (const uint64_t since_ns = env_now_ns();; admin_wait_to_retry(since_ns, "trash list")) {
        json_auto_t *reply = pool_command(
            json_pack("{s:s, s:s, s:s}", "command", "volume-trash", "verb", "list", "path", "/"));
        if (command_number(reply, "ret", -1) == 0)
            return TAKE(reply);
    }
}

static bool is_listed(const json_t *list, int number)
{
    char path[32];

    snprintf(path, sizeof(path), "/" JUNK_PREFIX "%d", number);
    for_each_in(entry, list, "entries")
        if (field_is(entry, "path", path))
            return true;
    return false;
}

/* Expiry may be late: a clock that is up to an hour ahead is not corrected. */
static void trash_verify(void)
{
    json_auto_t *list = trash_list();

    for (const struct deletion *at = deletions; at < deletions + deletion_count; at++) {
        const unsigned age_s = (unsigned)((env_now_ns() - at->began_ns) / NS_PER_S);
        if (age_s + ROUNDING_S < MAX_AGE_S && !is_listed(list, at->number))
            wrong(JUNK_PREFIX "%d has expired within %u of " MAX_AGE " s", at->number, age_s);
    }
}

void expiry_run(void)
{
    static const struct shape shapes[] = { { 1, 3, 0, 0 }, { 2, 1, 0, 0 }, { 1, 3, 0, 1 } };

    clients_trash = true;
    capacity_taken_percent = 1; /* nothing may expire for lack of space */
    faults_choose();
    faults_include(clock_jumps);
    faults_include(chance(2) ? clock_jumps : daemon_boots_with_another_clock);
    run_begin(shapes[chance(ARRAY_SIZE(shapes))], false);
    set_option("features.trash-max-age", MAX_AGE);
    trash_run_prepare();
    for (unsigned round = 0; round < ROUNDS; round++) {
        if (round == 0 || chance(2))
            file_delete();
        for (fault_start(0); !faults_are_over();)
            sleep_ms(250);
        sleep_ms(8000 + chance(8000));
        trash_verify();
    }
}
