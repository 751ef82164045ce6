/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Aborts the FUSE connection when the process ends, however it ends.
 *
 *     ret = guard_start(dev);      // once in a process; dev is the st_dev of the mount
 */
#pragma once

#include <stdint.h>

#include "core/auto.h"

must_check int guard_start(uint64_t dev);
/* The connection outlives this process, which must end with _exit. */
void guard_dismiss(void);
/* Aborts it after all. */
void guard_abort(void);
