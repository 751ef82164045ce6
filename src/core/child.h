/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The end of a program that process_spawn has started. */
#pragma once

#include <sys/types.h>

#include "core/auto.h"

/* Returns its status, as from waitpid(2). At until_ns (0: never) it is killed, with its process
 * group if it leads one: -ETIMEDOUT. */
must_check int child_await(pid_t pid, uint64_t until_ns);
