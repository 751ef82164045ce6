/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Compound requests: how many round trips they take, and what a step that fails leaves behind. */
#include <fcntl.h>

#include "fop/call_mark.h"
#include "fop/compound.h"
#include "replicas.h"
#include "xlators/cluster/replicate/replicate.h"

#define expect(condition) ((condition) ? (void)0 : wrong("line %d: not so: " #condition, __LINE__))
#define ROUND_TRIP_NS (40 * NS_PER_MS)

static struct mount mine, other;
static enum fop refused_op;
static int refusal;
static bool cuts_off_writer; /* disconnect the other client when the refusal happens */
static unsigned writes;

/* Fails the next such operation on the second brick. */
static int refuse_once(struct call *call, enum fop op, const void *args, void *reply)
{
    writes += op == FOP_WRITEV;
    if (refusal && refused_op == FOP_XATTROP && call->mark)
        call->mark->carrier = NULL; /* so that it comes as an XATTROP */
    if (op != refused_op || sim_self() != FIRST_BRICK + 1 || !refusal)
        return brick_call(call, op, args, reply);
    int ret = refusal;
    refusal = 0;
    if (cuts_off_writer) {
        env_sleep(ROUND_TRIP_NS); /* until the other bricks have written */
        for (unsigned brick = 0; brick < BRICKS; brick++)
            link_cut(FIRST_CLIENT + 1, FIRST_BRICK + brick);
    }
    return ret;
}

static void write_and_close(struct mount *mount, struct fd *fd)
{
    struct flush_reply out = { 0 };

    must(mount_write(mount, fd, "data", 4, 0), "write");
    must(fop_flush(mount->graph->top, &mount->call, &(struct flush_args){ .fd = fd }, &out),
         "flush");
    flush_reply_fini(&out);
    fd_unref(fd);
}

static void create_write_close(const char *name)
{
    struct fd *fd;

    must(mount_create(&mine, name, O_WRONLY | O_EXCL, &fd), "create");
    write_and_close(&mine, fd);
}

static void write_as_other(void *name)
{
    struct fd *fd;

    if (!other.graph)
        replicas_mount(&other);
    replicas_await_bricks(&other);
    must(mount_open(&other, name, O_RDWR, &fd), "open");
    write_and_close(&other, fd);
}

static void fail_to_write_as_other(void *arg)
{
    AUTO(fd) fd = NULL;

    (void)arg;
    write_as_other("file");
    env_sleep(3 * NS_PER_S);
    must(mount_open(&other, "file", O_RDWR, &fd), "open");
    refused_op = FOP_INODELK;
    refusal = -EAGAIN;
    cuts_off_writer = true;
    expect(mount_write(&other, fd, "lost", 4, 4) == -ENOTCONN);
}

static void expect_no_lock_or_mark(void)
{
    run_on(FIRST_CLIENT + 1, write_as_other, "file");
    env_sleep(3 * NS_PER_S);
    replicas_compare();
}

static void a_new_file_takes_two_round_trips_and_a_first_write_one(void)
{
    struct fd *fd;

    for (unsigned brick = 0; brick < BRICKS; brick++)
        sim_slow(FIRST_CLIENT, FIRST_BRICK + brick, ROUND_TRIP_NS, 0);
    create_write_close("opens the directory's burst");
    uint64_t start_ns = env_now_ns();
    create_write_close("file");
    expect((env_now_ns() - start_ns) / ROUND_TRIP_NS == 2);

    env_sleep(3 * NS_PER_S);
    must(mount_open(&mine, "file", O_RDWR, &fd), "open");
    start_ns = env_now_ns();
    write_and_close(&mine, fd);
    expect((env_now_ns() - start_ns) / ROUND_TRIP_NS == 1);
}

/* Creates "file" with one block at the offset, and opens it again after its burst has ended. */
static struct fd *idle_file(uint64_t offset)
{
    struct fd *fd;

    must(mount_create(&mine, "file", O_WRONLY | O_EXCL, &fd), "create");
    must(mount_write(&mine, fd, "old.", 4, offset), "write");
    fd_unref(fd);
    env_sleep(3 * NS_PER_S);
    must(mount_open(&mine, "file", O_RDWR, &fd), "open");
    return fd;
}

static void a_large_file_is_locked_before_it_is_written(void)
{
    struct fd *fd = idle_file(UINT64_C(1) << 20);

    for (unsigned brick = 0; brick < BRICKS; brick++)
        sim_slow(FIRST_CLIENT, FIRST_BRICK + brick, ROUND_TRIP_NS, 0);
    uint64_t start_ns = env_now_ns();
    write_and_close(&mine, fd);
    expect((env_now_ns() - start_ns) / ROUND_TRIP_NS == 2);
}

