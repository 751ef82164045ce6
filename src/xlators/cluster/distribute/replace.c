/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/distribute/replace.h"

#include "fop/cluster_keys.h"
#include "fop/name_hash.h"
#include "xlators/cluster/distribute/durable.h"
#include "xlators/cluster/distribute/name_fence.h"

enum {
    XATTROP_SET = 4
};

/* The value of REPLACE_XATTR. All zero is no mark. The name counts because of hard links. */
struct replace_mark {
    gfid_t winner, parent;
    uint32_t name_hash; /* big-endian */
};
static_assert(sizeof(struct replace_mark) == REPLACE_MARK_BYTES, "as stored");

static bool mark_read(const struct dict *xattrs, const struct inode *parent, const char *name,
                      struct replace_mark *ret_mark)
{
    const struct dict_value *value = dict_get(xattrs, REPLACE_XATTR);

    if (!value || !value->data || value->bytes != sizeof(*ret_mark))
        return false;
    memcpy(ret_mark, value->data, sizeof(*ret_mark));
    return gfid_equal(&ret_mark->parent, &parent->gfid) &&
           be32toh(ret_mark->name_hash) == name_hash(name);
}

bool dht_replace_is_marked(const struct dict *xattrs, const struct inode *parent, const char *name)
{
    struct replace_mark mark;

    return mark_read(xattrs, parent, name, &mark);
}

/* By XATTROP, which a client whose root is squashed may use too. */
static int mark_write(struct subvol *subvol, const gfid_t *gfid, const struct replace_mark *mark,
                      const struct dict *fence, bool is_durable)
{
    AUTO(inode) inode = inode_get(subvol->xl->graph->inodes, gfid);
    AUTO(dict) dict = dict_new();
    AUTO(dict) xdata = dict_copy(fence);
    const struct xattrop_args args = {
        .inode = inode, .op = XATTROP_SET, .dict = dict, .xdata = xdata
    };
    struct call admin = dht_admin();

    if (!inode || !dict || !xdata || dict_set_bytes(dict, REPLACE_XATTR, mark, sizeof(*mark)) < 0 ||
        (is_durable && dict_set_int(xdata, DURABLE_KEY, 1) < 0))
        return -ENOMEM;
    return dht_run(subvol->xl, &admin, FOP_XATTROP, &args);
}

/* Fenced, or it could remove the mark of a later rename. */
static int unmark(const struct dht_entry *entry, struct subvol *subvol, const gfid_t *gfid)
{
    static const struct replace_mark none;
    AUTO(inode) inode = inode_get(subvol->xl->graph->inodes, gfid);
    AUTO(dict) fence = dht_fenced(entry, NULL);
    const struct removexattr_args args = { .inode = inode, .name = REPLACE_XATTR, .xdata = fence };
    struct call admin = dht_admin();

    int ret = inode && fence ? dht_run(subvol->xl, &admin, FOP_REMOVEXATTR, &args) : -ENOMEM;
    if (ret == -EPERM || ret == -EACCES)
        ret = mark_write(subvol, gfid, &none, fence, false);
    return ret == -ENODATA || dht_is_absent(ret) ? 0 : ret;
}

/* --- before the rename --- */

/* On the hashed subvolume the rename overwrites the linkto file that leads to the old file. And a
 * rename over another name of the old file may overwrite the mark there. */
static bool marks_source(const struct dht_entry *from, const struct dht_entry *to)
{
    return from->cached == to->hashed || to->found.stat.nlink > 1;
}

static int check_sticky(struct call *call, const struct dht_entry *to)
{
    const struct stat_args args = { .inode = to->parent };
    DHT_REPLY(stat) dir = { 0 };

    if (call->uid == 0 || call->uid == to->found.stat.uid)
        return 0;
    int ret = fop_stat(to->cached->xl, call, &args, &dir);
    return ret < 0 ? ret : (dir.stat.mode & S_ISVTX) && dir.stat.uid != call->uid ? -EPERM : 0;
}

/* Renaming a file to itself changes nothing, but passes all of the brick's checks. GlusterFS's
 * bricks are not known to be so careful. */
static int check_removal(struct call *call, const struct dht_entry *to)
{
    const struct rename_args args = {
        .oldparent = to->parent, .oldname = to->name, .newparent = to->parent, .newname = to->name
    };

    return to->cached->has_extensions ? dht_run(to->cached->xl, call, FOP_RENAME, &args)
                                      : check_sticky(call, to);
}

/* A brick syncs only a regular file's mark, and GlusterFS's none. So a later change of its
 * directory is synced too. */
