/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When the answer to an unlink is lost, the name tells whether it was done: gone, or another file's
 * now. For that one has to know whose it was. Every name that passes is noted in the place that its
 * hash gives it, over whatever was there; a name of which nothing is known any more counts as not
 * yet unlinked when it exists. */
#include <stdlib.h>
#include <string.h>

#include "xlators/protocol/client/state/remote.h"

enum { PLACES = 16384, SHARDS = 16 };

struct place {
    uint64_t tag; /* hash of parent and name; 0: free */
    gfid_t gfid;
};

struct names {
    pthread_mutex_t mutex[SHARDS];
    struct place places[PLACES];
};

int names_new(struct names **ret_names)
{
    struct names *names = calloc(1, sizeof(*names));
    if (!names)
        return -ENOMEM;
    for (unsigned i = 0; i < SHARDS; i++)
        pthread_mutex_init(&names->mutex[i], NULL);
    *ret_names = names;
    return 0;
}

void names_free(struct names *names)
{
    if (!names)
        return;
    for (unsigned i = 0; i < SHARDS; i++)
        pthread_mutex_destroy(&names->mutex[i]);
    free(names);
}

static uint64_t mixed(uint64_t hash)
{
    hash = (hash ^ hash >> 32) * 0xd6e8feb86659fd93ull;
    return hash ^ hash >> 32;
}

static uint64_t tag_of(const gfid_t *parent, const char *name)
{
    uint64_t half[2], hash = 0xcbf29ce484222325ull;
    memcpy(half, parent, sizeof(half));
    for (const char *at = name; *at; at++)
        hash = (hash ^ (uint8_t)*at) * 0x100000001b3ull;
    hash = mixed(mixed(hash ^ half[0]) ^ half[1]);
    return hash ? hash : 1;
}

void names_note(struct names *names, const gfid_t *parent, const char *name, const gfid_t *gfid)
{
    uint64_t tag = tag_of(parent, name);
    HOLD(&names->mutex[tag % SHARDS]);
    names->places[tag % PLACES] = (struct place){ tag, *gfid };
}

void names_drop(struct names *names, const gfid_t *parent, const char *name)
{
    uint64_t tag = tag_of(parent, name);
    HOLD(&names->mutex[tag % SHARDS]);
    struct place *place = &names->places[tag % PLACES];
    if (place->tag == tag)
        *place = (struct place){ 0 };
}

bool names_find(struct names *names, const gfid_t *parent, const char *name, gfid_t *ret_gfid)
{
    uint64_t tag = tag_of(parent, name);
    HOLD(&names->mutex[tag % SHARDS]);
    const struct place *place = &names->places[tag % PLACES];
    if (place->tag != tag)
        return false;
    *ret_gfid = place->gfid;
    return true;
}
