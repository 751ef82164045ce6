/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* get-state: a file of KEY: VALUE lines, for monitoring that reads no XML. What this version has
 * not is there as on a server that does not use it. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "cli/show.h"
#include "core/env.h"
#include "core/paths.h"
#include "rpc/command.h"

static void options_write(FILE *file, const char *prefix, const json_t *options)
{
    for (size_t i = 0; i < json_array_size(options); i++) {
        const json_t *option = json_array_get(options, i);
        fprintf(file, "%s%s: %s\n", prefix, json_string_value(json_array_get(option, 0)) ?: "",
                json_string_value(json_array_get(option, 1)) ?: "");
    }
}

/* node: of volume status, NULL when the volume does not run. */
static void brick_write(FILE *file, const char *prefix, const char *name, const json_t *node)
{
    const json_t *detail = json_object_get(node, "detail");
    const char *path = strstr(name, ":/");
    bool is_online = command_truth(node, "online");

    fprintf(file, "%spath: %s\n", prefix, name);
    fprintf(file, "%shostname: %.*s\n", prefix, path ? (int)(path - name) : 0, name);
    fprintf(file, "%sport: %lld\n", prefix, number_of(node, "port"));
    fprintf(file, "%srdma_port: 0\n", prefix);
    fprintf(file, "%sport_registered: %d\n", prefix, is_online);
    fprintf(file, "%sstatus: %s\n", prefix, is_online ? "Started" : "Stopped");
    fprintf(file, "%sspacefree: %lldBytes\n", prefix, number_of(detail, "size-free"));
    fprintf(file, "%sspacetotal: %lldBytes\n", prefix, number_of(detail, "size-total"));
}

static bool is_profiled(const json_t *options)
{
    for (size_t i = 0; i < json_array_size(options); i++) {
        const json_t *option = json_array_get(options, i);
        const char *key = json_string_value(json_array_get(option, 0));
        const char *value = json_string_value(json_array_get(option, 1));
        if (key && value && strcmp(key, "diagnostics.latency-measurement") == 0)
            return strcmp(value, "on") == 0;
    }
    return false;
}

static void shape_write(FILE *file, const char *prefix, const json_t *volume, size_t bricks)
{
    long long replica = MAX(number_of(volume, "replica"), 1);
    long long disperse = number_of(volume, "disperse");

    fprintf(file, "%ssnap_count: %lld\n", prefix, number_of(volume, "snapshots"));
    fprintf(file, "%sstripe_count: 1\n", prefix);
    fprintf(file, "%sreplica_count: %lld\n", prefix, replica);
    fprintf(file, "%ssubvol_count: %lld\n", prefix, (long long)bricks / MAX(replica, disperse));
    fprintf(file, "%sarbiter_count: %lld\n", prefix, number_of(volume, "arbiter"));
    fprintf(file, "%sdisperse_count: %lld\n", prefix, disperse);
    fprintf(file, "%sredundancy_count: %lld\n", prefix, number_of(volume, "redundancy"));
    fprintf(file, "%squorum_status: %s\n", prefix,
            command_text(volume, "server-quorum", "not_applicable"));
}

static void helpers_write(FILE *file, const char *prefix)
{
    static const char *const lines[] = {
        "snapd_svc.online_status: Offline",
        "snapd_svc.inited: True",
        "rebalance.id: 00000000-0000-0000-0000-000000000000",
        "rebalance.status: not_started",
        "rebalance.failures: 0",
        "rebalance.skipped: 0",
        "rebalance.lookedup: 0",
        "rebalance.files: 0",
        "rebalance.data: 0Bytes",
        "time_left: 0",
        "shd_svc.online_status: Offline",
        "shd_svc.inited: False",
        "gsync_count: 0",
    };

    for (unsigned i = 0; i < ARRAY_SIZE(lines); i++)
        fprintf(file, "%s%s\n", prefix, lines[i]);
}

