/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The words of the placement commands. glusterd checks their values. */
#include <string.h>

#include "cli/keywords.h"
#include "cli/placement/placement.h"

enum order_next pool_add_disk_parse(struct order *order)
{
    static const char *const keywords[] = { "zone", "class", NULL };

    if (order->count == 0 || !keywords_take(order, 1, keywords))
        return ORDER_USAGE;
    return brick_take(order, order->args[0], true, "disk");
}

static enum order_next word_take(struct order *order, const char *key)
{
    if (order->count != 1)
        return ORDER_USAGE;
    order_set(order, key, json_string(order->args[0]));
    return ORDER_SEND;
}

enum order_next pool_disk_parse(struct order *order)
{
    return word_take(order, "disk");
}

enum order_next pool_address_parse(struct order *order)
{
    return word_take(order, "address");
}

enum order_next pool_hold_parse(struct order *order)
{
    return word_take(order, "duration");
}

enum order_next pool_clean_parse(struct order *order)
{
    return order->count == 0 ? ORDER_SEND : ORDER_USAGE;
}

bool placement_words_take(struct order *order, unsigned first, unsigned end)
{
    static const char *const keywords[] = { "size", "class", "repair-after", NULL };
    struct order part = *order;

    part.count = end;
    return keywords_take(&part, first, keywords);
}

enum order_next pool_manage_parse(struct order *order)
{
    if (!volume_take(order))
        return ORDER_USAGE;
    const bool is_off = order->count == 2 && strcmp(order->args[1], "off") == 0;
    order_set(order, "off", json_boolean(is_off));
    return is_off || placement_words_take(order, 1, order->count) ? ORDER_SEND : ORDER_USAGE;
}
