/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The erasure code: every kernel against a scalar reference and against GlusterFS's fragments.
 * With the argument "speed" it prints how fast each kernel is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "xlators/cluster/disperse/code.h"

enum {
    BRICKS_MAX = 31,
    STRIPES = 3,
    FRAGMENT_BYTES = STRIPES * CHUNK_BYTES,
    PLANE_BYTES = CHUNK_BYTES / 8,
};

static uint8_t data[STRIPES * STRIPE_BYTES_MAX + 1], stored[BRICKS_MAX][FRAGMENT_BYTES + 1];

/* --- the reference: one field element at a time ----------------------------------------------- */

static uint8_t product(unsigned a, unsigned b)
{
    unsigned sum = 0;

    for (; b; b >>= 1, a = a << 1 ^ (a & 0x80 ? 0x11d : 0))
        sum ^= b & 1 ? a : 0;
    return (uint8_t)sum;
}

static uint8_t element_of(const uint8_t *chunk, unsigned index)
{
    unsigned value = 0;

    for (unsigned plane = 0; plane < 8; plane++)
        value |= (chunk[plane * PLANE_BYTES + index / 8] >> index % 8 & 1u) << plane;
    return (uint8_t)value;
}

static void check_against_reference(unsigned count, unsigned brick, const uint8_t *from,
                                    const uint8_t *fragment)
{
    for (unsigned stripe = 0; stripe < STRIPES; stripe++)
        for (unsigned index = 0; index < CHUNK_BYTES; index++) {
            uint8_t value = 0;
            for (unsigned j = 0; j < count; j++)
                value = product(value, brick + 1) ^
                        element_of(from + (stripe * count + j) * CHUNK_BYTES, index);
            assert_int_equal(element_of(fragment + stripe * CHUNK_BYTES, index), value);
        }
}

/* --- tests ------------------------------------------------------------------------------------ */

/* At odd addresses. */
static void encode(const struct code_kernel *kernel, unsigned count, unsigned bricks,
                   size_t stripes)
{
    uint8_t *to[BRICKS_MAX];

    for (unsigned i = 0; i < bricks; i++)
        to[i] = stored[i] + 1;
    code_encode(kernel, count, (1u << bricks) - 1, data + 1, stripes, to);
}

static void check_decodes(const struct code_kernel *kernel, unsigned count, uint32_t bricks)
{
    static uint8_t decoded[sizeof(data)];
    const uint8_t *from[BRICKS_MAX];
    struct code_inverse inverse;

    for (unsigned i = 0; i < BRICKS_MAX; i++)
        from[i] = bricks >> i & 1 ? stored[i] + 1 : NULL;
    memset(decoded, 0, sizeof(decoded));
    code_invert(count, bricks, &inverse);
    code_decode(kernel, &inverse, from, STRIPES, decoded + 1);
    assert_memory_equal(decoded + 1, data + 1, count * FRAGMENT_BYTES);
}

static void fill_at_random(void)
{
    for (size_t i = 0; i < sizeof(data); i++)
        data[i] = (uint8_t)(random() >> 8);
}

static void kernels_equal_the_reference_and_any_k_fragments_decode(void **state)
{
    static const unsigned layouts[][2] = { { 2, 3 }, { 3, 4 }, { 4, 6 }, { 8, 11 }, { 8, 12 } };
    const struct code_kernel *kernel;

    (void)state;
    fill_at_random();
    for (unsigned k = 0; (kernel = code_kernel_at(k)); k++)
        for (size_t l = 0; l < ARRAY_SIZE(layouts); l++) {
            const unsigned count = layouts[l][0], bricks = layouts[l][1];
            encode(kernel, count, bricks, STRIPES);
            for (unsigned i = 0; i < bricks; i++)
                check_against_reference(count, i, data + 1, stored[i] + 1);
            for (uint32_t set = 0; set < 1u << bricks; set++)
                if ((unsigned)__builtin_popcount(set) == count)
                    check_decodes(kernel, count, set);
        }
}

