/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/console/traffic.h"

#include <stdlib.h>
#include <string.h>

#include "mgmt/command/servers.h"
#include "rpc/json_fields.h"

enum {
    ASKED_AT_ONCE_MAX = 16,
    BRICKS_LIMIT_MS = 1000,
    SERVERS_LIMIT_MS = 1500,
};

/* --- on each server --------------------------------------------------------------------------- */

/* The counter for the number of such operations, or -1: a lock request may wait for any time. */
static int class_of(const char *fop)
{
    static const char *const locks[] = { "LK", "INODELK", "FINODELK", "ENTRYLK", "FENTRYLK" };

    for (unsigned i = 0; i < ARRAY_SIZE(locks); i++)
        if (strcmp(fop, locks[i]) == 0)
            return -1;
    return strcmp(fop, "READ") == 0    ? TRAFFIC_READS
           : strcmp(fop, "WRITE") == 0 ? TRAFFIC_WRITES
                                       : TRAFFIC_OTHERS;
}

static json_t *counters_of(const json_t *statistics)
{
    uint64_t counters[TRAFFIC_COUNTERS] = {
        [TRAFFIC_READ_BYTES] = (uint64_t)field_number(statistics, "read"),
        [TRAFFIC_WRITTEN_BYTES] = (uint64_t)field_number(statistics, "written"),
    };
    json_t *list = json_array();

    for_each_in(fop, statistics, "fops") {
        const int class = class_of(field_text(fop, "name"));
        if (class < 0)
            continue;
        counters[class] += (uint64_t)field_number(fop, "timed");
        counters[class + 1] += (uint64_t)field_number(fop, "total-ns");
    }
    for (unsigned i = 0; i < TRAFFIC_COUNTERS; i++)
        json_array_append_new(list, json_integer((json_int_t)counters[i]));
    return list;
}

struct asking {
    struct glusterd *glusterd;
    const struct volume *volume;
    unsigned index;
    pid_t pid;
    uint64_t until_ns;
    json_t *volumes;
};

static void brick_ask(void *arg)
{
    AUTO_FREE struct asking *asking = arg;
    const struct brick *brick = &asking->volume->bricks[asking->index];
    json_auto_t *request = json_pack("{s:s}", "command", "metrics");
    json_auto_t *key = json_sprintf("%s:%s %d", brick->host, brick->path, (int)asking->pid);
    json_auto_t *reply = NULL;

    if (bricks_ask(asking->glusterd->bricks, asking->volume, asking->index, request,
                   asking->until_ns, &reply) < 0)
        return;
    const json_t *statistics = json_array_get(json_object_get(reply, "statistics"), 0);
    if (!statistics || !key)
        return;
    if (!json_object_get(asking->volumes, asking->volume->name))
        json_object_set_new(asking->volumes, asking->volume->name, json_object());
    json_object_set_new(json_object_get(asking->volumes, asking->volume->name),
                        json_string_value(key), counters_of(statistics));
}

json_t *traffic_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const uint64_t until_ns = env_now_ns() + BRICKS_LIMIT_MS * NS_PER_MS;
    json_t *volumes = json_object();
    struct fgroup group;

    (void)request;
    fgroup_init(&group, ASKED_AT_ONCE_MAX);
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        for (unsigned j = 0; j < volume->brick_count; j++) {
            struct brick_state state = { 0 };
            if (gfid_equal(&volume->bricks[j].node, &config->node))
                bricks_state(glusterd->bricks, volume, j, &state);
            struct asking *asking = state.is_online ? malloc(sizeof(*asking)) : NULL;
            if (!asking)
                continue;
            *asking = (struct asking){ glusterd, volume, j, state.pid, until_ns, volumes };
            if (fgroup_start(&group, "ask for counters", brick_ask, asking) < 0)
                free(asking);
        }
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    return json_pack("{s:i, s:o}", "ret", 0, "volumes", volumes);
}

/* --- on the console's server ------------------------------------------------------------------ */

json_t *traffic_collect(struct glusterd *glusterd)
{
    json_auto_t *replies = servers_call(glusterd, NULL, json_pack("{s:s}", "command", "traffic"),
                                        env_now_ns() + SERVERS_LIMIT_MS * NS_PER_MS);
    json_t *volumes = json_object();

    for (size_t i = 0; i < json_array_size(replies); i++)
        json_object_update_recursive(volumes,
                                     json_object_get(json_array_get(replies, i), "volumes"));
    return volumes;
}

static bool brick_between(const json_t *before, const json_t *now, double sums[TRAFFIC_COUNTERS])
{
    double rises[TRAFFIC_COUNTERS];

    if (json_array_size(before) != TRAFFIC_COUNTERS || json_array_size(now) != TRAFFIC_COUNTERS)
        return false;
    for (unsigned i = 0; i < TRAFFIC_COUNTERS; i++) {
        rises[i] = (double)json_integer_value(json_array_get(now, i)) -
                   (double)json_integer_value(json_array_get(before, i));
        if (rises[i] < 0) /* somebody has cleared them */
            return false;
    }
    for (unsigned i = 0; i < TRAFFIC_COUNTERS; i++)
        sums[i] += rises[i];
    return true;
}

bool traffic_between(const json_t *before, const json_t *now, const char *volume,
                     double sums[TRAFFIC_COUNTERS])
{
    json_t *bricks = json_object_get(now, volume);
    bool is_known = false;

    for (void *at = json_object_iter(bricks); at; at = json_object_iter_next(bricks, at))
        is_known |= brick_between(json_object_get(json_object_get(before, volume),
                                                  json_object_iter_key(at)),
                                  json_object_iter_value(at), sums);
    return is_known;
}
