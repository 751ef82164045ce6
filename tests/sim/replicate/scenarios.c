/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/replicate, one promise at a time, on the simulator's clock.
 *
 *     sim-replicate-scenarios [NAME SEED]        with arguments: one run that prints every step */
#include <fcntl.h>
#include <stdlib.h>

#include "cluster/standings.h"
#include "core/sync.h"
#include "replicas.h"
#include "xlators/cluster/replicate/standing.h"

#define expect(condition) ((condition) ? (void)0 : wrong("line %d: not so: " #condition, __LINE__))
#define PAUSE_MAX_NS (5 * NS_PER_S)

enum {
    LAYOUTS = REPLICA_2 + 1,
    RACES = 20,
    LISTED = 30
};

/* A scenario runs on the first client's host. Calls on the other mount go through its own host. */
static struct mount mine, other;
static struct fd *file, *others_file;

static void mount_other(void *arg)
{
    (void)arg;
    replicas_mount(&other);
    replicas_await_bricks(&other);
    must(mount_open(&other, "file", O_RDWR, &others_file), "open");
}

static void write_value(struct mount *mount, struct fd *fd, uint32_t value)
{
    must(mount_write(mount, fd, &value, sizeof(value), 0), "write");
}

static uint32_t read_value(struct mount *mount, struct fd *fd)
{
    uint32_t value = 0;

    must(mount_read(mount, fd, &value, sizeof(value), 0), "read");
    return value;
}

static int make_numbered(struct mount *mount, unsigned number, bool is_dir)
{
    char name[16];
    gfid_t gfid;

    snprintf(name, sizeof(name), "%u", number);
    gfid_generate(&gfid);
    return mount_make(mount, name, is_dir, &gfid);
}

static void restart_brick(unsigned brick)
{
    replicas_start_brick(brick);
    env_sleep(2 * NS_PER_S);
    replicas_await_bricks(&mine);
}

static void expect_nothing_pending(void)
{
    env_sleep(2 * NS_PER_S);
    replicas_compare();
}

static void expect_heal(void)
{
    replicas_heal();
    expect_nothing_pending();
}

/* --- pauses ----------------------------------------------------------------------------------- */

static void work_without_long_pause(unsigned first, unsigned rounds)
{
    for (unsigned round = first; round < first + rounds; round++) {
        uint64_t start_ns = env_now_ns();
        write_value(&mine, file, round);
        expect(read_value(&mine, file) == round);
        must(mount_fsync(&mine, file), "fsync");
        must(make_numbered(&mine, round, false), "create");
        if (env_now_ns() - start_ns > PAUSE_MAX_NS)
            wrong("I/O paused for %.2f s", (double)(env_now_ns() - start_ns) / (double)NS_PER_S);
        env_sleep(chance(1500) * NS_PER_MS);
    }
}

static void a_cut_link_pauses_io_for_at_most_5_s(void)
{
    unsigned host = FIRST_BRICK + world_seed % BRICKS, directions = 1 + chance(3);

    work_without_long_pause(0, 2);
    if (directions & 1)
        sim_cut(FIRST_CLIENT, host);
    if (directions & 2)
        sim_cut(host, FIRST_CLIENT);
    work_without_long_pause(2, 4);
    link_mend(FIRST_CLIENT, host);
    work_without_long_pause(6, 4);
    expect_heal();
}

static void a_dead_lock_holder_pauses_io_for_at_most_5_s(void)
{
    write_value(&other, others_file, 7);
    must(make_numbered(&other, 100, true), "mkdir");
    for (unsigned i = 0; i < BRICKS; i++)
        link_cut(FIRST_CLIENT + 1, FIRST_BRICK + i);
    sim_power_loss(FIRST_BRICK + world_seed % BRICKS); /* as if both were on one server */
    work_without_long_pause(0, 2);
}

static int hang_first_disk(struct call *call, enum fop op, const void *args, void *reply)
{
    if (op == FOP_WRITEV && sim_self() == FIRST_BRICK)
        env_sleep(30 * NS_PER_S);
    return brick_call(call, op, args, reply);
}

