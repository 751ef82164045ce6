/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads the checksums of releases up to 0.8, which count until a span has new ones. A slot has a
 * state in its two low bits, and above them the XXH3-64 of the span without its trailing zeros. */
#include "brick/sums_format.h"

enum {
    HEADER_WORDS = 2,
    BATCH_SLOTS = 512,
    STATE_MASK = 3,
    STATE_SIGNED = 2,
    STATE_BAD = 3,
    STORED_UNSIGNED = 4,
};

static uint64_t offset_of(uint64_t span)
{
    return (HEADER_WORDS + span) * sizeof(uint64_t);
}

static uint64_t slot_of_data(const uint8_t *data, size_t bytes)
{
    bytes = without_trailing_zeros(data, bytes);
    return (checksum_of(data, bytes, 0) & ~(uint64_t)STATE_MASK) | STATE_SIGNED;
}

int old_table_load(const struct old_sums *old, uint64_t run, struct old_table *table)
{
    uint64_t header[HEADER_WORDS];
    const ssize_t bytes = file_read_at(table->fd, header, sizeof(header), 0);

    if (bytes != sizeof(header) || be64toh(header[0]) != old->value)
        return bytes < 0 ? (int)bytes : -ENODATA;
    const uint64_t pending = be64toh(header[1]), spans = pending ^ (old->value & ~UINT64_C(1));
    const uint64_t end = spans >> 1 & UINT32_MAX;
    const bool names_run = pending & 1;
    table->is_void = names_run && pending != run;
    table->removed_first = spans >> 33;
    table->removed_end = !pending || names_run ? 0 : end == UINT32_MAX ? UINT64_MAX : end;
    return 0;
}

static uint64_t slot_decode(const struct old_sums *old, const struct old_table *table,
                            uint64_t span, uint64_t stored)
{
    const uint64_t slot = stored == 0 && span < old->zeros_end
                              ? slot_of_data((const uint8_t *)"", 0)
                              : be64toh(stored);
    const bool is_removed = span >= table->removed_first && span < table->removed_end;

    return (table->is_void || is_removed) && (slot & STATE_MASK) != STATE_BAD ? 0 : slot;
}

int old_span_judge(const struct old_sums *old, const struct old_table *table, uint64_t span,
                   const void *data, size_t bytes)
{
    uint64_t slot = old->kind == OLD_INLINE && span == 0 ? old->value : 0;

    if (old->kind == OLD_TABLE) {
        const ssize_t count = file_read_at(table->fd, &slot, sizeof(slot), offset_of(span));
        if (count < 0)
            return (int)count;
        slot = slot_decode(old, table, span, slot);
    }
    if ((slot & STATE_MASK) < STATE_SIGNED ||
        (slot | STATE_MASK) == (slot_of_data(data, bytes) | STATE_MASK))
        return BLOCK_GOOD;
    return (slot & STATE_MASK) == STATE_BAD ? BLOCK_BAD : BLOCK_DOUBTFUL;
}

static bool needs_data(uint64_t slot)
{
    return (slot & STATE_MASK) >= STATE_SIGNED && slot != slot_of_data((const uint8_t *)"", 0);
}

uint64_t old_span_find(const struct old_sums *old, const struct old_table *table, uint64_t first,
                       uint64_t end)
{
    uint64_t slots[BATCH_SLOTS];

    if (old->kind != OLD_TABLE)
        return old->kind == OLD_INLINE && first == 0 && needs_data(old->value) ? 0 : end;
    for (; first < end; first += BATCH_SLOTS) {
        first = sums_find_data(table->fd, sizeof(*slots), HEADER_WORDS + first) - HEADER_WORDS;
        const ssize_t bytes = first < end
                                  ? file_read_at(table->fd, slots, sizeof(slots), offset_of(first))
                                  : 0;
        if (bytes <= 0)
            return bytes < 0 ? first : end;
        for (size_t i = 0; i < (size_t)bytes / sizeof(*slots); i++)
            if (slots[i] && needs_data(slot_decode(old, table, first + i, slots[i])))
                return MIN(first + i, end);
    }
    return end;
}

int old_spans_release(const struct old_table *table, uint64_t first, uint64_t end)
{
    uint64_t slots[BATCH_SLOTS];
    int ret = 0;

    for (size_t i = 0; i < BATCH_SLOTS; i++)
        slots[i] = htobe64(STORED_UNSIGNED);
    for (; ret == 0 && first < end; first += BATCH_SLOTS)
        ret = file_write_at(table->fd, slots, MIN(end - first, BATCH_SLOTS) * sizeof(*slots),
                            offset_of(first));
    return ret;
}

int old_table_cut(const struct old_table *table, uint64_t first)
{
    return env_ftruncate(table->fd, offset_of(first));
}
