/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Checksums are stored and sent, so they must not depend on the instructions that compute them. */
#include "../core/backends.h"

#define XXH_INLINE_ALL
#define XXH_VECTOR 0 /* the portable code */
#include <xxhash.h>

#include "fop/checksum.h"

static uint8_t data[(1 << 20) + 64];
static const uint32_t sizes[] = { 0, 1, 240, 241, 1023, 1024, 1025, 4096, 131071, 1 << 20 };

static void any_size_and_alignment_matches_the_portable_code(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
        for (uint64_t seed = 0; seed < 3; seed++) {
            const uint8_t *from = data + 7 * seed;
            assert_int_equal(checksum_of(from, sizes[i], seed),
                             XXH3_64bits_withSeed(from, sizes[i], seed));
        }
    }
}

static void segments_make_no_difference(void **state)
{
    (void)state;
    for (size_t i = 1; i < ARRAY_SIZE(sizes); i++) {
        for (uint32_t parts = 1; parts <= 8; parts++) {
            const uint32_t step = (sizes[i] + parts - 1) / parts;
            struct payload payload = { 0 };
            uint64_t checksum = 0;
            for (uint32_t at = 0; at < sizes[i]; at += step)
                payload_add_borrowed(&payload, data + at, MIN(step, sizes[i] - at));
            assert_int_equal(checksum_of_payload(&payload, &checksum), 0);
            assert_int_equal(checksum, XXH3_64bits(data, sizes[i]));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_size_and_alignment_matches_the_portable_code),
        cmocka_unit_test(segments_make_no_difference),
    };

    for (size_t i = 0; i < sizeof(data); i++)
        data[i] = (uint8_t)(i * 2654435761U >> 13);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