static void a_hung_disk_pauses_writes_for_at_most_5_s(void)
{
    brick_hook = hang_first_disk;
    work_without_long_pause(1, 4);
    brick_hook = NULL;
    expect_heal();
    expect(read_value(&mine, file) == 4);
}

/* --- quorum ----------------------------------------------------------------------------------- */

static void without_quorum_operations_fail_promptly(void)
{
    uint32_t value = 9;
    uint64_t start_ns = env_now_ns();

    sim_kill(FIRST_BRICK + 1);
    sim_kill(FIRST_BRICK + 2);
    env_sleep(10 * NS_PER_MS);
    expect(mount_write(&mine, file, &value, sizeof(value), 0) == -ENOTCONN);
    expect(mount_read(&mine, file, &value, sizeof(value), 0) == -ENOTCONN);
    expect(mount_fsync(&mine, file) == -ENOTCONN);
    expect(make_numbered(&mine, 0, true) == -ENOTCONN);
    expect(env_now_ns() - start_ns < 5100 * NS_PER_MS); /* only the first waits */
    replicas_start_brick(1);
    restart_brick(2);
    expect(read_value(&mine, file) == 0);
}

static void set_first_standing(struct replicate *rep, enum standing_state state)
{
    struct standings standings;

    standings_read(rep, &standings);
    struct standing next = standings.of[0];
    next.stamp++;
    next.state = state;
    must(standing_update(&standings.view, 0, &standings.of[0], next), "store a standing");
}

static int second_brick_dies_in_create(struct call *call, enum fop op, const void *args,
                                       void *reply)
{
    if (op == FOP_CREATE && sim_self() == FIRST_BRICK + 1)
        sim_kill(sim_self());
    return brick_call(call, op, args, reply);
}

static void a_brick_votes_as_soon_as_it_is_filled(void)
{
    struct replicate *rep = replicas_translator(&mine)->state;

    set_first_standing(rep, STANDING_FILLING);
    standings_refresh(&rep->cluster);
    set_first_standing(rep, STANDING_FILLED);
    expect(rep->cluster.unfilled == BRICK_BIT(0));
    brick_hook = second_brick_dies_in_create;
    must(make_numbered(&mine, 1, false), "create");
    brick_hook = NULL;
    restart_brick(1);
    expect_heal();
}

static void a_stale_copy_is_never_served(void)
{
    uint32_t value = 2;

    sim_kill(FIRST_BRICK);
    write_value(&mine, file, 1);
    restart_brick(0);
    sim_kill(FIRST_BRICK + 1);
    expect(mount_read(&other, others_file, &value, sizeof(value), 0) == -ENOTCONN);
    expect(mount_write(&other, others_file, &value, sizeof(value), 0) == -ENOTCONN);
    restart_brick(1);
    expect_heal();
    sim_kill(FIRST_BRICK + 1);
    expect(read_value(&other, others_file) == 1);
}

static void a_second_failure_before_healing_is_survived(void)
{
    AUTO(fd) fresh = NULL;

    sim_kill(FIRST_BRICK);
    must(mount_create(&mine, "fresh", O_RDWR, &fresh), "create");
    write_value(&mine, fresh, 1);
    restart_brick(0);
    sim_kill(FIRST_BRICK + 1);
    expect(read_value(&mine, fresh) == 1);
    write_value(&mine, fresh, 2);
    must(mount_rename(&mine, "fresh", "renamed", 0), "rename");
    restart_brick(1);
    expect_heal();
    expect(read_value(&mine, fresh) == 2);
}

static int fail_first_disk(struct call *call, enum fop op, const void *args, void *reply)
{
    bool is_refused = op == FOP_WRITEV && sim_self() == FIRST_BRICK;

    return is_refused ? -EIO : brick_call(call, op, args, reply);
}

