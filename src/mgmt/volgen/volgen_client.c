/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What mounts and the pool's own clients are given (spec/volfile.md 5.4 to 5.7), layer by layer as
 * GlusterFS 10.3 does. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fop/hash_rules.h"
#include "fop/pause_wire.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/records/journal.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/quota.h"
#include "mgmt/config/records/sideline.h"
#include "mgmt/feature.h"
#include "mgmt/volgen/browse.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/task.h"
#include "mgmt/config/topology.h"
#include "mgmt/volgen/volgen.h"
#include "mgmt/volgen/volgen_graph.h"
#include "mgmt/volgen/volgen_layers.h"

enum { LISTING_BYTES_MIN = 4096 };

/* --- bricks and sets of bricks ---------------------------------------------------------------- */

static void put_connection(struct volgen *gen, bool trusted)
{
    const struct volume *volume = gen->volume;

    volgen_put_transport(gen);
    volgen_put(gen, "transport.address-family", "%s",
               volgen_value(gen, "transport.address-family"));
    if (trusted && volume->username && volume->password) {
        volgen_put(gen, "username", "%s", volume->username);
        volgen_put(gen, "password", "%s", volume->password);
    }
    if (volume_option(volume, "client.ssl"))
        volgen_put(gen, "transport.socket.ssl-enabled", "%s", volgen_value(gen, "client.ssl"));
    volgen_put_tls(gen);
}

static void add_client(struct volgen *gen, const struct brick *brick, unsigned index, bool trusted)
{
    char id[UUID_TEXT_SIZE];

    if (brick->id)
        volgen_layer_over(gen, 0, 0, "protocol/client", "%s", brick->id);
    else
        volgen_layer_over(gen, 0, 0, "protocol/client", "%s-client-%u", gen->volume->name, index);
    volgen_put(gen, "ping-timeout", "%s", volgen_value(gen, "network.ping-timeout"));
    volgen_put(gen, "remote-host", "%s", brick->host);
    volgen_put(gen, "remote-subvolume", "%s", brick->path);
    put_connection(gen, trusted);
    if (gen->names_volume_id)
        volgen_put(gen, "volume-id", "%s", gfid_format(&gen->volume->id, id));
    volgen_put_epoch(gen);
    if (gen->is_mount && brick->is_out && move_is_closing(gen->volume, brick->id, brick->path))
        volgen_put(gen, MOVING_OPTION, "on");
    if (volume_restored_epoch(gen->volume))
        volgen_put(gen, "restored-epoch", "%lld", (long long)volume_restored_epoch(gen->volume));
    if (volume_departed_s(gen->volume))
        volgen_put(gen, "departed-time", "%lld", (long long)volume_departed_s(gen->volume));
    if (index == 0 && *volume_bequests(gen->volume) && journal_generation(gen->volume))
        volgen_put(gen, "bequests", "%s", volume_bequests(gen->volume));
    const long long same_bricks = volume_same_bricks_epoch(gen->volume);
    if (same_bricks && journal_generation(gen->volume))
        volgen_put(gen, "same-bricks-epoch", "%lld", same_bricks);
    const long long renewed = brick_renewed_epoch(gen->volume, index);
    if (renewed)
        volgen_put(gen, "renewed-epoch", "%lld", renewed);
    if (gen->route == VOLGEN_DEFAULT && gen->volume->transport == TRANSPORT_RDMA)
        volgen_put(gen, "prefer-rdma", "on");
}

/* "a", then "a,b"; *names is to be freed. */
static void append_name(struct volgen *gen, char **names, const char *name)
{
    char *longer = *names ? volgen_format(gen, "%s,%s", *names, name)
                          : volgen_format(gen, "%s", name);
    free(*names);
    *names = longer;
}

/* --- thin arbiters ---------------------------------------------------------------------------- */
/* One brick without data, elsewhere, that knows which of two copies is good. The store keeps what a
 * genuine glusterd said of it; each set calls it by a name of its own. */

static const char *arbiter_of(const struct volume *volume, const char *what)
{
    const char *value = option_set_get(&volume->others, what);
    return value ? value : "";
}

