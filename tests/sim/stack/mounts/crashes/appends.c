/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Two mounts append records to one file. None may be there twice, and each synced one must be. */
#include "../scenarios.h"
#include "storm.h"

#define NAME "log"

enum {
    RECORD_BYTES = 64,
    RECORDS_MAX = LINUX_FILE_BYTES / RECORD_BYTES,
    WORDS = RECORD_BYTES / sizeof(uint32_t),
    BATCH_MAX = 4,
};

static bool is_synced[RECORDS_MAX + 1];
static uint32_t record_count;

static bool has_succeeded(const struct machine *machine, int ret, const char *what)
{
    if (ret != -EIO || !machine->died_ns)
        must(ret, what);
    return ret >= 0;
}

static bool append_batch(const struct machine *machine, struct linux_thread *thread,
                         struct linux_file *file)
{
    uint32_t numbers[BATCH_MAX], record[WORDS];
    const unsigned count = 1 + chance(BATCH_MAX);

    for (unsigned i = 0; i < count; i++) {
        numbers[i] = ++record_count;
        for (unsigned word = 0; word < WORDS; word++)
            record[word] = numbers[i];
        tell("mount %u appends record %u", machine->index, numbers[i]);
        if (!has_succeeded(machine, linux_pwrite(thread, file, record, RECORD_BYTES, 0), "append"))
            return false;
    }
    if (!has_succeeded(machine, linux_fsync(thread, file), "sync"))
        return false;
    for (unsigned i = 0; i < count; i++)
        is_synced[numbers[i]] = true;
    return true;
}

static bool goes_on(void)
{
    return !storm_is_over() && record_count < RECORDS_MAX - CLIENTS * BATCH_MAX;
}

static void appender_main(void *arg)
{
    const struct machine *machine = arg;
    struct linux_thread *thread = linux_thread_new(machine->kernel);
    struct linux_file *file;

    while (goes_on()) {
        must(linux_open(thread, NAME, O_WRONLY | O_APPEND, &file), "open");
        while (goes_on() && append_batch(machine, thread, file))
            storm_pause();
        has_succeeded(machine, linux_close(thread, file), "close");
    }
}

static void check_log(const struct machine *machine)
{
    static uint32_t records[RECORDS_MAX][WORDS];
    struct linux_thread *thread = linux_thread_new(machine->kernel);
    bool is_seen[RECORDS_MAX + 1] = { 0 };
    struct linux_file *file;

    must(linux_open(thread, NAME, O_RDONLY, &file), "open");
    const int bytes = must(linux_pread(thread, file, records, sizeof(records), 0), "read");
    for (int i = 0; i * RECORD_BYTES < bytes; i++) {
        const uint32_t number = records[i][0];
        if (number == 0 || number > record_count || records[i][WORDS - 1] != number)
            wrong("a record is damaged: at %d on mount %u", i * RECORD_BYTES, machine->index);
        if (is_seen[number])
            wrong("a record is there twice: %u", number);
        is_seen[number] = true;
    }
    for (uint32_t number = 1; number <= record_count; number++)
        if (is_synced[number] && !is_seen[number])
            wrong("a synced record is lost: %u on mount %u", number, machine->index);
}

void crash_appends_run(void)
{
    struct linux_file *file;

    storm_begin(2);
    struct linux_thread *thread = linux_thread_new(machines[1].kernel);
    must(linux_open(thread, NAME, O_RDWR | O_CREAT, &file), "create");
    must(linux_close(thread, file), "close");
    storm_start(chance(2) ? STORM_CALM : STORM_BARRIER);
    for (unsigned i = 1 + chance(2); i > 0; i--)
        storm_spawn(appender_main, &machines[0]);
    if (chance(2))
        storm_spawn(appender_main, &machines[1]);
    storm_await();
    check_log(&machines[1]);
    check_log(&machines[0]);
}
