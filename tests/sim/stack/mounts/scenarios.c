/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Programs on several mounts share one file. */
#include "scenarios.h"

#include <stdlib.h>

#include "../plugins.h"
#include "contents.h"
#include "crashes/storm.h"

enum {
    TURNS = 30,
    WRITE_MAX = 3 * LINUX_PAGE,
};

enum habit { /* of a program in the background; bits */
    READS = 1,
    SPLICES = 2,
    STATS = 4,
    REOPENS = 8,
    LOCKS = 16,
    HABITS = 32,
};

static struct user users[CLIENTS];
static unsigned habits, writing_machines;
static uint32_t span; /* of the offsets */

/* --- in the background ------------------------------------------------------------------------ */

static void read_some(struct user *user)
{
    if (chance(2))
        contents_check_read(user, 0, LINUX_FILE_BYTES);
    else
        contents_check_read(user, chance(span), 1 + chance(WRITE_MAX));
}

static void follow_habit(struct user *user, unsigned habit)
{
    uint8_t byte;

    if (habit == LOCKS && !user->machine->may_fail) {
        must(linux_flock(user->thread, user->file, F_RDLCK), "lock");
        contents_check_read(user, 0, LINUX_FILE_BYTES);
        must(linux_flock(user->thread, user->file, F_UNLCK), "unlock");
    } else if (habit == SPLICES) {
        linux_evict(user->file, chance(LINUX_FILE_PAGES));
        linux_splice(user->thread, user->file, &byte, 1, chance(span));
    } else if (habit == STATS) {
        contents_check_stat(user, chance(2));
    } else {
        read_some(user);
    }
}

static void background_main(void *machine)
{
    struct user user = { 0 };

    for (unsigned steps = 1;; steps++) {
        unsigned habit;
        do
            habit = habits & 1U << chance(5);
        while (!habit);
        if (habit == REOPENS)
            user_close(&user);
        if (!user.file)
            user = user_open(machine, O_RDONLY);
        if (user.file)
            follow_habit(&user, habit);
        env_sleep(chance(steps % 64 == 0 ? 300 * NS_PER_MS
                         : chance(3)     ? 300 * NS_PER_US
                                         : 20 * NS_PER_MS));
    }
}

static void hand_over(void *machine)
{
    machine_hand_over(machine);
}

static void cut_off(void *arg)
{
    struct machine *machine = arg;

    world_note("mount %u is cut off", machine->index);
    host_unplug(machine->host);
    sleep_ms(chance(5000));
    host_plug(machine->host);
}

static void begin_sharing(unsigned count, unsigned chosen_habits)
{
    static const struct shape shapes[] = {
        { 1, 1, 0, 0 }, { 1, 1, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 0, 1 }
    };

    if (chance(4) == 0)
        plugins_enable("write-through");
    if (chance(10) == 0)
        plugins_enable("shard");
    machines_begin(shapes[chance(ARRAY_SIZE(shapes))], count, chance(4));
    span = chance(2) ? 5 * LINUX_PAGE : LINUX_FILE_BYTES - WRITE_MAX;
    habits = chosen_habits;
    writing_machines = count;
    world_note("habits %#x", habits);
    for (unsigned i = 0; i < count; i++)
        users[i] = user_open(&machines[i], O_RDWR | O_CREAT);
}

static void maybe_hand_over(void)
{
    if (chance(4) == 0)
        run_later(chance(NS_PER_S), hand_over, &machines[0]);
}

static void start_background(unsigned machine, unsigned count)
{
    while (count-- > 0)
        run_later(0, background_main, &machines[machine]);
}

/* --- changes ---------------------------------------------------------------------------------- */

static uint32_t write_size(void)
{
    return chance(3) ? 1 + chance(WRITE_MAX) : LINUX_PAGE;
}

static void overwrite(struct user *user)
{
    const uint32_t offset = chance(span);

    contents_write(user, chance(2) ? offset : offset / LINUX_PAGE * LINUX_PAGE, write_size());
}

static void append(struct user *user)
{
    if (contents_size() < span)
        contents_write(user, contents_size(), write_size());
}

static void write_through_new_open(struct machine *machine)
{
    static const int flags[] = { O_WRONLY, O_WRONLY | O_APPEND, O_WRONLY | O_TRUNC };
    struct user user = user_open(machine, flags[chance(ARRAY_SIZE(flags))]);

    (user.flags == O_WRONLY ? overwrite : append)(&user);
    user_close(&user);
}

static void change(struct user *user, unsigned kinds)
{
    switch (chance(kinds)) {
    case 0:
    case 1:
        return append(user);
    case 2:
        return contents_chmod(user, chance(2) ? 0600 : 0644);
    case 3:
    case 4:
        return overwrite(user);
    case 5:
        return write_through_new_open(user->machine);
    case 6:
        return chance(8) ? overwrite(user) : contents_rewrite_quietly(user, 0, write_size());
    default:
        return contents_truncate(user, chance(span));
    }
}

static void look(struct user *user)
{
    if (chance(6) == 0) {
        user_close(user);
        sleep_ms(chance(2) ? 0 : chance(50));
    }
    if (!user->file)
        *user = user_open(user->machine, O_RDWR);
    if (user->file && chance(4) == 0)
        contents_check_stat(user, chance(2));
    if (user->file)
        read_some(user);
}

static void end_sharing(void)
{
    contents_settle();
    for (unsigned i = 0; i < writing_machines; i++)
        contents_check_splice(&users[i]);
}

