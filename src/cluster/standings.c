/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/standings.h"

#include <string.h>
#include <xxhash.h>

struct standing_replies standings_ask(const struct cluster_view *view, struct standing *ret_of)
{
    const struct ipc_args args = { .op = STANDING_GET };
    struct standing_replies replies = { 0 };
    brick_set asked = 0;

    for_each_brick(i, view->members)
        asked |= view->link[i].is_mortar ? BRICK_BIT(i) : 0;
    AUTO(fanout) fan = asked ? view_fanout(view, asked, FOP_IPC, &args) : NULL;
    replies.failed = asked & ~legs_succeeded(fan) & ~legs_failed_with(fan, -EOPNOTSUPP);
    for_each_brick(i, legs_succeeded(fan)) {
        const struct dict *xdata = fan->leg[i].reply.ipc.xdata;
        const int ret = standing_from_dict(xdata, &ret_of[i]);
        if (ret < 0) {
            replies.malformed |= ret == -ENODATA ? 0 : BRICK_BIT(i);
            continue;
        }
        replies.stored |= BRICK_BIT(i);
        replies.stamp_due |= dict_get(xdata, STANDING_STAMP_DUE_KEY) ? BRICK_BIT(i) : 0;
        replies.restarted |= dict_get(xdata, STANDING_RESTARTED_KEY) ? BRICK_BIT(i) : 0;
    }
    return replies;
}

bool standing_is_behind(const struct standing *own, const char *name, const struct standing *of,
                        brick_set witnesses)
{
    for_each_brick(i, witnesses)
        if (standing_lacks(own, standing_peer_named(&of[i], name).floor))
            return true;
    return false;
}

static int standing_send(const struct cluster_view *view, unsigned brick, struct standing *own,
                         struct standing next, bool is_accepted)
{
    AUTO(dict) xdata = NULL;
    struct ipc_reply reply = { 0 };

    assert(next.stamp >= own->stamp);
    next.serial = own->serial + 1;
    int ret = standing_to_dict(&next, &xdata);
    if (ret == 0 && is_accepted)
        ret = dict_set_int(xdata, STANDING_ACCEPTED_KEY, 1);
    if (ret == 0)
        ret = view_send(view, brick, FOP_IPC,
                        &(struct ipc_args){ .op = STANDING_SET, .xdata = xdata }, &reply);
    ipc_reply_fini(&reply);
    if (ret < 0)
        return ret;
    *own = next;
    return 0;
}

int standing_update(const struct cluster_view *view, unsigned brick, struct standing *own,
                    struct standing next)
{
    return standing_send(view, brick, own, next, false);
}

int standing_update_after_loss(const struct cluster_view *view, unsigned brick,
                               struct standing *own, struct standing next)
{
    return standing_send(view, brick, own, next, true);
}

/* A brick that was rolled back may serve while the only witness is away. It must not count through
 * the stamps that it has lost, so after each start it skips a random number of them. */
void standing_skip_stamps(struct standing *standing)
{
    uint32_t count;

    env_random(&count, sizeof(count));
    memmove(&standing->gap[1], &standing->gap[0], (STANDING_GAPS - 1) * sizeof(standing->gap[0]));
    standing->gap[0] = (struct standing_gap){ standing->stamp, standing->stamp + count + 1 };
    standing->stamp += count;
}

/* The disk that it had before may return. That one must not have the stamps of the new history. */
void standing_begin_history(struct standing *standing, uint64_t floor)
{
    uint32_t count;

    env_random(&count, sizeof(count));
    memset(standing->gap, 0, sizeof(standing->gap));
    standing->stamp = MAX(standing->stamp, floor) + count;
}

struct standing_peer standing_peer_named(const struct standing *standing, const char *name)
{
    const uint64_t id = XXH64(name, strlen(name), 0);

    for (uint32_t i = 0; i < standing->peer_count; i++)
        if (standing->peer[i].id == id)
            return standing->peer[i];
    return (struct standing_peer){ .id = id };
}
