/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/distribute: spreads files over its subvolumes by the hash of their names.
 *
 * Every directory exists on all subvolumes and has a layout that gives each a range of hashes. A
 * name belongs to its "hashed" subvolume. If the data is on another one, the "cached" subvolume,
 * then the hashed one has a linkto file. A directory where that holds for all names is "settled",
 * and one request then finds a file or proves its absence.
 *
 * Promises: a file has one authoritative copy at all times. Stale knowledge in a client is
 *           rejected by the bricks, never acted on. With a subvolume down, what needs it fails with
 *           -ENOTCONN and the rest works. With one subvolume no operation enters this translator.
 * Keeps:    per inode a layout or a location, as hints; per open directory a listing.
 * Locks:    on the bricks, in this order: names or a layout; a directory's attributes or a file's
 *           links; those of cluster/replicate (lockset.h). dht->mutex is never held over a wait. */
#include "xlators/cluster/distribute/distribute.h"

#include <fcntl.h>

#include "graph/bypass.h"
#include "graph/locks/table.h"
#include "graph/upcall.h"
#include "xlators/cluster/distribute/leftover.h"
#include "xlators/cluster/distribute/listing.h"
#include "xlators/cluster/distribute/rebalance/rebalance.h"

enum {
    DIR_BYTES = 4096
};

static int broadcast_ipc(struct dht *dht, struct call *call, const struct ipc_args *in)
{
    AUTO(fanout) fan = dht_broadcast(dht, call, FOP_IPC, in);

    return dht_first_error(fan);
}

static int dispatch(struct xlator *xl, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    switch (op) {
    case FOP_LOOKUP:
        return dht_lookup(xl, call, args, reply);
    case FOP_CREATE:
    case FOP_MKNOD:
    case FOP_SYMLINK:
        return dht_create(xl->state, call, op, args, reply);
    case FOP_LINK:
        return dht_link(xl, call, args, reply);
    case FOP_UNLINK:
        return dht_unlink(xl, call, args, reply);
    case FOP_MKDIR:
        return dht_mkdir(xl, call, args, reply);
    case FOP_RMDIR:
        return dht_rmdir(xl, call, args, reply);
    case FOP_RENAME:
        return dht_rename(xl, call, args, reply);
    case FOP_GETXATTR:
    case FOP_FGETXATTR:
        return dht_getxattr(xl->state, call, op, args, reply);
    case FOP_SETXATTR:
    case FOP_FSETXATTR:
    case FOP_REMOVEXATTR:
    case FOP_FREMOVEXATTR:
        return dht_setxattr(xl->state, call, op, args, reply);
    case FOP_COPY_FILE_RANGE:
        return dht_copy_file_range(xl, call, args, reply);
    case FOP_IPC:
        return broadcast_ipc(xl->state, call, args);
    case FOP_ICREATE:
    case FOP_NAMELINK:
    case FOP_PUT:
        return -EOPNOTSUPP;
    default:
        return dht_inode_call(xl->state, call, op, args, reply);
    }
}

/* The size must not depend on which subvolume replied. */
static void fix_dir_size(struct iatt *stat, void *unused)
{
    (void)unused;
    if (S_ISDIR(stat->mode)) {
        stat->size = DIR_BYTES;
        stat->blocks = DIR_BYTES / 512;
    }
}

/* One subvolume does not know a parent's times, so they are reported as unknown. */
static void drop_parent_stat(struct iatt *stat, void *own_stat)
{
    if (stat != own_stat)
        *stat = (struct iatt){ 0 };
}

static void note_change(struct iatt *stat, void *dht)
{
    dht_note_change(dht, &stat->gfid);
}

static int distribute_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                          void *reply)
{
    int ret = dispatch(xl, call, op, args, reply);

    if (ret < 0)
        return ret;
    if (fop_info[op].modifies != MODIFIES_NOTHING ||
        (op == FOP_OPEN && (((const struct open_args *)args)->flags & O_ACCMODE) != O_RDONLY)) {
        dht_note_change(xl->state, &fop_subject(op, args)->gfid);
        fop_reply_each_iatt(op, reply, note_change, xl->state);
    }
    if (fop_info[op].class_ == CLASS_ENTRY)
        fop_reply_each_iatt(op, reply, drop_parent_stat, fop_reply_stat(op, reply));
    fop_reply_each_iatt(op, reply, fix_dir_size, NULL);
    return ret;
}

/* A client that has seen several subvolumes stays active, because cookies are in use. */
static bool distribute_passes_through(const struct xlator *xl)
{
    const struct dht *dht = xl->state;
    bool was_shrunk = false;

    if (!xl->inited) /* the options are not stored in the state yet */
        (void)option_parse_bool(option_set_get(&xl->options, "was-shrunk") ?: "off", &was_shrunk);
    return xl->child_count == 1 && !dht->is_active && !was_shrunk;
}

/* A lease that cannot be recalled would pin the file to its brick. */
static unsigned distribute_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    if (xl->child_count == 1)
        return BYPASS_ALL;
    struct subvol *subvol = dht_cached_subvol(xl->state, inode);
    if (!subvol)
        return 0;
    *child = subvol->xl;
    return BYPASS_READ | BYPASS_WRITE;
}

