/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finding a name: ask the hashed subvolume, follow its linkto file, and ask all subvolumes only if
 * that fails or the directory is not settled. -EREMCHG means that the layout in use is stale. */
#include "xlators/cluster/distribute/entry.h"

#include "core/guards.h"
#include "xlators/cluster/distribute/directory.h"
#include "xlators/cluster/distribute/durable.h"
#include "xlators/cluster/distribute/leftover.h"
#include "xlators/cluster/distribute/name_fence.h"
#include "xlators/cluster/distribute/replace.h"

enum {
    ASK_ALL = 1,
    BRICK_CHECKS_MAX = 2, /* attempts in which the bricks check the layout */
};

void dht_entry_fini(struct dht_entry *entry)
{
    layout_unref(TAKE(entry->layout));
    lookup_reply_fini(&entry->found);
}

struct dict *dht_lookup_request(const struct dict *xdata)
{
    AUTO(dict) request = dict_copy(xdata);

    if (!request || dict_set_uint(request, LINKTO_XATTR, MIGRATION_NAME_SIZE) < 0 ||
        dict_set_uint(request, MIGRATION_XATTR, MIGRATION_RECORD_SIZE) < 0 ||
        dict_set_uint(request, REPLACE_XATTR, REPLACE_MARK_BYTES) < 0)
        return NULL;
    return TAKE(request);
}

/* For this name only, which a GlusterFS client may have put elsewhere. */
static int unsettle(struct dht_entry *entry)
{
    struct layout *copy = layout_copy(entry->layout);

    if (!copy)
        return -ENOMEM;
    copy->is_settled = false;
    layout_unref(entry->layout);
    entry->layout = copy;
    return 0;
}

int dht_entry_hash(struct dht *dht, struct dht_entry *entry, bool refresh)
{
    dht_leftovers_await(dht, entry->parent, entry->name); /* sooner than a repair of the name */
    layout_unref(TAKE(entry->layout));
    int ret = dht_layout_get(dht, entry->parent, refresh, &entry->layout);
    if (ret < 0)
        return ret;
    bool may_differ;
    int index = layout_search(entry->layout, dht_hash_checked(dht, entry->name, &may_differ));
    if (index < 0 && !refresh)
        return dht_entry_hash(dht, entry, true);
    entry->hashed = index < 0 ? NULL : dht->subvol[index];
    return entry->layout->is_settled && may_differ ? unsettle(entry) : 0;
}

/* For GlusterFS bricks, which do not check the layout as part of a lookup. Also for replicas that
 * keep refusing it: during a layout change, or after an interrupted one, most of them may differ
 * from the one that is read. */
static int check_layout(const struct dht_entry *entry)
{
    AUTO(dict) xdata = dict_new();
    const struct lookup_args args = { .inode = entry->parent, .name = "", .xdata = xdata };
    DHT_REPLY(lookup) reply = { 0 };
    struct call admin = dht_admin();

    if (!xdata || dict_set_uint(xdata, LAYOUT_XATTR, LAYOUT_BYTES) < 0)
        return -ENOMEM;
    /* As in dht_dir_read, so that the same replica answers. */
    int ret = fop_lookup(entry->hashed->xl, &admin, &args, &reply);
    if (ret < 0 && ret != -ENODATA && !dht_is_absent(ret))
        return ret;
    struct range stored = range_decode(dict_get(reply.xdata, LAYOUT_XATTR));
    return range_equal(&stored, &entry->layout->range[entry->hashed->index]) ? 0 : -EREMCHG;
}

static int ask(struct call *call, struct dht_entry *entry, struct subvol *subvol)
{
    AUTO(dict) xdata = dht_lookup_request(entry->xdata);
    const struct lookup_args args = { .parent = entry->parent,
                                      .name = entry->name,
                                      .xdata = xdata };
    bool is_hashed = subvol == entry->hashed;
    bool brick_checks = subvol->has_extensions && entry->stale_layouts < BRICK_CHECKS_MAX;

    if (!xdata || (is_hashed && brick_checks &&
                   range_put(xdata, PARENT_LAYOUT_KEY, &entry->layout->range[subvol->index]) < 0))
        return -ENOMEM;
    lookup_reply_fini(&entry->found);
    int ret = fop_lookup(subvol->xl, call, &args, &entry->found);
    entry->stale_layouts += ret == -EREMCHG;
    if (is_hashed && !brick_checks && (ret == -ENOENT || (ret >= 0 && entry->is_locked))) {
        int checked = check_layout(entry);
        if (checked < 0)
            return checked;
    }
    return is_hashed && ret == -ESTALE ? -EREMCHG : MIN(ret, 0);
}

