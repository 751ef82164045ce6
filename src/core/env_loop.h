/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An empty block device, for a mount that the kernel accepts only with one. */
#pragma once

#include "core/auto.h"

enum {
    ENV_LOOP_PATH_SIZE = 32
};

/* Returns its descriptor, which the path may need. The device is freed when that and its mount are
 * gone. It blocks. */
must_check int env_loop_open(char path[ENV_LOOP_PATH_SIZE]);
