/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Directories: many entries are asked for at once, with their attributes, and handed out one by
 * one. An entry's offset is the brick's: it counts in any open directory of the file. */
#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "api/api.h"
#include "graph/cookie_depth.h"
#include "graph/gate.h"

enum { ENTRIES_BYTES = 128 * 1024 };

struct glfs_xreaddirp_stat {
    struct stat stat;
    struct glfs_object object;
};

static int fetch(struct guest *guest, struct listing *listing)
{
    const struct readdirp_args args = { .fd = guest->file->fd, .offset = listing->offset,
                                        .size = ENTRIES_BYTES };
    struct readdirp_reply out = { 0 };

    caller_fill(guest);
    graph_enter(guest->volume->graph);
    int ret = cookie_check(guest_top(guest), listing->offset, &listing->cookie_depth);
    if (ret == 0)
        ret = fop_readdirp(guest_top(guest), &guest->call, &args, &out);
    graph_leave(guest->volume->graph);
    dirents_fini(&listing->entries);
    if (ret >= 0) {
        listing->entries = out.entries; /* with what it owns */
        out.entries = (struct dirents){ 0 };
        listing->is_whole = out.eof || !listing->entries.first;
    }
    listing->next = listing->entries.first;
    readdirp_reply_fini(&out);
    return MIN(ret, 0);
}

/* *ret_entry NULL: that was the last. Valid while the listing is locked. */
static int next_locked(struct guest *guest, struct listing *listing,
                       const struct dirent_entry **ret_entry)
{
    int ret = listing->next || listing->is_whole ? 0 : fetch(guest, listing);
    const struct dirent_entry *entry = ret < 0 ? NULL : listing->next;

    if (entry) {
        listing->next = entry->next;
        listing->offset = entry->off;
    }
    *ret_entry = entry;
    return ret;
}

static bool has_stat(const struct dirent_entry *entry)
{
    return entry->stat && !gfid_is_null(&entry->stat->gfid);
}

static void entry_fill(const struct dirent_entry *entry, struct dirent *ret_dirent)
{
    size_t bytes = MIN(strlen(entry->name), (size_t)NAME_BYTES_MAX);

    ret_dirent->d_ino = has_stat(entry) ? gfid_ino(&entry->stat->gfid) : entry->ino;
    ret_dirent->d_off = (off_t)entry->off;
    ret_dirent->d_type = (unsigned char)entry->type;
    ret_dirent->d_reclen = (unsigned short)(offsetof(struct dirent, d_name) + bytes + 1);
    memcpy(ret_dirent->d_name, entry->name, bytes);
    ret_dirent->d_name[bytes] = '\0';
}

static bool is_dot(const struct dirent_entry *entry)
{
    return strcmp(entry->name, ".") == 0 || strcmp(entry->name, "..") == 0;
}

/* A brick does not tell of a file that was put there by hand before somebody looks it up. */
static int stat_learn(struct guest *guest, const struct dirent_entry *entry)
{
    struct iatt stat;

    if (!entry->stat || has_stat(entry) || is_dot(entry))
        return 0;
    caller_fill(guest);
    graph_enter(guest->volume->graph);
    int ret = look_up(guest, guest->file->fd->inode, entry->name, &stat);
    graph_leave(guest->volume->graph);
    if (ret == 0)
        *entry->stat = stat;
    return ret;
}

/* "." is known, though no brick tells its attributes; of others nothing is all zero. */
static void stat_of(struct guest *guest, const struct dirent_entry *entry, struct stat *ret_stat)
{
    const struct spot spot = { .fd = guest->file->fd };

    memset(ret_stat, 0, offsetof(struct stat, st_ctim) + sizeof(ret_stat->st_ctim));
    if (has_stat(entry)) {
        stat_fill(guest->volume, entry->stat, ret_stat);
    } else if (strcmp(entry->name, ".") == 0) {
        graph_enter(guest->volume->graph);
        (void)stat_get(guest, &spot, ret_stat); /* else it stays unknown */
        graph_leave(guest->volume->graph);
    }
}

/* What a reader wants of an entry. */
struct want {
    struct dirent *dirent;           /* NULL: the listing's own */
    struct stat *stat;               /* or NULL */
    struct glfs_xreaddirp_stat *more; /* or NULL */
    int has_object;                  /* the answer: more->object is one */
};