static int mark_durably(struct call *call, const struct dht_entry *from, const struct dht_entry *to,
                        const struct replace_mark *mark)
{
    uint64_t connections = dht_connections(to->cached);
    bool can_sync = S_ISREG(to->found.stat.mode) && to->cached->has_extensions;
    char name[LINKTO_SPARE_NAME_SIZE];
    const struct dht_entry spare = { .parent = to->parent, .name = dht_linkto_spare_name(name) };

    int ret = mark_write(to->cached, &to->found.stat.gfid, mark, NULL, to->cached->has_extensions);
    if (ret < 0 || can_sync)
        return ret;
    ret = dht_linkto_create(call, to->cached, &spare, &from->found.stat, from->cached);
    if (ret < 0)
        return ret;
    dht_linkto_remove(call, to->cached, &spare);
    return dht_sync_dir(to->cached, to->parent, connections);
}

static struct replace_mark mark_of(const gfid_t *winner, const struct dht_entry *to)
{
    return (struct replace_mark){ *winner, to->parent->gfid, htobe32(name_hash(to->name)) };
}

int dht_replace_begin(struct call *call, const struct dht_entry *from, const struct dht_entry *to)
{
    const struct replace_mark mark = mark_of(&from->found.stat.gfid, to);

    assert(from->is_locked && to->is_locked && to->cached && to->cached != from->cached);
    int ret = check_removal(call, to);
    if (ret < 0) /* an unlink needs no lock, so the old file may be gone */
        return ret == -ENOENT ? -EAGAIN : ret;
    ret = mark_durably(call, from, to, &mark);
    if (ret == 0 && marks_source(from, to))
        ret = mark_write(from->cached, &mark.winner, &mark, NULL, false);
    if (ret < 0 && ret != -ENOTCONN)
        dht_replace_cancel(from, to);
    return ret == -ENOENT ? -EAGAIN : ret;
}

/* A mark that stays is removed by the next lookup. */
void dht_replace_cancel(const struct dht_entry *from, const struct dht_entry *to)
{
    unmark(to, to->cached, &to->found.stat.gfid);
    if (marks_source(from, to))
        unmark(to, from->cached, &from->found.stat.gfid);
}

/* --- after it --- */

struct copy { /* one of the files that have the name */
    struct subvol *subvol;
    const struct iatt *stat;
};

static int remove_loser(struct call *call, const struct dht_entry *entry, struct copy loser,
                        struct copy winner)
{
    AUTO(dict) fence = dht_fenced(entry, NULL);
    const struct unlink_args args = { .parent = entry->parent,
                                      .name = entry->name,
                                      .xdata = fence };
    uint64_t connections = dht_connections(loser.subvol);
    int ret;

    assert(loser.subvol != winner.subvol && !S_ISDIR(loser.stat->mode));
    assert(!gfid_equal(&loser.stat->gfid, &winner.stat->gfid));
    if (loser.subvol == entry->hashed)
        ret = dht_linkto_swap(call, entry, winner.stat, winner.subvol);
    else
        ret = fence ? dht_run_stamped(loser.subvol->xl, call, FOP_UNLINK, &args) : -ENOMEM;
    /* The mark would return with the file, but by then the winner may have another name. */
    if (ret == 0 || ret == -ENOENT)
        ret = dht_sync_dir(loser.subvol, entry->parent, connections);
    if (ret == 0 && loser.stat->nlink > 1)
        unmark(entry, loser.subvol, &loser.stat->gfid); /* it means nothing under other names */
    return ret;
}

int dht_replace_finish(struct call *call, const struct dht_entry *from, const struct dht_entry *to)
{
    const struct copy winner = { from->cached, &from->found.stat };

    int ret = remove_loser(call, to, (struct copy){ to->cached, &to->found.stat }, winner);
    if (ret == 0 && to->hashed != to->cached && to->hashed != winner.subvol)
        ret = dht_linkto_swap(call, to, winner.stat, winner.subvol);
    if (ret == 0 && marks_source(from, to))
        ret = unmark(to, winner.subvol, &winner.stat->gfid);
    return ret;
}

/* --- recovery --- */

static const struct lookup_reply *file_at(const struct fanout *fan, uint32_t index)
{
    const struct lookup_reply *reply = &fan->leg[index].reply.lookup;

    return fan->leg[index].ret < 0 || S_ISDIR(reply->stat.mode) ||
                   dht_is_linkto(&reply->stat, reply->xdata)
               ? NULL
               : reply;
}