/* A failed write leaves the first brick shorter, and its heal fails too. */
static void the_thin_arbiter_knows_whom_self_heal_blames(void)
{
    uint32_t value = 1;

    expect_nothing_pending();
    sim_kill(FIRST_BRICK + 2);
    brick_hook = fail_first_disk;
    expect(mount_write(&mine, file, &value, sizeof(value), 0) < 0);
    restart_brick(2);
    replicas_start_healer();
    env_sleep(20 * NS_PER_S);
    sim_kill(HEALER);
    brick_hook = NULL;
    sim_kill(FIRST_BRICK + 1);
    expect(mount_write(&mine, file, &value, sizeof(value), 0) == -ENOTCONN);
    restart_brick(1);
    expect_heal();
    expect(read_value(&mine, file) == value);
}

static void split_brain_of_two_replicas_is_an_error(void)
{
    uint32_t value = 3;

    sim_kill(FIRST_BRICK);
    write_value(&mine, file, 1);
    sim_kill(FIRST_BRICK + 1);
    replicas_start_brick(0);
    write_value(&other, others_file, 2);
    restart_brick(1);
    expect(mount_read(&mine, file, &value, sizeof(value), 0) == -EIO);
    expect(mount_write(&mine, file, &value, sizeof(value), 0) == -EIO);
    must(mount_unlink(&mine, "file"), "delete it");
}

static void fsync_reports_writes_that_all_bricks_may_have_lost(void)
{
    write_value(&mine, file, 1);
    for (unsigned i = 0; i < BRICKS; i++) {
        sim_power_loss(FIRST_BRICK + i);
        replicas_start_brick(i);
    }
    expect(mount_fsync(&mine, file) == -EIO);
    expect(mount_fsync(&mine, file) == 0);
}

/* The client cannot tell whether self-heal has copied from the rebooted brick meanwhile. */
static void fsync_reports_writes_that_a_reboot_without_quorum_may_have_undone(void)
{
    write_value(&mine, file, 1);
    sim_power_loss(FIRST_BRICK);
    sim_kill(FIRST_BRICK + 1);
    sim_kill(FIRST_BRICK + 2);
    env_sleep(3 * NS_PER_S);
    for (unsigned i = 0; i < BRICKS; i++)
        replicas_start_brick(i);
    replicas_await_bricks(&mine);
    expect(mount_fsync(&mine, file) == -EIO);
    expect(mount_fsync(&mine, file) == 0);
}

static void restarting_all_bricks_causes_no_error(void)
{
    write_value(&mine, file, 1);
    for (unsigned i = 0; i < BRICKS; i++) {
        sim_kill(FIRST_BRICK + i);
        replicas_start_brick(i);
    }
    work_without_long_pause(2, 2);
    expect_heal();
}

static void write_on_other(void *arg)
{
    (void)arg;
    write_value(&other, others_file, 1);
}

/* Lets the two bricks take a dirty mark each, and holds the next mark. */
static int hold_after_pre_op(struct call *call, enum fop op, const void *args, void *reply)
{
    static unsigned marks;

    if (op == FOP_XATTROP && ++marks > 2)
        env_sleep(NS_PER_S);
    return brick_call(call, op, args, reply);
}

static void restart_bricks_soon(void *arg)
{
    (void)arg;
    env_sleep(500 * NS_PER_MS);
    brick_hook = NULL;
    for (unsigned i = 1; i < BRICKS; i++)
        sim_kill(FIRST_BRICK + i);
    for (unsigned i = 0; i < BRICKS; i++)
        replicas_start_brick(i);
}

/* The burst begins without one brick, and loses the others before it has blamed that one. */
static void bricks_that_die_one_by_one_fail_no_fsync(void)
{
    run_on(FIRST_CLIENT + 1, write_on_other, NULL);
    sim_kill(FIRST_CLIENT + 1);
    sim_kill(FIRST_BRICK);
    env_sleep(2 * NS_PER_S);
    brick_hook = hold_after_pre_op;
    must(fiber_start("restart", restart_bricks_soon, NULL), "start a fiber");
    write_value(&mine, file, 2);
    must(mount_fsync(&mine, file), "fsync");
    replicas_await_bricks(&mine);
    expect_heal();
}

/* --- races ------------------------------------------------------------------------------------ */

static void run_together(fiber_fn *fn, struct mount *a, struct mount *b)
{
    struct mount copies[] = { *a, *b };
    struct fgroup group;

    fgroup_init(&group, 0);
    for (unsigned i = 0; i < ARRAY_SIZE(copies); i++)
        must(fgroup_start(&group, "racer", fn, &copies[i]), "start a fiber");
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
}

