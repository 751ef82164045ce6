/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/registry.h"

#include <errno.h>
#include <string.h>

#include "graph/cache_policy.h"
#include "graph/xlator.h"

/* Defined by the translators. */
#define REAL(name) extern const struct xlator_type name
REAL(xlator_storage_posix);
REAL(xlator_cluster_distribute);
REAL(xlator_protocol_client);
REAL(xlator_cluster_disperse);
REAL(xlator_cluster_replicate);
REAL(xlator_protocol_server);
REAL(xlator_features_access_control);
REAL(xlator_features_arbiter);
REAL(xlator_features_barrier);
REAL(xlator_features_bitrot_stub);
REAL(xlator_features_changelog);
REAL(xlator_features_index);
REAL(xlator_features_leases);
REAL(xlator_features_locks);
REAL(xlator_features_quota);
REAL(xlator_features_read_only);
REAL(xlator_features_shard);
REAL(xlator_features_snapshots);
REAL(xlator_features_thin_arbiter);
REAL(xlator_features_trash_client);
REAL(xlator_features_trash_keeper);
REAL(xlator_features_undo);
REAL(xlator_features_upcall);
REAL(xlator_features_utime);
REAL(xlator_features_worm);
REAL(xlator_performance_io_threads);
REAL(xlator_performance_read_ahead);
REAL(xlator_performance_write_behind);
REAL(xlator_debug_delay_gen);
REAL(xlator_debug_error_gen);
REAL(xlator_debug_io_stats);
REAL(xlator_debug_sink);
REAL(xlator_debug_trace);

static const struct {
    const char *name;
    const char *aliases[3];
    const struct xlator_type *type;
} real[] = {
    { "storage/posix", { 0 }, &xlator_storage_posix },
    { "cluster/distribute", { "cluster/dht", "cluster/nufa", "cluster/switch" },
      &xlator_cluster_distribute },
    { "protocol/client", { 0 }, &xlator_protocol_client },
    { "protocol/server", { 0 }, &xlator_protocol_server },
    { "cluster/disperse", { "cluster/ec" }, &xlator_cluster_disperse },
    { "cluster/replicate", { "cluster/afr" }, &xlator_cluster_replicate },
    { "features/access-control", { "system/posix-acl" }, &xlator_features_access_control },
    { "features/arbiter", { 0 }, &xlator_features_arbiter },
    { "features/barrier", { 0 }, &xlator_features_barrier },
    { "features/bitrot-stub", { 0 }, &xlator_features_bitrot_stub },
    { "features/changelog", { 0 }, &xlator_features_changelog },
    { "features/index", { 0 }, &xlator_features_index },
    { "features/leases", { 0 }, &xlator_features_leases },
    { "features/locks", { "features/posix-locks" }, &xlator_features_locks },
    { "features/quota", { 0 }, &xlator_features_quota },
    { "features/read-only", { 0 }, &xlator_features_read_only },
    { "features/shard", { 0 }, &xlator_features_shard },
    { "features/snapshots", { 0 }, &xlator_features_snapshots },
    { "features/thin-arbiter", { 0 }, &xlator_features_thin_arbiter },
    { "features/trash-client", { 0 }, &xlator_features_trash_client },
    { "features/trash-keeper", { 0 }, &xlator_features_trash_keeper },
    { "features/undo", { 0 }, &xlator_features_undo },
    { "features/upcall", { 0 }, &xlator_features_upcall },
    { "features/utime", { 0 }, &xlator_features_utime },
    { "features/worm", { 0 }, &xlator_features_worm },
    { "performance/io-cache", { 0 }, &xlator_performance_io_cache },
    { "performance/md-cache", { "performance/stat-prefetch" }, &xlator_performance_md_cache },
    { "performance/nl-cache", { 0 }, &xlator_performance_nl_cache },
    { "performance/open-behind", { 0 }, &xlator_performance_open_behind },
    { "performance/readdir-ahead", { 0 }, &xlator_performance_readdir_ahead },
    { "performance/quick-read", { 0 }, &xlator_performance_quick_read },
    { "performance/io-threads", { 0 }, &xlator_performance_io_threads },
    { "performance/read-ahead", { 0 }, &xlator_performance_read_ahead },
    { "performance/write-behind", { 0 }, &xlator_performance_write_behind },
    { "debug/delay-gen", { 0 }, &xlator_debug_delay_gen },
    { "debug/error-gen", { 0 }, &xlator_debug_error_gen },
    { "debug/io-stats", { 0 }, &xlator_debug_io_stats },
    { "debug/sink", { 0 }, &xlator_debug_sink },
    { "debug/trace", { 0 }, &xlator_debug_trace },
};

