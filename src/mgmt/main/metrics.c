/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/main/metrics.h"

#include "core/metrics.h"
#include "graph/page.h"
#include "mgmt/feature.h"
#include "mgmt/main/daemon.h"
#include "mgmt/pool/peers.h"
#include "mgmt/process/bricks.h"
#include "mgmt/process/services/heal_service.h"

enum {
    SILENT_LIMIT_S = 1, /* of one brick */
    PAGE_LIMIT_S = 5    /* of all: who reads the page waits 10 s as a rule */
};

/* --- commands --------------------------------------------------------------------------------- */

static uint64_t bound_ns(unsigned i)
{
    return NS_PER_MS << (2 * i);
}

void tally_add(struct command_tally tallies[TALLIES_MAX], struct command_outcome outcome,
               uint64_t took_ns)
{
    unsigned time = 0;

    if (!outcome.command)
        return;
    assert(outcome.command - glusterd_commands() < TALLIES_MAX);
    struct command_tally *tally = &tallies[outcome.command - glusterd_commands()];
    while (time < TALLY_TIMES - 1 && took_ns > bound_ns(time))
        time++;
    atomic_fetch_add(outcome.is_done ? &tally->done : &tally->refused, 1);
    atomic_fetch_add(&tally->total_ns, took_ns);
    atomic_fetch_add(&tally->times[time], 1);
}

static void histogram(FILE *out, const char *name, const struct command_tally *tally)
{
    unsigned long long below = 0;

    for (unsigned i = 0; i < TALLY_TIMES; i++) {
        below += tally->times[i];
        if (i < TALLY_TIMES - 1)
            fprintf(out, "mortar_command_seconds_bucket{command=\"%s\",le=\"%.9g\"} %llu\n", name,
                    (double)bound_ns(i) / 1e9, below);
    }
    fprintf(out, "mortar_command_seconds_bucket{command=\"%s\",le=\"+Inf\"} %llu\n", name, below);
    fprintf(out, "mortar_command_seconds_sum{command=\"%s\"} %.9f\n", name,
            (double)tally->total_ns / 1e9);
    fprintf(out, "mortar_command_seconds_count{command=\"%s\"} %llu\n", name, below);
}

/* Of those that were asked for at all. */
static void page_commands(FILE *out, const struct command_tally *tallies)
{
    const struct command *commands = glusterd_commands();

    metrics_family(out, "commands_total", "counter", "Commands by name and result.");
    for (unsigned i = 0; commands[i].name; i++) {
        if (tallies[i].done + tallies[i].refused == 0)
            continue;
        fprintf(out, "mortar_commands_total{command=\"%s\",result=\"done\"} %llu\n",
                commands[i].name, (unsigned long long)tallies[i].done);
        fprintf(out, "mortar_commands_total{command=\"%s\",result=\"refused\"} %llu\n",
                commands[i].name, (unsigned long long)tallies[i].refused);
    }
    metrics_family(out, "command_seconds", "histogram", "Duration of commands.");
    for (unsigned i = 0; commands[i].name; i++)
        if (tallies[i].done + tallies[i].refused > 0)
            histogram(out, commands[i].name, &tallies[i]);
}

/* --- volumes and bricks ----------------------------------------------------------------------- */

static void page_volumes(FILE *out, const struct config *config)
{
    static const char *const names[] = {
        [VOLUME_CREATED] = "created", [VOLUME_STARTED] = "started", [VOLUME_STOPPED] = "stopped"
    };
    unsigned counts[ARRAY_SIZE(names)] = { 0 };

    for (unsigned i = 0; i < config->volume_count; i++)
        counts[config->volumes[i]->status]++;
    metrics_family(out, "volumes", "gauge", "Volumes by status.");
    for (unsigned i = 0; i < ARRAY_SIZE(names); i++)
        fprintf(out, "mortar_volumes{status=\"%s\"} %u\n", names[i], counts[i]);
}

