/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The erasure code (docs/spec/disk.md 5.2). A stripe is k chunks of 512 bytes. Brick i stores, for
 * each stripe, one chunk: the value at i + 1 of the polynomial whose coefficients are the stripe's
 * chunks, in GF(2^8). A chunk is bit-sliced: plane p, of 64 bytes, has bit p of 512 elements.
 *
 *     code_encode(kernel, k, bricks, data, stripes, fragments);
 *     code_invert(k, bricks, &inverse);                     // any k bricks
 *     code_decode(kernel, &inverse, fragments, stripes, data); */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "core/auto.h"

enum {
    CHUNK_BYTES = 512,
    DATA_BRICKS_MAX = 16,
    STRIPE_BYTES_MAX = CHUNK_BYTES * DATA_BRICKS_MAX,
};

/* One output as a sum of inputs: bit j of mask[b] is bit b of the coefficient of input j. */
struct code_row {
    uint16_t mask[8];
    unsigned bits; /* the masks from here on are empty */
};

/* Computes one chunk. No pointer needs to be aligned. */
typedef void code_combine_fn(const struct code_row *row, const uint8_t *const inputs[],
                             uint8_t *out);

struct code_kernel {
    const char *name;
    code_combine_fn *combine;
};

struct code_inverse {
    unsigned count;
    uint32_t bricks;
    struct code_row row[DATA_BRICKS_MAX];
};

/* The kernels that this CPU can run, the fastest first. NULL after the last. */
const struct code_kernel *code_kernel_at(unsigned index) nowait;

/* Writes fragments[i] for each bit i of bricks. */
void code_encode(const struct code_kernel *kernel, unsigned count, uint32_t bricks,
                 const uint8_t *data, size_t stripes, uint8_t *const fragments[]) nowait;
/* bricks has exactly `count` bits. */
void code_invert(unsigned count, uint32_t bricks, struct code_inverse *ret_inverse) nowait;
/* Reads fragments[i] for each of the inverse's bricks. */
void code_decode(const struct code_kernel *kernel, const struct code_inverse *inverse,
                 const uint8_t *const fragments[], size_t stripes, uint8_t *data) nowait;