static unsigned race, winners;

static void create_once(void *mount)
{
    int ret = make_numbered(mount, race, chance(2));

    expect(ret == 0 || ret == -EEXIST);
    winners += ret == 0;
}

static void racing_creates_have_one_winner(void)
{
    for (race = 0; race < RACES; race++) {
        env_sleep(chance(2) * 1200 * NS_PER_MS); /* with and without a lock holder */
        run_together(create_once, &mine, chance(4) ? &other : &mine);
        expect(winners == race + 1);
    }
    expect_nothing_pending();
}

static void append_records(void *mount)
{
    AUTO(fd) fd = NULL;

    must(mount_open(mount, "file", O_WRONLY | O_APPEND, &fd), "open");
    for (unsigned i = 0; i < RACES; i++) {
        write_value(mount, fd, 1 + chance(1000));
        env_sleep(chance(5 * NS_PER_MS));
    }
}

static void racing_appends_are_all_kept(void)
{
    struct iatt stat;

    run_together(append_records, &mine, &other);
    run_together(append_records, &mine, &mine);
    must(mount_lookup(&mine, "file", &stat), "look up");
    expect(stat.size == sizeof(uint32_t) * 4 * RACES);
    expect_nothing_pending();
}

static void overwrite_once(void *mount)
{
    uint32_t value = chance(UINT32_MAX);

    must(mount_write(mount, file, &value, sizeof(value), race * sizeof(value)), "write");
}

static int reorder(struct call *call, enum fop op, const void *args, void *reply)
{
    env_sleep(chance(NS_PER_MS));
    return brick_call(call, op, args, reply);
}

static void overlapping_writes_land_in_one_order(void)
{
    brick_hook = reorder;
    for (race = 0; race < RACES; race++)
        run_together(overwrite_once, &mine, &mine);
    expect_nothing_pending();
}

static void a_lock_excludes_others_through_each_failure(void)
{
    for (unsigned brick = 0; brick < BRICKS; brick++) {
        sim_power_loss(FIRST_BRICK + brick);
        if (brick == 0)
            must(mount_lock(&mine, file, LOCK_TRY, false), "lock");
        expect(mount_lock(&other, others_file, LOCK_TRY, false) == -EAGAIN);
        write_value(&mine, file, brick);
        restart_brick(brick);
        expect(mount_lock(&other, others_file, LOCK_TRY, false) == -EAGAIN);
        expect_heal();
    }
    must(mount_lock(&mine, file, LOCK_TRY, true), "unlock");
    must(mount_lock(&other, others_file, LOCK_TRY, false), "lock");
}

/* The other client's attempt takes the lock away on the brick that cannot hear its holder. */
static void a_lock_lost_on_one_brick_leaves_the_file_usable(void)
{
    must(mount_lock(&mine, file, LOCK_TRY, false), "lock");
    expect_nothing_pending();
    link_cut(FIRST_CLIENT, FIRST_BRICK);
    env_sleep(12 * NS_PER_S);
    expect(mount_lock(&other, others_file, LOCK_TRY, false) == -EAGAIN);
    link_mend(FIRST_CLIENT, FIRST_BRICK);
    replicas_await_bricks(&mine);
    work_without_long_pause(1, 2);
    expect_nothing_pending();
    sim_kill(FIRST_BRICK + 1); /* the first brick is needed now, so it must have the lock again */
    work_without_long_pause(3, 2);
    expect(mount_lock(&other, others_file, LOCK_TRY, false) == -EAGAIN);
}

/* --- requests --------------------------------------------------------------------------------- */

static unsigned requests, listing_host;

static int observe(struct call *call, enum fop op, const void *args, void *reply)
{
    requests++;
    if (op == FOP_READDIR)
        listing_host = sim_self();
    return brick_call(call, op, args, reply);
}

