/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster snapshot restore NAME PATH`. */
#include <stdio.h>

#include "cli/keywords.h"
#include "cli/quota/quota.h"
#include "cli/server.h"
#include "cli/snapshot/snapshot.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    PLAN_LIMIT_S = 600 /* without progress */
};

static enum order_next arguments_take(struct order *order)
{
    static const char *const keywords[] = { "to", "owner", NULL };
    const char *last = order->count % 2 ? order->args[order->count - 1] : "";
    const bool is_forced = strcmp(last, "force") == 0, skips_undo = strcmp(last, "no-undo") == 0;

    order->count -= is_forced || skips_undo;
    order_set(order, "force", json_boolean(is_forced));
    order_set(order, "no-undo", json_boolean(skips_undo));
    order_set(order, "path", json_string(order->args[1]));
    if (!keywords_take(order, 2, keywords))
        return ORDER_FAILED;
    return field_is_known(order->request, "owner") ? owner_take(order, order_text(order, "owner"))
                                                   : ORDER_SEND;
}

static enum order_next plan_confirm(const struct order *order)
{
    json_auto_t *request = json_pack("{s:s, s:s, s:s, s:s}", "command", "snapshot", "verb", "diff",
                                     "name", order_text(order, "name"), "path",
                                     order_text(order, "path"));
    json_auto_t *reply = NULL;
    const int ret = server_await(order->cli, request, PLAN_LIMIT_S, &reply);

    if (ret < 0 || command_number(reply, "ret", -1) < 0) {
        complain("snapshot restore: failed: %s", command_text(reply, "message", strerror(-ret)));
        return ORDER_FAILED;
    }
    if (field_number(reply, "count") == 0)
        return ORDER_SEND;
    say("These changes since the snapshot will be undone:");
    for_each_in(row, reply, "changes")
        if (!field_is_known(order->request, "uid") ||
            field_number(row, "uid") == field_number(order->request, "uid"))
            snapshot_change_show(row);
    for_each_in(warning, reply, "warnings")
        say("Warning: %s", json_string_value(warning) ?: "");
    if (command_truth(order->request, "no-undo"))
        say("They are not kept in a snapshot.");
    say("Once begun, the restore goes on if you interrupt this command. 'gluster jobs' shows it.");
    return ask(order->cli, "Do you want to continue?") ? ORDER_SEND : ORDER_OVER;
}

enum order_next snapshot_restore_path_parse(struct order *order)
{
    const enum order_next next = arguments_take(order);

    order_set(order, "verb", json_string("restore-path"));
    if (next != ORDER_SEND || field_is_known(order->request, "to"))
        return next;
    return order->cli->is_script && (order->cli->is_json || order->cli->is_xml)
               ? ORDER_SEND
               : plan_confirm(order);
}

int snapshot_restore_path_show(const struct order *order)
{
    const long long restored = field_number(order->reply, "restored");

    say("snapshot restore: success: %s %s",
        restored ? human_count(restored, "name", "names").text : "nothing",
        restored ? "restored" : "had to be restored");
    if (field_is_known(order->reply, "undo"))
        say("Snapshot %s has the state from before. Delete it once you have checked the files.",
            field_text(order->reply, "undo"));
    fflush(stdout);
    for_each_in(warning, order->cli->is_json ? NULL : order->reply, "warnings")
        complain("Warning: %s", json_string_value(warning) ?: "");
    return 0;
}
