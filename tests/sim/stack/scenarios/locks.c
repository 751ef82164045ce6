/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Scenarios with locks that are lost or must reach new bricks. */
#include "fop/lock_commands.h"
#include "graph/locks/parts.h"
#include "steps.h"

static void a_lost_lock_writes_nothing(void)
{
    begin(replica_3);
    unsigned object = make_file(ROOT, NAME_A, 0);
    sleep_ms(2000);
    crash_brick(2);
    struct file *loser = open_file(&first, object);
    disturbance_begin();
    must(file_lock(loser), "lock");
    host_unplug(FIRST_CLIENT);
    boot_brick(2);
    struct file *winner = open_file(&second, object);
    for (unsigned tries = 0; file_lock(winner) < 0; tries++, sleep_ms(1000))
        demand(tries < 60, "taking a silent client's lock");
    must(file_write(winner, 0), "write");
    must(file_sync(winner), "sync");
    run_settle();
    host_plug(FIRST_CLIENT);
    sleep_ms(15000);
    file_write(loser, 0);
    file_sync(loser);
    run_verify();
}

static void a_lock_survives_going_from_one_replica_to_three(void)
{
    begin(one_brick);
    unsigned object = make_file(ROOT, NAME_A, 0);
    struct file *holder = open_file(&first, object);
    must(file_lock(holder), "lock");
    demand(admin_raise_replica(3, 0), "add-brick");
    run_settle();
    sleep_ms(6000);
    demand(admin_reset_brick(0, "start"), "reset-brick start");
    sleep_ms(3000);
    demand(file_lock(open_file(&second, object)) == -EAGAIN, "refusing a second lock");
    demand(admin_reset_brick(0, "commit"), "reset-brick commit");
    run_verify();
}

/* The holder misses the whole change, and its rival reaches only the new bricks. */
static void a_lock_that_missed_the_new_replicas_has_one_holder(void)
{
    begin(one_brick);
    unsigned object = make_file(ROOT, NAME_A, 0);
    struct file *holder = open_file(&first, object);
    disturbance_begin();
    must(file_lock(holder), "lock");
    host_unplug(FIRST_CLIENT);
    client_lose_glusterd(&clients[0]);
    demand(admin_raise_replica(3, 0), "add-brick");
    run_settle();
    network_cut(FIRST_CLIENT + 1, admin_server(0));
    sleep_ms(6000);
    struct file *rival = open_file(&second, object);
    if (file_lock(rival) == 0)
        write_and_sync(rival);
    host_plug(FIRST_CLIENT);
    client_regain_glusterd(&clients[0]);
    sleep_ms(20000);
    write_and_sync(holder);
    network_mend(FIRST_CLIENT + 1, admin_server(0));
    run_verify();
}

/* The holder's lock is on the new bricks, and its rival reaches only the old one. */
static void a_reduced_quorum_gives_no_lock_away_alone(void)
{
    begin(one_brick);
    unsigned object = make_file(ROOT, NAME_A, 0);
    demand(admin_raise_replica(3, 0), "add-brick");
    sleep_ms(1500); /* the file is copied, but no new brick has its vote */
    fault_crash(HEALER, false);
    struct file *holder = open_file(&first, object), *rival = open_file(&second, object);
    disturbance_begin();
    must(file_lock(holder), "lock");
    network_cut(FIRST_CLIENT, admin_server(0));
    network_cut(FIRST_CLIENT + 1, admin_server(1));
    network_cut(FIRST_CLIENT + 1, admin_server(2));
    sleep_ms(12000);
    file_lock(rival);
    server_boot(HEALER);
    run_settle();
    write_and_sync(holder);
    network_mend(FIRST_CLIENT, admin_server(0));
    network_mend(FIRST_CLIENT + 1, admin_server(1));
    network_mend(FIRST_CLIENT + 1, admin_server(2));
    run_verify();
}

/* The new bricks never had the lock, so they have no reason to refuse the descriptor. */
static void a_lock_lost_before_more_replicas_stays_lost(void)
{
    begin(one_brick);
    unsigned object = make_file(ROOT, NAME_A, 0);
    struct file *holder = open_file(&first, object), *rival = open_file(&second, object);
    disturbance_begin();
    must(file_lock(holder), "lock");
    host_unplug(FIRST_CLIENT);
    client_lose_glusterd(&clients[0]);
    crash_brick(0);
    boot_brick(0);
    for (unsigned tries = 0; file_lock(rival) < 0; tries++, sleep_ms(1000))
        demand(tries < 60, "taking a silent client's lock");
    if (world_seed % 2)
        host_plug(FIRST_CLIENT);
    sleep_ms(5000);
    demand(admin_raise_replica(3, 0), "add-brick");
    run_settle();
    if (world_seed % 2 == 0)
        host_plug(FIRST_CLIENT);
    client_regain_glusterd(&clients[0]);
    sleep_ms(20000);
    write_and_sync(holder);
    run_verify();
}

