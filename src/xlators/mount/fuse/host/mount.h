/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* mount(2) and umount2(2) of a FUSE file system. These calls are the kernel's own
 * interface of this front door and block; they run on a worker.
 *
 *     struct mount_request request = { .mountpoint = "/mnt", .source = "server:/volume", ... };
 *     ret = mount_do(&request);       // request.fd is open, request.error says what failed
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/auto.h"

enum {
    FUSE_ERROR_SIZE = 512
};

struct fuse_mount_config {
    const char *mountpoint;
    const char *source; /* shown in the mount table ("server:/volume"): --fs-display-name */
    /* Called once, on a fiber, when the kernel ended the connection by itself (umount(8), abort);
     * not because of fuse_unmount, which is still to be called. */
    void (*ended)(void *arg);
    void *arg;
    char error[FUSE_ERROR_SIZE]; /* filled in by a fuse_mount that fails: one line */
};

struct mount_request {
    const char *mountpoint, *source;
    const char *options; /* --fuse-mountopts; NULL: none */
    bool read_only, fuseblk;
    uint32_t max_read;
    int fd;       /* result: the connection */
    uint64_t dev; /* result: st_dev of the mount */
    char *path;   /* result, owned: the mount point as the mount table shows it */
    char *error;  /* FUSE_ERROR_SIZE */
};
must_check int mount_do(struct mount_request *request);
/* One more descriptor of the same connection. */
must_check int mount_clone(int fd);

struct own_mount { /* what tells this process's mount from another at the same place */
    const char *path;
    uint64_t dev;
    int connection;
};

/* Writes back what the kernel holds, and unmounts. 0: it is gone, or was. -EBUSY: it is in use.
 * force: requests in flight are given up, nothing is written back, the tree is detached. */
must_check int mount_undo(const struct own_mount *own, bool force);

/* The kernel forgets all files of that mount that nobody uses, on Linux 5.2 and later. Waits until
 * data is written back. */
must_check int mount_forget_unused(const struct own_mount *own);

/* Opens an inode that the kernel knows, given any open directory of its mount. Only root can. */
must_check int mount_open_node(int directory, uint64_t nodeid, uint32_t generation, int flags);
/* Makes the kernel fetch the attributes of an inode that it knows. Only root can. */
must_check int mount_stat_node(const struct own_mount *own, uint64_t nodeid, uint32_t generation);

/* Words of mount(8) in options: those that are flags of mount(2) go to *flags, what is for mount(8)
 * alone is dropped, the rest is appended to data (comma before each). -E2BIG: data is too small. */
must_check int mount_options_split(const char *options, unsigned long *flags, char *data,
                                   size_t size) nowait;
