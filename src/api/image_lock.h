/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The lock and the mark of a guest's image (docs/spec/mortar-vhost-user.md). All calls wait.
 *
 *     ret = image_lock(fd, false) ?: image_read_mark(fd, &mark);     // glfs_close unlocks */
#pragma once

#include "api/glfs.h"
#include "core/auto.h"

/* An xattr that writers leave for the next user of the image; all zeros if there is none. */
struct image_mark {
    uint64_t generation; /* counts the guests that have locked it for writing */
    uint64_t bytes;      /* at this size it was raw, so a qcow2 header is a guest's data */
    bool is_unflushed;   /* the latest guest has not stopped with a successful flush */
};

/* -EAGAIN: it is in use. Unlock or close the file after a failure, as after those below. */
must_check int image_lock(glfs_fd_t *fd, bool is_read_only);
/* A writer's locks, beside those of a writer that is known to agree. */
must_check int image_share(glfs_fd_t *fd);
must_check int image_unlock(glfs_fd_t *fd);
/* Keeps out QEMU on a mount, but no user of image_lock. */
must_check int image_forbid_reads(glfs_fd_t *fd);
/* Announces that this writer stops when the mark's generation rises. */
must_check int image_offer(glfs_fd_t *fd);
/* Whether another writer has done so. */
bool image_is_offered(glfs_fd_t *fd);
must_check int image_read_mark(glfs_fd_t *fd, struct image_mark *ret_mark);
must_check int image_write_mark(glfs_fd_t *fd, const struct image_mark *mark);
