/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick process is given (spec/volfile.md 5.3). Layers, and the order of their options, are
 * those of GlusterFS 10.3: a pool of both has to agree on the text. */
#include <errno.h>
#include <string.h>

#include "fop/hash_rules.h"
#include "mgmt/config/records/access.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/records/journal.h"
#include "mgmt/config/records/quota.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/safe_options.h"
#include "mgmt/volgen/volgen.h"
#include "mgmt/volgen/volgen_graph.h"
#include "mgmt/volgen/volgen_layers.h"

/* Bricks of the volume on the same file system as this one: its size is divided by them. */
static unsigned shared_count(const struct volume *volume, const struct brick *brick)
{
    unsigned count = 0;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const struct brick *other = &volume->bricks[i];
        count += other->fsid == brick->fsid && gfid_equal(&other->node, &brick->node);
    }
    return brick->fsid ? count : 1;
}

static bool is_arbiter(const struct volume *volume, unsigned index)
{
    return volume->arbiter > 0 && index % volume->replica == volume->replica - 1;
}

static void put_volume_id(struct volgen *gen, const char *key)
{
    char id[UUID_TEXT_SIZE];
    volgen_put(gen, key, "%s", gfid_format(&gen->volume->id, id));
}

/* --- from the disk up ------------------------------------------------------------------------- */

static void add_storage(struct volgen *gen, const struct brick *brick, unsigned index)
{
    volgen_leaf(gen, "storage/posix", "posix");
    volgen_put(gen, "directory", "%s", brick->path);
    put_volume_id(gen, "volume-id");
    if (volgen_is_on(gen, "features.quota") || volgen_is_on(gen, "features.trash"))
        volgen_put(gen, "update-link-count-parent", "on");
    if (gen->config->op_version >= OP_VERSION_RCHECKSUM)
        volgen_put(gen, "fips-mode-rchecksum", "on");
    volgen_put(gen, "shared-brick-count", "%u", shared_count(gen->volume, brick));
    const unsigned share_ppm = brick_share_ppm(gen->volume, index);
    if (share_ppm)
        volgen_put(gen, "share-ppm", "%u", share_ppm);
    if (brick_line(gen->volume, index, BRICK_SHARE_WITH))
        volgen_put(gen, "share-with", "%s", brick_line(gen->volume, index, BRICK_SHARE_WITH));
    if (!volgen_is_on(gen, "features.acl"))
        volgen_put(gen, "skip-permissions", "on"); /* GlusterFS ignores it */
    volgen_debug(gen, "posix");
    if (is_arbiter(gen->volume, index)) {
        volgen_layer(gen, "features/arbiter", "arbiter");
        volgen_debug(gen, "arbiter");
    }
}

static void add_recorders(struct volgen *gen, const struct brick *brick, bool is_served)
{
    volgen_layer(gen, "features/trash", "trash");
    volgen_put(gen, "trash-dir", ".trashcan");
    volgen_put(gen, "brick-path", "%s", brick->path);
    volgen_put(gen, "trash-internal-op", "off");
    volgen_debug(gen, "trash");
    journal_volgen(gen, brick);
    volgen_debug(gen, "changelog");
    bitrot_volgen(gen, brick, is_arbiter(gen->volume, (unsigned)(brick - gen->volume->bricks)),
                  is_served);
    volgen_debug(gen, "bitrot-stub");
}

static void add_plain(struct volgen *gen, const char *type, const char *name)
{
    volgen_layer(gen, type, name);
    volgen_debug(gen, name);
}

static void add_rules(struct volgen *gen)
{
    if (volgen_is_on(gen, "features.acl"))
        add_plain(gen, "features/access-control", "access-control");
    add_plain(gen, "features/locks", "locks");
    add_plain(gen, "features/worm", "worm");
    volgen_layer(gen, "features/read-only", "read-only");
    volgen_put(gen, "read-only", "off");
    if (volume_is_snapshot(gen->volume))
        volgen_put(gen, "frozen", "on");
    volgen_debug(gen, "read-only");
    add_plain(gen, "features/leases", "leases");
    add_plain(gen, "features/upcall", "upcall");
    add_plain(gen, "performance/io-threads", "io-threads");
    add_plain(gen, "features/selinux", "selinux");
}

