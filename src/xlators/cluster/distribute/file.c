/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Operations on an inode. Those on a file go to the subvolume with its data, and follow the file
 * when it has been migrated. */
#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "xlators/cluster/distribute/directory.h"

#define LOCK_WAIT_NS (NS_PER_S / 2)

/* A copy that has lost its name may linger on a subvolume that the file has left. */
static int best_copy(const struct dht *dht, const struct fanout *fan)
{
    int best = -ESTALE;

    for (uint32_t i = 0; i < fan->count; i++) {
        const struct lookup_reply *reply = &fan->leg[i].reply.lookup;
        int ret = fan->leg[i].ret;
        /* GlusterFS finds a deleted file that is open, but replies without its gfid. */
        if (ret == -EINVAL && !dht->subvol[i]->has_extensions)
            continue;
        if (ret < 0 && best < 0 && !dht_is_absent(ret))
            best = ret;
        if (ret < 0 || dht_is_linkto(&reply->stat, reply->xdata))
            continue;
        best = (int)i;
        if (reply->stat.nlink > 0)
            break;
    }
    return best;
}

/* The second round finds a file that moved between two replies or needed recovery, and waits for
 * subvolumes that are reconnecting. strict: NULL, or the xdata of a lookup for which the replicas
 * must agree that it is gone. */
static int search(struct dht *dht, struct inode *inode, const struct dict *strict,
                  struct subvol **ret_subvol)
{
    AUTO(dict) xdata = dht_lookup_request(NULL);
    const struct lookup_args args = { .inode = inode, .name = "", .xdata = xdata };
    struct call admin = dht_admin();
    unsigned rounds = 2;
    int best = -ESTALE;

    if (!xdata || dict_set_int(xdata, UNLINKED_KEY, 1) < 0 ||
        (!strict && dict_set_int(xdata, QUORUM_SUFFICES_KEY, 1) < 0) ||
        (dict_get(strict, DISCARDED_KEY) && dict_set_int(xdata, DISCARDED_KEY, 1) < 0))
        return -ENOMEM;
    for (unsigned round = 0; round < MIN(rounds, (unsigned)DHT_TRIES_MAX); round++) {
        AUTO(fanout)
        fan = round == 0 ? dht_broadcast(dht, &admin, FOP_LOOKUP, &args)
                         : fanout_all(dht->xl, &admin, FOP_LOOKUP, &args);
        if (!fan)
            return -ENOMEM;
        count_add(&dht->broadcasts, 1);
        best = best_copy(dht, fan);
        if (best >= 0) {
            const struct iatt *stat = &fan->leg[best].reply.lookup.stat;
            inode->type = stat->mode & S_IFMT;
            *ret_subvol = S_ISDIR(stat->mode) ? NULL : dht->subvol[best];
            if (*ret_subvol)
                dht_cache_subvol(dht, stat, *ret_subvol);
            return 0;
        }
        int ret = dht_recover_found(dht, fan);
        if (ret < 0)
            return ret;
        rounds += ret > 0;
    }
    return best;
}

static int locate(struct dht *dht, struct inode *inode, const struct dict *strict,
                  struct subvol **ret_subvol)
{
    *ret_subvol = dht_cached_subvol(dht, inode);
    if (*ret_subvol || S_ISDIR(inode->type) || gfid_is_root(&inode->gfid))
        return 0;
    return search(dht, inode, strict, ret_subvol);
}

int dht_locate(struct dht *dht, struct inode *inode, struct subvol **ret_subvol)
{
    return locate(dht, inode, NULL, ret_subvol);
}

static uint32_t mode_before(enum fop op, const void *reply)
{
    const struct iatt *stat = fop_reply_prestat(op, reply);

    stat = stat ? stat : fop_reply_stat(op, reply);
    return stat ? stat->mode : 0;
}

/* Mortar bricks refuse operations on a linkto file. GlusterFS bricks only show its mode. */
static bool may_have_moved(const struct subvol *subvol, enum fop op, const void *reply, int ret)
{
    if (ret < 0)
        return dht_is_absent(ret) || ret == -EBADFD;
    return (!subvol->has_extensions || op == FOP_LOOKUP) && mode_before(op, reply) == LINKTO_MODE;
}

static bool is_copied_by_glusterfs(uint32_t mode)
{
    return S_ISREG(mode) && (mode & S_ISVTX) && (mode & S_ISGID);
}

