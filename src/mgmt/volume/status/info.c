/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-list and volume-info: reads, which take no lock. */
#include "mgmt/volume/view.h"

#include "mgmt/command/change.h"
#include "mgmt/volume/commands.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/served.h"
#include "mgmt/store/store_text.h"

const char *transport_name(enum volume_transport transport)
{
    static const char *const names[] = { "tcp", "rdma", "tcp,rdma" };
    return names[transport];
}

json_t *options_view(const struct option_set *set)
{
    json_t *list = json_array();

    for (unsigned i = 0; i < set->count; i++)
        if (!is_placement_key(set->pairs[i].key))
            json_array_append_new(list, json_pack("[ss]", set->pairs[i].key, set->pairs[i].value));
    return list;
}

json_t *brick_name_view(const struct brick *brick)
{
    return json_sprintf("%s:%s", brick->host, brick->path);
}

static json_t *bricks_view(const struct volume *volume)
{
    json_t *list = json_array();
    char node[UUID_TEXT_SIZE];

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const struct brick *brick = &volume->bricks[i];
        bool is_arbiter = volume->arbiter && (i + 1) % volume->replica == 0;
        json_array_append_new(list,
                              json_pack("{s:o, s:s, s:b}", "name", brick_name_view(brick), "node",
                                        gfid_format(&brick->node, node), "is-arbiter", is_arbiter));
    }
    const char *host = option_set_get(&volume->others, STORE_THIN_ARBITER "/hostname");
    const char *path = option_set_get(&volume->others, STORE_THIN_ARBITER "/path");
    if (host && path)
        json_array_append_new(list, json_pack("{s:s++}", "name", host, ":", path));
    return list;
}

json_t *volume_view(const struct config *config, const struct volume *volume)
{
    char id[UUID_TEXT_SIZE];
    json_t *options = options_view(&volume->options), *of_pool = options_view(&config->options);

    json_array_extend(options, of_pool);
    json_decref(of_pool);
    return json_pack("{s:s, s:s, s:i, s:i, s:i, s:i, s:i, s:i, s:i, s:i, s:s, s:o, s:o}", "name",
                     volume->name, "id", gfid_format(&volume->id, id), "status", volume->status,
                     "snapshots", (int)snapshot_count(volume),
                     "type", volume->type, "replica", volume->replica, "arbiter",
                     volume->arbiter, "thin-arbiter", volume->thin_arbiter, "disperse",
                     volume->disperse, "redundancy", volume->redundancy, "transport",
                     transport_name(volume->transport), "bricks", bricks_view(volume), "options",
                     options);
}

json_t *volume_list(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    json_t *names = json_array();

    (void)request;
    for (unsigned i = 0; i < config->volume_count; i++)
        json_array_append_new(names, json_string(config->volumes[i]->name));
    return json_pack("{s:i, s:o}", "ret", 0, "volumes", names);
}

json_t *volume_info(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    const char *name = command_text(request, "volume", NULL);
    AUTO(config) config = pool_get(glusterd->pool);
    json_t *volumes = json_array();

    if (name && !config_volume(config, name)) {
        json_decref(volumes);
        return command_error(-1, ERROR_NO_VOLUME, "Volume %s does not exist", name);
    }
    for (unsigned i = 0; i < config->volume_count; i++)
        if (!name || strcmp(name, config->volumes[i]->name) == 0)
            json_array_append_new(volumes, volume_view(config, config->volumes[i]));
    return json_pack("{s:i, s:o}", "ret", 0, "volumes", volumes);
}
