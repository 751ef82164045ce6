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
        (void)dht_dir_lookup(purge->dht, purge->call, &args, &entry.found.stat.gfid, &found);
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

void dir_peek_fini(struct dir_peek *peek)
{
    if (peek->fan)
        fanout_wait(peek->fan);
    fanout_free(TAKE(peek->fan));
    fd_unref(TAKE(peek->read.fd));
}

static bool is_all_mortar(const struct dht *dht)
{
    for (uint32_t i = 0; i < dht->count; i++)
        if (!subvol_is_all_mortar(dht->subvol[i]))
            return false;
    return true;
}

/* Mortar's bricks list a directory that nobody has opened. */
int dht_peek_begin(struct dht *dht, struct inode *dir, struct dir_peek *peek)
{
    struct fd *fd = is_all_mortar(dht) ? fd_anonymous(dir) : dir_fd_new(dir);
    const struct opendir_args open = { .inode = dir, .fd = fd };
    struct call admin = dht_admin();

    *peek = (struct dir_peek){ .dht = dht, .read = { .fd = fd, .size = PEEK_BYTES } };
    if (!fd)
        return -ENOMEM;
    fd->is_dir = true;
    dht_leftovers_await(dht, dir, NULL);
    peek->fan = fd->anonymous ? fanout_new(&admin, dht->count)
                              : fanout_all(dht->xl, &admin, FOP_OPENDIR, &open);
    if (!peek->fan)
        return -ENOMEM;
    for (uint32_t i = 0; i < dht->count; i++)
        if (fd->anonymous || peek->fan->leg[i].ret >= 0)
            fop_readdir_start(peek->fan, i, dht->subvol[i]->xl, &peek->read);
    return 0;
}

static bool shows_nothing(const struct fanout_leg *leg)
{
    return leg->ret < 0 ? dht_is_absent(leg->ret) : !has_entries(&leg->reply.readdir.entries);
}

bool dht_peek_is_empty(const struct dir_peek *peek)
{
    fanout_wait(peek->fan);
    for (uint32_t i = 0; i < peek->fan->count; i++)
        if (!shows_nothing(&peek->fan->leg[i]))
            return false;
    return true;
}

int dht_peek_check_empty(const struct dir_peek *peek, struct call *call)
{
    struct dht *dht = peek->dht;
    struct inode *dir = peek->read.fd->inode;

    fanout_wait(peek->fan);
    for (uint32_t i = 0; i < dht->count; i++) {
        struct purge purge = { .dht = dht, .call = call, .subvol = dht->subvol[i], .dir = dir };
        int ret = peek->fan->leg[i].ret;
        if (ret != -ENOTCONN && !shows_nothing(&peek->fan->leg[i]))
            ret = dht_dir_scan(call, purge.subvol, dir, purge_entry, &purge);
        if (ret < 0 && !dht_is_absent(ret) && ret != -EACCES)
            return ret;
    }
    return 0;
}

int dht_dir_check_empty(struct dht *dht, struct call *call, struct inode *dir)
{
    DIR_PEEK peek = { 0 };

    return dht_peek_begin(dht, dir, &peek) ?: dht_peek_check_empty(&peek, call);
}