static int follow_linkto(struct dht *dht, struct call *call, struct dht_entry *entry)
{
    struct lookup_reply *found = &entry->found;
    struct subvol *target = dht_subvol_named(dht, dict_get_str(found->xdata, LINKTO_XATTR));

    entry->has_linkto = true;
    entry->linkto_gfid = found->stat.gfid;
    int ret = target && entry->is_locked ? dht_guard_await(dht, call, entry, target) : 0;
    if (ret == 0)
        ret = target ? ask(call, entry, target) : -ENOENT;
    if (ret < 0)
        return dht_is_absent(ret) ? ASK_ALL : ret;
    if (dht_is_linkto(&found->stat, found->xdata) ||
        !gfid_equal(&found->stat.gfid, &entry->linkto_gfid))
        return ASK_ALL;
    entry->cached = target;
    return 0;
}

static int ask_hashed(struct dht *dht, struct call *call, struct dht_entry *entry)
{
    int ret = ask(call, entry, entry->hashed);

    entry->has_linkto = false;
    if (ret == -ENOENT)
        return entry->layout->is_settled && dht->lookup_optimize && !entry->searches_all ? 0
                                                                                         : ASK_ALL;
    if (ret < 0)
        return ret;
    if (dht_is_linkto(&entry->found.stat, entry->found.xdata))
        return follow_linkto(dht, call, entry);
    entry->cached = entry->hashed;
    return 0;
}

static bool is_marked(const struct dht_entry *entry)
{
    return entry->cached && dht_replace_is_marked(entry->found.xdata, entry->parent, entry->name);
}

/* Different files of one name are normal while a rename runs, so only a lock makes it an error. */
static int note_conflict(struct dht *dht, struct dht_entry *entry, const struct subvol *other)
{
    char parent[UUID_TEXT_SIZE];

    entry->needs_repair = true;
    if (!entry->is_locked || is_marked(entry))
        return 0;
    guards_count(GUARD_NO_CURRENT_COPY);
    log_error(dht->xl, 0,
              "%s in directory %s is a different file on %s and on %s: rename one on its brick",
              entry->name, gfid_format(&entry->parent->gfid, parent), entry->cached->xl->name,
              other->xl->name);
    return -EIO;
}

static int choose_copy(struct dht *dht, struct dht_entry *entry, struct fanout *fan)
{
    int error = 0;

    lookup_reply_fini(&entry->found);
    for (uint32_t i = 0; i < dht->count; i++) {
        const struct lookup_reply *reply = &fan->leg[i].reply.lookup;
        if (fan->leg[i].ret < 0) {
            error = dht_is_absent(fan->leg[i].ret) ? error : fan->leg[i].ret;
        } else if (dht_is_linkto(&reply->stat, reply->xdata)) {
            entry->needs_repair = true;
        } else if (!entry->cached) {
            entry->cached = dht->subvol[i];
            fanout_take(fan, i, &entry->found);
        } else if (!gfid_equal(&reply->stat.gfid, &entry->found.stat.gfid)) {
            if (dht_replace_is_marked(reply->xdata, entry->parent, entry->name)) {
                lookup_reply_fini(&entry->found);
                entry->cached = dht->subvol[i];
                fanout_take(fan, i, &entry->found);
            }
            return note_conflict(dht, entry, dht->subvol[i]);
        }
    }
    return entry->cached ? 0 : error;
}

