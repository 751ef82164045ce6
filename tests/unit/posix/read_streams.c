/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which readers make a brick prefetch, and how much. */
#include "xlators/storage/posix/read_streams.h"

#include "../core/backends.h"

enum {
    READ_BYTES = 256 << 10,
    WINDOW_BYTES = 16 << 20,
    READS = 1000,
};

static struct read_stream stream;
static uint64_t prefetches, prefetched_end;

static void reads_begin(void)
{
    stream = (struct read_stream){ 0 };
    prefetches = prefetched_end = 0;
}

static void read_at(uint64_t number)
{
    const struct extent read = { number * READ_BYTES, (number + 1) * READ_BYTES };
    const struct extent ahead = read_stream_advance(&stream, read);

    if (ahead.start == ahead.end)
        return;
    check(ahead.start >= prefetched_end && ahead.end - ahead.start <= WINDOW_BYTES);
    prefetches++;
    prefetched_end = ahead.end;
}

static void a_stream_is_prefetched_in_few_large_steps(void)
{
    reads_begin();
    for (uint64_t i = 0; i < READS; i++) {
        read_at(i ^ 1); /* neighbours overtake each other */
        check(i < 2 || prefetched_end > (i + 1) * READ_BYTES);
    }
    check(prefetches <= (uint64_t)READS * READ_BYTES / WINDOW_BYTES + 4);
    check(prefetched_end <= (uint64_t)READS * READ_BYTES + 2 * (uint64_t)WINDOW_BYTES);
}

static void a_header_and_scattered_reads_are_not(void)
{
    reads_begin();
    for (uint64_t i = 0; i < READS; i++)
        read_at(i * 389 % READS);
    check_equal(prefetches, 0);
}

static void reads_that_are_spread_over_replicas_are_not(void)
{
    for (uint64_t replicas = 2; replicas <= 3; replicas++) {
        reads_begin();
        for (uint64_t i = 0; i < READS; i++)
            read_at(i * replicas);
        check_equal(prefetches, 0);
    }
}

static const struct fiber_case cases[] = {
    FIBER_CASE(a_stream_is_prefetched_in_few_large_steps, REAL),
    FIBER_CASE(a_header_and_scattered_reads_are_not, REAL),
    FIBER_CASE(reads_that_are_spread_over_replicas_are_not, REAL),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