static void add_thin_arbiter(struct volgen *gen, unsigned set, bool trusted)
{
    const struct volume *volume = gen->volume;
    unsigned number = (set + 1) * (volume->replica + 1) - 1;

    volgen_layer_over(gen, 0, 0, "protocol/client", "%s-ta-%u", volume->name, number);
    volgen_put(gen, "ping-timeout", "%s", volgen_value(gen, "network.ping-timeout"));
    volgen_put(gen, "remote-host", "%s", arbiter_of(volume, "ta-brick-0/hostname"));
    volgen_put(gen, "remote-subvolume", "%s", arbiter_of(volume, "ta-brick-0/path"));
    put_connection(gen, trusted);
}

/* --- sets ------------------------------------------------------------------------------------- */

/* Clients of one set: its bricks, and its thin arbiter. */
static unsigned set_width(const struct volume *volume)
{
    return MAX(volume_set_size(volume), 1u) + (volume->thin_arbiter > 0);
}

/* What the copies, clients from first on, call each other in the marks on bricks. */
static void put_replicate(struct volgen *gen, unsigned set, unsigned first)
{
    const struct volume *volume = gen->volume;
    AUTO_FREE char *names = NULL;
    char id[UUID_TEXT_SIZE];

    gfid_format(&volume->id, id);
    for (unsigned i = first; i < first + volume->replica && !gen->error; i++)
        append_name(gen, &names, gen->file->volumes[i].name);
    if (volume->thin_arbiter > 0 && !gen->error) {
        const char *arbiter = gen->file->volumes[first + volume->replica].name;
        AUTO_FREE char *name = volgen_format(gen, "%s.%s", arbiter, id);
        append_name(gen, &names, name ? name : "");
    }
    volgen_put(gen, "afr-pending-xattr", "%s", names ? names : "");
    if (gen->config->op_version >= OP_VERSION_REPLICATE_ID)
        volgen_put(gen, "volume-id", "%s", volume_parking_id(volume, id));
    const unsigned first_brick = set * set_width(volume);
    const int sidelined = sideline_choice(volume, first_brick);
    if (sidelined >= 0)
        volgen_put(gen, "sidelined-brick", "%u", (unsigned)sidelined - first_brick);
    if (volume->arbiter > 0)
        volgen_put(gen, "arbiter-count", "%u", volume->arbiter);
    if (volume->thin_arbiter > 0)
        volgen_put(gen, "thin-arbiter", "%s:%s", arbiter_of(volume, "ta-brick-0/hostname"),
                   arbiter_of(volume, "ta-brick-0/path"));
}

/* Lists those of `count` layers from `first` on whose brick is on this server. Their bricks are
 * every `stride`th from `brick` on. The list begins with a comma, because it may be empty. */
static void put_own_layers(struct volgen *gen, const char *key, unsigned first, unsigned count,
                           unsigned brick, unsigned stride)
{
    AUTO_FREE char *names = NULL;

    for (unsigned i = 0; i < count && !gen->error; i++)
        if (gfid_equal(&gen->volume->bricks[brick + i * stride].node, &gen->config->node))
            append_name(gen, &names, gen->file->volumes[first + i].name);
    volgen_put(gen, key, ",%s", names ?: "");
}

static void add_set(struct volgen *gen, unsigned set, unsigned first)
{
    const struct volume *volume = gen->volume;
    unsigned width = set_width(volume);

    if (volume->type == VOLUME_DISPERSE) {
        volgen_layer_over(gen, first, width, "cluster/disperse", "%s-disperse-%u",
                          volume_origin_name(volume), set);
        volgen_put(gen, "redundancy", "%u", volume->redundancy);
        if (volgen_is_on(gen, "network.remote-dio"))
            volgen_put(gen, "remote-dio", "on"); /* GlusterFS ignores it */
    } else {
        volgen_layer_over(gen, first, width, "cluster/replicate", "%s-replicate-%u",
                          volume_origin_name(volume), set);
        put_replicate(gen, set, first);
    }
    if (gen->is_healer && gen->names_own_parts)
        put_own_layers(gen, "own-bricks", first, volume_set_size(volume),
                       set * volume_set_size(volume), 1);
}