/* Up if any child is. The first report waits until every child has tried to connect. */
static int state_of(const struct xlator *xl)
{
    int state = EVENT_CHILD_DOWN;

    for (uint32_t i = 0; i < xl->child_count; i++) {
        int told = xl->children[i]->told;
        if (!told && !xl->told)
            return 0;
        if (told == EVENT_CHILD_UP)
            state = told;
    }
    return state;
}

static void distribute_event(struct xlator *xl, struct xlator *child, enum xlator_event event,
                             void *data)
{
    const struct upcall *upcall = data;

    if (event == EVENT_CACHE_RECALL)
        dht_note_change(xl->state, &((const struct cache_notice *)data)->change->gfid);
    if (event == EVENT_UPCALL && (upcall->flags & UPCALL_MIGRATED)) {
        dht_follow(xl->state, &upcall->gfid, NULL);
    } else if (event == EVENT_UPCALL && (upcall->flags & UPCALL_COPY_LOCKS)) {
        dht_follow(xl->state, &upcall->gfid, dht_subvol_named(xl->state, child->name));
    } else if (xl->child_count == 1 || (event != EVENT_CHILD_UP && event != EVENT_CHILD_DOWN)) {
        xlator_notify(xl, event, data);
    } else {
        for (int state; (state = state_of(xl)) && state != xl->told;)
            xlator_notify(xl, (enum xlator_event)state, NULL);
        if (event == EVENT_CHILD_DOWN && xl->told == EVENT_CHILD_UP)
            xlator_notify(xl, EVENT_CHILD_MODIFIED, NULL); /* its leases are lost */
    }
}

static int distribute_init(struct xlator *xl)
{
    struct dht *dht = xl->state;

    dht->xl = xl;
    dht->is_active = dht->was_shrunk;
    dht->was_single = xl->child_count == 1 && !dht->is_active;
    pthread_mutex_init(&dht->mutex, NULL);
    fgroup_init(&dht->background, 0);
    fgroup_init(&dht->unlocks, 0);
    fgroup_init(&dht->removals, LEFTOVERS_MAX);
    fcond_init(&dht->leftover_gone);
    dht->unsettled = map_of(1);
    dht_subvols_update(dht);
    return dht_configure(xl, &xl->options);
}

static int distribute_start(struct xlator *xl)
{
    return dht_rebalance_start(xl->state);
}

static void distribute_resume(struct xlator *xl)
{
    dht_subvols_update(xl->state);
}

static void distribute_quiesce(struct xlator *xl)
{
    struct dht *dht = xl->state;

    fgroup_wait(&dht->removals, NULL, NULL);
    fgroup_wait(&dht->unlocks, NULL, NULL);
}

static void distribute_stop(struct xlator *xl)
{
    struct dht *dht = xl->state;

    dht->is_stopping = true;
    distribute_quiesce(xl);
    fgroup_wait(&dht->background, NULL, NULL);
}

static void distribute_fini(struct xlator *xl)
{
    struct dht *dht = xl->state;

    fgroup_wait(&dht->background, NULL, NULL);
    fgroup_fini(&dht->background);
    distribute_quiesce(xl);
    fgroup_fini(&dht->unlocks);
    fgroup_fini(&dht->removals);
    dht_rebalance_free(dht->rebalance);
    dht_parked_free(dht);
    hash_rules_fini(&dht->rules);
    pthread_mutex_destroy(&dht->mutex);
}

static void distribute_dump(struct xlator *xl, struct dump *dump)
{
    struct dht *dht = xl->state;
    char key[64];

    dump_section(dump, "xlator.cluster.dht.%s.priv", xl->name);
    dump_value(dump, "subvol_cnt", "%u", xl->child_count);
    for (uint32_t i = 0; i < xl->child_count; i++) {
        snprintf(key, sizeof(key), "subvolumes[%u]", i);
        dump_value(dump, key, "%s.%s", xl->children[i]->type->name, xl->children[i]->name);
        snprintf(key, sizeof(key), "subvolume_status[%u]", i);
        dump_value(dump, key, "%d", xl->children[i]->told == EVENT_CHILD_UP);
    }
    dump_value(dump, "lookups", "%llu", (unsigned long long)dht->lookups);
    dump_value(dump, "broadcast_lookups", "%llu", (unsigned long long)dht->broadcasts);
    dump_value(dump, "files_followed", "%llu", (unsigned long long)dht->relocations);
}

const struct xlator_type xlator_cluster_distribute = {
    .name = "cluster/distribute",
    .aliases = { "cluster/dht", "cluster/nufa", "cluster/switch" },
    .state_size = sizeof(struct dht),
    .options = dht_options,
    .children_min = 1,
    .children_max = SUBVOLS_MAX,
    .spreads_files = true,
    .init = distribute_init,
    .start = distribute_start,
    .stop = distribute_stop,
    .quiesce = distribute_quiesce,
    .fini = distribute_fini,
    .reconfigure = dht_configure,
    .passes_through = distribute_passes_through,
    .resume = distribute_resume,
    .event = distribute_event,
    .forget = dht_forget,
    .release = dht_release,
    .dump = distribute_dump,
    .ask = dht_ask,
    .bypass = distribute_bypass,
    .fops = { .opendir = dht_opendir,
              .readdir = dht_readdir,
              .readdirp = dht_readdirp,
              .statfs = dht_statfs,
              .lk = lock_table_lk,
              .flush = lock_table_flush },
    .any = distribute_any,
};