static void add_accounts(struct volgen *gen, const struct brick *brick, bool is_served)
{
    const char *name = gen->volume->name;
    const char *version = option_set_get(&gen->volume->others, "quota-version");

    volgen_layer(gen, "features/marker", "marker");
    put_volume_id(gen, "volume-uuid");
    volgen_put(gen, "timestamp-file", "%s/vols/%s/marker.tstamp", VOLGEN_WORK_DIR, name);
    volgen_put(gen, "quota-version", "%s", version ? version : "0");
    volgen_debug(gen, "marker");
    add_plain(gen, "features/barrier", "barrier");
    volgen_layer(gen, "features/index", "index");
    volgen_put(gen, "index-base", "%s/.glusterfs/indices", brick->path);
    if (gen->volume->type == VOLUME_DISPERSE) {
        volgen_put(gen, "xattrop64-watchlist", "trusted.ec.dirty");
    } else {
        volgen_put(gen, "xattrop-dirty-watchlist", "trusted.afr.dirty");
        volgen_put(gen, "xattrop-pending-watchlist", "trusted.afr.%s-",
                   volume_origin_name(gen->volume));
    }
    volgen_debug(gen, "index");
    if (gen->volume->type == VOLUME_DISPERSE && is_served) {
        volgen_layer(gen, "features/undo", "undo");
        volgen_put(gen, "directory", "%s/.glusterfs/undo", brick->path);
        if (volume_is_snapshot(gen->volume))
            volgen_put(gen, "frozen", "on");
    }
    quota_volgen_brick(gen, is_arbiter(gen->volume, (unsigned)(brick - gen->volume->bricks)));
    volgen_debug(gen, "quota");
}

static void add_extras(struct volgen *gen, bool is_served)
{
    if (!is_served && volgen_is_on(gen, "network.compression")) {
        volgen_layer(gen, "features/cdc", "cdc");
        volgen_put(gen, "mode", "server");
        volgen_debug(gen, "cdc");
    }
    if (volgen_is_on(gen, "features.tag-namespaces"))
        add_plain(gen, "features/namespace", "namespace");
    if (volgen_is_on(gen, "features.sdfs")) {
        volgen_layer(gen, "features/sdfs", "sdfs");
        volgen_put(gen, "pass-through", "false");
        volgen_debug(gen, "sdfs");
    }
}

/* --- the door --------------------------------------------------------------------------------- */

static void put_address_rule(struct volgen *gen, const struct brick *brick, const char *what)
{
    AUTO_FREE char *key = volgen_format(gen, "auth.addr.%s.%s", brick->path, what);
    AUTO_FREE char *option = volgen_format(gen, "auth.%s", what);

    if (key && option && *volgen_value(gen, option))
        volgen_put(gen, key, "%s", volgen_value(gen, option));
}

static void put_hash_rule(struct volgen *gen, const char *key, const char *option)
{
    if (volume_option(gen->volume, key))
        volgen_put(gen, option, "%s", volume_option(gen->volume, key));
}

static void add_server(struct volgen *gen, const struct brick *brick)
{
    volgen_layer(gen, "protocol/server", "server");
    volgen_put(gen, "transport-type", gen->volume->transport == TRANSPORT_TCP ? "tcp" : "tcp,rdma");
    volgen_put_tls(gen);
    volgen_put(gen, "transport.address-family", "%s",
               volgen_value(gen, "transport.address-family"));
    volgen_put_login(gen, brick->path);
    if (volume_option(gen->volume, "auth.ssl-allow")) {
        AUTO_FREE char *key = volgen_format(gen, "auth.login.%s.ssl-allow", brick->path);
        if (key)
            volgen_put(gen, key, "%s", volgen_value(gen, "auth.ssl-allow"));
    }
    put_address_rule(gen, brick, "allow");
    put_address_rule(gen, brick, "reject");
    volgen_put_epoch(gen);
    put_hash_rule(gen, "cluster." RSYNC_RULE_OPTION, RSYNC_RULE_OPTION);
    put_hash_rule(gen, "cluster." EXTRA_RULE_OPTION, EXTRA_RULE_OPTION);
}