#define LATER "it is not in this version"
#define GONE "it is obsolete, and no other translator can read its data"

static const struct {
    const char *name, *reason;
} refused[] = {
    { "features/bit-rot", "bricks sign and scrub their files themselves, in features/bitrot-stub" },
    { "features/cdc", LATER ": the peer's compressed data could not be read" },
    { "features/cloudsync", LATER ": files in external storage would appear empty" },
    { "features/gfid-access", "use the mount option --aux-gfid-mount instead" },
    { "features/quotad", "clients and bricks enforce quotas without a daemon" },
    { "features/snapview-server", "clients read snapshots themselves, with features/snapshots" },
    { "mgmt/glusterd", LATER },
    { "nfs/server", "it must be the last volume of a volfile that glusterfs(8) serves" },
    { "mount/fuse", "it is created for the mount point on the command line, never from a volfile" },
    { "mount/api", "it is created by libgfapi, never from a volfile" },
    { "cluster/ha", GONE },
    { "cluster/map", GONE },
    { "cluster/stripe", GONE },
    { "cluster/tier", GONE },
    { "cluster/unify", GONE },
    { "encryption/crypt", GONE },
    { "encryption/rot-13", GONE },
    { "playground/rot-13", GONE },
    { "features/filter", GONE },
    { "features/fixed-id", GONE },
    { "features/glupy", GONE },
    { "features/metadisp", "it was never released" },
    { "features/path-convertor", GONE },
    { "features/prot_client", GONE },
    { "features/prot_dht", GONE },
    { "features/prot_server", GONE },
    { "features/qemu-block", GONE },
    { "legacy/protocol/client-old", "the protocol of release 3.0 is not supported" },
    { "legacy/protocol/server-old", "the protocol of release 3.0 is not supported" },
    { "performance/booster", GONE },
    { "storage/bd", GONE },
    { "storage/bd_map", GONE },
    { "storage/bdb", GONE },
};

static bool has_alias(const char *const *aliases, unsigned count, const char *name)
{
    for (unsigned i = 0; i < count && aliases[i]; i++)
        if (strcmp(aliases[i], name) == 0)
            return true;
    return false;
}

static const struct xlator_type *added;

void registry_add(const struct xlator_type *type)
{
    assert(!added);
    added = type;
}

static int find_real(const char *name, const struct xlator_type **ret_type)
{
    if (added && strcmp(added->name, name) == 0) {
        *ret_type = added;
        return 0;
    }
    for (unsigned i = 0; i < ARRAY_SIZE(real); i++) {
        if (strcmp(real[i].name, name) != 0 &&
            !has_alias(real[i].aliases, ARRAY_SIZE(real[i].aliases), name))
            continue;
        *ret_type = real[i].type;
        return 0;
    }
    return -ENOENT;
}

static int find_empty(const char *name, const struct xlator_type **ret_type)
{
    for (unsigned i = 0; registry_empty[i]; i++) {
        const struct xlator_type *type = registry_empty[i];
        if (strcmp(type->name, name) == 0 ||
            has_alias(type->aliases, ARRAY_SIZE(type->aliases), name)) {
            *ret_type = type;
            return 0;
        }
    }
    return -ENOENT;
}

int registry_find(const char *name, const struct xlator_type **ret_type, const char **ret_reason)
{
    int ret = find_real(name, ret_type);

    if (ret == -ENOENT)
        ret = find_empty(name, ret_type);
    if (ret != -ENOENT)
        return ret;
    for (unsigned i = 0; i < ARRAY_SIZE(refused); i++)
        if (strcmp(refused[i].name, name) == 0) {
            *ret_reason = refused[i].reason;
            return -EOPNOTSUPP;
        }
    if (strncmp(name, "user/", 5) == 0) {
        *ret_reason = "third-party translators are not supported";
        return -EOPNOTSUPP;
    }
    return -ENOENT;
}

const struct xlator_type *registry_at(unsigned index)
{
    if (index < ARRAY_SIZE(real))
        return real[index].type;
    index -= ARRAY_SIZE(real);
    for (unsigned i = 0; registry_empty[i]; i++)
        if (index-- == 0)
            return registry_empty[i];
    return NULL;
}

const char *registry_refused_at(unsigned index, const char **ret_reason)
{
    if (index >= ARRAY_SIZE(refused))
        return NULL;
    *ret_reason = refused[index].reason;
    return refused[index].name;
}
