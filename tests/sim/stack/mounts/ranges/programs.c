/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "programs.h"

#include "../crashes/storm.h"

enum {
    DESCRIPTORS = 2,
    WRITES_MAX = 1 << 16,
};

struct locker {
    struct owner *owner;
    struct linux_thread *thread;
    struct linux_file *files[DESCRIPTORS];
    unsigned file_count;
    bool is_ofd; /* its locks are those of its one open file, as QEMU's are */
    bool is_busy, has_failed;
    uint64_t opened_ns;
};

static const struct span whole = { 0, LOCK_BYTES - 1 };
static const short types[LEVELS] = { F_UNLCK, F_RDLCK, F_WRLCK };

bool programs_rest[CLIENTS];
static struct locker lockers[OWNERS_MAX];
static bool is_ending;
static uint32_t pause_ms;
/* Each write stores its number. */
static uint32_t writes, synced[LOCK_BYTES];
static bool is_forbidden[WRITES_MAX];

static bool has_succeeded(struct locker *own, int ret, const char *what)
{
    tell("owner %td: %s: %s", own - lockers, what, strerror(-MIN(ret, 0)));
    if (ret < 0 && !excuses.may_fail(own->owner->machine, own->opened_ns))
        wrong("owner %td cannot %s: %s", own - lockers, what, strerror(-ret));
    if (ret == -EBADFD && !excuses.may_fence(own->owner->machine, own->opened_ns))
        wrong("owner %td cannot %s: its lock is lost without a reason", own - lockers, what);
    own->has_failed |= ret < 0;
    return ret >= 0;
}

static struct linux_file *any_file(const struct locker *own)
{
    return own->files[chance(own->file_count)];
}

/* --- locks ------------------------------------------------------------------------------------ */

static struct span any_span(void)
{
    const unsigned first = chance(LOCK_BYTES);

    return chance(8) == 0
               ? whole
               : (struct span){ first, first + (chance(2) ? chance(LOCK_BYTES - first) : 0) };
}

/* A run of bytes that it holds, or a part of one. */
static struct span held_span(const struct locker *own)
{
    const struct promise *bytes = own->owner->bytes;
    unsigned first = chance(LOCK_BYTES);

    for (unsigned i = 0; i < LOCK_BYTES && bytes[first].held == UNLOCKED; i++)
        first = (first + 1) % LOCK_BYTES;
    unsigned last = first;
    while (last < whole.last && bytes[last + 1].held != UNLOCKED && chance(3))
        last++;
    return (struct span){ first, last };
}

static struct flock flock_of(struct span span, enum level level)
{
    return (struct flock){ .l_type = types[level],
                           .l_start = span.first,
                           .l_len = span.last == whole.last ? 0 : span.last - span.first + 1 };
}

/* Only one program waits while it has locks, so there is no deadlock. */
static int lock(struct locker *own, struct span span, enum level level)
{
    const bool waits = chance(4) == 0 && (own == lockers || !promises_has_any(own->owner));
    const int command = own->is_ofd ? (waits ? F_OFD_SETLKW : F_OFD_SETLK)
                                    : (waits ? F_SETLKW : F_SETLK);
    struct linux_file *file = any_file(own);
    struct flock range = flock_of(span, level);

    tell("owner %td asks for level %d of bytes %u to %u through file %d%s", own - lockers, level,
         span.first, span.last, file != own->files[0], waits ? ", and waits" : "");
    own->owner->id = linux_lock_owner(own->thread, file, command);
    own->is_busy = !waits;
    promises_request(own->owner, span, level);
    const int ret = linux_fcntl(own->thread, file, command, &range);
    if (ret == -EAGAIN && !waits && level != UNLOCKED)
        tell("owner %td is refused", own - lockers);
    else
        has_succeeded(own, ret, "lock");
    promises_reply(own->owner, ret);
    return ret;
}

static void test(struct locker *own, struct span span, enum level level)
{
    const uint64_t asked_ns = env_now_ns();
    struct flock range = flock_of(span, level);

    tell("owner %td tests level %d of bytes %u to %u", own - lockers, level, span.first, span.last);
    if (!has_succeeded(own,
                       linux_fcntl(own->thread, any_file(own), own->is_ofd ? F_OFD_GETLK : F_GETLK,
                                   &range),
                       "test a lock"))
        return;
    if (range.l_start + MAX(range.l_len, (off_t)0) > whole.last)
        wrong("F_GETLK reports %ld bytes at %ld", range.l_len, range.l_start);
    const unsigned first = (unsigned)range.l_start;
    promises_check_test(own->owner, span, level, asked_ns,
                        range.l_type == F_UNLCK   ? UNLOCKED
                        : range.l_type == F_RDLCK ? SHARED
                                                  : EXCLUSIVE,
                        (struct span){ first, range.l_len ? first + (unsigned)range.l_len - 1
                                                          : whole.last });
}

/* --- data ------------------------------------------------------------------------------------- */

static void page_write(struct locker *own, unsigned at)
{
    struct linux_file *file = any_file(own);
    uint32_t page[LINUX_PAGE / sizeof(uint32_t)] = { ++writes };

    assert(writes < WRITES_MAX);
    is_forbidden[page[0]] = promises_has_lost(own->owner);
    tell("owner %td writes %u to page %u through file %d", own - lockers, page[0], at,
         file != own->files[0]);
    if (!has_succeeded(own, linux_pwrite(own->thread, file, page, sizeof(page), at * sizeof(page)),
                       "write"))
        return;
    if (is_forbidden[page[0]])
        wrong("a lock has two holders: the former one, owner %td, has written", own - lockers);
    if (has_succeeded(own, linux_fsync(own->thread, file), "sync"))
        synced[at] = MAX(synced[at], page[0]);
}

