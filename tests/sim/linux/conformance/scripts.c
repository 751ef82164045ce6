/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One script for each rule of Linux that the bridge relies on, or guards against. */
#include <errno.h>
#include <fcntl.h>

#include "conformance.h"

enum {
    P = LINUX_PAGE,
    SIZE = 3 * P + 100,
};

#define STEP(...) ((struct step){ .action = __VA_ARGS__ })
#define OPEN(number, how) STEP(DO_OPEN, .slot = (number), .name = "f", .flags = (how))
#define READ STEP(DO_READ, .count = DATA_BYTES)
#define SPLICE STEP(DO_SPLICE, .count = DATA_BYTES)
#define WRITE(at, bytes) STEP(DO_WRITE, .offset = (at), .count = (bytes), .flags = 'w')
#define FSTAT STEP(DO_FSTAT)
#define STAT(text) STEP(DO_STAT, .name = (text))
#define DROP_ATTRIBUTES STEP(DO_DROP, .offset = -1)
#define DROP_PAGES STEP(DO_DROP)

/* As another client does, but the mtime stays. */
static void change(char byte, uint64_t size)
{
    memset(served.data, 0, DATA_BYTES);
    memset(served.data, byte, size);
    served.size = size;
}

static void begin(void)
{
    change('a', SIZE);
    run(OPEN(0, O_RDWR));
    run(READ);
}

static void new_mtime_drops_pages(void)
{
    begin();
    change('b', SIZE);
    run(READ);
    run(DROP_ATTRIBUTES);
    run(READ);
    served.mtime++;
    run(DROP_ATTRIBUTES);
    run(SPLICE);
    run(READ);
}

static void new_size_drops_pages(void)
{
    begin();
    served.attr_timeout_s = 0;
    run(DROP_ATTRIBUTES);
    change('b', SIZE + 1);
    run(READ);
    change('c', P + 1);
    run(READ);
}

static void overtaken_reply_is_shown_but_ignored(void)
{
    begin();
    change('b', SIZE + P);
    served.mtime++;
    run(DROP_ATTRIBUTES);
    run_until(FUSE_GETATTR, FSTAT);
    run(DROP_ATTRIBUTES);
    resume();
    run(SPLICE);
    run(FSTAT);
    run(SPLICE);
}

static void replies_overtake_each_other(void)
{
    begin();
    run(DROP_ATTRIBUTES);
    change('b', SIZE + P);
    run_until(FUSE_GETATTR, READ);
    change('c', SIZE);
    run(FSTAT);
    resume();
}

static void write_overtakes_reply(void)
{
    begin();
    run(DROP_ATTRIBUTES);
    served.mtime++;
    run_until(FUSE_GETATTR, READ);
    run(WRITE(10, 10));
    resume();
    run(READ);
}

static void short_read_lowers_size(void)
{
    begin();
    run(DROP_PAGES);
    change('b', P + 5);
    run(SPLICE);
    change('c', SIZE);
    run(SPLICE);
}

static void overtaken_short_read_gives_zeros(void)
{
    begin();
    run(DROP_PAGES);
    change('b', P + 5);
    run_until(FUSE_READ, SPLICE);
    run(DROP_ATTRIBUTES);
    resume();
    run(STEP(DO_DROP, .offset = P + 5));
    run(SPLICE);
}

static void read_beyond_end_sets_its_offset(void)
{
    begin();
    run(DROP_PAGES);
    change('b', 5);
    run(STEP(DO_SPLICE, .count = 10));
    change('b', SIZE);
    run(STEP(DO_RAISE, .offset = SIZE));
    change('c', 5);
    run(STEP(DO_SPLICE, .offset = 2 * P, .count = 10));
    run(SPLICE);
}

static void failed_store_raises_size(void)
{
    begin();
    change('b', SIZE + 2 * P);
    run(STEP(DO_RAISE, .offset = SIZE + 2 * P));
    run(SPLICE);
    run(STEP(DO_DROP, .offset = SIZE));
    run(READ);
    run(STEP(DO_RAISE, .offset = 10));
    run(READ);
}

static void drop_takes_whole_pages(void)
{
    begin();
    change('b', SIZE);
    run(STEP(DO_DROP, .offset = 2 * P - 1, .count = 2));
    run(READ);
}

static void drop_waits_for_read(void)
{
    begin();
    run(DROP_PAGES);
    run_until(FUSE_READ, STEP(DO_SPLICE, .count = 10));
    run(STEP(DO_DROP, .offset = P));
    run(STEP(DO_RAISE, .offset = SIZE));
    resume();
    run_until(FUSE_WRITE, WRITE(P + 10, 10));
    run_blocked(DROP_PAGES);
    resume();
}

static void write_fills_whole_pages(void)
{
    change('a', SIZE);
    run(OPEN(0, O_RDWR));
    run(WRITE(10, 3 * P));
    run(SPLICE);
    run(WRITE(P - 5, P));
    served.mtime = 0;
    run(READ);
    run(WRITE(5 * P, P));
    served.mtime = 0;
    run(READ);
    run(WRITE(0, 1));
    run(READ);
}

