/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Operations whose subject is a directory. Reads and locks go to the authority. Changes go there
 * first and then to all others; one that misses a change is repaired from the authority. */
#include <endian.h>

#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "xlators/cluster/distribute/directory.h"
#include "xlators/cluster/distribute/leftover.h"

int dht_dir_add_pending(struct subvol *authority, struct inode *dir, int32_t delta)
{
    AUTO(dict) dict = dict_new();
    const struct xattrop_args args = { .inode = dir, .dict = dict }; /* op 0 adds 32-bit words */
    uint32_t word = htobe32((uint32_t)delta);
    struct call admin = dht_admin();

    if (!dict || dict_set_bytes(dict, MDS_XATTR, &word, sizeof(word)) < 0)
        return -ENOMEM;
    return dht_run(authority->xl, &admin, FOP_XATTROP, &args);
}

static int find_authority(struct dht *dht, struct inode *dir, bool refresh,
                          struct subvol **ret_subvol)
{
    AUTO(layout) layout = NULL;

    int ret = dht_layout_get(dht, dir, refresh, &layout);
    if (ret < 0)
        return ret;
    if (layout->authority < 0)
        return refresh ? -ENOTCONN : find_authority(dht, dir, true, ret_subvol);
    *ret_subvol = dht->subvol[layout->authority];
    return 0;
}

static int call_any(struct dht *dht, struct call *call, enum fop op, const void *args, void *reply)
{
    AUTO(layout) layout = dht_cached_layout(dht, fop_subject(op, args));
    uint32_t first = layout ? (uint32_t)MAX(layout->authority, 0) : 0;
    int ret = -ENOTCONN;

    for (uint32_t n = 0; n < dht->count; n++) {
        struct subvol *subvol = dht->subvol[(first + n) % dht->count];
        if (!subvol_is_up(subvol) && subvol != dht_first_up(dht))
            continue;
        fop_reply_fini(op, reply);
        ret = fop_call(subvol->xl, call, op, args, reply);
        if (ret != -ESTALE && ret != -EBADFD && ret != -ENOTCONN)
            break;
    }
    return ret;
}

static int dir_stat(struct dht *dht, struct call *call, enum fop op, const void *args, void *reply)
{
    const struct lookup_args lookup = { .inode = fop_subject(op, args),
                                        .name = "",
                                        .xdata = *fop_args_xdata(op, args) };
    DHT_REPLY(lookup) found = { 0 };

    int ret = dht_dir_lookup(dht, call, &lookup, NULL, &found);
    if (ret == -ESTALE) /* it may be removed but still open */
        return call_any(dht, call, op, args, reply);
    *fop_reply_stat(op, reply) = found.stat;
    *fop_reply_xdata(op, reply) = TAKE(found.xdata);
    return ret;
}

/* Returns whether all subvolumes have the change. */
static bool change_others(struct dht *dht, struct call *call, struct subvol *authority, enum fop op,
                          const void *args, void *reply)
{
    AUTO(fanout) fan = fanout_new(call, dht->count);
    bool is_everywhere = true;

    if (!fan)
        return false;
    for (uint32_t i = 0; i < dht->count; i++)
        if (i != authority->index && subvol_is_up(dht->subvol[i]))
            fanout_start(fan, i, dht->subvol[i]->xl, op, args);
    fanout_wait(fan);
    for (uint32_t i = 0; i < dht->count; i++) {
        const struct fanout_leg *leg = &fan->leg[i];
        is_everywhere &= leg->ret >= 0 || i == authority->index;
        if (leg->ret >= 0 && fop_reply_poststat(op, reply)) {
            dht_merge_times(fop_reply_prestat(op, reply), fop_reply_prestat(op, &leg->reply));
            dht_merge_times(fop_reply_poststat(op, reply), fop_reply_poststat(op, &leg->reply));
        }
    }
    return is_everywhere;
}

/* Lookups compare mode and owner, but need the pending count to notice a missed xattr. */
static int dir_change(struct dht *dht, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    struct inode *dir = fop_subject(op, args);
    LOCKSET locks = lockset_init(dht);
    struct subvol *authority;

    dht_leftovers_await(dht, dir, NULL); /* they may need its mode, or change its times */
    int ret = find_authority(dht, dir, false, &authority);
    if (ret < 0)
        return ret;
    lockset_add_attributes(&locks, authority, dir);
    ret = lockset_take(&locks);
    if (ret < 0)
        return ret;
    bool is_counted = op != FOP_SETATTR && op != FOP_FSETATTR &&
                      dht_dir_add_pending(authority, dir, -1) == 0;
    ret = fop_call(authority->xl, call, op, args, reply);
    bool is_consistent = ret < 0 ? ret != -ENOTCONN
                                 : change_others(dht, call, authority, op, args, reply);
    if (is_counted && is_consistent)
        dht_dir_add_pending(authority, dir, 1);
    lockset_release_later(dht, &locks, call);
    return ret;
}

static int absent_check_synced(struct subvol *subvol, struct call *call, enum fop op,
                               const void *args)
{
    AUTO(dict) xdata = dict_new();
    union fop_args in;

    if (!xdata || dict_set_int(xdata, IF_UNSYNCED_KEY, 1) < 0)
        return -ENOMEM;
    memcpy(&in, args, fop_info[op].args_size);
    *fop_args_xdata(op, &in) = xdata;
    return dht_run(subvol->xl, call, op, &in);
}

/* A subvolume that is down may hold names that any client has left unsynced, so the others are
 * synced and the call fails. One that lacks the directory, or is of no concern to the caller, is
 * left out unless this client has unsynced changes on it. */
static int dir_sync(struct dht *dht, struct call *call, enum fop op, const void *args)
{
    AUTO(fanout) fan = dht_broadcast(dht, call, op, args);
    bool exists = false;

    if (!fan)
        return -ENOMEM;
    for (uint32_t i = 0; i < dht->count; i++) {
        if (!fan->leg[i].child && !dict_get(*fop_args_xdata(op, args), OWN_CHANGES_KEY))
            return -ENOTCONN;
        exists |= fan->leg[i].child && fan->leg[i].ret >= 0;
    }
    for (uint32_t i = 0; i < dht->count; i++) {
        const bool is_lacking = dht_is_absent(fan->leg[i].ret) || fan->leg[i].ret == -EBADFD;
        int ret = !fan->leg[i].child || (is_lacking && exists)
                      ? absent_check_synced(dht->subvol[i], call, op, args)
                      : 0;
        if (ret < 0)
            return is_lacking ? -EIO : ret;
        if (is_lacking)
            fan->leg[i].ret = 0;
    }
    return dht_first_error(fan);
}

int dht_dir_call(struct dht *dht, struct call *call, enum fop op, const void *args, void *reply)
{
    struct subvol *authority;

    if (op == FOP_LOOKUP || op == FOP_STAT || op == FOP_FSTAT)
        return dir_stat(dht, call, op, args, reply);
    if (op == FOP_FSYNCDIR || op == FOP_FSYNC)
        return dir_sync(dht, call, op, args);
    if (fop_info[op].modifies == MODIFIES_METADATA)
        return dir_change(dht, call, op, args, reply);
    if (fop_info[op].class_ != CLASS_LOCK)
        return call_any(dht, call, op, args, reply);
    int ret = find_authority(dht, fop_subject(op, args), false, &authority);
    return ret < 0 ? ret : fop_call(authority->xl, call, op, args, reply);
}
