/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* RENAME, with both names locked. Data never moves: the new name gets a linkto file if it hashes
 * elsewhere. A file's rename on its own subvolume is the commit: it is refused as a whole before
 * that, and what fails after it is left to lookups. A directory commits on the new name's hashed
 * subvolume. */
#include <stdio.h>

#include "fop/rename_flags.h"
#include "xlators/cluster/distribute/directory.h"
#include "xlators/cluster/distribute/durable.h"
#include "xlators/cluster/distribute/leftover.h"
#include "xlators/cluster/distribute/name_fence.h"
#include "xlators/cluster/distribute/replace.h"

struct renaming {
    struct dht *dht;
    struct call *call;
    const struct rename_args *in;
    struct rename_reply *out;
    struct dht_entry *from, *to;
    gfid_t *doubted; /* the file of an earlier attempt whose outcome is open, or all zero */
};

/* A leftover linkto file is in the way of RENAME_NOREPLACE, and of a user in a sticky directory. */
static int rename_on(const struct renaming *renaming, struct subvol *subvol, struct dict *xdata)
{
    const struct dht_entry *to = renaming->to;
    struct rename_args args = *renaming->in;

    args.xdata = xdata;
    rename_reply_fini(renaming->out);
    int ret = fop_rename(subvol->xl, renaming->call, &args, renaming->out);
    if ((ret == -EEXIST || ret == -EPERM) &&
        (!to->cached || (subvol != to->cached && subvol != to->hashed)) &&
        dht_linkto_remove(renaming->call, subvol, to) == 0) {
        rename_reply_fini(renaming->out);
        ret = fop_rename(subvol->xl, renaming->call, &args, renaming->out);
    }
    return ret;
}

static bool replaces_remote(const struct renaming *renaming)
{
    return renaming->to->cached && renaming->to->cached != renaming->from->cached;
}

static bool needs_linkto(const struct renaming *renaming)
{
    return !renaming->to->cached && renaming->from->cached != renaming->to->hashed;
}

static int guards_take(struct lockset *guards)
{
    const int ret = lockset_take(guards);

    return ret == 0 && guards->is_incomplete ? -ESTALE : ret;
}

/* A reply of the hashed subvolume must follow the guards, to confirm the name's lock. That is the
 * linkto file's if no sync is likely to be needed. Otherwise it is the sync's, and the linkto file,
 * which is harmless while it leads nowhere, need not wait for the guards. */
static int prepare_linkto(const struct renaming *renaming, struct lockset *guards)
{
    const struct dht_entry *from = renaming->from, *to = renaming->to;
    const uint64_t connections = dht_connections(to->hashed);
    const bool guards_first = to->layout->is_settled && dht_expects_cover(to->hashed);
    struct lockset_request request;

    int guarded = guards_first ? guards_take(guards) : 0;
    if (guarded < 0)
        return guarded;
    if (!guards_first)
        lockset_request_begin(&request, guards, guards_take);
    int ret = dht_linkto_cover(renaming->dht, renaming->call, to, &from->found.stat, from->cached);
    if (!guards_first)
        guarded = lockset_request_end(&request);
    if (ret >= 0 && guarded < 0)
        dht_linkto_remove(renaming->call, to->hashed, to);
    if (guarded < 0)
        return guarded;
    if (ret < 0)
        return ret == -EEXIST ? -EAGAIN : ret;
    return guards_first && ret > 0 ? 0 : dht_sync_dir(to->hashed, to->parent, connections);
}

/* Takes the guards, and makes sure that lookups of the new name will find the file. */
static int prepare_target(const struct renaming *renaming, struct lockset *guards)
{
    struct dht_entry *from = renaming->from, *to = renaming->to;

    if (needs_linkto(renaming))
        return prepare_linkto(renaming, guards);
    int ret = guards_take(guards);
    if (ret < 0)
        return ret;
    if (to->cached && to->has_linkto && renaming->call->uid != 0)
        dht_linkto_chown(to->hashed, &to->found.stat);
    return replaces_remote(renaming) ? dht_replace_begin(renaming->call, from, to) : 0;
}

