/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/size_readers.h"

#include <stdlib.h>

#include "xlators/storage/posix/size_guard.h"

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

void size_readers_note_change(struct node *node, const struct call *call, enum size_news news)
{
    HOLD(&node->mutex);
    struct size_readers *readers = &node->size_readers;
    const struct size_reader *own = size_guard_applies_to(call) ? get_locked(readers, call) : NULL;
    unsigned kept = 0;

    readers->others_missed |= news;
    for (unsigned i = 0; i < readers->count; i++) {
        struct size_reader reader = readers->list[i];
        reader.missed |= &readers->list[i] == own ? 0 : news;
        assert(!(reader.missed & ~readers->others_missed));
        if (reader.missed != readers->others_missed)
            readers->list[kept++] = reader;
    }
    readers->count = kept;
}

unsigned size_readers_missed(struct node *node, const struct call *call)
{
    if (!size_guard_applies_to(call))
        return 0;
    HOLD(&node->mutex);
    const struct size_reader *reader = find_locked(&node->size_readers, call);

    return reader ? reader->missed : node->size_readers.others_missed;
}
