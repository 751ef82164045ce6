/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Directory listings. A listing stays on the brick where it began. If that brick fails, it moves to
 * another (listing.h), or else fails with EIO: it never omits a name. */
#include <stdlib.h>

#include "cluster/agreement.h"
#include "cluster/indexed.h"
#include "cluster/listing.h"
#include "core/guards.h"
#include "fop/cluster_keys.h"
#include "fop/migration.h"

enum {
    RESTATS_AT_ONCE = 32,
    FEW_ENTRIES = 2,        /* are fetched again sooner than the indexes are read */
    INDEXED_PER_ENTRY = 16, /* an index entry is about so much cheaper than a STAT */
    PAGE_REQUESTS_MAX = 8,  /* a descriptor with more is not likely to be continued by another */
    PROBE_BYTES = 1024,
};
#define PENDING_COUNT_KEY "link-count"

void cluster_release_listing(struct cluster *cluster, void *state)
{
    struct cluster_dir *dir = state;
    struct cluster_listing *listing = dir->listing;

    if (listing && listing->known && !listing->is_raw && dir->requests <= PAGE_REQUESTS_MAX)
        cluster_listing_park(cluster, listing);
    else
        cluster_listing_free(listing);
    fmutex_fini(&dir->mutex);
    free(dir);
}

struct cluster_dir *cluster_dir_of(struct cluster *cluster, struct fd *fd, bool is_opening)
{
    struct cluster_dir *dir = slot_get(&fd->slots, cluster->xl);
    struct cluster_dir *fresh = dir ? NULL : calloc(1, sizeof(*fresh));

    if (!fresh)
        return dir;
    fmutex_init(&fresh->mutex);
    fresh->was_opened = is_opening || fd->anonymous;
    dir = slot_add(&fd->slots, cluster->xl, fresh);
    if (dir != fresh)
        cluster_release_listing(cluster, fresh);
    return dir;
}

int cluster_prepare_listing(struct cluster *cluster, struct fd *fd)
{
    return cluster_dir_of(cluster, fd, true) ? 0 : -ENOMEM;
}

/* A change of the replica count replaces this translator, and can give a tag to another brick. */
static int open_dir_seek(struct cluster *cluster, struct cluster_dir *dir, const struct fd *fd,
                         uint64_t cookie)
{
    const gfid_t *gfid = &fd->inode->gfid;
    const uint64_t inherited = cookie && !dir->listing && !dir->was_opened ? fd->listed_brick : 0;

    dir->requests++;
    if (!dir->listing && cookie && dir->was_opened)
        dir->listing = cluster_listing_unpark(cluster, gfid, cookie);
    if (!dir->listing) {
        dir->listing = cluster_listing_new(gfid);
        if (!dir->listing)
            return -ENOMEM;
        dir->listing->is_raw = !dir->was_opened && !inherited;
    }
    int ret = cluster_listing_seek(cluster, dir->listing, cookie);
    if (!inherited || (ret == 0 && dir->listing->brick_id == inherited))
        return ret;
    cluster_listing_free(TAKE(dir->listing));
    return ret < 0 ? ret : -EIO;
}

/* --- the brick -------------------------------------------------------------------------------- */

/* One request. */
struct reading {
    struct cluster *cluster;
    const struct call *call;
    struct fd *fd;
    struct cluster_listing *listing;
    struct cluster_view view;
    brick_set failed;
};

/* After a reconnection the brick may have another disk, with other offsets. */
static bool has_same_offsets(const struct reading *reading, unsigned brick)
{
    const struct cluster_listing *listing = reading->listing;
    const struct readdir_args in = { .fd = reading->fd,
                                     .offset = cluster_listing_offset(listing, 1),
                                     .size = PROBE_BYTES };
    struct readdir_reply out = { 0 };

    if (listing->count == listing->skipped)
        return true;
    bool is_same = view_send(&reading->view, brick, FOP_READDIR, &in, &out) >= 0 &&
                   out.entries.first && cluster_listing_ends_with(listing, out.entries.first);
    readdir_reply_fini(&out);
    return is_same;
}

