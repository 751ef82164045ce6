/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For programs that contain this library. GlusterFS's interface has no such call. */
#pragma once

#include "api/glfs.h"

/* As flock(2) with LOCK_EX | LOCK_NB. glfs_close unlocks. */
int file_try_flock(glfs_fd_t *fd);
