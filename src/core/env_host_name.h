/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reverse name lookups. */
#pragma once

#include <netdb.h>

#include "core/env.h"

/* The name that an address claims. -ENOENT: it has none, as always in the simulator. -EAGAIN: the
 * name service has failed. */
must_check int env_host_name(const struct env_address *address, char name[NI_MAXHOST]);
