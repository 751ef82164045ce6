/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the brick keeps of an open file: the slot of storage/posix on the fd.
 *
 *     struct io io;
 *     ret = io_begin(posix, in->fd, flags, &io);    // io.fd is ready
 *     io_end(&io);
 */
#pragma once

#include "xlators/storage/posix/node.h"

struct listing; /* dir.c */

/* What fcntl(F_SETFL) may have switched at the client since the open. */
enum { SWITCHED_DIRECT = 1, SWITCHED_APPEND = 2, SWITCHED_END = 4 };

struct open_file {
    int fd;                    /* with the open's own flags */
    _Atomic int other_fd[SWITCHED_END]; /* by what is switched; -1: not opened yet; 0 is not used */
    bool is_direct;
    _Atomic bool is_large;     /* it was written beyond its first 64 KiB */
    uint32_t flags;
    struct node *node;         /* of the fd's inode, which the fd holds */
    struct posix *posix;
    struct listing *listing;   /* directories */

    uint64_t glusterfs_process; /* size_guard.c: not 0 while it is in node->glusterfs_writers */
    LIST_ENTRY(open_file) writer_link;
    _Atomic bool was_refused;

    uint64_t held_bytes; /* migration/space.c: not 0 while it is in posix->space_holders */
    LIST_ENTRY(open_file) holder_link;
};

struct io {
    int fd;
    bool is_direct;
    uint32_t flags;            /* open flags, with O_APPEND as it is now */
    struct node *node;
    struct open_file *file;    /* NULL: anonymous */
    struct desc *desc;         /* anonymous */
};
/* call_flags: the fd flags of READ and WRITE: O_DIRECT and O_APPEND may have been switched since
 * the open, and of anonymous fds the former chooses the kind; 0: not said. Opens what is not open
 * yet (a hop then).
 * -EBADF, -ESTALE, -EISDIR... */
must_check int io_begin(struct posix *posix, struct fd *fd, uint32_t call_flags, struct io *ret_io);
/* The same for who changes the file's bytes; of anonymous fds -EROFS and -ETXTBSY, too. */
must_check int io_begin_write(struct posix *posix, struct fd *fd, uint32_t call_flags,
                              struct io *ret_io);
/* For a sync, which any descriptor that is already open can serve. */
must_check int io_begin_sync(struct posix *posix, struct fd *fd, struct io *ret_io);
void io_end(struct io *io);
#define IO __attribute__((cleanup(io_end))) struct io

/* Stores the state of an fd that was just opened on backend descriptor `backend` (taken over). The
 * file must have kept its name since, or be kept by opens_add. */
must_check int open_file_bind(struct posix *posix, struct fd *fd, struct node *node, int backend,
                              uint32_t flags);
/* Opens the backend object of an inode, times loaded. Inside hop. */
must_check int open_inode(struct posix *posix, struct inode *inode, int flags,
                          struct node **ret_node);
void open_file_release(struct posix *posix, struct fd *fd, struct open_file *file);
/* The flags of a backend open for a client's. */
int open_flags(uint32_t flags) nowait;

void listing_free(struct posix *posix, struct listing *listing);
