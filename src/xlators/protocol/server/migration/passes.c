/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/migration/passes.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"

#define DELAY_FIRST_NS (250 * NS_PER_MS)
#define DELAY_MAX_NS (2 * NS_PER_S)
#define LIMIT_TERM_NS (60 * NS_PER_S) /* a migrator that hangs must not slow writers for ever */

void passes_note(struct passes *passes, uint64_t start, uint64_t end)
{
    range_map_add(&passes->changed, start, end, RANGE_SLOTS_LARGE);
}

void passes_clear(struct passes *passes)
{
    range_map_clear(&passes->changed);
    range_map_clear(&passes->current);
}

static void pass_begin(struct passes *passes)
{
    range_map_clear(&passes->current);
    passes->current = passes->changed;
    passes->changed = (struct range_map){ 0 };
    range_map_sort(&passes->current);
    passes->cursor = 0;
}

/* With is_last, the final range of a full page covers all that follows. */
static int page_put(struct passes *passes, bool is_last, struct dict *reply)
{
    const struct range_map *map = &passes->current;
    const uint32_t most = MIN(map->bits + 1, (uint32_t)PASS_PAGE_RANGES);
    AUTO_FREE struct migration_range *list = calloc(most, sizeof(*list));
    uint64_t start = range_map_next(map, passes->cursor);
    uint32_t count = 0;

    if (!list)
        return -ENOMEM;
    for (; start != RANGE_END && count < most; count++) {
        const uint64_t end = is_last && count == PASS_PAGE_RANGES - 1
                                 ? RANGE_END
                                 : range_map_next_gap(map, start);
        list[count] = (struct migration_range){ htobe64(start), htobe64(end) };
        start = range_map_next(map, end);
    }
    int ret = count ? dict_set_bytes(reply, MIGRATION_RANGES_KEY, list, count * sizeof(*list)) : 0;
    if (ret == 0 && start != RANGE_END)
        ret = dict_set_int(reply, MIGRATION_MORE_KEY, 1);
    if (ret < 0)
        return ret;
    assert(!is_last || start == RANGE_END);
    passes->cursor = start;
    if (start == RANGE_END)
        range_map_clear(&passes->current);
    return 0;
}

/* The delay doubles while enough writes are in flight to exceed the limit in spite of it. */
static void limit_set(struct passes *passes, uint64_t limit_bytes, uint64_t now_ns)
{
    const uint64_t previous_ns = passes->began_ns ? now_ns - passes->began_ns : 0;

    if (!passes->limit_bytes)
        passes->delay_ns = DELAY_FIRST_NS;
    else if (range_map_bytes(&passes->changed) / 2 > passes->limit_bytes)
        passes->delay_ns = MIN(2 * passes->delay_ns, DELAY_MAX_NS);
    passes->limit_bytes = limit_bytes;
    passes->limit_until_ns = now_ns + LIMIT_TERM_NS + 2 * previous_ns;
    passes->began_ns = now_ns;
}

int passes_take(struct passes *passes, uint64_t limit_bytes, uint64_t now_ns, struct dict *reply)
{
    if (!passes->current.is_sorted) {
        limit_set(passes, limit_bytes, now_ns);
        pass_begin(passes);
    }
    return page_put(passes, false, reply);
}

int passes_take_rest(struct passes *passes, struct dict *reply)
{
    if (passes->current.is_sorted)
        passes_note(passes, passes->cursor, RANGE_END);
    pass_begin(passes);
    return page_put(passes, true, reply);
}

bool passes_delay_write(const struct passes *passes, uint64_t since_ns, uint64_t now_ns)
{
    return passes->limit_bytes && range_map_bytes(&passes->changed) > passes->limit_bytes &&
           now_ns < MIN(passes->limit_until_ns, since_ns + passes->delay_ns);
}