static void a_write_or_create_is_one_parallel_round_trip(void)
{
    const uint64_t latency_ns = 20 * NS_PER_MS;

    for (unsigned i = 0; i < BRICKS; i++)
        sim_slow(FIRST_CLIENT, FIRST_BRICK + i, latency_ns, 0);
    write_value(&mine, file, 0);
    brick_hook = observe;
    uint64_t start_ns = env_now_ns();
    for (unsigned i = 0; i < RACES; i++) {
        write_value(&mine, file, i);
        must(make_numbered(&mine, i, true), "mkdir");
    }
    expect(requests == 2 * RACES * BRICKS);
    expect(env_now_ns() - start_ns < latency_ns * 3 * RACES);
}

/* Like the kernel, consumes only part of each reply. Returns whether there was anything. */
static bool list_some(struct fd *dir, uint64_t *cookie, unsigned seen[LISTED])
{
    const struct readdir_args in = { .fd = dir, .offset = *cookie, .size = 1024 };
    struct readdir_reply out = { 0 };
    int count = must(fop_readdir(mine.graph->top, &mine.call, &in, &out), "list");
    const struct dirent_entry *entry = out.entries.first;

    for (unsigned i = 0; entry && i < 4; entry = entry->next, i++) {
        if (entry->name[0] >= '0' && entry->name[0] <= '9')
            seen[strtoul(entry->name, NULL, 10)]++;
        *cookie = entry->off;
    }
    readdir_reply_fini(&out);
    return count > 0;
}

static void a_listing_survives_the_death_of_its_brick(void)
{
    AUTO(inode) root = inode_get(mine.graph->inodes, &gfid_root);
    AUTO(fd) dir = fd_new(root, O_RDONLY, 0);
    unsigned seen[LISTED] = { 0 };
    uint64_t cookie = 0;

    dir->is_dir = true;
    for (unsigned i = 0; i < LISTED; i++)
        must(make_numbered(&mine, i, false), "create");
    brick_hook = observe;
    for (unsigned batch = 0; list_some(dir, &cookie, seen); batch++)
        if (batch == 2)
            sim_power_loss(listing_host);
    for (unsigned i = 0; i < LISTED; i++)
        expect(seen[i] == 1);
}

/* --- reads without cache leases --------------------------------------------------------------- */

static struct {
    unsigned host;            /* the brick that serves reads; it misses writes and their marks */
    unsigned checks, allowed; /* its STATs, and how many of them may reply */
} reading;

static int delay_checks_and_fail_writes(struct call *call, enum fop op, const void *args,
                                        void *reply)
{
    if (op == FOP_READV && !reading.host)
        reading.host = sim_self();
    if (sim_self() != reading.host)
        return brick_call(call, op, args, reply);
    const bool is_check = op == FOP_STAT || op == FOP_FSTAT;
    const int ret = is_check || op == FOP_READV ? brick_call(call, op, args, reply) : -EIO;
    const unsigned number = is_check ? ++reading.checks : 0;
    while (number > reading.allowed)
        env_sleep(NS_PER_MS);
    return ret;
}

static void read_at_least(void *arg)
{
    expect(read_value(&mine, file) >= (uintptr_t)arg);
}

static void start_reads(struct fgroup *group, uintptr_t least)
{
    for (unsigned i = 0; i < RACES; i++)
        must(fgroup_start(group, "read", read_at_least, (void *)least), "start a read");
    env_sleep(50 * NS_PER_MS);
}

/* A write misses the reader's brick while a check that found no blame is on its way back: the first
 * read's check, or the one that the others share. */
static void reads_share_only_a_check_that_began_after_them(void)
{
    const unsigned outdated = 1 + world_seed / LAYOUTS % 2;
    struct fgroup group;

    write_value(&other, others_file, 1);
    expect_nothing_pending();
    brick_hook = delay_checks_and_fail_writes;
    expect(read_value(&mine, file) == 1);
    fgroup_init(&group, 0);
    reading.allowed = outdated - 1;
    start_reads(&group, 1);
    expect(reading.checks == outdated);
    write_value(&other, others_file, 2);
    start_reads(&group, 2);
    reading.allowed = UINT32_MAX;
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    expect(reading.checks == outdated + 2); /* a recheck finds marks, and a full check follows */
}