static int entry_take(struct guest *guest, struct want *want, struct dirent **result)
{
    struct listing *listing = guest->file->listing;
    const struct dirent_entry *entry;

    *result = NULL;
    if (!listing)
        return -ENOTDIR;
    FLOCK(&listing->mutex);
    int ret = next_locked(guest, listing, &entry);
    while (ret == 0 && entry && want->stat && stat_learn(guest, entry) == -ENOENT)
        ret = next_locked(guest, listing, &entry); /* it is gone */
    if (ret < 0 || !entry)
        return ret;
    *result = want->dirent ? want->dirent : &listing->entry;
    entry_fill(entry, *result);
    if (want->stat)
        stat_of(guest, entry, want->stat);
    want->has_object = want->more && has_stat(entry) && !is_dot(entry);
    if (want->has_object)
        want->more->object = (struct glfs_object){ .gfid = entry->stat->gfid,
                                                   .type = entry->stat->mode & S_IFMT };
    return 0;
}

static int entry_next(glfs_fd_t *fd, struct want *want, struct dirent **result)
{
    struct guest guest;
    int ret = guest_enter_file(&guest, fd);

    if (ret == 0)
        ret = result ? entry_take(&guest, want, result) : -EINVAL;
    return (int)guest_answer(&guest, ret);
}

/* --- functions -------------------------------------------------------------------------------- */

int glfs_readdirplus_r(glfs_fd_t *fd, struct stat *stat, struct dirent *dirent,
                       struct dirent **result)
{
    return entry_next(fd, &(struct want){ .dirent = dirent, .stat = stat }, result);
}

int glfs_readdir_r(glfs_fd_t *fd, struct dirent *dirent, struct dirent **result)
{
    return glfs_readdirplus_r(fd, NULL, dirent, result);
}

struct dirent *glfs_readdirplus(glfs_fd_t *fd, struct stat *stat)
{
    struct dirent *entry = NULL;

    return glfs_readdirplus_r(fd, stat, NULL, &entry) < 0 ? NULL : entry;
}

struct dirent *glfs_readdir(glfs_fd_t *fd)
{
    return glfs_readdirplus(fd, NULL);
}

int glfs_xreaddirplus_r(glfs_fd_t *glfd, uint32_t flags, glfs_xreaddirp_stat_t **xstat_p,
                        struct dirent *ext, struct dirent **res)
{
    struct want want = { .dirent = ext };

    if (!xstat_p || !res) {
        errno = EINVAL;
        return -1;
    }
    *xstat_p = NULL;
    want.more = given_new(sizeof(*want.more), NULL);
    if (!want.more)
        return -1;
    want.stat = &want.more->stat;
    int ret = entry_next(glfd, &want, res);
    if (ret < 0 || !*res) {
        glfs_free(want.more);
        return ret;
    }
    *xstat_p = want.more;
    return (int)(flags & (GFAPI_XREADDIRP_STAT | (want.has_object ? GFAPI_XREADDIRP_HANDLE : 0)));
}

struct stat *glfs_xreaddirplus_get_stat(glfs_xreaddirp_stat_t *xstat)
{
    if (!xstat)
        errno = EINVAL;
    return xstat ? &xstat->stat : NULL;
}

glfs_object_t *glfs_xreaddirplus_get_object(glfs_xreaddirp_stat_t *xstat)
{
    bool has_object = xstat && !gfid_is_null(&xstat->object.gfid);

    if (!has_object)
        errno = EINVAL;
    return has_object ? &xstat->object : NULL;
}

static struct listing *listing_enter(struct guest *guest, glfs_fd_t *fd)
{
    int ret = guest_enter_file(guest, fd);

    return ret == 0 ? guest->file->listing : NULL;
}

long glfs_telldir(glfs_fd_t *fd)
{
    struct guest guest;
    struct listing *listing = listing_enter(&guest, fd);
    long offset = -EBADF;

    if (listing) {
        FLOCK(&listing->mutex);
        offset = (long)listing->offset;
    }
    return guest_answer(&guest, offset);
}

void glfs_seekdir(glfs_fd_t *fd, long offset)
{
    struct guest guest;
    struct listing *listing = listing_enter(&guest, fd);

    if (listing) {
        FLOCK(&listing->mutex);
        dirents_fini(&listing->entries);
        listing->entries = (struct dirents){ 0 };
        listing->next = NULL;
        listing->offset = (uint64_t)offset;
        listing->is_whole = false;
    }
    (void)guest_answer(&guest, listing ? 0 : -EBADF);
}
