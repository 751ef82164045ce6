/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One brick misses a link or a rename, the next one misses a write, and then a name is removed. */
#include "../trace.h"
#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "fop/keys.h"
#include "steps.h"

/* By the seed: the volume, which bricks fail, and how and when the name goes. */
struct story {
    unsigned from, to; /* directories */
    unsigned file;
    unsigned early, late, failing; /* the first brick of each outage, and how many */
    bool is_dispersed, removes_in_outage, replaces;
    bool writer_crashes;
};

static struct story story_begin(void)
{
    static const struct shape shapes[] = {
        { 1, 3, 0, 1 }, { 1, 3, 0, 0 }, { 1, 3, 1, 0 }, { 1, 6, 0, 2 }
    };
    const struct shape shape = shapes[world_seed % 4];
    struct story story = { .failing = shape.replica / 3,
                           .is_dispersed = shape.redundancy > 0,
                           .removes_in_outage = world_seed / 4 % 2,
                           .replaces = world_seed / 8 % 2,
                           .writer_crashes = world_seed / 16 % 2 };

    begin_without_heal(shape);
    story.early = chance(3) * story.failing;
    story.late = (story.early + (1 + chance(2)) * story.failing) % shape.replica;
    story.from = make_directory(ROOT);
    story.to = (unsigned)must(name_create(&first, ROOT, NAME_P + 1, NULL), "mkdir");
    must(directory_sync(&first, ROOT), "sync a directory");
    story.file = make_file(story.from, NAME_A, 0);
    make_file(story.from, NAME_C, 0);
    make_file(story.to, NAME_C, 0);
    sleep_ms(3000);
    return story;
}

static void each_brick(void (*step)(unsigned brick), unsigned from, unsigned count)
{
    for (unsigned brick = from; brick < from + count; brick++)
        step(brick);
}

static void write_in_second_outage(const struct story *story)
{
    each_brick(crash_brick, story->late, story->failing);
    struct file *file = open_file(&second, story->file);
    must(file_write(file, 0), "write");
    must(file_sync(file), "sync");
    must(file_close(file), "close");
}

static void crash_writer(void *unused)
{
    (void)unused;
    if (host_life(second.client->program.host))
        fault_crash(second.client->program.host, false);
}

static int crash_writer_at_release(struct xlator *xl, struct call *call, enum fop op,
                                   const void *args, void *reply)
{
    if (op != FOP_XATTROP || !dict_get(*fop_args_xdata(op, args), COMPOUND_UNLOCK_KEY))
        return request_serve(xl, call, op, args, reply);
    run_later(0, crash_writer, NULL);
    sleep_ms(100);
    return -ENOTCONN;
}

/* The outage begins during a burst, which never ends. */
static void write_into_second_outage_and_crash(const struct story *story)
{
    struct file *file = open_file(&second, story->file);

    must(file_write(file, 0), "write");
    sleep_ms(300); /* until write-behind has sent it */
    request_hook = crash_writer_at_release;
    for (unsigned brick = story->late; brick < story->late + story->failing; brick++)
        fault_crash(admin_server(brick), false);
    write_and_sync(file);
    crash_writer(NULL);
    sleep_ms(1000);
    request_hook = NULL;
    file_close(file);
    env_sleep(2 * LINK_UNSYNCED_NS); /* after a recent link, a lookup would recover the file */
}

/* As a brick refuses if it cannot read the file's marks. */
static int refuse_without_gfid(struct xlator *xl, struct call *call, enum fop op, const void *args,
                               void *reply)
{
    const int ret = request_serve(xl, call, op, args, reply);

    if (ret == -ETOOMANYREFS)
        dict_remove(*fop_reply_xdata(op, reply), UNLESS_NEEDED_KEY);
    return ret;
}

static void write_in_second_outage_and_remove(const struct story *story, unsigned dir,
                                              bool may_be_refused)
{
    sleep_ms(3000);
    each_brick(boot_brick, story->early, story->failing);
    if (story->writer_crashes)
        write_into_second_outage_and_crash(story);
    else
        write_in_second_outage(story);
    sleep_ms(chance(2) * 3000);
    if (!story->removes_in_outage)
        each_brick(boot_brick, story->late, story->failing);
    request_hook = chance(2) ? refuse_without_gfid : NULL;
    const uint64_t began_ns = env_now_ns();
    const int ret = story->replaces ? name_rename(&first, dir, NAME_C, dir, NAME_A)
                                    : name_remove(&first, dir, NAME_A);
    request_hook = NULL;
    must(ret == -EBUSY && may_be_refused ? 0 : ret, "remove");
    if (env_now_ns() - began_ns > NS_PER_S)
        wrong("unavailable: the removal has waited for an absent brick");
    must(directory_sync(&first, dir), "sync a directory");
    if (story->removes_in_outage)
        each_brick(boot_brick, story->late, story->failing);
    server_boot(HEALER);
    run_verify();
}

/* As in a backup with `cp -al`. */
static void the_other_name_keeps_the_data(void)
{
    const struct story story = story_begin();
    unsigned dir = story.to;

    each_brick(crash_brick, story.early, story.failing);
    if (chance(2))
        dir = make_directory(dir);
    must(name_link(&first, story.file, dir, NAME_B), "link");
    must(directory_sync(&first, dir), "sync a directory");
    /* Too few bricks at hand know a new directory of a dispersed set. */
    write_in_second_outage_and_remove(&story, story.from,
                                      story.is_dispersed && story.removes_in_outage &&
                                          dir != story.to);
}

/* As in the rotation of logs. The old name on the stale brick looks like a second link. */
static void a_renamed_file_can_be_removed(void)
{
    const struct story story = story_begin();

    each_brick(crash_brick, story.early, story.failing);
    must(name_rename(&first, story.from, NAME_A, story.to, NAME_A), "rename");
    must(directory_sync(&first, story.from), "sync a directory");
    must(directory_sync(&first, story.to), "sync a directory");
    if (chance(2)) {
        must(name_remove(&first, story.from, NAME_C), "unlink");
        must(name_remove(&first, ROOT, NAME_P), "rmdir");
        must(directory_sync(&first, ROOT), "sync a directory");
    }
    write_in_second_outage_and_remove(&story, story.to, false);
}

const struct scenario missed_link_scenarios[] = {
    { "missed-link-then-write", the_other_name_keeps_the_data },
    { "missed-rename-then-write", a_renamed_file_can_be_removed },
    {},
};
