/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Memory that one process writes, and that others on its host can only read.
 *
 *     int fd = env_shared_new("sums", bytes, &memory);        // pass fd on
 *     const void *view = env_shared_view(fd, bytes);          // in another process
 */
#pragma once

#include "core/auto.h"

/* It has zeros. Returns a descriptor through which nobody can change or resize it. */
must_check int env_shared_new(const char *name, size_t bytes, void **ret_memory) nowait;
/* It outlives the descriptor. NULL: that is no such memory of this size, or it cannot be mapped. */
const void *env_shared_view(int fd, size_t bytes) nowait;
/* For either; NULL is fine. */
void env_shared_unmap(const void *memory, size_t bytes) nowait;
