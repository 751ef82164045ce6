/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The bind mounts of a file system, in all mount namespaces that this process can see. */
#pragma once

#include <stdint.h>

#include "core/auto.h"

typedef void bound_name_fn(const char *name, void *arg);
/* Calls fn with the last component of each one's source. It blocks. */
void bind_mounts_each(uint64_t dev, bound_name_fn *fn, void *arg);
