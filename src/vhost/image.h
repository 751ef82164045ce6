/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The image as a file of the volume: its format, and how it is opened. All calls wait.
 *
 *     ret = image_open(image, &fd) ?: image_lock(fd, false);     // glfs_close unlocks */
#pragma once

#include "api/image_lock.h"

struct image {
    glfs_t *fs;
    const char *path;
    bool is_read_only;
    bool is_raw; /* whatever it begins with */
};

must_check int image_open(const struct image *image, glfs_fd_t **ret_fd);
/* Whether it can be served. Logs why not. */
must_check int image_check(const struct image *image, uint64_t *ret_bytes);
/* Keeps out QEMU on a mount, but not this program. Close *ret_fd, also after a failure. */
must_check int image_reserve(const struct image *image, glfs_fd_t **ret_fd);