static int ask_all(struct dht *dht, struct call *call, struct dht_entry *entry, bool may_recover)
{
    AUTO(dict) xdata = dht_lookup_request(entry->xdata);
    const struct lookup_args args = { .parent = entry->parent,
                                      .name = entry->name,
                                      .xdata = xdata };
    AUTO(fanout) fan = xdata ? dht_broadcast(dht, call, FOP_LOOKUP, &args) : NULL;

    count_add(&dht->broadcasts, 1);
    int ret = fan ? choose_copy(dht, entry, fan) : -ENOMEM;
    if (ret == 0 && !entry->cached && entry->needs_repair && may_recover) {
        /* Asked again in any case: another client may have been recovering the file. */
        ret = dht_recover_found(dht, fan);
        return ret < 0 ? ret : ask_all(dht, call, entry, false);
    }
    entry->needs_repair |= entry->has_linkto || (entry->cached && entry->cached != entry->hashed &&
                                                 !dht_entry_is_dir(entry));
    return ret;
}

static int find(struct dht *dht, struct call *call, struct dht_entry *entry)
{
    int ret;

    entry->cached = NULL;
    entry->has_linkto = entry->needs_repair = false;
    if (!entry->hashed || (!subvol_is_up(entry->hashed) && !entry->is_locked)) {
        ret = ask_all(dht, call, entry, false);
        entry->needs_repair = false;
        if (entry->cached || !entry->hashed)
            return ret;
    }
    ret = ask_hashed(dht, call, entry);
    if (ret != ASK_ALL)
        return ret;
    ret = ask_all(dht, call, entry, entry->is_locked);
    if (ret < 0 || entry->cached || entry->needs_repair || entry->is_locked)
        return ret;
    /* The file may have been migrated between two of the replies. */
    ret = ask_hashed(dht, call, entry);
    entry->needs_repair = ret == ASK_ALL && entry->has_linkto;
    return MIN(ret, 0);
}

/* An interrupted migration of a symlink or a device leaves it on two subvolumes. The one that is
 * not in use must go before the name changes, or the name would come back. */
static int remove_twins(struct dht *dht, struct call *call, const struct dht_entry *entry)
{
    const struct lookup_args lookup = { .parent = entry->parent, .name = entry->name };
    const struct unlink_args unlink = { .parent = entry->parent, .name = entry->name };
    const struct iatt *stat = &entry->found.stat;

    if (!entry->cached || S_ISREG(stat->mode) || S_ISDIR(stat->mode) || entry->layout->is_settled)
        return 0;
    AUTO(fanout) fan = dht_broadcast(dht, call, FOP_LOOKUP, &lookup);
    int ret = fan ? 0 : -ENOMEM;
    for (uint32_t i = 0; i < dht->count && ret == 0; i++) {
        const struct iatt *twin = &fan->leg[i].reply.lookup.stat;
        if (fan->leg[i].ret >= 0 && i != entry->cached->index && !S_ISREG(twin->mode) &&
            gfid_equal(&twin->gfid, &stat->gfid))
            ret = dht_run_admin(dht->subvol[i]->xl, call, FOP_UNLINK, &unlink);
    }
    return ret;
}

/* On a read-only volume a lookup goes on without the recovery. */
static int find_recovered(struct dht *dht, struct call *call, struct dht_entry *entry)
{
    int ret = find(dht, call, entry);

    if (ret < 0 || (!is_marked(entry) && !entry->searches_all))
        return ret;
    int recovered = dht_replace_recover(dht, call, entry);
    ret = find(dht, call, entry);
    if (ret < 0 || recovered == 0)
        return ret;
    if (entry->only_looks && recovered == -EROFS)
        return dht_replace_foresee(dht, call, entry);
    return recovered == -EAGAIN ? -EREMCHG : recovered;
}

static int find_and_repair(struct dht *dht, struct call *call, struct dht_entry *entry)
{
    entry->is_locked = true;
    int ret = find_recovered(dht, call, entry);
    if (ret < 0)
        return ret;
    /* Without the repair, on a full or read-only brick, the file is still found by broadcast. */
    ret = entry->needs_repair ? dht_linkto_repair(dht, call, entry) : 0;
    entry->needs_repair = ret < 0;
    return ret == -EAGAIN ? -EREMCHG : remove_twins(dht, call, entry);
}

/* Replicas that go on refusing the layout that was read disagree about it. Until one version is on
 * a quorum, other clients may read another, and heal may choose either. */
static int layout_renew(struct dht *dht, struct dht_entry *entry, bool refresh)
{
    if (refresh && entry->stale_layouts == BRICK_CHECKS_MAX) {
        entry->stale_layouts++;
        dht_layout_confirm(dht, entry->parent);
    }
    return dht_entry_hash(dht, entry, refresh);
}