/* Returns the brick. -EHOSTDOWN: the listing cannot leave its brick, which is not usable. */
static int try_choose_brick(struct reading *reading)
{
    struct cluster *cluster = reading->cluster;
    struct cluster_listing *listing = reading->listing;
    brick_set sources = 0, own = cluster_listing_brick(cluster, listing) & ~reading->failed;

    reading->view = view_connected(cluster, reading->call);
    if ((own & reading->view.members) &&
        reading->view.link[bricks_first(own)].connection == listing->connection)
        return (int)bricks_first(own);
    int ret = cluster->ops->list_sources(cluster, reading->fd, &sources);
    if (ret < 0)
        return ret;
    reading->view = view_connected(cluster, reading->call);
    sources &= reading->view.members & ~reading->failed;
    if (listing->is_incomplete && !(own & sources))
        return -EHOSTDOWN;
    if (!sources)
        return -ENOTCONN;
    unsigned brick = own & sources
                         ? bricks_first(own)
                         : cluster->ops->choose(cluster, &reading->fd->inode->gfid, sources);
    if (!(own & sources) || !(listing->is_incomplete || has_same_offsets(reading, brick)))
        cluster_listing_move(cluster, listing, brick);
    listing->connection = reading->view.link[brick].connection;
    return (int)brick;
}

static int cannot_continue(const struct cluster *cluster, const struct fd *fd)
{
    char text[UUID_TEXT_SIZE];

    guards_count(GUARD_LISTING_LOST);
    log_warn(cluster->xl, 0, "the brick of a listing of gfid %s is not usable: list it again",
             gfid_format(&fd->inode->gfid, text));
    return -EIO;
}

/* A process that has just started may not have connected to every brick yet. */
static int choose_brick(struct reading *reading)
{
    uint64_t until_ns = 0;
    int ret;

    do
        ret = try_choose_brick(reading);
    while (ret == -EHOSTDOWN && !reading->failed && cluster_may_retry(reading->cluster, &until_ns));
    return ret == -EHOSTDOWN ? cannot_continue(reading->cluster, reading->fd) : ret;
}

/* --- attributes ------------------------------------------------------------------------------- */

/* A brick does not know that it is blamed. Its attributes are current if no other brick has
 * anything in its pending index. */
static bool may_be_stale(const struct cluster_view *view, brick_set brick)
{
    AUTO(inode) root = inode_get(view->cluster->xl->graph->inodes, &gfid_root);
    AUTO(dict) xdata = dict_new();
    const struct lookup_args in = { .inode = root, .name = "", .xdata = xdata };
    brick_set others = view->members & ~brick;

    if (!(brick & view->cluster->data_bricks) || !root || !xdata ||
        dict_set_str(xdata, PENDING_COUNT_KEY, "glusterfs.xattrop_index_count") < 0)
        return true;
    AUTO(fanout) fan = view_fanout(view, others, FOP_LOOKUP, &in);
    for_each_brick(i, others) {
        int64_t count = 0;
        if (!fan || dict_get_int(fan->leg[i].reply.lookup.xdata, PENDING_COUNT_KEY, &count) < 0 ||
            count != 0)
            return true;
    }
    return false;
}

struct restat {
    struct cluster *cluster;
    struct dict *xdata;
    struct dirent_entry *_Atomic next;
    const struct map *only; /* gfids; NULL: all entries */
    bool uses_cache;        /* for directories */
};

