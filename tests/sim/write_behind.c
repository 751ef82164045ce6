/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* write-behind and read-ahead against a model of the file, while the brick is killed and cut off;
 * and single promises about errors and bounds.
 *
 *     sim-write-behind FIRST COUNT      the scenarios and COUNT seeds
 *     sim-write-behind SEED             replays one seed */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "world.h"

enum {
    FILE_BYTES = 3 << 20,
    BLOCK = 4096,
    RECORD_BYTES = 100,
    RECORDS = 600,
    STEPS = 40,
};

#define EXPECT(got, wanted) expect(#got, (got), (wanted))

static struct mount mounts[2];
static unsigned running;
static char model[FILE_BYTES + BUF_BYTES_MAX], found[sizeof(model)];
static uint64_t model_size;
static int write_error; /* of every WRITE on the brick */
static unsigned brick_writes, brick_reads;
static struct fop_target real_write, real_read;

static void expect(const char *what, long got, long wanted)
{
    if (got != wanted)
        wrong("%s is %ld, not %ld", what, got, wanted);
}

/* --- the brick and its clients ---------------------------------------------------------------- */

static int watched_write(struct xlator *xl, struct call *call, const struct writev_args *in,
                         struct writev_reply *out)
{
    brick_writes++;
    return write_error ? write_error : ((fop_writev_fn *)real_write.fn)(xl, call, in, out);
}

static int watched_read(struct xlator *xl, struct call *call, const struct readv_args *in,
                        struct readv_reply *out)
{
    brick_reads++;
    return ((fop_readv_fn *)real_read.fn)(xl, call, in, out);
}

static void watch(struct graph *graph)
{
    struct fop_target *targets = first_child(graph->top)->target;

    real_write = targets[FOP_WRITEV];
    real_read = targets[FOP_READV];
    targets[FOP_WRITEV].fn = (void (*)(void))watched_write;
    targets[FOP_READV].fn = (void (*)(void))watched_read;
}

static struct mount *mount_with(unsigned client, const char *options)
{
    static char text[1024];

    snprintf(text, sizeof(text),
             "end-volume\nvolume behind\n type performance/write-behind\n%s subvolumes client\n"
             "end-volume\nvolume ahead\n type performance/read-ahead\n subvolumes behind\n",
             options);
    mount_options = text;
    mount_begin(&mounts[client], 1);
    return &mounts[client];
}

static struct fd *open_file(struct mount *mount, uint32_t flags)
{
    struct fd *fd = NULL;
    int ret = mount_open(mount, "f", flags, &fd);

    if (ret == -ENOENT && (ret = mount_create(mount, "f", flags | O_EXCL, &fd)) >= 0)
        fd_unref(TAKE(fd));
    if (!fd) /* as a file that exists, whose first write is never held */
        ret = mount_open(mount, "f", flags, &fd);
    EXPECT(MIN(ret, 0), 0);
    return fd;
}

static int flush(struct mount *mount, struct fd *fd)
{
    struct flush_reply out = { 0 };
    int ret = fop_flush(mount->graph->top, &mount->call, &(struct flush_args){ .fd = fd }, &out);

    flush_reply_fini(&out);
    return ret;
}

/* Reads the brick's file into `found`, and returns its size. */
static long read_brick(void)
{
    char path[512];

    snprintf(path, sizeof(path), "%s/f", brick_directory());
    AUTO_FD fd = open(path, O_RDONLY | O_CLOEXEC);
    return read(fd, found, sizeof(found));
}

static void expect_model_on_brick(void)
{
    EXPECT(read_brick(), (long)model_size);
    EXPECT(memcmp(found, model, model_size), 0);
}

/* Updates the model if the write succeeds. */
static int write_at(struct mount *mount, struct fd *fd, uint64_t offset, uint32_t bytes)
{
    static char data[BUF_BYTES_MAX];

    memset(data, 1 + (int)chance(255), bytes);
    int ret = mount_write(mount, fd, data, bytes, offset);
    if (ret > 0) {
        memcpy(model + offset, data, (size_t)ret);
        model_size = MAX(model_size, offset + (uint64_t)ret);
    }
    memset(data, 0, bytes);
    return ret;
}

