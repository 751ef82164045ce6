/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Listing a directory for distribute's own purposes, linkto files included. */
#include <fcntl.h>

#include "xlators/cluster/distribute/directory.h"
#include "xlators/cluster/distribute/leftover.h"

enum {
    SCAN_BYTES = 32 * 1024,
    PEEK_BYTES = 4096
};

static struct fd *dir_fd_new(struct inode *dir)
{
    struct fd *fd = fd_new(dir, O_RDONLY | O_DIRECTORY, PID_REBALANCE);

    if (fd)
        fd->is_dir = true;
    return fd;
}

int dht_dir_scan(struct call *call, struct subvol *subvol, struct inode *dir, dht_scan_fn *fn,
                 void *arg)
{
    AUTO(fd) fd = dir_fd_new(dir);
    AUTO(dict) xdata = dht_lookup_request(NULL);
    const struct opendir_args open = { .inode = dir, .fd = fd };
    struct readdirp_args args = { .fd = fd, .size = SCAN_BYTES, .xdata = xdata };
    struct call admin = dht_admin();

    int ret = fd && xdata ? dht_run_admin(subvol->xl, call, FOP_OPENDIR, &open) : -ENOMEM;
    for (bool eof = false; ret == 0 && !eof;) {
        DHT_REPLY(readdirp) batch = { 0 };
        ret = fop_readdirp(subvol->xl, &admin, &args, &batch);
        ret = MIN(ret, 0);
        eof = batch.eof || !batch.entries.first;
        for (struct dirent_entry *entry = batch.entries.first; entry && ret == 0;
             entry = entry->next) {
            args.offset = entry->off;
            if (!dht_is_dot(entry->name))
                ret = fn(entry, arg);
        }
    }
    return ret;
}

struct purge {
    struct dht *dht;
    struct call *call;
    struct subvol *subvol;
    struct inode *dir;
};

/* What keeps the directory from being removed must be reachable, even if an earlier version or
 * GlusterFS has lost its linkto file. */
static int reveal(const struct purge *purge, const struct dirent_entry *dirent)
{
    DHT_ENTRY entry = { .parent = purge->dir, .name = dirent->name, .searches_all = true };
    const struct lookup_args args = { .parent = purge->dir, .name = dirent->name };
    DHT_REPLY(lookup) found = { 0 };

    if (dht_entry_resolve(purge->dht, purge->call, &entry) == 0 && dht_entry_is_dir(&entry) &&
        entry.cached != entry.hashed)
        (void)!dht_dir_lookup(purge->dht, purge->call, &args, &entry.found.stat.gfid, &found);
    return -ENOTEMPTY;
}

static int purge_entry(struct dirent_entry *dirent, void *arg)
{
    struct purge *purge = arg;
    DHT_ENTRY entry = { .parent = purge->dir, .name = dirent->name };
    LOCKSET locks = lockset_init(purge->dht);

    if (!dht_is_linkto(dirent->stat, dirent->dict))
        return reveal(purge, dirent);
    int ret = dht_entries_lock(purge->dht, purge->call, &locks, &entry, 1);
    if (ret < 0)
        return ret;
    ret = entry.cached ? -EBUSY : dht_linkto_remove(purge->call, purge->subvol, &entry);
    return ret == -EBUSY ? -ENOTEMPTY : ret;
}

static bool has_entries(const struct dirents *entries)
{
    for (const struct dirent_entry *entry = entries->first; entry; entry = entry->next)
        if (!dht_is_dot(entry->name))
            return true;
    return false;
}

bool dht_dir_is_empty_on(struct subvol *subvol, struct inode *dir)
{
    AUTO(fd) fd = dir_fd_new(dir);
    const struct opendir_args open = { .inode = dir, .fd = fd };
    const struct readdir_args read = { .fd = fd, .size = PEEK_BYTES };
    DHT_REPLY(readdir) page = { 0 };
    struct call admin = dht_admin();

    return fd && dht_run(subvol->xl, &admin, FOP_OPENDIR, &open) == 0 &&
           fop_readdir(subvol->xl, &admin, &read, &page) >= 0 && !has_entries(&page.entries);
}

int dht_dir_check_empty(struct dht *dht, struct call *call, struct inode *dir)
{
    AUTO(fd) fd = dir_fd_new(dir);
    const struct opendir_args open = { .inode = dir, .fd = fd };
    const struct readdir_args read = { .fd = fd, .size = PEEK_BYTES };
    struct call admin = dht_admin();

    dht_leftovers_await(dht, dir, NULL);
    AUTO(fanout) fan = fd ? fanout_all(dht->xl, &admin, FOP_OPENDIR, &open) : NULL;
    if (!fan)
        return -ENOMEM;
    for (uint32_t i = 0; i < dht->count; i++)
        if (fan->leg[i].ret >= 0)
            fop_readdir_start(fan, i, dht->subvol[i]->xl, &read);
    fanout_wait(fan);
    for (uint32_t i = 0; i < dht->count; i++) {
        struct purge purge = { .dht = dht, .call = call, .subvol = dht->subvol[i], .dir = dir };
        int ret = fan->leg[i].ret;
        if (ret == -EACCES || (ret >= 0 && has_entries(&fan->leg[i].reply.readdir.entries)))
            ret = dht_dir_scan(call, purge.subvol, dir, purge_entry, &purge);
        if (ret < 0 && !dht_is_absent(ret) && ret != -EACCES)
            return ret;
    }
    return 0;
}
