/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file can migrate while a client that has locked it is cut off. The new subvolume never hears of
 * those locks, so it has no reason to refuse the descriptors that they protected. Before a locked
 * file is first used on a subvolume, this client therefore looks for locks on the other ones.
 * protocol/client answers from its own records, and does the same for bricks that leave. */
#include "core/guards.h"
#include "fop/lock_keys.h"
#include "xlators/cluster/distribute/distribute.h"

struct arrival {
    struct dht *dht;
    struct subvol *subvol;
    int error;
};

/* Returns 1 if a lock that protects the descriptor is held there, or was lost there. */
static int knows_lock(const struct subvol *subvol, struct fd *fd)
{
    static const uint64_t whole_file[] = { 0, UINT64_MAX };
    AUTO(dict) xdata = dict_new();
    const struct fgetxattr_args args = { .fd = fd, .name = KNOWN_LOCKS_XATTR, .xdata = xdata };
    const struct call admin = dht_admin();
    struct migration_lock lock;

    if (!xdata || dict_set_bytes(xdata, KNOWN_LOCKS_RANGE_KEY, whole_file, sizeof(whole_file)) < 0)
        return -ENOMEM;
    AUTO(fanout) lists = subvol_bricks_call(subvol, &admin, FOP_FGETXATTR, &args);
    for (uint32_t i = 0; lists && i < lists->count; i++) {
        const struct fanout_leg *leg = &lists->leg[i];
        if (leg->ret == -ENOMEM)
            return -ENOMEM;
        if (leg->ret == -EBADFD || migration_lock_at(leg->reply.fgetxattr.dict, 0, &lock))
            return 1;
    }
    return lists ? 0 : -ENOMEM;
}

static int is_left_behind(const struct arrival *arrival, struct fd *fd)
{
    const struct dht *dht = arrival->dht;
    int ret = knows_lock(arrival->subvol, fd);

    if (ret != 0)
        return MIN(ret, 0);
    for (uint32_t i = 0; i < dht->count && ret == 0; i++)
        if (dht->subvol[i] != arrival->subvol)
            ret = knows_lock(dht->subvol[i], fd);
    return ret;
}

/* An operation can be on its way to a subvolume that the file has left. */
static int confirm_arrival(const struct arrival *arrival, struct inode *inode)
{
    const struct stat_args args = { .inode = inode };
    DHT_REPLY(stat) reply = { 0 };
    struct call call = { 0 };

    int ret = fop_stat(arrival->subvol->xl, &call, &args, &reply);
    return ret < 0 ? ret : reply.stat.mode == LINKTO_MODE ? -ESTALE : 0;
}

static void check_descriptor(struct fd *fd, void *arg)
{
    struct arrival *arrival = arg;

    if (fd->anonymous || fd->is_void || arrival->error < 0)
        return;
    int ret = is_left_behind(arrival, fd);
    if (ret <= 0 || (ret = confirm_arrival(arrival, fd->inode)) < 0)
        arrival->error = ret;
    else
        dht_void_descriptor(arrival->dht, fd);
}

void dht_void_descriptor(struct dht *dht, struct fd *fd)
{
    char gfid[UUID_TEXT_SIZE];

    assert(!fd->anonymous);
    if (!atomic_exchange(&fd->is_void, true)) {
        guards_count(GUARD_LOCK_LEFT_BEHIND);
        log_error(dht->xl, -EBADFD,
                  "the file with gfid %s migrates without its lock: a descriptor that the lock "
                  "protected fails until it is opened again",
                  gfid_format(fd_gfid(fd), gfid));
    }
}

int dht_check_locks(struct dht *dht, struct subvol *subvol, enum fop op, const void *args)
{
    struct inode *inode = fop_subject(op, args);
    const struct fd *fd = fop_subject_fd(op, args);

    if (!fd || fd->anonymous || (!inode->was_locked && op != FOP_LK))
        return 0;
    _Atomic uint64_t *checked = dht_locks_checked(dht, inode);
    const uint64_t place = (uint64_t)dht->generation * SUBVOLS_MAX + subvol->index;
    if (!checked || *checked == place)
        return checked ? 0 : -ENOMEM;

    const struct lock_copies *copies = dht_lock_copies(dht, inode, false);
    struct arrival arrival = { .dht = dht, .subvol = subvol };
    if (inode->was_locked && !(copies && copies->target == subvol))
        inode_fds_each(inode, check_descriptor, &arrival);
    if (arrival.error == 0)
        *checked = place;
    return arrival.error;
}
