/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When the answer to an unlink is lost, the name tells whether it was done: gone, or another file's
 * now. For that one has to know whose it was. Every name that passes is noted in the place that its
 * hash gives it, over whatever was there; a name of which nothing is known any more counts as not
 * yet unlinked when it exists. */
#include "xlators/protocol/client/calls/names.h"

#include <stdlib.h>
#include <string.h>

#include "fop/fop_codec.h"
#include "fop/rename_flags.h"
#include "xlators/protocol/client/connection/exchange.h"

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

static void note_entries(struct remote *remote, const struct fd *dir, const struct dirents *entries)
{
    for (const struct dirent_entry *entry = entries->first; entry; entry = entry->next)
        if (entry->stat && !gfid_is_null(&entry->stat->gfid))
            names_note(remote->names, fd_gfid(dir), entry->name, &entry->stat->gfid);
}

/* Without attributes in the reply it is the old name that tells which file was moved. */
static void note_rename(struct names *names, const struct rename_args *in, gfid_t moved)
{
    const gfid_t *from = &in->oldparent->gfid, *to = &in->newparent->gfid;
    gfid_t other;
    bool is_known = !gfid_is_null(&moved) || names_find(names, from, in->oldname, &moved);
    bool has_other = (rename_flags(in) & RENAME_EXCHANGE) &&
                     names_find(names, to, in->newname, &other) && !gfid_equal(&other, &moved);
    if (has_other)
        names_note(names, from, in->oldname, &other);
    else
        names_drop(names, from, in->oldname);
    if (is_known)
        names_note(names, to, in->newname, &moved);
    else
        names_drop(names, to, in->newname);
}

void remote_note_names(struct remote *remote, enum fop op, const void *args, const void *reply)
{
    const struct lookup_args *lookup = args;
    const struct link_args *link = args;
    const struct iatt *stat = answer_stat(op, reply);
    struct inode *parent = op == FOP_LOOKUP ? lookup->parent : stat ? fop_subject(op, args) : NULL;
    if (op == FOP_READDIRP)
        note_entries(remote, ((const struct readdirp_args *)args)->fd,
                     &((const struct readdirp_reply *)reply)->entries);
    else if (op == FOP_RENAME)
        note_rename(remote->names, args, ((const struct rename_reply *)reply)->stat.gfid);
    else if (op == FOP_LINK)
        names_note(remote->names, &link->newparent->gfid, link->newname, &link->inode->gfid);
    else if (parent)
        names_note(remote->names, &parent->gfid, fop_subject_name(op, args), &stat->gfid);
}