/* The holder returns before the migration, after it, or after the old set has left the volume. */
static void a_lock_lost_before_a_migration_stays_lost(void)
{
    const struct shape shape = world_seed % 2 ? one_brick : replica_3;
    const unsigned returns = world_seed / 2 % 3;

    begin(shape);
    unsigned object = make_file(ROOT, NAME_A, 0);
    struct file *holder = open_file(&first, object), *rival = open_file(&second, object);
    disturbance_begin();
    must(file_lock(holder), "lock");
    host_unplug(FIRST_CLIENT);
    client_lose_glusterd(&clients[0]);
    for (unsigned brick = 0; brick < shape.replica; brick++) {
        crash_brick(brick);
        boot_brick(brick);
    }
    for (unsigned tries = 0; file_lock(rival) < 0; tries++, sleep_ms(1000))
        demand(tries < 60, "taking a silent client's lock");
    for (unsigned step = 0; step < 3; step++) {
        if (step == 1)
            demand(admin_add_set() && admin_remove_set(0, "start") && admin_await_task(60),
                   "the migration");
        if (step == 2)
            demand(admin_remove_set(0, "commit"), "remove-brick commit");
        if (step == returns) {
            host_plug(FIRST_CLIENT);
            client_regain_glusterd(&clients[0]);
        }
        sleep_ms(30000);
    }
    must(file_write(rival, 0), "write under the lock");
    demand(file_write(holder, 0) < 0 || file_sync(holder) < 0, "refusing the former holder");
    run_verify();
}

static int set_lock(const struct file *file, uint32_t type)
{
    const struct lk_args args = { .fd = file->fd,
                                  .cmd = LOCK_CMD_TRY,
                                  .type = type,
                                  .lock = { .type = type, .owner = file->app->call.owner } };

    return app_run(file->app, FOP_LK, &args);
}

/* What the holder has read under its shared lock is out of date. Brick 1 knows nothing of that, and
 * the brick that never had the lock has no reason to refuse. */
static void a_lost_shared_lock_cannot_be_upgraded(void)
{
    const bool loses_replica = world_seed % 2;
    const unsigned ignorant = loses_replica ? 0 : 2;

    begin(replica_3);
    unsigned object = make_file(ROOT, NAME_A, 0);
    struct file *holder = open_file(&first, object), *rival = open_file(&second, object);
    sleep_ms(2000);
    disturbance_begin();
    crash_brick(ignorant);
    must(set_lock(holder, RANGE_READ), "take a shared lock");
    host_unplug(FIRST_CLIENT);
    boot_brick(ignorant);
    sleep_ms(20000);
    if (loses_replica)
        demand(admin_lower_replica(1 << 2), "remove-brick");
    crash_brick(1);
    for (unsigned tries = 0; file_lock(rival) < 0; tries++, sleep_ms(1000))
        demand(tries < 60, "taking a silent client's lock");
    write_and_sync(rival);
    if (loses_replica)
        must(file_unlock(rival), "unlock");
    host_plug(FIRST_CLIENT);
    sleep_ms(15000);
    if (!loses_replica)
        must(file_unlock(rival), "unlock");
    boot_brick(1);
    sleep_ms(20000);
    const int ret = set_lock(holder, RANGE_WRITE);
    if (ret != -EBADFD)
        wrong("the upgrade of a lost lock returns %d", ret);
    must(set_lock(holder, RANGE_UNLOCK), "unlock");
    must(file_lock(rival), "lock after the refusal");
    run_verify();
}

/* Each brick returns, and gets a copy of the lock, while the holder converts it. */
static void a_lock_is_converted_through_rolling_restarts(void)
{
    begin(world_seed % 2 ? replica_3 : (struct shape){ 1, 3, 0, 1 });
    struct file *holder = open_file(&first, make_file(ROOT, NAME_A, 0));
    static const uint32_t types[] = { RANGE_READ, RANGE_WRITE, RANGE_READ, RANGE_UNLOCK };

    disturbance_begin();
    for (unsigned step = 0; step < 6000; step++, sleep_ms(10)) {
        if (step % 2000 == 1)
            crash_brick(step / 2000);
        if (step % 2000 == 101)
            boot_brick(step / 2000);
        must(set_lock(holder, types[step % ARRAY_SIZE(types)]), "convert the lock");
    }
    run_verify();
}

