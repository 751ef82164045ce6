/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "plugins.h"

#include "bitrot.h"
#include "bulk_links.h"
#include "du.h"
#include "files.h"
#include "georep.h"
#include "journal.h"
#include "quota.h"
#include "snapshots.h"

enum {
    OPTIONS_MAX = 64
};

static void shard_begin(void)
{
    cell_distance = 2 << 20; /* two cells in each shard */
}

static const struct plugin plugins[] = {
    {
        .name = "shard",
        .one_in = 5,
        .options = { "features.shard", "on", "features.shard-block-size", "4MB" },
        .begin = shard_begin,
    },
    { .name = "quota", .one_in = 6, .operate = quota_operate, .verify = quota_check },
    {
        .name = "journal",
        .one_in = 6,
        .options = { "changelog.changelog", "on" },
        .operate = journal_operate,
        .verify = journal_check,
    },
    {
        .name = "georep",
        .one_in = 10,
        .options = { "changelog.changelog", "on" },
        .operate = georep_operate,
        .verify = georep_check,
    },
    {
        .name = "bitrot",
        .one_in = 8,
        .options = { "features.expiry-time", "1" },
        .begin = bitrot_begin,
        .operate = bitrot_operate,
        .verify = bitrot_check,
    },
    {
        .name = "bulk",
        .one_in = 3,
        .options = { "network.bulk-connection", "always", "cluster.relay-writes", "always",
                     "cluster.spread-reads", "always" },
        .begin = bulk_links_begin,
        .verify = bulk_links_check,
    },
    { .name = "du", .one_in = 6, .prepare = du_prepare, .operate = du_operate, .verify = du_check },
    { .name = "write-through", .one_in = 4, .options = { "performance.write-behind", "off" } },
    { .name = "shared-sync", .one_in = 2, .options = { "cluster.shared-sync-threshold", "1" } },
    { .name = "io-cache", .one_in = 8, .options = { "performance.io-cache", "on" } },
    {
        /* Last, because its verification replaces the bricks' processes. */
        .name = "snapshots",
        .one_in = 6,
        .begin = snapshots_plugin_begin,
        .verify = snapshots_plugin_verify,
    },
};

static bool is_enabled[ARRAY_SIZE(plugins)];

void plugins_choose(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(plugins); i++)
        is_enabled[i] = chance(plugins[i].one_in) == 0;
    plugins_enable(getenv("MORTAR_SIM_PLUGIN") ?: "");
}

void plugins_enable(const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(plugins); i++)
        is_enabled[i] |= strcmp(plugins[i].name, name) == 0;
}

void plugins_disable(const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(plugins); i++)
        is_enabled[i] &= strcmp(plugins[i].name, name) != 0;
}

const char *const *plugins_begin(void)
{
    /* The real disk's free space must not steer a seed. Replica 2 is safe only with a quorum. */
    static const char *options[OPTIONS_MAX] = {
        "cluster.min-free-disk",
        "0%",
        "cluster.min-free-inodes",
        "0%",
        "cluster.weighted-rebalance",
        "off",
        "storage.health-check-interval",
        "0",
        "storage.reserve",
        "0",
        "cluster.quorum-type",
        "auto",
    };
    size_t count = 0;

    while (options[count])
        count++;
    for (size_t i = 0; i < ARRAY_SIZE(plugins); i++) {
        for (const char *const *word = plugins[i].options; is_enabled[i] && *word; word++)
            options[count++] = *word;
        if (is_enabled[i])
            world_note("with %s", plugins[i].name);
        if (is_enabled[i] && plugins[i].begin)
            plugins[i].begin();
    }
    assert(count < OPTIONS_MAX);
    return options;
}

void plugins_prepare(void)
{
    struct app app = app_new(&clients[0]);

    for (size_t i = 0; i < ARRAY_SIZE(plugins); i++)
        if (is_enabled[i] && plugins[i].prepare)
            plugins[i].prepare(&app);
}

/* A random plugin if it is enabled, and otherwise one without hooks. */
static const struct plugin *any_plugin(void)
{
    static const struct plugin none;
    unsigned i = chance(ARRAY_SIZE(plugins));

    return is_enabled[i] ? &plugins[i] : &none;
}

bool plugins_operate(struct app *app)
{
    const struct plugin *plugin = any_plugin();

    if (plugin->operate)
        plugin->operate(app);
    return plugin->operate;
}

bool plugins_administer(void)
{
    const struct plugin *plugin = any_plugin();

    return plugin->administer && plugin->administer();
}

void plugins_verify(struct app *app)
{
    for (size_t i = 0; i < ARRAY_SIZE(plugins); i++)
        if (is_enabled[i] && plugins[i].verify)
            plugins[i].verify(app);
}
