/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The answers to `volume rebalance` and `volume remove-brick`. */
#include <stdio.h>
#include <string.h>

#include "cli/show.h"
#include "rpc/command.h"

#define STOP_NOTICE(process, quoted)                                                               \
    quoted " process may be in the middle of a file migration.\nThe process will be "              \
           "fully stopped once the migration of the file is complete.\nPlease check " process      \
           " process for completion before doing any further brick related tasks on the volume."

enum {
    STATUS_RUNNING = 1,
    STATUS_FIRST_OF_LAYOUT = 5,
    TIME_TEXT_BYTES = 48
};

static const char *time_text(long long seconds, char text[TIME_TEXT_BYTES])
{
    snprintf(text, TIME_TEXT_BYTES, "%8lld:%02lld:%02lld", seconds / 3600, seconds / 60 % 60,
             seconds % 60);
    return text;
}

static void row_print(const json_t *node, bool is_layout)
{
    const char *host = command_text(node, "host", ""),
               *status = command_text(node, "status-text", "");
    char size[SIZE_TEXT_BYTES], run_time[TIME_TEXT_BYTES];

    time_text(number_of(node, "run-ms") / 1000, run_time);
    if (is_layout)
        say("%35s %50s %s", host, status, run_time);
    else
        say("%40s %16lld %13s %13lld %13lld %13lld %20s %s", host, number_of(node, "files"),
            size_text(number_of(node, "size"), size), number_of(node, "lookups"),
            number_of(node, "failures"), number_of(node, "skipped"), status, run_time);
}

/* The server that needs longest decides. Notes go to stderr, because scripts parse the table. */
static void outlook_print(const json_t *nodes)
{
    const json_t *slowest = NULL;
    char left[TIME_TEXT_BYTES];

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (*command_text(node, "note", ""))
            complain("Note: %s: %s", command_text(node, "host", ""),
                     command_text(node, "note", ""));
        if (number_of(node, "status") == STATUS_RUNNING &&
            number_of(node, "left-s") > number_of(slowest, "left-s"))
            slowest = node;
    }
    if (!slowest)
        return;
    say("Progress : %lld%%", number_of(slowest, "percent"));
    say("Estimated time left for rebalance to complete : %s",
        time_text(number_of(slowest, "left-s"), left));
}

static void table_print(const json_t *reply)
{
    const json_t *nodes = json_object_get(reply, "nodes");
    bool is_layout = number_of(reply, "status") >= STATUS_FIRST_OF_LAYOUT;
    const char *dashes = "-----------";

    if (is_layout) {
        say("%35s %41s %27s", "Node", "status", "run time in h:m:s");
        say("%35s %41s %27s", "---------", dashes, "------------");
    } else {
        say("%40s %16s %13s %13s %13s %13s %20s %18s", "Node", "Rebalanced-files", "size",
            "scanned", "failures", "skipped", "status", "run time in h:m:s");
        say("%40s %16s %13s %13s %13s %13s %20s %18s", "---------", dashes, dashes, dashes, dashes,
            dashes, "------------", "--------------");
    }
    for (size_t i = 0; i < json_array_size(nodes); i++)
        row_print(json_array_get(nodes, i), is_layout);
    outlook_print(nodes);
}

/* The sums over nodes first to end - 1. */
static void counters_xml(struct xml *xml, const json_t *nodes, size_t first, size_t end,
                         const json_t *status)
{
    static const char *const counters[] = { "files", "size", "lookups", "failures", "skipped" };
    long long run_ms = 0;

    for (size_t counter = 0; counter < ARRAY_SIZE(counters); counter++) {
        uint64_t sum = 0;
        for (size_t i = first; i < end; i++)
            sum += (uint64_t)number_of(json_array_get(nodes, i), counters[counter]);
        xml_number(xml, counters[counter], (int64_t)sum);
    }
    for (size_t i = first; i < end; i++)
        run_ms = MAX(run_ms, number_of(json_array_get(nodes, i), "run-ms"));
    xml_number(xml, "status", number_of(status, "status"));
    xml_text(xml, "statusStr", "%s", command_text(status, "status-text", ""));
    xml_text(xml, "runtime", "%.2f", (double)run_ms / 1000);
}