static void written_page_can_be_refilled(void)
{
    begin();
    run_until(FUSE_WRITE, WRITE(0, P));
    change('a', SIZE);
    run(DROP_PAGES);
    run(SPLICE);
    resume();
    run(SPLICE);
}

static void extending_write_voids_replies(void)
{
    begin();
    run_until(FUSE_WRITE, WRITE(4 * P, P));
    run(DROP_ATTRIBUTES);
    run(READ);
    resume();
    run(SPLICE);
}

static void failed_write_stays_in_pages(void)
{
    begin();
    served.write_error = -ENOSPC;
    run(WRITE(P, 10));
    run(SPLICE);
}

static void direct_write_drops_its_pages(void)
{
    begin();
    served.open_flags |= FOPEN_DIRECT_IO;
    run(OPEN(1, O_WRONLY));
    run(STEP(DO_WRITE, .slot = 1, .offset = P, .count = 10, .flags = 'w'));
    run(SPLICE);
    run(OPEN(2, O_WRONLY | O_APPEND));
    run(STEP(DO_WRITE, .slot = 2, .count = 10, .flags = 'x'));
    run(SPLICE);
}

static void truncation_voids_short_read(void)
{
    begin();
    run(DROP_PAGES);
    run_until(FUSE_SETATTR, STEP(DO_TRUNCATE, .offset = P + 5));
    run(SPLICE);
    resume();
    run(SPLICE);
}

static void setattr_takes_mtime_and_keeps_pages(void)
{
    begin();
    change('b', SIZE);
    served.mtime++;
    run(STEP(DO_CHMOD, .flags = 0600));
    run(READ);
    change('c', SIZE + 1);
    run(STEP(DO_CHMOD, .flags = 0644));
    run(READ);
}

static void opens_drop_pages_and_locks_do_not(void)
{
    begin();
    change('b', SIZE);
    run(STEP(DO_FLOCK));
    run(OPEN(1, O_RDONLY));
    run(READ);
    run(STEP(DO_CLOSE, .slot = 1));
    served.open_flags = 0;
    run(DROP_ATTRIBUTES);
    run(OPEN(1, O_RDONLY));
    run(READ);
    run(OPEN(2, O_WRONLY | O_TRUNC));
    run(SPLICE);
    run(FSTAT);
}

static void lookups_carry_attributes(void)
{
    served.name_timeout_s = 0;
    begin();
    change('b', SIZE + 1);
    run_until(FUSE_LOOKUP, STAT("f"));
    run(DROP_ATTRIBUTES);
    change('b', SIZE);
    resume();
    run(SPLICE);
    served.mtime++;
    served.attr_timeout_s = 0;
    run(STAT("f"));
    run(SPLICE);
}

static void names_are_cached(void)
{
    run(STAT("f"));
    run(STAT("g"));
    memcpy(served.names[0], "g", 2);
    run(STAT("f"));
    run(STAT("g"));
    run(STEP(DO_FORGET_NAME, .name = "f"));
    run(STEP(DO_FORGET_NAME, .name = "g"));
    run(STEP(DO_FORGET_NAME, .name = "h"));
    run(STAT("f"));
    run(STAT("g"));
}

static void changes_of_names_hold_the_directory(void)
{
    begin();
    run(STEP(DO_LINK, .name = "f", .other = "g"));
    run(STAT("g"));
    run(STEP(DO_RENAME, .name = "g", .other = "h"));
    run(STAT("h"));
    run(STAT("g"));
    run_until(FUSE_UNLINK, STEP(DO_UNLINK, .name = "h"));
    run_blocked(STEP(DO_FORGET_NAME, .name = "f"));
    resume();
    run(STAT("h"));
    run(STAT("f"));
    run(STEP(DO_OPEN, .slot = 1, .name = "n", .flags = O_RDWR | O_CREAT));
    run(STAT("n"));
}

static void unanswered_requests_are_resent(void)
{
    begin();
    run_until(FUSE_WRITE, WRITE(P, 10));
    resend();
    resend();
    resume();
    run_until(FUSE_SETLKW, STEP(DO_LOCKF));
    resend();
    resume();
    run_until(FUSE_OPEN, OPEN(1, O_RDONLY));
    resend();
    resume();
}

static void resent_requests_keep_their_age_and_pages(void)
{
    begin();
    run(DROP_PAGES);
    run_until(FUSE_READ, STEP(DO_SPLICE, .count = 10));
    run_blocked(DROP_ATTRIBUTES);
    change('b', 5);
    resend();
    resume();
    run(DROP_PAGES);
    run_until(FUSE_WRITE, WRITE(10, 10));
    run_blocked(DROP_PAGES);
    resend();
    resume();
}

static void punch_drops_its_pages(void)
{
    begin();
    change('b', SIZE);
    run(STEP(DO_PUNCH, .offset = P, .count = P));
    run(SPLICE);
    run(READ);
}

