/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/shortened.h"

#include <stdlib.h>

#include "core/env.h"
#include "core/fiber.h"
#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/pages/state.h"

#define STEP_NS NS_PER_MS /* for a message to get from the mount to the kernel, or back */
#define HIDDEN_STEP_NS (5 * NS_PER_MS) /* all that a thread gets which /proc does not show */
#define LOWER_READS_LIMIT_NS (NS_PER_S / 2)
#define READER_LIMIT_NS (2 * NS_PER_S)

struct shortened_reader {
    uint32_t pid;
    uint64_t event;           /* its latest reply or request; see next_event */
    bool is_opener;           /* the kernel has yet to take the reply to a GETATTR of its */
    const struct fiber *stat; /* answers such a GETATTR now */
    bool is_voided;           /* that fiber has sent a notification itself */
    LIST_ENTRY(shortened_reader) link;
};

static uint64_t next_event(void)
{
    static _Atomic uint64_t events;

    return ++events;
}

void shortened_init(struct shortened *shortened)
{
    pthread_mutex_init(&shortened->mutex, NULL);
}

static void remove_locked(struct shortened *shortened, struct shortened_reader *reader)
{
    assert(shortened->reader_count > 0);
    LIST_REMOVE(reader, link);
    shortened->reader_count--;
    free(reader);
}

static void remove_all_locked(struct shortened *shortened)
{
    for (struct shortened_reader *at = LIST_FIRST(&shortened->readers), *next; at; at = next) {
        next = LIST_NEXT(at, link);
        remove_locked(shortened, at);
    }
}

void shortened_fini(struct shortened *shortened)
{
    remove_all_locked(shortened);
    pthread_mutex_destroy(&shortened->mutex);
}

static struct shortened_reader *find_locked(const struct shortened *shortened, uint32_t pid)
{
    struct shortened_reader *reader = LIST_FIRST(&shortened->readers);

    while (reader && reader->pid != pid)
        reader = LIST_NEXT(reader, link);
    return reader;
}

static bool try_add(struct shortened *shortened, uint32_t pid, bool is_opener)
{
    HOLD(&shortened->mutex);
    struct shortened_reader *reader = find_locked(shortened, pid);
    if (shortened->notifiers > 0 && !(reader && reader->stat)) /* then they wait for it */
        return false;
    if (!reader && (reader = calloc(1, sizeof(*reader)))) {
        LIST_INSERT_HEAD(&shortened->readers, reader, link);
        shortened->reader_count++;
    }
    if (reader) {
        reader->pid = pid;
        reader->is_opener |= is_opener;
        reader->event = next_event();
    }
    return true;
}

static void add(struct pages *pages, uint32_t pid, bool is_opener)
{
    const uint64_t until_ns = env_now_ns() + READER_LIMIT_NS;

    while (!try_add(&pages->shortened, pid, is_opener) && env_now_ns() < until_ns)
        env_sleep(STEP_NS);
}

void shortened_add_reader(struct pages *pages, uint32_t pid)
{
    add(pages, pid, false);
}

void shortened_add_opener(struct pages *pages, uint32_t pid)
{
    add(pages, pid, pid != 0);
}

void shortened_add_unknown_readers(struct pages *pages)
{
    (void)try_add(&pages->shortened, ANY_READER, false); /* or they are overtaken already */
}

bool shortened_has_readers(const struct pages *pages)
{
    return pages->shortened.reader_count > 0;
}

/* All threads that /proc does not show have the pid 0. */
void shortened_remove_reader(struct pages *pages, uint32_t pid)
{
    if (pid == 0 || !shortened_has_readers(pages))
        return;
    HOLD(&pages->shortened.mutex);
    struct shortened_reader *reader = find_locked(&pages->shortened, pid);
    if (reader)
        remove_locked(&pages->shortened, reader);
}

