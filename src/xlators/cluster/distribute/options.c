/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The options, and the rules that they give for hashing a name. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "fop/name_hash.h"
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
    HOOKED(OPT_STR, "rsync-hash-regex", .help = "Hash only group 1 of the names that match."),
    HOOKED(OPT_STR, "extra-hash-regex", .help = "Like rsync-hash-regex, and tried first."),
    HOOKED(OPT_ANY, "decommissioned-bricks", .help = "Subvolumes that are being emptied."),
    HOOKED(OPT_STR, "rebal-throttle", .fallback = "normal",
           .help = "Files migrated at once: lazy, normal, aggressive or a number."),
    HOOKED(OPT_INT, "rebalance-cmd", .help = "Set by glusterd: run a rebalance of this kind."),
    HOOKED(OPT_STR, "rebalance-task", .help = "Set by glusterd: the UUID of that rebalance."),
    HOOKED(OPT_STR, "node-uuid", .help = "Set by glusterd: rebalance this server's bricks."),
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

static struct hash_rule rule_compile(struct xlator *xl, const char *pattern)
{
    struct hash_rule rule = { 0 };

    if (!pattern || strcmp(pattern, "none") == 0)
        return rule;
    rule.is_set = regcomp(&rule.regex, pattern, REG_EXTENDED) == 0;
    if (!rule.is_set)
        log_warn(xl, 0, "ignoring the invalid hash regex '%s'", pattern);
    return rule;
}

void dht_rules_free(struct dht *dht)
{
    if (dht->extra_rule.is_set)
        regfree(&dht->extra_rule.regex);
    if (dht->rsync_rule.is_set)
        regfree(&dht->rsync_rule.regex);
}

static bool rule_matches(const struct hash_rule *rule, const char *name, regmatch_t *ret_part)
{
    regmatch_t groups[2];

    if (!rule->is_set || regexec(&rule->regex, name, 2, groups, 0) != 0 || groups[1].rm_so < 0)
        return false;
    *ret_part = groups[1];
    return true;
}

/* The default rule, ^\.(.+)\.[^.]+$, without the cost of a regex. */
static bool is_rsync_name(const char *name, regmatch_t *ret_part)
{
    const char *dot = name[0] == '.' ? strrchr(name, '.') : name;

    *ret_part = (regmatch_t){ .rm_so = 1, .rm_eo = (regoff_t)(dot - name) };
    return dot - name > 1 && dot[1];
}

static bool find_hashed_part(struct dht *dht, const char *name, regmatch_t *ret_part)
{
    HOLD(&dht->mutex);
    return rule_matches(&dht->extra_rule, name, ret_part) ||
           rule_matches(&dht->rsync_rule, name, ret_part) ||
           (dht->has_default_rule && is_rsync_name(name, ret_part));
}

uint32_t dht_hash(struct dht *dht, const char *name)
{
    char text[NAME_MAX + 1];
    regmatch_t part;

    if (!find_hashed_part(dht, name, &part))
        return name_hash(name);
    snprintf(text, sizeof(text), "%.*s", (int)(part.rm_eo - part.rm_so), name + part.rm_so);
    return name_hash(text);
}

static bool list_has(const char *list, const char *name)
{
    while (list && *list) {
        size_t bytes = strcspn(list, ", ");
        if (bytes == strlen(name) && memcmp(list, name, bytes) == 0)
            return true;
        list += bytes + (list[bytes] != '\0');
    }
    return false;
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
    const char *rsync = value_of(set, "rsync-hash-regex");
    struct hash_rule extra_rule = rule_compile(dht->xl, value_of(set, "extra-hash-regex"));
    struct hash_rule rsync_rule = rule_compile(dht->xl, rsync);

    HOLD(&dht->mutex);
    dht_rules_free(dht);
    dht->extra_rule = extra_rule;
    dht->rsync_rule = rsync_rule;
    dht->has_default_rule = !rsync;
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
        dht->subvol[i]->is_leaving = list_has(value_of(set, "decommissioned-bricks"),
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