static void direct_read_ignores_pages_and_size(void)
{
    begin();
    served.open_flags |= FOPEN_DIRECT_IO;
    run(OPEN(1, O_RDWR | O_DIRECT));
    change('b', SIZE + P);
    run(DROP_ATTRIBUTES);
    run(STEP(DO_READ, .slot = 1, .count = DATA_BYTES));
    run(SPLICE);
}

static void overlap(struct step step)
{
    run_until(FUSE_WRITE, WRITE(0, P));
    run_blocked(step);
    resume();
}

static void only_direct_overwrites_run_in_parallel(void)
{
    change('a', SIZE);
    served.open_flags |= FOPEN_DIRECT_IO | FOPEN_PARALLEL_DIRECT_WRITES;
    run(OPEN(0, O_RDWR | O_DIRECT));
    overlap(WRITE(P, P));
    overlap(WRITE(3 * P, P));
    overlap(STEP(DO_PUNCH, .offset = P, .count = P));
    overlap(STEP(DO_FSYNC));
    served.open_flags = FOPEN_KEEP_CACHE;
    run(OPEN(1, O_RDONLY));
    overlap(WRITE(P, P));
}

static void lock(int command, short type, off_t start, off_t bytes)
{
    run(STEP(DO_FCNTL, .flags = command,
             .range = { .l_type = type, .l_start = start, .l_len = bytes }));
}

/* Linux keeps no copy of the locks, so it neither joins requests nor omits any. */
static void ranges_go_to_the_server_as_they_are(void)
{
    begin();
    lock(F_SETLK, F_UNLCK, 0, 0);
    lock(F_SETLK, F_RDLCK, 2, 5);
    lock(F_SETLK, F_RDLCK, 2, 5);
    lock(F_SETLKW, F_WRLCK, 3, 1);
    lock(F_OFD_SETLK, F_RDLCK, 7, 0);
    lock(F_OFD_SETLKW, F_UNLCK, 4, 2);
    served.lock_error = -EAGAIN;
    lock(F_SETLK, F_WRLCK, 0, 0);
    served.conflict = (struct fuse_file_lock){ .type = F_UNLCK };
    lock(F_GETLK, F_WRLCK, 3, 1);
    served.conflict = (struct fuse_file_lock){ .start = 1, .end = 4, .type = F_RDLCK };
    lock(F_GETLK, F_WRLCK, 3, 1);
    served.conflict.end = INT64_MAX;
    lock(F_OFD_GETLK, F_WRLCK, 3, 0);
    run(STEP(DO_CLOSE));
}

/* Only a capability that cannot be removed stops it, and only after new attributes. */
static void passthrough_asks_only_for_a_capability(void)
{
    change('a', SIZE);
    server_use_passthrough();
    run(OPEN(0, O_RDWR));
    run(WRITE(0, P));
    served.has_capability = true;
    run(WRITE(P, 10));
    run(READ);
    run(FSTAT);
    run(WRITE(2 * P, 10));
    run(WRITE(2 * P, 10));
    run(READ);
    lock(F_SETLK, F_WRLCK, 0, 1);
    run(STEP(DO_FSYNC));
    served.open_flags |= FOPEN_DIRECT_IO;
    run(OPEN(1, O_RDWR));
    run(STEP(DO_READ, .slot = 1, .count = P));
    run(STEP(DO_CLOSE));
}

#define SCRIPT(function)                                                                           \
    {                                                                                              \
#function, function                                                                        \
    }

const struct script scripts[] = {
    SCRIPT(new_mtime_drops_pages),
    SCRIPT(new_size_drops_pages),
    SCRIPT(overtaken_reply_is_shown_but_ignored),
    SCRIPT(replies_overtake_each_other),
    SCRIPT(write_overtakes_reply),
    SCRIPT(short_read_lowers_size),
    SCRIPT(overtaken_short_read_gives_zeros),
    SCRIPT(read_beyond_end_sets_its_offset),
    SCRIPT(failed_store_raises_size),
    SCRIPT(drop_takes_whole_pages),
    SCRIPT(drop_waits_for_read),
    SCRIPT(write_fills_whole_pages),
    SCRIPT(written_page_can_be_refilled),
    SCRIPT(extending_write_voids_replies),
    SCRIPT(failed_write_stays_in_pages),
    SCRIPT(direct_write_drops_its_pages),
    SCRIPT(truncation_voids_short_read),
    SCRIPT(setattr_takes_mtime_and_keeps_pages),
    SCRIPT(opens_drop_pages_and_locks_do_not),
    SCRIPT(lookups_carry_attributes),
    SCRIPT(names_are_cached),
    SCRIPT(changes_of_names_hold_the_directory),
    SCRIPT(unanswered_requests_are_resent),
    SCRIPT(resent_requests_keep_their_age_and_pages),
    SCRIPT(punch_drops_its_pages),
    SCRIPT(direct_read_ignores_pages_and_size),
    SCRIPT(only_direct_overwrites_run_in_parallel),
    SCRIPT(ranges_go_to_the_server_as_they_are),
    SCRIPT(passthrough_asks_only_for_a_capability),
    { 0 },
};
