/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What small files cost the bricks, and that the savings cost no safety. */
#include <fcntl.h>

#include "fop/cluster_keys.h"
#include "fop/keys.h"
#include "replicas.h"
#include "xlators/cluster/replicate/replicate.h"

#define expect(condition) ((condition) ? (void)0 : wrong("line %d: not so: " #condition, __LINE__))
#define SETTLE_NS (6 * NS_PER_S)
#define SLOW_NS (20 * NS_PER_S)

enum {
    FILES = 100,
    MANY_FILES = 700, /* each takes two bursts */
    BURSTS_KEPT = 1024,
    CALLS_MAX = 30, /* on files, for one XATTROP */
    FEW = 10        /* requests for the directory */
};

static struct mount mine, other;
static struct { /* what the second brick does */
    unsigned xattrops, single_syncs, shared_syncs, failed_fsyncs;
    unsigned failing_call; /* of the next durable XATTROP's calls on files; 0: none */
    int shared_error;
    uint64_t shared_delay_ns;
} second;

static int observe(struct call *call, enum fop op, const void *args, void *reply)
{
    const union fop_args *in = args;

    if (sim_self() != FIRST_BRICK + 1)
        return brick_call(call, op, args, reply);
    second.xattrops += op == FOP_XATTROP;
    second.single_syncs += op == FOP_FSYNC ||
                           (op == FOP_XATTROP && dict_get(in->xattrop.xdata, DURABLE_KEY));
    if (op == FOP_XATTROP && dict_get(in->xattrop.xdata, DURABLE_KEY) && second.failing_call) {
        sim_fail_at(sim_self(), SIM_FAIL_FILES, second.failing_call, false);
        second.failing_call = 0;
        int ret = brick_call(call, op, args, reply);
        sim_fail_at(sim_self(), SIM_FAIL_FILES, 0, false);
        return ret;
    }
    if (op != FOP_IPC || in->ipc.op != SYNC_ALL) {
        int ret = brick_call(call, op, args, reply);
        second.failed_fsyncs += op == FOP_FSYNC && ret < 0;
        return ret;
    }
    second.shared_syncs++;
    env_sleep(second.shared_delay_ns);
    return second.shared_error ?: brick_call(call, op, args, reply);
}

static void set_mode(struct mount *mount, struct fd *fd, uint32_t mode)
{
    const struct fsetattr_args in = { .fd = fd, .stat.mode = mode, .valid = VALID_MODE };
    struct fsetattr_reply out = { 0 };

    must(fop_fsetattr(mount->graph->top, &mount->call, &in, &out), "change the mode");
    fsetattr_reply_fini(&out);
}

static struct fd *copy_file(unsigned number)
{
    struct fd *fd;
    char name[16];

    snprintf(name, sizeof(name), "%u", number);
    must(mount_create(&mine, name, O_RDWR | O_EXCL, &fd), "create");
    must(mount_write(&mine, fd, &number, sizeof(number), 0), "write");
    set_mode(&mine, fd, 0640);
    return fd;
}

static void copy_files(unsigned count)
{
    for (unsigned number = 0; number < count; number++)
        fd_unref(copy_file(number));
}

static void restart_after_power_loss(unsigned first, unsigned count)
{
    for (unsigned brick = first; brick < first + count; brick++)
        sim_power_loss(FIRST_BRICK + brick);
    for (unsigned brick = first; brick < first + count; brick++)
        replicas_start_brick(brick);
}

/* Once the marks are gone, nothing would repair a copy that was not on disk. */
static void expect_files_to_survive(unsigned count)
{
    restart_after_power_loss(0, BRICKS);
    env_sleep(SETTLE_NS);
    replicas_await_bricks(&mine);
    replicas_heal();
    for (unsigned number = 0; number < count; number++) {
        AUTO(fd) fd = NULL;
        struct iatt stat;
        unsigned found = ~0u;
        char name[16];
        snprintf(name, sizeof(name), "%u", number);
        must(mount_lookup(&mine, name, &stat), "look up");
        must(mount_open(&mine, name, O_RDONLY, &fd), "open");
        must(mount_read(&mine, fd, &found, sizeof(found), 0), "read");
        expect(found == number && stat.mode == (S_IFREG | 0640));
    }
}

static void copied_files_share_one_sync_and_take_two_marks_each(void)
{
    copy_files(FILES);
    env_sleep(SETTLE_NS);
    expect(second.shared_syncs == 1 && second.single_syncs < FEW);
    expect(second.xattrops < 2 * FILES + FEW);
    expect_files_to_survive(FILES);
}

