/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What both kinds of restore need of libgfapi. */
#pragma once

#include <errno.h>

#include "api/glfs-handles.h"

static inline int result_of(ssize_t result)
{
    return result < 0 ? -errno : 0;
}

/* is_exempt: from root squashing, and with that from quota and the disks' reserve. */
int volume_connect(glfs_t *fs, const char *server, const char *port, const char *log,
                   bool is_exempt);
int directory_sync(glfs_t *fs, glfs_object_t *directory);
