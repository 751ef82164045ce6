/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "expiry.h"

#include "admin.h"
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
    ROUNDING_S = 2,        /* ages are whole seconds */
    TOLERATED_SKEW_S = 30, /* within which a brick takes the writer's time for a retention */
    ROUNDS = 6,
};

/* What must be kept for MAX_AGE. */
static struct item {
    int number;
    uint64_t began_ns;
} items[ROUNDS];
static unsigned item_count;

static struct item *item_add(int number)
{
    items[item_count] = (struct item){ number, env_now_ns() };
    world_note("item %u begins to age", item_count);
    return &items[item_count++];
}

/* Expiry may be late: a clock that is up to an hour ahead is not corrected. */
static bool is_young(const struct item *item)
{
    return env_now_ns() < item->began_ns + (MAX_AGE_S - ROUNDING_S) * NS_PER_S;
}

/* No power cut may undo an item. */
static void disks_sync(void)
{
    sleep_ms(2000);
    for (unsigned i = 0; i < pool_volume()->brick_count; i++)
        sim_disk_sync(admin_server(i));
}

/* --- faults ----------------------------------------------------------------------------------- */

/* Who counts the ages. HEALER runs the trash daemon. */
static unsigned owner_host(void)
{
    return clients_trash ? HEALER : admin_server(0);
}

static void clock_jumps(void)
{
    const int64_t offset_s = chance(4) ? hazard_any_offset_s() : 0;
    const unsigned hosts[] = { owner_host(), owner_host(), FIRST_CLIENT, admin_server(0) };

    if (chance(4) == 0) /* so that no replica can outvote a wrong one */
        for (unsigned i = 0; i < pool_volume()->brick_count; i++)
            hazard_set_clock(admin_server(i), offset_s);
    hazard_set_clock(hosts[chance(ARRAY_SIZE(hosts))], offset_s);
}

static void owner_boots_with_another_clock(void)
{
    fault_crash(owner_host(), true);
    hazard_set_clock(owner_host(), chance(2) ? hazard_any_offset_s() : 0);
    sleep_ms(chance(5000));
    server_boot(owner_host());
}

/* --- the trash -------------------------------------------------------------------------------- */