static void cancel_target(const struct renaming *renaming)
{
    if (replaces_remote(renaming))
        dht_replace_cancel(renaming->from, renaming->to);
    else if (needs_linkto(renaming))
        dht_linkto_remove(renaming->call, renaming->to->hashed, renaming->to);
}

static void finish_replacement(const struct renaming *renaming, uint64_t connections)
{
    struct dht_entry *from = renaming->from, *to = renaming->to;

    if (dht_sync_dir(from->cached, to->parent, connections) < 0)
        return;
    (void)dht_replace_finish(renaming->call, from, to);
    if (from->has_linkto)
        dht_linkto_remove(renaming->call, from->hashed, from);
}

static void tidy_up(const struct renaming *renaming, struct lockset *locks, uint64_t connections)
{
    struct dht_entry *from = renaming->from, *to = renaming->to;

    if (replaces_remote(renaming)) {
        finish_replacement(renaming, connections);
        return;
    }
    if (to->cached && to->cached != to->hashed)
        (void)dht_linkto_swap(renaming->call, to, &from->found.stat, from->cached);
    if (from->has_linkto)
        dht_leftover_remove(renaming->dht, renaming->call, locks, from, to->parent);
}

/* A client that took the name's lock before the guards were set has not waited for them. A reply
 * from the hashed subvolume on the same connections shows that there was none. */
static int confirm_lock(const struct renaming *renaming)
{
    const struct dht_entry *to = renaming->to;
    int ret = 0;

    if (to->cached && to->cached != to->hashed) /* or prepare_target has had that reply */
        ret = dht_sync_dir(to->hashed, to->parent, dht_connections(to->hashed));
    /* A mark may also have been lost in a power cut. */
    return ret == 0 && dht_all_connections(renaming->dht) != to->connections ? -EAGAIN : ret;
}

/* After a success the guards are among `locks`. */
static int rename_file(const struct renaming *renaming, struct lockset *locks)
{
    const struct dht_entry *to = renaming->to;
    struct subvol *home = renaming->from->cached;
    uint64_t connections = dht_connections(home);
    AUTO(dict) xdata = dht_fenced(to, renaming->in->xdata);
    LOCKSET guards = dht_guards_init(to);

    dht_guards_add(&guards, to, home);
    if (replaces_remote(renaming))
        dht_guards_add(&guards, to, to->cached);
    int ret = xdata ? prepare_target(renaming, &guards) : -ENOMEM;
    if (ret == 0)
        ret = confirm_lock(renaming);
    if (ret < 0)
        return ret;
    ret = rename_on(renaming, home, xdata);
    if (ret == -ENOTCONN && dht_all_connections(renaming->dht) != to->connections &&
        subvol_is_up(home)) {
        *renaming->doubted = renaming->from->found.stat.gfid;
        return -EAGAIN;
    }
    if (ret >= 0) {
        tidy_up(renaming, locks, connections);
        lockset_adopt(locks, &guards);
    } else if (ret != -ENOTCONN) {
        cancel_target(renaming);
    }
    return ret;
}

/* A brick that knows no fences carries out a late request without the locks. If a lookup has
 * taken the replacement for abandoned meanwhile, both files have the name now. */
static int rename_file_and_settle(const struct renaming *renaming, struct lockset *locks)
{
    struct dht *dht = renaming->dht;
    const uint64_t connections = renaming->from->connections;
    const gfid_t winner = renaming->from->found.stat.gfid, loser = renaming->to->found.stat.gfid;
    struct subvol *remote = replaces_remote(renaming) ? renaming->to->cached : NULL;

    int ret = rename_file(renaming, locks);
    if (ret == -EAGAIN)
        return ret;
    if (ret >= 0 && remote && dht_all_connections(dht) != connections) {
        lockset_release(locks);
        int locked = dht_entries_lock(dht, renaming->call, locks, renaming->to, 1);
        if ((locked < 0 && locked != -EIO) || /* EIO: it has found the two files */
            dht_replace_resume(dht, renaming->call, renaming->to, &winner, remote, &loser) < 0)
            return -ENOTCONN;
    }
    ret = dht_entries_finish(dht, renaming->call, locks, renaming->from, 2, ret);
    if (ret >= 0)
        lockset_release_later(dht, locks, renaming->call);
    return ret;
}

