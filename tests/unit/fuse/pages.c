/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The decisions about the kernel's pages and size (docs/spec/mortar-pages.md), without a kernel. */
#include <fcntl.h>

#include "../core/backends.h"
#include "xlators/mount/fuse/pages/mode.h"
#include "xlators/mount/fuse/pages/size.h"

enum {
    WRITER = 7,
    OTHER = 8
};

static struct kernel_size opened(uint64_t bytes)
{
    struct kernel_size size = { 0 };

    size_note_entry(&size, bytes);
    size_note_open(&size, bytes, true);
    return size;
}

static void write_up_to(struct kernel_size *size, uint64_t end)
{
    size_note_change(size, end, end);
    size_note_extender(size, end, WRITER);
}

static void a_reply_may_have_been_ignored(void)
{
    struct kernel_size size = { 0 };

    check(!size_may_be(&size, 0));
    size_note_entry(&size, 100);
    size_note_attributes(&size, 200);
    check(size_may_be(&size, 100) && size_may_be(&size, 200));
    check(!size_may_be(&size, 99) && !size_may_be(&size, 201));
    write_up_to(&size, 150);
    check(!size_may_be(&size, 149) && size_may_be(&size, 150));
    size_note_truncated(&size, 10);
    check(size_may_be(&size, 10) && !size_may_be(&size, 11));
}

static void a_smaller_size_counts_once_the_kernel_has_taken_it(void)
{
    struct kernel_size size = opened(100);

    size_note_attributes(&size, 50);
    check_equal(size.ceiling, 100);
    size_plan_begin(&size, 200);
    size_note_taken(&size, 50);
    check_equal(size.ceiling, 200);
    size_plan_end(&size);
    size_note_taken(&size, 50);
    check_equal(size.ceiling, 50);
    write_up_to(&size, 70);
    check_equal(size.ceiling, 70);
}

static void stat_of_an_unchanged_file_costs_nothing(void)
{
    struct kernel_size size = opened(100);

    check_equal(size_step_for_stat(&size, 100, OTHER), SIZE_KEEP);
    size_note_open(&size, 100, false);
    check_equal(size_step_for_stat(&size, 100, OTHER), SIZE_KEEP);
    size_note_open(&size, 200, false);
    check_equal(size_step_for_stat(&size, 200, OTHER), SIZE_REFRESH);
}

static void only_the_writer_knows_that_its_write_is_complete(void)
{
    struct kernel_size size = opened(100);

    write_up_to(&size, 200);
    check_equal(size_step_for_stat(&size, 200, OTHER), SIZE_RAISE);
    check_equal(size_step_for_stat(&size, 200, 0), SIZE_RAISE);
    check_equal(size_step_for_stat(&size, 200, WRITER), SIZE_KEEP);
    check_equal(size_step_for_stat(&size, 200, OTHER), SIZE_KEEP);
}

static void growth_by_another_client_is_refreshed_once(void)
{
    struct kernel_size size = opened(100);

    size_note_attributes(&size, 300); /* which the kernel may ignore */
    check_equal(size_step_for_stat(&size, 300, WRITER), SIZE_REFRESH);
    check(size_raise_begin(&size, 300, 0));
    size_raise_end(&size, 300);
    check_equal(size_step_for_stat(&size, 300, WRITER), SIZE_KEEP);
}

static void a_smaller_size_ends_the_certainty(void)
{
    struct kernel_size size = opened(100);

    write_up_to(&size, 200);
    size_note_end(&size, 50);
    check_equal(size_step_for_stat(&size, 80, WRITER), SIZE_REFRESH);
}

static void a_raise_never_undoes_a_truncation(void)
{
    struct kernel_size size = opened(100);
    const unsigned before = size.truncations_ended;

    size.truncations_begun++;
    check(!size_raise_begin(&size, 200, before));
    size.truncations_ended++;
    check(!size_raise_begin(&size, 200, before));
    check(size.raises == 0 && !size_may_be(&size, 200));
    check(size_raise_begin(&size, 200, size.truncations_ended));
}

static void a_short_read_is_repeated_if_the_size_has_grown(void)
{
    struct kernel_size size = opened(100);

    check(!size_outdates_read(&size, 50, 100));
    size_note_attributes(&size, 200);
    check(size_outdates_read(&size, 100, 100));
    check(!size_outdates_read(&size, 200, 100));
}

static void opens_that_may_be_mapped_keep_the_cache_before_linux_6_6(void)
{
    static struct fuse fuse;

    fuse.flags = FUSE_AUTO_INVAL_DATA;
    check(mode_is_direct(&fuse, O_WRONLY | O_APPEND, false));
    check(!mode_is_direct(&fuse, O_RDWR | O_APPEND, false));
    check(!mode_is_direct(&fuse, O_RDWR | O_DIRECT, false));
    check(!mode_is_direct(&fuse, O_WRONLY, true));
    fuse.flags |= WIRE_INIT_DIRECT_IO_ALLOW_MMAP;
    check(mode_is_direct(&fuse, O_RDWR | O_APPEND, false));
    check(mode_is_direct(&fuse, O_RDWR | O_DIRECT, false));
    check(mode_is_direct(&fuse, O_WRONLY, true) && !mode_is_direct(&fuse, O_WRONLY, false));
    check(!mode_is_direct(&fuse, O_RDONLY | O_DIRECT, true));
    check(!mode_is_direct(&fuse, O_WRONLY | O_DIRECT, true));
    check(mode_is_direct(&fuse, O_WRONLY | O_DIRECT, false));
}

static void only_cached_readers_of_a_shared_volume_are_watched(void)
{
    static struct fuse fuse;

    fuse.flags = FUSE_AUTO_INVAL_DATA;
    check(mode_is_watched(&fuse, O_RDONLY) && mode_is_watched(&fuse, O_RDWR));
    check(!mode_is_watched(&fuse, O_WRONLY) && !mode_is_watched(&fuse, O_RDONLY | O_DIRECT));
    fuse.flags |= FUSE_WRITEBACK_CACHE;
    check(!mode_is_watched(&fuse, O_RDONLY));
}

static const struct fiber_case cases[] = {
    FIBER_CASE(a_reply_may_have_been_ignored, REAL),
    FIBER_CASE(a_smaller_size_counts_once_the_kernel_has_taken_it, REAL),
    FIBER_CASE(stat_of_an_unchanged_file_costs_nothing, REAL),
    FIBER_CASE(only_the_writer_knows_that_its_write_is_complete, REAL),
    FIBER_CASE(growth_by_another_client_is_refreshed_once, REAL),
    FIBER_CASE(a_smaller_size_ends_the_certainty, REAL),
    FIBER_CASE(a_raise_never_undoes_a_truncation, REAL),
    FIBER_CASE(a_short_read_is_repeated_if_the_size_has_grown, REAL),
    FIBER_CASE(opens_that_may_be_mapped_keep_the_cache_before_linux_6_6, REAL),
    FIBER_CASE(only_cached_readers_of_a_shared_volume_are_watched, REAL),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