static bool has_set(const struct volgen *gen, unsigned set)
{
    return !gen->has_own_sets || volume_set_is_on(gen->volume, set, &gen->config->node);
}

/* Every brick, and what makes sets of them. Returns the first layer to distribute over. */
static unsigned add_bricks(struct volgen *gen, bool trusted)
{
    const struct volume *volume = gen->volume;
    unsigned size = MAX(volume_set_size(volume), 1u), sets = volume->brick_count / size;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        if (!has_set(gen, i / size))
            continue;
        add_client(gen, &volume->bricks[i], i, trusted);
        if (volume->thin_arbiter > 0 && i % size == size - 1)
            add_thin_arbiter(gen, i / size, trusted);
    }
    if (volume->type == VOLUME_DISTRIBUTE)
        return 0;
    unsigned added = 0;
    for (unsigned i = 0; i < sets; i++)
        if (has_set(gen, i))
            add_set(gen, i, added++ * set_width(volume));
    return added * set_width(volume);
}

/* --- one tree of them ------------------------------------------------------------------------- */

/* A reader of directories over each layer from first on. Returns the first of them. */
static unsigned add_parallel_readers(struct volgen *gen, unsigned first)
{
    unsigned end = volgen_count(gen);

    for (unsigned i = first; i < end; i++) {
        volgen_layer_over(gen, i, 1, "performance/readdir-ahead", "%s-readdir-ahead-%u",
                          gen->volume->name, i - first);
        volgen_put(gen, "performance.readdir-ahead", "on");
    }
    return end;
}

/* Layers from first on whose bricks are being removed; NULL: none. */
static char *leaving_names(struct volgen *gen, unsigned first)
{
    const struct volume *volume = gen->volume;
    unsigned size = MAX(volume_set_size(volume), 1u);
    char *names = NULL;

    for (unsigned i = 0; i < volume->brick_count / size && !gen->error; i++)
        if (volume->bricks[i * size].is_decommissioned)
            append_name(gen, &names, gen->file->volumes[first + i].name);
    return names;
}

static void add_distribute(struct volgen *gen, unsigned first)
{
    const char *type = volgen_is_on(gen, "cluster.nufa")     ? "cluster/nufa"
                       : volgen_is_on(gen, "cluster.switch") ? "cluster/switch"
                                                             : "cluster/distribute";

    if (volgen_is_on(gen, "performance.parallel-readdir"))
        first = add_parallel_readers(gen, first);
    AUTO_FREE char *leaving = leaving_names(gen, first);
    const bool is_single = volgen_count(gen) - first == 1;
    volgen_layer_over(gen, first, volgen_count(gen) - first, type, "%s-dht", gen->volume->name);
    if (leaving)
        volgen_put(gen, "decommissioned-bricks", "%s", leaving);
    if (gen->names_own_parts)
        put_own_layers(gen, "own-subvolumes", first, volgen_count(gen) - 1 - first, 0,
                       MAX(volume_set_size(gen->volume), 1u));
    if (volume_is_snapshot(gen->volume))
        volgen_put(gen, "frozen", "on");
    if (is_single && volume_departed_s(gen->volume))
        volgen_put(gen, "was-shrunk", "on");
}

static void add_features(struct volgen *gen, bool is_served)
{
    if (volgen_is_on(gen, "features.cloudsync"))
        volgen_layer(gen, "features/cloudsync", "cloudsync");
    if (volgen_is_on(gen, "features.shard"))
        volgen_layer(gen, "features/shard", "shard");
    if (volgen_is_on(gen, "features.ctime") && gen->config->op_version >= OP_VERSION_UTIME)
        volgen_layer(gen, "features/utime", "utime");
    if (volume_is_snapshot(gen->volume))
        volgen_layer(gen, "features/read-only", "read-only");
    if (!is_served && volgen_is_on(gen, "network.compression")) {
        volgen_layer(gen, "features/cdc", "cdc");
        volgen_put(gen, "mode", "client");
    }
}