static void a_brick_that_fails_the_first_write_is_healed(void)
{
    struct fd *fd = idle_file(0);

    refused_op = FOP_WRITEV;
    refusal = -EIO;
    write_and_close(&mine, fd);
    expect(refusal == 0);
    env_sleep(3 * NS_PER_S);
    replicas_heal();
}

static void a_first_write_that_reaches_only_some_bricks_is_healed(void)
{
    fd_unref(idle_file(0));
    run_on(FIRST_CLIENT + 1, fail_to_write_as_other, NULL);
    expect(refusal == 0);
    for (unsigned brick = 0; brick < BRICKS; brick++)
        link_mend(FIRST_CLIENT + 1, FIRST_BRICK + brick);
    env_sleep(60 * NS_PER_S);
    replicas_heal();
    replicas_compare();
}

static void blame(struct inode *inode, unsigned accuser, unsigned accused, int32_t count)
{
    struct replicate *rep = replicas_translator(&mine)->state;
    struct cluster_view view = view_internal(&rep->cluster, 0);
    struct mark_delta delta = { 0 };
    struct marks marks;

    delta.pending[accused][MARK_DATA] = count;
    must(marks_add(&view, BRICK_BIT(accuser), inode, &delta, &marks), "xattrop");
}

static void blame_each_other(struct inode *inode, int32_t count)
{
    for (unsigned accuser = 0; accuser < BRICKS; accuser++)
        for (unsigned accused = 0; accused < BRICKS; accused++)
            if (accuser != accused)
                blame(inode, accuser, accused, count);
}

static void a_file_in_split_brain_is_not_written(void)
{
    AUTO(fd) fd = idle_file(0);

    blame_each_other(fd->inode, 1);
    writes = 0;
    expect(mount_write(&mine, fd, "data", 4, 0) == -EIO);
    expect(writes == 0);
    env_sleep(3 * NS_PER_S);
    blame_each_other(fd->inode, -1);
}

static void fail_a_step(enum fop op, int error)
{
    struct fd *fd;

    create_write_close("opens the directory's burst");
    refused_op = op;
    refusal = error;
    create_write_close("file");
    expect(refusal == 0);

    env_sleep(10 * NS_PER_S);
    must(mount_open(&mine, "file", O_RDWR, &fd), "open");
    refusal = error;
    write_and_close(&mine, fd);
    expect(refusal == 0);
}

static void a_lock_that_one_brick_refuses_is_taken_again(void)
{
    fail_a_step(FOP_INODELK, -EAGAIN);
}

static void a_mark_that_one_brick_refuses_is_set_again(void)
{
    fail_a_step(FOP_XATTROP, -ENOSPC);
}

static void a_file_that_is_never_written_is_released(void)
{
    struct fd *fd;

    must(mount_create(&mine, "file", O_WRONLY | O_EXCL, &fd), "create");
    fd_unref(fd);
}

static void an_invalid_lock_is_refused(void)
{
    struct xlator *brick = first_child(replicas_translator(&mine));
    AUTO(dict) xdata = dict_new();
    AUTO(dict) deltas = dict_new();
    AUTO(fd) fd = NULL;
    struct xattrop_reply out = { 0 };

    must(mount_create(&mine, "file", O_RDONLY | O_EXCL, &fd), "create");
    must(dict_set_bytes(deltas, "trusted.afr.dirty", "\0\0\0\1", 4), "set");
    must(dict_set_str(xdata, COMPOUND_LOCK_KEY, replicas_translator(&mine)->name), "set");
    must(dict_set_int(xdata, COMPOUND_START_KEY, -1), "set");
    const struct xattrop_args in = { .inode = fd->inode, .dict = deltas, .xdata = xdata };
    expect(fop_xattrop(brick, &mine.call, &in, &out) == -EINVAL);
    xattrop_reply_fini(&out);
}

static void (*const scenarios[])(void) = {
    a_new_file_takes_two_round_trips_and_a_first_write_one,
    a_lock_that_one_brick_refuses_is_taken_again,
    a_mark_that_one_brick_refuses_is_set_again,
    a_file_that_is_never_written_is_released,
    an_invalid_lock_is_refused,
    a_large_file_is_locked_before_it_is_written,
    a_brick_that_fails_the_first_write_is_healed,
    a_first_write_that_reaches_only_some_bricks_is_healed,
    a_file_in_split_brain_is_not_written,
};

static void client_main(void *arg)
{
    (void)arg;
    replicas_mount(&mine);
    replicas_await_bricks(&mine);
    scenarios[world_seed / 2]();
    expect_no_lock_or_mark();
}

static void seed_main(void)
{
    brick_hook = refuse_once;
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
