/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/unanimous.h"

#include "fop/fop_codec.h"

brick_set legs_keep_unanimous(const struct cluster *cluster, struct fanout *fan, const char *key)
{
    brick_set senders = 0;

    for_each_brick(i, legs_succeeded(fan))
        if (dict_get(*fop_reply_xdata(fan->leg[i].op, &fan->leg[i].reply), key))
            senders |= BRICK_BIT(i);
    for_each_brick(i, senders == cluster->all ? 0 : senders)
        dict_remove(*fop_reply_xdata(fan->leg[i].op, &fan->leg[i].reply), key);
    return senders;
}