static void write_blocks(struct mount *mount, struct fd *fd, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        EXPECT(write_at(mount, fd, model_size, BLOCK), BLOCK);
}

static void expect_read(struct mount *mount, struct fd *fd, uint64_t offset, uint32_t bytes)
{
    long wanted = offset < model_size ? (long)MIN(model_size - offset, (uint64_t)bytes) : 0;

    EXPECT(mount_read(mount, fd, found, bytes, offset), wanted);
    EXPECT(memcmp(found, model + offset, (size_t)wanted), 0);
}

/* --- seeds ------------------------------------------------------------------------------------ */

static const char *some_options(void)
{
    static const char *const options[] = {
        "",
        " option strict-write-ordering on\n option flush-behind off\n",
        " option aggregate-size 1MB\n option window-size 4MB\n option trickling-writes off\n",
        " option aggregate-size 5KB\n",
    };
    return options[chance(ARRAY_SIZE(options))];
}

static uint32_t some_size(void)
{
    return 1 + chance(chance(8) ? 2 * BLOCK : BUF_BYTES_MAX / 4);
}

static void truncate_file(struct mount *mount, struct fd *fd)
{
    const struct ftruncate_args in = { .fd = fd, .offset = chance((uint32_t)model_size + 1) };
    struct ftruncate_reply out = { 0 };

    if (chance(4) == 0) {
        fd_unref(open_file(mount, O_RDWR | O_TRUNC));
        model_size = 0;
    } else {
        EXPECT(fop_ftruncate(mount->graph->top, &mount->call, &in, &out), 0);
        model_size = in.offset;
    }
    ftruncate_reply_fini(&out);
    memset(model + model_size, 0, sizeof(model) - model_size);
}

static void step(struct mount *mount, struct fd *fd, struct fd *appending)
{
    uint64_t offset = chance((uint32_t)model_size + 1);
    uint32_t bytes = some_size(), kind = chance(3);
    struct iatt stat;

    for (unsigned count = chance(20); count > 0 && MAX(offset, model_size) < FILE_BYTES; count--) {
        uint32_t size = some_size();
        EXPECT(write_at(mount, kind ? fd : appending, kind ? offset : model_size, size), size);
        offset = kind == 1 ? offset + size : chance((uint32_t)model_size + BLOCK);
    }
    offset = chance((uint32_t)model_size + 1);
    switch (chance(6)) {
    case 0:
        EXPECT(mount_lookup(mount, "f", &stat), 0);
        EXPECT((long)stat.size, (long)model_size);
        break;
    case 1:
        truncate_file(mount, fd);
        break;
    case 2:
        EXPECT(flush(mount, fd), 0);
        expect_model_on_brick();
        break;
    default:
        for (unsigned count = chance(12); count > 0 && offset < FILE_BYTES; count--) {
            expect_read(mount, fd, offset, bytes);
            offset += bytes;
            if (chance(8) == 0 && offset < FILE_BYTES)
                EXPECT(write_at(mount, fd, offset + chance(bytes), 1), 1);
        }
    }
}

static void follow_the_model(void *arg)
{
    struct mount *mount = mount_with(0, some_options());
    AUTO(fd) fd = open_file(mount, O_RDWR);
    AUTO(fd) appending = open_file(mount, O_WRONLY | O_APPEND);

    (void)arg;
    for (unsigned i = 0; i < STEPS; i++)
        step(mount, fd, appending);
    EXPECT(mount_fsync(mount, fd), 0);
    expect_model_on_brick();
    running--;
}

static void append_records(void *arg)
{
    unsigned client = sim_self() - CLIENT;
    struct mount *mount = mount_with(client, some_options());
    AUTO(fd) fd = open_file(mount, O_WRONLY | O_APPEND);
    char record[RECORD_BYTES + 1];

    (void)arg;
    for (unsigned i = 0; i < RECORDS; i++) {
        snprintf(record, sizeof(record), "%u%0*u", client, RECORD_BYTES - 1, i);
        EXPECT(mount_write(mount, fd, record, RECORD_BYTES, 0), RECORD_BYTES);
        if (chance(10) == 0)
            env_sleep(chance(5 * NS_PER_MS));
    }
    EXPECT(flush(mount, fd), 0);
    running--;
}

