/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Matches a peer's address against the items of access lists.
 *
 *     address_host(peer, text);
 *     bool is_allowed = address_match("10.0.0.0/8", peer, text) > 0;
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
/* item: an address, a network, an address with wildcards, or a host name, which is resolved.
 * Returns 1 or 0; -EAGAIN: the name service has never answered for that name. */
must_check int address_match(const char *item, const struct env_address *peer,
                             const char *peer_text);
bool address_is_host_name(const char *item) nowait;
/* Whether any client could match it. A range such as 10.0.0.4-9 cannot, and neither can a list. */
bool address_item_is_possible(const char *item) nowait;

enum {
    ADDRESS_NAME_SIZE = 256
};
/* Takes the next host name from an access list, which may be NULL. false: there is none. */
bool address_list_next_name(const char **list, char name[ADDRESS_NAME_SIZE]) nowait;
/* Starts to look up all of its host names. */
void address_list_refresh(const char *list) nowait;
