/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* RENAME, with both names locked. Data never moves: the new name gets a linkto file if it hashes
 * elsewhere. A name that is replaced always leads to the old file or to the new one. */
#include <stdio.h>

#include "fop/rename_flags.h"
#include "xlators/cluster/distribute/directory.h"

struct renaming {
    struct dht *dht;
    struct call *call;
    const struct rename_args *in;
    struct rename_reply *out;
    struct dht_entry *from, *to;
};

static int rename_on(const struct renaming *renaming, struct subvol *subvol)
{
    rename_reply_fini(renaming->out);
    int ret = fop_rename(subvol->xl, renaming->call, renaming->in, renaming->out);
    if (ret == -EEXIST && !renaming->to->cached &&
        dht_linkto_remove(renaming->call, subvol, renaming->to) == 0) {
        rename_reply_fini(renaming->out); /* RENAME_NOREPLACE met a leftover linkto file */
        ret = fop_rename(subvol->xl, renaming->call, renaming->in, renaming->out);
    }
    return ret;
}

static int unlink_on(const struct renaming *renaming, struct subvol *subvol,
                     const struct dht_entry *entry)
{
    const struct unlink_args args = { .parent = entry->parent, .name = entry->name };
    int ret = dht_run(subvol->xl, renaming->call, FOP_UNLINK, &args);

    return ret == -ENOENT ? 0 : ret;
}

/* The new name does not exist. */
static int rename_to_free_name(const struct renaming *renaming)
{
    struct dht_entry *from = renaming->from, *to = renaming->to;

    int ret = dht_linkto_create(renaming->call, to->hashed, to, &from->found.stat, from->cached);
    if (ret < 0)
        return ret == -EEXIST ? -EAGAIN : ret;
    ret = rename_on(renaming, from->cached);
    if (ret < 0 && ret != -ENOTCONN)
        dht_linkto_remove(renaming->call, to->hashed, to);
    return ret;
}

/* Both files are on one subvolume. A failure after the first step leaves a stale linkto file,
 * which the next lookup repairs. */
static int replace_neighbour(const struct renaming *renaming)
{
    struct rename_args args = *renaming->in;

    int ret = rename_on(renaming, renaming->from->cached);
    args.xdata = NULL;
    if (ret >= 0)
        dht_run_admin(renaming->to->hashed->xl, renaming->call, FOP_RENAME, &args);
    return ret;
}

/* The data gets the new name as a hard link, and then the linkto file replaces the target. */
static int replace_remote(const struct renaming *renaming)
{
    struct dht_entry *from = renaming->from, *to = renaming->to;
    AUTO(inode) inode = inode_get(from->parent->table, &from->found.stat.gfid);
    const struct link_args link = { .inode = inode, .newparent = to->parent, .newname = to->name };
    const struct unlink_args undo = { .parent = to->parent, .name = to->name };
    struct xlator *child = from->cached->xl;
    struct call *call = renaming->call;

    int ret = inode ? dht_run_admin(child, call, FOP_LINK, &link) : -ENOMEM;
    if (ret == -EEXIST) { /* left by an interrupted rename, and about to be replaced anyway */
        ret = dht_run(child, call, FOP_UNLINK, &undo);
        ret = ret < 0 ? ret : dht_run_admin(child, call, FOP_LINK, &link);
    }
    if (ret < 0)
        return ret;
    ret = rename_on(renaming, to->hashed);
    if (ret < 0) {
        if (ret != -ENOTCONN)
            dht_run_admin(child, call, FOP_UNLINK, &undo);
        return ret;
    }
    ret = unlink_on(renaming, from->cached, from);
    DHT_REPLY(stat) now = { 0 };
    bool is_known = fop_stat(child, call, &(struct stat_args){ .inode = inode }, &now) >= 0;
    renaming->out->stat = is_known ? now.stat : from->found.stat;
    return ret;
}

/* Replaces the target on its hashed subvolume atomically, by renaming a linkto file over it. */
static int replace_by_linkto(const struct renaming *renaming)
{
    struct dht_entry *from = renaming->from, *to = renaming->to;
    bool exists = from->hashed == to->hashed && from->has_linkto && !from->needs_repair;
    int ret = 0;

    if (!exists)
        ret = dht_linkto_replace(renaming->call, to->hashed, from, &from->found.stat, from->cached);
    else if (renaming->call->uid != 0)
        dht_linkto_chown(to->hashed, &from->found.stat);
    if (ret < 0)
        return ret;
    ret = from->cached == to->cached ? replace_neighbour(renaming) : replace_remote(renaming);
    if (ret < 0 && from->hashed != to->hashed)
        dht_linkto_remove(renaming->call, to->hashed, from);
    return ret;
}