static void expect_whole_records_in_order(void)
{
    unsigned next[2] = { 0 };
    char record[RECORD_BYTES + 1];

    EXPECT(read_brick(), 2L * RECORDS * RECORD_BYTES);
    for (size_t at = 0; at < 2UL * RECORDS * RECORD_BYTES; at += RECORD_BYTES) {
        unsigned client = found[at] == '1';
        snprintf(record, sizeof(record), "%u%0*u", client, RECORD_BYTES - 1, next[client]++);
        EXPECT(memcmp(found + at, record, RECORD_BYTES), 0);
    }
}

static void disturb(void)
{
    unsigned client = CLIENT + chance(2);
    bool is_request_lost = chance(2);

    if (chance(2)) {
        sim_kill(BRICK);
        env_sleep(chance(NS_PER_S));
        EXPECT(brick_start(), 0);
        return;
    }
    sim_cut(is_request_lost ? client : BRICK, is_request_lost ? BRICK : client);
    env_sleep(chance(12) * NS_PER_S);
    sim_mend(client, BRICK);
    sim_mend(BRICK, client);
}

static void seed_story(void)
{
    bool appends = world_seed % 2;

    EXPECT(brick_start(), 0);
    running = 1 + appends;
    for (unsigned i = 0; i <= appends; i++)
        EXPECT(sim_start(CLIENT + i, "client", appends ? append_records : follow_the_model, NULL),
               0);
    for (unsigned faults = chance(4); running > 0;) {
        env_sleep(chance(60 * NS_PER_MS));
        if (faults > 0 && mounts[0].is_up && mounts[appends].is_up) {
            faults--;
            disturb();
        }
        if (env_now_ns() > 3600 * NS_PER_S)
            wrong("a client hangs");
    }
    if (appends)
        expect_whole_records_in_order();
}

/* --- scenarios -------------------------------------------------------------------------------- */

static void small_writes_are_merged(void *arg)
{
    struct mount *mount = mount_with(0, "");
    AUTO(fd) fd = open_file(mount, O_RDWR);

    (void)arg;
    write_blocks(mount, fd, 1);
    expect_model_on_brick(); /* the first is never held */
    write_blocks(mount, fd, 65);
    env_sleep(NS_PER_S / 10); /* the rest arrives without a close */
    expect_model_on_brick();
    EXPECT(brick_writes, 4);
}

static void synchronous_and_direct_writes_are_never_held(void *arg)
{
    static const uint32_t flags[] = { O_SYNC, O_DSYNC, O_DIRECT };
    struct mount *mount = mount_with(0, "");

    (void)arg;
    for (unsigned i = 0; i < 4 * ARRAY_SIZE(flags); i++) {
        AUTO(fd) fd = open_file(mount, O_RDWR | flags[i / 4]);
        write_blocks(mount, fd, 1 + i % 4);
        expect_model_on_brick();
    }
}

static void a_failure_is_reported_by_write_close_and_fsync(void *arg)
{
    struct mount *mount = mount_with(0, "");
    AUTO(fd) fd = open_file(mount, O_RDWR);
    AUTO(fd) other = open_file(mount, O_RDONLY);

    (void)arg;
    write_blocks(mount, fd, 1);
    write_error = -EIO;
    write_blocks(mount, fd, 1);
    env_sleep(NS_PER_S);
    write_error = 0;
    EXPECT(write_at(mount, fd, model_size, BLOCK), -EIO);
    EXPECT(read_brick(), BLOCK);
    EXPECT(flush(mount, fd), -EIO);
    EXPECT(flush(mount, fd), -EIO);
    EXPECT(mount_fsync(mount, other), -EIO);
    EXPECT(mount_fsync(mount, fd), -EIO);
    EXPECT(mount_fsync(mount, fd), 0);
    EXPECT(flush(mount, fd), 0);
}

static void close_reports_a_new_file_that_found_no_space(void *arg)
{
    struct mount *mount = mount_with(0, "");
    AUTO(fd) fd = NULL;

    (void)arg;
    EXPECT(MIN(mount_create(mount, "f", O_WRONLY | O_EXCL, &fd), 0), 0);
    write_error = -ENOSPC;
    write_blocks(mount, fd, 1);
    EXPECT(flush(mount, fd), -ENOSPC);
    EXPECT(read_brick(), 0);
}

