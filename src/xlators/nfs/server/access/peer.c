/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/access/peer.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>

void nfs_peer_init(struct nfs_peer *peer, const struct env_address *address)
{
    *peer = (struct nfs_peer){ .address = address };
    address_host(address, peer->host);
}

bool nfs_item_is_name(const char *item)
{
    return !strpbrk(item, ":/") && item[strspn(item, "0123456789.*?[]-!")];
}

/* Whoever owns an address chooses its name, so the name must resolve to the address too. */
static void name_look_up(struct nfs_peer *peer)
{
    const int ret = env_host_name(peer->address, peer->name);
    const bool is_confirmed = ret == 0 && !strpbrk(peer->name, "*?[/") &&
                              address_match(peer->name, peer->address, peer->host) > 0;

    peer->is_looked_up = true;
    peer->is_uncertain |= !is_confirmed && ret != -ENOENT;
    if (!is_confirmed)
        peer->name[0] = '\0';
}

bool nfs_peer_is_named(struct nfs_peer *peer, const char *pattern)
{
    if (!peer->is_looked_up)
        name_look_up(peer);
    return peer->name[0] && fnmatch(pattern, peer->name, FNM_CASEFOLD) == 0;
}

bool nfs_peer_has_address(struct nfs_peer *peer, const char *item)
{
    const int ret = address_match(item, peer->address, peer->host);

    peer->is_uncertain |= ret < 0;
    return ret > 0;
}

bool nfs_peer_matches(struct nfs_peer *peer, const char *item)
{
    return nfs_peer_has_address(peer, item) ||
           (nfs_item_is_name(item) && strpbrk(item, "*?[") && nfs_peer_is_named(peer, item));
}