static void reads_leave_a_silent_brick_behind(void)
{
    write_value(&other, others_file, 1);
    expect_nothing_pending();
    expect(read_value(&mine, file) == 1);
    link_cut(FIRST_CLIENT, FIRST_BRICK + world_seed / LAYOUTS % BRICKS);
    const uint64_t began_ns = env_now_ns();
    expect(read_value(&mine, file) == 1);
    expect(env_now_ns() - began_ns <= PAUSE_MAX_NS);
}

/* --- running them ----------------------------------------------------------------------------- */

enum {
    THREE = 1 << REPLICA_3 | 1 << ARBITER,
    QUORATE = THREE | 1 << THIN_ARBITER
};

#define SCENARIO(fn, layouts, seeds)                                                               \
    {                                                                                              \
#fn, fn, layouts, seeds                                                                    \
    }

static const struct scenario {
    const char *name;
    void (*fn)(void);
    unsigned layouts, seeds;
} scenarios[] = {
    SCENARIO(a_cut_link_pauses_io_for_at_most_5_s, QUORATE | 1 << REPLICA_2, 3),
    SCENARIO(a_dead_lock_holder_pauses_io_for_at_most_5_s, THREE, 3),
    SCENARIO(a_hung_disk_pauses_writes_for_at_most_5_s, QUORATE, 1),
    SCENARIO(without_quorum_operations_fail_promptly, QUORATE, 1),
    SCENARIO(a_brick_votes_as_soon_as_it_is_filled, THREE, 1),
    SCENARIO(a_stale_copy_is_never_served, 1 << ARBITER | 1 << THIN_ARBITER, 1),
    SCENARIO(a_second_failure_before_healing_is_survived, 1 << REPLICA_3, 1),
    SCENARIO(the_thin_arbiter_knows_whom_self_heal_blames, 1 << THIN_ARBITER, 1),
    SCENARIO(split_brain_of_two_replicas_is_an_error, 1 << REPLICA_2, 1),
    SCENARIO(fsync_reports_writes_that_all_bricks_may_have_lost, QUORATE, 1),
    SCENARIO(fsync_reports_writes_that_a_reboot_without_quorum_may_have_undone, THREE, 1),
    SCENARIO(restarting_all_bricks_causes_no_error, QUORATE, 1),
    SCENARIO(bricks_that_die_one_by_one_fail_no_fsync, 1 << REPLICA_3, 2),
    SCENARIO(racing_creates_have_one_winner, QUORATE, 1),
    SCENARIO(racing_appends_are_all_kept, THREE, 1),
    SCENARIO(overlapping_writes_land_in_one_order, THREE, 1),
    SCENARIO(a_lock_excludes_others_through_each_failure, THREE, 1),
    SCENARIO(a_lock_lost_on_one_brick_leaves_the_file_usable, THREE, 1),
    SCENARIO(a_write_or_create_is_one_parallel_round_trip, THREE, 1),
    SCENARIO(a_listing_survives_the_death_of_its_brick, THREE, 1),
    SCENARIO(reads_share_only_a_check_that_began_after_them, THREE, 2),
    SCENARIO(reads_leave_a_silent_brick_behind, THREE, BRICKS),
};

static const struct scenario *current;

static void client_main(void *arg)
{
    (void)arg;
    replicas_mount(&mine);
    replicas_await_bricks(&mine);
    must(mount_create(&mine, "file", O_RDWR, &file), "create");
    must(mount_sync_root(&mine), "sync the root");
    run_on(FIRST_CLIENT + 1, mount_other, NULL);
    current->fn();
}

static void seed_main(void)
{
    replicas_begin((enum layout)(world_seed % LAYOUTS));
    run_on(FIRST_CLIENT, client_main, NULL);
}

int main(int argc, char **argv)
{
    replicas_open();
    for (current = scenarios; current < scenarios + ARRAY_SIZE(scenarios); current++)
        for (unsigned seed = 0; seed < current->seeds * LAYOUTS * soak_factor(argc, 20); seed++)
            if (current->layouts >> seed % LAYOUTS & 1)
                scenario_try(argc, argv, current->name, seed, seed_main);
    return world_report();
}
