/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick that is about to leave its replica set. glusterd checks that the other bricks lack
 * nothing, but clients count on this one until it stops. So from before that check it refuses to
 * blame a brick that stays, and no change that such a brick has missed can be acknowledged with it.
 * A leaving brick that restarts forgets this. So when a set shrinks, the bricks that stay refuse
 * too, but only to clients that still have the old set.
 * Locks: index->leaving_mutex, never over a wait. */
#include <endian.h>
#include <errno.h>
#include <jansson.h>
#include <string.h>

#include "core/env.h"
#include "fop/cluster_keys.h"
#include "graph/client.h"
#include "xlators/features/index/index.h"

enum {
    LEAVING_S_MAX = 3600
};

int leaving_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    struct index *index = xl->state;
    const json_int_t seconds = json_integer_value(json_object_get(request, "seconds"));
    const bool stays = strcmp(what, "staying") == 0;

    if (!stays && strcmp(what, "leaving") != 0)
        return -EOPNOTSUPP;
    if (seconds < 0 || seconds > LEAVING_S_MAX)
        return -EINVAL;
    json_t *ids = json_deep_copy(json_object_get(request, "leaving"));
    if (!ids && seconds > 0)
        return -EINVAL;
    HOLD(&index->leaving_mutex);
    json_object_set_new(answer, "is-news", json_boolean(env_now_ns() >= index->leaving_until_ns));
    json_decref(index->leaving);
    index->leaving = ids;
    index->leaving_epoch = stays ? json_integer_value(json_object_get(request, "epoch"))
                                 : INT64_MAX;
    index->leavers_may_be_quorum = json_is_true(json_object_get(request, "may-be-quorum"));
    index->leaving_until_ns = seconds ? env_now_ns() + (uint64_t)seconds * NS_PER_S : 0;
    return 0;
}

static bool is_listed(const json_t *ids, const char *id)
{
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const char *text = json_string_value(json_array_get(ids, i));
        if (text && strcmp(text, id) == 0)
            return true;
    }
    return false;
}

static bool raises_counter(const struct dict_value *delta)
{
    uint32_t word;

    for (uint32_t at = 0; delta->type == DICT_PTR && at + sizeof(word) <= delta->bytes;
         at += sizeof(word)) {
        memcpy(&word, (const char *)delta->data + at, sizeof(word));
        if ((int32_t)be32toh(word) > 0)
            return true;
    }
    return false;
}

bool leaving_refuses(struct index *index, const struct call *call, const struct dict *deltas)
{
    const struct dict_value *delta;
    const char *key;

    if (!index->leaving_until_ns || env_now_ns() >= index->leaving_until_ns)
        return false;
    HOLD(&index->leaving_mutex);
    if (call->client && call->client->epoch > index->leaving_epoch)
        return false;
    for (uint32_t i = 0; (key = dict_at(deltas, i, &delta)); i++)
        if (watch_is_pending(index, key) && strncmp(key, MARKS_PREFIX, strlen(MARKS_PREFIX)) == 0 &&
            raises_counter(delta) && !is_listed(index->leaving, key + strlen(MARKS_PREFIX)))
            return true;
    return false;
}

/* Clients with the new graph hold their locks on the remaining bricks alone. */
int leaving_lk(struct xlator *xl, struct call *call, const struct lk_args *in, struct lk_reply *out)
{
    const struct index *index = xl->state;

    if (index->leavers_may_be_quorum && env_now_ns() < index->leaving_until_ns &&
        in->lock.type != RANGE_UNLOCK)
        return -ENOTCONN;
    return fop_lk(first_child(xl), call, in, out);
}

void leaving_fini(struct index *index)
{
    json_decref(index->leaving);
    pthread_mutex_destroy(&index->leaving_mutex);
}