static void a_long_copy_syncs_before_it_runs_out_of_bursts(void)
{
    if (layout == ARBITER)
        return;
    ((struct replicate *)replicas_translator(&mine)->state)->cluster.bursts_idle_max = BURSTS_KEPT;
    copy_files(MANY_FILES);
    env_sleep(SETTLE_NS);
    expect(second.single_syncs < MANY_FILES / 10);
}

static void files_are_synced_singly_if_a_brick_cannot_sync_all(void)
{
    second.shared_error = -EOPNOTSUPP;
    copy_files(FILES);
    env_sleep(SETTLE_NS);
    expect(second.shared_syncs == 1 && second.single_syncs >= FILES);
    expect_files_to_survive(FILES);
}

static void a_brick_that_has_lost_power_is_not_taken_for_synced(void)
{
    must(mount_sync_root(&mine), "sync");
    copy_files(FILES);
    restart_after_power_loss(1, 1);
    env_sleep(SETTLE_NS);
    expect_files_to_survive(FILES);
}

static void change_mode_as_other(void *name)
{
    AUTO(fd) fd = NULL;

    if (!other.graph)
        replicas_mount(&other);
    replicas_await_bricks(&other);
    must(mount_open(&other, name, O_RDWR, &fd), "open");
    set_mode(&other, fd, 0640);
    must(mount_write(&other, fd, "", 1, sizeof(unsigned)), "write");
}

static void a_slow_shared_sync_delays_nobody(void)
{
    AUTO(fd) fd = NULL;

    second.shared_delay_ns = SLOW_NS;
    copy_files(FILES);
    while (second.shared_syncs == 0)
        env_sleep(10 * NS_PER_MS);
    const uint64_t start_ns = env_now_ns();
    must(mount_open(&mine, "1", O_RDWR, &fd), "open");
    must(mount_write(&mine, fd, "", 1, sizeof(unsigned)), "write");
    run_on(FIRST_CLIENT + 1, change_mode_as_other, "2");
    expect(env_now_ns() - start_ns < NS_PER_S / 2);
    env_sleep(SETTLE_NS);
    expect(second.single_syncs >= FILES); /* they have not waited for it for ever */
    env_sleep(SLOW_NS);
}

/* The kernel reports a failed write to one sync only, and the metadata's post-op comes first. */
static void a_failed_sync_of_the_metadata_counts_against_the_data(void)
{
    for (unsigned number = 0; number < CALLS_MAX && !second.failed_fsyncs; number++) {
        char name[16];
        snprintf(name, sizeof(name), "%u", number);
        fd_unref(copy_file(number));
        second.failing_call = number + 1;
        run_on(FIRST_CLIENT + 1, change_mode_as_other, name);
        env_sleep(SETTLE_NS);
    }
    expect(second.failed_fsyncs == 1);
    replicas_heal();
}

static void one_fsync_covers_data_and_mode(void)
{
    AUTO(fd) fd = copy_file(0);
    const struct fsync_args in = { .fd = fd, .datasync = 1 };
    struct fsync_reply out = { 0 };

    must(fop_fsync(mine.graph->top, &mine.call, &in, &out), "fdatasync");
    fsync_reply_fini(&out);
    expect(second.single_syncs == 1);
    must(mount_sync_root(&mine), "sync");
    expect_files_to_survive(1);
}

static void (*const scenarios[])(void) = {
    copied_files_share_one_sync_and_take_two_marks_each,
    a_long_copy_syncs_before_it_runs_out_of_bursts,
    files_are_synced_singly_if_a_brick_cannot_sync_all,
    a_brick_that_has_lost_power_is_not_taken_for_synced,
    a_slow_shared_sync_delays_nobody,
    one_fsync_covers_data_and_mode,
    a_failed_sync_of_the_metadata_counts_against_the_data,
};

static void client_main(void *arg)
{
    (void)arg;
    replicas_mount(&mine);
    replicas_await_bricks(&mine);
    scenarios[world_seed / 2]();
    env_sleep(SETTLE_NS);
    replicas_compare();
}

static void seed_main(void)
{
    brick_hook = observe;
    replicas_begin(world_seed % 2 ? ARBITER : REPLICA_3);
    run_on(FIRST_CLIENT, client_main, NULL);
}

int main(void)
{
    unsigned runs = 0, failed = 0;

    replicas_open();
    for (; runs < 2 * ARRAY_SIZE(scenarios); runs++)
        failed += seed_run(runs, seed_main) != 0;
    world_close();
    printf("%u passed, %u failed\n", runs - failed, failed);
    return failed ? 1 : 0;
}