static void restat_entry(const struct restat *restat, struct dirent_entry *entry)
{
    struct cluster *cluster = restat->cluster;
    AUTO(inode) inode = inode_get(cluster->xl->graph->inodes, &entry->stat->gfid);
    const struct stat_args in = { .inode = inode, .xdata = restat->xdata };
    struct call call = { .pid = PID_SELF_HEAL }; /* bricks refuse others a linkto file */
    struct stat_reply out = { 0 };

    if (restat->uses_cache && S_ISDIR(entry->stat->mode))
        call.pid = 0;
    if (inode && cluster->ops->stat(cluster, &call, &in, &out) >= 0) {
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
            !gfid_is_null(&entry->stat->gfid) &&
            (!restat->only || map_get(restat->only, &entry->stat->gfid, sizeof(gfid_t))))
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

static void restat_all(const struct reading *reading, struct dict *xdata, struct dirents *entries,
                       const struct map *only)
{
    struct restat restat = { reading->cluster, xdata, entries->first, only,
                             reading->cluster->ops->convert_entry && reading->call->pid >= 0 };
    struct fgroup group;

    fgroup_init(&group, 0);
    for (unsigned i = 1; i < MIN(entries->count, (unsigned)RESTATS_AT_ONCE); i++)
        if (fgroup_start(&group, "restat", restat_worker, &restat) < 0)
            break;
    restat_worker(&restat);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
}

/* Converts the attributes of fragments. Returns whether only those in `doubted` may be wrong. */
static bool fragments_convert(const struct reading *reading, unsigned brick,
                              const struct dirents *entries, struct map *doubted)
{
    const struct cluster *cluster = reading->cluster;
    bool is_known = entries->count > FEW_ENTRIES;

    for (struct dirent_entry *entry = entries->first; entry; entry = entry->next)
        if (!cluster->ops->convert_entry(cluster, entry))
            is_known &= map_put(doubted, &entry->stat->gfid, sizeof(gfid_t)) != NULL;
    if (!is_known || !may_be_stale(&reading->view, BRICK_BIT(brick)))
        return is_known;
    /* The top of a subdirectory mount has another gfid in the indexes. */
    return map_put(doubted, &gfid_root, sizeof(gfid_root)) &&
           indexed_read(&reading->view, reading->view.members & ~BRICK_BIT(brick),
                        entries->count * INDEXED_PER_ENTRY, doubted) == 0;
}

static void attributes_confirm(const struct reading *reading, unsigned brick,
                               const struct readdirp_args *in, struct dirents *entries)
{
    struct map doubted = map_of(sizeof(bool));
    bool is_known = !has_bare_linkto(entries, in->xdata);

    if (reading->cluster->ops->convert_entry)
        is_known &= fragments_convert(reading, brick, entries, &doubted);
    else if (is_known && !agreement_confirms(&reading->view, brick, in, entries))
        is_known = !may_be_stale(&reading->view, BRICK_BIT(brick));
    if (!is_known || doubted.count > 0)
        restat_all(reading, in->xdata, entries, is_known ? &doubted : NULL);
    map_clear(&doubted, NULL);
}

/* --- the operation ---------------------------------------------------------------------------- */

bool names_is_private(const struct call *call, const struct inode *parent, const char *name)
{
    return gfid_is_root(&parent->gfid) && call->pid != PID_SELF_HEAL &&
           strncmp(name, PARKING_PREFIX, strlen(PARKING_PREFIX)) == 0;
}

/* Removes private and already returned entries. *ret_offset is where the whole batch ends. */
static int filter(const struct reading *reading, struct dirents *entries, uint64_t *ret_offset)
{
    struct dirent_entry **at = &entries->first;

    for (struct dirent_entry *entry; (entry = *at);) {
        *ret_offset = entry->off;
        int ret = names_is_private(reading->call, reading->fd->inode, entry->name)
                      ? -EEXIST
                      : cluster_listing_add(reading->listing, entry);
        if (ret == -EEXIST) {
            dict_unref(TAKE(entry->dict));
            *at = entry->next;
            entries->count--;
        } else if (ret < 0) {
            return ret;
        } else {
            at = &entry->next;
        }
    }
    entries->last = entries->first ? at : NULL;
    return 0;
}

static int read_brick(struct reading *reading, unsigned brick, enum fop op, const void *args,
                      void *reply)
{
    bool is_plus = op == FOP_READDIRP;
    struct readdirp_reply *plus = reply;
    struct readdir_reply *plain = reply;
    struct dirents *entries = is_plus ? &plus->entries : &plain->entries;
    union fop_args in;
    uint64_t *offset = is_plus ? &in.readdirp.offset : &in.readdir.offset;

    memcpy(&in, args, fop_info[op].args_size);
    *offset = cluster_listing_offset(reading->listing, 0);
    do {
        fop_reply_fini(op, reply);
        int ret = is_plus && *offset == 0
                      ? agreement_begin(&reading->view, brick, &in.readdirp, plus)
                      : view_send(&reading->view, brick, op, &in, reply);
        reading->listing->is_at_end = ret >= 0 &&
                                      (entries->count == 0 || (is_plus ? plus->eof : plain->eof));
        if (ret < 0 || entries->count == 0)
            return ret;
        ret = filter(reading, entries, offset);
        if (ret < 0)
            return ret;
    } while (entries->count == 0);
    if (is_plus)
        attributes_confirm(reading, brick, &in.readdirp, entries);
    return (int)entries->count;
}

int cluster_readdir(struct cluster *cluster, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    struct fd *fd = fop_subject_fd(op, args);
    struct cluster_dir *dir = cluster_dir_of(cluster, fd, false);
    uint64_t cookie = op == FOP_READDIRP ? ((const struct readdirp_args *)args)->offset
                                         : ((const struct readdir_args *)args)->offset;

    if (!dir)
        return -ENOMEM;
    FLOCK(&dir->mutex);
    int ret = open_dir_seek(cluster, dir, fd, cookie);
    if (ret < 0)
        return ret == -EIO ? cannot_continue(cluster, fd) : ret;
    struct reading reading = {
        .cluster = cluster, .call = call, .fd = fd, .listing = dir->listing
    };
    do {
        int brick = choose_brick(&reading);
        if (brick < 0)
            return reading.failed ? ret : brick;
        ret = read_brick(&reading, (unsigned)brick, op, args, reply);
        reading.failed |= BRICK_BIT(brick);
    } while (error_is_read_failure(ret));
    if (ret > 0 && !fd->anonymous)
        fd->listed_brick = dir->listing->is_raw ? 0 : dir->listing->brick_id;
    return ret;
}
