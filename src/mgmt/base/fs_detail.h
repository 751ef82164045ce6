/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The file system below a brick that does not answer, as `volume status V detail` shows it. */
#pragma once

#include <jansson.h>
#include <stdint.h>

#include "core/auto.h"

/* The `detail` of docs/management.md; {} when the file system has not answered until then. */
json_t *fs_detail(const char *path, uint64_t until_ns);
/* On a worker: adds its "device", "file-system" and "mount-options". The path need not exist. */
void fs_mount_find(const char *path, json_t *detail);

/* Runs another such function on a worker, and takes `input`. While it runs, callers with the same
 * key share its result. */
typedef json_t *fs_look_fn(const json_t *input);
json_t *fs_look(const char *key, fs_look_fn *look, json_t *input, uint64_t until_ns);
