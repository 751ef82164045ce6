/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Directory listings. Cookies belong to one brick, so a listing stays on the brick where it began.
 * If that brick fails, the listing starts over on another and skips what it has returned. */
#include <stdlib.h>
#include <xxhash.h>

#include "fop/migration.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/operations.h"

enum {
    HISTORY_MAX = 1 << 20, /* entries; a longer listing cannot move to another brick */
    RESTATS_AT_ONCE = 32,
};
#define PENDING_COUNT_KEY "link-count"

struct returned {
    uint64_t hash, cookie;
};

struct listing {
    struct fmutex mutex;
    replica_set brick;        /* empty before the first request */
    struct returned *history; /* [0, skipped): from former bricks, by hash; the rest in order */
    size_t skipped, count, room;
    uint64_t moved_at; /* the former brick's cookie that stands for the start of this one */
    bool is_incomplete;
};

void replicate_release_listing(struct xlator *xl, struct fd *fd, void *state)
{
    struct listing *listing = state;

    (void)xl, (void)fd;
    fmutex_fini(&listing->mutex);
    free(listing->history);
    free(listing);
}

static struct listing *listing_of(struct replicate *rep, struct fd *fd)
{
    struct listing *listing = slot_get(&fd->slots, rep->xl);

    if (listing)
        return listing;
    struct listing *fresh = calloc(1, sizeof(*fresh));
    if (!fresh)
        return NULL;
    fmutex_init(&fresh->mutex);
    listing = slot_add(&fd->slots, rep->xl, fresh);
    if (listing != fresh)
        replicate_release_listing(rep->xl, fd, fresh);
    return listing;
}

/* --- what has been returned ------------------------------------------------------------------- */

static int compare_hashes(const void *left, const void *right)
{
    const struct returned *a = left, *b = right;

    return (a->hash > b->hash) - (a->hash < b->hash);
}

/* Forgets the entries after the cookie, which the caller has not consumed. */
static void rewind_to(struct listing *listing, uint64_t cookie)
{
    if (cookie == 0) {
        listing->skipped = listing->count = 0;
        listing->moved_at = 0;
        listing->is_incomplete = false;
    }
    while (listing->count > listing->skipped &&
           listing->history[listing->count - 1].cookie != cookie)
        listing->count--;
    if (listing->count == listing->skipped && cookie != listing->moved_at)
        listing->is_incomplete = true;
}

static void remember(struct listing *listing, struct returned entry)
{
    if (listing->count == listing->room) {
        size_t room = MAX(2 * listing->room, (size_t)64);
        void *grown = room > HISTORY_MAX ? NULL : realloc(listing->history, room * sizeof(entry));
        if (!grown) {
            listing->is_incomplete = true;
            return;
        }
        listing->history = grown;
        listing->room = room;
    }
    listing->history[listing->count++] = entry;
}

/* Removes private and already returned entries. Returns the last cookie of the whole batch. */
static uint64_t filter(struct listing *listing, const struct call *call, const struct inode *dir,
                       struct dirents *entries)
{
    struct dirent_entry **at = &entries->first;
    uint64_t cookie = 0;

    for (struct dirent_entry *entry; (entry = *at);) {
        const struct returned key = { XXH64(entry->name, strlen(entry->name), 0), entry->off };
        cookie = entry->off;
        if (names_is_private(call, dir, entry->name) ||
            (listing->skipped &&
             bsearch(&key, listing->history, listing->skipped, sizeof(key), compare_hashes))) {
            dict_unref(TAKE(entry->dict));
            *at = entry->next;
            entries->count--;
        } else {
            remember(listing, key);
            at = &entry->next;
        }
    }
    entries->last = entries->first ? at : NULL;
    return cookie;
}

/* --- the brick -------------------------------------------------------------------------------- */

/* NFS continues a listing on a new descriptor, so the choice is also kept in the inode. */
static int choose_brick(struct replicate *rep, struct listing *listing, struct fd *fd,
                        uint64_t cookie)
{
    struct replica_inode *state = replica_inode_of(rep, fd->inode);
    replica_set sources = 0;

    if (!state)
        return -ENOMEM;
    if (!listing->brick)
        listing->brick = state->listed_from;
    if (cookie && (listing->brick & replica_connected(rep)))
        return 0;
    if (cookie && listing->brick && listing->is_incomplete)
        return -ENOTCONN;
    int ret = sources_get(rep, fd->inode, fd, MARK_ENTRY, &sources);
    if (ret < 0 || (listing->brick & sources))
        return ret;
    if (cookie && listing->brick) {
        qsort(listing->history, listing->count, sizeof(listing->history[0]), compare_hashes);
        listing->skipped = listing->count;
        listing->moved_at = cookie;
    }
    listing->brick = REPLICA(sources_choose(rep, &fd->inode->gfid, sources));
    state->listed_from = listing->brick;
    return 0;
}

