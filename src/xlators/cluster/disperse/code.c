/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/disperse/code.h"

#include <string.h>

enum {
    PLANES = 8,
    PLANE_BYTES = CHUNK_BYTES / PLANES,
    POLYNOMIAL = 0x11d,
    ORDER = 255, /* of the field's multiplicative group */
};

/* --- kernels ---------------------------------------------------------------------------------- */

/* Horner's rule on the bits of the coefficients, with one register for each plane. Doubling moves
 * every plane up by one, and adds the top one at the bits of the polynomial. */
#define DEFINE_KERNEL(name, width, attributes)                                                     \
    attributes static void name(const struct code_row *row, const uint8_t *const inputs[],         \
                                uint8_t *out)                                                      \
    {                                                                                              \
        typedef uint64_t vector __attribute__((vector_size(width), aligned(1), may_alias));        \
        enum {                                                                                     \
            STEP = PLANE_BYTES / (width)                                                           \
        };                                                                                         \
        for (unsigned column = 0; column < STEP; column++) {                                       \
            vector a = { 0 }, b = a, c = a, d = a, e = a, f = a, g = a, h = a;                     \
            for (unsigned bit = row->bits; bit-- > 0;) {                                           \
                const vector top = h;                                                              \
                h = g, g = f, f = e, e = d ^ top, d = c ^ top, c = b ^ top, b = a, a = top;        \
                for (unsigned mask = row->mask[bit]; mask; mask &= mask - 1) {                     \
                    const vector *in = (const vector *)inputs[__builtin_ctz(mask)] + column;       \
                    a ^= in[0], b ^= in[STEP], c ^= in[2 * STEP], d ^= in[3 * STEP];               \
                    e ^= in[4 * STEP], f ^= in[5 * STEP], g ^= in[6 * STEP], h ^= in[7 * STEP];    \
                }                                                                                  \
            }                                                                                      \
            vector *to = (vector *)out + column;                                                   \
            to[0] = a, to[STEP] = b, to[2 * STEP] = c, to[3 * STEP] = d;                           \
            to[4 * STEP] = e, to[5 * STEP] = f, to[6 * STEP] = g, to[7 * STEP] = h;                \
        }                                                                                          \
    }

/* SSE2 on x86-64 and NEON on ARM. Elsewhere the compiler uses what there is. */
DEFINE_KERNEL(combine_128, 16, )
#ifdef __x86_64__
DEFINE_KERNEL(combine_avx2, 32, __attribute__((target("avx2"))))
DEFINE_KERNEL(combine_avx512, 64, __attribute__((target("avx512f"))))
#endif

const struct code_kernel *code_kernel_at(unsigned index)
{
    static const struct code_kernel kernels[] = {
#ifdef __x86_64__
        { "avx512", combine_avx512 },
        { "avx2", combine_avx2 },
#endif
        { "vector128", combine_128 },
    };

#ifdef __x86_64__
    index += !__builtin_cpu_supports("avx2") ? 2 : !__builtin_cpu_supports("avx512f");
#endif
    return index < ARRAY_SIZE(kernels) ? &kernels[index] : NULL;
}

/* --- the field -------------------------------------------------------------------------------- */

static uint8_t power_of[2 * ORDER], log_of[ORDER + 1];

__attribute__((constructor)) static void tables_fill(void)
{
    for (unsigned i = 0, value = 1; i < ORDER; i++) {
        power_of[i] = power_of[i + ORDER] = (uint8_t)value;
        log_of[value] = (uint8_t)i;
        value = value << 1 ^ (value & 0x80 ? POLYNOMIAL : 0);
    }
}

static uint8_t multiply(uint8_t a, uint8_t b)
{
    return a && b ? power_of[log_of[a] + log_of[b]] : 0;
}