static void page_bricks(FILE *out, struct bricks *bricks, const struct volume *volume)
{
    struct brick_state state;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        bricks_state(bricks, volume, i, &state);
        if (!state.is_local)
            continue;
        fputs("mortar_brick_online{volume=\"", out);
        metrics_label(out, volume->name);
        fputs("\",brick=\"", out);
        metrics_label(out, volume->bricks[i].host);
        fputc(':', out);
        metrics_label(out, volume->bricks[i].path);
        fprintf(out, "\"} %d\n", state.is_online);
    }
}

/* One source for each brick that answers. One that stands still does not hide the others. */
static void sources_add(struct glusterd *glusterd, const struct volume *volume,
                        const json_t *request, uint64_t until_ns, json_t *sources)
{
    for (unsigned i = 0; i < volume->brick_count; i++) {
        AUTO_FREE char *brick = NULL;
        struct brick_state state;
        json_t *reply = NULL;
        bricks_state(glusterd->bricks, volume, i, &state);
        if (!state.is_online ||
            bricks_ask(glusterd->bricks, volume, i, request,
                       MIN(until_ns, env_now_ns() + SILENT_LIMIT_S * NS_PER_S), &reply) < 0)
            continue;
        if (command_number(reply, "ret", -1) == 0 &&
            asprintf(&brick, "%s:%s", volume->bricks[i].host, volume->bricks[i].path) >= 0)
            json_array_append_new(sources, json_pack("{s:{s:s, s:s}, s:O}", "labels", "volume",
                                                     volume->name, "brick", brick, "figures",
                                                     reply));
        json_decref(reply);
    }
}

static void page_pool(FILE *out, struct peers *peers, const struct config *config)
{
    if (config_is_alone(config))
        return;
    metrics_number(out, "pool_quorum", "gauge", "1 when this server can propose changes.",
                   peers_may_commit(peers) == 0);
    metrics_family(out, "peer_connected", "gauge", "1 when the peer is connected and trusted.");
    for (unsigned i = 0; i < config->members.count; i++) {
        const struct member *member = &config->members.list[i];
        if (gfid_equal(&member->node, &config->node))
            continue;
        fputs("mortar_peer_connected{peer=\"", out);
        metrics_label(out, member->names[0]);
        fprintf(out, "\"} %d\n", peer_is_usable(peers_state(peers, &member->node, NULL)));
    }
}

void glusterd_page(FILE *out, void *arg)
{
    struct daemon *daemon = arg;
    struct glusterd *glusterd = &daemon->glusterd;
    AUTO(config) config = pool_get(glusterd->pool);
    uint64_t until_ns = env_now_ns() + PAGE_LIMIT_S * NS_PER_S;
    json_t *request = json_pack("{s:s}", "command", "metrics");
    json_t *sources = json_array();
    struct rpc_server_stats stats;

    page_commands(out, daemon->tallies);
    page_volumes(out, config);
    page_pool(out, glusterd->peers, config);
    metrics_family(out, "brick_online", "gauge",
                   "1 when a brick of a started volume on this server responds.");
    for (unsigned i = 0; i < config->volume_count; i++)
        if (config->volumes[i]->status == VOLUME_STARTED)
            page_bricks(out, glusterd->bricks, config->volumes[i]);
    for (unsigned i = 0; i < config->volume_count; i++)
        if (config->volumes[i]->status == VOLUME_STARTED)
            sources_add(glusterd, config->volumes[i], request, until_ns, sources);
    graph_page(out, "brick_", sources);
    heal_service_page(out, glusterd, until_ns);
    for_each_feature(feature)
        if (feature->metrics)
            feature->metrics(out, glusterd, until_ns);
    json_decref(sources);
    json_decref(request);
    rpc_server_get_stats(daemon->remote, &stats);
    metrics_number(out, "connections", "gauge",
                   "Connections from bricks, mounts and other clients.",
                   stats.connections);
}