static void table_xml(struct xml *xml, const json_t *reply)
{
    const json_t *nodes = json_object_get(reply, "nodes");

    xml_number(xml, "nodeCount", (int64_t)json_array_size(nodes));
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        xml_open(xml, "node");
        xml_text(xml, "nodeName", "%s", command_text(node, "host", ""));
        xml_text(xml, "id", "%s", command_text(node, "node", ""));
        counters_xml(xml, nodes, i, i + 1, node);
        xml_close(xml);
    }
    xml_open(xml, "aggregate");
    counters_xml(xml, nodes, 0, json_array_size(nodes), reply);
}

static bool has_table(const char *verb)
{
    return strcmp(verb, "status") == 0 || strcmp(verb, "stop") == 0;
}

int remove_brick_show(const struct order *order)
{
    const char *verb = order_text(order, "verb");

    if (has_table(verb))
        table_print(order->reply);
    else
        say("volume remove-brick %s: success", order->doing);
    if (strcmp(verb, "start") == 0)
        say("ID: %s", command_text(order->reply, "task", ""));
    if (strcmp(verb, "stop") == 0)
        say(STOP_NOTICE("remove-brick", "'remove-brick'"));
    if (strcmp(verb, "commit") == 0)
        say("Check the removed bricks to ensure all files are migrated.\n"
            "If files with data are found on the brick path, copy them via a gluster mount point "
            "before re-purposing the removed brick. ");
    return 0;
}

int remove_brick_xml(const struct order *order)
{
    bool is_table = has_table(order_text(order, "verb"));
    char done[64];

    snprintf(done, sizeof(done), "Remove Brick %s successful", order->doing);
    struct xml *xml = xml_new(order->reply, has_failed(order) || is_table ? NULL : done);
    xml_open(xml, "volRemoveBrick");
    if (!has_failed(order))
        xml_text(xml, "task-id", "%s", command_text(order->reply, "task", ""));
    if (!has_failed(order) && is_table)
        table_xml(xml, order->reply);
    return xml_print(xml);
}

int rebalance_show(const struct order *order)
{
    const char *verb = order->args[1], *volume = order_text(order, "volume");

    if (!has_table(verb)) {
        say("volume rebalance: %s: success: Rebalance on %s has been started "
            "successfully. Use rebalance status command to check status of the "
            "rebalance process.\nID: %s\n",
            volume, volume, command_text(order->reply, "task", ""));
        return 0;
    }
    table_print(order->reply);
    say("volume rebalance: %s: success%s", volume,
        strcmp(verb, "stop") == 0 ? ": " STOP_NOTICE("rebalance", "rebalance") "\n" : "");
    return 0;
}

static int op_number(const struct order *order)
{
    static const char *const verbs[] = { [2] = "stop", [3] = "status", [4] = "fix-layout" };

    for (int op = 2; op < (int)ARRAY_SIZE(verbs); op++)
        if (strcmp(order->args[1], verbs[op]) == 0)
            return op;
    return order->count > 2 ? 5 : 1; /* start force, start */
}

int rebalance_xml(const struct order *order)
{
    bool is_table = has_table(order->args[1]);
    struct xml *xml = xml_new(order->reply, NULL);

    if (is_table && has_failed(order)) {
        xml_text(xml, "cliOp", "volRebalance");
        xml_text(xml, "output", "%s", command_text(order->reply, "message", ""));
        int status = xml_print(xml);
        return status ? status : 1;
    }
    xml_open(xml, "volRebalance");
    if (!has_failed(order))
        xml_text(xml, "task-id", "%s", command_text(order->reply, "task", ""));
    xml_number(xml, "op", op_number(order));
    if (is_table)
        table_xml(xml, order->reply);
    return xml_print(xml);
}