static void page_check(struct locker *own, unsigned at)
{
    const struct promise *promise = &own->owner->bytes[at];
    const uint32_t oldest = synced[at];
    uint32_t page[LINUX_PAGE / sizeof(uint32_t)] = { 0 };

    if (!has_succeeded(own,
                       linux_pread(own->thread, any_file(own), page, sizeof(page),
                                   at * sizeof(page)),
                       "read"))
        return;
    if (page[0] > writes || is_forbidden[page[0]])
        wrong("a lock has two holders: write %u of the former one is in page %u", page[0], at);
    if (page[0] < oldest && !promise->is_lost && !promise->is_doubtful)
        wrong("owner %td reads write %u in page %u under its lock, after write %u", own - lockers,
              page[0], at, oldest);
}

/* --- programs --------------------------------------------------------------------------------- */

static bool files_open(struct locker *own)
{
    const unsigned wanted = own->is_ofd ? 1 : 1 + chance(DESCRIPTORS);

    own->opened_ns = env_now_ns();
    own->has_failed = false;
    while (own->file_count < wanted &&
           has_succeeded(own,
                         linux_open(own->thread, "db", O_RDWR | O_DIRECT,
                                    &own->files[own->file_count]),
                         "open"))
        own->file_count++;
    return own->file_count > 0;
}

/* The close of any descriptor ends all locks of its process, even if it fails. */
static void file_close(struct locker *own)
{
    const unsigned index = chance(own->file_count);
    struct linux_file *file = own->files[index];

    tell("owner %td closes file %u", own - lockers, index);
    own->files[index] = own->files[--own->file_count];
    promises_request(own->owner, whole, UNLOCKED);
    has_succeeded(own, linux_close(own->thread, file), "close");
    if (own->is_ofd) /* only RELEASE ends them, for which nobody waits */
        sleep_ms(3000);
    promises_reply(own->owner, 0);
}

static void files_close(struct locker *own)
{
    while (own->file_count > 0)
        file_close(own);
}

static void step(struct locker *own)
{
    const struct span held = held_span(own);
    const enum level level = own->owner->bytes[held.first].held;
    const unsigned kind = chance(20);

    if (own->has_failed && chance(3) == 0)
        files_close(own);
    else if (kind == 0 && chance(2))
        file_close(own);
    else if (kind < 2)
        test(own, any_span(), SHARED + chance(2));
    else if (kind < 6 || level == UNLOCKED)
        lock(own, any_span(), chance(3) ? SHARED : EXCLUSIVE);
    else if (kind < 10)
        lock(own, held, level == SHARED ? EXCLUSIVE : SHARED);
    else if (kind < 15)
        lock(own, chance(2) ? held : chance(2) ? whole : any_span(), UNLOCKED);
    else if (level == EXCLUSIVE && chance(4))
        page_write(own, held.first);
    else
        page_check(own, held.first);
}

static void locker_main(void *arg)
{
    struct locker *own = arg;

    while (!is_ending) {
        own->is_busy = !programs_rest[own->owner->machine->index];
        if (own->is_busy && (own->file_count > 0 || files_open(own)))
            step(own);
        own->is_busy = false;
        env_sleep(chance(chance(4) ? NS_PER_MS : 4 * pause_ms * NS_PER_MS));
    }
    files_close(own);
}

static struct locker *locker_new(struct machine *machine)
{
    struct locker *own = &lockers[owner_count];

    assert(owner_count < OWNERS_MAX);
    *own = (struct locker){ .owner = &owners[owner_count++],
                            .thread = linux_thread_new(machine->kernel) };
    own->owner->machine = machine;
    return own;
}

void programs_start(void)
{
    struct linux_thread *thread = linux_thread_new(machines[1].kernel);
    struct linux_file *file;

    must(linux_open(thread, "db", O_RDWR | O_CREAT, &file), "create");
    must(linux_ftruncate(thread, file, (uint64_t)LOCK_BYTES * LINUX_PAGE), "truncate");
    must(linux_fsync(thread, file), "sync");
    must(linux_close(thread, file), "close");
    pause_ms = 20 + chance(chance(3) ? 400 : 30);
    for (unsigned i = 0, count = 2 + chance(OWNERS_MAX - 2); i < count; i++) {
        struct locker *own = locker_new(&machines[i < 2 ? i : chance(machine_count)]);
        own->is_ofd = chance(5) == 0;
        world_note("owner %u is thread %u of mount %u%s", i, own->thread->pid,
                   own->owner->machine->index, own->is_ofd ? ", with OFD locks" : "");
        storm_spawn(locker_main, own);
    }
}

bool programs_are_quiet(void)
{
    for (unsigned i = 0; i < owner_count; i++)
        if (lockers[i].is_busy)
            return false;
    return true;
}

void programs_end(void)
{
    is_ending = true;
    storm_await();
    for (unsigned waited_ms = 0; bricks_count_locks() > 0; waited_ms += 100, sleep_ms(100))
        if (waited_ms > 30000)
            wrong("a lock is left after the last close: %s",
                  bricks_compare_locks(false) ?: "waiting");
    struct locker *last = locker_new(&machines[chance(machine_count)]);
    if (!files_open(last) || lock(last, whole, EXCLUSIVE) < 0)
        wrong("a free lock is refused after the last close");
    for (unsigned at = 0; at < LOCK_BYTES; at++)
        page_check(last, at);
    if (last->has_failed)
        wrong("the file cannot be read after the faults");
}
