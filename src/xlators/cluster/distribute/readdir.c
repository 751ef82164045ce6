/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Listings. Subvolumes are returned one after another and read ahead in parallel.
 *
 * A cookie names a subvolume and a position in it, so any descriptor can continue a listing:
 *
 *     bit 62: low bits dropped | 61..11: the subvolume's cookie | 10: second sweep | 9..0: its ID
 *
 * A descriptor that has listed from the start also remembers the names. It drops duplicates, and
 * if a file may have moved to a subvolume that was already read, it sweeps all once more. */
#include "xlators/cluster/distribute/listing.h"

#include "xlators/cluster/distribute/replace.h"

enum {
    BATCH_BYTES = 128 * 1024,
    POSITION_SHIFT = SUBVOL_ID_BITS + 1,
    DROPPED_BITS = POSITION_SHIFT + 1, /* of a large cookie, which is a hash */
    ENTRY_BYTES = 160,                 /* beside the name */
};
#define COOKIE_LARGE (1ull << 62)
#define COOKIE_SECOND_SWEEP (1ull << SUBVOL_ID_BITS)
#define BATCH_MAX_AGE_NS NS_PER_S

/* One request. */
struct reading {
    struct dht *dht;
    struct call *call;
    const struct readdirp_args *in;
    struct readdirp_reply *out;
    struct dir_listing *listing;
    uint32_t index; /* the position, with the next two */
    uint64_t offset;
    bool is_second_sweep;
    uint64_t bytes;
    bool is_full;
};

/* --- cookies --- */

static uint64_t cookie_position(uint64_t offset)
{
    if (offset < COOKIE_LARGE >> POSITION_SHIFT)
        return offset << POSITION_SHIFT;
    return COOKIE_LARGE | (MIN(offset, (uint64_t)INT64_MAX) >> DROPPED_BITS << POSITION_SHIFT);
}

static uint64_t cookie_encode(const struct reading *reading, uint64_t offset)
{
    uint64_t id = (uint64_t)(reading->dht->subvol[reading->index] - reading->dht->table);

    return cookie_position(offset) | (reading->is_second_sweep ? COOKIE_SECOND_SWEEP : 0) | id;
}

static int cookie_decode(struct reading *reading, uint64_t cookie)
{
    const struct subvol *subvol = &reading->dht->table[cookie % SUBVOLS_MAX];

    if (cookie == 0)
        return 0;
    reading->is_second_sweep = cookie & COOKIE_SECOND_SWEEP;
    if (!subvol->xl) { /* it was removed: only the history can tell what is left */
        reading->is_second_sweep = true;
        return reading->listing->has_history ? 0 : -EINVAL;
    }
    reading->index = reading->is_second_sweep && !reading->listing->has_history
                         ? reading->dht->count
                         : subvol->index;
    reading->offset = (cookie & (COOKIE_LARGE - 1)) >> POSITION_SHIFT;
    if (cookie & COOKIE_LARGE)
        reading->offset <<= DROPPED_BITS;
    return 0;
}

/* --- reading ahead --- */

static bool is_opened(const struct dir_listing *listing, uint32_t index)
{
    return listing->opened[index / 8] & 1u << index % 8;
}

/* Opens the directory on the subvolumes from `first` on. Leg n tells whether first + n has it open.
 * Only the first is waited for if it is down. */
static void open_window(struct dht *dht, struct dir_listing *listing,
                        const struct opendir_args *args, uint32_t first, struct fanout *fan)
{
    for (uint32_t n = 0; n < fan->count; n++) {
        if (n > 0 && !subvol_is_up(dht->subvol[first + n]))
            continue;
        if (is_opened(listing, first + n))
            fan->leg[n].ret = 0;
        else
            fop_opendir_start(fan, n, dht->subvol[first + n]->xl, args);
    }
    fanout_wait(fan);
    for (uint32_t i = first; i < first + fan->count; i++)
        if (fan->leg[i - first].ret >= 0)
            listing->opened[i / 8] |= (uint8_t)(1u << i % 8);
}

