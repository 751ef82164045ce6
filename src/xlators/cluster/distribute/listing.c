/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/distribute/listing.h"

#include <stdlib.h>

#define PARKED_NS (30 * NS_PER_S)
#define PARKED_AT_END_NS (2 * NS_PER_S) /* the caller may not have taken all of the last reply */

enum {
    PAGE_REQUESTS_MAX = 8
};

void dir_listing_clear_batches(struct dir_listing *listing)
{
    for (unsigned i = 0; i < LISTING_WINDOW; i++) {
        readdirp_reply_fini(&listing->batch[i].reply);
        listing->batch[i] = (struct batch){ 0 };
    }
}

static void dir_listing_free(struct dir_listing *listing)
{
    if (!listing)
        return;
    dir_listing_clear_batches(listing);
    seen_clear(&listing->seen);
    layout_unref(listing->layout);
    free(listing->cookies);
    free(listing);
}

void dir_listing_note_reply(struct dir_listing *listing, uint64_t offset,
                            const struct readdirp_reply *reply)
{
    free(listing->cookies);
    listing->cookies = calloc(reply->entries.count + 1, sizeof(listing->cookies[0]));
    listing->cookie_count = 0;
    listing->is_at_end = reply->eof;
    if (!listing->cookies)
        return;
    listing->cookies[listing->cookie_count++] = offset;
    for (const struct dirent_entry *entry = reply->entries.first; entry; entry = entry->next)
        listing->cookies[listing->cookie_count++] = entry->off;
}

void dir_listing_restart(struct dir_listing *listing, uint64_t cookie)
{
    uint32_t taken = 0;

    while (taken < listing->cookie_count && listing->cookies[taken] != cookie)
        taken++;
    for (uint32_t i = 0; i < listing->seen.size; i++) {
        struct seen_name *name = &listing->seen.slots[i];
        for (uint32_t j = taken + 1; name->cookie && j < listing->cookie_count; j++)
            if (name->cookie == listing->cookies[j])
                name->cookie = 0;
        name->cookie = name->cookie != 0; /* any cookie of the first sweep */
    }
}

static bool can_resume(const struct dir_listing *parked, const struct dir_listing *fresh,
                       uint64_t cookie)
{
    if (!parked || !gfid_equal(&parked->dir, &fresh->dir) ||
        env_now_ns() >= parked->parked_until_ns)
        return false;
    for (uint32_t i = 0; i < parked->cookie_count; i++)
        if (parked->cookies[i] == cookie)
            return true;
    return false;
}

/* Of several it takes the one that started last, whose batches are no older than the caller's. */
void open_dir_resume(struct dht *dht, struct open_dir *dir, uint64_t cookie)
{
    struct dir_listing **best = NULL;

    HOLD(&dht->mutex);
    for (unsigned i = 0; i < ARRAY_SIZE(dht->parked); i++)
        if (can_resume(dht->parked[i], dir->listing, cookie) &&
            (!best || dht->parked[i]->started_ns > (*best)->started_ns))
            best = &dht->parked[i];
    if (!best)
        return;
    memcpy((*best)->opened, dir->listing->opened, sizeof(dir->listing->opened));
    dir_listing_free(dir->listing);
    dir->listing = TAKE(*best);
}

/* Batches of older listings of the directory go, so that no newer caller is served from them. */
static void park(struct dht *dht, struct dir_listing *listing)
{
    uint64_t now_ns = env_now_ns();
    struct dir_listing **slot = &dht->parked[0];

    listing->parked_until_ns = now_ns + (listing->is_at_end ? PARKED_AT_END_NS : PARKED_NS);
    HOLD(&dht->mutex);
    for (unsigned i = 0; i < ARRAY_SIZE(dht->parked); i++) {
        struct dir_listing **other = &dht->parked[i];
        if (*other && (*other)->parked_until_ns <= now_ns)
            dir_listing_free(TAKE(*other));
        if (*other && gfid_equal(&(*other)->dir, &listing->dir))
            dir_listing_clear_batches((*other)->started_ns < listing->started_ns ? *other
                                                                                 : listing);
        if (*slot && (!*other || (*other)->parked_until_ns < (*slot)->parked_until_ns))
            slot = other;
    }
    dir_listing_free(*slot);
    *slot = listing;
}

void dht_parked_free(struct dht *dht)
{
    for (unsigned i = 0; i < ARRAY_SIZE(dht->parked); i++)
        dir_listing_free(TAKE(dht->parked[i]));
}

struct open_dir *open_dir_of(struct dht *dht, struct fd *fd)
{
    struct open_dir *dir = slot_get(&fd->slots, dht->xl);
    struct open_dir *fresh = dir ? NULL : calloc(1, sizeof(*fresh));

    if (!fresh)
        return dir;
    fmutex_init(&fresh->mutex);
    fresh->listing = calloc(1, sizeof(*fresh->listing));
    if (fresh->listing) {
        fresh->listing->dir = *fd_gfid(fd);
        fresh->listing->generation = dht->generation;
        dir = slot_add(&fd->slots, dht->xl, fresh);
    }
    if (dir != fresh)
        dht_release(dht->xl, fd, fresh);
    return dir;
}

/* Only a descriptor that served a single page is likely to be continued by another. */
void dht_release(struct xlator *xl, struct fd *fd, void *state)
{
    struct open_dir *dir = state;

    (void)fd;
    if (dir->listing && dir->listing->has_history && dir->requests <= PAGE_REQUESTS_MAX)
        park(xl->state, dir->listing);
    else
        dir_listing_free(dir->listing);
    fmutex_fini(&dir->mutex);
    free(dir);
}
