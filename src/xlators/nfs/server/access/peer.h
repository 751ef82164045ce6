/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A client during one decision about its access. Its name is looked up when a rule needs it. */
#pragma once

#include "core/address.h"
#include "core/env_host_name.h"

struct nfs_peer {
    const struct env_address *address;
    char host[INET6_ADDRSTRLEN];
    char name[NI_MAXHOST]; /* "": none that resolves to its address */
    bool is_looked_up;
    bool is_uncertain; /* the name service has failed, so a rule may have been missed */
};

void nfs_peer_init(struct nfs_peer *peer, const struct env_address *address) nowait;
/* Whether an item of an access list is a host name, with or without wildcards. */
bool nfs_item_is_name(const char *item) nowait;
/* Compares a name or pattern with the client's own name, ignoring case. */
bool nfs_peer_is_named(struct nfs_peer *peer, const char *pattern);
/* Like address_matches, but also for names with wildcards. */
bool nfs_peer_matches(struct nfs_peer *peer, const char *item);
/* The same without a reverse lookup, so a pattern of names never matches. */
bool nfs_peer_has_address(struct nfs_peer *peer, const char *item);
