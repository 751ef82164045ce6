/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A user is made read-only and writable again in the middle of writes, while a brick may crash.
 * Invariants: once the command has replied, the user's writes are refused and others' are not. A
 * write that only some bricks have taken is healed, so that every brick returns the same. */
#include "bulk.h"
#include "damage_steps.h"
#include "rpc/command.h"

enum {
    USER = 4001,
    COLLEAGUE = 4002,
    PAGES = 16,
    ROUNDS = 4,
};

static bool is_writing, has_writer;

static void writer_run(void *unused)
{
    (void)unused;
    for (; is_writing; env_sleep(chance(400) * NS_PER_MS / 1000))
        (void)sectors_write_anywhere(); /* the checker knows what each may have done */
    has_writer = false;
}

static void user_switch(bool is_on)
{
    json_auto_t *reply = pool_command(json_pack("{s:s, s:i, s:b, s:b}", "command",
                                                "volume-read-only", "uid", USER, "on", is_on,
                                                "force", true));

    demand(command_number(reply, "ret", -1) == 0, "read-only");
}

static void round_run(void)
{
    const unsigned brick = chance(count_bricks());
    const bool crashes = count_bricks() > 1 && chance(2);

    first.call.uid = USER;
    must(sectors_write_page(0), "write before");
    is_writing = has_writer = true;
    run_later(0, writer_run, NULL);
    sleep_ms(chance(20));
    if (crashes)
        crash_brick(brick);
    user_switch(true);
    for (is_writing = false; has_writer;)
        sleep_ms(1);
    if (crashes)
        boot_brick(brick);
    heal_all();
    if (sectors_write_page(chance(PAGES)) != -EROFS)
        wrong("access: a read-only user's write is not refused");
    must(sectors_read_all(), "read as that user");
    first.call.uid = COLLEAGUE;
    must(sectors_write_page(chance(PAGES)), "write as a colleague");
    user_switch(false);
}

static void a_user_is_stopped_in_the_middle_of_writes(void)
{
    static const struct shape shapes[] = { { 1, 3, 0, 0 }, { 1, 3, 1, 0 }, { 1, 6, 0, 2 } };

    plugins_enable("write-through");
    begin_without_heal(shapes[world_seed % ARRAY_SIZE(shapes)]);
    sectors_create(PAGES);
    for (unsigned i = 0; i < ROUNDS; i++)
        round_run();
    first.call.uid = 0;
    heal_all();
    read_from_every_brick();
}

const struct scenario read_only_scenarios[] = {
    { "read-only-user", a_user_is_stopped_in_the_middle_of_writes },
    { 0 },
};
