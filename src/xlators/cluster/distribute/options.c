/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The options, and the rules that they give for hashing a name. */
#include <stdio.h>
#include <stdlib.h>

#include "job/pacer.h"
#include "xlators/cluster/distribute/distribute.h"

enum {
    WORKERS_LAZY = 1,
    WORKERS_NORMAL = 16,
    WORKERS_MAX = 32
};

#define HOOKED(type_, name_, ...)                                                                  \
    {                                                                                              \
        .name = (name_), .type = (type_), .flags = OPTION_BY_HOOK, __VA_ARGS__                     \
    }

static const char *const unhashed_values[] = { "auto", "yes", "no", "enable", "disable",
                                               "1",    "0",   "on", "off",    NULL };

const struct option dht_options[] = {
    OPTION_BOOL(struct dht, lookup_optimize, "lookup-optimize", .fallback = "on",
                .flags = OPTION_LIVE,
                .help = "In a balanced directory, ask only one subvolume for a name."),
    HOOKED(OPT_PERCENT_OR_SIZE, "min-free-disk", .fallback = "10%",
           .help = "New files avoid a subvolume with less free space."),
    HOOKED(OPT_PERCENT, "min-free-inodes", .fallback = "5%",
           .help = "New files avoid a subvolume with fewer free inodes."),
    OPTION_INT(struct dht, spread, "directory-layout-spread", .min = 1, .flags = OPTION_LIVE,
               .help = "Spread a directory over at most so many subvolumes."),
    OPTION_BOOL(struct dht, is_weighted, "weighted-rebalance", .fallback = "on",
                .flags = OPTION_LIVE, .help = "Larger subvolumes get more files."),
    OPTION_BOOL(struct dht, hashes_gfid, "randomize-hash-range-by-gfid", .fallback = "off",
                .flags = OPTION_LIVE,
                .help = "Rotate a new layout by the directory's gfid, not its path."),
    OPTION_BOOL(struct dht, is_frozen, "frozen", .fallback = "off",
                .fixed_because = "a snapshot stays one",
                .help = "Set by glusterd: this is a snapshot, which cannot be repaired."),
    OPTION_BOOL(struct dht, was_shrunk, "was-shrunk", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Set by glusterd: the only subvolume may have linkto files."),
    HOOKED(OPT_STR, RSYNC_RULE_OPTION, .help = "Hash only group 1 of the names that match."),
    HOOKED(OPT_STR, EXTRA_RULE_OPTION, .help = "Like rsync-hash-regex, and tried first."),
    HOOKED(OPT_ANY, "decommissioned-bricks", .help = "Subvolumes that are being emptied."),
    HOOKED(OPT_STR, "rebal-throttle", .fallback = "normal",
           .help = "Files migrated at once: lazy, normal, aggressive or a number."),
    HOOKED(OPT_SIZE, PACER_RATE_MIN_OPTION, .fallback = PACER_RATE_MIN_DEFAULT,
           .help = "Bytes a second below which rebalance does not yield to applications."),
    HOOKED(OPT_SIZE, PACER_RATE_MAX_OPTION, .fallback = "0",
           .help = "Limit on the bytes a second of rebalance; 0: none."),
    HOOKED(OPT_INT, "rebalance-cmd", .help = "Set by glusterd: run a rebalance of this kind."),
    HOOKED(OPT_STR, "rebalance-task", .help = "Set by glusterd: the UUID of that rebalance."),
    HOOKED(OPT_STR, "node-uuid", .help = "Set by glusterd: rebalance this server's bricks."),
    HOOKED(OPT_ANY, "own-subvolumes", .help = "Set by glusterd: those that begin on that server."),
    HOOKED(OPT_ANY, "rebalance-state", .help = "Set by glusterd: the file that records progress."),
    HOOKED(OPT_STR, "xattr-name", .fallback = LAYOUT_XATTR,
           .help = "Only the default is supported."),
    OPTION_NONE(OPT_STR, "lookup-unhashed", .fallback = "on", .values = unhashed_values,
                .help = "Unbalanced directories are always searched in full."),
    OPTION_NONE(OPT_BOOL, "unhashed-sticky-bit", .fallback = "off",
                .help = "Modes are shown as they are."),
    OPTION_NONE(OPT_BOOL, "use-readdirp", .fallback = "on",
                .help = "Listings always use READDIRP."),
    OPTION_NONE(OPT_BOOL, "assert-no-child-down", .fallback = "off",
                .help = "Rebalance waits for a subvolume that is down."),
    OPTION_NONE(OPT_INT, "commit-hash", .help = "Rebalance keeps the volume's commit hash."),
    OPTION_NONE(OPT_BOOL, "rebalance-stats", .fallback = "off",
                .help = "The status has the totals."),
    OPTION_NONE(OPT_BOOL, "readdir-optimize", .fallback = "off",
                .help = "Subvolumes are always listed in parallel."),
    OPTION_NONE(OPT_STR, "rebalance-filter", .help = "Rebalance considers all files."),
    OPTION_NONE(OPT_XLATOR, "local-volume-name", .help = "Files are placed by hash."),
    OPTION_NONE(OPT_ANY, "pattern.switch.case", .help = "Files are placed by hash."),
    OPTION_NONE(OPT_BOOL, "lock-migration", .fallback = "off",
                .help = "A locked file stays where it is."),
    OPTION_NONE(OPT_BOOL, "force-migration", .fallback = "off",
                .help = "Files that are being written are always migrated."),
    OPTION_NONE(OPT_BOOL, "ensure-durability", .fallback = "on",
                .help = "Migrated files are always synced."),
    OPTION_NONE(OPT_BOOL, "rmdir-optimize", .fallback = "on",
                .help = "Emptiness is always checked first."),
    OPTION_END,
};

static const char *value_of(const struct option_set *set, const char *key)
{
    const char *value = option_set_get(set, key);

    return value ? value : option_find(dht_options, key)->fallback;
}

uint32_t dht_hash(struct dht *dht, const char *name)
{
    HOLD(&dht->mutex);
    return hash_rules_apply(&dht->rules, name);
}

uint32_t dht_hash_checked(struct dht *dht, const char *name, bool *ret_may_differ)
{
    HOLD(&dht->mutex);
    *ret_may_differ = hash_rules_may_differ(&dht->rules, name);
    return hash_rules_apply(&dht->rules, name);
}

static uint32_t workers_of(const char *throttle)
{
    int64_t count;

    if (option_parse_int(throttle, &count) == 0)
        return (uint32_t)MIN(MAX(count, 1), WORKERS_MAX);
    if (strcasecmp(throttle, "lazy") == 0)
        return WORKERS_LAZY;
    return strcasecmp(throttle, "aggressive") == 0 ? WORKERS_MAX : WORKERS_NORMAL;
}

static void set_rules(struct dht *dht, const struct option_set *set)
{
    struct hash_rules rules;
    const char *invalid = hash_rules_init(&rules, value_of(set, RSYNC_RULE_OPTION),
                                          value_of(set, EXTRA_RULE_OPTION));

    if (invalid)
        log_warn(dht->xl, 0, "ignoring the invalid hash regex '%s'", invalid);
    HOLD(&dht->mutex);
    hash_rules_fini(&dht->rules);
    dht->rules = rules;
}

int dht_configure(struct xlator *xl, const struct option_set *set)
{
    struct dht *dht = xl->state;
    struct option_amount disk;

    if (dht->is_active && strcmp(value_of(set, "xattr-name"), LAYOUT_XATTR) != 0) {
        log_error(xl, 0, "option xattr-name: only " LAYOUT_XATTR " is supported");
        return -EOPNOTSUPP;
    }
    int ret = option_parse_amount(value_of(set, "min-free-disk"), &disk);
    if (ret < 0)
        return ret;
    for (uint32_t i = 0; i < dht->count; i++)
        dht->subvol[i]->is_leaving = option_list_has(value_of(set, "decommissioned-bricks"),
                                                     dht->subvol[i]->xl->name);
    dht->workers = workers_of(value_of(set, "rebal-throttle"));
    set_rules(dht, set);
    HOLD(&dht->mutex);
    dht->min_free_disk = disk;
    dht->min_free_inodes = strtod(value_of(set, "min-free-inodes"), NULL);
    const char *task = value_of(set, "rebalance-task"), *kind = value_of(set, "rebalance-cmd");
    if (!task || !kind || gfid_parse(task, &dht->task) < 0 ||
        option_parse_int(kind, &dht->task_kind) < 0)
        dht->task = gfid_null;
    return 0;
}
