/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Options of a volume that a secured pool cannot have. */
#include <errno.h>

#include "mgmt/config/volume.h"
#include "mgmt/features/secure/records.h"

/* Whether the volume, which may be NULL, does not go with the pool's state or its clients. */
static bool has_conflict(const struct config *config, const struct volume *volume, json_t **ret_why)
{
    if (!volume || secure_state(config) == POOL_OPEN)
        return false;
    if (volume_has(volume, "server.ssl") || volume_has(volume, "client.ssl")) {
        *ret_why = json_sprintf(
            "Volume %s cannot use your own certificates (server.ssl, client.ssl) "
            "together with the pool's ('gluster pool secure')",
            volume->name);
        return true;
    }
    if (!volume_has(volume, "features.shard") && !volume_has(volume, "features.trash"))
        return false;
    for_each_client(client, config) {
        const char *list = client_grants(config, client.name, volume);
        for (struct grant grant; grant_next(&list, &grant);)
            if (strcmp(grant.directory, "/") != 0) {
                *ret_why = json_sprintf(
                    "Client %s cannot be limited to a directory of volume %s with "
                    "features.%s on, which stores files outside it. Give it the whole "
                    "volume, or one of its own",
                    client.name, volume->name,
                    volume_has(volume, "features.shard") ? "shard" : "trash");
                return true;
            }
    }
    return false;
}

int secure_volume_check(struct change *change, const struct volume *volume)
{
    json_auto_t *why = NULL;

    return has_conflict(change->next, volume, &why)
               ? refuse(change, "%s", json_string_value(why) ?: strerror(ENOMEM))
               : 0;
}

/* A recovered volume passes: it is stopped, and only then can its options be corrected. */
int secure_check(struct change *change)
{
    int ret = 0;

    for_each_changed_volume(pair, change) {
        json_auto_t *why = NULL;
        if (ret == 0 && pair.before && !has_conflict(change->before, pair.before, &why))
            ret = secure_volume_check(change, pair.after);
    }
    return ret;
}
