/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/options/safe_check.h"

#include <errno.h>
#include <strings.h>

#include "mgmt/command/ask.h"
#include "mgmt/config/safe_options.h"
#include "mgmt/config/volume.h"
#include "mgmt/config/volume_option.h"
#include "rpc/json_fields.h"

static bool is_reset_by_name(const struct change *change, const struct safe_option *row)
{
    return field_is(change->request, "command", "volume-reset") &&
           volume_option_find(field_text(change->request, "key")) == volume_option_find(row->key);
}

/* A recovered volume is an older one. */
static bool is_due(const struct change *change, const struct safe_option *row,
                   const struct volume *before, const struct volume *after)
{
    if (!safe_option_is_missing(row, after))
        return false;
    if (!before)
        return field_is(change->request, "command", "volume-create") ||
               field_is(change->request, "verb", "clone");
    return !safe_option_is_missing(row, before) && !is_reset_by_name(change, row);
}

static void two_replicas_note(struct change *change, const struct volume *volume)
{
    change_note(change,
                "Note: with two replicas, a set is unavailable while its first brick is down. To "
                "avoid that, run with one new brick for each set: gluster volume add-brick %s "
                "replica 3 arbiter 1 HOST:/PATH...",
                volume->name);
}

/* They would lose the volume at their next connection. */
static int glusterfs_clients_check(struct change *change, const struct volume *before)
{
    if (before->status != VOLUME_STARTED)
        return 0;
    json_auto_t *client = NULL;
    const int ret = glusterfs_client_find(change->glusterd, before, &client);
    if (ret < 0 || !client)
        return ret;
    return refuse(change,
                  "Client %s of volume %s runs GlusterFS, which can lose data with shards, "
                  "dispersal or the trash. Unmount or upgrade it first. To accept that instead, "
                  "run: gluster volume set %s " GLUSTERFS_CLIENTS_OPTION " on",
                  json_string_value(client), before->name, before->name);
}

/* What was decided for two replicas must not weaken three, and means nothing for one. */
static bool quorum_is_outdated(const struct volume *before, const struct volume *after)
{
    return before && volume_has_two_replicas(before) && !volume_has_two_replicas(after) &&
           strcasecmp(volume_option(after, QUORUM_OPTION) ?: "fixed", "fixed") != 0;
}

static int volume_check(struct change *change, const struct volume *before, struct volume *after)
{
    if (quorum_is_outdated(before, after))
        volume_drop_option(after, QUORUM_OPTION);
    for (const struct safe_option *row = safe_options; row->key; row++) {
        if (!is_due(change, row, before, after))
            continue;
        if (volume_set_option(after, row->key, row->value) < 0)
            return -ENOMEM;
        if (row->applies == volume_has_two_replicas)
            two_replicas_note(change, after);
    }
    const bool shuts_out = before && !volume_refuses_glusterfs(before) &&
                           volume_refuses_glusterfs(after);
    return shuts_out ? glusterfs_clients_check(change, before) : 0;
}

int safe_options_check(struct change *change)
{
    int ret = 0;

    /* A changed volume is the change's own copy. */
    for_each_changed_volume(pair, change)
        if (ret == 0 && pair.after)
            ret = volume_check(change, pair.before, (struct volume *)pair.after);
    return ret;
}