static void put_identity(struct volgen *gen, const struct brick *brick, unsigned index)
{
    if (brick->id)
        volgen_put(gen, "brick-id", "%s", brick->id);
    else
        volgen_put(gen, "brick-id", "%s-client-%u", gen->volume->name, index);
    volgen_put(gen, "brick-host", "%s", brick->host);
}

static void put_admission(struct volgen *gen)
{
    const struct volume *volume = gen->volume;
    const struct admission_rules rules = access_rules(volume, NULL);
    AUTO_FREE char *servers = access_servers(gen->config, volume);

    volgen_put(gen, ADMISSION_VOLUME_OPTION, "%s", volume_origin_name(volume));
    if (volume_refuses_glusterfs(volume))
        volgen_put(gen, "glusterfs-clients", "off");
    if (!servers)
        gen->error = gen->error ?: -ENOMEM;
    else if (!host_list_has(rules.allow, "*"))
        volgen_put(gen, ADMISSION_SERVERS_OPTION, "%s", servers);
    if (rules.any_user)
        volgen_put(gen, ADMISSION_ANY_USER_OPTION, "%s", rules.any_user);
    if (access_keys_suffice(volume))
        volgen_put(gen, ADMISSION_KEYS_OPTION, "on");
}

/* The only bricks to which this one may relay payloads. */
static void put_relay_peers(struct volgen *gen, unsigned index)
{
    const struct volume *volume = gen->volume;
    char key[32];

    if (volume->replica < 2 || !volume->username || is_arbiter(volume, index))
        return;
    volgen_put(gen, "relay.user", "%s", volume->username);
    for (unsigned i = 0; i < volume->replica; i++) {
        const unsigned peer = index - index % volume->replica + i;
        if (peer == index || peer >= volume->brick_count || is_arbiter(volume, peer))
            continue;
        snprintf(key, sizeof(key), "relay.%u.host", i);
        volgen_put(gen, key, "%s", volume->bricks[peer].host);
        snprintf(key, sizeof(key), "relay.%u.path", i);
        volgen_put(gen, key, "%s", volume->bricks[peer].path);
    }
}

static int brick_text(const struct config *config, const struct volume *volume, unsigned index,
                      bool is_served, char **ret_text)
{
    const struct brick *brick = &volume->bricks[index];
    struct volgen gen;

    assert(index < volume->brick_count);
    volgen_init(&gen, config, volume);
    add_storage(&gen, brick, index);
    add_recorders(&gen, brick, is_served);
    add_rules(&gen);
    add_accounts(&gen, brick, is_served);
    add_extras(&gen, is_served);
    if (is_served) /* clients ask for the server's child by the brick's path */
        volgen_debug(&gen, "io-stats");
    volgen_layer_over(&gen, volgen_count(&gen) - 1, 1, "debug/io-stats", "%s", brick->path);
    volgen_put(&gen, "unique-id", "%s", brick->path);
    if (config->op_version >= OP_VERSION_STATISTICS_ID)
        put_volume_id(&gen, "volume-id");
    volgen_put_logging(&gen, "brick");
    if (!is_served)
        volgen_debug(&gen, "io-stats");
    add_server(&gen, brick);
    if (is_served) {
        put_identity(&gen, brick, index);
        put_admission(&gen);
        put_relay_peers(&gen, index);
    }
    volgen_apply_table(&gen);
    if (is_served && volgen_is_on(&gen, "features.trash")) /* clients do that */
        volgen_put_each(&gen, "features/trash", "trash", "off");
    if ((quota_is_on(volume) || journal_generation(volume)) &&
        volume_option(volume, "storage.gfid2path")) /* they need a file's names */
        volgen_put_each(&gen, "storage/posix", "gfid2path", "on");
    return volgen_text(&gen, ret_text);
}

int volgen_brick(const struct config *config, const struct volume *volume, unsigned index,
                 char **ret_text)
{
    return brick_text(config, volume, index, false, ret_text);
}

int volgen_brick_served(const struct config *config, const struct volume *volume, unsigned index,
                        char **ret_text)
{
    return brick_text(config, volume, index, true, ret_text);
}
