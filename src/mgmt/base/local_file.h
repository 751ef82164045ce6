/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Small JSON files in the working directory that belong to this server alone and are not part of
 * the pool's configuration. Only their owner can read them. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

/* dir is below work_dir. -ENOENT, -EBADMSG, ... */
must_check int local_file_read(const char *work_dir, const char *dir, const char *name,
                               json_t **ret_value);
/* Replaces the file atomically and durably, and creates the last component of dir. Nobody may
 * change value meanwhile. */
must_check int local_file_write(const char *work_dir, const char *dir, const char *name,
                                const json_t *value);
/* Durably, also on a full disk. The file need not exist. */
must_check int local_file_remove(const char *work_dir, const char *dir, const char *name);