void shortened_stat_begin(struct pages *pages, uint32_t pid)
{
    if (pid == 0 || !shortened_has_readers(pages))
        return;
    HOLD(&pages->shortened.mutex);
    struct shortened_reader *reader = find_locked(&pages->shortened, pid);
    if (reader && reader->is_opener)
        reader->stat = fiber_self();
    else if (reader)
        remove_locked(&pages->shortened, reader);
}

void shortened_stat_end(struct pages *pages, uint32_t pid)
{
    if (!shortened_has_readers(pages))
        return;
    HOLD(&pages->shortened.mutex);
    struct shortened_reader *reader = find_locked(&pages->shortened, pid);
    if (!reader || !reader->stat)
        return;
    reader->is_opener = reader->is_voided;
    reader->is_voided = false;
    reader->stat = NULL;
    reader->event = next_event();
}

bool shortened_note_read(struct pages *pages, uint32_t pid)
{
    if (!shortened_has_readers(pages))
        return false;
    HOLD(&pages->shortened.mutex);
    struct shortened_reader *reader = find_locked(&pages->shortened, pid);
    if (reader)
        reader->event = next_event();
    return reader != NULL;
}

static bool is_ours(const struct shortened_reader *reader)
{
    return reader->stat && reader->stat == fiber_self();
}

/* Finds a reader that is not waiting for this fiber, or for a READ at the offset or later. */
static bool peek(struct pages *pages, uint64_t offset, struct shortened_reader *ret_reader)
{
    HOLD(&pages->shortened.mutex);
    const struct shortened_reader *reader = LIST_FIRST(&pages->shortened.readers);
    while (reader &&
           (is_ours(reader) || refilled_pages_has_reader(&pages->fills, reader->pid, offset)))
        reader = LIST_NEXT(reader, link);
    if (reader)
        *ret_reader = *reader;
    return reader != NULL;
}

/* A reader is done once it has run after its latest reply, and has sent no further request. */
static void await_reader(struct pages *pages, const struct shortened_reader *seen,
                         uint64_t until_ns)
{
    const uint32_t pid = seen->pid == ANY_READER ? 0 : seen->pid;

    env_sleep(pid ? STEP_NS : HIDDEN_STEP_NS);
    caller_await_progress(pid, until_ns);
    env_sleep(STEP_NS);
    if (refilled_pages_has_reader(&pages->fills, seen->pid, 0))
        return;
    HOLD(&pages->shortened.mutex);
    struct shortened_reader *reader = find_locked(&pages->shortened, seen->pid);
    if (reader && reader->event == seen->event && !reader->stat)
        remove_locked(&pages->shortened, reader);
}

static void await_readers(struct pages *pages, uint64_t offset, uint64_t limit_ns)
{
    const uint64_t until_ns = env_now_ns() + limit_ns;
    struct shortened_reader seen;

    while (peek(pages, offset, &seen) && env_now_ns() < until_ns)
        await_reader(pages, &seen, until_ns);
}

void shortened_await_lower_reads(struct pages *pages, uint64_t offset)
{
    await_readers(pages, offset, LOWER_READS_LIMIT_NS);
    refilled_pages_await_reads(&pages->fills, offset, LOWER_READS_LIMIT_NS);
}

void shortened_notify_begin(struct pages *pages, uint64_t limit_ns)
{
    struct shortened *shortened = &pages->shortened;

    {
        HOLD(&shortened->mutex);
        shortened->notifiers++;
        if (shortened->reader_count == 0)
            return;
    }
    await_readers(pages, UINT64_MAX, limit_ns);
    HOLD(&shortened->mutex);
    for (struct shortened_reader *at = LIST_FIRST(&shortened->readers), *next; at; at = next) {
        next = LIST_NEXT(at, link);
        if (is_ours(at))
            at->is_voided = true;
        else
            remove_locked(shortened, at);
    }
}

void shortened_notify_end(struct pages *pages)
{
    HOLD(&pages->shortened.mutex);
    assert(pages->shortened.notifiers > 0);
    pages->shortened.notifiers--;
}
