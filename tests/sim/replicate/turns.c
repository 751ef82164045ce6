/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Clients that change one inode in turn: what they wait for, and that it costs no safety. */
#include <fcntl.h>
#include <stdlib.h>

#include "cluster/burst.h"
#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "replicas.h"
#include "xlators/cluster/replicate/replicate.h"

#define expect(condition) ((condition) ? (void)0 : wrong("line %d: not so: " #condition, __LINE__))
#define ROUND_TRIP_NS (40 * NS_PER_MS)
#define SETTLE_NS (6 * NS_PER_S)

enum {
    TURNS = 40, /* on slow links they outlast a burst's maximum age */
    RACES = 20,
    ALL = (1 << BRICKS) - 1
};

static struct peer {
    struct mount mount;
    struct fd *log;
    int ret;
} peers[CLIENTS];
static uint32_t changes;
static unsigned syncs, setattrs;
static brick_set failing_fsync, busy_locks; /* each fails once */
static unsigned setattrs_allowed = ~0u;

static bool fails_here(brick_set *set)
{
    const brick_set own = BRICK_BIT(sim_self() - FIRST_BRICK), before = *set;

    *set &= ~own;
    return before & own;
}

static int observe(struct call *call, enum fop op, const void *args, void *reply)
{
    syncs += op == FOP_FSYNC || op == FOP_FSYNCDIR ||
             (op == FOP_XATTROP && dict_get(*fop_args_xdata(op, args), DURABLE_KEY)) ||
             (op == FOP_IPC && ((const struct ipc_args *)args)->op == SYNC_ALL);
    if (op == FOP_INODELK && fails_here(&busy_locks))
        return -EAGAIN;
    if (op == FOP_SETATTR && call->pid >= 0 && ++setattrs > setattrs_allowed)
        return -EPERM;
    return brick_call(call, op, args, reply);
}

static int fail_fsync_once(struct xlator *xl, struct call *call, const struct fsync_args *in,
                           struct fsync_reply *out)
{
    return fails_here(&failing_fsync) ? -EIO : fop_fsync(first_child(xl), call, in, out);
}

/* --- what a client does ----------------------------------------------------------------------- */

static int as(unsigned client, fiber_fn *action)
{
    run_on(FIRST_CLIENT + client, action, &peers[client]);
    return peers[client].ret;
}

static void open_log(void *arg)
{
    struct peer *peer = arg;

    replicas_mount(&peer->mount);
    replicas_await_bricks(&peer->mount);
    must((peer == peers ? mount_create : mount_open)(&peer->mount, "log", O_RDWR | O_APPEND,
                                                     &peer->log),
         "open");
    must(mount_sync_root(&peer->mount), "sync");
}

static void append(void *arg)
{
    struct peer *peer = arg;

    peer->ret = mount_write(&peer->mount, peer->log, &changes, sizeof(changes), 0);
    changes++;
}

static void create(void *arg)
{
    struct peer *peer = arg;
    AUTO(fd) fd = NULL;
    char name[16];

    snprintf(name, sizeof(name), "%u", changes++);
    peer->ret = mount_create(&peer->mount, name, O_RDONLY | O_EXCL, &fd);
}

static void change_mode(void *arg)
{
    struct peer *peer = arg;
    const struct setattr_args in = { .inode = peer->log->inode,
                                     .stat.mode = changes++,
                                     .valid = VALID_MODE };
    struct setattr_reply out = { 0 };

    peer->ret = fop_setattr(peer->mount.graph->top, &peer->mount.call, &in, &out);
    setattr_reply_fini(&out);
}

static void get_mode(void *arg)
{
    struct peer *peer = arg;
    struct iatt stat;

    must(mount_lookup(&peer->mount, "log", &stat), "look up");
    peer->ret = (int)(stat.mode & ~S_IFMT);
}

static void sync_log(void *arg)
{
    struct peer *peer = arg;

    peer->ret = mount_fsync(&peer->mount, peer->log);
}

static void remove_log(void *arg)
{
    struct peer *peer = arg;

    fd_unref(TAKE(peer->log));
    peer->ret = mount_unlink(&peer->mount, "log");
}

static void check_log(void *arg)
{
    struct peer *peer = arg;
    uint32_t found[2 * TURNS];

    expect(mount_read(&peer->mount, peer->log, found, sizeof(found), 0) ==
           (int)(changes * sizeof(*found)));
    for (uint32_t i = 0; i < changes; i++)
        expect(found[i] == i);
}

/* As a healer or an older client does. */
static void lock_and_expect_no_mark(void *arg)
{
    struct peer *peer = arg;
    struct replicate *rep = replicas_translator(&peer->mount)->state;
    struct cluster_view view = view_internal(&rep->cluster, 0);
    struct cluster_lock lock = replica_lock_of(rep, peer->log->inode, MARK_DATA);
    struct marks marks;

    must(view_lock(&view, &lock), "lock");
    must(marks_add(&view, view.members, lock.inode, &(struct mark_delta){ 0 }, &marks), "read");
    expect(!marks_dirty(&marks, MARK_DATA));
    view_unlock(&view, &lock);
}