/* --- attributes ------------------------------------------------------------------------------- */

/* A brick does not know that it is blamed. Its attributes are current if no other brick has
 * anything in its pending index. */
static bool may_be_stale(const struct replica_view *view, replica_set brick)
{
    AUTO(inode) root = inode_get(view->rep->xl->graph->inodes, &gfid_root);
    AUTO(dict) xdata = dict_new();
    const struct lookup_args in = { .inode = root, .name = "", .xdata = xdata };
    replica_set others = view->members & ~brick;

    if (!(brick & view->rep->data_bricks) || !root || !xdata ||
        dict_set_str(xdata, PENDING_COUNT_KEY, "glusterfs.xattrop_index_count") < 0)
        return true;
    AUTO(fanout) fan = replica_fanout(view, others, FOP_LOOKUP, &in);
    for_each_replica(i, others) {
        int64_t count = 0;
        if (!fan || dict_get_int(fan->leg[i].reply.lookup.xdata, PENDING_COUNT_KEY, &count) < 0 ||
            count != 0)
            return true;
    }
    return false;
}

struct restat {
    struct replicate *rep;
    struct dict *xdata;
    struct dirent_entry *_Atomic next;
};

static void restat_entry(const struct restat *restat, struct dirent_entry *entry)
{
    struct replicate *rep = restat->rep;
    AUTO(inode) inode = inode_get(rep->xl->graph->inodes, &entry->stat->gfid);
    const struct stat_args in = { .inode = inode, .xdata = restat->xdata };
    struct call call = { .pid = PID_SELF_HEAL }; /* bricks refuse others a linkto file */
    struct stat_reply out = { 0 };

    if (inode && replicate_stat(rep, &call, FOP_STAT, &in, &out) >= 0) {
        dict_unref(entry->dict);
        entry->dict = TAKE(out.xdata);
    } else if (entry->stat->mode == LINKTO_MODE) {
        return; /* cluster/distribute would list an entry without attributes */
    }
    *entry->stat = out.stat; /* all zero after a failure, which makes the caller look it up */
    stat_reply_fini(&out);
}

static void restat_worker(void *arg)
{
    struct restat *restat = arg;

    for (struct dirent_entry *entry; (entry = restat->next);)
        if (atomic_compare_exchange_strong(&restat->next, &entry, entry->next) &&
            !gfid_is_null(&entry->stat->gfid))
            restat_entry(restat, entry);
}

/* Self-heal creates a linkto file before it copies the xattr, and may have finished since. */
static bool has_bare_linkto(const struct dirents *entries, const struct dict *request)
{
    for (const struct dirent_entry *entry = entries->first; entry; entry = entry->next)
        if (entry->stat->mode == LINKTO_MODE && !dict_get(entry->dict, LINKTO_XATTR))
            return dict_get(request, LINKTO_XATTR) != NULL;
    return false;
}

static void restat_all(struct replicate *rep, struct dict *xdata, struct dirents *entries)
{
    struct restat restat = { rep, xdata, entries->first };
    struct fgroup group;

    fgroup_init(&group, 0);
    for (unsigned i = 1; i < MIN(entries->count, (unsigned)RESTATS_AT_ONCE); i++)
        if (fgroup_start(&group, "restat", restat_worker, &restat) < 0)
            break;
    restat_worker(&restat);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
}

/* --- the operation ---------------------------------------------------------------------------- */

int replicate_readdir(struct replicate *rep, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    bool is_plus = op == FOP_READDIRP;
    struct fd *fd = fop_subject_fd(op, args);
    struct listing *listing = listing_of(rep, fd);
    struct dirents *entries = is_plus ? &((struct readdirp_reply *)reply)->entries
                                      : &((struct readdir_reply *)reply)->entries;
    union fop_args in;
    uint64_t *cookie = is_plus ? &in.readdirp.offset : &in.readdir.offset;

    if (!listing)
        return -ENOMEM;
    memcpy(&in, args, fop_info[op].args_size);
    FLOCK(&listing->mutex);
    rewind_to(listing, *cookie);
    int ret = choose_brick(rep, listing, fd, *cookie);
    if (ret < 0)
        return ret;
    if (listing->count == listing->skipped && *cookie == listing->moved_at)
        *cookie = 0;

    struct replica_view view = replica_view_of(rep, call);
    do {
        fop_reply_fini(op, reply);
        ret = replica_call(&view, replica_first(listing->brick), op, &in, reply);
        if (ret < 0 || entries->count == 0)
            return ret;
        *cookie = filter(listing, call, fd->inode, entries);
    } while (entries->count == 0);
    if (is_plus &&
        (has_bare_linkto(entries, in.readdirp.xdata) || may_be_stale(&view, listing->brick)))
        restat_all(rep, in.readdirp.xdata, entries);
    return (int)entries->count;
}
