/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/ask.h"

#include <stdlib.h>

#include "mgmt/command/brick_steps.h"
#include "mgmt/config/records/served.h"
#include "mgmt/pool/pool.h"
#include "rpc/json_fields.h"

enum {
    ASKED_AT_ONCE_MAX = 64
};

struct asking { /* one brick */
    struct glusterd *glusterd;
    const struct volume *volume;
    const json_t *request;
    uint64_t until_ns;
    unsigned index;
    json_t *reply;
};

static void ask_one(void *arg)
{
    struct asking *asking = arg;

    asking->reply = server_ask_brick(asking->glusterd, asking->volume, asking->index,
                                     asking->request, asking->until_ns);
}

static void ask_each(struct asking *all, const struct asking *like, int only)
{
    struct fgroup group;

    fgroup_init(&group, ASKED_AT_ONCE_MAX);
    for (unsigned i = 0; i < like->volume->brick_count; i++) {
        all[i] = *like;
        all[i].index = i;
        if (only == ALL_BRICKS || (unsigned)only == i)
            (void)fgroup_start(&group, "ask a brick", ask_one, &all[i]); /* no memory: no answer */
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
}

json_t *bricks_ask_all(struct glusterd *glusterd, const struct volume *volume, int only,
                       json_t *request, uint64_t until_ns)
{
    struct asking *all = calloc(volume->brick_count + 1, sizeof(*all));
    json_t *replies = json_array();

    if (all && replies && request) {
        struct asking like = { glusterd, volume, request, until_ns, 0, NULL };
        ask_each(all, &like, only);
        for (unsigned i = 0; i < volume->brick_count; i++)
            json_array_append_new(replies, all[i].reply ? all[i].reply : json_null());
    }
    free(all);
    json_decref(request);
    return replies;
}

const char *replies_refusal(const json_t *replies, const char *fallback)
{
    size_t i;
    json_t *reply;

    json_array_foreach(replies, i, reply) if (json_is_object(reply) &&
                                              command_number(reply, "ret", -1) !=
                                                  0) return command_text(reply, "message",
                                                                         fallback);
    return NULL;
}

unsigned replies_count(const json_t *replies)
{
    size_t i;
    json_t *reply;
    unsigned count = 0;

    json_array_foreach(replies, i, reply)
        count += json_is_object(reply) && command_number(reply, "ret", -1) == 0;
    return count;
}

json_t *bricks_survey(struct glusterd *glusterd, const struct volume *only, json_t *request)
{
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO(config) served = served_config(config);
    json_t *all = json_array();

    for (unsigned i = 0; i < served->volume_count; i++) {
        const struct volume *volume = served->volumes[i];
        const char *origin = volume_origin_name(volume);
        if (volume->status != VOLUME_STARTED || (only && strcmp(only->name, origin) != 0))
            continue;
        json_auto_t *replies = bricks_ask_all(glusterd, volume, ALL_BRICKS, json_deep_copy(request),
                                              env_now_ns() + ASK_LIMIT_S * NS_PER_S);
        for (size_t j = 0; j < json_array_size(replies); j++)
            field_put(json_array_get(replies, j), "volume", json_string(origin));
        json_array_extend(all, replies);
    }
    json_decref(request);
    return all;
}

json_t *data_bricks_ask(struct glusterd *glusterd, const struct volume *volume, const char *what,
                        uint64_t until_ns)
{
    return bricks_ask_all(glusterd, volume, ALL_BRICKS,
                          json_pack("{s:s, s:s}", "command", "ask", "what", what), until_ns);
}

int glusterfs_client_find(struct glusterd *glusterd, const struct volume *volume, json_t **ret_host)
{
    json_auto_t *replies = bricks_ask_all(glusterd, volume, ALL_BRICKS,
                                          json_pack("{s:s, s:s}", "command", "status", "view",
                                                    "clients"),
                                          env_now_ns() + ASK_LIMIT_S * NS_PER_S);

    for (size_t i = 0; i < json_array_size(replies); i++)
        for_each_in(client, json_array_get(replies, i), "clients")
            if (field_is(client, "version", "glusterfs"))
                return (*ret_host = json_string(field_text(client, "hostname"))) ? 0 : -ENOMEM;
    return replies ? 0 : -ENOMEM;
}