static void writes_that_found_no_space_are_kept_until_fsync(void *keeps_after_fsync)
{
    struct mount *mount = mount_with(0, keeps_after_fsync
                                            ? " option resync-failed-syncs-after-fsync on\n"
                                            : "");
    AUTO(fd) fd = open_file(mount, O_RDWR);

    for (unsigned syncs = 0; syncs < 2; syncs++) {
        env_sleep(NS_PER_S); /* a write just after a sync would be held */
        write_blocks(mount, fd, 1);
        write_error = -ENOSPC;
        write_blocks(mount, fd, 3);
        env_sleep(NS_PER_S);
        EXPECT(write_at(mount, fd, model_size, BLOCK), -ENOSPC);
        if (syncs)
            EXPECT(mount_fsync(mount, fd), -ENOSPC);
        write_error = 0;
        EXPECT(mount_fsync(mount, fd), 0);
        if (syncs && !keeps_after_fsync)
            model_size -= 3UL * BLOCK;
        expect_model_on_brick();
    }
}

static void the_resync_option_keeps_them_longer(void *arg)
{
    (void)arg;
    writes_that_found_no_space_are_kept_until_fsync(&arg);
}

static void mend_later(void *arg)
{
    (void)arg;
    env_sleep(NS_PER_S);
    if (model_size < 512UL * 1024 || model_size > (512UL + 128 + 4) * 1024)
        wrong("%llu bytes were acknowledged", (unsigned long long)model_size);
    sim_mend(CLIENT, BRICK);
}

static void the_window_bounds_what_is_held(void *arg)
{
    struct mount *mount = mount_with(0, " option window-size 512KB\n");
    AUTO(fd) fd = open_file(mount, O_RDWR);

    (void)arg;
    write_blocks(mount, fd, 1);
    sim_cut(CLIENT, BRICK);
    EXPECT(fiber_start("mend", mend_later, NULL), 0);
    write_blocks(mount, fd, 512);
    EXPECT(mount_lock(mount, fd, LOCK_TRY, true), 0);
    expect_model_on_brick();
}

static void read_ahead_saves_requests_and_ends_with_an_open(void *arg)
{
    struct mount *mount = mount_with(0, ""), *writer = mount_with(1, "");
    AUTO(fd) fd = open_file(mount, O_RDWR);
    AUTO(fd) other = open_file(writer, O_RDWR);

    (void)arg;
    write_blocks(mount, fd, 512);
    for (uint64_t block = 0; block < 256; block++)
        expect_read(mount, fd, block * BLOCK, BLOCK);
    if (brick_reads > 2 + 8 + 4)
        wrong("%u READ requests for 1 MiB", brick_reads);
    EXPECT(write_at(writer, other, 256UL * BLOCK, BLOCK), BLOCK);
    EXPECT(flush(writer, other), 0);
    fd_unref(open_file(mount, O_RDONLY));
    expect_read(mount, fd, 256UL * BLOCK, BLOCK);
}

static void (*const scenarios[])(void *arg) = {
    small_writes_are_merged,
    synchronous_and_direct_writes_are_never_held,
    a_failure_is_reported_by_write_close_and_fsync,
    close_reports_a_new_file_that_found_no_space,
    writes_that_found_no_space_are_kept_until_fsync,
    the_resync_option_keeps_them_longer,
    the_window_bounds_what_is_held,
    read_ahead_saves_requests_and_ends_with_an_open,
};

static void scenario_story(void)
{
    brick_prepare = watch;
    EXPECT(brick_start(), 0);
    application_run(scenarios[world_seed], NULL);
}

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    unsigned runs = 0, failed = 0;

    world_is_loud = argc == 2;
    world_open();
    for (; !world_is_loud && runs < ARRAY_SIZE(scenarios); runs++)
        failed += seed_run(runs, scenario_story) != 0;
    for (uint64_t seed = first; seed < first + count; seed++, runs++)
        failed += seed_run(seed, seed_story) != 0;
    world_close();
    printf("%u passed, %u failed\n", runs - failed, failed);
    return failed ? 1 : 0;
}
