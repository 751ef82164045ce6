/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One writer for each image, in QEMU's programs and nbdkit, which take no locks through this
 * library (docs/spec/mortar-vhost-user.md). Other programs' files have no guard.
 *
 *     if (image_guard_is_due(file, &deed))
 *         ret = image_guard_pass(file);               // outside the gate
 */
#pragma once

#include "api/data.h"

/* Whether a file that is opened with these flags needs a guard. */
bool image_guard_applies(int flags);
/* For such a file, before the program gets it. The path is for messages. */
must_check int image_guard_begin(glfs_fd_t *fd, const char *path);
void image_guard_free_locked(struct image_guard *guard) nowait;
bool image_guard_is_due(const struct file *file, const struct deed *deed) nowait;
/* -EBUSY: this process may not change the image until it has closed it. */
must_check int image_guard_pass(struct file *file);
/* After each operation that has succeeded. */
void image_guard_note(const struct file *file, const struct deed *deed, long bytes) nowait;