/* is_proxy: its clients have a write-behind of their own. */
static void add_performance(struct volgen *gen, bool is_proxy)
{
    static const struct {
        const char *key, *type, *name, *not_with;
    } rows[] = {
        { "performance.write-behind", "performance/write-behind", "write-behind", NULL },
        { "performance.read-ahead", "performance/read-ahead", "read-ahead", NULL },
        { "performance.readdir-ahead", "performance/readdir-ahead", "readdir-ahead",
          "performance.parallel-readdir" },
        { "performance.io-cache", "performance/io-cache", "io-cache", NULL },
        { "performance.open-behind", "performance/open-behind", "open-behind", NULL },
        { "performance.quick-read", "performance/quick-read", "quick-read", NULL },
        { "performance.nl-cache", "performance/nl-cache", "nl-cache", NULL },
        { "performance.stat-prefetch", "performance/md-cache", "md-cache", NULL },
        { "performance.client-io-threads", "performance/io-threads", "io-threads", NULL },
    };

    for (unsigned i = is_proxy; i < ARRAY_SIZE(rows); i++) {
        if (!volgen_is_on(gen, rows[i].key) ||
            (rows[i].not_with && volgen_is_on(gen, rows[i].not_with)))
            continue;
        volgen_layer(gen, rows[i].type, rows[i].name);
        if (strcmp(rows[i].name, "open-behind") == 0 && volgen_is_on(gen, "server.root-squash"))
            volgen_put(gen, "read-after-open", "yes"); /* the brick has to see who opens */
    }
}

/* Snapshots in a directory of the volume: a daemon of each server shows them. */
static void add_snapshots(struct volgen *gen, bool trusted)
{
    if (!volgen_is_on(gen, "features.uss"))
        return;
    unsigned top = volgen_count(gen) - 1;
    volgen_leaf(gen, "protocol/client", "snapd-client");
    volgen_put(gen, "ping-timeout", "%s", volgen_value(gen, "network.ping-timeout"));
    volgen_put(gen, "remote-subvolume", "snapd-%s", gen->volume->name);
    put_connection(gen, trusted);
    volgen_layer_over(gen, top, 2, "features/snapview-client", "%s-snapview-client",
                      gen->volume->name);
}

/* The memory for listings is one client's: its parallel readers share it. */
static void share_listing_memory(struct volgen *gen)
{
    const char *type = "performance/readdir-ahead";
    unsigned size = volume_set_size(gen->volume);
    unsigned readers = size ? gen->volume->brick_count / size : 1;
    uint64_t limit, request;

    if (readers < 2 || !volgen_is_on(gen, "performance.parallel-readdir") ||
        !volgen_is_on(gen, "performance.readdir-ahead") ||
        option_parse_size(volgen_value(gen, "performance.rda-cache-limit"), &limit) < 0 ||
        option_parse_size(volgen_value(gen, "performance.rda-request-size"), &request) < 0)
        return;
    limit = MAX(limit / readers, (uint64_t)LISTING_BYTES_MIN);
    AUTO_FREE char *share = volgen_format(gen, "%lluB", (unsigned long long)limit);
    if (!share)
        return;
    volgen_put_each(gen, type, "rda-cache-limit", share);
    if (limit < request)
        volgen_put_each(gen, type, "rda-request-size", share);
}

/* Bricks guard the size of a sharded file only for writers that they know of (size_guard.h). */
static void open_sharded_files_at_once(struct volgen *gen)
{
    if (volgen_is_on(gen, "features.shard") && !volume_option(gen->volume, "performance.lazy-open"))
        volgen_put_each(gen, "performance/open-behind", "lazy-open", "off");
}

/* GlusterFS's client keeps a directory's layout until it looks that up again, which it never does
 * for /.shard. After a rebalance it would take a moved file for a missing one. */
