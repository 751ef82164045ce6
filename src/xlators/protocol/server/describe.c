/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/describe.h"

#include <string.h>
#include <xxhash.h>

#include "fop/keys.h"

#define CONNECTION_COUNT "-RECON_NO:-" /* ends the client's id */
#define GRAPH_NUMBER "-GRAPH_ID:"      /* ends the part of it that names the process */

static uint64_t hash_up_to(const char *uid, const char *end)
{
    return XXH3_64bits(uid, end ? (size_t)(end - uid) : strlen(uid)) ?: 1;
}

void client_describe(struct client *client, const struct dict *handshake)
{
    const bool names_release = dict_get_str(handshake, VERSION_KEY); /* since 0.3 */
    const char *uid = client->uid;

    client->can.resume = client->session != NULL;
    client->can.obey_standing = dict_get(handshake, STANDING_KEY) != NULL;
    client->can.follow_topology = dict_get(handshake, TOPOLOGY_KEY) != NULL;
    client->can.reserve_quota = names_release;
    client->can.reserve_for_owners = names_release &&
                                     strverscmp(dict_get_str(handshake, VERSION_KEY), "0.8") >= 0;
    client->can.finish_truncate = names_release;
    client->can.notice_blame = names_release &&
                               strverscmp(dict_get_str(handshake, VERSION_KEY), "0.6") >= 0;
    if (client_is_glusterfs(client)) {
        const char *end = strstr(uid, GRAPH_NUMBER) ?: strstr(uid, CONNECTION_COUNT);
        client->glusterfs_process = hash_up_to(uid, end);
    }
}

uint64_t client_graph_id(const struct client *client)
{
    return hash_up_to(client->uid, strstr(client->uid, CONNECTION_COUNT));
}

bool client_is_first_connection(const struct client *client)
{
    const char *count = strstr(client->uid, CONNECTION_COUNT);

    return count && strcmp(count, CONNECTION_COUNT "0") == 0;
}