/* In the reverse order, so that one of the names is found at all times. */
static void undo_dir_rename(const struct renaming *renaming, struct fanout *fan,
                            struct subvol *first, const struct dict *xdata)
{
    struct dht *dht = renaming->dht;
    const struct rename_args *in = renaming->in;
    AUTO(dict) fence = dht_fence_of(xdata);
    const struct rename_args back = { .oldparent = in->newparent,
                                      .oldname = in->newname,
                                      .newparent = in->oldparent,
                                      .newname = in->oldname,
                                      .xdata = fence };
    struct subvol *old = renaming->from->hashed;
    uint64_t connections = dht_connections(old);

    for (uint32_t i = 0; i < fan->count; i++)
        if (fan->leg[i].ret >= 0 && i != first->index)
            fop_rename_start(fan, i, dht->subvol[i]->xl, &back);
    fanout_wait(fan);
    if (old == first || (fan->leg[old->index].ret != -ENOTCONN &&
                         dht_sync_dir(old, in->oldparent, connections) == 0))
        dht_run(first->xl, renaming->call, FOP_RENAME, &back);
}

/* A directory that was replaced on its hashed subvolume must be put back there to be found. */
static void restore_target(const struct renaming *renaming)
{
    const struct dht_entry *to = renaming->to;
    const struct lookup_args args = { .parent = to->parent, .name = to->name };
    DIR_VIEW view = { 0 };

    if (to->cached &&
        dht_dir_view(renaming->dht, renaming->call, &args, &to->found.stat.gfid, &view) == 0)
        dht_dir_create_missing(renaming->dht, renaming->call, to, &view);
}

static int rename_dir_others(const struct renaming *renaming, struct subvol *first,
                             struct fanout *fan, const struct rename_args *in)
{
    struct dht *dht = renaming->dht;
    int ret = 0;

    for (uint32_t i = 0; i < dht->count; i++)
        if (i != first->index)
            fop_rename_start(fan, i, dht->subvol[i]->xl, in);
    fanout_wait(fan);
    for (uint32_t i = 0; i < dht->count; i++) {
        struct fanout_leg *leg = &fan->leg[i];
        if (leg->ret == -ENOTDIR &&
            dht_linkto_remove(renaming->call, dht->subvol[i], renaming->to) == 0)
            leg->ret = dht_run(leg->child, renaming->call, FOP_RENAME, in);
        if (leg->ret >= 0)
            dht_merge_times(&renaming->out->stat, &leg->reply.rename.stat);
        else if (leg->child && leg->ret != -ENOENT && ret != -ENOTCONN)
            ret = leg->ret == -FOP_OUTDATED ? -ENOTCONN : leg->ret;
    }
    return ret;
}

/* Follows the rename on the new name's subvolume. Without the first sync, the old name's subvolume
 * could be the only one to keep the rename in a power cut, and neither name would be found.
 * -EAGAIN: a connection has changed, and steps or locks may be lost. */
static int spread_dir_rename(const struct renaming *renaming, const gfid_t *gfid)
{
    struct dht *dht = renaming->dht;
    struct subvol *first = renaming->to->hashed;
    const uint64_t connections = renaming->from->connections;
    struct rename_args args = *renaming->in;
    AUTO(inode) dir = inode_get(dht->xl->graph->inodes, gfid);
    AUTO(dict) fenced = NULL;
    AUTO(fanout) fan = fanout_new(renaming->call, dht->count);
    LOCKSET guards = dht_guards_init(renaming->to);

    int ret = fan && dir ? dht_guard_directory(dht, &guards, dir, args.xdata, &fenced) : -ENOMEM;
    if (ret == 0) /* its reply also confirms the new name's lock */
        ret = dht_sync_dir(first, renaming->to->parent, dht_connections(first));
    if (dht_all_connections(dht) != connections)
        return -EAGAIN;
    if (ret < 0)
        return -ENOTCONN;
    if (!guards.is_incomplete) /* else a missing part would give ENOTCONN */
        args.xdata = fenced;
    ret = rename_dir_others(renaming, first, fan, &args);
    if (ret < 0 && (ret != -ENOTCONN || dht_all_up(dht)) && dht_all_connections(dht) != connections)
        return -EAGAIN; /* others may have completed it and used the names again */
    /* The replaced directory might not be put back, so lookups complete it as after a crash. */
    if (ret == -ENOTCONN && renaming->to->cached)
        return ret;
    if (ret < 0) {
        undo_dir_rename(renaming, fan, first, args.xdata);
        restore_target(renaming);
        return ret;
    }
    /* So that later renames never meet an older tree. A failure leaves the rest to lookups. */
    (void)dht_sync_dir_everywhere(dht, renaming->to->parent, first, connections);
    if (dht_all_connections(dht) != connections)
        return -EAGAIN;
    lockset_release_later(dht, &guards, renaming->call);
    return 0;
}