static void batch_receive(struct dir_listing *listing, struct batch *batch, struct fanout *fan,
                          uint32_t leg)
{
    int64_t ago_ms;

    batch->error = MIN(fan->leg[leg].ret, 0);
    if (batch->error == 0)
        fanout_take(fan, leg, &batch->reply);
    batch->first = batch->reply.entries.first;
    batch->eof = batch->reply.eof || !batch->first;
    batch->read_ns = env_now_ns();
    if (dict_get_int(batch->reply.xdata, MIGRATED_AGO_KEY, &ago_ms) == 0 &&
        (uint64_t)ago_ms <= (batch->read_ns - listing->started_ns) / NS_PER_MS + 1)
        listing->saw_migration = true;
}

/* Reads at the current position, and the start of the following subvolumes with it. */
static int read_ahead(struct reading *reading)
{
    struct dht *dht = reading->dht;
    struct dir_listing *listing = reading->listing;
    uint32_t count = MIN(dht->count - reading->index, reading->offset ? 1u : LISTING_WINDOW);
    AUTO(fanout) fan = fanout_new(reading->call, count);
    AUTO(dict) xdata = dht_lookup_request(reading->in->xdata);
    const struct opendir_args open = { .inode = reading->in->fd->inode, .fd = reading->in->fd };
    const struct readdirp_args args = { .fd = open.fd,
                                        .offset = reading->offset,
                                        .xdata = xdata,
                                        .size = listing->has_history ? BATCH_BYTES
                                                                     : reading->in->size };
    uint64_t clock = ++dht->listing_clock;
    struct cache_cover covers[LISTING_WINDOW];

    if (!fan || !xdata)
        return -ENOMEM;
    open_window(dht, listing, &open, reading->index, fan);
    for (uint32_t n = 0; n < count; n++) {
        covers[n] = CACHE_COVER_INIT;
        fan->leg[n].call.cover = &covers[n];
        if (fan->leg[n].ret >= 0)
            fop_readdirp_start(fan, n, dht->subvol[reading->index + n]->xl, &args);
    }
    fanout_wait(fan);
    for (uint32_t n = 0; n < count; n++) {
        struct batch *batch = &listing->batch[(reading->index + n) % LISTING_WINDOW];
        readdirp_reply_fini(&batch->reply);
        batch->subvol = NULL;
        if (!fan->leg[n].child)
            continue;
        *batch = (struct batch){ .subvol = dht->subvol[reading->index + n],
                                 .offset = args.offset,
                                 .clock = clock,
                                 .cover = covers[n] };
        batch_receive(listing, batch, fan, n);
    }
    return 0;
}

/* Whether the batch knows what follows the current position. */
static bool batch_seek(struct reading *reading, const struct batch *batch,
                       struct dirent_entry **ret_next)
{
    uint64_t position = cookie_position(reading->offset);

    *ret_next = batch->first;
    if (batch->subvol != reading->dht->subvol[reading->index])
        return false;
    if (cookie_position(batch->offset) == position)
        return true;
    for (struct dirent_entry *entry = batch->first; entry; entry = entry->next) {
        if (cookie_position(entry->off) == position) {
            reading->offset = entry->off; /* with its low bits */
            *ret_next = entry->next;
            return entry->next || batch->eof;
        }
    }
    return false;
}

/* --- choosing entries --- */

static _Atomic uint64_t *change_stripe(struct dht *dht, const gfid_t *gfid)
{
    return &dht->changed_at[gfid_ino(gfid) % DHT_CHANGE_STRIPES];
}

void dht_note_change(struct dht *dht, const gfid_t *gfid)
{
    uint64_t clock = dht->listing_clock;

    if (*change_stripe(dht, gfid) != clock)
        *change_stripe(dht, gfid) = clock;
}