static void lock_a_name(void *arg)
{
    struct peer *peer = arg;
    AUTO(inode) root = inode_get(peer->mount.graph->inodes, &gfid_root);
    const struct entrylk_args in = {
        .inode = root, .cmd = ENTRY_CMD_WAIT, .type = RANGE_WRITE, .name = "a", .domain = "above"
    };
    struct entrylk_reply out = { 0 };

    peer->ret = fop_entrylk(peer->mount.graph->top, &peer->mount.call, &in, &out);
    entrylk_reply_fini(&out);
}

/* Returns the average time of a turn. */
static uint64_t alternate(fiber_fn *action, unsigned turns)
{
    const uint64_t start_ns = env_now_ns();

    for (unsigned turn = 0; turn < turns; turn++)
        must(as(turn % CLIENTS, action), "change");
    return (env_now_ns() - start_ns) / turns;
}

static void slow_links(void)
{
    for (unsigned client = 0; client < CLIENTS; client++)
        for (unsigned brick = 0; brick < BRICKS; brick++)
            sim_slow(FIRST_CLIENT + client, FIRST_BRICK + brick, ROUND_TRIP_NS, 0);
}

static void lose_power(brick_set bricks)
{
    for_each_brick(i, bricks)
        sim_power_loss(FIRST_BRICK + i);
    for_each_brick(i, bricks)
        replicas_start_brick(i);
}

static void expect_log_to_survive(unsigned reader)
{
    lose_power(ALL);
    env_sleep(3 * SETTLE_NS);
    replicas_heal();
    (void)as(reader, check_log);
}

/* --- waits ------------------------------------------------------------------------------------ */

/* One of the round trips is the other client's, which suspends its burst. */
static void expect_turns_to_take(fiber_fn *action, unsigned round_trips)
{
    slow_links();
    (void)alternate(action, CLIENTS);
    syncs = 0;
    expect(alternate(action, TURNS) / ROUND_TRIP_NS == round_trips);
    expect(syncs == 0);
}

static void appends_in_turn_wait_for_no_sync(void)
{
    expect_turns_to_take(append, 6);
    env_sleep(SETTLE_NS);
    replicas_compare();
    expect_log_to_survive(0);
}

static void creates_in_turn_wait_for_no_sync(void)
{
    expect_turns_to_take(create, 2);
}

static void changes_of_mode_in_turn_wait_for_no_sync(void)
{
    expect_turns_to_take(change_mode, 5);
}

static void hear_of_a_waiter(void *arg)
{
    struct peer *peer = arg;

    burst_yield_turn(replicas_translator(&peer->mount)->state, peer->log->inode, MARK_DATA);
}

static void an_idle_holder_gives_up_its_turn_at_once(void)
{
    struct cluster *cluster = replicas_translator(&peers[0].mount)->state;
    struct inode *inode = peers[0].log->inode;

    must(as(0, append), "append");
    expect(burst_is_open(cluster, inode, MARK_DATA));
    (void)as(0, hear_of_a_waiter);
    env_sleep(NS_PER_MS / 10);
    expect(!burst_is_open(cluster, inode, MARK_DATA));
}

static void chmod_and_a_free_name_lock_take_one_round_trip(void)
{
    slow_links();
    expect(alternate(change_mode, 1) / ROUND_TRIP_NS == 1);
    expect(alternate(lock_a_name, 1) / ROUND_TRIP_NS == 1);
}

/* With a cache, which knows from the kernel's lookup that the new name is free. */
static void time_rename_and_unlink(void *arg)
{
    static struct mount cached;
    struct iatt stat;

    (void)arg;
    replicas_mount_cached(&cached);
    replicas_await_bricks(&cached);
    env_sleep(3 * SETTLE_NS);
    slow_links();
    must(mount_rename(&cached, "log", "opens the burst", 0), "rename");
    expect(mount_lookup(&cached, "new", &stat) == -ENOENT);
    const uint64_t start_ns = env_now_ns();
    must(mount_rename(&cached, "opens the burst", "new", 0), "rename");
    expect((env_now_ns() - start_ns) / ROUND_TRIP_NS == 1);
    must(mount_unlink(&cached, "new"), "unlink");
    expect((env_now_ns() - start_ns) / ROUND_TRIP_NS == 2);
}

static void rename_and_unlink_take_one_round_trip(void)
{
    (void)as(0, time_rename_and_unlink);
}

/* --- safety ----------------------------------------------------------------------------------- */

static void other_lockers_find_the_bursts_ended(void)
{
    (void)alternate(append, 4);
    expect(alternate(lock_and_expect_no_mark, 1) < NS_PER_S / 2);
    expect_log_to_survive(0);
}

static void an_fsync_covers_the_suspended_burst(void)
{
    (void)alternate(append, 3);
    must(as(1, sync_log), "sync");
    expect_log_to_survive(1);
}

static void one_reboot_fails_no_fsync(void)
{
    (void)alternate(append, 4);
    lose_power(BRICK_BIT(0));
    must(as(0, sync_log), "sync");
    must(as(1, sync_log), "sync");
    expect_log_to_survive(0);
}