static void hide_copy_bits(struct iatt *stat, void *unused)
{
    (void)unused;
    if (is_copied_by_glusterfs(stat->mode))
        stat->mode &= ~(uint32_t)(S_ISVTX | S_ISGID);
}

/* While a GlusterFS server migrates a file, its clients must apply changes to both copies. */
static int mirror(struct dht *dht, struct subvol *source, enum fop op, const void *args,
                  void *reply)
{
    const struct getxattr_args get = { .inode = fop_subject(op, args), .name = LINKTO_XATTR };
    DHT_REPLY(getxattr) linkto = { 0 };
    struct call admin = dht_admin();
    struct subvol *target = NULL;

    int ret = fop_getxattr(source->xl, &admin, &get, &linkto);
    if (ret >= 0)
        target = dht_subvol_named(dht, dict_get_str(linkto.dict, LINKTO_XATTR));
    else if (dht_is_absent(ret))
        ret = search(dht, get.inode, NULL, &target);
    if (!target || target == source)
        return ret == -ENODATA ? 0 : ret;
    fop_reply_each_iatt(op, reply, hide_copy_bits, NULL);
    if (fop_info[op].modifies != MODIFIES_DATA && op != FOP_FSYNC)
        return 0;
    return dht_run(target->xl, &admin, op, args);
}

static int call_subvol(struct dht *dht, struct call *call, struct subvol *subvol, enum fop op,
                       const void *args, void *reply)
{
    int ret = dht_check_locks(dht, subvol, op, args);

    if (ret < 0)
        return ret;
    if (op == FOP_LK || op == FOP_FLUSH)
        return dht_lock_call(dht, call, subvol, op, args, reply);
    int result = fop_call(subvol->xl, call, op, args, reply);
    if (result < 0 || !is_copied_by_glusterfs(mode_before(op, reply)))
        return result;
    ret = mirror(dht, subvol, op, args, reply);
    return ret < 0 ? ret : result;
}

int dht_inode_call(struct dht *dht, struct call *call, enum fop op, const void *args, void *reply)
{
    struct inode *inode = fop_subject(op, args);
    struct subvol *subvol = NULL, *now = NULL;
    const struct dict *xdata = op == FOP_LOOKUP ? *fop_args_xdata(op, args) : NULL;
    const struct dict *strict = dict_get(xdata, UNLINKED_KEY) ? xdata : NULL;
    unsigned stayed = 0;

    int ret = inode ? locate(dht, inode, strict, &subvol) : -EINVAL;
    if (ret < 0)
        return ret == -ESTALE && op == FOP_LOOKUP ? -ENOENT : ret;
    if (!subvol)
        return dht_dir_call(dht, call, op, args, reply);
    for (unsigned tries = 0; tries < DHT_TRIES_MAX; tries++, subvol = now) {
        uint64_t start_ns = op == FOP_LK ? env_now_ns() : 0;
        int result = call_subvol(dht, call, subvol, op, args, reply);
        if (!may_have_moved(subvol, op, reply, result))
            return result;
        /* Every attempt to migrate the file dismisses those who wait for a lock. */
        if (op == FOP_LK && result == -ESTALE && env_now_ns() - start_ns > LOCK_WAIT_NS)
            tries = stayed = 0;
        ret = search(dht, inode, strict, &now);
        if (ret < 0)
            return ret == -ESTALE && result < 0 ? result : ret;
        if (!now || (now == subvol && (result >= 0 || ++stayed > 2)))
            return strict && result < 0 ? -EAGAIN : result;
        if (subvol_replicas(now))
            dht_recover(dht, now, &inode->gfid); /* only some replicas may be sealed */
        count_add(&dht->relocations, now != subvol);
        fop_reply_fini(op, reply);
    }
    return strict ? -EAGAIN : -ESTALE; /* it has been found, so it must not pass for deleted */
}

/* --- COPY_FILE_RANGE --- */

/* -EXDEV: the caller copies. */
int dht_copy_file_range(struct xlator *xl, struct call *call, const struct copy_file_range_args *in,
                        struct copy_file_range_reply *out)
{
    struct dht *dht = xl->state;
    struct subvol *subvol = dht_cached_subvol(dht, in->in->inode);

    if (subvol && subvol->has_extensions && !in->out->inode->was_locked &&
        subvol == dht_cached_subvol(dht, in->out->inode)) {
        int ret = fop_copy_file_range(subvol->xl, call, in, out);
        if (!may_have_moved(subvol, FOP_COPY_FILE_RANGE, out, ret))
            return ret;
        copy_file_range_reply_fini(out);
    }
    return -EXDEV;
}
