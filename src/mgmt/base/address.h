/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Small operations on the IP addresses of servers. */
#pragma once

#include "core/address.h"

/* Without port or brackets. */
void address_format_host(const struct env_address *address, char *text, size_t size) nowait;
/* Whether two names or addresses resolve to a common address. */
bool hosts_share_address(const char *a, const char *b);
