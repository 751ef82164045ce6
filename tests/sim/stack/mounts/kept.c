/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the kernel fetches again after each kind of change. */
#include "contents.h"
#include "scenarios.h"

enum {
    SIZE = 30 * LINUX_PAGE,
    ROUNDS = 8,
    TAIL_BYTES = 5 * LINUX_PAGE, /* an append costs at most these */
};

static struct user reader, other;
static uint64_t fetched_before;

static void expect_fetched(uint64_t least, uint64_t most, const char *after)
{
    contents_check_stat(&reader, chance(2));
    contents_check_read(&reader, 0, LINUX_FILE_BYTES);
    const uint64_t bytes = linux_fetched_bytes(reader.machine->kernel) - fetched_before;
    if (bytes < least || bytes > most)
        wrong("%lu bytes are fetched after %s", bytes, after);
    fetched_before += bytes;
}

/* Long enough for checks, or for names and leases to expire. The file may be closed meanwhile. */
static void pass_time(void)
{
    const bool closes = chance(2);

    if (closes)
        user_close(&reader);
    sleep_ms(chance(2) ? 50 : 4000);
    if (closes)
        reader = user_open(reader.machine, O_RDWR);
}

/* The requests for reads end once they have cost as much as the pages. */
static void expect_end_of_hold(void)
{
    const struct linux_mount *kernel = reader.machine->kernel;

    contents_write(&reader, 0, LINUX_PAGE);
    contents_publish(&reader);
    sleep_ms(4000);
    const uint64_t before = linux_request_count(kernel, FUSE_GETATTR);
    for (unsigned i = 0; i < 200; i++)
        contents_check_read(&reader, 0, 1);
    if (linux_request_count(kernel, FUSE_GETATTR) > before + 30)
        wrong("every read of an unchanged file costs a request");
}

void mount_kept_pages_run(void)
{
    static const struct shape shapes[] = {
        { 1, 1, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 1, 0 },
        { 2, 3, 0, 0 }, { 1, 3, 0, 1 }, { 1, 6, 0, 2 },
    };

    machines_begin(shapes[world_seed % ARRAY_SIZE(shapes)], 2, false);
    reader = user_open(&machines[0], O_RDWR | O_CREAT);
    contents_write(&reader, 0, SIZE);
    contents_publish(&reader);
    expect_fetched(0, 0, "the file was written");
    other = user_open(&machines[1], O_WRONLY);
    for (unsigned i = 0; i < ROUNDS; i++) {
        contents_write(&reader, chance(SIZE - LINUX_PAGE), 1 + chance(LINUX_PAGE));
        expect_fetched(0, 0, "a write of the same mount");
        contents_publish(&reader);
        pass_time();
    }
    for (unsigned i = 0; i < ROUNDS; i++) {
        contents_write(&other, contents_size(), 1 + chance(LINUX_PAGE));
        contents_publish(&other);
        pass_time();
        expect_fetched(1, TAIL_BYTES, "another mount's append");
    }
    contents_write(&other, 0, 1);
    contents_publish(&other);
    pass_time();
    expect_fetched(SIZE, UINT64_MAX, "another mount's overwrite");
    expect_end_of_hold();
    expect_fetched(0, SIZE + LINUX_FILE_BYTES, "the end of the hold");
    contents_chmod(&other, 0600);
    contents_publish(&other);
    must(linux_link(other.thread, SHARED_NAME, "link"), "link");
    pass_time();
    expect_fetched(0, 0, "another mount's chmod and link");
}
