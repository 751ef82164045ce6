/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The extended attributes of a name in a directory, without following a symlink. Linux has these
 * calls since 6.13. They take less than half the time of a path through /proc. */
#pragma once

#include "core/env.h"

/* Whether the functions below may be called. False in the simulator. */
bool env_has_xattr_at(void);
ssize_t env_getxattr_at(int dir, const char *path, const char *name, void *value, size_t size);
must_check int env_setxattr_at(int dir, const char *path, const char *name, const void *value,
                               size_t size, int flags);
ssize_t env_listxattr_at(int dir, const char *path, char *names, size_t size);
