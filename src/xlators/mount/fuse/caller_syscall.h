/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The system call that has caused a request, from /proc/PID/syscall. Each answer is false if that
 * cannot be read, and for work of io_uring. */
#pragma once

#include "xlators/mount/fuse/request.h"

bool caller_is_renaming(const struct request *req);
bool caller_is_writing(const struct request *req);