/* favourite: in how many turns of eight the first mount is the writer anyway. */
static void take_turns(unsigned favourite)
{
    const unsigned kinds = 3 + chance(8);

    for (unsigned turn = 0; turn < TURNS; turn++) {
        struct user *writer = &users[chance(8) < favourite ? 0 : chance(writing_machines)];
        for (unsigned i = 1 + chance(3); i > 0; i--) {
            change(writer, kinds);
            if (chance(2))
                read_some(writer);
        }
        contents_publish(writer);
        for (unsigned i = chance(4); i > 0; i--)
            look(&users[chance(writing_machines)]);
        sleep_ms(chance(8) ? 0 : chance(chance(4) ? 50 : 2500));
    }
    end_sharing();
}

/* --- scenarios -------------------------------------------------------------------------------- */

static void turns_run(void)
{
    begin_sharing(CLIENTS, 1 + chance(HABITS - 1));
    maybe_hand_over();
    for (unsigned i = 0; i < CLIENTS; i++)
        start_background(i, chance(3));
    if (chance(4) == 0) {
        machines[--writing_machines].may_fail = true;
        run_later(chance(NS_PER_S), cut_off, &machines[writing_machines]);
    }
    take_turns(chance(8));
}

static void one_writer_run(void)
{
    begin_sharing(2, 1 + chance(HABITS - 1));
    maybe_hand_over();
    start_background(0, 1 + chance(3));
    start_background(1, chance(2));
    take_turns(8);
}

/* A reply to chmod has the mtime of the other mount's write, and drops no page. With shards, a
 * write gets the lease back before the mount has checked its pages. */
static void chmod_run(void)
{
    if (chance(4))
        plugins_enable("shard");
    begin_sharing(2, READS | STATS);
    start_background(0, chance(2));
    for (unsigned turn = 0; turn < TURNS; turn++) {
        struct user *writer = &users[chance(2)];
        if (chance(4))
            (chance(2) ? overwrite : append)(writer);
        contents_chmod(writer, 0644);
        contents_check_read(writer, 0, LINUX_FILE_BYTES);
        contents_publish(writer);
        sleep_ms(chance(4) ? 0 : chance(2500));
    }
    end_sharing();
}

static void locks_run(void)
{
    struct user *writer = &users[1];

    begin_sharing(2, LOCKS);
    maybe_hand_over();
    start_background(0, 3);
    for (unsigned turn = 0; turn < TURNS; turn++) {
        must(linux_flock(writer->thread, writer->file, F_WRLCK), "lock");
        contents_truncate(writer, 0);
        contents_write(writer, 0, 1 + chance(chance(2) ? span : LINUX_PAGE));
        contents_publish(writer);
        must(linux_flock(writer->thread, writer->file, F_UNLCK), "unlock");
        env_sleep(chance(2 * NS_PER_MS));
    }
    end_sharing();
}

/* Reads that run while the file is shortened may end in zeros, unless MORTAR_SIM_STRICT is set. */
static void rotated_log_run(void)
{
    struct user *writer = &users[1];

    contents_tolerate_zeros = !getenv("MORTAR_SIM_STRICT");
    begin_sharing(2, READS);
    maybe_hand_over();
    start_background(0, 1 + chance(2));
    for (unsigned turn = 0; turn < TURNS; turn++) {
        for (unsigned i = 1 + chance(6); i > 0; i--)
            append(writer);
        contents_truncate(writer, chance((uint32_t)contents_size()));
        contents_publish(writer);
        sleep_ms(chance(2) ? 0 : chance(50));
    }
    end_sharing();
}

/* The mount that crashes only reads, so none of its calls may fail or show anything old. */
static void crash_readers_run(void)
{
    struct user *writer = &users[1];
    const unsigned kinds = 3 + chance(8);

    begin_sharing(2, 1 + chance(HABITS - 1));
    start_background(0, 1 + chance(3));
    storm_start(STORM_CALM);
    for (unsigned turn = 0; turn < TURNS || !storm_is_over(); turn++) {
        change(writer, kinds);
        contents_publish(writer);
        if (machines[0].is_serving)
            look(&users[0]);
        sleep_ms(chance(machines[0].is_serving ? 30 : 600));
    }
    end_sharing();
}

static void read_all(void *user)
{
    contents_check_read(user, 0, LINUX_FILE_BYTES);
}

/* A READ waits for the new process, while another mount shortens the file. */
static void crash_shortened_run(void)
{
    contents_tolerate_zeros = false;
    begin_sharing(2, READS);
    contents_write(&users[1], 0, span);
    contents_publish(&users[1]);
    contents_settle();
    read_all(&users[0]);
    for (unsigned i = 0; i < LINUX_FILE_PAGES; i++)
        linux_evict(users[0].file, i);
    machine_kill(&machines[0]);
    storm_spawn(read_all, &users[0]);
    contents_truncate(&users[1], chance(span));
    contents_publish(&users[1]);
    machine_recover(&machines[0]);
    storm_await();
    end_sharing();
}

const struct scenario mount_crash_scenarios[] = {
    { "crash-appends", crash_appends_run },
    { "crash-files", crash_files_run },
    { "crash-held-image", crash_held_image_run },
    { "crash-image", crash_image_run },
    { "crash-locks", crash_locks_run },
    { "crash-names", crash_names_run },
    { "crash-readers", crash_readers_run },
    { "crash-shortened", crash_shortened_run },
    { 0 },
};

const struct scenario mount_scenarios[] = {
    { "mount-turns", turns_run },
    { "mount-one-writer", one_writer_run },
    { "mount-chmod", chmod_run },
    { "mount-locks", locks_run },
    { "mount-lost-lock", mount_lost_lock_run },
    { "mount-rotated-log", rotated_log_run },
    { "mount-kept-pages", mount_kept_pages_run },
    { "mount-mapped-rows", mount_mapped_rows_run },
    { "mount-shared-memory", mount_shared_memory_run },
    { "mount-names", mount_names_run },
    { 0 },
};