/* Frontends cache these attributes. One subvolume does not know a directory's times. */
static bool has_current_stat(const struct reading *reading, const struct batch *batch,
                             const struct iatt *stat)
{
    return !gfid_is_null(&stat->gfid) && !S_ISDIR(stat->mode) && stat->mode != LINKTO_MODE &&
           env_now_ns() - batch->read_ns < BATCH_MAX_AGE_NS &&
           *change_stripe(reading->dht, &stat->gfid) < batch->clock &&
           *change_stripe(reading->dht, fd_gfid(reading->in->fd)) < batch->clock;
}

/* Each subdirectory is on every subvolume. After add-brick the hashed one may not have it yet. */
static bool is_source_of_dir(const struct reading *reading, const char *name)
{
    const struct layout *layout = reading->listing->layout;
    int source = layout->is_settled && !dht_is_dot(name)
                     ? layout_search(layout, dht_hash(reading->dht, name))
                     : -1;

    if (source >= 0 && subvol_is_up(reading->dht->subvol[source]))
        return (uint32_t)source == reading->index;
    for (uint32_t i = 0; i < reading->index; i++)
        if (range_has_dir(&layout->range[i]) && subvol_is_up(reading->dht->subvol[i]))
            return false;
    return true;
}

/* While a migration switches over, both copies look like linkto files. */
static bool is_sealed_file(const struct reading *reading, const struct dirent_entry *dirent)
{
    DHT_ENTRY entry = { .parent = reading->in->fd->inode, .name = dirent->name };
    struct call admin = dht_admin();

    if (!dict_get(dirent->dict, MIGRATION_XATTR))
        return false;
    if (dht_entry_resolve(reading->dht, &admin, &entry) < 0)
        return true;
    return entry.cached && (reading->listing->has_history || entry.cached->index == reading->index);
}

static bool is_missing(const struct reading *reading, const struct dirent_entry *dirent)
{
    DHT_ENTRY entry = { .parent = reading->in->fd->inode, .name = dirent->name };
    struct call admin = dht_admin();

    return dht_entry_resolve(reading->dht, &admin, &entry) == 0 && !entry.cached;
}

/* A brick gives no attributes for what a crash has half removed, which may be a linkto file. */
static bool is_leftover(const struct reading *reading, const struct dirent_entry *dirent)
{
    return dirent->stat->mode == 0 && dirent->type == iatt_dtype(S_IFREG) &&
           is_missing(reading, dirent);
}

static bool is_listed(const struct reading *reading, const struct dirent_entry *entry,
                      uint64_t cookie)
{
    struct dir_listing *listing = reading->listing;

    if (dht_is_linkto(entry->stat, entry->dict) ? !is_sealed_file(reading, entry)
                                                : is_leftover(reading, entry))
        return false;
    struct seen_name *name = listing->has_history ? seen_add(&listing->seen, entry->name) : NULL;
    if (name && seen_is_taken(name)) /* the same subvolume and sweep: the caller has gone back */
        return (name->cookie ^ cookie) % (1u << POSITION_SHIFT) == 0;
    /* Elsewhere it may be the old name of a directory whose rename was interrupted. */
    if (entry->type == iatt_dtype(S_IFDIR) && !is_source_of_dir(reading, entry->name) &&
        (!reading->is_second_sweep || (!dht_is_dot(entry->name) && is_missing(reading, entry))))
        return false;
    if (entry->type == iatt_dtype(S_IFDIR) &&
        dht_dir_is_displaced(reading->dht, reading->in->fd->inode, entry->name, &entry->stat->gfid))
        return false;
    if (name)
        name->cookie = cookie;
    return true;
}

