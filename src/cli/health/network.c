/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster pool check-network: measures one path after the other. */
#include "cli/health/health.h"
#include "cli/health/terminal.h"
#include "cli/table.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    PATH_LIMIT_S = 60,
    SLOW_FACTOR = 4,
    LOST_MIN = 3,
};

static void path_fetch(struct order *order, json_t *path)
{
    static const char *const keys[] = { "latency-us",     "bits-per-second", "round-trips", "lost",
                                        "largest-packet", "drops-large",     "link-full" };

    order_set(order, "path", json_copy(path));
    json_auto_t *reply = reply_fetch(order, PATH_LIMIT_S);
    for (unsigned i = 0; i < ARRAY_SIZE(keys); i++)
        field_put(path, keys[i], json_incref(json_object_get(reply, keys[i])));
    field_put(path, "problem",
              reply_has_failed(reply) ? json_string(field_text(reply, "message")) : NULL);
}

static const char *problem_of(const json_t *path, long long best)
{
    if (command_truth(path, "drops-large"))
        return "larger packets are dropped";
    if (field_number(path, "lost") >= LOST_MIN)
        return "packets are lost";
    if (command_truth(path, "link-full") &&
        field_number(path, "bits-per-second") < best / SLOW_FACTOR)
        return "far slower than other paths";
    return NULL;
}

static void path_print(struct grid *grid, const json_t *path)
{
    char latency[32] = "", lost[48] = "", packet[32] = "";
    struct human speed = { "" };

    if (field_is_known(path, "latency-us")) {
        snprintf(latency, sizeof(latency), "%.2f ms",
                 (double)field_number(path, "latency-us") / 1000);
        snprintf(lost, sizeof(lost), "%lld of %lld", field_number(path, "lost"),
                 field_number(path, "lost") + field_number(path, "round-trips"));
        snprintf(packet, sizeof(packet), "%lld", field_number(path, "largest-packet"));
        speed = human_bit_rate(field_number(path, "bits-per-second"));
    }
    grid_row(grid, (const char *[]){ field_text(path, "from"), field_text(path, "to"), latency,
                                     speed.text, lost, packet, field_text(path, "problem") });
}

int pool_check_network_run(struct order *order)
{
    long long best = 0, problems = 0;

    if (order->count > 0)
        order_set(order, "volume", json_string(order->args[0]));
    json_auto_t *reply = order->count > 1
                             ? command_error(-1, 0, "Usage: pool check-network [<VOLNAME>]")
                             : reply_fetch(order, PATH_LIMIT_S);
    for_each_in(path, reply, "paths") {
        path_fetch(order, path);
        best = MAX(best, field_number(path, "bits-per-second"));
    }
    for_each_in(path, reply, "paths") {
        if (problem_of(path, best))
            field_put(path, "problem", json_string(problem_of(path, best)));
        problems += field_is_known(path, "problem");
    }
    if (pool_outcome_show(order, reply, "check-network") != 0)
        return STATUS_UNKNOWN;
    styled_print(problems ? STYLE_WARNING : STYLE_GOOD, problems ? "PROBLEMS" : "OK");
    say(": %s between servers, %lld with a problem",
        human_count((long long)field_count(reply, "paths"), "path", "paths").text, problems);
    struct grid grid = grid_begin("FROM|TO|LATENCY>|THROUGHPUT>|LOST>|LARGEST PACKET>|PROBLEM");
    for_each_in(path, reply, "paths")
        path_print(&grid, path);
    grid_end(&grid);
    return problems ? STATUS_WARNING : 0;
}
