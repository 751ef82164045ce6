/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A service guards its files with a lock file. Its host is cut off, the service starts on another,
 * and the first returns. Once the second has the lock, no change of the first takes effect. A
 * program without a lock goes on beside it, and so does a holder whose lock nobody has wanted. */
#include "../plugins.h"
#include "crashes/storm.h"
#include "scenarios.h"

enum {
    FILES = 4, /* so that several sets have one */
    OLD = 1,
    NEW = 2,
    RECONNECT_MS = 12000,
};

struct service {
    struct linux_thread *thread;
    struct linux_file *lock, *data[FILES];
};

static const char *const data_names[FILES] = { "a", "b", "c", "d" };
static const char *const owned_names[FILES] = { "e", "f", "g", "h" };
static typeof(linux_flock) *lock_call;
static bool is_ending;

static int page_write(struct linux_thread *thread, struct linux_file *file, uint8_t value)
{
    const uint8_t page[LINUX_PAGE] = { value };

    return linux_pwrite(thread, file, page, sizeof(page), 0);
}

static struct service service_start(const struct machine *machine, const char *lock_name)
{
    struct service own = { .thread = linux_thread_new(machine->kernel) };

    must(linux_open(own.thread, lock_name, O_RDWR | O_CREAT, &own.lock), "open the lock file");
    must(lock_call(own.thread, own.lock, F_WRLCK), "lock");
    return own;
}

static void data_open(struct service *own, int flags)
{
    for (unsigned i = 0; i < FILES; i++)
        must(linux_open(own->thread, data_names[i], flags | O_CREAT, &own->data[i]), "open");
}

/* It ignores all errors, and ends without a sync. */
static void old_service_main(void *arg)
{
    struct service *own = arg;
    const uint32_t pause_ms = chance(2) ? 200 : 30000;

    for (; !is_ending; sleep_ms(chance(4) ? chance(pause_ms) : 0)) {
        const unsigned i = chance(FILES);
        if (chance(8) == 0)
            linux_unlink(own->thread, owned_names[i]);
        else if (chance(8) == 0)
            linux_ftruncate(own->thread, own->data[i], 0);
        else
            page_write(own->thread, own->data[i], OLD);
    }
    linux_close(own->thread, own->lock);
    for (unsigned i = 0; i < FILES; i++)
        linux_close(own->thread, own->data[i]);
}

static void new_service_commit(struct service *own)
{
    struct linux_file *file;

    data_open(own, O_RDWR | O_DIRECT);
    for (unsigned i = 0; i < FILES; i++) {
        must(page_write(own->thread, own->data[i], NEW), "write");
        must(linux_fsync(own->thread, own->data[i]), "sync");
        must(linux_open(own->thread, owned_names[i], O_RDWR | O_CREAT, &file), "create");
        must(linux_close(own->thread, file), "close");
    }
}

static void new_service_check(const struct service *own)
{
    for (unsigned i = 0; i < FILES; i++) {
        uint8_t page[LINUX_PAGE] = { 0 };
        struct fuse_attr attr;
        must(linux_pread(own->thread, own->data[i], page, sizeof(page), 0), "read");
        if (page[0] != NEW || linux_stat(own->thread, owned_names[i], &attr) < 0)
            wrong("a former holder has changed %s or %s", data_names[i], owned_names[i]);
    }
}

static void bystander_work(struct linux_thread *thread, struct linux_file *file)
{
    must(page_write(thread, file, OLD), "write as a bystander");
    must(linux_fsync(thread, file), "sync as a bystander");
}

void mount_lost_lock_run(void)
{
    static const struct shape shapes[] = {
        { 1, 1, 0, 0 }, { 3, 1, 0, 0 }, { 1, 3, 0, 0 }, { 2, 3, 0, 0 }, { 2, 3, 0, 1 },
    };
    struct linux_file *log, *kept;

    if (chance(3) == 0)
        plugins_enable("shard");
    machines_begin(shapes[chance(ARRAY_SIZE(shapes))], 2, chance(2));
    lock_call = chance(2) ? linux_flock : linux_lockf;
    struct service old = service_start(&machines[0], "lock");
    const struct service keeper = service_start(&machines[0], "other lock");
    struct linux_thread *bystander = linux_thread_new(machines[0].kernel);
    must(linux_open(bystander, "log", O_RDWR | O_CREAT, &log), "open");
    must(linux_open(keeper.thread, "kept", O_RDWR | O_CREAT, &kept), "open");
    data_open(&old, chance(2) ? O_RDWR : O_WRONLY);
    storm_spawn(old_service_main, &old);
    sleep_ms(chance(2) ? chance(1000) : chance(30000));
    world_note("FAULT: mount 0 is cut off");
    host_unplug(machines[0].host);
    struct service new = service_start(&machines[1], "lock");
    new_service_commit(&new);
    sleep_ms(chance(2) ? 0 : chance(30000));
    host_plug(machines[0].host);
    sleep_ms(RECONNECT_MS);
    bystander_work(bystander, log);
    bystander_work(keeper.thread, kept);
    is_ending = true;
    storm_await();
    new_service_check(&new);
}
