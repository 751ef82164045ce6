/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/compat/size_readers.h"

#include <stdlib.h>

#include "xlators/storage/posix/compat/size_guard.h"

#define CLIENT_CACHE_NS (1500 * NS_PER_MS) /* by default, and a margin */

enum {
    READERS_MAX = 1024 /* beyond it the oldest is forgotten, which has usually ended */
};

static struct size_reader *find_locked(const struct size_readers *readers, const struct call *call)
{
    for (unsigned i = 0; i < readers->count; i++)
        if (readers->list[i].process == call->client->glusterfs_process)
            return &readers->list[i];
    return NULL;
}

/* If there is no room, the client counts as one that has missed the changes. */
static struct size_reader *get_locked(struct size_readers *readers, const struct call *call)
{
    struct size_reader *reader = find_locked(readers, call);

    if (reader)
        return reader;
    if (readers->count < READERS_MAX) {
        struct size_reader *longer = reallocarray(readers->list, readers->count + 1,
                                                  sizeof(*longer));
        if (!longer)
            return NULL;
        readers->list = longer;
        readers->count++;
    }
    memmove(readers->list + 1, readers->list, (readers->count - 1) * sizeof(*reader));
    readers->list[0] = (struct size_reader){ call->client->glusterfs_process,
                                             readers->others_missed };
    return readers->list;
}

void size_readers_note_read(struct node *node, const struct call *call)
{
    if (!size_guard_applies_to(call))
        return;
    HOLD(&node->mutex);
    struct size_readers *readers = &node->size_readers;
    struct size_reader *reader = readers->others_missed ? get_locked(readers, call) : NULL;

    if (reader)
        reader->missed = 0;
}

void size_readers_note_change(struct node *node, const struct call *call, unsigned news)
{
    HOLD(&node->mutex);
    struct size_readers *readers = &node->size_readers;
    const struct size_reader *own = size_guard_applies_to(call) ? get_locked(readers, call) : NULL;
    unsigned kept = 0;

    readers->others_missed |= news;
    *(news & SIZE_GREW ? &readers->grew_ns : &readers->shrank_ns) = env_now_ns();
    for (unsigned i = 0; i < readers->count; i++) {
        struct size_reader reader = readers->list[i];
        reader.missed |= &readers->list[i] == own ? 0 : news;
        assert(!(reader.missed & ~readers->others_missed));
        if (reader.missed != readers->others_missed)
            readers->list[kept++] = reader;
    }
    readers->count = kept;
}

void size_readers_note_listing(const struct call *call)
{
    if (size_guard_applies_to(call))
        call->client->listed_ns = env_now_ns();
}

/* Once its cache has expired, a client that has sent no LOOKUP knows the size from a listing. */
static bool has_listed_since(const struct call *call, uint64_t changed_ns)
{
    return call->client->listed_ns > changed_ns && env_now_ns() > changed_ns + CLIENT_CACHE_NS;
}

unsigned size_readers_missed(struct node *node, const struct call *call)
{
    if (!size_guard_applies_to(call))
        return 0;
    HOLD(&node->mutex);
    const struct size_readers *readers = &node->size_readers;
    const struct size_reader *reader = find_locked(readers, call);
    unsigned missed = reader ? reader->missed : readers->others_missed;

    if (has_listed_since(call, readers->shrank_ns))
        missed &= SIZE_GREW;
    return has_listed_since(call, readers->grew_ns) ? missed & ~(unsigned)SIZE_GREW : missed;
}
