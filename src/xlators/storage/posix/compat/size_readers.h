/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which GlusterFS clients have not read a sharded file's size since another client changed it.
 * Their OPEN may come long after their LOOKUP, too late for size_guard.h to refuse the change. */
#pragma once

#include "fop/call.h"

struct node;

enum size_news {
    SIZE_SHRANK = 1,
    SIZE_GREW = 2,
    SIZE_WAS_LARGE = 4, /* before it shrank, it may have had more than one block */
};

/* In a node, under its mutex. */
struct size_readers {
    unsigned others_missed; /* enum size_news, for every client that is not listed */
    uint64_t shrank_ns, grew_ns;
    unsigned count;
    struct size_reader {
        uint64_t process;
        unsigned missed;
    } * list;
};

/* Before the size is read for the caller. */
void size_readers_note_read(struct node *node, const struct call *call) nowait;
/* A listing tells the client of sizes, but reaches only one replica. */
void size_readers_note_listing(const struct call *call) nowait;
/* After the caller's change is stored. */
void size_readers_note_change(struct node *node, const struct call *call, unsigned news) nowait;
unsigned size_readers_missed(struct node *node, const struct call *call) nowait;