static int add_entry(struct reading *reading, const struct batch *batch,
                     const struct dirent_entry *entry)
{
    static const struct iatt unknown;
    uint64_t cookie = cookie_encode(reading, entry->off), bytes = strlen(entry->name) + ENTRY_BYTES;
    struct dirent_entry *added;

    reading->is_full = reading->bytes > 0 && reading->bytes + bytes > reading->in->size;
    if (reading->is_full || !is_listed(reading, entry, cookie))
        return 0;
    /* A file that is being replaced is left to a lookup. */
    bool is_current = has_current_stat(reading, batch, entry->stat) &&
                      !dht_replace_is_marked(entry->dict, reading->in->fd->inode, entry->name);
    if (is_current)
        dht_cache_subvol(reading->dht, entry->stat, batch->subvol);
    if (is_current && reading->call->cover) {
        cache_cover_lower(&reading->call->cover->name_until_ns, batch->cover.name_until_ns);
        cache_cover_lower(&reading->call->cover->attr_until_ns, batch->cover.attr_until_ns);
    }
    int ret = dirents_add(&reading->out->entries, entry->name, entry->ino, cookie, entry->type,
                          is_current || dht_is_dot(entry->name) ? entry->stat : &unknown, &added);
    if (ret == 0 && is_current && entry->dict)
        added->dict = dict_ref(entry->dict);
    reading->bytes += bytes;
    return ret;
}

/* --- requests --- */

static void next_subvol(struct reading *reading)
{
    struct dir_listing *listing = reading->listing;

    reading->offset = 0;
    if (++reading->index < reading->dht->count || reading->is_second_sweep ||
        !listing->has_history || listing->seen.is_full ||
        (!listing->saw_migration && seen_all_returned(&listing->seen)))
        return;
    /* The caller may not take all of this reply, and then needs the batches again. */
    reading->is_full = reading->bytes > 0;
    if (reading->is_full)
        return;
    dir_listing_clear_batches(listing);
    reading->index = 0;
    reading->is_second_sweep = true;
}

static int read_batch(struct reading *reading)
{
    struct batch *batch = &reading->listing->batch[reading->index % LISTING_WINDOW];
    struct dirent_entry *entry;

    if (!batch_seek(reading, batch, &entry)) {
        /* Likewise: a batch is replaced only after the caller has moved past it. */
        reading->is_full = reading->bytes > 0 && batch->subvol;
        return reading->is_full ? 0 : read_ahead(reading);
    }
    for (; entry; entry = entry->next) {
        int ret = add_entry(reading, batch, entry);
        if (ret < 0 || reading->is_full)
            return ret;
        reading->offset = entry->off;
    }
    /* These are returned at once and not remembered. A refused request is repeated under the next
     * graph. After EIO, a later page may come without the history that would hold the error. */
    if (batch->error == -FOP_OUTDATED || (batch->error == -EIO && batch->offset != 0)) {
        reading->is_full = reading->bytes > 0;
        batch->subvol = NULL;
        return reading->is_full ? 0 : batch->error;
    }
    if (batch->error < 0 && !dht_is_absent(batch->error))
        reading->listing->error = batch->error;
    if (batch->eof)
        next_subvol(reading);
    else if (cookie_position(reading->offset) == cookie_position(batch->offset))
        return -EIO; /* the subvolume's cookies do not advance */
    return 0;
}

static int listing_prepare(struct dht *dht, struct dir_listing *listing,
                           const struct readdirp_args *in)
{
    if (listing->generation != dht->generation)
        memset(listing->opened, 0, sizeof(listing->opened));
    else if (in->offset != 0 && listing->layout)
        return 0;
    listing->saw_migration = in->offset != 0; /* the subvolumes have changed */
    listing->generation = dht->generation;
    dir_listing_clear_batches(listing);
    layout_unref(TAKE(listing->layout));
    if (in->offset == 0) {
        seen_clear(&listing->seen);
        listing->has_history = true;
        listing->is_ambiguous = listing->saw_outage = false;
        listing->error = 0;
        listing->started_ns = env_now_ns();
    }
    return dht_layout_get(dht, in->fd->inode, false, &listing->layout);
}

/* The directory was opened while there was one subvolume, whose cookies the caller has. */
static int continue_single(struct dht *dht, struct call *call, const struct readdirp_args *in,
                           struct readdirp_reply *out)
{
    int ret = fop_readdirp(dht->subvol[0]->xl, call, in, out);

