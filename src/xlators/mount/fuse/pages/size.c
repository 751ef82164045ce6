/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/size.h"

#include <assert.h>
#include <stdatomic.h>

static void raise_to(_Atomic uint64_t *bound, uint64_t value)
{
    uint64_t before = *bound;

    while (before < value && !atomic_compare_exchange_weak(bound, &before, value))
        continue;
}

static void lower_to(_Atomic uint64_t *bound, uint64_t value)
{
    uint64_t before = *bound;

    while (before > value && !atomic_compare_exchange_weak(bound, &before, value))
        continue;
}

void size_note_end(struct kernel_size *size, uint64_t bytes)
{
    raise_to(&size->not_least, ~bytes);
    lower_to(&size->certain, bytes);
    lower_to(&size->extended, bytes);
}

void size_note_taken(struct kernel_size *size, uint64_t bytes)
{
    const uint64_t before = size->ceiling;

    size_note_end(size, bytes);
    lower_to(&size->ceiling, bytes);
    if (size->planned_raises > 0)
        raise_to(&size->ceiling, before);
}

void size_plan_begin(struct kernel_size *size, uint64_t bytes)
{
    size->planned_raises++;
    raise_to(&size->ceiling, bytes);
}

void size_plan_end(struct kernel_size *size)
{
    const unsigned before = size->planned_raises--;
    assert(before > 0);
}

void size_note_entry(struct kernel_size *size, uint64_t bytes)
{
    size_note_end(size, bytes);
    raise_to(&size->ceiling, bytes);
    raise_to(&size->most, bytes);
}

void size_note_attributes(struct kernel_size *size, uint64_t bytes)
{
    size_note_entry(size, bytes);
    size->shown = size->given = bytes;
}

void size_note_open(struct kernel_size *size, uint64_t bytes, bool is_settled)
{
    size->shown = size->given = bytes;
    if (is_settled)
        size->certain = bytes;
    else
        lower_to(&size->certain, bytes);
}

void size_note_check(struct kernel_size *size, uint64_t bytes)
{
    size->given = bytes;
}

void size_note_change(struct kernel_size *size, uint64_t file_bytes, uint64_t kernel_bytes)
{
    raise_to(&size->given, file_bytes);
    raise_to(&size->shown, file_bytes);
    raise_to(&size->most, kernel_bytes);
    raise_to(&size->ceiling, kernel_bytes);
    lower_to(&size->not_least, ~kernel_bytes);
}

void size_note_truncated(struct kernel_size *size, uint64_t bytes)
{
    size_note_end(size, bytes);
    size->not_least = ~bytes;
    size->most = size->ceiling = bytes;
}

/* The thread is stored first and read last, so nobody takes another thread's size for its own. */
void size_note_extender(struct kernel_size *size, uint64_t bytes, uint32_t thread)
{
    if (bytes <= size->extended)
        return;
    size->extender = thread;
    size->extended = bytes;
}

enum size_step size_step_for_stat(struct kernel_size *size, uint64_t bytes, uint32_t thread)
{
    if (bytes <= size->certain)
        return SIZE_KEEP;
    if (bytes > size->extended)
        return SIZE_REFRESH;
    if (!thread || thread != size->extender)
        return SIZE_RAISE;
    raise_to(&size->certain, bytes);
    return SIZE_KEEP;
}

bool size_raise_begin(struct kernel_size *size, uint64_t bytes, unsigned truncations_ended)
{
    size->raises++;
    if (size->truncations_begun != truncations_ended) {
        size->raises--;
        return false;
    }
    size_note_entry(size, bytes);
    return true;
}

void size_raise_end(struct kernel_size *size, uint64_t bytes)
{
    raise_to(&size->certain, bytes);
    const unsigned before = size->raises--;
    assert(before > 0);
}

uint64_t size_known(const struct kernel_size *size)
{
    const uint64_t certain = size->certain, extended = size->extended;

    return certain > extended ? certain : extended;
}

bool size_may_be(const struct kernel_size *size, uint64_t bytes)
{
    return ~size->not_least <= bytes && bytes <= size->most;
}

bool size_outdates_read(const struct kernel_size *size, uint64_t end, uint64_t given_before)
{
    const uint64_t given = size->given;

    return given != given_before && given > end;
}
