/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Mounts change names in turn while others keep them cached. Each change must show everywhere. */
#include "machine.h"
#include "scenarios.h"

enum {
    NAME_COUNT = 4,
    CHANGES = 25,
};

static const char *const texts[NAME_COUNT] = { "a", "b", "c", "d" };
static uint64_t inodes[NAME_COUNT]; /* 0: the name is missing */

static void browse(void *arg)
{
    struct linux_thread *thread = linux_thread_new(((struct machine *)arg)->kernel);
    struct fuse_attr attr;

    for (;; sleep_ms(chance(30)))
        linux_stat(thread, texts[chance(NAME_COUNT)], &attr);
}

static void create(struct linux_thread *thread, unsigned name)
{
    struct linux_file *file;
    struct fuse_attr attr;

    must(linux_open(thread, texts[name], O_WRONLY | O_CREAT, &file), "create");
    must(linux_fstat(thread, file, &attr), "stat");
    must(linux_close(thread, file), "close");
    inodes[name] = attr.ino;
}

static void change(const struct machine *machine)
{
    struct linux_thread *thread = linux_thread_new(machine->kernel);
    const unsigned name = chance(NAME_COUNT), other = chance(NAME_COUNT), kind = chance(3);

    world_note("mount %u: change %u of %s and %s", machine->index, kind, texts[name], texts[other]);
    if (!inodes[name]) {
        create(thread, name);
    } else if (kind == 0 && !inodes[other]) {
        must(linux_link(thread, texts[name], texts[other]), "link");
        inodes[other] = inodes[name];
    } else if (kind == 1 && inodes[other] != inodes[name]) {
        must(linux_rename(thread, texts[name], texts[other]), "rename");
        inodes[other] = inodes[name];
        inodes[name] = 0;
    } else {
        must(linux_unlink(thread, texts[name]), "unlink");
        inodes[name] = 0;
    }
}

static void check(const struct machine *machine, unsigned name)
{
    struct fuse_attr attr = { 0 };
    const int ret = linux_stat(linux_thread_new(machine->kernel), texts[name], &attr);

    if ((ret < 0 && ret != -ENOENT) || attr.ino != inodes[name])
        wrong("a name is wrong: %s on mount %u (%s)", texts[name], machine->index, strerror(-ret));
}

static void hand_over(void *machine)
{
    machine_hand_over(machine);
}

void mount_names_run(void)
{
    static const struct shape shapes[] = { { 1, 1, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 0, 1 } };

    machines_begin(shapes[chance(ARRAY_SIZE(shapes))], CLIENTS, chance(2));
    for (unsigned i = chance(3); i > 0; i--)
        run_later(0, browse, &machines[chance(machine_count)]);
    if (chance(3) == 0)
        run_later(chance(NS_PER_S), hand_over, &machines[0]);
    for (unsigned i = 0; i < CHANGES; i++) {
        change(&machines[chance(machine_count)]);
        for (unsigned j = chance(4 * NAME_COUNT); j > 0; j--)
            check(&machines[chance(machine_count)], chance(NAME_COUNT));
        sleep_ms(chance(12) ? 0 : chance(7000));
    }
}
