/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/console.h"

#include "cli/json.h"
#include "cli/keywords.h"
#include "rpc/json_fields.h"

enum order_next console_parse(struct order *order)
{
    static const char *const keywords[] = { "listen", "cert", "key", NULL };

    order_set(order, "verb", json_string(order->kind->element));
    if (strcmp(order->kind->element, "start") != 0)
        return nothing_parse(order);
    if (!keywords_take(order, 0, keywords))
        return ORDER_USAGE;
    keyword_make_absolute(order, "cert");
    keyword_make_absolute(order, "key");
    return ORDER_SEND;
}

int console_show(const struct order *order)
{
    const json_t *reply = order->reply;

    if (order->cli->is_json) {
        json_t *document = json_pack("{s:b}", "success", true);
        json_object_update_new(document, json_deep_copy(reply));
        json_object_del(document, "ret");
        return cli_json_print(document);
    }
    if (field_is_known(reply, "error"))
        say("The web console could not start: %s", field_text(reply, "error"));
    else if (!command_truth(reply, "running"))
        say("The web console is off");
    else
        say("The web console is at %s#token=%s\n"
            "Keep the token secret: it gives read access to the console.",
            field_text(reply, "url"), field_text(reply, "token"));
    return 0;
}
