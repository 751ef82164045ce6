/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/describe.h"

#include <string.h>
#include <xxhash.h>

#define CONNECTION_COUNT "-RECON_NO:-" /* ends the client's id */
#define GRAPH_NUMBER "-GRAPH_ID:"      /* ends the part of it that names the process */

static uint64_t hash_up_to(const char *uid, const char *end)
{
    return XXH3_64bits(uid, end ? (size_t)(end - uid) : strlen(uid)) ?: 1;
}

void client_describe(struct client *client)
{
    const char *uid = client->uid;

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
