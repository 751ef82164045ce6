/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds a client's entry in the exports file. */
#include <string.h>

#include "xlators/nfs/server/access/table.h"

enum client_kind { /* in the order of precedence of exports(5) */
    CLIENT_HOST,
    CLIENT_NETWORK,
    CLIENT_WILDCARD,
    CLIENT_NETGROUP,
    CLIENT_ANY,
};

static enum client_kind kind_of(const char *client)
{
    if (strcmp(client, "*") == 0)
        return CLIENT_ANY;
    if (*client == '@')
        return CLIENT_NETGROUP;
    if (strchr(client, '/'))
        return CLIENT_NETWORK;
    return strpbrk(client, "*?[") ? CLIENT_WILDCARD : CLIENT_HOST;
}

static const char *path_below(const char *path, const char *directory)
{
    const size_t bytes = strlen(directory);

    if (strncmp(path, directory, bytes) != 0)
        return NULL;
    return !path[bytes] || path[bytes] == '/' ? path + bytes : NULL;
}

const char *nfs_table_directory(const struct nfs_table_entry *entry, const char *volume)
{
    return path_below(entry->path + 1, volume);
}

/* Groups may form cycles, so each is queued once. Their hosts may be thousands, so they are
 * compared with the client's name instead of being resolved. */
static bool is_in_group(const struct nfs_table *table, struct nfs_peer *peer, const char *top)
{
    struct map queue = map_of(1);
    bool is_member = false;

    peer->is_uncertain |= !map_put(&queue, top, strlen(top));
    for (void *at = NULL; !is_member && (at = map_next(&queue, at));) {
        const char *name = map_key(&queue, at);
        const struct nfs_netgroup *group = map_get(&table->groups, name, strlen(name));
        for (size_t i = 0; group && !is_member && i < group->count; i++) {
            const char *member = group->members[i].name;
            if (group->members[i].is_group)
                peer->is_uncertain |= !map_put(&queue, member, strlen(member));
            else
                is_member = nfs_item_is_name(member) ? nfs_peer_is_named(peer, member)
                                                     : nfs_peer_matches(peer, member);
        }
    }
    map_clear(&queue, NULL);
    return is_member;
}

static bool precedes(const struct nfs_table_entry *entry, const struct nfs_table_entry *other)
{
    if (strlen(entry->path) != strlen(other->path))
        return strlen(entry->path) > strlen(other->path);
    return kind_of(entry->client) < kind_of(other->client);
}

const struct nfs_table_entry *nfs_table_match(const struct nfs_table *table, struct nfs_peer *peer,
                                              const char *volume, const char *directory)
{
    const struct nfs_table_entry *best = NULL;

    for (size_t i = 0; i < table->count; i++) {
        const struct nfs_table_entry *entry = &table->entries[i];
        const char *exported = nfs_table_directory(entry, volume);
        if (!exported || !path_below(directory, exported) || (best && !precedes(entry, best)))
            continue;
        if (*entry->client == '@' ? is_in_group(table, peer, entry->client + 1)
                                  : nfs_peer_matches(peer, entry->client))
            best = entry;
    }
    return best;
}
