/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Mounts change names in turn while others keep them cached. Each change must show everywhere. */
#include "crashes/storm.h"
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

static uint64_t inode_at(const struct machine *machine, unsigned name)
{
    struct fuse_attr attr = { 0 };
    const int ret = linux_stat(linux_thread_new(machine->kernel), texts[name], &attr);

    if (ret < 0 && ret != -ENOENT)
        wrong("mount %u cannot find %s: %s", machine->index, texts[name], strerror(-ret));
    return attr.ino;
}

/* A change that a crash has interrupted fails with EIO, and has happened once or not at all. */
static bool is_open(const struct machine *machine, uint64_t began_ns, int ret)
{
    if (ret == -EIO && machine->died_ns >= began_ns)
        return true;
    must(ret, "change a name");
    return false;
}

static void create(const struct machine *machine, unsigned name)
{
    struct linux_thread *thread = linux_thread_new(machine->kernel);
    const uint64_t began_ns = env_now_ns();
    struct linux_file *file;
    struct fuse_attr attr;

    if (is_open(machine, began_ns, linux_open(thread, texts[name], O_WRONLY | O_CREAT, &file))) {
        inodes[name] = inode_at(&machines[1], name);
        return;
    }
    must(linux_fstat(thread, file, &attr), "stat");
    must(linux_close(thread, file), "close");
    inodes[name] = attr.ino;
}

static void change(const struct machine *machine)
{
    struct linux_thread *thread = linux_thread_new(machine->kernel);
    const unsigned name = chance(NAME_COUNT), other = chance(NAME_COUNT), kind = chance(3);
    const uint64_t began_ns = env_now_ns(), inode = inodes[name];

    world_note("mount %u: change %u of %s and %s", machine->index, kind, texts[name], texts[other]);
    if (!inode) {
        create(machine, name);
    } else if (kind == 0 && !inodes[other]) {
        if (!is_open(machine, began_ns, linux_link(thread, texts[name], texts[other])) ||
            inode_at(&machines[1], other))
            inodes[other] = inode;
    } else if (kind == 1 && inodes[other] != inode) {
        if (!is_open(machine, began_ns, linux_rename(thread, texts[name], texts[other])) ||
            inode_at(&machines[1], other) == inode) {
            inodes[other] = inode;
            inodes[name] = 0;
        }
    } else if (!is_open(machine, began_ns, linux_unlink(thread, texts[name])) ||
               !inode_at(&machines[1], name)) {
        inodes[name] = 0;
    }
}

static void check(const struct machine *machine, unsigned name)
{
    if (inode_at(machine, name) != inodes[name])
        wrong("a name is wrong: %s on mount %u", texts[name], machine->index);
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

/* While the first mount is dead, the others change what its kernel has cached. */
void crash_names_run(void)
{
    storm_begin(CLIENTS);
    for (unsigned i = chance(3); i > 0; i--)
        run_later(0, browse, &machines[0]);
    storm_start(STORM_CALM);
    for (unsigned i = 0; i < CHANGES || !storm_is_over(); i++) {
        change(&machines[machines[0].is_serving && chance(4) ? 0 : 1 + chance(CLIENTS - 1)]);
        for (unsigned j = chance(4 * NAME_COUNT); j > 0; j--)
            check(&machines[chance(machine_count)], chance(NAME_COUNT));
        sleep_ms(chance(2) ? 0 : chance(100));
    }
}
