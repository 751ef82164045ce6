/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* This server's figures behind the findings about slow disks and links. */
#include "core/metrics.h"
#include "mgmt/features/slow/slow.h"
#include "rpc/json_fields.h"

static const struct {
    const char *name, *key;
    double scale;
    const char *help;
} link_gauges[] = {
    { "link_bytes_per_second", "bits-per-second", 0.125,
      "Speed of this server's link while it is slow." },
    { "link_peers_bytes_per_second", "peers-bits-per-second", 0.125,
      "Speed between its peers meanwhile." },
    { "link_loss_ratio", "loss", 1, "Failed round trips while this server's link loses packets." },
    { "link_peers_loss_ratio", "peers-loss", 1, "Failed round trips between its peers meanwhile." },
};

static void syncs_print(FILE *out, const json_t *volume, const char *server)
{
    for_each_in(set, volume, "sets")
        for_each_in(brick, set, "bricks") {
            if (!field_is(brick, "server", server) || !field_is_known(brick, "sync-us"))
                continue;
            fputs("mortar_brick_sync_median_seconds{volume=\"", out);
            metrics_label(out, field_text(volume, "name"));
            fputs("\",brick=\"", out);
            metrics_label(out, field_text(brick, "name"));
            fprintf(out, "\"} %.6f\n", (double)field_number(brick, "sync-us") / 1e6);
        }
}

void slow_metrics_print(FILE *out, const json_t *report)
{
    const json_t *link = NULL;

    for_each_in(server, report, "servers")
        if (command_truth(server, "local"))
            link = json_object_get(server, "link");
    metrics_family(out, "brick_sync_median_seconds", "gauge",
                   "Median of the brick's latest syncs.");
    for_each_in(volume, report, "volumes")
        syncs_print(out, volume, field_text(report, "server"));
    for (unsigned i = 0; i < ARRAY_SIZE(link_gauges); i++) {
        const json_t *value = json_object_get(link, link_gauges[i].key);
        metrics_family(out, link_gauges[i].name, "gauge", link_gauges[i].help);
        if (value)
            fprintf(out, "mortar_%s %.6f\n", link_gauges[i].name,
                    json_number_value(value) * link_gauges[i].scale);
    }
    metrics_number(out, "link_small_packet_peers", "gauge",
                   "Peers that this server reaches only with small packets.",
                   field_count(link, "small-packet-peers"));
}
