/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Programs on three mounts take turns at a lock, and write a journal under it. A holder whose mount
 * recovers in time keeps the lock. One that has lost it can change nothing. */
#include "../scenarios.h"
#include "storm.h"

struct contender {
    struct machine *machine;
    struct linux_thread *thread;
    struct linux_file *lock, *journal;
    uint64_t asked_ns;
    bool is_deposed;
};

static typeof(linux_flock) *lock_call;
static struct contender *holder;

static bool may_have_lost(const struct contender *own)
{
    return own->machine == &machines[0] && storm_was_late(0);
}

static bool has_succeeded(const struct contender *own, int ret, const char *what)
{
    if (ret < 0 && (ret != -EIO || !may_have_lost(own)))
        wrong("mount %u cannot %s: %s", own->machine->index, what, strerror(-ret));
    return ret >= 0;
}

static bool acquire(struct contender *own)
{
    own->asked_ns = env_now_ns();
    if (!has_succeeded(own, lock_call(own->thread, own->lock, F_WRLCK), "lock"))
        return false;
    tell("thread %u of mount %u has the lock", own->thread->pid, own->machine->index);
    if (holder && (holder->machine != &machines[0] || !storm_was_late(holder->asked_ns)))
        wrong("a lock has two holders: on mounts %u and %u", holder->machine->index,
              own->machine->index);
    if (holder)
        holder->is_deposed = true;
    holder = own;
    own->is_deposed = false;
    return true;
}

static bool work(struct contender *own)
{
    static const uint8_t data[LINUX_PAGE];

    for (unsigned i = chance(3); i > 0; i--) {
        env_sleep(chance(chance(3) ? 30 * NS_PER_MS : 500 * NS_PER_MS));
        const int ret = linux_pwrite(own->thread, own->journal, data, sizeof(data), 0);
        if (ret >= 0 && own->is_deposed)
            wrong("a lock has two holders: the former one has written");
        if (!has_succeeded(own, ret, "write"))
            return false;
    }
    return true;
}

static bool take_turn(struct contender *own)
{
    if (!acquire(own))
        return false;
    const bool has_worked = work(own);
    if (holder == own)
        holder = NULL;
    return has_worked && chance(4) &&
           has_succeeded(own, lock_call(own->thread, own->lock, F_UNLCK), "unlock");
}

static void contender_main(void *machine)
{
    struct contender own = { machine,
                             .thread = linux_thread_new(((struct machine *)machine)->kernel) };

    while (!storm_is_over()) {
        must(linux_open(own.thread, "lock", O_RDWR, &own.lock), "open");
        must(linux_open(own.thread, "journal", O_RDWR | O_DIRECT, &own.journal), "open");
        while (take_turn(&own) && !storm_is_over())
            storm_pause();
        has_succeeded(&own, linux_close(own.thread, own.lock), "close");
        has_succeeded(&own, linux_close(own.thread, own.journal), "close");
        storm_pause();
    }
}

static void make_file(const char *name)
{
    struct linux_thread *thread = linux_thread_new(machines[1].kernel);
    struct linux_file *file;

    must(linux_open(thread, name, O_RDWR | O_CREAT, &file), "create");
    must(linux_close(thread, file), "close");
}

void crash_locks_run(void)
{
    storm_begin(CLIENTS);
    lock_call = chance(2) ? linux_flock : linux_lockf;
    make_file("lock");
    make_file("journal");
    storm_start(chance(2) ? STORM_CALM : chance(2) ? STORM_LATE : STORM_LATE | STORM_BARRIER);
    for (unsigned i = 1 + chance(3); i > 0; i--)
        storm_spawn(contender_main, &machines[0]);
    for (unsigned i = chance(3); i > 0; i--)
        storm_spawn(contender_main, &machines[1 + chance(CLIENTS - 1)]);
    storm_await();
}
