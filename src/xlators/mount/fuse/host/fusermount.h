/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Mounts by users other than root, through the setuid helper fusermount3. These calls block. */
#pragma once

#include "xlators/mount/fuse/host/mount.h"

/* Sets request->fd. flags: MS_*; data: options for the kernel, each after a comma.
 * -ENOENT: the helper is not installed. -EPERM: it refused, and said why on stderr. */
must_check int fusermount_mount(struct mount_request *request, unsigned long flags,
                                const char *data);
must_check int fusermount_unmount(const char *mountpoint, bool is_lazy);
