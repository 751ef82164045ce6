/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What cluster/distribute reads from bricks and files: layouts, migration records, lists of locks
 * and progress. */
#include <stdlib.h>

#include "fop/migration.h"
#include "fop/rebalance_state.h"
#include "xlators/cluster/distribute/layout.h"
#include "xlators/cluster/distribute/rebalance/cursor.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_layout(const uint8_t *data, size_t size)
{
    AUTO(layout) layout = layout_new((uint32_t)MIN(size / LAYOUT_BYTES, 64u));

    for (uint32_t i = 0; i < layout->count; i++)
        layout->range[i] = range_decode(
            &(struct dict_value){ .bytes = LAYOUT_BYTES, .data = data + i * LAYOUT_BYTES });
    if (!layout_is_complete(layout))
        return;
    for (uint32_t i = 0; i < layout->count; i++)
        assert(layout_search(layout, layout->range[i].start) >= 0 &&
               layout_search(layout, layout->range[i].stop + 1) >= 0);
}

static void try_locks(const uint8_t *data, size_t size)
{
    AUTO(dict) reply = dict_new();
    struct migration_lock lock;

    if (!reply || dict_set_bytes(reply, MIGRATION_LOCKS_KEY, data, size) < 0)
        return;
    for (size_t i = 0; migration_lock_at(reply, i, &lock); i++)
        assert(lock.owner_bytes <= LKOWNER_BYTES_MAX && (i + 1) * sizeof(lock) <= size);
}

static void try_cursor(const uint8_t *data, size_t size)
{
    struct reader r = reader_of((uint8_t *)data, size);
    struct rebalance_cursor cursor;
    struct writer w = { 0 };

    if (rebalance_cursor_decode(&r, &cursor) < 0)
        return;
    rebalance_cursor_encode(&cursor, &w);
    assert(w.used <= size && memcmp(w.data, data, w.used) == 0);
    writer_fini(&w);
    pending_dirs_fini(&cursor.pending);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup(size ? (const char *)data : "", size);
    struct migration_record record;
    struct rebalance_state state;

    try_layout(data, size);
    try_locks(data, size);
    if (size > 0)
        try_cursor(data, size);
    if (migration_record_parse(text, &record) == 0)
        assert(record.mode <= 07777 && strlen(text) < MIGRATION_RECORD_SIZE);
    if (rebalance_state_parse(text, &state) == 0)
        assert(state.status <= REBALANCE_FAILED && strlen(state.note) < sizeof(state.note));
    return 0;
}