static void volume_write(FILE *file, unsigned number, const json_t *volume)
{
    static const char *const types[] = { [0] = "Distribute", [2] = "Replicate", [4] = "Disperse" };
    static const char *const statuses[] = { "Created", "Started", "Stopped" };
    const json_t *bricks = json_object_get(volume, "bricks"),
                 *nodes = json_object_get(volume, "nodes");
    long long type = number_of(volume, "type"), status = number_of(volume, "status");
    char prefix[64];

    snprintf(prefix, sizeof(prefix), "Volume%u.", number);
    fprintf(file, "%sname: %s\n", prefix, command_text(volume, "name", ""));
    fprintf(file, "%sid: %s\n", prefix, command_text(volume, "id", ""));
    fprintf(file, "%stype: %s\n", prefix,
            type >= 0 && type < 5 && types[type] ? types[type] : "Unknown");
    fprintf(file, "%stransport_type: %s\n", prefix, command_text(volume, "transport", "tcp"));
    fprintf(file, "%sstatus: %s\n", prefix,
            status >= 0 && status < 3 ? statuses[status] : "Unknown");
    fprintf(file, "%sprofile_enabled: %d\n", prefix,
            is_profiled(json_object_get(volume, "options")));
    fprintf(file, "%sbrickcount: %zu\n", prefix, json_array_size(bricks));
    for (size_t i = 0; i < json_array_size(bricks); i++) {
        snprintf(prefix, sizeof(prefix), "Volume%u.Brick%zu.", number, i + 1);
        brick_write(file, prefix, command_text(json_array_get(bricks, i), "name", ""),
                    json_array_get(nodes, i));
    }
    snprintf(prefix, sizeof(prefix), "Volume%u.", number);
    shape_write(file, prefix, volume, json_array_size(bricks));
    helpers_write(file, prefix);
    snprintf(prefix, sizeof(prefix), "Volume%u.options.", number);
    options_write(file, prefix, json_object_get(volume, "options"));
    fputc('\n', file);
}

static void peer_write(FILE *file, size_t number, const json_t *peer)
{
    const json_t *names = json_object_get(peer, "names");

    fprintf(file, "Peer%zu.primary_hostname: %s\n", number, command_text(peer, "hostname", ""));
    fprintf(file, "Peer%zu.uuid: %s\n", number, command_text(peer, "uuid", ""));
    fprintf(file, "Peer%zu.state: %s\n", number, command_text(peer, "state-text", ""));
    fprintf(file, "Peer%zu.connected: %s\n", number,
            command_truth(peer, "connected") ? "Connected" : "Disconnected");
    fprintf(file, "Peer%zu.othernames: ", number);
    for (size_t i = 1; i < json_array_size(names); i++)
        fprintf(file, "%s%s", i > 1 ? "," : "", json_string_value(json_array_get(names, i)) ?: "");
    fputc('\n', file);
}

static void state_write(FILE *file, const json_t *reply)
{
    const json_t *global = json_object_get(reply, "global"),
                 *volumes = json_object_get(reply, "volumes");
    const json_t *peers = json_object_get(reply, "peers");

    fprintf(file, "[Global]\nMYUUID: %s\nop-version: %lld\n\n[Global options]\n",
            command_text(global, "uuid", ""), number_of(global, "op-version"));
    options_write(file, "", json_object_get(global, "options"));
    fprintf(file, "\n[Peers]\n");
    for (size_t i = 0; i < json_array_size(peers); i++)
        peer_write(file, i + 1, json_array_get(peers, i));
    fprintf(file, "\n[Volumes]\n");
    for (size_t i = 0; i < json_array_size(volumes); i++)
        volume_write(file, (unsigned)i + 1, json_array_get(volumes, i));
    fprintf(file, "\n[Services]\n");
    fprintf(file, "svc1.name: bitd\nsvc1.online_status: Offline\n\n");
    fprintf(file, "svc2.name: scrub\nsvc2.online_status: Offline\n\n");
    fprintf(file, "svc3.name: quotad\nsvc3.online_status: Offline\n\n\n");
    fprintf(file, "[Misc]\nBase port: %lld\n", number_of(global, "base-port"));
}

/* The caller's; NULL: no memory. */
static char *path_make(const char *directory, const char *name)
{
    struct timespec now = env_wallclock();
    char stamp[64], *path;
    struct tm tm;

    localtime_r(&now.tv_sec, &tm);
    strftime(stamp, sizeof(stamp), "glusterd_state_%Y%m%d_%H%M%S", &tm);
    return asprintf(&path, "%s/%s", directory, *name ? name : stamp) < 0 ? NULL : path;
}

int get_state_show(const struct order *order)
{
    const char *wanted = order_text(order, "odir");
    const char *directory = *wanted ? wanted : STATEDUMP_DIR;
    AUTO_FREE char *path = path_make(directory, order_text(order, "file"));
    struct stat stat_of;

    if (stat(directory, &stat_of) < 0) {
        complain("Failed to get daemon state: Output directory %s does not exist.", directory);
        return STATUS_FAILED;
    }
    const mode_t mask = umask(S_IRWXG | S_IRWXO); /* it shows every volume */
    FILE *file = path ? fopen(path, "we") : NULL;
    umask(mask);
    if (file)
        state_write(file, order->reply);
    bool is_written = file && !ferror(file);
    if (file && fclose(file) != 0)
        is_written = false;
    if (!is_written) {
        complain("Failed to get daemon state: %s: %s", path ? path : directory, strerror(errno));
        return STATUS_FAILED;
    }
    say("glusterd state dumped to %s", path);
    return 0;
}
