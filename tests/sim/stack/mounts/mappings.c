/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Programs on several mounts store through mappings of one file. No store may be lost. */
#include <errno.h>
#include <string.h>

#include "../faults.h"
#include "contents.h"
#include "scenarios.h"

enum {
    MOUNTS = 3,
    ARRAY_BYTES = 5 * LINUX_PAGE + 100,
    SESSIONS = 4,
    COMMITS = 6,
    COUNTER_AT = 64,
    IN_USE_BYTE = 0, /* that each user of the shared memory locks for reading */
    WRITER_BYTE = 1,
};

static uint8_t promised[ARRAY_BYTES];
static unsigned row_bytes, running;

static void hand_over(void *machine)
{
    machine_hand_over(machine);
    running--;
}

static void restart_brick(void *unused)
{
    const unsigned server = admin_server(chance(pool_volume()->brick_count));

    (void)unused;
    fault_crash(server, false);
    sleep_ms(chance(2000));
    server_boot(server);
    running--;
}

static void start(uint64_t delay_ns, fiber_fn *fn, void *arg)
{
    running++;
    run_later(delay_ns, fn, arg);
}

static struct user open_file(struct machine *machine, int flags)
{
    struct user user = { machine, linux_thread_new(machine->kernel), .flags = flags };

    must(linux_open(user.thread, SHARED_NAME, flags, &user.file), "open");
    return user;
}

static void run_everywhere(fiber_fn *program, bool may_hand_over)
{
    static const struct shape shapes[] = {
        { 1, 1, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 1, 0 }, { 2, 3, 0, 0 }, { 1, 3, 0, 1 },
    };
    const unsigned shape = world_seed % ARRAY_SIZE(shapes);

    machines_begin(shapes[shape], MOUNTS, chance(2));
    struct user user = open_file(&machines[0], O_RDWR | O_CREAT);
    must(linux_pwrite(user.thread, user.file, promised, ARRAY_BYTES, 0), "write");
    must(linux_fsync(user.thread, user.file), "sync");
    must(linux_close(user.thread, user.file), "close");
    for (unsigned i = 0; i < MOUNTS; i++)
        start(chance(2) ? 0 : chance(50 * NS_PER_MS), program, &machines[i]);
    if (may_hand_over && chance(3) == 0)
        start(chance(200 * NS_PER_MS), hand_over, &machines[0]);
    else if (shape > 0 && chance(2))
        start(chance(200 * NS_PER_MS), restart_brick, NULL);
    for (unsigned waited_s = 0; running > 0; waited_s++) {
        if (waited_s == 600)
            wrong("the programs do not end");
        sleep_ms(1000);
    }
}

static void expect_promised(void)
{
    static uint8_t found[ARRAY_BYTES];

    contents_settle();
    for (unsigned i = 0; i < MOUNTS; i++) {
        struct user user = open_file(&machines[i], O_RDONLY);
        must(linux_pread(user.thread, user.file, found, ARRAY_BYTES, 0), "read");
        for (unsigned at = 0; at < ARRAY_BYTES; at++)
            if (found[at] != promised[at])
                wrong("mount %u has %u at byte %u, not %u", i, found[at], at, promised[at]);
        must(linux_close(user.thread, user.file), "close");
    }
}

/* --- an array, whose rows belong to the mounts in turn ---------------------------------------- */

static void row_change(const struct user *user)
{
    const unsigned row = chance(ARRAY_BYTES / row_bytes / MOUNTS) * MOUNTS + user->machine->index;
    const unsigned at = row * row_bytes;

    for (unsigned i = 0; i < row_bytes; i++)
        promised[at + i] = (uint8_t)(chance(4) ? chance(256) : promised[at + i]);
    must(linux_store(user->thread, user->file, promised + at, row_bytes, at), "store");
}

static void rows_main(void *machine)
{
    struct user user = open_file(machine, O_RDWR);

    linux_mmap(user.file);
    for (unsigned i = 0; i < 40; i++) {
        row_change(&user);
        if (chance(8) == 0)
            must(linux_fsync(user.thread, user.file), "msync");
        linux_evict(user.file, chance(LINUX_FILE_PAGES));
        sleep_ms(chance(10));
    }
    must(linux_close(user.thread, user.file), "close");
    running--;
}

void mount_mapped_rows_run(void)
{
    row_bytes = 1 + chance(chance(2) ? 16 : 1500);
    for (unsigned i = chance(2) ? 0 : ARRAY_BYTES; i < ARRAY_BYTES; i++)
        promised[i] = (uint8_t)chance(256);
    run_everywhere(rows_main, false);
    expect_promised();
}

/* --- a counter in shared memory, which is never synced ---------------------------------------- */

static int byte_lock(const struct user *user, int command, short type, off_t byte)
{
    return linux_fcntl(user->thread, user->file, command,
                       &(struct flock){ .l_type = type, .l_start = byte, .l_len = 1 });
}

/* As SQLite, it gives up after some tries. */
static bool commit(const struct user *user)
{
    uint8_t count;

    for (unsigned tries = 0; byte_lock(user, F_SETLK, F_WRLCK, WRITER_BYTE) < 0; tries++) {
        if (tries == 10)
            return false;
        sleep_ms(chance(20));
    }
    must(linux_splice(user->thread, user->file, &count, 1, COUNTER_AT), "load");
    if (count != promised[COUNTER_AT])
        wrong("mount %u finds %u commits of %u", user->machine->index, count, promised[COUNTER_AT]);
    promised[COUNTER_AT] = ++count;
    must(linux_store(user->thread, user->file, &count, 1, COUNTER_AT), "store");
    must(byte_lock(user, F_SETLK, F_UNLCK, WRITER_BYTE), "unlock");
    return true;
}

static void database_main(void *machine)
{
    for (unsigned done = 0; done < SESSIONS * COMMITS; sleep_ms(chance(100))) {
        struct user user = open_file(machine, O_RDWR);
        if (byte_lock(&user, chance(2) ? F_SETLK : F_SETLKW, F_RDLCK, IN_USE_BYTE) == 0) {
            linux_mmap(user.file);
            for (unsigned i = 0; i < COMMITS && commit(&user); i++, done++)
                sleep_ms(chance(20));
        }
        must(linux_close(user.thread, user.file), "close");
    }
    running--;
}

void mount_shared_memory_run(void)
{
    run_everywhere(database_main, true);
    expect_promised();
}
