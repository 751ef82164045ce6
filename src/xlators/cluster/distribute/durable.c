/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/distribute/durable.h"

#include "fop/cluster_keys.h"

enum {
    DIGEST_FACTOR = 65599
};

uint64_t dht_connections(const struct subvol *subvol)
{
    struct xlator *replicas = subvol_replicas(subvol);
    uint64_t digest = replicas ? 0 : xlator_connection(subvol->xl);

    for (uint32_t i = 0; replicas && i < replicas->child_count; i++)
        digest = digest * DIGEST_FACTOR + xlator_connection(replicas->children[i]);
    return digest;
}

uint64_t dht_all_connections(const struct dht *dht)
{
    uint64_t digest = 0;

    for (uint32_t i = 0; i < dht->count; i++)
        digest = digest * (DIGEST_FACTOR + 2) + dht_connections(dht->subvol[i]);
    return digest;
}

bool dht_may_order_with_change(const struct dht *dht, const struct subvol *subvol)
{
    const struct xlator *replicas = subvol_replicas(subvol);

    return dht->count > 1 && subvol->has_extensions &&
           !(replicas && replicas->type->children_hold == CHILDREN_HOLD_FRAGMENTS);
}

int dht_cover_request(const struct subvol *subvol, struct dict *xdata, const char *key)
{
    return dict_set_int(xdata, key, subvol_replicas(subvol) ? COVER_REPLICA : COVER_SINGLE);
}

bool dht_expects_cover(const struct subvol *subvol)
{
    return subvol->covers && subvol->covers == dht_connections(subvol);
}

static void sync_args_fini(struct fsyncdir_args *args)
{
    fd_unref(args->fd);
    dict_unref(args->xdata);
}

#define SYNC_ARGS __attribute__((cleanup(sync_args_fini))) struct fsyncdir_args

/* The descriptor is anonymous, so it needs neither a request nor the permission to read. */
static int sync_args_init(struct fsyncdir_args *args, struct inode *dir)
{
    args->fd = fd_anonymous(dir);
    args->xdata = dict_new();
    if (!args->fd || !args->xdata)
        return -ENOMEM;
    args->fd->is_dir = true;
    return dict_set_int(args->xdata, ORDERING_KEY, 1);
}

int dht_sync_dir(struct subvol *subvol, struct inode *dir, uint64_t connections)
{
    SYNC_ARGS args = { 0 };
    struct call admin = dht_admin();

    int ret = sync_args_init(&args, dir);
    if (ret == 0)
        ret = dht_run(subvol->xl, &admin, FOP_FSYNCDIR, &args);
    return (ret == 0 || ret == -EIO) && dht_connections(subvol) != connections ? -EAGAIN : ret;
}

int dht_sync_dir_everywhere(struct dht *dht, struct inode *dir, const struct subvol *except,
                            uint64_t connections)
{
    SYNC_ARGS args = { 0 };
    struct call admin = dht_admin();
    AUTO(fanout) fan = fanout_new(&admin, dht->count);

    if (!fan || sync_args_init(&args, dir) < 0)
        return -ENOMEM;
    for (uint32_t i = 0; i < dht->count; i++)
        if (dht->subvol[i] != except)
            fop_fsyncdir_start(fan, i, dht->subvol[i]->xl, &args);
    fanout_wait(fan);
    for (uint32_t i = 0; i < dht->count; i++)
        if (dht_is_absent(fan->leg[i].ret) || fan->leg[i].ret == -EBADF)
            fan->leg[i].ret = 0; /* the second is what GlusterFS says of a missing directory */
    int ret = dht_first_error(fan);
    return (ret == 0 || ret == -EIO) && dht_all_connections(dht) != connections ? -EAGAIN : ret;
}