static void coefficients_of(unsigned count, unsigned brick, uint8_t *ret_coefficients)
{
    uint8_t value = 1;

    for (unsigned j = count; j-- > 0; value = multiply(value, (uint8_t)(brick + 1)))
        ret_coefficients[j] = value;
}

static struct code_row row_of(unsigned count, const uint8_t *coefficients)
{
    struct code_row row = { 0 };

    for (unsigned bit = 0; bit < PLANES; bit++) {
        for (unsigned j = 0; j < count; j++)
            row.mask[bit] |= (uint16_t)((coefficients[j] >> bit & 1) << j);
        if (row.mask[bit])
            row.bits = bit + 1;
    }
    return row;
}

/* --- stripes ---------------------------------------------------------------------------------- */

void code_encode(const struct code_kernel *kernel, unsigned count, uint32_t bricks,
                 const uint8_t *data, size_t stripes, uint8_t *const fragments[])
{
    const uint8_t *inputs[DATA_BRICKS_MAX];
    uint8_t coefficients[DATA_BRICKS_MAX];
    struct code_row rows[32];

    assert(count <= DATA_BRICKS_MAX);
    for (uint32_t left = bricks; left; left &= left - 1) {
        coefficients_of(count, (unsigned)__builtin_ctz(left), coefficients);
        rows[__builtin_ctz(left)] = row_of(count, coefficients);
    }
    for (size_t stripe = 0; stripe < stripes; stripe++) {
        for (unsigned j = 0; j < count; j++, data += CHUNK_BYTES)
            inputs[j] = data;
        for (uint32_t left = bricks; left; left &= left - 1) {
            const int i = __builtin_ctz(left);
            kernel->combine(&rows[i], inputs, fragments[i] + stripe * CHUNK_BYTES);
        }
    }
}

/* Gauss-Jordan elimination. Every leading minor is a Vandermonde determinant of distinct nonzero
 * points times a nonzero factor, so no pivot is zero. */
void code_invert(unsigned count, uint32_t bricks, struct code_inverse *ret_inverse)
{
    uint8_t matrix[DATA_BRICKS_MAX][2 * DATA_BRICKS_MAX] = { 0 };

    assert(count <= DATA_BRICKS_MAX && (unsigned)__builtin_popcount(bricks) == count);
    *ret_inverse = (struct code_inverse){ .count = count, .bricks = bricks };
    for (unsigned row = 0; row < count; row++, bricks &= bricks - 1) {
        coefficients_of(count, (unsigned)__builtin_ctz(bricks), matrix[row]);
        matrix[row][count + row] = 1;
    }
    for (unsigned pivot = 0; pivot < count; pivot++) {
        assert(matrix[pivot][pivot] != 0);
        const uint8_t scale = power_of[ORDER - log_of[matrix[pivot][pivot]]];
        for (unsigned j = 0; j < 2 * count; j++)
            matrix[pivot][j] = multiply(matrix[pivot][j], scale);
        for (unsigned row = 0; row < count; row++) {
            const uint8_t factor = row == pivot ? 0 : matrix[row][pivot];
            for (unsigned j = 0; factor && j < 2 * count; j++)
                matrix[row][j] ^= multiply(matrix[pivot][j], factor);
        }
    }
    for (unsigned row = 0; row < count; row++)
        ret_inverse->row[row] = row_of(count, matrix[row] + count);
}

void code_decode(const struct code_kernel *kernel, const struct code_inverse *inverse,
                 const uint8_t *const fragments[], size_t stripes, uint8_t *data)
{
    const uint8_t *inputs[DATA_BRICKS_MAX];

    for (size_t stripe = 0; stripe < stripes; stripe++) {
        unsigned j = 0;
        for (uint32_t left = inverse->bricks; left; left &= left - 1)
            inputs[j++] = fragments[__builtin_ctz(left)] + stripe * CHUNK_BYTES;
        for (j = 0; j < inverse->count; j++, data += CHUNK_BYTES)
            kernel->combine(&inverse->row[j], inputs, data);
    }
}
