/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* From a gfid to its object: the handles under .glusterfs (spec/disk.md 1.2). All run inside hop
 * unless they say nowait or cached.
 *
 *     AUTO(desc) dir = NULL;
 *     ret = dir_get(posix, in->parent, &dir);         // then fstatat(dir->fd, name, ...)
 */
#pragma once

#include "xlators/storage/posix/node.h"
#include "xlators/storage/posix/object.h"

enum {
    HANDLE_PATH_SIZE = 6 + UUID_TEXT_SIZE,         /* "aa/bb/gfid" */
    HANDLE_TEXT_SIZE = 12 + UUID_TEXT_SIZE + NAME_BYTES_MAX + 1, /* "../../aa/bb/gfid/name" */
};

/* "aa/bb/gfid", relative to posix->handle_fd. */
void handle_path(const gfid_t *gfid, char path[HANDLE_PATH_SIZE]) nowait;
/* "../../aa/bb/parent/name" */
void handle_text(const gfid_t *parent, const char *name, char text[HANDLE_TEXT_SIZE]) nowait;
/* -EINVAL: not such a text. */
must_check int handle_text_parse(const char *text, gfid_t *ret_parent,
                                 char name[NAME_BYTES_MAX + 1]) nowait;

/* Makes a directory's handle; one with another text is replaced. */
must_check int handle_link_dir(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                               const char *name);
/* Gives a file its handle. -EEXIST: another object that has a name owns the gfid. */
must_check int handle_link_file(struct posix *posix, const gfid_t *gfid,
                                const struct object *object);
/* No handle is fine. */
must_check int handle_unlink(struct posix *posix, const gfid_t *gfid);
/* Around the rename of a directory to parent/name: the handle is gone meanwhile. On a full disk the
 * new one takes the room of the old, and the old one can always come back. */
must_check int handle_move_begin(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                                 const char *name);
void handle_move_end(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                     const char *name, bool has_moved);
/* For node->lacks_handle. The caller holds the lock of the directory's name. */
must_check int handle_restore(struct posix *posix, struct node *node, const gfid_t *parent,
                              const char *name);
/* At the start, for a name in unlink/: if a crash left it there during such a rename and it leads
 * to its directory, it becomes the handle again. Returns whether it did. */
bool handle_move_recover(struct posix *posix, const char *name);
/* Around the creation of a directory: its handle waits in unlink/ until it has its gfid. */
must_check int handle_birth_begin(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                                  const char *name);
must_check int handle_birth_end(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                                const char *name);
void handle_birth_cancel(struct posix *posix, const gfid_t *gfid);
/* At the start, for a name in unlink/: removes the directory that a crash left without its gfid. */
void handle_birth_undo(struct posix *posix, const char *name);
/* Removes a directory's handle if it still says parent/name. */
void handle_unlink_dir(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                       const char *name);
/* Is there a directory of that gfid, where its handle says? Waits for renames of directories. */
bool handle_dir_lives(struct posix *posix, const gfid_t *gfid);
/* Removes a directory's handle that leads nowhere: what a crash in RMDIR leaves. */
void handle_drop_dangling(struct posix *posix, const gfid_t *gfid);
/* Is the handle of the object found at parent/name there, and right? */
bool handle_is_right(struct posix *posix, const gfid_t *gfid, const struct stat *st,
                     const gfid_t *parent, const char *name);
/* Where a directory's handle leads to: parent and name. -ENOENT: there is none. -ENOTDIR: it is a
 * file's. -EIO: malformed. */
must_check int handle_place(struct posix *posix, const gfid_t *gfid, gfid_t *ret_parent,
                            char name[NAME_BYTES_MAX + 1]);

/* A directory's descriptor, shared. -ESTALE: no such gfid. -ENOTDIR. -EIO: its handle is
 * malformed. */
must_check int dir_get(struct posix *posix, struct inode *inode, struct desc **ret_desc);
/* The same from memory only; NULL: not there. */
struct desc *dir_get_cached(struct posix *posix, struct inode *inode) nowait;
/* Path of a directory below the brick's root, "/" or "/a/b"; free it.
 * -ENOSPC: a handle on the way is missing because the disk was full. */
must_check int dir_path(struct posix *posix, const gfid_t *gfid, char **ret_path);

/* An inode's object with what it needs to stay reachable. */
struct located {
    struct object object;
    struct object moved;               /* the place of a file in unlink/ */
    struct stat st;
    struct node *node;
    bool is_unlinked;
    struct desc *desc;                 /* a directory's */
    char path[HANDLE_PATH_SIZE];
};
/* -ESTALE: no such object. Falls back to unlink/ for files that are only open. Times are loaded.
 * The inode's lock is not held. */
must_check int locate(struct posix *posix, struct inode *inode, struct located *ret_located);
/* The same with the lock held, or where it does not matter whether a last name is just going. */
must_check int locate_now(struct posix *posix, struct inode *inode, struct located *ret_located);
/* The same for a client that names the inode and no open file: -ESTALE too when that has no name
 * any more and he has not got it open. He took it from a name that means something else now. */
must_check int locate_for(struct posix *posix, const struct call *call, struct inode *inode,
                          struct located *ret_located);
void located_fini(struct located *located);
AUTO_DEFINE(located, located_fini)
#define LOCATED __attribute__((cleanup(located_fini))) struct located
/* What clients see of it. */
void located_iatt(struct posix *posix, struct located *located, struct iatt *ret_iatt) nowait;
/* The stats of an object now, as clients see them. */
must_check int stat_iatt(struct posix *posix, struct node *node, const struct object *object,
                         struct iatt *ret_iatt);
void iatt_fill(struct posix *posix, struct node *node, const struct stat *st,
               struct iatt *ret_iatt) nowait;
