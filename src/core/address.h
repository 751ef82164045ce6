/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Matches a peer's address against the items of access lists.
 *
 *     address_host(peer, text);
 *     bool is_allowed = address_matches("10.0.0.0/8", peer, text);
 */
#pragma once

#include <netinet/in.h>

#include "core/env.h"

/* The address without its port; "" unless it is an internet address. */
void address_host(const struct env_address *peer, char text[INET6_ADDRSTRLEN]) nowait;
/* 0 unless it is an internet address. */
uint16_t address_port(const struct env_address *address) nowait;
void address_set_port(struct env_address *address, uint16_t port) nowait; /* of an internet one */
/* Whether any user may bind its port. */
bool address_is_unprivileged(const struct env_address *peer) nowait;
/* item: an address, a network, an address with wildcards, or a host name, which is resolved. */
bool address_matches(const char *item, const struct env_address *peer, const char *peer_text);
