/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The image as a file of the volume: its format, its lock and its mark. All calls wait.
 *
 *     ret = image_open(image, &fd) ?: image_lock(image, fd);     // glfs_close unlocks */
#pragma once

#include "api/glfs.h"
#include "core/auto.h"

struct image {
    glfs_t *fs;
    const char *path;
    bool is_read_only;
    bool is_raw; /* whatever it begins with */
};

/* An xattr that writers leave for the next user of the image; all zeros if there is none. */
struct image_mark {
    uint64_t generation; /* counts the guests that have locked it for writing */
    uint64_t bytes;      /* at this size it was raw, so a qcow2 header is a guest's data */
    bool is_unflushed;   /* the latest guest has not stopped with a successful flush */
};

must_check int image_open(const struct image *image, glfs_fd_t **ret_fd);
/* Whether it can be served. Logs why not. */
must_check int image_check(const struct image *image, uint64_t *ret_bytes);
/* -EAGAIN: it is in use. Close the file after a failure. */
must_check int image_lock(const struct image *image, glfs_fd_t *fd);
/* Keeps out QEMU on a mount, but not this program. Close *ret_fd, also after a failure. */
must_check int image_reserve(const struct image *image, glfs_fd_t **ret_fd);
must_check int image_read_mark(glfs_fd_t *fd, struct image_mark *ret_mark);
must_check int image_write_mark(glfs_fd_t *fd, const struct image_mark *mark);
