/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/du/links.h"

#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

enum {
    CAPACITY_MIN = 16
};

struct du_link {
    uint64_t ino;
    int64_t serial; /* 0: the slot is free */
};

static struct du_link *slot_of(struct du_link *slots, size_t capacity, uint64_t ino)
{
    size_t at = XXH64(&ino, sizeof(ino), 0) % capacity;

    while (slots[at].serial && slots[at].ino != ino)
        at = (at + 1) % capacity;
    return &slots[at];
}

static bool links_grow(struct du_links *links)
{
    const size_t capacity = MAX(2 * links->capacity, (size_t)CAPACITY_MIN);
    struct du_link *slots = capacity * sizeof(*slots) <= links->bytes_max
                                ? calloc(capacity, sizeof(*slots))
                                : NULL;

    if (!slots)
        return false;
    for (size_t i = 0; i < links->capacity; i++)
        if (links->slots[i].serial)
            *slot_of(slots, capacity, links->slots[i].ino) = links->slots[i];
    free(links->slots);
    links->slots = slots;
    links->capacity = capacity;
    return true;
}

int64_t du_links_swap(struct du_links *links, uint64_t ino, int64_t serial)
{
    assert(serial > 0);
    if (!links->is_full && links->count == links->capacity / 4 * 3)
        links->is_full = !links_grow(links);
    struct du_link *slot = links->slots ? slot_of(links->slots, links->capacity, ino) : NULL;
    if (!slot || (!slot->serial && links->is_full))
        return -ENOSPC;
    const int64_t before = slot->serial;
    links->count += before == 0;
    *slot = (struct du_link){ ino, serial };
    return before;
}

void du_links_fini(struct du_links *links)
{
    free(TAKE(links->slots));
}