static bool has_dir(struct subvol *subvol, const struct dht_entry *entry, const gfid_t *gfid)
{
    const struct lookup_args args = { .parent = entry->parent, .name = entry->name };
    DHT_REPLY(lookup) found = { 0 };
    struct call admin = dht_admin();

    return fop_lookup(subvol->xl, &admin, &args, &found) >= 0 && gfid_equal(&found.stat.gfid, gfid);
}

static bool names_other(const struct dht_entry *entry, const gfid_t *one, const gfid_t *two)
{
    const gfid_t *gfid = &entry->found.stat.gfid;

    return entry->cached && !gfid_equal(gfid, one) && !gfid_equal(gfid, two);
}

/* While the locks were lost, a lookup may have completed the rename or turned it back. */
static int resume_dir_rename(const struct renaming *renaming, struct lockset *locks,
                             const gfid_t *gfid, const gfid_t *replaced)
{
    const struct dht_entry *from = renaming->from, *to = renaming->to;

    lockset_release(locks);
    if (dht_entries_lock(renaming->dht, renaming->call, locks, renaming->from, 2) < 0 ||
        names_other(from, gfid, gfid) || names_other(to, gfid, replaced))
        return -ENOTCONN;
    if (has_dir(to->hashed, from, gfid)
            ? dht_run(to->hashed->xl, renaming->call, FOP_RENAME, renaming->in) < 0
            : !has_dir(to->hashed, to, gfid))
        return -ENOTCONN;
    return spread_dir_rename(renaming, gfid);
}

/* A full subvolume may never have got the directory. Its ENOENT would mislead the caller. */
static bool lacks_space_for_dir(const struct renaming *renaming)
{
    const struct dht_entry *from = renaming->from;
    const struct lookup_args by_name = { .parent = from->parent, .name = from->name };
    DIR_VIEW view = { 0 };

    return has_dir(from->hashed, from, &from->found.stat.gfid) &&
           dht_dir_view(renaming->dht, renaming->call, &by_name, &from->found.stat.gfid, &view) ==
               0 &&
           dht_dir_create_missing(renaming->dht, renaming->call, from, &view) == -ENOSPC;
}

static int rename_dir(const struct renaming *renaming, struct lockset *locks)
{
    const gfid_t gfid = renaming->from->found.stat.gfid;
    const gfid_t replaced = renaming->to->cached ? renaming->to->found.stat.gfid : gfid;

    if (!dht_all_up(renaming->dht))
        return -ENOTCONN;
    int ret = rename_on(renaming, renaming->to->hashed, renaming->in->xdata);
    if (ret < 0)
        return ret == -ENOENT && lacks_space_for_dir(renaming) ? -ENOSPC : ret;
    ret = spread_dir_rename(renaming, &gfid);
    for (unsigned tries = 0; tries < DHT_TRIES_MAX && ret == -EAGAIN; tries++)
        ret = resume_dir_rename(renaming, locks, &gfid, &replaced);
    return ret == -EAGAIN ? -ENOTCONN : ret;
}