/* The subvolume with a file that a mark names as the winner, or NULL. */
static struct subvol *find_winner(struct dht *dht, const struct fanout *fan,
                                  const struct dht_entry *entry)
{
    struct replace_mark mark;

    for (uint32_t marked = 0; marked < dht->count; marked++) {
        const struct lookup_reply *reply = file_at(fan, marked);
        if (!reply || !mark_read(reply->xdata, entry->parent, entry->name, &mark))
            continue;
        for (uint32_t i = 0; i < dht->count; i++)
            if (file_at(fan, i) && gfid_equal(&file_at(fan, i)->stat.gfid, &mark.winner))
                return dht->subvol[i];
    }
    return NULL;
}

static int recover_guarded(struct dht *dht, struct call *call, const struct dht_entry *entry)
{
    AUTO(dict) xdata = dht_lookup_request(NULL);
    const struct lookup_args args = { .parent = entry->parent,
                                      .name = entry->name,
                                      .xdata = xdata };
    uint64_t connections = dht_all_connections(dht);
    AUTO(fanout) fan = xdata ? fanout_all(dht->xl, call, FOP_LOOKUP, &args) : NULL;
    struct call quiet = call_clone(call); /* the rename has set the directory's times */

    assert(entry->is_locked);
    quiet.times = 0;
    for (uint32_t i = 0; fan && i < dht->count; i++)
        if (fan->leg[i].ret < 0 && !dht_is_absent(fan->leg[i].ret))
            return fan->leg[i].ret;
    int ret = fan ? dht_sync_dir_everywhere(dht, entry->parent, NULL, connections) : -ENOMEM;
    struct subvol *home = ret == 0 ? find_winner(dht, fan, entry) : NULL;
    const struct copy winner = { home, home ? &file_at(fan, home->index)->stat : NULL };
    for (uint32_t i = 0; home && i < dht->count && ret == 0; i++)
        if (file_at(fan, i) && !gfid_equal(&file_at(fan, i)->stat.gfid, &winner.stat->gfid))
            ret = remove_loser(&quiet, entry,
                               (struct copy){ dht->subvol[i], &file_at(fan, i)->stat }, winner);
    for (uint32_t i = 0; i < dht->count && ret == 0; i++)
        if (file_at(fan, i) &&
            dht_replace_is_marked(file_at(fan, i)->xdata, entry->parent, entry->name))
            ret = unmark(entry, dht->subvol[i], &file_at(fan, i)->stat.gfid);
    return ret;
}

int dht_replace_recover(struct dht *dht, struct call *call, const struct dht_entry *entry)
{
    LOCKSET guards = dht_guards_init(entry);

    for (uint32_t i = 0; i < dht->count; i++)
        dht_guards_add(&guards, entry, dht->subvol[i]);
    int ret = lockset_take(&guards);
    return ret < 0 ? ret : recover_guarded(dht, call, entry);
}

int dht_replace_foresee(struct dht *dht, struct call *call, struct dht_entry *entry)
{
    AUTO(dict) xdata = dht_lookup_request(entry->xdata);
    const struct lookup_args args = { .parent = entry->parent,
                                      .name = entry->name,
                                      .xdata = xdata };
    AUTO(fanout) fan = xdata ? fanout_all(dht->xl, call, FOP_LOOKUP, &args) : NULL;

    if (!fan)
        return -ENOMEM;
    for (uint32_t i = 0; i < dht->count; i++)
        if (fan->leg[i].ret < 0 && !dht_is_absent(fan->leg[i].ret))
            return fan->leg[i].ret;
    struct subvol *home = find_winner(dht, fan, entry);
    if (home && home != entry->cached) {
        lookup_reply_fini(&entry->found);
        fanout_take(fan, home->index, &entry->found);
        entry->cached = home;
        entry->needs_repair = false;
    }
    return 0;
}

int dht_replace_resume(struct dht *dht, struct call *call, const struct dht_entry *to,
                       const gfid_t *winner, struct subvol *subvol, const gfid_t *loser)
{
    const struct lookup_args args = { .parent = to->parent, .name = to->name };
    const struct replace_mark mark = mark_of(winner, to);
    DHT_REPLY(lookup) found = { 0 };
    struct call admin = dht_admin();

    int ret = fop_lookup(subvol->xl, &admin, &args, &found);
    if (ret < 0 || !gfid_equal(&found.stat.gfid, loser) || found.stat.mode == LINKTO_MODE)
        return dht_is_absent(ret) ? 0 : MIN(ret, 0);
    ret = mark_write(subvol, loser, &mark, NULL, false);
    return ret < 0 ? ret : dht_replace_recover(dht, call, to);
}
