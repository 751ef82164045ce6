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
static bool is_in_group(const struct nfs_table *table, struct nfs_peer *peer, const char *top,
                        bool *is_incomplete)
{
    struct map queue = map_of(1);
    bool is_member = false;

    peer->is_uncertain |= !map_put(&queue, top, strlen(top));
    for (void *at = NULL; !is_member && (at = map_next(&queue, at));) {
        const char *name = map_key(&queue, at);
        const struct nfs_netgroup *group = map_get(&table->groups, name, strlen(name));
        *is_incomplete |= !group || group->is_incomplete;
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

static bool restricts_more(const struct nfs_terms *terms, const struct nfs_terms *other)
{
    return terms->is_read_only > other->is_read_only || terms->squashes_all > other->squashes_all ||
           terms->squashes_root > (other->squashes_root || other->squashes_all) ||
           terms->needs_low_port > other->needs_low_port;
}

static bool covers(const struct nfs_table_entry *entry, const char *volume, const char *directory)
{
    const char *exported = nfs_table_directory(entry, volume);

    return exported && path_below(directory, exported);
}

/* Whether the client may be a hidden member of a netgroup whose stricter entry would win. */
static bool may_be_restricted(const struct nfs_table *table, struct nfs_peer *peer,
                              const char *volume, const char *directory,
                              const struct nfs_table_entry *best)
{
    bool is_incomplete = false;

    for (size_t i = 0; table->is_flawed && !is_incomplete && i < table->count; i++) {
        const struct nfs_table_entry *entry = &table->entries[i];
        const bool wins = entry < best ? !precedes(best, entry) : precedes(entry, best);
        if (*entry->client == '@' && wins && covers(entry, volume, directory) &&
            restricts_more(&entry->terms, &best->terms))
            is_in_group(table, peer, entry->client + 1, &is_incomplete);
    }
    return is_incomplete;
}

const struct nfs_table_entry *nfs_table_match(const struct nfs_table *table, struct nfs_peer *peer,
                                              const char *volume, const char *directory)
{
    const struct nfs_table_entry *best = NULL;

    for (size_t i = 0; i < table->count; i++) {
        const struct nfs_table_entry *entry = &table->entries[i];
        bool unused = false;
        if (!covers(entry, volume, directory) || (best && !precedes(entry, best)))
            continue;
        if (*entry->client == '@' ? is_in_group(table, peer, entry->client + 1, &unused)
                                  : nfs_peer_matches(peer, entry->client))
            best = entry;
    }
    return best && may_be_restricted(table, peer, volume, directory, best) ? NULL : best;
}