/* Takes other locks, so it runs before the names are locked. */
static int prepare_dir_rename(const struct renaming *renaming)
{
    const struct lookup_args source = { .parent = renaming->from->parent,
                                        .name = renaming->from->name };
    struct dht *dht = renaming->dht;

    int ret = dht_run(dht->xl, renaming->call, FOP_LOOKUP, &source); /* creates missing parts */
    if (ret == 0 && !renaming->to->cached)
        dht_dir_vacate(dht, renaming->to);
    if (ret < 0 || !renaming->to->cached ||
        gfid_equal(&renaming->from->found.stat.gfid, &renaming->to->found.stat.gfid))
        return ret;
    AUTO(inode) target = inode_get(dht->xl->graph->inodes, &renaming->to->found.stat.gfid);
    return target ? dht_dir_check_empty(dht, renaming->call, target) : -ENOMEM;
}

static bool leads_to(const struct dht_entry *entry, const gfid_t *gfid)
{
    return entry->cached && gfid_equal(&entry->found.stat.gfid, gfid);
}

/* The file no longer has just its old name, so the doubted attempt may have run. A single brick
 * shows whether it has. Replicas may still undo it. */
static int judge_doubted(const struct renaming *renaming)
{
    const struct dht_entry *to = renaming->to;

    if (leads_to(renaming->from, renaming->doubted) || !leads_to(to, renaming->doubted) ||
        subvol_replicas(to->cached))
        return -ENOTCONN;
    renaming->out->stat = to->found.stat;
    return 0;
}

/* -EAGAIN: start over. */
static int rename_once(const struct renaming *renaming, bool *is_prepared)
{
    const struct dht_entry *from = renaming->from, *to = renaming->to;
    LOCKSET locks = lockset_init(renaming->dht);

    int ret = dht_entries_lock(renaming->dht, renaming->call, &locks, renaming->from, 2);
    if (ret == 0 && !gfid_is_null(renaming->doubted) &&
        (!leads_to(from, renaming->doubted) || leads_to(to, renaming->doubted)))
        return judge_doubted(renaming);
    if (ret < 0 || !from->cached)
        return ret < 0 ? ret : -ENOENT;
    if (to->cached && (rename_flags(renaming->in) & RENAME_NOREPLACE))
        return -EEXIST;
    /* A directory has two names only until its interrupted rename has been repaired. */
    if (to->cached && gfid_equal(&from->found.stat.gfid, &to->found.stat.gfid) &&
        (*is_prepared || !dht_entry_is_dir(from))) {
        renaming->out->stat = from->found.stat;
        return 0;
    }
    if (to->cached && dht_entry_is_dir(from) != dht_entry_is_dir(to))
        return dht_entry_is_dir(from) ? -ENOTDIR : -EISDIR;
    if (!dht_entry_is_dir(from))
        return rename_file_and_settle(renaming, &locks);
    if (*is_prepared)
        return rename_dir(renaming, &locks);
    lockset_release(&locks);
    *is_prepared = true;
    ret = prepare_dir_rename(renaming);
    return ret < 0 ? ret : -EAGAIN;
}

int dht_rename(struct xlator *xl, struct call *call, const struct rename_args *in,
               struct rename_reply *out)
{
    struct dht_entry names[] = { { .parent = in->oldparent, .name = in->oldname },
                                 { .parent = in->newparent, .name = in->newname } };
    gfid_t doubted = { 0 };
    const struct renaming renaming = { xl->state, call, in, out, &names[0], &names[1], &doubted };
    bool is_prepared = false;
    int ret = -EAGAIN;

    if (rename_flags(in) & RENAME_EXCHANGE)
        return -EINVAL; /* it cannot be atomic across subvolumes */
    for (unsigned tries = 0; tries < DHT_TRIES_MAX && (ret == -EAGAIN || ret == -ESTALE); tries++) {
        if (ret == -ESTALE) /* a subvolume may lack the new parent */
            dht_cache_layout(xl->state, in->newparent, NULL);
        for (unsigned i = 0; i < 2 && ret == -ESTALE; i++)
            dht_recover_partial(xl->state, names[i].cached, &names[i].found.stat.gfid);
        ret = rename_once(&renaming, &is_prepared);
    }
    dht_entry_fini(&names[0]);
    dht_entry_fini(&names[1]);
    if (ret < 0 && !gfid_is_null(&doubted))
        return -ENOTCONN;
    return ret == -EAGAIN ? -ESTALE : ret;
}
