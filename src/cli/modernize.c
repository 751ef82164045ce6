/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/modernize.h"

#include <string.h>

#include "cli/parse.h"
#include "rpc/json_fields.h"

#define ROW_FORMAT "%-28s %-6s %-6s %s"

enum order_next volume_modernize_parse(struct order *order)
{
    const bool applies = order->count == 2 && strcmp(order->args[1], "apply") == 0;

    if (order->count != 1u + applies || !volume_take(order))
        return ORDER_USAGE;
    order_set(order, "verb", json_string(applies ? "apply" : "show"));
    return ORDER_SEND;
}

int volume_modernize_show(const struct order *order)
{
    const char *volume = order_volume(order);
    const bool is_applied = command_truth(order->reply, "applied");

    if (field_count(order->reply, "changes") == 0) {
        say("Volume %s lacks none of the settings of a new volume.", volume);
        return 0;
    }
    say(ROW_FORMAT, "OPTION", is_applied ? "WAS" : "NOW", "NEW", "EFFECT");
    for_each_in(row, order->reply, "changes")
        say(ROW_FORMAT, field_text(row, "option"), command_text(row, "value", "-"),
            command_text(row, "new-value", "reset"), field_text(row, "gain"));
    if (is_applied)
        say("volume modernize: success");
    else
        say("To apply this: gluster volume modernize %s apply", volume);
    return 0;
}