static void a_total_power_loss_fails_the_fsync_of_each_writer(void)
{
    (void)alternate(append, 4);
    lose_power(ALL);
    env_sleep(3 * SETTLE_NS);
    replicas_heal();
    expect(as(0, sync_log) == -EIO);
    expect(as(1, sync_log) == -EIO);
}

static void a_failed_sync_reaches_the_suspended_writer(void)
{
    (void)alternate(append, 4);
    failing_fsync = ALL;
    expect(as(1, sync_log) == -EIO);
    expect(as(0, sync_log) == -EIO);
    env_sleep(SETTLE_NS);
    replicas_heal();
}

static void a_resumed_burst_sees_the_blame_of_another(void)
{
    (void)alternate(append, 4);
    failing_fsync = BRICK_BIT(0);
    must(as(1, sync_log), "sync");
    must(as(1, append), "append");
    (void)alternate(append, 2);
    must(as(0, sync_log), "sync");
    expect_log_to_survive(0);
}

static void a_dead_client_leaves_its_mark_to_self_heal(void)
{
    (void)alternate(append, 4);
    sim_kill(FIRST_CLIENT);
    must(as(1, append), "append");
    env_sleep(SETTLE_NS);
    expect_log_to_survive(1);
}

static void a_file_is_deleted_under_suspended_bursts(void)
{
    (void)alternate(append, 4);
    must(as(0, remove_log), "unlink");
    expect(as(1, remove_log) == -ENOENT);
}

/* Each client reaches another brick first. */
static void racing_changes_of_mode_leave_nothing_to_heal(void)
{
    must(as(1, create), "create");
    sim_slow(FIRST_CLIENT, FIRST_BRICK, NS_PER_MS, 0);
    sim_slow(FIRST_CLIENT + 1, FIRST_BRICK + 1, NS_PER_MS, 0);
    for (unsigned race = 0; race < RACES; race++) {
        must(sim_start(FIRST_CLIENT, "chmod", change_mode, &peers[0]), "start a fiber");
        must(as(1, change_mode), "chmod");
        env_sleep(SETTLE_NS);
        must(peers[0].ret, "chmod");
        expect(as(0, get_mode) >= (int)changes - CLIENTS);
        replicas_compare();
    }
    expect(setattrs > RACES * CLIENTS * BRICKS); /* some were undone */
}

static void a_refused_chmod_leaves_no_trace_of_its_first_attempt(void)
{
    const int mode = as(0, get_mode);

    busy_locks = BRICK_BIT(1);
    setattrs_allowed = 4; /* two bricks run it and undo it */
    expect(as(0, change_mode) == -EPERM);
    lose_power(ALL);
    env_sleep(3 * SETTLE_NS);
    replicas_heal();
    expect(as(1, get_mode) == mode);
}

static void a_chmod_that_cannot_be_undone_is_not_called_refused(void)
{
    busy_locks = BRICK_BIT(1);
    setattrs_allowed = 2;
    expect(as(0, change_mode) == -ENOTCONN);
    env_sleep(SETTLE_NS);
    replicas_heal();
}

static void (*const scenarios[])(void) = {
    appends_in_turn_wait_for_no_sync,
    creates_in_turn_wait_for_no_sync,
    changes_of_mode_in_turn_wait_for_no_sync,
    an_idle_holder_gives_up_its_turn_at_once,
    chmod_and_a_free_name_lock_take_one_round_trip,
    rename_and_unlink_take_one_round_trip,
    other_lockers_find_the_bursts_ended,
    an_fsync_covers_the_suspended_burst,
    one_reboot_fails_no_fsync,
    a_total_power_loss_fails_the_fsync_of_each_writer,
    a_failed_sync_reaches_the_suspended_writer,
    a_resumed_burst_sees_the_blame_of_another,
    a_dead_client_leaves_its_mark_to_self_heal,
    a_file_is_deleted_under_suspended_bursts,
    racing_changes_of_mode_leave_nothing_to_heal,
    a_refused_chmod_leaves_no_trace_of_its_first_attempt,
    a_chmod_that_cannot_be_undone_is_not_called_refused,
};

static void seed_main(void)
{
    brick_hook = observe;
    disk_fsync = fail_fsync_once;
    replicas_begin(world_seed % 2 ? ARBITER : REPLICA_3);
    (void)alternate(open_log, CLIENTS);
    env_sleep(SETTLE_NS);
    scenarios[world_seed / 2 % ARRAY_SIZE(scenarios)]();
    env_sleep(SETTLE_NS);
    replicas_compare();
}

/* The argument is the number of rounds. */
int main(int argc, char **argv)
{
    const unsigned long rounds = argc > 1 ? strtoul(argv[1], NULL, 10) : 1;
    unsigned runs = 0, failed = 0;

    replicas_open();
    for (; runs < rounds * 2 * ARRAY_SIZE(scenarios); runs++)
        failed += seed_run(runs, seed_main) != 0;
    world_close();
    printf("%u passed, %u failed\n", runs - failed, failed);
    return failed ? 1 : 0;
}
