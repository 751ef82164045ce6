/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/recovery/search.h"

#include <errno.h>

#include "mgmt/command/brick_name.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/recovery/brick_record.h"
#include "rpc/json_fields.h"

static bool is_at(const json_t *record, const gfid_t *node, const char *path)
{
    const gfid_t found = uuid_field(record, "node");

    return gfid_equal(&found, node) && field_is(record, "path", path);
}

const json_t *brick_search_at(const struct brick_search *search, const gfid_t *node,
                              const char *path)
{
    for (size_t i = 0; i < json_array_size(search->records); i++)
        if (is_at(json_array_get(search->records, i), node, path))
            return json_array_get(search->records, i);
    return NULL;
}

static bool is_of_volume(const struct brick_search *search, const json_t *record)
{
    const gfid_t id = uuid_field(record, "volume-id");

    return gfid_equal(&id, &search->definition->id);
}

static int record_add(struct brick_search *search, json_t *record)
{
    const gfid_t node = uuid_field(record, "node");

    if (brick_search_at(search, &node, field_text(record, "path")))
        return 0;
    if (json_array_append(search->records, record) < 0)
        return -ENOMEM;
    return record_take_newer(search->change, record, &search->definition);
}

static int named_add(struct brick_search *search, const char *name)
{
    struct change *change = search->change;
    AUTO_FREE char *host = NULL;
    AUTO_FREE char *path = NULL;
    gfid_t node;

    int ret = brick_name_parse(change, name, &host, &path) ?: brick_name_check(change, host, path);
    ret = ret ?: server_of_host(change->glusterd, host, &node);
    if (ret < 0)
        return ret;
    json_auto_t *record = record_fetch(change->glusterd, &node, path, RECORD_IDENTITY);
    if (command_number(record, "ret", -1) < 0)
        return refuse(change, "%s", command_text(record, "message", strerror(ENOMEM)));
    if (!field_is_known(record, "volume-id"))
        return refuse(change, "%s is not a brick. Is its disk mounted?", name);
    if (!search->definition && !field_is_known(record, "version"))
        return refuse(change,
                      "%s has no readable definition of its volume. Name another brick first. If "
                      "none has one, use 'gluster volume create ... force' with the former name, "
                      "type and order of bricks",
                      name);
    if (search->definition && !is_of_volume(search, record))
        return refuse(change, "%s is not a brick of volume %s", name, search->definition->name);
    field_put(record, "named", json_string(host));
    return record_add(search, record);
}

static int path_search(struct brick_search *search, const char *path)
{
    if (json_object_get(search->paths, path))
        return 0;
    json_auto_t *records = records_search(search->change->glusterd, path);
    int ret = records && json_object_set_new(search->paths, path, json_true()) == 0 ? 0 : -ENOMEM;

    for (size_t i = 0; i < json_array_size(records) && ret == 0; i++)
        if (is_of_volume(search, json_array_get(records, i)))
            ret = record_add(search, json_array_get(records, i));
    return ret;
}

int brick_search_run(struct brick_search *search)
{
    int ret = 0;

    search->records = json_array();
    search->paths = json_object();
    for_each_in(name, search->change->request, "bricks")
        ret = ret ?: named_add(search, json_string_value(name) ?: "");
    if (ret < 0 || !search->definition)
        return ret ?: refuse(search->change, "No bricks specified");
    for (size_t i = 0; i < json_array_size(search->records) && ret == 0; i++)
        ret = path_search(search, field_text(json_array_get(search->records, i), "path"));
    /* A newer definition may have other bricks, which may have a still newer one. */
    for (bool is_newest = false; !is_newest && ret == 0;) {
        AUTO(volume) known = volume_ref(search->definition);
        for (unsigned i = 0; i < known->brick_count && ret == 0; i++)
            ret = path_search(search, known->bricks[i].path);
        is_newest = known == search->definition;
    }
    return ret;
}

void brick_search_fini(struct brick_search *search)
{
    volume_unref(search->definition);
    json_decref(search->records);
    json_decref(search->paths);
}

/* Among copies of a brick: the newer definition, then the one that was named, then the one at the
 * recorded host and path. 0: it is not that brick. */
static uint64_t rank_of(const struct brick_search *search, const json_t *record, unsigned index,
                        const gfid_t *home)
{
    const int found = record_index(record, search->definition);
    const bool is_home = is_at(record, home, search->definition->bricks[index].path);
    const bool is_named = field_is_known(record, "named");

    if (found != (int)index && !(found == -ENODATA && is_home))
        return 0;
    return (uint64_t)field_number(record, "version") << 2 | (is_named ? 2 : 0) | is_home;
}

int brick_search_choose(const struct brick_search *search, unsigned index,
                        const json_t **ret_record)
{
    const json_t *best = NULL, *rival = NULL;
    uint64_t best_rank = 0;
    gfid_t home;

    if (server_of_host(search->change->glusterd, search->definition->bricks[index].host, &home) < 0)
        home = gfid_null;
    for (size_t i = 0; i < json_array_size(search->records); i++) {
        const json_t *record = json_array_get(search->records, i);
        const uint64_t rank = rank_of(search, record, index, &home);
        if (rank == 0 || rank < best_rank)
            continue;
        rival = rank == best_rank ? best : NULL;
        best = record;
        best_rank = rank;
    }
    if (rival)
        return refuse(search->change,
                      "%s on %s and %s on %s are copies of one brick. Name only the one to use",
                      field_text(rival, "path"), field_text(rival, "host"),
                      field_text(best, "path"), field_text(best, "host"));
    *ret_record = best;
    return 0;
}