static void guide_glusterfs_client(struct volgen *gen)
{
    static const char *const types[] = { "cluster/distribute", "cluster/nufa", "cluster/switch" };

    if (gen->volume->brick_count <= MAX(volume_set_size(gen->volume), 1u) ||
        volume_is_snapshot(gen->volume))
        return;
    for (unsigned i = 0; i < ARRAY_SIZE(types); i++) {
        volgen_put_each(gen, types[i], "lookup-optimize", "off");
        volgen_put_each(gen, types[i], "lookup-unhashed", "on");
        /* It also keeps a pattern whose option disappears, so the defaults are spelled out. */
        if (!volume_option(gen->volume, "cluster." RSYNC_RULE_OPTION))
            volgen_put_each(gen, types[i], RSYNC_RULE_OPTION, RSYNC_RULE_DEFAULT);
        if (!volume_option(gen->volume, "cluster." EXTRA_RULE_OPTION))
            volgen_put_each(gen, types[i], EXTRA_RULE_OPTION, "none");
    }
}

int volgen_client(const struct config *config, const struct volume *volume, bool trusted,
                  char **ret_text)
{
    return volgen_client_over(config, volume, trusted, VOLGEN_DEFAULT, VOLGEN_STORED, ret_text);
}

int volgen_client_over(const struct config *config, const struct volume *volume, bool trusted,
                       enum volgen_route route, enum volgen_reader reader, char **ret_text)
{
    struct volgen gen;

    volgen_init(&gen, config, volume);
    gen.is_mount = true;
    gen.route = route;
    gen.names_volume_id = reader != VOLGEN_STORED && reader != VOLGEN_GLUSTERFS;
    add_distribute(&gen, add_bricks(&gen, trusted));
    add_features(&gen, reader != VOLGEN_STORED);
    quota_volgen_client(&gen);
    for_each_feature(feature) /* below write-behind, to make room for its writes too */
        if (feature->client_layers && reader == VOLGEN_OWN_CLIENT)
            feature->client_layers(&gen, trusted);
    add_performance(&gen, false);
    if (reader == VOLGEN_STORED)
        add_snapshots(&gen, trusted);
    else if (reader == VOLGEN_OWN_CLIENT)
        browse_volgen(&gen);
    volgen_debug(&gen, "client");
    volgen_layer_over(&gen, volgen_count(&gen) - 1, 1, "debug/io-stats", "%s", volume->name);
    volgen_put_logging(&gen, "client");
    volgen_apply_table(&gen);
    share_listing_memory(&gen);
    if (reader == VOLGEN_GLUSTERFS) {
        guide_glusterfs_client(&gen);
        open_sharded_files_at_once(&gen);
    }
    return volgen_text(&gen, ret_text);
}

/* --- who heals and who rebalances ------------------------------------------------------------- */

/* Only the daemons get these, so that GlusterFS's clients need not know them. */
static void put_background_rates(struct volgen *gen, const char *type)
{
    static const char *const keys[] = { "cluster.background-rate-min",
                                        "cluster.background-rate-max" };

    for (unsigned i = 0; i < ARRAY_SIZE(keys); i++) {
        const char *value = volume_option(gen->volume, keys[i]);
        if (value)
            volgen_put_each(gen, type, keys[i] + strlen("cluster."), value);
    }
}

static int healer_text(const struct config *config, const struct volume *volume, bool has_own_sets,
                       bool is_served, char **ret_text)
{
    struct volgen gen;

    volgen_init(&gen, config, volume);
    gen.is_healer = true;
    gen.has_own_sets = has_own_sets;
    gen.names_volume_id = gen.names_own_parts = is_served;
    unsigned first = add_bricks(&gen, true);
    unsigned sets = volgen_count(&gen) - first;
    volgen_apply_table(&gen);
    volgen_put_each(&gen, "cluster/replicate", "iam-self-heal-daemon", "yes");
    volgen_put_each(&gen, "cluster/disperse", "iam-self-heal-daemon", "yes");
    put_background_rates(&gen, "cluster/replicate");
    put_background_rates(&gen, "cluster/disperse");
    if (is_served ? bitrot_is_on(volume) : volume_has(volume, BITROT_OPTION)) {
        volgen_put_each(&gen, "cluster/replicate", "repair-bitrot", "on");
        volgen_put_each(&gen, "cluster/disperse", "repair-bitrot", "on");
    }
    volgen_layer_over(&gen, first, sets, "debug/io-stats", "%s", volume->name);
    volgen_put_logging(&gen, "client");
    return volgen_text(&gen, ret_text);
}