static bool has_waited;

static void lock_await(void *arg)
{
    struct file *file = arg;
    const struct lk_args args = { .fd = file->fd,
                                  .cmd = LOCK_CMD_WAIT,
                                  .type = RANGE_WRITE,
                                  .lock = { .type = RANGE_WRITE, .owner = file->app->call.owner } };

    must(app_run(file->app, FOP_LK, &args), "wait for the lock");
    has_waited = true;
}

static void a_waiter_outlasts_rolling_restarts(void)
{
    begin(world_seed % 2 ? replica_3 : (struct shape){ 1, 3, 0, 1 });
    unsigned object = make_file(ROOT, NAME_A, 0);
    struct file *holder = open_file(&first, object);
    must(file_lock(holder), "lock");
    run_later(0, lock_await, open_file(&second, object));
    for (unsigned restart = 0; restart < 6; restart++) {
        sleep_ms(20000);
        crash_brick(restart % 3);
        boot_brick(restart % 3);
    }
    sleep_ms(20000);
    demand(!has_waited, "keeping the waiter out");
    must(file_unlock(holder), "unlock");
    sleep_ms(40000);
    demand(has_waited, "granting the lock");
    run_verify();
}

static unsigned threads_running;

static void change_at_random(void *file)
{
    must(set_lock(file, chance(3)), "change the lock");
    threads_running--;
}

/* Whichever change wins, it must win on every brick and in the table. */
static void threads_that_change_one_lock_leave_one_result(void)
{
    begin(world_seed % 2 ? replica_3 : one_brick);
    const unsigned object = make_file(ROOT, NAME_A, 0);
    struct file *holder = open_file(&first, object), *rival = open_file(&second, object);

    must(set_lock(holder, RANGE_READ), "lock");
    const struct lock_table *table = holder->fd->inode->locks;
    for (unsigned round = 0; round < 100; round++) {
        for (unsigned i = threads_running = 2 + chance(2); i > 0; i--)
            run_later(chance(400) * NS_PER_US, change_at_random, holder);
        while (threads_running)
            sleep_ms(1);
        const struct lock_row *row = lock_rows_first(&table->rows, (struct lock_filter){ 0 });
        const uint32_t type = row ? row->type : RANGE_UNLOCK, wanted = chance(2);
        unsigned holders = 0;
        for (const struct lock_grants *at = table->grants; at; at = at->next, holders++)
            if (lock_rows_first(&at->rows, (struct lock_filter){ 0 })->type != type)
                wrong("the bricks' locks are wrong: one differs from the row of type %u", type);
        if (holders != (row ? pool_volume()->brick_count : 0))
            wrong("the bricks' locks are wrong: %u have the row of type %u", holders, type);
        const bool conflicts = type == RANGE_WRITE || (row && wanted == RANGE_WRITE);
        if (set_lock(rival, wanted) != (conflicts ? -EAGAIN : 0))
            wrong("the bricks' locks are wrong: a rival does not find the row of type %u", type);
        must(set_lock(rival, RANGE_UNLOCK), "unlock");
    }
    run_verify();
}

const struct scenario lock_scenarios[] = {
    { "lost-lock-writes", a_lost_lock_writes_nothing },
    { "one-to-three-locks", a_lock_survives_going_from_one_replica_to_three },
    { "lock-misses-new-replicas", a_lock_that_missed_the_new_replicas_has_one_holder },
    { "lock-under-reduced-quorum", a_reduced_quorum_gives_no_lock_away_alone },
    { "lock-lost-before-replicas", a_lock_lost_before_more_replicas_stays_lost },
    { "lock-lost-before-migration", a_lock_lost_before_a_migration_stays_lost },
    { "upgrade-of-lost-lock", a_lost_shared_lock_cannot_be_upgraded },
    { "conversions-through-restarts", a_lock_is_converted_through_rolling_restarts },
    { "lock-waits-through-restarts", a_waiter_outlasts_rolling_restarts },
    { "threads-on-one-lock", threads_that_change_one_lock_leave_one_result },
    { 0 },
};