static void file_delete(void)
{
    struct app app = app_new(&clients[0]);

    client_await_bricks(&clients[0]);
    struct item *item = item_add(0);
    item->number = must(trash_discard(&app), "write and delete a file");
    disks_sync();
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

static void trash_verify(void)
{
    json_auto_t *list = trash_list();

    for (const struct item *at = items; at < items + item_count; at++)
        if (is_young(at) && !is_listed(list, at->number))
            wrong(JUNK_PREFIX "%d has expired within " MAX_AGE " s", at->number);
}

static void trash_begin(void)
{
    set_option("features.trash-max-age", MAX_AGE);
    trash_run_prepare();
}

/* --- the quarantine --------------------------------------------------------------------------- */

static void quarantine_begin(void)
{
    set_option("storage.quarantine-time", MAX_AGE);
}

static unsigned quarantined_count(void)
{
    for (const uint64_t since_ns = env_now_ns();; admin_wait_to_retry(since_ns, "the list")) {
        json_auto_t *reply = pool_command(json_pack("{s:s, s:[s, s, s]}", "command", "volume-heal",
                                                    "words", VOLUME, "quarantine", "list"));
        const json_t *brick = json_array_get(json_object_get(reply, "bricks"), 0);
        if (command_number(brick, "error", -1) == 0)
            return (unsigned)field_count(brick, "entries");
    }
}

/* The first brick misses a removal, and heal then discards its copy. */
static void file_quarantine(void)
{
    run_settle();
    client_await_bricks(&clients[0]);
    first = app_new(&clients[0]);
    make_file(ROOT, NAME_A, 0);
    sleep_ms(2000);
    crash_brick(0);
    must(name_remove(&first, ROOT, NAME_A), "remove a file");
    item_add(0);
    boot_brick(0);
    run_settle();
    disks_sync();
}

static void quarantine_verify(void)
{
    const unsigned count = quarantined_count();
    unsigned young = 0;

    for (const struct item *at = items; at < items + item_count; at++)
        young += is_young(at);
    if (count < young)
        wrong("the quarantine has %u of the %u files that are younger than " MAX_AGE " s", count,
              young);
}

/* --- retention -------------------------------------------------------------------------------- */

static void retention_begin(void)
{
    set_option("features.worm-file-level", "on");
    set_option("features.default-retention-period", MAX_AGE);
    set_option("features.auto-commit-period", "0");
    sleep_ms(35000); /* until its first health check, a new brick believes its clock */
}

/* Of the writer's clock from that of a brick. */
static int64_t largest_skew_s(void)
{
    int64_t skew_s = 0;

    for (unsigned i = 0; i < pool_volume()->brick_count; i++)
        skew_s = MAX(skew_s, llabs(hazard_clock_offset_s(admin_server(i)) -
                                   hazard_clock_offset_s(FIRST_CLIENT)));
    return skew_s;
}

static void file_retain(void)
{
    if (item_count == FILE_NAMES)
        return;
    client_await_bricks(&clients[0]);
    first = app_new(&clients[0]);
    const unsigned object = make_file(ROOT, item_count, 0);
    const struct setattr_args seal = { .inode = app_inode(&first, object),
                                       .stat.mode = 0444,
                                       .valid = VALID_MODE };
    struct item *item = item_add((int)item_count);
    item->began_ns -= (uint64_t)MIN(largest_skew_s(), TOLERATED_SKEW_S) * NS_PER_S;
    must(app_run(&first, FOP_SETATTR, &seal), "commit a file");
    disks_sync();
}

/* New bricks have never shown the times of the commit. */
static void files_move(void)
{
    static bool have_moved;

    if (have_moved || chance(2) || !(have_moved = admin_add_set()))
        return;
    if (admin_rebalance("start"))
        (void)admin_await_task(20);
}

/* Bricks also take the time of a removal from a client whose clock is near theirs. */
static bool is_retained(const struct item *item)
{
    const uint64_t skew_ns = (uint64_t)MIN(largest_skew_s(), TOLERATED_SKEW_S) * NS_PER_S;

    return is_young(&(struct item){ item->number, item->began_ns - skew_ns });
}

static void retention_verify(void)
{
    files_move();
    struct app app = app_new(&clients[0]);

    for (const struct item *at = items; at < items + item_count; at++)
        if (is_retained(at) && name_remove(&app, ROOT, (unsigned)at->number) >= 0 &&
            is_retained(at))
            wrong("%s is released within " MAX_AGE " s", name_texts[at->number]);
}

/* --- a run ------------------------------------------------------------------------------------ */

static const struct keeper {
    const char *name;
    void (*begin)(void), (*add)(void), (*verify)(void);
} keepers[] = {
    { "the trash", trash_begin, file_delete, trash_verify },
    { "the quarantine", quarantine_begin, file_quarantine, quarantine_verify },
    { "retention", retention_begin, file_retain, retention_verify },
};

void expiry_run(void)
{
    static const struct shape shapes[] = { { 1, 3, 0, 0 }, { 1, 3, 0, 1 }, { 2, 1, 0, 0 } };
    const struct keeper *keeper = &keepers[chance(ARRAY_SIZE(keepers))];
    const bool needs_heal = keeper->add == file_quarantine;

    world_note("with %s", keeper->name);
    clients_trash = keeper == keepers;
    capacity_taken_percent = 1; /* nothing may expire for lack of space */
    faults_choose();
    faults_include(clock_jumps);
    faults_include(chance(2) ? clock_jumps : owner_boots_with_another_clock);
    run_begin(shapes[chance(ARRAY_SIZE(shapes) - needs_heal)], false);
    keeper->begin();
    for (unsigned round = 0; round < ROUNDS; round++) {
        if (round == 0 || chance(2))
            keeper->add();
        for (fault_start(0); !faults_are_over();)
            sleep_ms(250);
        sleep_ms(8000 + chance(8000));
        keeper->verify();
    }
}