static int lock_once(struct dht *dht, struct call *call, struct lockset *locks,
                     struct dht_entry *entries, uint32_t count, bool refresh)
{
    for (uint32_t i = 0; i < count; i++) {
        int ret = layout_renew(dht, &entries[i], refresh);
        if (ret < 0)
            return ret;
        if (!entries[i].hashed)
            return dht_layout_error(dht, entries[i].parent);
        lockset_add_name(locks, entries[i].hashed, entries[i].parent, entries[i].name);
    }
    const uint64_t connections = dht_all_connections(dht);
    int ret = lockset_take(locks);
    if (dht_is_absent(ret)) /* the subvolume has lost the directory; a fresh layout repairs it */
        return -EREMCHG;
    for (uint32_t i = 0; i < count && ret == 0; i++) {
        entries[i].connections = connections;
        entries[i].owner = locks->call.owner;
        ret = find_and_repair(dht, call, &entries[i]);
    }
    /* A lock ends with its connection, while the lookups wait for the next one. */
    const bool may_be_lost = dht_all_connections(dht) != connections;
    return may_be_lost && (ret == 0 || (ret == -ENOTCONN && dht_all_up(dht))) ? -EREMCHG : ret;
}

int dht_entries_lock(struct dht *dht, struct call *call, struct lockset *locks,
                     struct dht_entry *entries, uint32_t count)
{
    for (unsigned tries = 0; tries < DHT_TRIES_MAX; tries++) {
        int ret = lock_once(dht, call, locks, entries, count, tries > 0);
        if (ret != -EREMCHG)
            return ret;
        lockset_release(locks);
    }
    return -ESTALE;
}

int dht_entries_finish(struct dht *dht, struct call *call, struct lockset *locks,
                       struct dht_entry *entries, uint32_t count, int result)
{
    if (result == -ENOTCONN || dht_all_connections(dht) == entries[0].connections)
        return result;
    lockset_release(locks);
    for (uint32_t i = 0; i < count; i++)
        entries[i].searches_all = true;
    (void)dht_entries_lock(dht, call, locks, entries, count); /* the result stands anyway */
    return result;
}

int dht_entry_resolve(struct dht *dht, struct call *call, struct dht_entry *entry)
{
    int ret = -EREMCHG;

    entry->is_locked = false;
    for (unsigned tries = 0; tries < DHT_TRIES_MAX && ret == -EREMCHG; tries++) {
        ret = layout_renew(dht, entry, tries > 0);
        if (ret == 0)
            ret = find(dht, call, entry);
    }
    if (ret == 0 && (entry->needs_repair || is_marked(entry))) {
        LOCKSET locks = lockset_init(dht);
        entry->only_looks = true;
        ret = dht_entries_lock(dht, call, &locks, entry, 1);
        entry->only_looks = entry->is_locked = false;
    }
    if (ret == 0 && entry->cached && !dht_entry_is_dir(entry))
        dht_cache_subvol(dht, &entry->found.stat, entry->cached);
    return ret == -EREMCHG ? -ESTALE : ret;
}

int dht_lookup(struct xlator *xl, struct call *call, const struct lookup_args *in,
               struct lookup_reply *out)
{
    struct dht *dht = xl->state;
    DHT_ENTRY entry = { .parent = in->parent, .name = in->name, .xdata = in->xdata };
    int ret = -ESTALE;

    if (!in->name || !in->name[0])
        return dht_inode_call(dht, call, FOP_LOOKUP, in, out);
    if (dht_is_dot(in->name))
        return dht_dir_lookup(dht, call, in, NULL, out);
    count_add(&dht->lookups, 1);
    for (unsigned tries = 0; tries < DHT_TRIES_MAX && dht_is_absent(ret); tries++) {
        ret = dht_entry_resolve(dht, call, &entry);
        if (ret < 0 || !entry.cached)
            return ret < 0 ? ret : -ENOENT;
        if (dht_entry_is_dir(&entry)) {
            ret = dht_dir_lookup(dht, call, in, &entry.found.stat.gfid, out);
        } else {
            *out = entry.found;
            entry.found.xdata = NULL;
        }
    }
    return ret;
}