static int rename_file(const struct renaming *renaming)
{
    struct dht_entry *from = renaming->from, *to = renaming->to;
    int ret;

    if (to->cached && to->has_linkto && renaming->call->uid != 0)
        dht_linkto_chown(to->hashed, &to->found.stat);
    if (from->cached == to->hashed)
        ret = rename_on(renaming, from->cached);
    else
        ret = to->cached ? replace_by_linkto(renaming) : rename_to_free_name(renaming);
    if (ret < 0)
        return ret;
    if (from->has_linkto)
        dht_linkto_remove(renaming->call, from->hashed, from);
    if (to->cached && to->cached != to->hashed && to->cached != from->cached)
        return unlink_on(renaming, to->cached, to);
    return 0;
}

static void undo_dir_rename(const struct renaming *renaming, struct fanout *fan,
                            struct subvol *first)
{
    const struct rename_args *in = renaming->in;
    const struct rename_args back = { .oldparent = in->newparent,
                                      .oldname = in->newname,
                                      .newparent = in->oldparent,
                                      .newname = in->oldname };

    for (uint32_t i = 0; i < fan->count; i++)
        if (fan->leg[i].ret >= 0 || i == first->index)
            fop_rename_start(fan, i, renaming->dht->subvol[i]->xl, &back);
    fanout_wait(fan);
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

static int rename_dir(const struct renaming *renaming)
{
    struct dht *dht = renaming->dht;
    struct subvol *first = renaming->to->hashed;
    AUTO(fanout) fan = fanout_new(renaming->call, dht->count);

    int ret = !fan ? -ENOMEM : dht_all_up(dht) ? rename_on(renaming, first) : -ENOTCONN;
    if (ret < 0)
        return ret;
    for (uint32_t i = 0; i < dht->count; i++)
        if (i != first->index)
            fop_rename_start(fan, i, dht->subvol[i]->xl, renaming->in);
    fanout_wait(fan);
    for (uint32_t i = 0; i < dht->count; i++) {
        struct fanout_leg *leg = &fan->leg[i];
        if (leg->ret == -ENOTDIR &&
            dht_linkto_remove(renaming->call, dht->subvol[i], renaming->to) == 0)
            leg->ret = dht_run(leg->child, renaming->call, FOP_RENAME, renaming->in);
        if (leg->ret >= 0)
            dht_merge_times(&renaming->out->stat, &leg->reply.rename.stat);
        else if (leg->child && leg->ret != -ENOENT)
            ret = leg->ret;
    }
    if (ret < 0) {
        undo_dir_rename(renaming, fan, first);
        restore_target(renaming);
    }
    return ret;
}

/* Takes other locks, so it runs before the names are locked. */
static int prepare_dir_rename(const struct renaming *renaming)
{
    const struct lookup_args source = { .parent = renaming->from->parent,
                                        .name = renaming->from->name };
    struct dht *dht = renaming->dht;

    int ret = dht_run(dht->xl, renaming->call, FOP_LOOKUP, &source); /* creates missing parts */
    if (ret < 0 || !renaming->to->cached)
        return ret;
    AUTO(inode) target = inode_get(dht->xl->graph->inodes, &renaming->to->found.stat.gfid);
    return target ? dht_dir_check_empty(dht, renaming->call, target) : -ENOMEM;
}

/* -EAGAIN: start over. */
static int rename_once(const struct renaming *renaming, bool *is_prepared)
{
    const struct dht_entry *from = renaming->from, *to = renaming->to;
    LOCKSET locks = lockset_init(renaming->dht);

    int ret = dht_entries_lock(renaming->dht, renaming->call, &locks, renaming->from, 2);
    if (ret < 0 || !from->cached)
        return ret < 0 ? ret : -ENOENT;
    if (to->cached && (rename_flags(renaming->in) & RENAME_NOREPLACE))
        return -EEXIST;
    if (to->cached && gfid_equal(&from->found.stat.gfid, &to->found.stat.gfid)) {
        renaming->out->stat = from->found.stat;
        return 0;
    }
    if (to->cached && dht_entry_is_dir(from) != dht_entry_is_dir(to))
        return dht_entry_is_dir(from) ? -ENOTDIR : -EISDIR;
    if (!dht_entry_is_dir(from))
        return rename_file(renaming);
    if (*is_prepared)
        return rename_dir(renaming);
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
    const struct renaming renaming = { xl->state, call, in, out, &names[0], &names[1] };
    bool is_prepared = false;
    int ret = -EAGAIN;

    if (rename_flags(in) & RENAME_EXCHANGE)
        return -EINVAL; /* it cannot be atomic across subvolumes */
    for (unsigned tries = 0; tries < DHT_TRIES_MAX && (ret == -EAGAIN || ret == -ESTALE); tries++) {
        if (ret == -ESTALE) /* a subvolume may lack the new parent */
            dht_cache_layout(xl->state, in->newparent, NULL);
        ret = rename_once(&renaming, &is_prepared);
    }
    dht_entry_fini(&names[0]);
    dht_entry_fini(&names[1]);
    return ret == -EAGAIN ? -ESTALE : ret;
}
