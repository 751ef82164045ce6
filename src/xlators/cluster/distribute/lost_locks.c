/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file can migrate while a client that has locked it is cut off. The new subvolume never hears of
 * those locks, so it has no reason to refuse the descriptors that they protected. Before a locked
 * file is first used on a subvolume, this client therefore checks that its locks are there. */
#include "core/guards.h"
#include "graph/locks/verdict.h"
#include "xlators/cluster/distribute/distribute.h"

/* An operation can be on its way to a subvolume that the file has left. */
static int confirm_arrival(const struct subvol *subvol, struct inode *inode)
{
    const struct stat_args args = { .inode = inode };
    DHT_REPLY(stat) reply = { 0 };
    struct call call = { 0 };

    int ret = fop_stat(subvol->xl, &call, &args, &reply);
    return ret < 0 ? ret : reply.stat.mode == LINKTO_MODE ? -ESTALE : 0;
}

void dht_report_lock_left_behind(const struct dht *dht, const struct inode *inode)
{
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_LOCK_LEFT_BEHIND);
    log_error(dht->xl, -EBADFD,
              "the file with gfid %s migrates without its lock: a descriptor that the lock "
              "protected fails until it is opened again",
              gfid_format(&inode->gfid, gfid));
}

static int check_arrival(const struct dht *dht, const struct subvol *subvol, struct inode *inode)
{
    const struct lock_voters voters = { .children = &subvol->xl, .count = 1 };

    if (locks_stand(inode, (struct lock_filter){ 0 }, &voters, 1))
        return 0;
    const int ret = confirm_arrival(subvol, inode);
    if (ret == 0 && locks_lose_fallen(inode, &voters))
        dht_report_lock_left_behind(dht, inode);
    return ret;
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
    const int ret = copies && copies->target == subvol ? 0 : check_arrival(dht, subvol, inode);
    if (ret == 0)
        *checked = place;
    return ret;
}
