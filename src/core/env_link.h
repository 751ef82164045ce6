/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the network does with the bytes that a socket has accepted. */
#pragma once

#include "core/env.h"

/* Whether bytes wait to be sent although the receiver has room for them. Only for TCP. */
bool env_link_is_full(int fd) nowait;
/* Sends wait while more than this is unsent, so that the caller decides what goes next. */
void env_link_limit_unsent(int fd, uint32_t bytes) nowait;