    for (struct dirent_entry *entry = out->entries.first; entry; entry = entry->next)
        *entry->stat = (struct iatt){ 0 }; /* it may be a linkto file by now */
    return ret >= 0 && dict_get(out->xdata, MIGRATED_AGO_KEY) ? -ESTALE : ret;
}

int dht_readdirp(struct xlator *xl, struct call *call, const struct readdirp_args *in,
                 struct readdirp_reply *out)
{
    struct dht *dht = xl->state;

    if (in->offset != 0 && dht->was_single && !slot_get(&in->fd->slots, xl))
        return continue_single(dht, call, in, out);
    struct open_dir *dir = open_dir_of(dht, in->fd);
    if (!dir)
        return -ENOMEM;
    FLOCK(&dir->mutex);
    dir->listing->reader = call->owner;
    if (dir->requests++ == 0 && in->offset != 0)
        open_dir_resume(dht, dir, in->offset);
    struct dir_listing *listing = dir->listing;
    struct reading reading = { .dht = dht, .call = call, .in = in, .out = out, .listing = listing };
    /* After a change of the graph, a cookie may name a subvolume that has been replaced. */
    const uint32_t generation = listing->generation;
    const bool restarts = in->offset != 0 && listing->has_history && !listing->seen.is_full &&
                          generation != dht->generation;
    reading.is_second_sweep = restarts;
    dir_listing_take_back(listing, in->offset);
    if (restarts)
        dir_listing_restart(listing);
    int ret = listing_prepare(dht, listing, in);
    if (ret == 0 && !reading.is_second_sweep)
        ret = cookie_decode(&reading, in->offset);
    while (ret == 0 && !reading.is_full && reading.index < dht->count)
        ret = read_batch(&reading);
    if (ret < 0 && restarts)
        listing->generation = generation; /* the caller still has its cookie of the old graph */
    if (ret < 0)
        return ret;
    listing->saw_outage |= !dht_all_up(dht);
    if (listing->is_ambiguous &&
        (listing->saw_migration || listing->saw_outage || reading.is_second_sweep))
        listing->error = -EIO; /* only then does the history decide what is returned */
    /* A listing that lacks a subvolume must not look complete. */
    int error = listing->has_history || dht_all_up(dht) ? listing->error : -ENOTCONN;
    out->eof = !reading.is_full && error == 0;
    dir_listing_note_reply(listing, in->offset, out);
    return out->entries.count ? (int)out->entries.count : error;
}

int dht_readdir(struct xlator *xl, struct call *call, const struct readdir_args *in,
                struct readdir_reply *out)
{
    const struct readdirp_args args = { .fd = in->fd, .offset = in->offset, .size = in->size };
    DHT_REPLY(readdirp) reply = { 0 };
    struct dirent_entry *added;

    int ret = dht_readdirp(xl, call, &args, &reply);
    for (const struct dirent_entry *entry = reply.entries.first; entry && ret >= 0;
         entry = entry->next)
        ret = dirents_add(&out->entries, entry->name, entry->ino, entry->off, entry->type, NULL,
                          &added);
    out->eof = reply.eof;
    return ret < 0 ? ret : (int)out->entries.count;
}

int dht_opendir(struct xlator *xl, struct call *call, const struct opendir_args *in,
                struct opendir_reply *out)
{
    struct dht *dht = xl->state;
    struct open_dir *dir = open_dir_of(dht, in->fd);
    int ret = -ESTALE;

    (void)out;
    for (uint32_t first = dht_first_up(dht)->index; first < dht->count && ret == -ESTALE;
         first += LISTING_WINDOW) {
        AUTO(fanout) fan = fanout_new(call, MIN(dht->count - first, (uint32_t)LISTING_WINDOW));
        if (!fan || !dir)
            return -ENOMEM;
        open_window(dht, dir->listing, in, first, fan);
        for (uint32_t n = 0; n < fan->count && ret < 0; n++)
            if (fan->leg[n].child && !dht_is_absent(fan->leg[n].ret))
                ret = fan->leg[n].ret;
    }
    return ret;
}