int volgen_healer(const struct config *config, const struct volume *volume, char **ret_text)
{
    return healer_text(config, volume, false, false, ret_text);
}

int volgen_healer_served(const struct config *config, const struct volume *volume, char **ret_text)
{
    return healer_text(config, volume, false, true, ret_text);
}

int volgen_own_healer(const struct config *config, const struct volume *volume, char **ret_text)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, &config->node))
            return healer_text(config, volume, true, true, ret_text);
    return -ENOENT;
}

static void put_task(struct volgen *gen)
{
    struct volume_task task;
    char id[UUID_TEXT_SIZE];

    if (!task_get(gen->volume, &task) || task.is_stopped)
        return;
    volgen_put(gen, "rebalance-task", "%s", gfid_format(&task.id, id));
    volgen_put(gen, "rebalance-cmd", "%d", task.kind);
}

static int rebalancer_text(const struct config *config, const struct volume *volume, bool is_served,
                           char **ret_text)
{
    struct volgen gen;

    volgen_init(&gen, config, volume);
    gen.names_volume_id = gen.names_own_parts = is_served;
    add_distribute(&gen, add_bricks(&gen, true));
    put_task(&gen);
    put_background_rates(&gen, "cluster/distribute");
    volgen_layer_over(&gen, volgen_count(&gen) - 1, 1, "debug/io-stats", "%s", volume->name);
    volgen_put_logging(&gen, "client");
    volgen_apply_table(&gen);
    return volgen_text(&gen, ret_text);
}

int volgen_rebalancer(const struct config *config, const struct volume *volume, char **ret_text)
{
    return rebalancer_text(config, volume, false, ret_text);
}

int volgen_rebalancer_served(const struct config *config, const struct volume *volume,
                             char **ret_text)
{
    return rebalancer_text(config, volume, true, ret_text);
}

void volgen_add_volume(struct volgen *gen)
{
    gen->names_volume_id = true;
    add_distribute(gen, add_bricks(gen, true));
    add_features(gen, true);
    quota_volgen_client(gen);
}

/* --- thin clients, and the server that does their work ---------------------------------------- */

int volgen_proxy(const struct config *config, const struct volume *volume, char **ret_text)
{
    struct volgen gen;

    volgen_init(&gen, config, volume);
    gen.is_mount = true;
    AUTO_FREE char *name = volgen_format(&gen, "gfproxyd-%s", volume->name);
    add_distribute(&gen, add_bricks(&gen, true));
    add_features(&gen, false);
    add_performance(&gen, true);
    add_snapshots(&gen, true);
    volgen_debug(&gen, "client");
    volgen_layer_over(&gen, volgen_count(&gen) - 1, 1, "debug/io-stats", "%s", name);
    volgen_put_logging(&gen, "client");
    volgen_layer(&gen, "protocol/server", "server");
    volgen_put_transport(&gen);
    volgen_put_login(&gen, name);
    volgen_apply_table(&gen);
    return volgen_text(&gen, ret_text);
}

int volgen_thin_client(const struct config *config, const struct volume *volume, char **ret_text)
{
    struct volgen gen;

    volgen_init(&gen, config, volume);
    gen.is_mount = true;
    volgen_leaf(&gen, "protocol/client", "gfproxy-client");
    volgen_put(&gen, "ping-timeout", "%s", volgen_value(&gen, "network.ping-timeout"));
    volgen_put(&gen, "remote-subvolume", "gfproxyd-%s", volume->name);
    put_connection(&gen, true);
    add_features(&gen, false);
    volgen_layer(&gen, "features/quiesce", "quiesce");
    if (volgen_is_on(&gen, "performance.write-behind"))
        volgen_layer(&gen, "performance/write-behind", "write-behind");
    add_snapshots(&gen, true);
    volgen_debug(&gen, "client");
    volgen_layer_over(&gen, volgen_count(&gen) - 1, 1, "debug/io-stats", "%s", volume->name);
    volgen_put_logging(&gen, "client");
    volgen_apply_table(&gen);
    return volgen_text(&gen, ret_text);
}