static void the_widest_layout_decodes(void **state)
{
    const struct code_kernel *kernel = code_kernel_at(0);

    (void)state;
    fill_at_random();
    encode(kernel, DATA_BRICKS_MAX, BRICKS_MAX, STRIPES);
    check_against_reference(DATA_BRICKS_MAX, BRICKS_MAX - 1, data + 1, stored[BRICKS_MAX - 1] + 1);
    for (unsigned round = 0; round < 200; round++) {
        uint32_t set = 0;
        while (__builtin_popcount(set) < DATA_BRICKS_MAX)
            set |= 1u << random() % BRICKS_MAX;
        check_decodes(kernel, DATA_BRICKS_MAX, set);
    }
}

/* From docs/spec/disk.md 5.2: the first and last plane of what GlusterFS 10.3 stores for 4+2. */
static void fragments_are_those_of_glusterfs(void **state)
{
    static const uint64_t expected[6][2] = {
        { 0x6048381010384860, 0x30100838c0e08898 }, { 0xa5a7bdabddeff5eb, 0xb09088b840600818 },
        { 0x4b7a191867660534, 0x5b626970777e050c }, { 0xe8f4e8dca8bca8a4, 0x6a766e42aabe2622 },
        { 0x46690c2f5275183b, 0x0103011f01038187 }, { 0x0301070103010f01, 0x0c10142834109c88 },
    };
    const struct code_kernel *kernel;

    (void)state;
    for (unsigned i = 0; i < 4 * CHUNK_BYTES; i++)
        data[i + 1] = (uint8_t)(7 * i + 13 * (i >> 8));
    for (unsigned k = 0; (kernel = code_kernel_at(k)); k++) {
        encode(kernel, 4, 6, 1);
        for (unsigned i = 0; i < 6 * 2 * 8; i++)
            assert_int_equal(stored[i / 16][1 + i / 8 % 2 * 7 * PLANE_BYTES + i % 8],
                             expected[i / 16][i / 8 % 2] >> (56 - i % 8 * 8) & 0xff);
    }
}

/* --- speed ------------------------------------------------------------------------------------ */

static double cpu_seconds(void)
{
    return (double)clock() / CLOCKS_PER_SEC;
}

/* 512 KiB of data at a time. Decoding uses the last bricks. */
static void print_speed(const struct code_kernel *kernel, unsigned count, unsigned bricks)
{
    enum {
        BYTES = 512 * 1024,
        ROUNDS = 1000
    };
    static alignas(64) uint8_t whole[BYTES], parts[BRICKS_MAX][BYTES / 2 + 4096];
    const size_t stripes = BYTES / CHUNK_BYTES / count;
    const uint32_t all = (1u << bricks) - 1;
    struct code_inverse inverse;
    uint8_t *fragments[BRICKS_MAX];

    for (unsigned i = 0; i < bricks; i++)
        fragments[i] = parts[i];
    code_invert(count, all & all << (bricks - count), &inverse);
    memset(whole, 0x5a, sizeof(whole));
    const double start = cpu_seconds();
    for (unsigned round = 0; round < ROUNDS; round++)
        code_encode(kernel, count, all, whole, stripes, fragments);
    const double middle = cpu_seconds();
    for (unsigned round = 0; round < ROUNDS; round++)
        code_decode(kernel, &inverse, (const uint8_t *const *)fragments, stripes, whole);
    printf("%s %u+%u: encodes %.1f GB/s, decodes %.1f GB/s\n", kernel->name, count, bricks - count,
           1e-9 * BYTES * ROUNDS / (middle - start),
           1e-9 * BYTES * ROUNDS / (cpu_seconds() - middle));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(kernels_equal_the_reference_and_any_k_fragments_decode),
        cmocka_unit_test(the_widest_layout_decodes),
        cmocka_unit_test(fragments_are_those_of_glusterfs),
    };

    if (argc < 2 || strcmp(argv[1], "speed") != 0)
        return cmocka_run_group_tests(tests, NULL, NULL);
    for (unsigned k = 0; code_kernel_at(k); k++) {
        print_speed(code_kernel_at(k), 4, 6);
        print_speed(code_kernel_at(k), 8, 11);
    }
    return 0;
}
